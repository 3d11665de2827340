"""Under Manual proof, the gate `drained` waits until its route has had time to take effect."""

from datetime import timedelta

import pytest

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.planner import route_sync
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.reconcile.support.routes import merge_steps, open_step
from tests.reconcile.support.specs import routed, serving
from tests.reconcile.support.world import codes, partition

pytestmark = pytest.mark.slow


def complete(world):
    merge_steps(world, "all")
    world.merge()
    return world.poll()


def abort(world):
    return world.poll(Command.ABORT)


def revert(world):
    world.commit({"specs/chat.yaml": serving()})
    return world.poll()


def supersede(world):
    world.commit({"specs/chat.yaml": serving(image="engine:3")})
    return world.poll()


def chat(report):
    return next(workload for workload in report.workloads if workload.key.name == "chat")


@pytest.mark.parametrize("move_traffic", [complete, abort, revert, supersede])
def test_gate_opens_two_minutes_after_the_last_traffic_has_left(halfway, move_traffic):
    halfway.later(hours=1)
    until = halfway.now + timedelta(minutes=2)
    report = move_traffic(halfway)
    workload = chat(report)
    assert (open_step(halfway), workload.hold.kind, report.wake_at) == ("", HoldKind.SYNC, until)
    route = f"the route without {workload.state.draining_revision}"
    waiting, _, deadline = status_of(workload).waiting.what.partition(", then for ")
    assert waiting == f"{route} to take effect (until {format_timestamp(until)})"
    assert bool(deadline) == workload.state.has_deadlines
    halfway.later(seconds=119)
    halfway.poll()
    assert open_step(halfway) == ""
    halfway.later(seconds=1)
    halfway.poll()
    assert open_step(halfway) == "drained"


def test_abort_waits_for_its_own_route_although_the_gate_of_stable_was_open(halfway):
    complete(halfway)
    halfway.settle()
    assert open_step(halfway) == "drained"
    abort(halfway)
    assert open_step(halfway) == "stable-traffic"
    halfway.merge()
    assert (chat(halfway.poll()).hold.kind, open_step(halfway)) == (HoldKind.SYNC, "")


@pytest.mark.parametrize("seconds", [30, 600])
def test_abort_keeps_its_deadline(halfway, seconds):
    halfway.commit({"specs/rollout.yaml": f"{routed(route='chat')}  timeouts: {{drain: {seconds}s}}\n"})
    halfway.settle()
    assert chat(abort(halfway)).gate_from <= halfway.now + timedelta(seconds=seconds)
    halfway.later(seconds=seconds)
    assert "DRAIN_DEADLINE" in codes(halfway.poll())


def test_abort_shows_its_deadline_during_the_wait(halfway):
    deadline = format_timestamp(halfway.now + timedelta(minutes=10))
    waiting = status_of(chat(abort(halfway))).waiting.what
    assert waiting.endswith(f", then for gate drained (it continues automatically at {deadline})")


def test_gate_that_an_earlier_release_opened_stays_open_and_valid(halfway, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(route_sync, "SYNC_TIME", timedelta())
        complete(halfway)
    gate = halfway.gate()
    halfway.poll()
    assert halfway.gate() == gate
    halfway.merge()
    assert "GATE_STALE" not in codes(halfway.poll())
    assert (partition(halfway), open_step(halfway)) == ("0", "complete")


def test_clock_that_was_set_back_only_restarts_the_wait(halfway):
    complete(halfway)
    halfway.later(hours=-1)
    assert chat(halfway.poll()).hold.until == halfway.now + timedelta(minutes=2)
    halfway.later(minutes=2)
    halfway.poll()
    assert open_step(halfway) == "drained"


def test_a_rollback_reports_the_deadline_that_later_passes_keep(halfway):
    merge_steps(halfway, "all", "all-traffic", "drained", "complete")
    halfway.later(hours=5)
    reported = chat(halfway.poll(Command(CommandKind.ROLLBACK, immediate=True))).passes_at
    assert halfway.now < reported == chat(halfway.poll()).passes_at

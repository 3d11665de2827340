"""The advice for a held rollout depends on the kind of its hold, never on names that users chose."""

from dataclasses import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER
from gitops_rollout.preview.simulate.world import NOON
from gitops_rollout.reconcile.concurrency import _queue_hold
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.report.json_output import _gate_json
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense, status_of
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.runs import SCENARIOS

KEY = SCENARIOS["plain"].key
CAUSES = {
    "Queue": lambda name: {"holds": (_queue_hold([WorkloadKey(name, KEY.kind, name)], 1),)},
    "Freeze": lambda name: {"freezes": (Freeze(name=name, reason=name),)},
    "Environment": lambda name: {"holds": (EarlierEnvironments([name]).find_hold(KEY, "c", NOON, None),)},
}


def report_under(*, soaking: bool = False, **desired: object) -> WorkloadReport:
    simulation = prepare_simulation(SCENARIOS["plain"], Faults())
    world = simulation.world
    next(seen for seen in simulation.snapshots() if seen.state and (seen.state.candidate or not soaking))
    state = world.source.state(AFTER)
    service = simulation.actors.command_process
    service.begin_pass(replace(state, desired=replace(state.desired, **desired)), world.now)
    return service.report


def advice(report: WorkloadReport) -> tuple[str, ...]:
    waiting = status_of(report).waiting
    cause = StatusFormatter(Tense.DID).view(report).cause_at(NOON)
    return _gate_json(report)["hold"]["kind"], waiting.who, waiting.how, cause.split()[0]


@pytest.mark.parametrize("name", ["a-freeze", "freeze x", "(maxConcurrent)", "the API server", "gate 1"])
@pytest.mark.parametrize("kind", CAUSES)
def test_a_name_never_changes_the_advice(kind: str, name: str) -> None:
    expected = {
        "Queue": ("Queue", "the reviewers of their gates", "", "queued:"),
        "Freeze": ("Freeze", "the freeze's owner", "end it, or remove its file", "waiting"),
        "Environment": ("Environment", "its owner", "", "waiting"),
    }
    assert advice(report_under(**CAUSES[kind](name))) == expected[kind]


def test_json_has_the_hold_as_data_beside_its_text() -> None:
    end = NOON + timedelta(days=1)
    gate = _gate_json(report_under(freezes=(Freeze(name="launch", end=end),)))
    assert gate["closed"] == "freeze launch"
    assert gate["hold"] == {"kind": "Freeze", "subject": ["launch"], "until": end.isoformat(), "remedy": ""}


def test_the_end_of_a_soak_is_not_shown_as_the_end_of_a_freeze() -> None:
    report = report_under(soaking=True, freezes=(Freeze(name="launch"),))
    assert report.gate_from is not None
    waiting = status_of(report).waiting
    assert (waiting.what, waiting.who) == ("freeze launch", "the freeze's owner")

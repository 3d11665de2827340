"""Rollouts whose pods get no room: they wait, give stable its replicas back, and take turns."""

from copy import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import GateMode, OnNewRevision, Timeouts
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.attribution import changed_aspect
from tests.planner.support.gpu_pool import NEW, NO_ROOM, OLD, STEPS, Pool, Worker, gpu_graph

pytestmark = pytest.mark.slow

NO_SURGE = Capacity(max_surge=Amount(0), max_unavailable=Amount(1))
SURGE_ONE = Capacity(max_surge=Amount(1))
DOWNTIME = replace(NO_SURGE, accepts_downtime=True)


def postponed(capacity=NO_SURGE, **options):
    """Start a candidate that is too large for the GPU that stable gives up."""
    pool = Pool(0)
    chat = pool.add(capacity, gpus=2, **options)
    pool.run(2, lambda: chat.state.is_postponed)
    return pool, chat


def test_a_harmless_wait_has_no_deadline_and_makes_no_commits():
    pool = Pool(0, load=timedelta(hours=2))
    chat = pool.add(SURGE_ONE, replicas=1)
    pool.run(1)
    head = chat.line.head
    pool.run(12)
    assert (chat.line.head, chat.split, chat.last.plan.stuck) == (head, (1, 1, 0), "")
    assert any(f"for 1 GPU: {NO_ROOM}" in note.message for note in chat.last.plan.notes)
    pool.free = 1
    pool.finish(4)


def test_a_pod_that_has_room_and_never_starts_fails_although_others_wait():
    pool = Pool(1)
    chat = pool.add(replicas=4)
    pool.run(2, lambda: chat.split == (4, 2, 5))
    pool.free = 1
    pool.load = timedelta(days=9)
    chat.source(gpu_graph(NEW, 8))
    pool.free += 4
    pool.run(5, lambda: chat.state.rejected)
    assert "PROGRESS_DEADLINE" in chat.all_codes


@pytest.mark.parametrize(("gate", "merges"), [(GateMode.ONCE, 1), (GateMode.MERGE, 3)])
def test_stable_gets_its_replica_back_and_the_rollout_resumes_with_its_approvals(gate, merges):
    pool, chat = postponed(gate=gate)
    pool.run(1.5)
    assert (chat.split, chat.state.rejected) == ((4, 0, 0), None)
    assert chat.last.plan.hold.kind is HoldKind.CAPACITY
    pool.free += 4
    pool.finish()
    assert (chat.merges, chat.state.postponed) == (merges, None)


def test_tries_become_rare_and_gate_retry_starts_one_now():
    pool, chat = postponed()
    pool.run(24)
    assert (chat.state.postponed.retries, chat.split) == (4, (4, 0, 0))
    chat.run_pass(Command.RETRY)
    pool.run(0.2, lambda: chat.split == (3, 1, 0))


def test_a_postponement_is_no_change_of_the_source():
    pool = Pool(2)
    chat = pool.add(NO_SURGE, gpus=2).settle()
    before = replace(chat.state, accepted=replace(chat.state.accepted, commit="older"))
    pool.run(8, lambda: chat.state.is_postponed)
    assert changed_aspect(before, chat.state) is None


def test_a_late_round_keeps_the_replicas_that_it_has_replaced():
    pool = Pool(2)
    chat = pool.add(NO_SURGE, gpus=2)
    pool.run(8, lambda: chat.state.is_postponed).run(1.5)
    assert chat.split == (2, 2, 50)
    pool.free += 2
    pool.finish()
    assert (chat.merges, chat.state.attempt) == (1, 1)


def test_a_rollout_finishes_after_a_foreign_pod_has_borrowed_its_gpu():
    pool = Pool(0)
    chat = pool.add(NO_SURGE)
    pool.run(8, lambda: chat.split == (2, 2, 50))
    pool.pods.append(Worker((), 1))
    pool.run(12)
    assert chat.split == (2, 2, 50)
    pool.free += 1
    pool.finish()


@pytest.mark.parametrize("gate", list(GateMode))
def test_an_outage_ends_soon_and_only_a_merge_repeats_it(gate):
    pool = Pool(0)
    chat = pool.add(DOWNTIME, replicas=1, gate=gate, gpus=2)
    pool.run(0.5, lambda: chat.state.is_postponed).run(6, merges=False)
    assert (chat.split, chat.gate.step) == ((1, 0, 0), "all")
    assert "RETRY_HELD" in chat.codes or gate is GateMode.MERGE
    pool.free += 1
    pool.finish()


@pytest.mark.parametrize("hours", [0, 1.5])
def test_an_abort_ends_a_postponed_rollout(hours):
    pool, chat = postponed()
    pool.run(hours)
    assert not chat.refusal(Command.ABORT)
    chat.run_pass(Command.ABORT)
    pool.free += 4
    pool.run(4)
    assert (chat.split, chat.state.rejected.why, chat.state.postponed) == ((4, 0, 0), "aborted", None)


@pytest.mark.parametrize("hours", [0, 1.5])
@pytest.mark.parametrize("change", ["policy", "capacity", "revision", "revert and redo"])
def test_the_approval_covers_no_other_policy_or_commit(change, hours):
    pool, chat = postponed()
    pool.run(hours)
    wanted = chat.wanted
    if change == "policy":
        chat.policy = replace(chat.policy, failure_threshold=9)
    elif change == "capacity":
        chat.policy = replace(chat.policy, capacity=SURGE_ONE)
    elif change == "revision":
        chat.source(gpu_graph("engine:3.0.0"))
    else:
        chat.source(gpu_graph(OLD)).run_pass()
        chat.source(wanted)
    pool.run(3, merges=False)
    assert (chat.split, chat.gate.step) == ((4, 0, 0), "canary")


@pytest.mark.parametrize(
    ("capacity", "replicas", "free", "limit"),
    [(None, 4, 2, None), (None, 3, 4, 2), (SURGE_ONE, 3, 1, None), (SURGE_ONE, 3, 2, None), (None, 1, 1, 2)],
)
def test_competing_rollouts_all_finish_on_their_first_approval(capacity, replicas, free, limit):
    pool = Pool(free, max_concurrent=limit, load=timedelta(minutes=20))
    workloads = [pool.add(capacity, replicas) for _ in range(3)]
    pool.finish(20)
    assert [workload.merges for workload in workloads] == [1, 1, 1]


def test_none_gives_way_to_a_rollout_that_has_all_of_its_pods():
    pool = Pool(1)
    workloads = [pool.add(replicas=1) for _ in range(3)]
    pool.finish(6)
    assert [workload.state.attempt for workload in workloads[:2]] == [1, 1]


def test_rollouts_with_room_run_together():
    pool = Pool(6)
    workloads = [pool.add() for _ in range(3)]
    pool.finish(4)
    assert not any("WAITING_FOR_ROOM" in workload.all_codes for workload in workloads)


def test_rollouts_on_other_nodes_do_not_compete():
    pool = Pool(0)
    workloads = [pool.add(nodes=nodes) for nodes in "aab"]
    pool.run(0.9)
    assert [workload.state.is_postponed for workload in workloads] == [False, True, False]
    assert workloads[1].last.plan.hold.subject == ("dgd/chat-00 -n serving",)


def test_a_rollout_that_never_fits_does_not_block_the_queue():
    pool = Pool(2)
    large = pool.add(replicas=8)
    small = pool.add()
    pool.run(12, lambda: small.is_updated)
    assert large.state.rejected is None


def test_a_rollout_that_awaits_a_merge_does_not_block_the_queue():
    pool = Pool(1)
    pool.add(gate=GateMode.MERGE)
    second = pool.add()
    pool.run(1, lambda: second.state.is_postponed)
    pool.free += 2
    pool.run(12, lambda: second.is_updated, merges=False)


DOWNLOAD = {"name": "download", "image": "downloader:1"}


def startup_probe(minutes):
    return {"startupProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 60, "failureThreshold": minutes}}


@pytest.mark.parametrize(
    ("container", "timeouts", "load", "finishes"),
    [
        ({}, Timeouts(), 110, True),  # the operator's own probe allows two hours
        ({}, Timeouts(), 150, False),
        (startup_probe(180), Timeouts(), 170, True),
        ({"init": [DOWNLOAD]}, Timeouts(), 170, True),
        ({"init": [DOWNLOAD]}, Timeouts(), 210, False),
        ({"init": [DOWNLOAD | {"restartPolicy": "Always"}]}, Timeouts(), 150, False),
        (startup_probe(180), Timeouts(progress=5400), 110, False),
        (startup_probe(180), Timeouts(progress=3600), 70, False),
    ],
)
def test_the_deadline_allows_for_the_startup_probe_unless_the_policy_sets_it(
    container, timeouts, load, finishes
):
    pool = Pool(1, load=timedelta(minutes=load))
    chat = pool.add(replicas=1, **container)
    chat.policy = replace(chat.policy, timeouts=timeouts)
    pool.run(5, lambda: chat.is_updated or chat.state.rejected)
    assert chat.is_updated == finishes


@pytest.mark.parametrize(
    ("capacity", "free", "split"), [(SURGE_ONE, 1, (2, 3, 50)), (NO_SURGE, 0, (1, 3, 66))]
)
def test_a_round_gets_its_traffic_before_it_soaks(capacity, free, split):
    pool = Pool(free)
    chat = pool.add(capacity, steps=[replace(step, soak=3600) for step in STEPS])
    pool.run(12, lambda: chat.split == split).run(1, lambda: chat.split[2] >= 75)


def test_a_rollout_that_never_fits_gives_up_its_slot():
    pool = Pool(2, max_concurrent=1)
    pool.add(gpus=8, nodes="b")
    small = pool.add()
    pool.run(8, lambda: small.is_updated)


@pytest.mark.parametrize(("capacity", "free"), [(SURGE_ONE, 1), (NO_SURGE, 2)])
def test_a_corrected_revision_does_not_wait_for_one_without_room(capacity, free):
    pool = Pool(free)
    chat = pool.add(capacity, gpus=2)
    chat.policy = replace(chat.policy, on_new_revision=OnNewRevision.WAIT)
    pool.run(8, lambda: chat.state.waiting_since)
    chat.source(gpu_graph("engine:3.0.0"))
    pool.finish(12)
    assert list(chat.sizes) == ["engine:3.0.0"]


def test_rollback_keeps_a_withdrawn_revision_from_returning():
    pool, chat = postponed()
    assert "has no pods; to withdraw it" in chat.refusal(Command(CommandKind.ROLLBACK))
    to_stable = Command(CommandKind.ROLLBACK, revision=chat.state.stable)
    assert not chat.refusal(to_stable)
    chat.run_pass(to_stable)
    pool.run(4)
    assert (chat.split, chat.state.offered, chat.state.postponed) == ((4, 0, 0), None, None)


def test_promote_lifts_the_delay():
    pool = Pool(2)
    chat = pool.add(NO_SURGE, gpus=2)
    pool.run(8, lambda: chat.state.is_postponed).run(0.25)
    pool.free += 2
    chat.run_pass(Command(CommandKind.PROMOTE, step="complete", override=True, skip_soak=True, reason="now"))
    pool.run(1, lambda: not chat.state.is_postponed)


def test_the_approval_covers_no_downtime_that_its_gate_did_not_state():
    pool, chat = postponed(DOWNTIME, replicas=2)
    chat.source(gpu_graph(NEW, 1, gpus=2))
    pool.run(3, merges=False)
    assert (chat.split, chat.gate.step) == ((1, 0, 0), "all")

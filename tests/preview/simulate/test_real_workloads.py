"""Every real workload that gets a canary from `init` finishes and aborts on a full cluster."""

from collections import Counter
from copy import deepcopy
from datetime import timedelta
from itertools import cycle

import pytest
import yaml

from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.workloads.dynamograph.planner import planned_components
from tests.drawn import LONG
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.abort_sweep import start_abort
from tests.preview.simulate.support.full_cluster import DOWNTIME, assert_ends_on, prepare
from tests.preview.simulate.support.graph_runs import CLUSTER
from tests.preview.simulate.support.planners import POLICY, settle_at
from tests.preview.simulate.support.polling import poll_rarely
from tests.preview.simulate.support.real_workloads import (
    build_source,
    propose_canary,
    propose_files,
    read_workloads,
)
from tests.preview.simulate.support.state_explorer import fork

pytestmark = [pytest.mark.slow, pytest.mark.derived]

WORKLOADS = read_workloads("ModelServing") | read_workloads("DynamoGraphDeployment")
SAMPLE = (
    "docs/kthena/docs/assets/examples/model-serving/data-parallel-deployment.yaml:0",
    "dgd/deploy__utils__tests__fixtures__v1alpha1__disagg_planner.yaml:0",
    "dgd/examples__backends__vllm__deploy__agg_router.yaml:0",
)
PLANNED = "dgd/examples__backends__sglang__deploy__disagg_planner.yaml:0"
"""It has two replicas of each worker, which a Dynamo planner scales."""


@pytest.fixture(autouse=True)
def _poll_rarely(monkeypatch):
    poll_rarely(monkeypatch, timedelta(minutes=20))


def measure_workers(source):
    """Return the replicas of each component with GPUs, and the GPUs of one replica of each together."""
    simulation = prepare(source, 0)
    list(simulation.begin())
    placed = simulation.world.scheduler.placed
    pods = [pod for pod in simulation.world.pods if pod.uid in placed]
    one_of_each = {pod.component: pod.uid for pod in pods}
    return Counter(pod.component for pod in pods), sum(placed[uid].gpus for uid in {*one_of_each.values()})


def assert_serves(snapshot, minimums):
    ready = Counter()
    for revision, counts in snapshot.serving_counts.items():
        has_traffic = revision in snapshot.traffic_split.plain or snapshot.programmed_route is None
        if has_traffic and all(count.ready for count in counts.values()):
            ready.update({name: count.ready for name, count in counts.items()})
    assert not Counter(minimums) - ready, f"tick {snapshot.tick}: {snapshot.description}"


def assert_finishes_and_aborts(source, spare_gpus, minimums):
    """Abort while the first replica loads, in the middle, and at the end. `minimums` must always serve."""
    simulation = prepare(source, spare_gpus)
    *_, start = simulation.begin()
    moments = {}
    for snapshot in simulation._calm():
        assert_serves(snapshot, minimums)
        state = snapshot.state
        position = (snapshot.count(state.candidate).existing, state.published.traffic_percent)
        if any(position) and state.candidate and position not in moments:
            moments[position] = fork(simulation.world)
    assert_ends_on(simulation, next(iter(moments.values())).snapshot.state.candidate)
    for index in sorted({0, len(moments) // 2, len(moments) - 1}):
        abort = start_abort(list(moments.values())[index])
        for snapshot in abort._calm():
            assert_serves(snapshot, minimums)
        assert_ends_on(abort, start.state.stable)


def test_workers_of_a_planner_are_replaced_in_rounds():
    workload = WORKLOADS[PLANNED]
    assert_finishes_and_aborts(
        build_source(workload, propose_canary(workload, 0)), 0, {"decode": 1, "prefill": 1}
    )


WITH_PLANNER = [name for name, workload in WORKLOADS.items() if planned_components(workload, {})]


def planned_source_of(workload):
    """Return the source with the policy of `init`. One example leaves its images to the reader."""
    workload = deepcopy(workload)
    for component in workload["spec"].get("components", ()):
        component["podTemplate"]["spec"]["containers"][0].setdefault("image", "engine:a")
    # Without a file, the settings of an observed pipeline give a workload this policy.
    default = POLICY.replace("chat", workload["metadata"]["name"]).replace("serving", "models") + CLUSTER
    return build_source(workload, propose_files(workload).files or {"policy.yaml": default})


@pytest.mark.parametrize("name", WITH_PLANNER if LONG else WITH_PLANNER[:1])
def test_finishes_and_aborts_while_its_planner_scales_up_and_down(name):
    simulation = prepare_simulation(planned_source_of(WORKLOADS[name]), Faults())
    settle_at(simulation, 3)
    *_, start = simulation.begin()
    loads = cycle((5, 2, 4))
    moments = {}
    merges = 0
    for snapshot in simulation._calm():
        merges += snapshot.description.startswith("merges")
        state = snapshot.state
        if state.candidate and state.published.traffic_percent not in moments:
            moments[state.published.traffic_percent] = fork(simulation.world)
            simulation.world.set_load(next(loads))
    assert merges == 1
    assert_ends_on(simulation, moments[0].snapshot.state.candidate)
    for world in moments.values():
        abort = start_abort(world)
        abort.world.set_load(next(loads))
        assert not any(snapshot.description.startswith("merges") for snapshot in list(abort._calm()))
        assert_ends_on(abort, start.state.stable)
        workers = Counter(pod.component for pod in abort.world.pods)
        assert {workers[worker] for worker in planned_components(WORKLOADS[name], {})} == {
            abort.world.monitor.ledger.load
        }


@pytest.mark.parametrize("has_spare_replica", [False, True])
@pytest.mark.parametrize("name", WORKLOADS if LONG else SAMPLE)
def test_finishes_and_aborts(name, has_spare_replica):
    workload = WORKLOADS[name]
    files = propose_canary(workload, spare_gpus=0)
    if files is None and name not in SAMPLE:
        pytest.skip("it is invalid, has no GPUs or gets no canary")
    source = build_source(workload, files)
    replicas, gpus = measure_workers(source)
    if has_spare_replica:
        assert_finishes_and_aborts(build_source(workload, propose_canary(workload, gpus)), gpus, replicas)
    elif min(replicas.values()) > 1:
        assert_finishes_and_aborts(source, 0, dict.fromkeys(replicas, 1))
    else:
        assert_finishes_and_aborts(build_source(workload, files, capacity=yaml.safe_load(DOWNTIME)), 0, {})

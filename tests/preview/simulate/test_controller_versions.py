"""Complete rollouts under each controller version, and the failures caused by configuring the wrong one."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD, SimulatedSource
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.graph_runs import WHOLE, beta, graph_source
from tests.preview.simulate.support.role_runs import PAIR, role_source
from tests.preview.simulate.support.runs import run_findings, serving_source

pytestmark = pytest.mark.slow

STEPS = ["1", "50pct", "100pct", "complete"]
REFUSED = "the API server accepts the published workload"
TOO_FEW = "an update respects maxUnavailable"


def merged_gates(source: SimulatedSource) -> list[str]:
    """Simulate a rollout, assert that no invariant breaks, and return the merged gates."""
    run = run_simulation(source, Faults())
    assert run.violations == ()
    return [row.merged_gate for row in run.timeline.rows if row.merged_gate]


def roll_through(source: SimulatedSource, *wanted: str) -> Simulation:
    """Switch the source to each manifest in turn, and let each rollout finish."""
    simulation = prepare_simulation(source, Faults())
    for name in wanted:
        simulation.world.source_state = source.state(name)
        for _ in simulation._calm():
            pass
    return simulation


def violated_invariants(simulation: Simulation) -> set[str]:
    return {finding.invariant.sentence for finding in simulation.world.monitor.violations}


@pytest.mark.parametrize(
    ("version", "gates"),
    [
        (Kthena.V0_4, ["all", "complete"]),
        (Kthena.V1_0, ["all", "complete"]),
        (Kthena.V1_1, STEPS),
    ],
)
def test_each_version_gets_only_the_steps_it_supports(version: Kthena, gates: list[str]) -> None:
    assert merged_gates(serving_source("plain", kthena=version)) == gates
    # v0.4 supports only maxUnavailable 1
    shape = {role: (replicas, 1) for role, (replicas, _) in PAIR.items()}
    assert merged_gates(role_source(shape, ("prefill", "decode"), 3, kthena=version)) == gates


def test_explicit_in_place_strategy_equals_the_modelserving_default() -> None:
    assert merged_gates(serving_source("named", kthena=Kthena.V1_1)) == STEPS


@pytest.mark.parametrize("version", [*Kthena])
def test_repeated_rollouts_are_safe_with_the_right_version(version: Kthena) -> None:
    assert (
        violated_invariants(
            roll_through(serving_source("plain", kthena=version), BEFORE, AFTER, THIRD, BEFORE)
        )
        == set()
    )


def test_v1_0_mistaken_for_v1_1_exceeds_max_unavailable() -> None:
    mistaken = serving_source("plain", kthena=Kthena.V1_1, runs="v1.0")
    assert TOO_FEW in violated_invariants(roll_through(mistaken, BEFORE, AFTER, THIRD))


def test_v1_0_mistaken_for_v1_1_refuses_role_partitions() -> None:
    mistaken = role_source(PAIR, ("decode",), kthena=Kthena.V1_1)
    mistaken.controller_version = "v1.0"
    assert REFUSED in violated_invariants(roll_through(mistaken, BEFORE, AFTER))


def half_way_and_back(source: SimulatedSource) -> Simulation:
    """Roll out to the second step, then roll back."""
    simulation = roll_through(source, BEFORE)
    simulation.world.source_state = source.state(AFTER)
    for moment in simulation._calm():
        state = moment.state
        if state is not None and state.published.step == "50pct" and moment.count(state.candidate).ready > 1:
            break
    simulation.world.source_state = source.state(BEFORE)
    for _ in simulation._calm():
        pass
    return simulation


def test_role_rollback_restarts_only_candidate_pods() -> None:
    simulation = half_way_and_back(role_source(PAIR, ("decode",), 2))
    deleted = [death.pod for death in simulation.world.controller.deaths]
    assert (simulation._unfinished(), violated_invariants(simulation)) == ("", set())
    # In each group two decoders were updated, and the same two reverted.
    assert sorted(pod.place or 0 for pod in deleted) == [2, 2, 2, 2, 3, 3, 3, 3]


@pytest.mark.parametrize("name", ["plain-v1.0", "plain"])
@pytest.mark.parametrize("seed", range(3))
def test_pod_death_during_rollback_does_not_revive_the_candidate(name: str, seed: int) -> None:
    assert run_findings(name, "pod-deaths,orders,changes", seed) == []


@pytest.mark.parametrize("name", ["plain-v1.0", "plain"])
def test_controller_upgrade_in_mid_run_breaks_no_invariant(name: str) -> None:
    assert run_findings(name, "controller-upgrade", 1) == []


@pytest.mark.parametrize("way", ["managed", "grove", "lws"])
def test_graph_rolls_out_and_back_on_every_backend(way: str) -> None:
    source = graph_source("whole")
    source.controller_version = way
    simulation = roll_through(source, BEFORE, AFTER, BEFORE)
    assert (simulation._unfinished(), violated_invariants(simulation)) == ("", set())


def restarted(id_: str, image: str) -> bytes:
    return beta(image).replace(b"spec:\n", f"spec:\n  restart: {{id: {id_}}}\n".encode(), 1)


@pytest.mark.parametrize("moments", range(1, 40, 6))
def test_rollback_after_a_restart_id_change_is_accepted(moments: int) -> None:
    manifests = {BEFORE: restarted("r1", "a"), AFTER: restarted("r9", "b")}
    names = {BEFORE: "before.yaml", AFTER: "after.yaml"}
    source = SimulatedSource(manifests, names, {"policy.yaml": WHOLE.encode()}, controller_version="managed")
    simulation = roll_through(source, BEFORE)
    for wanted, most in ((AFTER, moments), (BEFORE, 400)):
        simulation.world.source_state = source.state(wanted)
        for left, _ in enumerate(simulation._calm(), 1):
            if left >= most:
                break
    assert (simulation._unfinished(), violated_invariants(simulation)) == ("", set())

"""At every wait of a rollout, `promote` reaches each later step and the end, and skips no safety fact."""

from copy import deepcopy
from datetime import timedelta

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.hold import HoldKind
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.drawn import LONG
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support import graph_runs, policies
from tests.preview.simulate.support.runs import workload
from tests.preview.simulate.support.state_explorer import fork

pytestmark = pytest.mark.slow

SOAK = timedelta(days=1)
STEPS = """\
  steps:
  - {name: tenth, replicas: 25%%, %s checks: [{name: eval, external: true}]}
  - {name: half, replicas: 50%%, %s checks: [{name: errors, query: up, max: 1}]}
  - {name: all, replicas: 100%%}
  soak: 1d
"""
WEIGHTS = {"tenth": 10, "half": 50, "all": 100}
PLAIN_STEPS, ROUTED_STEPS = STEPS % ("", ""), STEPS % ("traffic: {weight: 10},", "traffic: {weight: 50},")
APPROVAL_INVARIANTS = {
    "share-rises-by-merge",
    "partition-falls-by-merge",
    "candidate-grows-by-merge",
    "scaling-adds-to-stable",
    "only-approved-revisions-are-published",
    "nothing-runs-before-its-gate",
    "soak-is-kept",
    "checks-hold-steps",
}
"""These demand the merges, soaks and checks that a promotion skips. All other invariants must hold."""


def serving(policy: str, replicas: int = 4) -> SimulatedSource:
    manifests = {BEFORE: workload("a", replicas), AFTER: workload("b", replicas)}
    files = {"policy.yaml": policy.encode()}
    return SimulatedSource(manifests, {BEFORE: "a.yaml", AFTER: "b.yaml"}, files, Kthena.V1_1)


def route_of(policy: str) -> str:
    return policy[policy.index("  gateway:") :]


HEAD = policies.PLAIN.partition("  steps:")[0]
PARALLEL = f"{HEAD}  strategy: Parallel\n  renames: Accepted\n"
PARALLEL_ROUTED = PARALLEL + ROUTED_STEPS + route_of(policies.PARALLEL_ROUTED)
SOURCES = {
    "ordinals": lambda proof: serving(HEAD + PLAIN_STEPS + proof),
    "ordinals-routed": lambda proof: serving(HEAD + ROUTED_STEPS + route_of(policies.ROUTED) + proof),
    "parallel": lambda proof: serving(PARALLEL + PLAIN_STEPS + proof),
    "parallel-routed": lambda proof: serving(PARALLEL_ROUTED + proof),
    "one-replica": lambda proof: serving(PARALLEL_ROUTED + proof, replicas=1),
    "surge": lambda proof: serving(f"{PARALLEL_ROUTED}  capacity: {{maxSurge: 1}}\n{proof}"),
    "whole": lambda proof: graph_runs.graph_source(f"{graph_runs.WHOLE}  soak: 1d\n{proof}"),
    "in-place": lambda _: graph_runs.graph_source(graph_runs.IN_PLACE.partition("  steps:")[0] + PLAIN_STEPS),
    "managed-routers": lambda _: graph_runs.graph_source(
        graph_runs.POLICIES["told"].replace(graph_runs._STEPS, ROUTED_STEPS.replace("25%", "1"))
    ),
}
CASES = [(name, "Cluster") for name in SOURCES] + [(name, "Manual") for name in list(SOURCES)[:-2]]
SAMPLE = [
    ("one-replica", "Cluster"),
    ("parallel-routed", "Manual"),
    ("ordinals", "Cluster"),
    ("whole", "Manual"),
]


def waits(simulation: Simulation):
    """Yield the report each time the service has finished a pass that waits for something new."""
    seen, service = set(), simulation.world.services[0]
    for _ in simulation.snapshots():
        report = service.report
        if service.has_pushes or not (report and report.state.offered and report.gate):
            continue
        wait = (repr(report.state.published), report.gate.effect, status_of(report).reason)
        if (
            report.state == simulation.world.snapshot.state
            and not report.gate.route_digest
            and wait not in seen
        ):
            seen.add(wait)
            yield report
            simulation.world.now = max(simulation.world.now, report.gate_from or simulation.world.now)


def hurry(target: str) -> Command:
    return Command(CommandKind.PROMOTE, step=target, skip_soak=True, reason="urgent")


def promoted(simulation: Simulation, target: str) -> Simulation:
    """Promote in a copy of the world, in which no check ever gets data or a verdict."""
    world = fork(simulation.world)
    world.routers = deepcopy(world.routers)
    copy = Simulation(world)
    copy.actors.observer.always_hidden, copy.actors.report_check = frozenset({FactType.PASSED}), lambda: ""
    process = copy.actors.command_process
    process.begin_pass(world.source_state, world.now, hurry(target), copy.actors.observer.observe())
    while process.has_pushes:
        process.push()
    world.step("command", "promote")
    return copy


def new_gates(world: World, original: Simulation) -> set[str]:
    return set(world.branch.refs(GATE_REF_PATTERN).values()) - set(original.world.branch.ref_targets.values())


def check_promotion(simulation: Simulation, target: str, proof: str) -> None:
    start, offered = simulation.world.now, simulation.world.snapshot.state.offered
    copy = promoted(simulation, target)
    world, has_route = copy.world, simulation.world.gateway_settings is not None
    for snapshot in copy._calm():
        assert proof == "Manual" or snapshot.actor != "people", snapshot.description
        report = world.services[0].report
        if target == "complete":
            assert not any(
                "soaks for" in world.branch.info(ref).message for ref in new_gates(world, simulation)
            )
        # A promotion skips soaks, but not the time that a route needs to take effect.
        is_syncing = report and report.hold and report.hold.kind is HoldKind.SYNC
        if report and report.gate_from and not is_syncing and not world.services[0].has_pushes:
            break
    state = world.snapshot.state
    assert [
        str(found) for found in world.monitor.violations if found.invariant.id not in APPROVAL_INVARIANTS
    ] == []
    assert world.now - start < SOAK / 4
    if target == "complete":
        assert (state.stable, state.offered) == (offered, None)
        return
    assert (state.candidate, state.published.step) == (offered, target)
    assert state.published.weight == (WEIGHTS[target] if has_route else None)
    assert report.gate_from - start >= SOAK  # the target's own soak applies


@pytest.mark.parametrize(("name", "proof"), CASES if LONG else SAMPLE)
def test_every_later_step_and_the_end_are_reached_from_every_wait(name: str, proof: str) -> None:
    simulation = prepare_simulation(SOURCES[name](f"  proof: {proof}\n"), Faults())
    world, reasons = simulation.world, set()
    for number, report in enumerate(waits(simulation)):
        names = [step.name for step in report.outline.steps]
        current = report.state.published.step
        targets = [*names[names.index(current) + 1 if current else 0 :], "complete"]
        process, seen = simulation.actors.command_process, world.services[0].observation
        for target in targets:
            assert process.why_refused(world.source_state, world.now, hurry(target), seen) == ""
        reason = status_of(report).reason
        reasons.add(reason)
        # The short suite follows at most one target, and only from a soak.
        for target in targets if LONG else targets[number % 2 :][:1] * (reason == "Soaking"):
            print(f"from {current}, gate {report.gate.step}, {reason}, to {target}")
            check_promotion(simulation, target, proof)
    assert "Soaking" in reasons

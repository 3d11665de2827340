"""The simulator runs the service's own `decide`, so the safety rules around the planner meet its faults."""

from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.planner.controller_profile import is_gate_open
from gitops_rollout.planner.phases.timing import waits_for_freezes
from gitops_rollout.preview.simulate.actors import observer
from gitops_rollout.preview.simulate.actors.surroundings import OBSTACLES
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from gitops_rollout.reconcile.guards import decide
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.policies import PARALLEL
from tests.preview.simulate.support.runs import SCENARIOS, run, serving_source, workload
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World
from tests.takeover import team

pytestmark = pytest.mark.slow

NAME_SELECTOR = b"""\
apiVersion: v1
kind: Service
metadata: {name: chat, namespace: serving}
spec: {selector: {modelserving.volcano.sh/name: chat}, ports: [{port: 8000}]}
"""


@pytest.fixture
def hold_of_new_rule(monkeypatch: pytest.MonkeyPatch) -> Hold:
    """Add a rule to `decide` that holds every rollout."""
    hold = Hold(HoldKind.OTHER, "a rule that only `decide` knows")
    monkeypatch.setattr(decide, "keep_former_names", lambda inputs, *_: (inputs.with_holds(hold), ()))
    return hold


def test_a_rule_in_decide_holds_the_reconciler(hold_of_new_rule: Hold, tmp_path: Path) -> None:
    world = World(tmp_path)
    for image in ("vllm:1", "vllm:2"):
        world.commit({"specs/chat.yaml": serving("chat", image)})
        (report,) = world.poll().workloads
    assert report.hold == hold_of_new_rule
    assert not world.gates("chat/")


def test_a_rule_in_decide_holds_the_simulated_service(hold_of_new_rule: Hold) -> None:
    simulation = run("plain")
    assert simulation.world.services[0].report.hold == hold_of_new_rule
    assert simulation.world.snapshot.state.candidate is None
    assert simulation.unfinished_reason
    assert not simulation.deliberate_hold


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_no_step_begins_under_an_obstacle_and_the_rollout_ends_after_it(
    obstacle: HoldKind, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(observer, "OBSTACLES", (obstacle,))
    faults = replace(Faults.parse("lag,crash,refuse-push,orders"), obstacles=0.4)
    for seed in range(10):
        simulation = prepare_simulation(SCENARIOS["checked"], faults, seed)
        simulation.chaos_steps, world, was_held = 120, simulation.world, False
        service, checked = world.services[0], None
        for _ in simulation.snapshots():
            rendered, outside = service.last_rendered, simulation.actors.observer.outside_systems()
            if rendered is not checked and outside.obstacle:
                plan = rendered.plan
                was_held |= plan.hold is not None and plan.hold.kind is obstacle
                if plan.takes_proven_gate and plan.state.offered:
                    assert plan.state.published == rendered.previous_state.published
                if plan.gate_to_open and waits_for_freezes(plan.gate_to_open):
                    assert is_gate_open(plan.gate_to_open, world.branch.refs(GATE_REF_PATTERN))
            checked = rendered
        assert (world.monitor.violations, simulation.unfinished_reason) == ([], "")
        if was_held:
            return
    pytest.fail("the obstacle never met a due gate")


@pytest.mark.parametrize("proof", ["Manual", "Cluster"])
def test_stable_stays_under_faults_while_a_service_selects_only_its_pods(proof: str) -> None:
    files = {"policy.yaml": f"{PARALLEL}  proof: {proof}\n".encode(), "service.yaml": NAME_SELECTOR}
    manifests, names = {BEFORE: workload("a"), AFTER: workload("b")}, {BEFORE: "a.yaml", AFTER: "b.yaml"}
    faults = Faults.parse("lag,reorder,crash,two-services,careless,stale-facts,obstacles")
    simulation = prepare_simulation(SimulatedSource(manifests, names, files, Kthena.V1_0), faults, 1)
    simulation.chaos_steps = 80
    *_, last = simulation.snapshots()
    hold = simulation.world.services[0].report.hold
    assert (hold.kind, hold.subject) == (HoldKind.STABLE_NEEDED, ("Service chat",))
    assert [(pod.graph, pod.ready) for pod in last.pods] == [("chat", True)] * 4


def test_a_dry_run_asks_the_simulated_webhook() -> None:
    simulation = prepare_simulation(SCENARIOS["checked"], Faults.parse("lag,crash"), 1)
    simulation.chaos_steps, world = 60, simulation.world
    world.cluster.admission_check = lambda _, new: (
        "unsigned image" * ("engine:b" in str(new.value.get("spec")))
    )
    *_, last = simulation.snapshots()
    assert world.services[0].report.hold.kind is HoldKind.DRY_RUN_REFUSED
    assert last.state.candidate is None
    assert not world.cluster.refused


def test_a_rollout_in_steps_stops_under_faults_when_the_controller_loses_them() -> None:
    simulation = prepare_simulation(SCENARIOS["plain"], Faults.parse("lag,crash,two-services"), 1)
    simulation.chaos_steps, world = 120, simulation.world
    for snapshot in simulation.snapshots():
        if snapshot.state is not None and snapshot.state.candidate is not None:
            for service in world.services:
                service.location = replace(
                    world.location, kind=serving_source("plain", kthena=Kthena.V1_0).kind
                )
            break
    first_step = world.snapshot.state.published.step
    list(simulation._run_chaos())
    list(simulation._calm())
    assert world.services[0].report.hold.kind is HoldKind.CONTROLLER
    assert world.snapshot.state.published.step == first_step


@pytest.mark.parametrize("proof", ["Manual", "Cluster"])
def test_no_route_is_attached_under_faults_while_a_reference_cannot_follow(proof: str) -> None:
    gateway = {"backend": "Service", "targetPort": 8000}
    objects = (
        team.rollout("chat", proof=proof, gateway=gateway),
        team.route(team.rule("chat")),
        team.guard(protects=team.target()),
    )
    files = {path: text.encode() for path, text in team.files(*objects, folder="").items()}
    manifests = {BEFORE: workload("a"), AFTER: workload("b")}
    source = SimulatedSource(manifests, {BEFORE: "a.yaml", AFTER: "b.yaml"}, files, Kthena.V1_1)
    simulation = prepare_simulation(source, Faults.parse("lag,reorder,crash,two-services,careless"), 1)
    simulation.chaos_steps = 60
    assert not any(live.kind == "HTTPRoute" for seen in simulation.snapshots() for live in seen.live.values())
    assert simulation.world.services[0].report.hold.kind is HoldKind.POLICY_NOT_ATTACHED

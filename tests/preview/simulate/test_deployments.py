"""An adopted Deployment behind each kind of route, whose selector also matches the candidate's pods."""

from datetime import timedelta

import pytest

from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from gitops_rollout.reconcile.guards import selector_overlap
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.fault_groups import FAULT_GROUPS
from tests.preview.simulate.support.full_cluster import play
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import rollout, service
from tests.takeover.team import manifest, route, rule

KTHENA = "networking.serving.volcano.sh/v1alpha1"
SERVER = {
    "model": "chat",
    "inferenceEngine": "vLLM",
    "workloadSelector": {"matchLabels": {"app": "chat"}},
    "workloadPort": {"port": 8000},
}
MODEL_ROUTE = {"modelName": "chat", "rules": [{"name": "all", "targetModels": [{"modelServerName": "chat"}]}]}
POOL = {
    "parentRefs": [{"name": "edge"}],
    "endpointPicker": {"name": "epp-{revision}", "port": 9002},
    "implementation": "istio",
}
ROUTES = {
    "none": (None, {}, ""),
    "service": ("Service/chat", {}, service({"app": "chat"})),
    "http": (
        "HTTPRoute/models",
        {"gateway": {"backend": "Service"}},
        f"{service({'app': 'chat'})}---\n{dump(route(rule('chat')))}",
    ),
    "pool": (None, {"gateway": POOL}, ""),
    "model-route": (
        "ModelRoute/chat",
        {},
        dump(
            manifest(KTHENA, "ModelServer", "chat", SERVER),
            manifest(KTHENA, "ModelRoute", "chat", MODEL_ROUTE),
        ),
    ),
}
NO_SURGE = {"maxSurge": 0, "maxUnavailable": 1}
SIZES = {
    "one": (1, {}),
    "four": (4, {}),
    "four-without-surge": (4, NO_SURGE),
    "one-with-downtime": (1, NO_SURGE | {"downtime": "Accepted"}),
    "recreated-with-downtime": (1, None),
}
LOAD_TIME = timedelta(minutes=40)


def source_of(way_in, size, others="", front="", **policy):
    name, fields, objects = ROUTES[way_in]
    replicas, capacity = SIZES[size]
    policy = {"proof": "Cluster", "capacity": capacity, "timeouts": {"progress": "1h"}, **fields, **policy}
    if capacity is None:
        policy |= {"strategy": "Recreate", "renames": None}
    files = {"policy.yaml": rollout("Deployment", name, ("25%", "50%", "100%"), **policy)}
    files |= {"route.yaml": front or objects, "others.yaml": others}
    manifests = {
        state: dump(deployment(image, replicas=replicas)).encode()
        for state, image in ((BEFORE, "engine:a"), (AFTER, "engine:b"))
    }
    attachments = {name: text.encode() for name, text in files.items() if text}
    return SimulatedSource(manifests, dict.fromkeys(manifests, "workload.yaml"), attachments)


@pytest.mark.slow
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("way_in", ROUTES)
def test_a_rollout_finishes_without_an_outage_that_the_policy_does_not_accept(way_in, size):
    simulation = prepare_simulation(
        source_of(way_in, size), Faults(), load_time=LOAD_TIME, spare_gpus=None if SIZES[size][1] == {} else 0
    )

    first, *_, last = (snapshot for snapshot in play(simulation) if snapshot.state)

    assert not simulation.world.monitor.violations
    assert last.state.phase is RolloutPhase.IDLE
    assert last.state.stable != first.state.stable
    assert bool(simulation.world.meter.outage) == size.endswith("downtime")


@pytest.mark.slow
@pytest.mark.parametrize("group", sorted(FAULT_GROUPS.keys() - {"routers"}))
@pytest.mark.parametrize(
    ("way_in", "size"), [("service", "one"), ("pool", "four"), ("service", "recreated-with-downtime")]
)
def test_the_invariants_hold_under_faults(way_in, size, group):
    faults = Faults.parse(FAULT_GROUPS[group])

    assert not run_simulation(source_of(way_in, size), faults, 1, load_time=timedelta(minutes=2)).violations


@pytest.mark.slow
def test_a_rollout_under_manual_proof_finishes():
    result = run_simulation(source_of("service", "one", proof="Manual"), Faults())

    assert not result.violations


@pytest.mark.slow
@pytest.mark.parametrize("way_in", ["none", "http"])
def test_two_autoscalers_overlap_only_until_the_candidate_has_its_size(way_in):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "chat"}
    limits = {"scaleTargetRef": target, "minReplicas": 1, "maxReplicas": 8}
    autoscaler = dump(manifest("autoscaling/v2", "HorizontalPodAutoscaler", "chat", limits))
    source = source_of(way_in, "four", autoscaler, replicasFrom="Cluster")
    simulation = prepare_simulation(source, Faults(), load_time=LOAD_TIME)

    snapshots = [snapshot for snapshot in play(simulation) if snapshot.state]

    pinned = [sum(kind == "HorizontalPodAutoscaler" for kind, _ in each.live) > 1 for each in snapshots]
    spans = zip(pinned, snapshots, snapshots[1:], strict=False)
    overlap = sum((after.now - before.now for is_pinned, before, after in spans if is_pinned), timedelta())
    assert timedelta() < overlap < timedelta(minutes=5), "a pod loads for forty"
    assert snapshots[-1].state.stable != snapshots[0].state.stable
    assert not simulation.world.monitor.violations


def behind_load_balancer():
    front = service({"app": "chat"}, type="LoadBalancer", loadBalancerClass="service.k8s.aws/nlb")
    return source_of("service", "one", front=front)


@pytest.mark.slow
@pytest.mark.parametrize("abort_at", [None, 100])
@pytest.mark.parametrize("factor", [1, 3])
def test_a_service_selects_both_revisions_only_while_a_pod_registers(monkeypatch, factor, abort_at):
    wait_for = selector_overlap._wait_for
    monkeypatch.setattr(selector_overlap, "_wait_for", lambda *arguments: factor * wait_for(*arguments))
    simulation = prepare_simulation(behind_load_balancer(), Faults(), load_time=LOAD_TIME)

    snapshots = play(simulation, abort_at)

    assert any(service.joining for each in snapshots for service in each.state.followed_services)
    violated = {violation.invariant.id for violation in simulation.world.monitor.violations}
    assert ("service-selects-approved" in violated) == bool(violated) == (factor > 1)

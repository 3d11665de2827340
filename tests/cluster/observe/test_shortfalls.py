"""Test the explanation of a revision whose replicas do not all serve."""

from types import SimpleNamespace

from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.workloads.values import count_pod_gpus
from tests.preview.simulate.support.full_cluster import SURGE_ONE, gpu_source, prepare


def test_shortfall_names_a_pod_of_its_own_revision():
    simulation = prepare(gpu_source("serving", SURGE_ONE), 0)
    next(
        snapshot
        for snapshot in simulation.snapshots()
        if snapshot.pending_gpus and snapshot.state.candidate and snapshot.is_workload_applied
    )
    world = simulation.world
    api = ApiView(world)
    stopping = set()

    def stop(pod):
        if pod["status"]["phase"] == "Pending" or not count_pod_gpus(pod):
            return pod
        stopping.add(pod["metadata"]["name"])
        return pod | {"metadata": pod["metadata"] | {"deletionTimestamp": "2026-01-05T12:00:00Z"}}

    def listed(version, name, *selection):
        return tuple(
            stop(value) if name == "Pod" else value for value in api.listed(version, name, *selection)
        )

    observer = ClusterObserver(lambda: SimpleNamespace(live=api.live, said=api.said, listed=listed))
    published = world.location.published_state(world.branch.head)
    findings = observer.observation(world.location, published, world.now).findings
    state = world.snapshot.state
    for revision in (state.stable, state.candidate):
        words = findings[Fact(FactType.ROUTABLE, revision)].description.split()
        assert bool(stopping.intersection(words)) is (revision == state.stable)

"""Services keep their pods when the output is lost, or is exported."""

import shutil

import pytest
import yaml

from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.reconcile.reconciler import Reconciler
from gitops_rollout.setup.export import plan_export
from tests import gitrepo
from tests.reconcile.support.applied_output import AppliedOutput
from tests.reconcile.support.services import (
    GRAPH,
    SERVING,
    graph,
    model_serving,
    published,
    rollout,
    selected,
    service,
)
from tests.reconcile.support.world import codes
from tests.takeover.team import merge_all

pytestmark = pytest.mark.slow

BY_NAME = service({"modelserving.volcano.sh/name": "chat"})
GATEWAY = {"parentRefs": [{"name": "edge"}], "backend": "Service"}
CASES = {
    "address": (graph, rollout("dgd", "Service/chat-frontend"), "chat-frontend"),
    "address beside a route": (graph, rollout("dgd", None, gateway=GATEWAY), "chat-frontend"),
    "own Service": (model_serving, rollout("ms", "Service/chat"), "chat"),
}


def roll_out(world, case):
    """Rename the workload, and return the name of the Service that its clients call."""
    workload, policy, name = CASES[case]
    world.commit({"specs/rollout.yaml": policy} | ({"specs/service.yaml": BY_NAME} if name == "chat" else {}))
    for image in ("engine:1", "engine:2"):
        world.commit({"specs/chat.yaml": workload(image)})
        merge_all(world)
    assert set(selected(world, name)) == {"2"}
    return name


def read_specs(world):
    return {value["metadata"]["name"]: value["spec"] for value in published(world, GRAPH, SERVING, "Service")}


def recover(world, cluster, monkeypatch):
    """Run one pass on a new output that observes the cluster."""
    for folder in (world.output, world.cache):
        shutil.rmtree(folder)
    gitrepo.make_bare(world.output)
    reconcile = Reconciler.reconcile

    def observed(self, *rest):
        object.__setattr__(self, "cluster_observer", ClusterObserver(lambda: cluster))
        return reconcile(self, *rest)

    with monkeypatch.context() as patch:
        patch.setattr(Reconciler, "reconcile", observed)
        report = world.poll()
    assert "RECORD_RESTORED" in codes(report), report.workloads[0].blocked


@pytest.mark.parametrize("case", CASES)
def test_first_commit_of_a_rebuilt_output_has_the_running_services(world, monkeypatch, case):
    name = roll_out(world, case)
    before = read_specs(world)
    recover(world, AppliedOutput(world.output), monkeypatch)
    assert read_specs(world) == before
    world.settle()
    assert (read_specs(world), world.gates()) == (before, [])
    world.commit({"specs/chat.yaml": CASES[case][0]("engine:3")})
    merge_all(world)
    assert set(selected(world, name)) == {"3"}


@pytest.mark.parametrize("case", ["address", "own Service"])
def test_export_has_a_plain_service_that_a_new_output_follows_again(world, monkeypatch, case):
    name = roll_out(world, case)
    before = read_specs(world)
    with world.open() as runner:
        export = plan_export(runner)
    assert not export.obstacles
    cluster = AppliedOutput(world.output)
    cluster.objects = [yaml.safe_load(exported.raw) for exported in export.objects]
    (exported,) = (value for value in cluster.objects if value["kind"] == "Service")
    assert (exported["metadata"], exported["spec"]) == ({"name": name, "namespace": "serving"}, before[name])
    recover(world, cluster, monkeypatch)
    after = read_specs(world)
    assert name in after
    assert all(spec == before[kept] for kept, spec in after.items())

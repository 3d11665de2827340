"""An edit of Grove's update budget is published without a revision, also over one of an earlier release."""

import json

import pytest
import yaml

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.documents.emit import emit
from tests.reconcile.support.world import World
from tests.source.helm.origins import document
from tests.upgrade.unpacking import start_passes, unpack_release
from tests.workloads.dynamograph.manifests import component, gpu_pod
from tests.workloads.dynamograph.role_manifests import IMAGE, beta

pytestmark = pytest.mark.slow

RELEASE = "b703a9ee"
"""It records the budget in the revision."""
GATEWAY = "{parentRefs: [{name: edge}], component: router, backend: Service, targetPort: 8000}"
PARALLEL = f"Parallel, renames: Accepted, gateway: {GATEWAY}"
STRATEGIES = pytest.mark.parametrize("strategy", ["Whole", PARALLEL], ids=["Whole", "Parallel"])


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path)
    world.configure(dynamo=Dynamo.GROVE)
    return world


@pytest.fixture(scope="module")
def old_release(tmp_path_factory):
    with start_passes(unpack_release(RELEASE, tmp_path_factory.mktemp("release"))) as process:
        yield process


def settle_with(release, world):
    pipeline = {"name": "test", "source": {"url": str(world.source)}, "output": {"url": str(world.output)}}
    settings = {"cache": str(world.folder / "old-cache"), "pipelines": [pipeline | {"dynamo": "grove"}]}
    request = {"settings": settings, "now": world.now.isoformat(), "abort": False}
    for _ in range(4):
        print(json.dumps(request), file=release.stdin, flush=True)
        if not json.loads(release.stdout.readline())["wrote"]:
            return
    raise AssertionError("the passes come to no end")


def commit(world, strategy, budget, image=IMAGE, *, release=None):
    worker = component(replicas=4, podTemplate=gpu_pod(1, image))
    if budget:
        value = {"rollingUpdate": {"maxUnavailable": budget}}
        worker["providerOverride"] = {"apiVersion": "grove.io/v1alpha1", "value": value}
    graph = beta(worker)
    spec = yaml.safe_load(f"{{workload: dgd/chat, strategy: {strategy}}}")
    rollout = document("gitops-rollout.io/v1alpha1", "RevisionRollout", spec=spec)
    world.commit({"specs/chat.yaml": emit(graph) + rollout})
    if release:
        settle_with(release, world)
    else:
        assert not world.settle().refused


def read_worker(world):
    """Return the published worker's budget, and the rest of it."""
    (path,) = (path for path in world.tree() if "/capacity/dgd" in path)
    worker = yaml.safe_load(world.read(path))["spec"]["components"][-1]
    override = worker.pop("providerOverride", None)
    return override and override["value"]["rollingUpdate"]["maxUnavailable"], worker


@STRATEGIES
def test_a_budget_is_published_without_a_gate(world, strategy):
    commit(world, strategy, None)
    _, worker = read_worker(world)
    gates = world.gates()  # for the route
    for budget in (2, 3, None):
        commit(world, strategy, budget)
        assert (read_worker(world), world.gates()) == ((budget, worker), gates)


@STRATEGIES
@pytest.mark.parametrize("edits", [(3, 2, None), (None, 2)])
def test_a_recorded_budget_can_be_edited_and_removed(world, old_release, strategy, edits):
    commit(world, strategy, 2, release=old_release)
    _, worker = read_worker(world)
    gates = world.gates()
    for budget in edits:
        commit(world, strategy, budget)
        assert (read_worker(world), world.gates()) == ((budget, worker), gates)


@STRATEGIES
@pytest.mark.parametrize("image", [IMAGE, "engine:1.6.1"])
def test_the_upgrade_changes_neither_the_branch_nor_an_open_gate(world, old_release, strategy, image):
    commit(world, strategy, 2, release=old_release)
    commit(world, strategy, 3, image, release=old_release)
    before = world.refs()
    assert world.gates()
    world.settle()
    assert world.refs() == before
    for _ in range(20):
        if world.gates():
            world.merge()
        world.later(minutes=10)
        (workload,) = world.settle().workloads
        if workload.state.offered is None and len(workload.state.graphs) <= 1:
            break
    assert read_worker(world)[0] == 3


def test_the_next_revision_keeps_a_recorded_budget(world, old_release):
    commit(world, "Whole", 2, release=old_release)
    commit(world, "Whole", 2, "engine:1.6.1")
    world.merge()
    budget, worker = read_worker(world)
    assert (budget, worker["podTemplate"]["spec"]["containers"][0]["image"]) == (2, "engine:1.6.1")

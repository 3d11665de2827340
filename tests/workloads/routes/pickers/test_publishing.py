"""Each pool is published with a copy of the user's endpoint picker, which leaves after it."""

import pytest
import yaml

from gitops_rollout.workloads.routes.pickers import render
from gitops_rollout.workloads.routes.pickers.pool_argument import (
    read_lease_name,
    read_pool_name,
    with_pool_name,
)
from tests.reconcile.support.world import World
from tests.workloads.routes.pickers.publishing import merge_all, published
from tests.workloads.routes.pickers.specs import PICKER, SERVING, files

pytestmark = pytest.mark.slow


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path)
    world.commit(files())
    merge_all(world)
    return world


def test_a_copy_serves_only_its_own_pool(world):
    ((name, pool),) = published(world, "InferencePool").items()
    reference = pool["spec"]["endpointPickerRef"]
    deployment, service, rule = (
        published(world, kind)[reference["name"]] for kind in ("Deployment", "Service", "DestinationRule")
    )
    pod, selector = deployment["spec"]["template"], {"gitops-rollout.io/pool": name}
    assert pod["spec"]["containers"][0]["args"] == ["--pool-name", name, "--pool-namespace", "serving"]
    assert pod["metadata"]["labels"] == {"team": "ml", **selector}
    assert "app.kubernetes.io/instance" not in deployment["metadata"]["labels"]
    assert service["spec"] == {
        "selector": selector,
        "ports": [{"name": "grpc", "port": 9102, "targetPort": 9002}],
    }
    assert rule["spec"]["host"] == f"{name}-epp.serving.svc.cluster.local"
    assert (reference["port"], reference["failureMode"]) == ({"number": 9102}, "FailOpen")
    assert pool["spec"]["targetPorts"] == [{"number": 8000}, {"number": 8001}]


def test_an_edited_template_gets_a_new_pool_and_the_old_picker_leaves_last(world):
    before, route = published(world, "Deployment"), published(world, "HTTPRoute")
    world.commit({"specs/picker.yaml": PICKER.replace("epp:1", "epp:2")})
    world.settle()
    assert "-attach-" in world.gate()
    assert before.items() < published(world, "Deployment").items()
    assert published(world, "HTTPRoute") == route
    merge_all(world)

    (old,) = before
    world.commit({"specs/chat.yaml": SERVING.replace("vllm:1", "vllm:2")})
    world.settle()
    world.merge()
    world.poll()
    assert old.removesuffix("-epp") not in published(world, "InferencePool")
    assert "Prune=false" not in str(published(world, "Deployment")[old])
    world.settle()
    assert {f"{pool}-epp" for pool in published(world, "InferencePool")} == set(
        published(world, "Deployment")
    )


def test_a_template_that_the_cluster_refuses_can_be_corrected(world):
    before = published(world, "Deployment")
    for _ in range(2):
        world.commit({"specs/picker.yaml": PICKER.replace("name: epp,", "name: Not_Valid,")})
        world.settle()
        (added,) = published(world, "Deployment").keys() - before.keys()
        assert "Prune=false" not in str(published(world, "Deployment")[added])
        world.commit({"specs/picker.yaml": PICKER})
        world.settle()
        assert (published(world, "Deployment"), world.gates()) == (before, [])
    assert "Prune=false" in str(before)


def test_a_respelled_template_changes_nothing(world):
    before = world.head()
    respelled = PICKER.replace("cpu: 1", "cpu: 1000m").replace("team: ml", "team: ml, helm.sh/chart: v2")
    world.commit(
        {"specs/picker.yaml": respelled.replace("name: epp,", "name: epp, imagePullPolicy: IfNotPresent,")}
    )
    world.settle()
    assert ([path for path in world.changed(before) if "_others" not in path], world.gates()) == ([], [])


@pytest.mark.parametrize("renamed", ["name: plugins", "ame: epp"], ids=["ConfigMap", "account and role"])
def test_renamed_objects_stay_while_a_picker_with_traffic_uses_them(world, renamed):
    before = set(world.tree())
    world.commit({path: text.replace(renamed, f"{renamed}-2") for path, text in files().items()})
    world.settle()
    assert before <= set(world.tree())
    merge_all(world)
    assert before - set(world.tree())


def test_the_copies_and_their_config_map_outlast_a_deleted_template(world):
    before = published(world, "Deployment")
    world.commit({"specs/picker.yaml": PICKER.partition("---\n")[2], "specs/plugins.yaml": None})
    assert world.settle().refused
    assert published(world, "Deployment") == before
    assert any("plugins" in path for path in world.tree())


@pytest.mark.parametrize(
    ("written", "copied"),
    [
        ("args: [--pool-name=chat, --pool-namespace=chat]", "args: [--pool-name=new, --pool-namespace=chat]"),
        ("args: [-poolName, chat]", "args: [-poolName, new]"),
        ("{command: [epp, --pool-name], args: [chat]}", "{command: [epp, --pool-name], args: [new]}"),
        (
            """command: [sh, -c, 'epp --pool-name "$POOL" -v']""",
            """command: [sh, -c, 'epp --pool-name "new" -v']""",
        ),
        ("args: [--pool-name, $(POOL)]", "args: [--pool-name, new]"),
    ],
)
def test_every_spelling_of_the_pool_argument_is_replaced(written, copied):
    env = {"env": [{"name": "POOL", "value": "chat"}]}
    container = yaml.safe_load(written) | env
    assert read_pool_name({"spec": {"template": {"spec": {"containers": [{}, container]}}}}) == "chat"
    assert with_pool_name(container, "new") == yaml.safe_load(copied) | env


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_each_new_copy_has_a_lease_of_its_own(tmp_path, monkeypatch, is_upgraded):
    def leases():
        return {
            read_pool_name(each): read_lease_name(each) for each in published(world, "Deployment").values()
        }

    world = World(tmp_path)
    with monkeypatch.context() as earlier_release:
        if is_upgraded:
            earlier_release.setattr(render, "with_lease_name", lambda container, _: container)
        world.commit(
            files() | {"specs/picker.yaml": PICKER.replace("[--pool", "[--ha-lease-name=all, --pool")}
        )
        merge_all(world)
    (stable,) = leases()

    world.commit({"specs/chat.yaml": SERVING.replace("vllm:1", "vllm:2")})
    while len(leases()) < 2:
        world.settle()
        world.merge()
    (candidate,) = leases().keys() - {stable}
    assert leases() == {stable: "all" if is_upgraded else stable, candidate: candidate}

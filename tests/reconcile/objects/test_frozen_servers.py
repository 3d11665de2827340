"""A model server without a policy says that it has no canary, and a freeze holds its new pods."""

import pytest
import yaml

from tests.cli.shell import create_team, run
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.world import codes

OTHERS = "rollouts/serving/_others"
FREEZE = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: Freeze
metadata: {name: launch}
spec: {until: "2099-01-01T00:00:00Z"}
"""


def files(version, replicas=2, image="vllm/vllm-openai", **metadata):
    """Each version has a ConfigMap of another name, and listens on another port."""
    config, port = f"engine-{version}", 8000 + version
    server = deployment(f"{image}:{version}", replicas=replicas, envFrom=[{"configMapRef": {"name": config}}])
    server["metadata"] |= metadata
    common = {"apiVersion": "v1", "metadata": {"name": "chat", "namespace": "serving"}}
    spec = {"selector": {"app": "chat"}, "ports": [{"port": 80, "targetPort": port}]}
    settings = common | {"kind": "ConfigMap", "metadata": {"name": config, "namespace": "serving"}}
    return {"specs/chat.yaml": dump(server, common | {"kind": "Service", "spec": spec}, settings)}


def published(world):
    spec = yaml.safe_load(world.read(f"{OTHERS}/deployment.apps-chat.yaml"))["spec"]
    (port,) = yaml.safe_load(world.read(f"{OTHERS}/service-chat.yaml"))["spec"]["ports"]
    has_old_config = f"{OTHERS}/configmap-engine-1.yaml" in world.tree()
    version = spec["template"]["spec"]["containers"][0]["image"][-1]
    return version, spec["replicas"], port["targetPort"], has_old_config


def test_a_freeze_holds_new_pods_and_what_the_old_ones_need_but_not_scaling(world):
    world.commit(files(1) | {"specs/freeze.yaml": FREEZE})
    world.poll()
    world.commit(files(2, replicas=3))
    for _ in range(3):
        assert "SERVER_FROZEN" in codes(world.poll())
        assert published(world) == ("1", 3, 8001, True)
    world.later(days=36_500)
    assert "SERVER_FROZEN" not in codes(world.poll())
    assert published(world) == ("2", 3, 8002, False)


@pytest.mark.parametrize(
    "fields", [{"image": "nginx"}, {"annotations": {"gitops-rollout.io/ungated": "true"}}], ids=str
)
def test_a_freeze_holds_no_other_deployment(world, fields):
    for version in (1, 2):
        world.commit(files(version, **fields) | {"specs/freeze.yaml": FREEZE})
        world.poll()
    assert published(world) == ("2", 2, 8002, False)


def test_diff_and_status_say_that_it_has_no_canary(tmp_path):
    team = create_team(tmp_path)
    for version in (1, 2):
        (tmp_path / f"{version}.yaml").write_text(*files(version).values())
    team.commit(files(1))
    team.settle()
    for result in (team("status"), run("diff", tmp_path / "1.yaml", tmp_path / "2.yaml")):
        text = " ".join((result.out + result.err).split())
        assert ("has no canary" in text, "spec: {workload: Deployment/chat}" in text) == (True, True)

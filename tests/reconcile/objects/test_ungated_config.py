"""A change to a ConfigMap that running pods use is published without a gate, so it causes a warning."""

from gitops_rollout.api.config_maps import ConfigMapMode
from tests.reconcile.support.specs import config, serving
from tests.reconcile.support.world import World, codes

USES = "            envFrom: [{configMapRef: {name: notes}}]\n            image:"


def test_changing_a_config_of_running_pods_warns(world: World) -> None:
    world.configure(config_maps=ConfigMapMode.UNVERSIONED)
    world.commit({"specs/chat.yaml": serving().replace("            image:", USES), "specs/n.yaml": config()})
    assert "UNGATED_CONFIG" not in codes(world.poll())
    world.commit({"specs/n.yaml": config(value="other")})
    assert "UNGATED_CONFIG" in codes(world.poll())


def test_changing_an_unused_config_does_not_warn(world: World) -> None:
    world.configure(config_maps=ConfigMapMode.UNVERSIONED)
    world.commit({"specs/chat.yaml": serving(), "specs/n.yaml": config()})
    world.poll()
    world.commit({"specs/n.yaml": config(value="other")})
    assert "UNGATED_CONFIG" not in codes(world.poll())

"""A role's maxUnavailable defaults to 1 on Kthena v1.1 and to no limit on v1.0."""

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from tests import gitrepo
from tests.cli.shell import run
from tests.reconcile.support.role_limits import spec
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path)
    world.configure(kthena=Kthena.V1_0)
    return world


def publish(world, text):
    world.commit({"specs/chat.yaml": text})
    return world.poll()


def published_limit(world):
    value = yaml.safe_load(world.read("rollouts/serving/chat/capacity/modelserving.yaml"))
    return value["spec"]["template"]["roles"][0].get("maxUnavailable")


@pytest.mark.parametrize("version", [None, Kthena.V1_0, Kthena.V1_1])
def test_a_written_limit_is_published(world, version):
    world.configure(kthena=version)
    publish(world, spec(1))
    assert published_limit(world) == 1


@pytest.mark.parametrize(
    "text", [spec(1, strategy=""), spec(1, instances=0)], ids=["by group", "no instances"]
)
def test_a_limit_without_effect_that_the_webhook_rejects_is_left_out(world, text):
    publish(world, text)
    assert published_limit(world) is None


def test_a_written_group_strategy_is_published_because_v0_4_replaces_roles_without_one(world):
    publish(world, spec(strategy="  rolloutStrategy: {type: ServingGroupRollingUpdate}\n"))
    assert "type: ServingGroupRollingUpdate" in world.read("rollouts/serving/chat/capacity/modelserving.yaml")


def test_a_version_without_the_field_warns_about_the_usual_limit_and_refuses_others(world, tmp_path):
    world.configure(kthena=Kthena.V0_4)
    assert not publish(world, spec(1)).refused
    assert published_limit(world) is None
    (tmp_path / "chat.yaml").write_text(spec(1))
    assert "UNKNOWN_FIELD" in run("validate", tmp_path / "chat.yaml", "--kthena", "v0.4", "-o", "json").out
    assert publish(world, spec(2)).refused


@pytest.mark.parametrize(("limit", "promise"), [(1, "at most 1 of decode"), (None, "all 4 of decode")])
def test_the_gate_states_the_limit_that_applies(world, limit, promise):
    publish(world, spec(limit))
    report = publish(world, spec(limit, "engine:2"))
    assert promise in gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate())
    assert ("NONE_READY" in codes(report)) == (limit is None)


@pytest.mark.parametrize(("before", "after", "in_force"), [(1, None, 1), (None, 2, 2)])
def test_in_mid_rollout_a_limit_can_be_added_but_not_removed(world, before, after, in_force):
    publish(world, spec(before))
    publish(world, spec(before, "engine:2"))
    world.merge()
    publish(world, spec(after, "engine:2"))
    assert published_limit(world) == in_force


def test_where_it_is_the_default_the_limit_is_published_with_the_next_offer(world):
    world.configure(kthena=Kthena.V1_1)
    publish(world, spec())
    assert publish(world, spec(1)).had_nothing_to_push
    publish(world, spec(1, "engine:2"))
    assert published_limit(world) == 1


@pytest.mark.parametrize(("version", "verdict"), [("v1.0", "CONTROL_ONLY"), ("v1.1", "NO_CHANGE")])
def test_diff_uses_the_default_of_the_version(tmp_path, version, verdict):
    old, new = tmp_path / "old.yaml", tmp_path / "new.yaml"
    old.write_text(spec(1))
    new.write_text(spec())
    assert run("diff", old, new, "--kthena", version, "-o", "json").json["workloads"][0]["verdict"] == verdict

"""ConfigMaps that are shared, missing, broken, immutable, or applied by another tool."""

import pytest

from gitops_rollout.api.settings.settings import PassthroughMode
from gitops_rollout.planner.state.inputs import Command
from tests.config_maps.support import PLAIN, chat, config_map, rollback
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow


def test_deployment_gets_the_change_when_the_rollout_completes(rolling, stages):
    (warning,) = rolling.poll().warnings
    assert (warning.code, rolling.plain(), stages["complete"].plain()) == ("CONFIG_HELD", "one", "two")
    assert "Deployment/probe" in warning.message
    assert "ms/chat" in warning.message


def test_workloads_that_share_a_config_map_move_independently(running):
    running.push(other=chat(name="other"))
    running.push(engine=config_map("two"))
    running.finish("chat")
    running.push(late=chat(name="late"))
    reads = [running.reads(name) for name in ("chat", "other", "late")]
    assert reads == [{"copy two"}, {"plain one"}, {"copy two"}]
    # One object in two folders would fail the build, and be pruned by either owner.
    copies = [path.rpartition("/")[2] for path in running.tree() if "/configmaps/" in path]
    assert len(copies) == len(set(copies)) == 5
    running.finish("other")
    assert running.plain() == "two"


def test_revision_that_only_history_holds_keeps_its_content(running):
    first = running.state()["stable"]
    running.push(chat=chat(config="elsewhere"))
    running.finish()
    running.settle()
    running.push(engine=config_map("two"))
    assert running.plain() == "two"
    running.poll(rollback(first))
    assert running.reads(branch=running.gate()) == {"copy one"}


def test_namesake_in_another_namespace_is_not_the_workloads(running):
    running.push(foreign=config_map("one", namespace="other"))
    running.push(foreign=config_map("two", namespace="other"))
    assert (running.gates(), running.copies()) == ([], [])


def test_config_map_that_joins_the_source_restarts_nothing(world):
    world.push(chat=chat())
    world.push(engine=config_map("one"))
    assert (world.gates(), world.reads()) == ([], {"plain one"})


def test_optional_config_map_arrives_and_leaves_by_gates(world):
    world.push(chat=chat(optional=True))
    world.push(engine=config_map("one"))
    assert world.reads() == {"plain None"}
    world.finish()
    assert world.reads() == {"copy one"}
    world.push(engine=None)
    assert (world.reads(), world.reads(branch=world.gate())) == ({"copy one"}, {"copy None"})


def test_deleted_config_map_stays_with_the_pods_that_need_it(complete):
    assert codes(complete.push(engine=None)) == ["STILL_NEEDED"]
    assert (complete.gates(), complete.reads()) == ([], {"copy two"})
    assert "NAMES_ABSENT" not in codes(complete.push(chat=chat("engine:2")))
    assert complete.reads(branch=complete.gate()) == {"copy two"}


@pytest.mark.parametrize(
    "files",
    [{"engine": "data: ["}, {"twin": config_map("two")}, {"engine": config_map(8080)}],
    ids=["unreadable", "defined twice", "not a string"],
)
def test_new_image_waits_for_a_broken_config_map(running, files):
    report = running.push(chat=chat("engine:2"), **files)
    assert "CONFIG_INVALID" in codes(report)
    assert (running.state().get("offered"), running.reads()) == (None, {"plain one"})


def test_immutable_config_map_changes_only_as_a_copy(complete):
    complete.push(engine=config_map("two", immutable=True))
    report = complete.push(engine=config_map("three", immutable=True))
    assert (complete.plain(), complete.reads(branch=complete.gate())) == ("two", {"copy three"})
    assert codes(report) == ["CONFIG_HELD"]


def test_generated_names_are_rolled_back_after_they_left_the_source(world):
    old, new = "engine-797464t44d", "engine-5k8hf2m9bc"
    world.push(chat=chat(config=old), engine=config_map("one", old))
    first = world.state()["stable"]
    world.push(chat=chat(config=new), engine=config_map("two", new))
    assert f"rollouts/serving/_others/configmap-{old}.yaml" in world.tree()
    world.finish()
    world.poll(rollback(first))
    assert (world.reads(), world.reads(branch=world.gate())) == ({"copy two"}, {"copy one"})


def test_generated_name_needs_no_setting_and_no_warning(world):
    old, new = "engine-797464t44d", "engine-5k8hf2m9bc"
    world.turn(on=False)
    world.push(chat=chat(config=old), engine=config_map("one", old))
    assert "CONFIG_UNVERSIONED" not in codes(world.push(chat=chat(config=new), engine=config_map("two", new)))
    world.approve()
    assert "CONFIG_UNVERSIONED" not in codes(world.poll(Command.ABORT))
    assert world.roles()["decode"]["spec"]["containers"][0]["envFrom"] == [{"configMapRef": {"name": old}}]
    assert world.manifest(PLAIN.replace("engine", old))["data"] == {"a": "one"}


def test_encrypted_config_map_is_never_copied(running):
    sops = {"mac": "ENC[AES256_GCM,data:bWFj,type:str]", "version": "3.9.0", "age": [{"recipient": "age1"}]}
    report = running.push(engine=config_map("ENC[AES256_GCM,data:dHdv,type:str]", sops=sops))
    assert (running.gates(), running.copies()) == ([], [])
    assert "UNGATED_CONFIG" in codes(report)


def test_with_others_ignored_copies_are_published_and_the_first_change_warns(world):
    world.configure(others=PassthroughMode.IGNORE)
    world.push(chat=chat(), engine=config_map("one"))
    assert "UNGATED_CONFIG" in codes(world.push(engine=config_map("two")))
    world.finish()
    assert codes(world.push(engine=config_map("three"))) == []
    assert (world.reads(), world.reads(branch=world.gate())) == ({"copy two"}, {"copy three"})
    assert PLAIN not in world.tree()

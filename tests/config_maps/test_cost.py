"""With a ConfigMap for each workload of a namespace, a pass reads little beyond what has changed."""

from unittest.mock import patch

import pytest

from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.reconcile.objects import still_needed
from tests.config_maps.support import ConfigWorld, chat, config_map
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow

NAMES = ("chat", "second", "third")


@pytest.fixture
def world(tmp_path):
    world = ConfigWorld(tmp_path)
    specs = {name: chat(name=name, config=f"{name}-engine") for name in NAMES}
    world.push(**specs, **{f"{name}_engine": config_map("one", f"{name}-engine") for name in NAMES})
    world.settle()
    return world


def test_unchanged_config_maps_are_not_parsed_to_find_missing_ones(world):
    with patch.object(still_needed, "read_object", side_effect=still_needed.read_object) as parse:
        report = world.push(**{name: chat(name=name, config="absent") for name in NAMES})
    assert ([warning.code for warning in report.warnings], parse.call_count) == (["NAMES_ABSENT"] * 3, 0)


def test_a_held_name_is_searched_for_only_in_folders_that_change(world):
    world.push(chat_engine=config_map("two", "chat-engine"))
    world.settle()
    original = WorkloadLocation.revision_files
    with patch.object(WorkloadLocation, "revision_files", autospec=True, side_effect=original) as search:
        world.commit({"README.md": "unrelated"})
        report = world.poll()
        assert (codes(report), report.commits, search.call_count) == (["CONFIG_HELD"], (), 0)
        world.approve()
        assert [call.args[0].key.name for call in search.call_args_list] == ["chat"]
    world.finish()
    assert world.manifest("rollouts/serving/_others/configmap-chat-engine.yaml")["data"] == {"a": "two"}

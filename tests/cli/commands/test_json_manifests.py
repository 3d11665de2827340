"""Test that manifests written as JSON, or with unusual file extensions, are read like any other."""

import json
from pathlib import Path

import pytest
import yaml

from tests.cli.shell import Team, run
from tests.reconcile.support.specs import config, serving


def as_json(text: str) -> str:
    return json.dumps(yaml.safe_load(text))


@pytest.mark.parametrize("name", ["chat.json", "chat.JSON", "chat.YAML", "chat.Yml", "chat.txt"])
def test_file_given_as_an_argument_is_read_whatever_its_extension(tmp_path: Path, name: str) -> None:
    text = as_json(serving()) if name.lower().endswith("json") else serving()
    (tmp_path / name).write_text(text, encoding="utf-8")
    assert run("validate", tmp_path / name).out.startswith("1 workload valid")


def test_a_named_file_that_cannot_be_read_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "chat.json").write_text("{", encoding="utf-8")
    assert run("validate", tmp_path / "chat.json").code == 3


def test_a_rename_to_json_changes_no_byte(team: Team) -> None:
    team.commit({"chat.yaml": serving()})
    team("once")
    before = team.published()
    team.commit({"chat.yaml": None, "chat.json": as_json(serving())})
    assert team("once").code == 0
    assert (team.published(), team.gates()) == (before, [])


def test_pass_through_objects_in_json_are_published(team: Team) -> None:
    team.commit({"chat.yaml": serving(), "notes.json": as_json(config())})
    team("once")
    published = yaml.safe_load(team.published("_others", "configmap-notes.yaml"))
    assert published == yaml.safe_load(config())


def test_json_that_is_not_a_manifest_is_skipped_with_a_warning(team: Team) -> None:
    team.commit({"chat.yaml": serving(), "dashboard.json": '{"panels": []}'})
    result = team("once")
    assert (result.code, "JSON_SKIPPED" in result.err) == (0, True)

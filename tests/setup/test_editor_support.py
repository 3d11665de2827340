"""Test the JSON Schemas and the pre-commit hook on the files that users have."""

import json
from pathlib import Path

import pytest
import yaml
from jsonschema import Draft7Validator

from gitops_rollout.setup.init.editor_support import POLICY, SETTINGS, read_schema
from manifests.generate import render_json_files
from tests.cli.shell import run
from tests.project.checkout import ROOT, checkout_files, read_yaml_documents
from tests.setup.specs import model_server


def errors(schema, document):
    return [error.message for error in Draft7Validator(json.loads(schema)).iter_errors(document)]


def test_the_generated_files_are_up_to_date():
    outdated = [path for path, content in render_json_files().items() if path.read_text() != content]
    assert not outdated, "run make manifests"


def test_every_setting_has_a_description():
    schema = json.loads(read_schema(SETTINGS))
    descriptions = {
        f"{model['title']}.{name}": field.get("description", "")
        for model in (schema, *schema["definitions"].values())
        for name, field in model.get("properties", {}).items()
    }
    assert "ForgeModel.remindAfter" in descriptions
    assert [name for name, text in descriptions.items() if len(text.split()) < 5] == []


@pytest.mark.parametrize("ignored", ["", "*.json"])
def test_the_files_of_init_name_a_schema_that_accepts_them(user, ignored):
    user.has({"specs/team/chat.yaml": model_server(), ".gitignore": ignored})
    user("init", "--commit", "--gateway", "gateways/edge")
    for file in map(Path, ("gitops-rollout.yaml", "specs/team/chat-rollout.yaml")):
        link = file.read_text().splitlines()[0].removeprefix("# yaml-language-server: $schema=")
        schema, document = (file.parent / link).read_text(), yaml.safe_load(file.read_text())
        assert errors(schema, document) == []
        document.get("spec", document)["misspelt"] = 1
        assert len(errors(schema, document)) == 1


def test_only_the_schemas_command_replaces_a_schema(user):
    file = Path(".schemas/gitops-rollout-policy.json")
    user.has({"specs/chat.yaml": model_server(), str(file): "{}"})
    user("init")
    assert file.read_text() == "{}"
    assert (run("schemas").code, file.read_text()) == (0, read_schema(POLICY))
    assert run("schemas", "absent").code == 2


def test_the_schemas_accept_the_examples_and_overlays():
    settings = checkout_files("*/gitops-rollout.yaml")
    policies = [file for file in checkout_files("examples/*.yaml") if "templates" not in file.parts]
    assert min(len(settings), len(policies)) > 5
    for name, files in ((SETTINGS, settings), (POLICY, policies)):
        Draft7Validator.check_schema(json.loads(read_schema(name)))
        for file in files:
            assert not any(errors(read_schema(name), value) for value in read_yaml_documents(file)), file


@pytest.mark.parametrize(
    ("spec", "is_valid"),
    [
        ("{strategy: in-place, suspend: 'yes', soak: 0, steps: [1, 100%], checks: [errors]}", True),
        ("{steps: [{replicas: 100%, traffic: {weight: 100%}, checks: [{preset: ttft, max: 2s}]}]}", True),
        ("{strategy: Paralel}", False),
        ("{soak: soon}", False),
        ("{steps: [{replicas: 1, trafic: {}}]}", False),
        ("{checks: [{preset: ttft, maxRation: 2}]}", False),
    ],
)
def test_the_policy_schema_accepts_other_spellings_but_no_typo(spec, is_valid):
    header = {"apiVersion": "gitops-rollout.io/v1alpha1", "kind": "RolloutPolicy", "metadata": {"name": "a"}}
    assert (not errors(read_schema(POLICY), {**header, "spec": yaml.safe_load(spec)})) is is_valid


def test_the_hook_refuses_a_file_that_conflicts_with_an_unchanged_one(user):
    (hook,) = yaml.safe_load((ROOT / ".pre-commit-hooks.yaml").read_text())
    command = [*hook["entry"].split()[1:], *hook["args"]]
    user.has({"specs/chat.yaml": model_server()})
    user("init")
    assert run(*command).code == 0
    user.write({"specs/copy.yaml": model_server()})
    assert run(*command).code == 3

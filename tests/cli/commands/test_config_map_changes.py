"""Test what users see of a changed ConfigMap, by default and with `configMaps: Unversioned`."""

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.config_maps import CHAT, engine, reader
from tests.reconcile.support.specs import policy, serving

SETTING = "`configMaps: Unversioned`"


@pytest.fixture
def sides(tmp_path):
    """Return a function that writes two folders, whose workloads `chat` and `talk` share the ConfigMap."""

    def write(old, new):
        for name, config_map in (("old", old), ("new", new)):
            (tmp_path / name).mkdir()
            documents = (reader(), reader("talk", replicas=1), serving("other"), policy(), config_map)
            (tmp_path / name / "all.yaml").write_text("---\n".join(documents))
        return tmp_path / "old", tmp_path / "new"

    return write


def gate_text(team):
    (gate,) = team.gates()
    return gitrepo.git(team.output, "log", "-1", "--format=%B", gate)


def test_shared_config_map_restarts_each_of_its_workloads(sides):
    compare = ("diff", *sides(engine("bf16"), engine("fp8")), "--exit-code")
    result = run(*compare, "-o", "json")
    chat, other, talk = result.json["workloads"]
    assert (result.code, other["verdict"], chat["warnings"][0]["code"]) == (4, "NO_CHANGE", "STEPS_NOT_KEPT")
    assert [(part["pods"], part["gpus"]) for part in chat["components"] + talk["components"]] == [
        (4, 8),
        (1, 2),
    ]
    assert chat["changes"] == talk["changes"]
    assert result.json["objects"][0]["note"] == "rolls out with ms/chat -n serving, ms/talk -n serving"
    for form in ("text", "markdown", "json"):
        shown = run(*compare, "-o", form).out
        assert ("- dtype: bf16" in shown, "+ dtype: fp8" in shown, "hunter2" in shown) == (True, True, False)


def test_config_map_that_opts_out_restarts_nothing_and_gets_no_warning(sides):
    live = "{gitops-rollout.io/versioned: 'false'}"
    old, new = sides(engine("bf16", live), engine("fp8", live))
    result = run("diff", old, new, "--exit-code")
    assert (result.code, "ConfigMap/engine -n serving: CHANGED\n" in result.out) == (0, True)
    assert "CONFIG_UNVERSIONED" not in run("validate", new).err


def test_validate_names_the_setting_or_checks_the_content(sides):
    valid, invalid = sides(engine("bf16"), engine("bf16") + "  port: 8000\n")
    warnings = run("validate", valid, "--config-maps", "Unversioned", "-o", "json").json["warnings"]
    assert [warning["message"][:7] for warning in warnings if SETTING in warning["message"]] == [
        "ms/chat",
        "ms/talk",
    ]
    assert SETTING not in run("validate", valid).err
    refused = run("validate", invalid)
    assert (refused.code, "data.port" in refused.err) == (3, True)


def test_gate_status_and_history_describe_a_config_change(team):
    team.commit({"policy.yaml": policy(), "chat.yaml": reader(), "engine.yaml": engine("bf16")})
    team.settle()
    team.commit({"engine.yaml": engine("fp8")})
    team.settle()
    gate = gate_text(team)
    assert "(engine.yaml)" in gate.partition("\n")[0]
    assert "1 pod with 2 GPUs" in gate
    assert ("- dtype: bf16" in gate, "+ dtype: fp8" in gate) == (True, True)
    assert ("hunter2" in gate, "@octocat" in gate, SETTING in gate) == (False, False, False)
    new, old = (row["revision"] for row in team.json("history", *CHAT)["revisions"])
    assert "+ dtype: fp8" in team("history", *CHAT, "--diff", old, new).out
    _, copy = yaml.safe_load_all(team("render", *CHAT, "--revision", new).out)
    assert "fp8" in copy["data"]["engine.yaml"]
    assert "+ dtype: fp8" in team("status", *CHAT).out
    for command in (["history"], ["status", "-v"]):
        assert f"ConfigMap {copy['metadata']['name']}" in " ".join(team(*command, *CHAT).out.split())


@pytest.mark.slow
def test_gate_and_abort_name_the_setting_that_turns_versioning_off(team):
    team.configure("configMaps: Unversioned")
    team.commit({"policy.yaml": policy(), "chat.yaml": reader(), "engine.yaml": engine("bf16")})
    assert SETTING not in team("once").err
    team.commit({"chat.yaml": reader(image="engine:2")})
    team.settle()
    assert SETTING in gate_text(team)
    assert team("gate", "approve", *CHAT).code == 0
    aborted = team("abort", *CHAT)
    assert (aborted.code, aborted.err.count(SETTING)) == (0, 1)


def test_a_command_without_settings_follows_a_pipeline_that_versions_nothing(team):
    team.configure("configMaps: Unversioned")
    team.commit({"policy.yaml": policy(), "chat.yaml": reader(), "engine.yaml": engine("bf16")})
    team.settle()
    team.settings.unlink()
    team.commit({"engine.yaml": engine("fp8")})
    assert ("UNGATED_CONFIG" in team("once").err, team.gates()) == (True, [])


def test_init_leaves_the_default_out(tmp_path):
    result = run("init", tmp_path / "s", tmp_path / "o", "-c", tmp_path / "settings.yaml", "-o", "json")
    assert "configMaps" not in result.json["settings"]["pipelines"][0]

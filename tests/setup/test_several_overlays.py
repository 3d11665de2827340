"""A base with an overlay for each cluster, from a plain `init` to the commands of every day."""

import re
import shutil
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import yaml

from tests.cli.shell import run
from tests.project.checkout import ROOT
from tests.reconcile.support.services import service

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("tools")]
CLUSTERS = ("staging", "prod-eu")


def serving(tag="0.10.1"):
    """The first example's ModelServing, without its policy."""
    value = yaml.safe_load((ROOT / "examples/01-first-rollout/specs/chat.yaml").read_text(encoding="utf-8"))
    del value["metadata"]["annotations"]
    return yaml.safe_dump(value).replace("0.10.1", tag)


@pytest.fixture
def fleet(user):
    overlays = {f"overlays/{name}/kustomization.yaml": "resources: [../../base]" for name in CLUSTERS}
    user.has({"base/chat.yaml": serving(), "base/kustomization.yaml": "resources: [chat.yaml]", **overlays})
    user.summary = user("init").out
    user.push()
    return user


def list_verdicts(result):
    assert (result.json["errors"], result.json["warnings"], result.err) == ([], [], "")
    return {workload["pipeline"]: workload["verdict"] for workload in result.json["workloads"]}


def add_pipeline_of_another_repository():
    file = Path("gitops-rollout.yaml")
    settings = yaml.safe_load(file.read_text(encoding="utf-8"))
    source = {"url": "https://git.example.com/other.git", "paths": ["elsewhere"]}
    settings["pipelines"].append({"name": "other", "source": source, "output": {"url": source["url"] + "2"}})
    file.write_text(yaml.safe_dump(settings), encoding="utf-8")


def test_the_suggested_commit_has_the_settings(fleet):
    assert "git add -- gitops-rollout.yaml " in fleet.summary


def test_diff_and_validate_read_each_pipeline_of_the_repository(fleet):
    add_pipeline_of_another_repository()
    fleet.push()
    Path("base/chat.yaml").write_text(serving("0.10.2"), encoding="utf-8")
    assert list_verdicts(run("diff", "-o", "json")) == dict.fromkeys(CLUSTERS, "RESTART")

    fleet.push()
    result = run("diff", "HEAD~1", "HEAD", "--exit-code")
    assert (result.code, result.err) == (4, "")
    assert all(f"({name}): RESTART" in result.out for name in CLUSTERS)
    assert fleet("validate", ".").out == "2 workloads valid, 0 problems.\n"


def test_diff_fails_for_a_restart_in_the_last_pipeline_alone(fleet):
    overlay = "{resources: [../../base], images: [{name: registry.example.com/vllm, newTag: '2'}]}"
    Path("overlays/prod-eu/kustomization.yaml").write_text(overlay, encoding="utf-8")
    result = run("diff", "-o", "json", "--exit-code")
    assert (result.code, list_verdicts(result)) == (4, {"staging": "NO_CHANGE", "prod-eu": "RESTART"})


def test_diff_and_validate_leave_out_a_folder_that_no_pipeline_reads(fleet):
    fleet.has({"drafts/chat.yaml": serving()})
    Path("drafts/chat.yaml").write_text(serving("0.10.2"), encoding="utf-8")
    result = run("diff", "-o", "json", "--exit-code")
    assert (result.code, {each["verdict"] for each in result.json["workloads"]}) == (0, {"NO_CHANGE"})
    named = [(each["file"], each["code"]) for each in result.json["warnings"]]
    assert (named, result.json["errors"], result.err) == ([("drafts/chat.yaml", "FILE_SKIPPED")], [], "")
    assert fleet("validate", ".").out == "2 workloads valid, 0 problems.\n"
    assert run("diff", "--path", "drafts", "--exit-code").code == 4


def test_diff_lists_an_object_of_several_pipelines_once(fleet):
    notes = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes, namespace: serving}, data: {a: b}}"
    Path("base/notes.yaml").write_text(notes, encoding="utf-8")
    Path("base/kustomization.yaml").write_text("resources: [chat.yaml, notes.yaml]", encoding="utf-8")
    assert [change["name"] for change in run("diff", "-o", "json").json["objects"]] == ["notes"]


def test_an_abort_shows_its_deadline_although_other_pipelines_are_polled(fleet):
    def in_production(*command):
        return fleet(*command, "-p", "prod-eu").out

    route = service({"modelserving.volcano.sh/name": "chat"})
    fleet.has({"base/service.yaml": route, "base/kustomization.yaml": "resources: [chat.yaml, service.yaml]"})
    fleet("once")
    fleet.has({"base/chat.yaml": serving("0.10.2")})
    fleet("once")
    in_production("promote", "chat", "--to", "half", "--skip-soak", "--override", "--reason", "urgent")
    in_production("gate", "approve", "chat", "--step", "canary-traffic")
    in_production("abort", "chat")
    shown = " ".join(in_production("gate", "retry", "chat").split())
    (deadline,) = re.findall(r"automatically at ([^)]*)", shown)
    assert datetime.fromisoformat(deadline) > datetime.now(UTC) + timedelta(minutes=5)


def test_a_deleted_installation_is_written_again(user):
    user.has({"specs/chat.yaml": serving()})
    options = ("--deploy", "install", "--sync", "flux")
    user.init(*options)
    written = {file: file.read_bytes() for file in Path("install").rglob("*.yaml")}
    shutil.rmtree("install")
    user.init(*options)
    assert written
    assert {file: file.read_bytes() for file in Path("install").rglob("*.yaml")} == written

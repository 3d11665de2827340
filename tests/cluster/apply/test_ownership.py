"""Test that `apply: true` changes and deletes only the pipeline's own objects, on a real API server."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from tests.cluster.support.applying import (
    ApplyingPipeline,
    codes,
    create_applying_pipeline,
    notes,
    pipeline_with_same_name,
)
from tests.reconcile.support.specs import config, serving
from tests.servers.api_server import ApiServer

JOB = """\
apiVersion: batch/v1
kind: Job
metadata: {name: download, namespace: serving}
spec:
  ttlSecondsAfterFinished: 0
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: "fetch:1"}]
"""


@pytest.fixture
def team(server: ApiServer, tmp_path: Path) -> ApplyingPipeline:
    team = create_applying_pipeline(server, tmp_path)
    team.commit({"notes.yaml": config(), "other.yaml": config("other")})
    assert team("once").code == 0
    return team


def test_an_object_of_another_tool_is_refused_and_never_deleted(team: ApplyingPipeline) -> None:
    theirs = {"metadata": {"name": "shared"}, "data": {"a": "one", "b": "two"}}
    team.server.ask("POST", f"{team.path('ConfigMap')}?fieldManager=helm", theirs)
    before = team.version("ConfigMap", "shared")
    team.commit({"shared.yaml": config("shared")})
    (error,) = team.once()["errors"]
    assert (error["code"], "adopt --take" in error["message"]) == ("NOT_ADOPTED", True)
    team.commit({"shared.yaml": None})
    assert codes(team) == []
    assert team.version("ConfigMap", "shared") == before


def test_an_existing_namespace_is_used_without_adoption(team: ApplyingPipeline) -> None:
    team.commit(
        {"namespace.yaml": f"apiVersion: v1\nkind: Namespace\nmetadata: {{name: {team.namespace}}}\n"}
    )
    assert (team.once()["written"], codes(team)) == ([], [])


@pytest.mark.parametrize("differing", ["repository", "branch", "root"])
def test_pipelines_with_one_name_are_two_owners(team: ApplyingPipeline, differing: str) -> None:
    second, before = pipeline_with_same_name(team, differing), team.numbers()
    second.commit({"notes.yaml": config(value="theirs"), "own.yaml": config("own")})
    assert (codes(second), codes(team)) == (["OWNED_ELSEWHERE"], [])
    second.commit({"notes.yaml": None})
    assert codes(second) == []
    assert team.numbers() == before | {"ConfigMap/own": team.version("ConfigMap", "own")}


def test_the_printed_command_takes_an_object_from_another_pipeline(team: ApplyingPipeline) -> None:
    second = pipeline_with_same_name(team, "repository")
    second.commit({"notes.yaml": config(value="theirs")})
    (error,) = second.once()["errors"]
    assert second("adopt", "--take").code == 3
    assert second("adopt", "--take", "--from", error["message"].rpartition("--from ")[2]).code == 3
    assert (codes(second), codes(team), notes(team)) == ([], ["OWNED_ELSEWHERE"], {"a": "theirs"})
    team.commit({"notes.yaml": None})
    assert (codes(team), notes(team)) == ([], {"a": "theirs"})


def test_ownership_survives_a_moved_repository_and_then_a_rename(
    team: ApplyingPipeline, tmp_path: Path
) -> None:
    shutil.copytree(team.team.output, tmp_path / "moved.git")
    moved = replace(team, overrides={"output": {"url": str(tmp_path / "moved.git")}})
    moved.commit({"notes.yaml": config(value="two")})
    assert (codes(moved), notes(team)) == ([], {"a": "two"})
    # The abandoned copy does not take the objects back.
    team.commit({"notes.yaml": config(value="three")})
    assert ({*codes(team)}, notes(team)) == ({"OWNED_ELSEWHERE"}, {"a": "two"})
    renamed = replace(moved, overrides={**moved.overrides, "name": "renamed"})
    renamed.commit({"other.yaml": None})
    assert (renamed.once()["removed"], notes(team)) == (
        [f"ConfigMap/other -n {team.namespace}"],
        {"a": "three"},
    )


def test_ownership_survives_the_loss_of_the_inventory(team: ApplyingPipeline) -> None:
    team.server.ask("DELETE", f"{team.path('ConfigMap')}?labelSelector=gitops-rollout.io/pipeline")
    team.commit({"notes.yaml": config(value="two")})
    assert (codes(team), notes(team)) == ([], {"a": "two"})


def test_a_recreated_copy_is_not_ours_until_it_is_adopted(team: ApplyingPipeline) -> None:
    for name in ("notes", "other"):
        copy = team.server.ask("GET", team.path("ConfigMap", name)).body
        team.server.ask("DELETE", team.path("ConfigMap", name))
        del copy["metadata"]["resourceVersion"]
        assert team.server.ask("POST", team.path("ConfigMap"), copy).status == 201
    team.commit({"other.yaml": None})
    assert codes(team) == ["NOT_ADOPTED"]
    assert team("adopt", "--take").code == 0
    team.commit({"notes.yaml": config(value="two")})
    assert (codes(team), notes(team), team.get("ConfigMap", "other").status) == ([], {"a": "two"}, 200)


def test_a_job_is_created_once_for_each_definition(team: ApplyingPipeline) -> None:
    path = f"/apis/batch/v1/namespaces/{team.namespace}/jobs/download"
    team.commit({"job.yaml": JOB})
    team.once()
    assert team.server.ask("DELETE", f"{path}?propagationPolicy=Background").status == 200
    assert team.once()["written"] == []
    team.commit({"job.yaml": JOB.replace("kind: Job", "kind: Job  # fetches the model")})
    assert (team.once()["written"], team.server.ask("GET", path).status) == ([], 404)
    team.commit({"job.yaml": JOB.replace("fetch:1", "fetch:2")})
    assert team.once()["written"] == [f"Job/download -n {team.namespace}"]


def test_a_restriction_holds_for_what_is_already_published(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": serving()})
    team.once()
    team.commit({"chat.yaml": serving(replicas=5), "notes.yaml": config(value="two"), "other.yaml": None})
    team("once", port=1)
    restricted = replace(team, overrides={"allowedNamespaces": ["elsewhere"]})
    assert "NOT_ALLOWED" in codes(restricted)
    assert (notes(team), team.get("ConfigMap", "other").status) == ({"a": "one"}, 200)
    assert team.get("ModelServing", "chat").body["spec"]["replicas"] == 5


def test_an_identical_workload_of_another_tool_is_not_adopted_silently(team: ApplyingPipeline) -> None:
    team.server.apply(yaml.safe_load(team.local(serving())), "modelservings", manager="kubectl")
    before = team.version("ModelServing", "chat")
    team.commit({"chat.yaml": serving()})
    assert (codes(team), team.version("ModelServing", "chat")) == (["NOT_ADOPTED"], before)


def test_a_refused_deletion_is_reported_and_retried(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": serving()})
    team.once()
    team.commit({"chat.yaml": None})
    team.once()
    team.merge("delete")
    with team.refusing("chat"):
        team("gate", "approve", "ms/chat", "-n", team.namespace, "--step", "unprotected")
        team.commit({"notes.yaml": config(value="two")})
        result = team.once()
    (error,) = result["errors"]
    assert (error["code"], "chat is refused here" in error["message"]) == ("LEFT_BEHIND", True)
    assert (result["written"], result["unreached"]) == ([f"ConfigMap/notes -n {team.namespace}"], "")
    assert (codes(team), team.get("ModelServing", "chat").status) == ([], 404)

"""Test `apply: true` on a real API server: writes, conflicts, deletions and existing objects."""

from pathlib import Path

import pytest
import yaml

from gitops_rollout.cluster.observe.sync_status import SYNCED, compare_with_live
from tests import gitrepo
from tests.cli.support.builds import build_every_commit
from tests.cluster.support.applying import (
    ApplyingPipeline,
    apply_output_head,
    create_applying_pipeline,
    open_applier,
)
from tests.reconcile.support.specs import config, policy, serving
from tests.servers.api_server import UNPRIVILEGED_TOKEN, ApiServer

QUIET = {"written": [], "removed": [], "errors": [], "unreached": ""}


@pytest.fixture
def team(server: ApiServer, tmp_path: Path) -> ApplyingPipeline:
    """A pipeline that has applied a workload and a ConfigMap."""
    team = create_applying_pipeline(server, tmp_path)
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps"), "notes.yaml": config()})
    assert team("once").code == 0
    return team


def test_cluster_matches_the_kustomize_build_of_the_output(team: ApplyingPipeline, tmp_path: Path) -> None:
    folder = tmp_path / "built"
    folder.mkdir()
    wanted = {
        f"{manifest['kind']}/{manifest['metadata']['name']}": manifest
        for manifest in build_every_commit(team.team.output, folder)[0]
    }
    live_objects = team.objects()
    assert live_objects.keys() - {"ConfigMap/kube-root-ca.crt"} == wanted.keys()
    assert {compare_with_live(manifest, live_objects[name]) for name, manifest in wanted.items()} == {SYNCED}


def test_a_second_pass_writes_nothing(team: ApplyingPipeline) -> None:
    before = team.numbers()
    assert team.once() == QUIET
    assert team.numbers() == before


def test_only_what_changed_is_written(team: ApplyingPipeline) -> None:
    team.commit({"notes.yaml": config(value="two")})
    assert team.once()["written"] == [f"ConfigMap/notes -n {team.namespace}"]
    assert team.get("ConfigMap", "notes").body["data"] == {"a": "two"}


def test_a_merged_gate_is_applied(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    team.once()
    team.merge("1")
    spec = team.get("ModelServing", "chat").body["spec"]
    assert spec["rolloutStrategy"]["rollingUpdateConfiguration"]["partition"] == 3
    assert "engine:2" in str(spec["template"])


def test_a_manually_deleted_workload_is_recreated(team: ApplyingPipeline) -> None:
    team.server.ask("DELETE", team.path("ModelServing", "chat"))
    assert team.once()["written"] == [f"ModelServing/chat -n {team.namespace}"]
    assert team.get("ModelServing", "chat").status == 200


def test_manually_removed_prune_protection_is_restored(team: ApplyingPipeline) -> None:
    protection = "kustomize.toolkit.fluxcd.io/prune"
    team.edit("ModelServing", "chat", {"metadata": {"annotations": {protection: None}}})
    team.once()
    assert team.get("ModelServing", "chat").body["metadata"]["annotations"][protection] == "disabled"


def test_a_manual_edit_is_kept_and_reported_with_its_field_manager(team: ApplyingPipeline) -> None:
    team.edit("ModelServing", "chat", {"spec": {"replicas": 2}})
    team.commit({"notes.yaml": config(value="two")})
    ran = team("once", "-o", "json")
    (error,) = ran.json["applied"]["errors"]
    assert (ran.code, error["code"], error["path"]) == (3, "FIELD_OWNED", "spec.replicas")
    assert "kubectl-edit owns this field" in error["message"]
    assert team.get("ModelServing", "chat").body["spec"]["replicas"] == 2
    assert team.get("ConfigMap", "notes").body["data"] == {"a": "two"}


def test_the_command_in_a_conflict_message_reclaims_the_field(team: ApplyingPipeline, program: Path) -> None:
    team.edit("ModelServing", "chat", {"spec": {"replicas": 2}})
    (error,) = team.once()["errors"]
    team.type(error["message"].partition("To take the field back: ")[2], program)
    assert team.get("ModelServing", "chat").body["spec"]["replicas"] == 4
    assert team.once()["errors"] == []


def test_an_object_without_a_crd_has_its_own_code(team: ApplyingPipeline) -> None:
    metadata = f"{{name: one, namespace: {team.namespace}}}"
    team.commit({"widget.yaml": f"{{apiVersion: example.com/v1, kind: Widget, metadata: {metadata}}}"})
    assert [error["code"] for error in team.once()["errors"]] == ["KIND_UNREADABLE"]


def test_a_rejected_workload_does_not_block_others(team: ApplyingPipeline) -> None:
    with team.refusing("bad"):
        team.commit({"bad.yaml": serving("bad"), "good.yaml": serving("good")})
        (error,) = team.once()["errors"]
    assert (error["code"], "bad is refused here" in error["message"]) == ("NOT_TAKEN", True)
    live_objects = team.objects().keys()
    assert ("ModelServing/good" in live_objects, [name for name in live_objects if "bad" in name]) == (
        True,
        [],
    )
    assert [name for name in team.once()["written"] if "ModelServing" in name] == [
        f"ModelServing/bad -n {team.namespace}"
    ]


def test_deletion_takes_two_gates(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": None})
    team.once()
    team.merge("delete")
    assert "prune" not in str(team.get("ModelServing", "chat").body["metadata"]["annotations"])
    team.merge("unprotected")
    assert [name for name in team.objects() if "chat" in name] == []
    assert team.once() == QUIET


def test_deletion_completes_if_both_gates_merged_while_the_cluster_was_down(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": None})
    for step in ("delete", "unprotected"):
        team("once", port=1)
        approve = ("gate", "approve", "ms/chat", "-n", team.namespace, "--step", step)
        assert "not applied" in team(*approve, port=1).err
    assert team.get("ModelServing", "chat").status == 200
    assert f"ModelServing/chat -n {team.namespace}" in team.once()["removed"]
    assert team.get("ModelServing", "chat").status == 404


def test_losing_output_files_does_not_delete_the_workload(team: ApplyingPipeline, tmp_path: Path) -> None:
    folder = f"rollouts/{team.namespace}/chat"
    lost = {path: None for path in gitrepo.paths(team.team.output) if path.startswith(folder)}
    team.output(dict(lost))
    with open_applier(team) as cluster:  # apply directly, because a pass would restore the files
        problems = apply_output_head(team, cluster).problems
    assert {problem.code for problem in problems} == {"LEFT_BEHIND"}
    assert team.get("ModelServing", "chat").status == 200


@pytest.mark.parametrize("content", [None, "{"], ids=["missing", "unreadable"])
def test_a_listed_file_that_is_lost_does_not_delete_its_object(team: ApplyingPipeline, content) -> None:
    (path,) = (path for path in gitrepo.paths(team.team.output) if "/chat/capacity/modelserving" in path)
    team.output({path: content})
    with open_applier(team) as cluster:
        problems = apply_output_head(team, cluster).problems
    assert [problem.code for problem in problems] == ["OUTPUT_FILE_MISSING"]
    assert team.get("ModelServing", "chat").status == 200


def test_an_identical_live_workload_is_adopted_unchanged(server: ApiServer, tmp_path: Path) -> None:
    team = create_applying_pipeline(server, tmp_path)
    live = yaml.safe_load(team.local(serving()))
    created = server.ask("POST", team.path("ModelServing"), live).body
    team.commit({"chat.yaml": serving()})
    (error,) = team.once()["errors"]
    assert error["code"] == "NOT_ADOPTED"
    assert "gitops-rollout adopt --take --config " in error["message"]
    assert team("adopt", "--take").code == 0
    assert team.once()["errors"] == []
    now = team.get("ModelServing", "chat").body
    assert (now["spec"], now["metadata"]["generation"]) == (created["spec"], 1)
    assert "gitops-rollout.io/seq" in now["metadata"]["annotations"]


def test_a_differing_live_workload_is_left_alone(server: ApiServer, tmp_path: Path) -> None:
    team = create_applying_pipeline(server, tmp_path)
    live = yaml.safe_load(team.local(serving(extra="  schedulerName: other\n")))
    server.ask("POST", team.path("ModelServing"), live)
    team.commit({"chat.yaml": serving(extra="  recoveryPolicy: RoleRecreate\n  schedulerName: volcano\n")})
    (error,) = team.once()["errors"]
    assert (error["code"], error["path"]) == ("LIVE_DIFFERS", "spec.schedulerName")
    assert team.get("ModelServing", "chat").body["metadata"]["generation"] == 1


def test_the_output_is_applied_even_if_our_push_is_rejected(team: ApplyingPipeline) -> None:
    file = f"rollouts/{team.namespace}/_others/configmap-notes.yaml"
    text = gitrepo.read(team.team.output, "main", file)
    team.output({file: text.replace("one", "theirs")})
    team.commit({"chat.yaml": serving(replicas=5, policy="steps")})
    hook = team.team.output / "hooks/pre-receive"
    hook.write_text("#!/bin/sh\nexit 1\n", encoding="utf-8")
    hook.chmod(0o755)
    assert "BranchProtected" in team("once").err
    assert team.get("ConfigMap", "notes").body["data"] == {"a": "theirs"}


def test_missing_permissions_are_reported_and_a_later_pass_applies(team: ApplyingPipeline) -> None:
    team.commit({"notes.yaml": config(value="two")})
    ran = team("once", token=UNPRIVILEGED_TOKEN)
    assert (ran.code, "not applied" in ran.err, "→ output" in ran.out) == (1, True, True)
    assert team.once()["written"] == [f"ConfigMap/notes -n {team.namespace}"]

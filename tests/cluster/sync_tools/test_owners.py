"""Old owners and sync errors in the arrangements that need no running tool."""

from types import SimpleNamespace

import pytest

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.sync_tools import edits
from gitops_rollout.cluster.sync_tools.hand_over import HandOver
from gitops_rollout.cluster.sync_tools.messages import describe_next_step
from gitops_rollout.cluster.sync_tools.owners import (
    TRACKING_ID,
    Obstacle,
    OwnerState,
    deny_window,
    find_old_owners,
)
from gitops_rollout.cluster.sync_tools.syncers import API_VERSIONS, OutputSyncers, SyncTools, read_sync_tools
from gitops_rollout.output.object_names import ObjectName, name_of

CHAT = ObjectName("workload.serving.volcano.sh", "ModelServing", "serving", "chat")
CHAT_ID = "serving_chat_workload.serving.volcano.sh_ModelServing"
CHAT_ENTRY = {
    "group": CHAT.group,
    "kind": CHAT.kind,
    "namespace": "serving",
    "name": "chat",
    "version": "v1alpha1",
}
TRACKED = {
    "metadata": {"annotations": {TRACKING_ID: "old:workload.serving.volcano.sh/ModelServing:serving/chat"}}
}
LOCAL = {"project": "default", "destination": {"server": "https://kubernetes.default.svc"}}


def make(kind, name, spec=None, status=None, namespace="tools", **metadata):
    metadata |= {"name": name, "namespace": namespace}
    return {
        "apiVersion": API_VERSIONS[kind],
        "kind": kind,
        "metadata": metadata,
        "spec": spec or {},
        "status": status or {},
    }


def kustomization(name="old", ids=(CHAT_ID,), **spec):
    return make(
        "Kustomization", name, spec, {"inventory": {"entries": [{"id": id_, "v": "v1"} for id_ in ids]}}
    )


def application(name="old", entry=CHAT_ENTRY, namespace="tools", **spec):
    return make(
        "Application", name, LOCAL | spec, {"resources": [entry], "controllerNamespace": "tools"}, namespace
    )


def tools_of(*values, **fields):
    return SyncTools({name_of(value, ""): value for value in values}, **fields)


def find(live, *values, accepted=(), **fields):
    return find_old_owners(
        tools_of(*values, **fields), OutputSettings(url=""), {CHAT: live}, frozenset(accepted)
    )


PROJECT = make("AppProject", "default")
FROM_GIT = {"annotations": {TRACKING_ID: "root:argoproj.io/AppProject:tools/default"}}
OLD_KUSTOMIZATION = {
    "group": "kustomize.toolkit.fluxcd.io",
    "kind": "Kustomization",
    "namespace": "tools",
    "name": "old",
}


@pytest.mark.parametrize(
    ("live", "values", "obstacle", "remedy"),
    [
        (TRACKED, [application()], Obstacle.NO_PROJECT, "AppProject is missing"),
        (
            TRACKED,
            [application(), make("AppProject", "default", {"syncWindows": [{"kind": "allow"}]}, **FROM_GIT)],
            Obstacle.WINDOWS_DECLARED,
            '"applications": ["old"]',
        ),
        (
            TRACKED,
            [application(), application(entry={}, namespace="team"), PROJECT],
            Obstacle.NAMESAKE,
            "of its own",
        ),
        (
            {"metadata": {"labels": {"app.kubernetes.io/instance": "old"}}},
            [application(), PROJECT],
            Obstacle.LABEL_TRACKING,
            "argocd-cm.yaml",
        ),
        (
            {},
            [kustomization(suspend=False), application("root", OLD_KUSTOMIZATION)],
            Obstacle.SUSPEND_DECLARED,
            "Application/root -n tools would resume it",
        ),
        (
            TRACKED,
            [make("Application", "old", LOCAL), PROJECT],
            Obstacle.CONTENTS_UNKNOWN,
            "--from Application/old",
        ),
        (
            {},
            [kustomization(ids=[CHAT_ID, "_system__reader_rbac_ClusterRole"])],
            Obstacle.SHARED,
            "1 other object",
        ),
    ],
)
def test_an_owner_that_cannot_be_stopped_has_a_remedy(live, values, obstacle, remedy):
    (owner,) = find(live, *values)
    assert owner.obstacle is obstacle
    assert remedy in describe_next_step(owner, is_safe_to_remove=False)


@pytest.mark.parametrize(
    "fields", [{"not_served": {"Application"}}, {"unreadable": {"Application": "forbidden"}}]
)
def test_an_owner_that_cannot_be_seen_is_not_taken_for_gone(fields):
    (owner,) = find(TRACKED, **fields)
    assert (owner.state, owner.obstacle) == (OwnerState.UNKNOWN, Obstacle.NOT_VISIBLE)
    assert find(TRACKED, accepted=["Application/old"], **fields)[0].obstacle is None


def test_a_window_from_git_counts_as_stopping():
    project = make("AppProject", "default", {"syncWindows": [deny_window("old")]}, **FROM_GIT)
    (owner,) = find(TRACKED, application(), project)
    assert (owner.state, owner.obstacle) == (OwnerState.STOPPED, None)


def test_an_application_that_cannot_read_git_still_counts_as_active():
    (owner,) = find(
        TRACKED, application(entry=CHAT_ENTRY | {"requiresPruning": True, "status": "Unknown"}), PROJECT
    )
    assert owner.state is OwnerState.ACTIVE


def test_syncers_of_other_clusters_are_left_alone():
    assert find({}, application(destination={"name": "far"}), kustomization(kubeConfig={}), PROJECT) == []


def test_the_same_folder_of_another_branch_is_an_old_owner():
    syncer = kustomization(path="./rollouts/_capacity/", sourceRef={"kind": "GitRepository", "name": "git"})
    found = {
        branch: find({}, syncer, make("GitRepository", "git", {"ref": {"branch": branch}}))
        for branch in ("main", "other")
    }
    assert {branch: len(owners) for branch, owners in found.items()} == {"main": 0, "other": 1}


def test_a_syncer_of_the_whole_output_is_no_old_owner():
    revision = ObjectName("apps", "ControllerRevision", "serving", "chat-r1")
    whole = kustomization("all", [CHAT_ID, "serving_chat-r1_apps_ControllerRevision"], path="rollouts")
    tools = tools_of(whole, kustomization("source", path="rollouts"))
    owners = find_old_owners(tools, OutputSettings(url=""), {CHAT: {}, revision: {}})
    assert [owner.id for owner in owners] == ["Kustomization/source"]
    assert OutputSyncers(tools_of(whole), "rollouts").of_folder("serving/_others")


def test_a_suspension_by_hand_is_shielded_from_the_parent():
    old = kustomization(suspend=True)
    old["metadata"]["managedFields"] = [{"manager": "flux", "fieldsV1": {"f:spec": {"f:suspend": {}}}}]
    (owner,) = find({}, old, kustomization("root", ["tools_old_kustomize.toolkit.fluxcd.io_Kustomization"]))
    assert owner.state is OwnerState.ACTIVE
    assert edits.suspend(owner.parent, old)["metadata"]["annotations"] == {
        "kustomize.toolkit.fluxcd.io/reconcile": "disabled"
    }


@pytest.mark.parametrize(
    ("spec", "ready", "error"),
    [
        ({"suspend": True}, {}, "the sync is suspended (Kustomization/all -n tools)"),
        (
            {},
            {"reason": "BuildFailed", "message": "bad\x1b[2J\nfile"},
            "bad [2J file (Kustomization/all -n tools)",
        ),
        ({}, {"reason": "HealthCheckFailed", "message": "timeout"}, ""),
    ],
)
def test_an_aggregate_reports_for_each_of_its_folders(spec, ready, error):
    status = {"conditions": [{"type": "Ready", "status": "False", **ready}]}
    syncers = OutputSyncers(
        tools_of(make("Kustomization", "all", {"path": "a/b/_capacity", **spec}, status)), "a/b"
    )
    assert (syncers.error_of("serving/chat/capacity"), syncers.of_folder("serving/chat/traffic")) == (
        error,
        [],
    )


def test_without_permission_there_is_no_error_to_show():
    class Forbidding:
        def listed(self, *_):
            raise NotReadable("this account may not access it")

    tools = read_sync_tools(Forbidding())
    assert tools.unreadable.keys() == API_VERSIONS.keys()
    assert OutputSyncers(tools, "rollouts").error_of("serving/chat/capacity") == ""


@pytest.mark.parametrize(
    ("name", "path", "status", "is_kept", "is_untracked"),
    [
        pytest.param("old", "rollouts/serving/_others", "OutOfSync", True, True, id="opted in"),
        pytest.param("old", "rollouts/serving/chat/capacity", "OutOfSync", True, True, id="opted out"),
        pytest.param("old", "rollouts/serving/chat/capacity", "OutOfSync", False, False, id="to be pruned"),
        pytest.param("old", "rollouts/serving/_others", "Unknown", True, False, id="Git is down"),
        pytest.param("other", "rollouts/serving/_others", "OutOfSync", True, False, id="moved already"),
        pytest.param("old", "apps", "OutOfSync", True, False, id="not the output"),
    ],
)
def test_only_an_object_that_moves_within_the_output_is_untracked(name, path, status, is_kept, is_untracked):
    owner = application(name, CHAT_ENTRY | {"requiresPruning": True, "status": status}, source={"path": path})
    patches = []
    cluster = SimpleNamespace(
        listed=lambda _version, kind, *_: [owner] if kind == "Application" else [],
        live=lambda *_: {"apiVersion": "v1", **TRACKED},
        patch=lambda _live, change, _manager: patches.append(change) or True,
    )
    HandOver(cluster, OutputSettings(url=""), {})._untrack_moved({CHAT: "v1"} if is_kept else {})
    assert patches == [{"metadata": {"annotations": {TRACKING_ID: None}}}] * is_untracked


def test_the_first_refusal_names_every_obstacle():
    shared = application()
    shared["status"]["resources"].append(CHAT_ENTRY | {"name": "shop"})
    (owner,) = find(TRACKED, shared)
    step = describe_next_step(owner, is_safe_to_remove=False)
    assert ("1 other object" in step, "AppProject is missing" in step) == (True, True)

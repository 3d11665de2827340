"""In a management cluster, the sync objects of several clusters list objects of the same names."""

import pytest

from gitops_rollout.api.settings.lint import with_origins
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.sync_tools.owners import TRACKING_ID, Obstacle, OwnerState, find_old_owners
from gitops_rollout.cluster.sync_tools.sync_requests import find_request_targets
from gitops_rollout.cluster.sync_tools.syncers import API_VERSIONS, SyncTools, tool_object
from gitops_rollout.output.object_names import ObjectName, name_of

CHAT = ObjectName("apps", "Deployment", "serving", "chat")
OUTPUT = OutputSettings(url="https://git.example.com/eu/rollouts.git", branch="main", root="rollouts")
FOLDER = "serving/chat/capacity"


def make(kind, name, spec, status=None):
    metadata = {"name": name, "namespace": "tools"}
    return {
        "apiVersion": API_VERSIONS[kind],
        "kind": kind,
        "metadata": metadata,
        "spec": spec,
        "status": status,
    }


def application(name, cluster, path="apps", url="git@git.internal:eu/rollouts", branch="main"):
    source = {"repoURL": url, "path": path, "targetRevision": branch}
    entry = {"group": "apps", "kind": "Deployment", "namespace": "serving", "name": "chat", "version": "v1"}
    spec = {"project": "default", "destination": {"name": cluster}, "source": source}
    return make("Application", name, spec, {"resources": [entry]})


def central(*values):
    values = (*values, make("AppProject", "default", {}))
    return SyncTools({name_of(value, ""): value for value in values}, central_for=OUTPUT)


def owners(tools, metadata, **options):
    found = find_old_owners(tools, OUTPUT, {CHAT: {"metadata": metadata}}, **options)
    return {owner.name.name: (owner.state, owner.obstacle) for owner in found}


OURS = application("eu-chat", "eu", f"rollouts/{FOLDER}")
OLD = (application("eu-old", "eu"), application("us-old", "us"), application("local", "in-cluster"))


def test_only_the_outputs_own_application_is_asked_to_sync():
    tools = central(
        OURS,
        application("other-repository", "us", f"rollouts/{FOLDER}", url="git@git.internal:us/rollouts"),
        application("other-branch", "us", f"rollouts/{FOLDER}", branch="us"),
        application("other-root", "us", f"us/{FOLDER}"),
    )
    assert [target.name for target in find_request_targets(tools, OUTPUT, [FOLDER])] == ["eu-chat"]


def test_only_an_owner_in_the_workloads_cluster_is_found():
    tracked = {"annotations": {TRACKING_ID: "eu-old:apps/Deployment:serving/chat"}}
    assert owners(central(*OLD), tracked) == {"eu-old": (OwnerState.ACTIVE, None)}
    assert owners(central(OURS, *OLD), {}) == {"eu-old": (OwnerState.ACTIVE, None)}
    labelled = {"labels": {"argocd.argoproj.io/instance": "eu-old"}}
    assert owners(central(*OLD), labelled) == {"eu-old": (OwnerState.ACTIVE, Obstacle.LABEL_TRACKING)}


def test_the_mark_of_a_local_flux_stops_no_namesake_in_the_management_cluster():
    marked = {"labels": {f"kustomize.toolkit.fluxcd.io/{key}": "tools" for key in ("name", "namespace")}}
    unseen = {"tools": (OwnerState.UNKNOWN, Obstacle.NOT_VISIBLE)}
    assert owners(central(make("Kustomization", "tools", {"path": "apps"})), marked) == unseen
    assert owners(central(), marked, elsewhere=[tool_object("Kustomization", "tools", "tools")]) == unseen


@pytest.mark.parametrize(
    ("fields", "warned"),
    [
        ({"cluster": {"context": "eu"}}, []),
        ({}, ["syncCluster"]),
        ({"cluster": {"context": "hub"}}, ["syncCluster"]),
        ({"cluster": {"context": "eu"}, "apply": True}, ["syncCluster"]),
        (
            {"cluster": {"context": "eu"}, "syncCluster": {"inCluster": True, "namespace": "a"}},
            ["syncCluster.namespace"],
        ),
    ],
)
def test_a_sync_cluster_without_effect_is_reported(fields, warned):
    places = {"source": {"url": "/specs"}, "output": {"url": "/output"}}
    content = {"pipelines": [{**places, "syncCluster": {"context": "hub"}, **fields}]}
    (pipeline,) = with_origins(read_settings(content), content, "settings.yaml").pipelines
    assert [warning.path.removeprefix("pipelines[0].") for warning in pipeline.origin.warnings] == warned

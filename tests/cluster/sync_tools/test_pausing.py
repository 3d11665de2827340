"""A pause also stops each parent that would undo it, and its end restores what it has changed."""

import json
import shlex

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.sync_tools import pausing
from gitops_rollout.cluster.sync_tools.owners import FLUX_RECONCILE
from gitops_rollout.cluster.sync_tools.syncers import SyncTools
from gitops_rollout.output.object_names import name_of

KEY = WorkloadKey("serving", "ModelServing", "chat")
FLUX, ARGO = "kustomize.toolkit.fluxcd.io/v1", "argoproj.io/v1alpha1"
PRESERVED = [pausing.SKIP_RECONCILE, pausing.PAUSED_FOR]


def sync_object(kind, name, spec=None, **metadata):
    version = FLUX if kind == "Kustomization" else ARGO
    metadata |= {"name": name, "namespace": "argocd"}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec or {}}


def parent_of(kind, child):
    name = name_of(child, "")
    entry = {"id": f"argocd_{name.name}_{name.group}_{name.kind}", "v": "v1"}
    resource = {"group": name.group, "kind": name.kind, "namespace": "argocd", "name": name.name}
    status = {"inventory": {"entries": [entry]}} if kind == "Kustomization" else {"resources": [resource]}
    spec = {"destination": {"server": "https://kubernetes.default.svc"}} if kind == "Application" else {}
    return sync_object(kind, "parent", spec) | {"status": status}


def read_patches(commands):
    return {words[7]: json.loads(words[-1]) for words in map(shlex.split, commands)}


def pause(*objects):
    tools = SyncTools({name_of(value, ""): value for value in objects})
    return read_patches(pausing.list_pause_commands(tools, name_of(objects[0], ""), KEY, "hub"))


@pytest.mark.parametrize(("spec", "is_shielded"), [({}, False), ({"suspend": False}, True)])
def test_kustomization_is_shielded_only_from_a_parent_that_declares_suspend(spec, is_shielded):
    child = sync_object("Kustomization", "traffic", spec)
    (patch,) = pause(child, parent_of("Kustomization", child)).values()
    annotations = patch["metadata"]["annotations"]
    assert (patch["spec"], FLUX_RECONCILE in annotations) == ({"suspend": True}, is_shielded)
    paused = sync_object("Kustomization", "traffic", patch["spec"], annotations=annotations)
    (syncer,) = pausing.list_paused(SyncTools({name_of(paused, ""): paused}), KEY)
    resumed = read_patches([pausing.resume_command(syncer, "hub")])["traffic"]
    assert resumed == {"metadata": {"annotations": dict.fromkeys(annotations)}, "spec": {"suspend": None}}


def test_application_that_declares_suspend_is_paused_first():
    child = sync_object("Kustomization", "traffic", {"suspend": False})
    assert list(pause(child, parent_of("Application", child))) == ["parent", "traffic"]


@pytest.mark.parametrize(
    ("preserved", "patched"),
    [(PRESERVED, ["traffic"]), ([], ["set", "traffic"]), (["team"], ["parent", "set", "traffic"])],
)
def test_application_set_keeps_the_pause_and_its_own_annotations(preserved, patched):
    child = sync_object("Application", "traffic", ownerReferences=[{"kind": "ApplicationSet", "name": "set"}])
    owner = sync_object("ApplicationSet", "set", {"preservedFields": {"annotations": preserved}})
    patches = pause(child, owner, parent_of("Application", owner))
    assert list(patches) == patched
    if "set" in patches:
        assert patches["set"]["spec"]["preservedFields"]["annotations"] == [*preserved, *PRESERVED]


def test_sync_that_someone_else_has_paused_is_left_alone():
    paused = sync_object("Kustomization", "traffic", {"suspend": True})
    assert (pause(paused), pausing.list_paused(SyncTools({name_of(paused, ""): paused}))) == ({}, [])

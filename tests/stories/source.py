"""The source of a story: one base and an overlay for each pipeline, and a stand-in for kustomize."""

import json
import posixpath
from typing import NamedTuple

import jsonpatch
import yaml

from tests.reconcile.support.deployments import deployment

_STAMP = "example.com/commit"


class Values(NamedTuple):
    """The contents of a revision. `flag` and `stamp` are set in the base, and `local` in one overlay."""

    image: int = 1
    flag: int = 0
    local: int = 0
    stamp: int = 0

    def __str__(self):
        return "(" + " ".join(f"{name}={value}" for name, value in self._asdict().items() if value) + ")"

    @classmethod
    def read(cls, template):
        container = template["spec"]["containers"][0]
        image, flag = container["image"].partition(":")[2], container["args"][0].partition("=")[2]
        stamp = template["metadata"].get("annotations", {}).get(_STAMP, 0)
        return cls(*map(int, (image, flag, container["env"][0]["value"], stamp)))


class Wanted(NamedTuple):
    """One pipeline's part of a source commit."""

    values: Values = Values()
    replicas: int = 4
    hold: str = ""
    """`freeze`, `suspend` or nothing."""


def kind_of(setup):
    return "ModelServing" if setup.strategy in ("InPlace", "Routed") else "Deployment"


def render_source(setup, wanted):
    """Return the files of a commit, given `Wanted` for each pipeline."""
    shared = next(iter(wanted.values())).values
    base = {"chat.yaml": _workload(setup, shared if setup.tags == "base" else shared._replace(image=0))}
    if setup.strategy == "Routed":
        spec = {"selector": {"app": "chat"}, "ports": [{"port": 80, "targetPort": 8000}]}
        base["service.yaml"] = _object("v1", "Service", spec)
    files = {f"base/{name}": value for name, value in base.items()}
    files["base/kustomization.yaml"] = {"resources": list(base)}
    for name, own in wanted.items():
        files |= {f"envs/{name}/{file}": value for file, value in _overlay(setup, own).items()}
    return {path: _dump([value]) for path, value in files.items()}


def _object(version, kind, spec):
    metadata = {"name": "chat", "namespace": "serving"}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


def _workload(setup, values):
    image, flag, _, stamp = values
    value = deployment(f"engine:{image}", args=[f"--flag={flag}"], env=[{"name": "LOCAL", "value": "0"}])
    if stamp:
        value["spec"]["template"]["metadata"]["annotations"] = {_STAMP: str(stamp)}
    if kind_of(setup) == "Deployment":
        return value
    role = {"name": "server", "replicas": 1, "workerReplicas": 0, "entryTemplate": value["spec"]["template"]}
    spec = {"replicas": 1, "template": {"roles": [role]}}
    return _object("workload.serving.volcano.sh/v1alpha1", "ModelServing", spec)


def _overlay(setup, wanted):
    kind = kind_of(setup)
    template = "/spec/template" if kind == "Deployment" else "/spec/template/roles/0/entryTemplate"
    container = f"{template}/spec/containers/0"
    edits = {"/spec/replicas": wanted.replicas, f"{container}/env/0/value": str(wanted.values.local)}
    if setup.tags == "overlay":
        edits[f"{container}/image"] = f"engine:{wanted.values.image}"
    patch = json.dumps([{"op": "replace", "path": path, "value": value} for path, value in edits.items()])
    policy = _policy(setup) | {"suspend": wanted.hold == "suspend"}
    files = {"policy.yaml": _object("gitops-rollout.io/v1alpha1", "RevisionRollout", policy)}
    if wanted.hold == "freeze":
        freeze = _object("gitops-rollout.io/v1alpha1", "Freeze", {"reason": "year end"})
        files["freeze.yaml"] = freeze | {"metadata": {"name": "year-end"}}
    patches = [{"target": {"kind": kind}, "patch": patch}]
    return files | {"kustomization.yaml": {"resources": ["../../base", *files], "patches": patches}}


def _policy(setup):
    steps = [{"name": "all", "replicas": "100%"}]
    if setup.steps == "2" and setup.strategy != "Recreate":
        steps.insert(0, {"name": "half", "replicas": "50%"})
    if setup.check == "external":
        steps[0]["checks"] = [{"name": "eval", "external": True, "onFailure": "Rollback"}]
    policy = {
        "workload": f"{kind_of(setup)}/chat",
        "strategy": setup.strategy.replace("Routed", "Parallel"),
        "steps": steps,
        "soak": "0s",
        "checks": [],
        "gate": setup.gate,
        "proof": "Cluster" if setup.observes else "Manual",
        "onNewRevision": setup.newer,
        "timeouts": {"drain": "1m", "rollback": "3m", "progress": "24h", "settle": "1s"},
    }
    if policy["strategy"] == "Parallel":
        policy["renames"] = "Accepted"
    policy["route"] = "Service/chat" if setup.strategy == "Routed" else []
    derived = set(_list_derived(setup)) if setup.policy == "short" else set()
    return {name: value for name, value in policy.items() if name not in derived}


def _list_derived(setup):
    yield "proof"
    if setup.gate == ("Once" if setup.observes else "Merge"):
        yield "gate"
    if setup.gate != "Automatic":
        yield "renames"
    if setup.strategy != "Routed" or setup.observes:
        yield "route"
        if setup.strategy != "Recreate":
            yield "strategy"


def _dump(values):
    return yaml.dump_all(values, Dumper=yaml.CSafeDumper).encode()


def build_overlay(_runner, files, file, kustomization):
    """Replaces `KustomizeRunner.build`. It knows only `resources`, and JSON patches that select a kind."""
    objects = list(_list_resources(files, posixpath.dirname(file), kustomization))
    for path, value in objects:
        origin = posixpath.relpath(path, posixpath.dirname(file))
        value["metadata"]["annotations"] = {"config.kubernetes.io/origin": f"path: {origin}\n"}
        for patch in kustomization.get("patches", ()):
            if patch["target"]["kind"] == value["kind"]:
                jsonpatch.apply_patch(value, patch["patch"], in_place=True)
    return _dump([value for _, value in objects])


def _list_resources(files, folder, kustomization):
    for name in kustomization["resources"]:
        path = posixpath.normpath(f"{folder}/{name}")
        if path in files:
            yield path, yaml.load(files[path], yaml.CSafeLoader)
        else:
            inner = yaml.load(files[f"{path}/kustomization.yaml"], yaml.CSafeLoader)
            yield from _list_resources(files, path, inner)

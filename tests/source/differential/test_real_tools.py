"""The real controllers apply each case as the recordings say. `--update-golden` rewrites those."""

import time

import pytest
import yaml

from gitops_rollout.api.documents.emit import emit
from tests import gitrepo
from tests.programs import program
from tests.servers import git_http
from tests.servers.api_server import serve
from tests.servers.sync_tools import argocd, flux, real_controllers, run_sync_tool
from tests.servers.sync_tools.objects import reference, schemaless_crd, with_metadata
from tests.source.differential.cases import CASES, SYNC
from tests.source.differential.comparison import RECORDED, read_recording, reduce_objects
from tests.upstream.pod_process import path_from

pytestmark = pytest.mark.real

HELM_RELEASE = ("helm.toolkit.fluxcd.io/v2", "HelmRelease")
KINDS = [
    ("apps/v1", "Deployment"),
    ("v1", "ConfigMap"),
    ("example.com/v1", "Thing"),
    ("apiextensions.k8s.io/v1", "CustomResourceDefinition"),
]
SECONDS = 600


def define_thing(server):
    """Its `spec` keeps any field, and only `ports` has a type."""
    definition = schemaless_crd("example.com/v1", "Thing")
    ports = {"type": "array", "items": {"type": "integer"}}
    spec = {"type": "object", "x-kubernetes-preserve-unknown-fields": True, "properties": {"ports": ports}}
    definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"] = {"spec": spec}
    server.define(definition)


def install(tool, git, name):
    """Commit a case, and apply its sync objects. Return the objects that were applied by hand."""
    url = git.url(f"{name}.git")
    files = CASES[name].fill(name, url)
    gitrepo.commit_files(gitrepo.make_bare(git.root / f"{name}.git"), "main", files)
    login = {"username": git.username, "password": git.password}
    repository = reference("v1", "Secret", tool.namespace, name) | {"stringData": login | {"url": url}}
    objects = [
        reference("v1", "Namespace", "", name),
        reference("v1", "Secret", name, "git") | {"stringData": login},
        reference("v1", "Secret", name, "cluster") | {"stringData": CASES[name].secret},
        with_metadata(repository, "labels", {"argocd.argoproj.io/secret-type": "repository"}),
        *yaml.safe_load_all(files[SYNC]),
    ]
    for value in objects:
        answer = tool.objects.apply(value, "installer")
        assert answer.status in (200, 201), f"{name}: {answer.message}"
    return objects


def list_pending(tool, names):
    """Return the status of each case that is not applied yet."""
    pending = dict.fromkeys(names)
    owners = {"helm-controller": HELM_RELEASE, "kustomize-controller": flux.KUSTOMIZATION}
    for controller, kind in owners.items() if tool.name == "flux" else [("argocd", argocd.APPLICATION)]:
        for value in tool.objects.list(*kind):
            name = value["metadata"]["namespace" if tool.name == "flux" else "name"]
            if CASES[name].tool != controller:
                continue
            status = value.get("status", {})
            pending[name] = status.get("conditions") or status.get("operationState", {}).get("message")
            is_ready = ("Ready", "True") in (
                (each["type"], each.get("status")) for each in status.get("conditions", ())
            )
            if is_ready or status.get("operationState", {}).get("phase") == "Succeeded":
                del pending[name]
    return pending


@pytest.mark.timeout(2 * SECONDS)
@pytest.mark.parametrize("name", ["flux", "argocd"], ids=["real-flux", "real-argocd"])
def test_real_tool_applies_what_is_recorded(name, tmp_path, pytestconfig):
    real_controllers.read_crds(name)  # skips before the server starts
    if name == "flux":
        path_from("FLUX_HELM_CONTROLLER")
    (tmp_path / name).mkdir()
    (tmp_path / name / "helm").symlink_to(program("helm3"))
    (tmp_path / name / "kustomize").symlink_to(program("kustomize"))
    names = [case for case in CASES if (CASES[case].tool == "argocd") == (name == "argocd")]
    with serve(tmp_path) as server, git_http.serve(tmp_path) as git:
        define_thing(server)
        with run_sync_tool(name, server, tmp_path, real=True) as tool:
            by_hand = {case: reduce_objects(install(tool, git, case)) for case in names}
            end = time.monotonic() + SECONDS
            while pending := list_pending(tool, names):
                assert time.monotonic() < end, yaml.safe_dump(pending)
                time.sleep(1)
            live = [value for kind in KINDS for value in tool.objects.list(*kind)]

    applied = {}
    for case in names:
        own = (
            value
            for value in live
            if case == value["metadata"].get("namespace") or f".{case}." in value["metadata"]["name"]
        )
        objects = {key: value for key, value in reduce_objects(own).items() if key not in by_hand[case]}
        applied.setdefault(CASES[case].tool, {})[case] = objects
    for controller, objects in applied.items():
        if pytestconfig.getoption("--update-golden"):
            (RECORDED / f"{controller}.yaml").write_text(emit(objects), encoding="utf-8")
        assert objects == read_recording(controller)

"""Compare the permissions in SECURITY.md with a real API server's answers for the generated accounts."""

import re
from itertools import product

import pytest
import yaml

from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.setup.deploy.installation import build_installation
from gitops_rollout.setup.deploy.sync import SyncTool
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import SourceFiles
from tests.cluster.support.installation import install, kubectl, wait_for_rbac
from tests.project.checkout import ROOT, build_kustomization
from tests.servers.api_server import serve

pytestmark = [pytest.mark.real, pytest.mark.slow]
URL = "https://git.example.com/team/specs.git"
PIPELINE = {
    "source": {"url": URL},
    "output": {"url": URL, "branch": "rollouts"},
    "cluster": {"context": "production"},
}
NAMESPACES = ("graphs", "probed", "flux-system", "argocd", "gitops-rollout", "kube-system", "default")
PLACES = {
    "everywhere": NAMESPACES,
    "Flux's namespace": ["flux-system"],
    "Argo CD's namespace": ["argocd"],
    "the service's namespace": ["gitops-rollout"],
}


def list_documented(mode, *, is_remote):
    """Return (namespace, verb, resource) for the rows that apply, and for the observing role."""
    rules = next(yaml.safe_load_all((ROOT / "manifests/rbac/observe/roles.yaml").read_text()))["rules"]
    allowed = {entry for rule in rules for entry in product(NAMESPACES, rule["verbs"], rule["resources"])}
    assert {verb for _, verb, _ in allowed} == {"get", "list", "watch"}
    assert not any(name == "secrets" or set(name) & set("/*") for _, _, name in allowed)
    section = (
        (ROOT / "SECURITY.md").read_text().partition("### Permissions in a cluster")[2].partition("###")[0]
    )
    for case, verbs, resources, place in re.findall(r"^\| (.*) \| (`.*) \| (.*) \| (.*) \|$", section, re.M):
        if "graph" in case:
            namespaces = ["graphs"]
        elif "probe" in case:
            namespaces = ["probed"] if is_remote else []
        else:
            namespaces = PLACES[place] if mode in case else []
        allowed.update(product(namespaces, *(re.findall("`(.*?)`", cell) for cell in (verbs, resources))))
    return allowed


def list_granted(server, account):
    client = server.passing_for(f"system:serviceaccount:gitops-rollout:{account}")
    granted = set()
    for namespace in NAMESPACES:
        review = {"spec": {"namespace": namespace}}
        status = client.ask("POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", review).body[
            "status"
        ]
        assert not status["incomplete"]
        for rule in status["resourceRules"]:
            granted.update(product([namespace], rule["verbs"], rule["resources"]))
    return granted


@pytest.mark.parametrize("is_remote", [False, True], ids=["own", "remote"])
@pytest.mark.parametrize("mode", ["Flux", "Argo CD", "--apply"])
def test_an_account_has_exactly_the_documented_permissions(tmp_path, mode, is_remote):
    graph = yaml.safe_load((ROOT / "examples/04-dynamo-graph/specs/answers.yaml").read_text())
    graph["metadata"]["namespace"] = "graphs"
    (tmp_path / "source/specs").mkdir(parents=True)
    (tmp_path / "source/specs/graph.yaml").write_text(yaml.safe_dump(graph))
    installation = build_installation(
        {"pipelines": [{**PIPELINE, "apply": mode == "--apply"}]},
        None,
        {"Flux": SyncTool.FLUX, "Argo CD": SyncTool.ARGOCD}.get(mode),
        ClusterFacts(),
        {"default": {("probed", 8000)}},
        source=SourceFiles(DiskTree(tmp_path / "source"), ""),
        home={"context": "hub"} if is_remote else None,
    )
    for name, content in installation.files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(content)
    objects = build_kustomization(tmp_path / "clusters/production" if is_remote else tmp_path)

    with serve(tmp_path) as server:
        for namespace in NAMESPACES[:5]:
            kubectl(server, tmp_path, f"create namespace {namespace}")
        install(server, [value for value in objects if "rbac" in value["apiVersion"]], tmp_path)
        wait_for_rbac(server)
        granted = list_granted(server, "gitops-rollout") - list_granted(server, "any-other")

    assert granted == list_documented(mode, is_remote=is_remote)

"""A ChartRelease pins the versions that the sync tool has given to Helm."""

import pytest
import yaml

from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.setup.planner import propose
from gitops_rollout.setup.proposal.result import Request
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import SourceFiles
from tests.setup.manifests import argo, deployment, document, flux, service

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("tools")]

URL = "https://git.example.com/team/specs"
CHART = {
    "llm/Chart.yaml": "apiVersion: v2\nname: llm\nversion: 0.1.0\n",
    "llm/templates/chat.yaml": yaml.safe_dump_all([deployment(), service()]),
}


def propose_release(user, files, *live):
    user.has(CHART | files)
    pipeline = {"source": {"url": URL}, "output": {"url": URL, "branch": "rollouts"}}
    facts = ClusterFacts(live, _version="v1.33.2-eks-1234")
    request = Request(pipeline, clusters={"": {"context": "test"}})
    proposal = propose(request, SourceFiles(DiskTree(user.checkout), ""), lambda _: facts)
    return proposal, yaml.safe_load(proposal.files["rollout-overlays/chat/chat-release.yaml"])["spec"]


def test_argo_cd_drops_the_vendor_s_suffix(user):
    _, release = propose_release(user, {"sync.yaml": argo("chat", "llm")})
    assert release["kubeVersion"] == "v1.33.2"


def test_flux_adds_the_commit_to_the_chart_s_version(user):
    source = {"kind": "GitRepository", "name": "git"}
    chart = {"spec": {"chart": "./llm", "sourceRef": source, "reconcileStrategy": "Revision"}}
    written = document(
        "helm.toolkit.fluxcd.io/v2", "HelmRelease", "chat", {"chart": chart}, namespace="serving"
    )
    repository = document(
        "source.toolkit.fluxcd.io/v1",
        "GitRepository",
        "git",
        {"url": URL, "ref": {"branch": "main"}},
        namespace="serving",
    )
    live = yaml.safe_load(written) | {"status": {"history": [{"chartVersion": "0.1.0+0123456789ab.2"}]}}

    files = {"sync.yaml": flux("chat", "chat"), "chat/release.yaml": written + repository}
    proposal, release = propose_release(user, files, live)

    assert release["pinnedVersions"] == [{"name": "llm", "version": "0.1.0+0123456789ab.2"}]
    assert release["kubeVersion"] == "v1.33.2-eks-1234"
    assert "flux suspend helmrelease chat -n serving" in " ".join(proposal.to_do)

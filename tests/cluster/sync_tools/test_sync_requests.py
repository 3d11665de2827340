"""With the shipped role, a commit is synced at once. The tools never poll here."""

import json

import pytest

from tests.cluster.support.installation import install, service_account_token, wait_for_rbac
from tests.project.checkout import ROOT, build_kustomization
from tests.reconcile.support.specs import serving
from tests.servers.api_server import wait_until
from tests.servers.kthena import MERGE
from tests.servers.sync_tools import flux
from tests.servers.sync_tools.objects import Objects, reference

pytestmark = [pytest.mark.real, pytest.mark.slow]
ACCOUNT = "system:serviceaccount:gitops-rollout:gitops-rollout"


def install_observer(scene):
    """Install the service's account with the role for observing, and return its token."""
    server, parts = scene.objects.server, build_kustomization(ROOT / "deploy/overlays/observe")
    install(server, [part for part in parts if part["kind"] != "Deployment"], scene.pipeline.team.folder)
    cluster = {"context": "test", "kubeconfig": str(scene.pipeline.team.folder / "kubeconfig")}
    scene.pipeline.overrides["cluster"] = cluster
    return service_account_token(server, "gitops-rollout", "gitops-rollout")


def test_only_the_permission_makes_a_commit_sync_at_once(scene):
    token, rights = (
        install_observer(scene),
        build_kustomization(ROOT / "deploy" / scene.tool.name / "request-sync"),
    )

    def scale(replicas):
        scene.pipeline.commit({"chat.yaml": serving(replicas=replicas)})
        assert scene.pipeline("once", token=token).code == 0

    def live_replicas():
        return scene.pipeline.get("ModelServing", "chat").body.get("spec", {}).get("replicas")

    def check_rights():
        return json.dumps(scene.pipeline("doctor", "-o", "json", token=token).json)

    scale(1)
    scene.apply(*scene.shipped())
    scene.until(lambda: live_replicas() == 1)
    assert f"apply deploy/{scene.tool.name}/request-sync" in check_rights()

    scene.apply(*rights)
    wait_for_rbac(scene.objects.server)
    assert "each commit is synced at once" in check_rights()
    scale(2)
    wait_until(lambda: scene.kthena.tick() or live_replicas() == 2)

    target = scene.sync_object(f"{scene.namespace}.chat.capacity")
    if scene.tool.name == "flux":
        target = reference(*flux.REPOSITORY, scene.tool.namespace, "rollouts")
    service = Objects(scene.objects.server.passing_for(ACCOUNT))

    def is_refused(change):
        answer = service.server.ask("PATCH", f"{service._path(target)}?dryRun=All", change, MERGE)
        return "may change only the annotation" in answer.message

    wait_until(lambda: is_refused({"metadata": {"labels": {"a": "b"}}}))
    assert is_refused({"metadata": {"annotations": {"other": "value"}}})
    assert is_refused({"spec": {"suspend": True} if scene.tool.name == "flux" else {"project": "other"}})
    scale(3)
    wait_until(lambda: scene.kthena.tick() or live_replicas() == 3)
    for value in rights:
        scene.objects.delete(value)

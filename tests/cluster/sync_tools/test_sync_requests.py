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


def install_observer(environment):
    """Install the service's account with the role for observing, and return its token."""
    server, parts = environment.objects.server, build_kustomization(ROOT / "deploy/overlays/observe")
    install(
        server, [part for part in parts if part["kind"] != "Deployment"], environment.pipeline.team.folder
    )
    cluster = {"context": "test", "kubeconfig": str(environment.pipeline.team.folder / "kubeconfig")}
    environment.pipeline.overrides["cluster"] = cluster
    return service_account_token(server, "gitops-rollout", "gitops-rollout")


def test_only_the_permission_makes_a_commit_sync_at_once(environment):
    token, rights = (
        install_observer(environment),
        build_kustomization(ROOT / "deploy" / environment.tool.name / "request-sync"),
    )

    def scale(replicas):
        environment.pipeline.commit({"chat.yaml": serving(replicas=replicas)})
        assert environment.pipeline("once", token=token).code == 0

    def live_replicas():
        return environment.pipeline.get("ModelServing", "chat").body.get("spec", {}).get("replicas")

    def check_rights():
        return json.dumps(environment.pipeline("doctor", "-o", "json", token=token).json)

    scale(1)
    environment.apply(*environment.shipped())
    environment.until(lambda: live_replicas() == 1)
    assert f"apply deploy/{environment.tool.name}/request-sync" in check_rights()

    environment.apply(*rights)
    wait_for_rbac(environment.objects.server)
    assert "each commit is synced at once" in check_rights()
    scale(2)
    wait_until(lambda: environment.kthena.tick() or live_replicas() == 2)

    target = environment.sync_object(f"{environment.namespace}.chat.capacity")
    if environment.tool.name == "flux":
        target = reference(*flux.REPOSITORY, environment.tool.namespace, "rollouts")
    service = Objects(environment.objects.server.passing_for(ACCOUNT))

    def is_refused(change):
        answer = service.server.ask("PATCH", f"{service._path(target)}?dryRun=All", change, MERGE)
        return "may change only the annotation" in answer.message

    wait_until(lambda: is_refused({"metadata": {"labels": {"a": "b"}}}))
    assert is_refused({"metadata": {"annotations": {"other": "value"}}})
    assert is_refused(
        {"spec": {"suspend": True} if environment.tool.name == "flux" else {"project": "other"}}
    )
    scale(3)
    wait_until(lambda: environment.kthena.tick() or live_replicas() == 3)
    for value in rights:
        environment.objects.delete(value)

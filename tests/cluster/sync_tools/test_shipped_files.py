"""Hand deploy/flux and deploy/argocd to the tools that they are written for."""

import pytest

from tests.cluster.sync_tools.environment import SYNC_KINDS
from tests.reconcile.support.specs import config, policy, routed, serving
from tests.servers.api_server import wait_until
from tests.servers.sync_tools.objects import reference

pytestmark = [pytest.mark.real, pytest.mark.slow]


def deploy(environment, **others):
    environment.pipeline.commit({"chat.yaml": serving(replicas=1), **others})
    assert environment.pipeline("once").code == 0
    environment.apply(*environment.shipped())
    environment.until(
        lambda: (
            "ModelServing/chat" in environment.uids()
            and (not others or "ConfigMap/notes" in environment.uids())
        )
    )
    environment.kthena.settle()


def test_deleting_the_sync_objects_deletes_nothing_that_runs(environment):
    deploy(environment, **{"notes.yaml": config()})
    before = environment.uids()

    for value in environment.shipped():
        environment.objects.delete(value)
    for kind in SYNC_KINDS[environment.tool.name]:
        for value in environment.objects.list(*kind):
            environment.objects.delete(value)
    environment.until(
        lambda: not any(environment.objects.list(*kind) for kind in SYNC_KINDS[environment.tool.name])
    )

    assert environment.uids() == before


def test_the_last_other_object_beside_a_routed_workload_is_pruned(environment):
    """Usually it is the route that the generated one replaces, and which would keep its traffic."""
    deploy(environment, **{"notes.yaml": config(), "policy.yaml": routed()})
    environment.pipeline.commit({"notes.yaml": None})
    assert environment.pipeline("once").code == 0

    environment.until(lambda: "ConfigMap/notes" not in environment.uids())


def test_a_sync_ends_although_no_pod_is_ready(environment):
    environment.pipeline.commit({"chat.yaml": serving(replicas=1)})
    environment.pipeline("once")
    environment.apply(*environment.shipped())
    capacity = environment.sync_object(f"{environment.namespace}.chat.capacity")

    def has_ended():
        status = (environment.objects.get(capacity) or {}).get("status", {})
        return "lastAppliedRevision" in status or status.get("operationState", {}).get("phase") == "Succeeded"

    environment.tool.refresh()
    wait_until(has_ended)
    assert "status" not in environment.pipeline.get("ModelServing", "chat").body


def test_a_deletion_through_both_gates_removes_even_the_last_workload(environment):
    deploy(environment)
    environment.pipeline.commit({"chat.yaml": None, "policy.yaml": policy()})  # an empty source is refused
    environment.pipeline.overrides["confirmDeletion"] = [f"ms/chat -n {environment.namespace}"]
    environment.pipeline("once")

    environment.pipeline.merge("delete")
    environment.pipeline("once")
    environment.until(environment.is_synced)
    environment.pipeline.merge("unprotected")
    environment.pipeline("once")

    environment.until(lambda: not environment.uids())


def test_status_and_doctor_quote_the_tool(environment):
    environment.pipeline.commit({"chat.yaml": serving(replicas=1)})
    environment.pipeline("once")
    secret = reference("v1", "Secret", environment.tool.namespace, "rollouts-read")
    environment.objects.delete(secret)
    environment.apply(*environment.shipped())
    reporter = (
        "GitRepository/rollouts"
        if environment.tool.name == "flux"
        else "ApplicationSet/gitops-rollout-workloads"
    )
    environment.until(lambda: reporter in environment.applied()["message"])
    assert "not synced: " in environment.pipeline("status").out
    assert reporter in environment.pipeline("doctor").out

    with environment.pipeline.refusing("chat"):
        environment.grant_access()
        environment.until(lambda: "chat is refused here" in environment.applied()["message"])
    environment.until(environment.is_synced)

"""Many Deployments share their requests, and a change to one of them is still noticed."""

import secrets
from datetime import timedelta
from unittest.mock import patch

import pytest

from gitops_rollout.cluster.client import batching
from gitops_rollout.reconcile.reconciler import Reconciler
from tests.bench.cluster import MERGE, DeploymentFleet, OutageCheck, record_requests

MANY = 4
UNREADY = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}


@pytest.fixture(params=[1, MANY], ids=["one-namespace", "many-namespaces"])
def fleet(request, server, tmp_path, monkeypatch):
    monkeypatch.setattr(batching, "MAX_SINGLE_REQUESTS", 2)
    monkeypatch.setattr(batching, "_MAX_NAMESPACE_LISTS", 1)
    namespaces = [f"fleet-{secrets.token_hex(4)}" for _ in range(request.param)]
    fleet = DeploymentFleet(server, tmp_path, MANY, namespaces)
    fleet.pipeline["name"] = namespaces[0]
    fleet.commit("engine:1")
    fleet.once()
    fleet.run_pods()
    fleet.once()
    return fleet


def change(fleet, path, body=None):
    """Patch an object in the last workload's namespace, or delete it."""
    group = "apis/apps" if path.startswith("deployments") else "api"
    url = f"/{group}/v1/namespaces/{fleet.namespaces['chat-3']}/{path}"
    request = ("PATCH", url, body, MERGE) if body else ("DELETE", url, {"gracePeriodSeconds": 0})
    assert fleet.server.ask(*request).status == 200


def list_planned(fleet):
    fleet.now -= timedelta(seconds=29)  # so that no timer ends
    with patch.object(
        Reconciler, "plan_workload", autospec=True, side_effect=Reconciler.plan_workload
    ) as plan:
        fleet.once()
    return {call.args[2].key.name for call in plan.call_args_list}


def test_waiting_deployments_are_planned_only_after_a_change(fleet):
    fleet.commit("engine:2")
    fleet.once()
    fleet.once(at_gates=MANY)
    for applies in (True, False):
        fleet.pipeline["apply"] = applies
        fleet.once()
        fleet.once(at_gates=MANY)
        with record_requests() as requests:
            assert list_planned(fleet) == set()
        assert len(requests) <= 25
        assert sum(request.endswith("/pods") for request in requests) <= 2

    neighbours = {name for name in fleet.names if fleet.namespaces[name] == fleet.namespaces["chat-3"]}
    noted = {"metadata": {"annotations": {"note": "new"}}}
    for path, body, planned in (
        ("pods/chat-3", noted, {"chat-3"}),
        ("deployments/chat-3/status", {"status": {"collisionCount": 1}}, {"chat-3"}),
        # Any Deployment may call a workload, and any Service may select it.
        ("deployments/chat-3", noted, neighbours),
        ("deployments/chat-3", {"metadata": {"labels": {"note": "new"}}}, neighbours),
        ("deployments/chat-3", {"spec": {"revisionHistoryLimit": 3}}, neighbours),
        ("services/chat-3", noted, neighbours),
        ("pods/chat-3", None, {"chat-3"}),
    ):
        assert list_planned(fleet) == set()
        change(fleet, path, body)
        assert list_planned(fleet) == planned, path
    fleet.run_pod("chat-3")
    assert list_planned(fleet) == {"chat-3"}


def test_the_outage_check_shares_its_lists_and_finds_an_unready_pod(fleet):
    fleet.now += timedelta(days=1)  # a first load is no outage
    check = OutageCheck(fleet)
    assert check.once().requests <= 5
    change(fleet, "pods/chat-3/status", UNREADY)
    check.once(outages=["chat-3"])

"""Journeys with a Service as the route, whose clients keep their connections until a pod stops."""

import re

import pytest

from gitops_rollout.planner.state.timestamps import format_timestamp
from tests.journeys import journey
from tests.journeys.cases import Case, policy_yaml
from tests.journeys.checks import check_journey

ADDRESS = "chat-frontend"


class PooledJourney(journey.Journey):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.connected = set()

    def _follow_route(self):
        service = self.stage.live("Service", ADDRESS)
        if service.get("spec", self.route_spec) == self.route_spec:
            return
        self.route_spec = service["spec"]
        self.selectors = [service["spec"]["selector"]]
        now = format_timestamp(self.stage.now)
        fields = [{**entry, "time": now} for entry in service["metadata"]["managedFields"]]
        dated = {"managedFields": fields, "annotations": {"example.com/dated": now}}
        self._patch(f"/api/v1/namespaces/{self.stage.namespace}/services/{ADDRESS}", {"metadata": dated})

    def _routed_versions(self):
        self.connected |= super()._routed_versions()
        return self.connected


def with_service_route(case):
    text = policy_yaml(case._replace(route=False))
    return re.sub(r"(  workload: .*\n)", rf"\1  route: Service/{ADDRESS}\n", text)


@pytest.mark.parametrize("fate", ["healthy", "erroring"])
def test_requests_on_open_connections_are_judged_and_hold_no_drain(fate, server, tmp_path, monkeypatch):
    monkeypatch.setattr(journey, "policy_yaml", with_service_route)
    monkeypatch.setattr("tests.journeys.checks.most_commits", lambda _case: 16)
    case = Case("NewGraph", fate, route=True, soak=False, checks=True, automatic=True)

    check_journey(case, server, tmp_path, PooledJourney)

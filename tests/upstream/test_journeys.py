"""Run the ModelServing journeys of `tests/journeys` with the real Kthena in place of its stand-in."""

import pytest

from tests.journeys.cases import select_pairwise
from tests.journeys.checks import check_journey
from tests.journeys.journey import Journey
from tests.upstream.kthena import RealController

# Kthena deletes a pod whose container restarts, so a crash loop does not run as the journeys expect.
CASES = [case for case in select_pairwise() if not case.is_graph and case.fate != "crash-loop"]


class RealJourney(Journey):
    """The journey remains the kubelet, because it dates readiness by its injected clock."""

    _players = ()

    def _make_operator(self):
        return RealController(self.server, self.stage.namespace)

    def _write_pod_statuses(self):
        """Also place the pods that Kthena then creates, or the injected clock makes them wait for room."""
        path = f"/api/v1/namespaces/{self.stage.namespace}/pods"
        for pod in self._list("/api/v1", "pods"):
            metadata = pod["metadata"]
            if "deletionTimestamp" in metadata:  # a placed pod stays until its kubelet removes it
                options = {"gracePeriodSeconds": 0, "preconditions": {"uid": metadata["uid"]}}
                self.server.ask("DELETE", f"{path}/{metadata['name']}", options)
                self.operator.tick()
        super()._write_pod_statuses()
        self.operator.tick()
        for pod in self._list("/api/v1", "pods"):
            if pod["status"]["phase"] == "Pending" and not pod["spec"].get("nodeName"):
                name = pod["metadata"]["name"]
                binding = {"metadata": {"name": name}, "target": {"kind": "Node", "name": "node"}}
                self.server.ask("POST", f"{path}/{name}/binding", binding)

    def _write_status(self, pod, ready, restarts):
        container = {"name": "main", "image": pod["spec"]["containers"][0]["image"], "imageID": ""}
        return super()._write_status({**pod, "status": {"containerStatuses": [container]}}, ready, restarts)

    def _patch(self, path, body):
        running = {"status": {**body["status"], "phase": "Running"}} if path.endswith("/status") else body
        return super()._patch(path, running)


@pytest.mark.parametrize("case", CASES, ids=str)
def test_journey(case, kthena, tmp_path):
    version = kthena.release.version
    if case.strategy != "Parallel" and (case.strategy == "all-groups") != (version == "v1.0"):
        pytest.skip(f"Kthena {version} does not roll out this way")

    def create_journey(*args):
        journey = RealJourney(*args)
        journey.stage.settings["pipelines"][0]["kthena"] = version
        return journey

    check_journey(case, kthena.server, tmp_path, create_journey)

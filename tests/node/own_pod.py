"""The service's own pod starts and stops under a CPU limit that equals its request."""

import time

import pytest

from gitops_rollout.api.json_values import at
from tests.node.service import OURS, PODS, install_service
from tests.node.watch import watching
from tests.servers.api_server import wait_until

SPECS = {"notes.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes, namespace: default}}"}


@pytest.fixture(scope="module")
def service(node, tmp_path_factory):
    with install_service(node, tmp_path_factory.mktemp("own-pod"), SPECS, limits={"cpu": "100m"}) as service:
        yield service


def container_of(change):
    return next(iter(change["object"]["status"].get("containerStatuses", ())), {})


def wait_for(changes, holds):
    wait_until(lambda: any(map(holds, changes)))
    return next(filter(holds, changes))


def test_pod_becomes_ready_without_a_restart(service):
    with watching(service.node.server, OURS, "pods") as changes:
        running = wait_for(changes, lambda change: at(container_of(change), "state", "running"))
        ready = wait_for(changes, lambda change: container_of(change).get("ready"))
    print(f"Ready {ready['at'] - running['at']:.0f} s after its start")
    assert container_of(ready)["restartCount"] == 0


def test_sigterm_during_the_imports_ends_the_pod_at_once(service):
    server = service.node.server
    server.ask("DELETE", PODS)
    wait_until(service.pod)
    name = service.pod()["metadata"]["name"]
    with watching(server, OURS, "pods") as changes:

        def own(change):
            return container_of(change) if change["object"]["metadata"]["name"] == name else {}

        wait_for(changes, lambda change: at(own(change), "state", "running"))
        server.ask("DELETE", f"{PODS}/{name}")
        deleted = time.time()
        ended = wait_for(changes, lambda change: at(own(change), "state", "terminated"))
    print(f"ended {ended['at'] - deleted:.0f} s after its deletion")
    assert own(ended)["state"]["terminated"]["exitCode"] == 143  # 137 after the grace period of a minute
    assert ended["at"] - deleted < 15

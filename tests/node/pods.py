"""The real kubelet reports each fault as the recordings say. `--update-golden` rewrites them."""

import json
import time

import pytest

from tests.e2e.cluster import list_objects
from tests.node import recording
from tests.node.faults import FAULTS
from tests.node.watch import watching
from tests.servers.api_server import wait_until

PODS = "/api/v1/namespaces/faults/pods"
SECONDS = 75
"""Long enough for an eviction, and for every back-off to begin."""


@pytest.fixture(scope="module")
def changes(node):
    """Run a bare pod for each fault, delete it, and return the changes of the pods and their events."""
    node.create_namespace("faults")
    with watching(node.server, "faults", "pods") as pods, watching(node.server, "faults", "events") as events:
        for name, fault in FAULTS.items():
            node.create(PODS, {"metadata": {"name": name}, "spec": fault.spec})
        wait_until(lambda: any(change["object"]["reason"] == "Started" for change in events))
        time.sleep(SECONDS)
        node.server.ask("DELETE", PODS)
        wait_until(lambda: sum(change["type"] == "DELETED" for change in pods) == len(FAULTS))
    assert not list_objects(node.server, PODS)
    return pods + events


def pod_of(value):
    return value.get("involvedObject", value["metadata"])["name"]


def places_of(cause, changes):
    """Return whether the cause is in the Pod, in an Event, or in both."""
    return {change["object"]["kind"] for change in changes if json.dumps(cause)[1:-1] in json.dumps(change)}


@pytest.mark.parametrize("name", FAULTS)
def test_cause_is_where_the_recording_has_it(changes, name, pytestconfig):
    seen = recording.trim([change for change in changes if pod_of(change["object"]) == name])
    if pytestconfig.getoption("--update-golden"):
        recording.save(name, seen)
    cause = FAULTS[name].cause
    assert places_of(cause, seen) & places_of(cause, recording.load(name))

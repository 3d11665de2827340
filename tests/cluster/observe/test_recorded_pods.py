"""The faults that a real kubelet has reported are read with their true cause."""

import pytest

from gitops_rollout.cluster.observe.replicas.pod_causes import find_start_error
from gitops_rollout.cluster.observe.replicas.pod_health import PodEvidence, has_failed, summarize_pods
from tests.node import recording
from tests.node.faults import FAULTS, mentions

OUTAGES = {"registry-429", "registry-503", "registry-down", "registry-unknown"}
STARTED = {"crash", "oom", "init-crash", "missing-command", "startup-probe", "liveness-probe", "unready"}
STARTED |= {"eviction", "eviction-clean-exit"}


def read(name):
    """Return a pod at its first failure or in its last state, its events, and its states once deleted."""
    values = [change["object"] for change in recording.load(name)]
    end = next(index for index, value in enumerate(values) if "deletionTimestamp" in value["metadata"])
    pods, events = ([value for value in values[:end] if value["kind"] == kind] for kind in ("Pod", "Event"))
    pod = next(filter(has_failed, pods), pods[-1])
    return pod, events, [value for value in values[end:] if value["kind"] == "Pod"]


@pytest.mark.parametrize("name", sorted(FAULTS.keys() - STARTED))
def test_start_error_is_definite_unless_the_registry_is_down(name):
    pod, events, deleted = read(name)
    error = find_start_error(pod, events)
    assert mentions(error.message, FAULTS[name].cause)
    assert error.is_definite == (name not in OUTAGES)
    assert not any(map(has_failed, deleted))  # although they show exit code 137


@pytest.mark.parametrize("name", sorted(STARTED))
def test_failure_after_the_start_has_its_cause(name):
    pod, events, _ = read(name)
    health = summarize_pods([pod], (), None, PodEvidence({pod["metadata"]["uid"]: events}))
    assert mentions(health.last_failure, FAULTS[name].public_cause)
    assert find_start_error(pod, events) is None

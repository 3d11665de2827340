"""Test how a pod is classified for display: ready, starting, failing or terminating."""

import pytest

from gitops_rollout.cluster.observe.replicas.live import Replica
from gitops_rollout.cluster.observe.replicas.pod_health import describe_pod

REPLICA = Replica("decode", frozenset({"r1"}), frozenset({"r2", "r1"}), ready=False)
SINCE = "2026-05-01T12:00:00Z"
OUT_OF_MEMORY = {"restartCount": 3, "lastState": {"terminated": {"reason": "OOMKilled"}}}


def pod(ready=False, reason="ContainersNotReady", waiting=None, metadata=(), **container):
    condition = {"type": "Ready", "status": str(ready), "reason": reason, "lastTransitionTime": SINCE}
    state = {"waiting": {"reason": waiting}} if waiting else {"running": {}}
    return {
        "metadata": {"name": "chat-0", "namespace": "a", "uid": "1", **dict(metadata)},
        "spec": {"containers": [{"name": "main", "resources": {"limits": {"nvidia.com/gpu": "2"}}}]},
        "status": {
            "conditions": [condition],
            "containerStatuses": [{"name": "main", "state": state, **container}],
        },
    }


@pytest.mark.parametrize(
    ("live", "state", "reason"),
    [
        (pod(ready=True, **OUT_OF_MEMORY), "ready", ""),
        (pod(), "starting", ""),
        (pod(waiting="ContainerCreating"), "starting", ""),
        (pod(reason="SchedulingGated"), "starting", "SchedulingGated"),
        (pod(ready=True, metadata={"uid": "refuses"}), "starting", "Ready but not serving"),
        (pod(reason="Unschedulable"), "failing", "Unschedulable"),
        (pod(waiting="ErrImagePull"), "failing", "ErrImagePull"),
        (pod(waiting="CrashLoopBackOff", **OUT_OF_MEMORY), "failing", "CrashLoopBackOff (OOMKilled)"),
        (pod(**OUT_OF_MEMORY), "failing", "OOMKilled"),
        (pod(ready=True, metadata={"deletionTimestamp": SINCE}), "terminating", ""),
    ],
)
def test_pod_is_classified_with_its_reason(live, state, reason):
    described = describe_pod(live, REPLICA, {"refuses"})
    assert (described.state, described.reason) == (state, reason)


def test_pod_has_its_revisions_gpus_and_restarts():
    described = describe_pod(pod(**OUT_OF_MEMORY), REPLICA, ())
    assert (described.revisions, described.gpus, described.restarts) == (("r1", "r2"), 2, 3)
    assert described.since == SINCE


EXITED = {"terminated": {"exitCode": 3, "reason": "Error"}}
RESTARTED = {"restartCount": 1, "lastState": EXITED}
LOGS, EVENTS = "kubectl logs chat-0 -n a", "kubectl describe pod chat-0 -n a"


def with_status(live, **status):
    return {**live, "status": {**live["status"], **status}}


@pytest.mark.parametrize(
    ("live", "exit_code", "command"),
    [
        (pod(ready=True, **RESTARTED), None, ""),
        (pod(ready=True, metadata={"uid": "refuses"}), None, f"{LOGS} --all-containers"),
        (pod(), None, f"{LOGS} -c main"),
        (pod(state=EXITED), 3, f"{LOGS} -c main"),
        (pod(**RESTARTED), 3, f"{LOGS} -c main --previous"),
        (pod(waiting="CrashLoopBackOff", **RESTARTED), 3, f"{LOGS} -c main --previous"),
        (with_status(pod(), initContainerStatuses=[{"name": "get", "state": EXITED}]), 3, f"{LOGS} -c get"),
        (with_status(pod(), initContainerStatuses=[{"ready": True, **RESTARTED}]), None, f"{LOGS} -c main"),
        (pod(waiting="ErrImagePull", **RESTARTED), None, EVENTS),
        (pod(waiting="ContainerCreating"), None, EVENTS),
        (with_status(pod(state=EXITED), reason="Evicted"), None, EVENTS),
    ],
)
def test_pod_has_the_command_that_shows_why_it_does_not_serve(live, exit_code, command):
    described = describe_pod(live, REPLICA, {"refuses"})
    assert (described.crash and described.crash.exitCode, described.command) == (exit_code, command)

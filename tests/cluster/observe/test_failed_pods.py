"""Failed pods are kept beyond their deletion, with their cause, and their own text stays out of Git."""

from datetime import UTC, datetime

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.failed_pods import FailedPodStore
from gitops_rollout.cluster.observe.pod_evidence import choose_output, gather_evidence
from gitops_rollout.cluster.observe.replicas.pod_causes import find_start_error, last_warning
from gitops_rollout.cluster.observe.replicas.pod_health import summarize_pods
from gitops_rollout.planner.phases.observation.replacements import describe_watched, watch_pods

KEY = WorkloadKey("serving", "ModelServing", "chat")
NOW = datetime(2026, 1, 5, 13, tzinfo=UTC)
TOKEN = "hf_" + "a" * 30


def at_minute(minute):
    return f"2026-01-05T12:{minute:02}:00Z"


def failed(minute, name="chat-0", *, lifetime=1, **ended):
    """Return a pod that was created at this minute, and whose container has been restarted."""
    times = {"startedAt": at_minute(minute), "finishedAt": at_minute(minute + lifetime)}
    exited = {"exitCode": 1, "reason": "Error", "message": "the model is gated", **times, **ended}
    status = {"name": "main", "restartCount": 1, "lastState": {"terminated": exited}}
    return {
        "metadata": {"name": name, "uid": f"{name}-{minute}", "creationTimestamp": at_minute(minute)},
        "status": {"phase": "Running", "containerStatuses": [status]},
    }


def event(pod, reason, message, minute=1):
    fields = {"type": "Warning", "reason": reason, "message": message, "lastTimestamp": at_minute(minute)}
    return {"involvedObject": {"uid": pod["metadata"]["uid"]}, **fields}


def watch(folder, deleted, *, events=(), watched=(), since="", publishes=False):
    """Return what a pass records about pods that only the watch has seen."""
    store = FailedPodStore(folder)
    for pod in deleted:
        store.record(KEY, 1, pod)
    evidence = gather_evidence([], store.load(KEY, 1), lambda: tuple(events), NOW, publishes_output=publishes)
    return watch_pods(watched, summarize_pods([], (), None, evidence), is_slow=False, since=since)


@pytest.mark.parametrize("name", [lambda _: "chat-0", "chat-{}".format], ids=["same name", "new ordinal"])
def test_every_replacement_between_two_passes_counts_once(tmp_path, name):
    watched = watch(tmp_path, [failed(minute, name(minute)) for minute in range(42)])
    assert [pod.replacements for pod in watched] == [41]
    assert watch(tmp_path, [], watched=watched) == watched


def test_replicas_that_fail_together_are_not_replacements(tmp_path):
    (pod,) = watch(tmp_path, [failed(number, f"chat-{number}", lifetime=20) for number in range(16)])
    assert pod.replacements == 0


def test_failures_before_the_candidate_last_served_do_not_count(tmp_path):
    assert watch(tmp_path, map(failed, range(5)), since=at_minute(30)) == ()


@pytest.mark.parametrize("publishes", [False, True])
def test_a_containers_text_is_recorded_only_if_the_settings_allow_it(tmp_path, publishes):
    assert ("is gated" in repr(watch(tmp_path, [failed(0)], publishes=publishes))) == publishes


@pytest.mark.parametrize(
    ("failure", "minute", "expected"),
    [
        (
            "HTTP probe failed with statuscode: 503",
            6,
            "startup probe: HTTP probe failed with statuscode: 503",
        ),
        ("the output of a command", 6, "was killed for failing its startup probe"),
        ("an earlier run", 1, "stopped without an error, as it does when a startup or liveness probe fails"),
    ],
)
def test_a_kill_by_a_probe_is_no_exit_with_code_0(tmp_path, failure, minute, expected):
    pod = failed(5, exitCode=0, reason="Completed")
    events = [
        event(pod, "Unhealthy", f"Startup probe failed: {failure}", minute),
        event(pod, "Killing", "Container main failed startup probe, will be restarted", minute),
    ]
    (watched,) = watch(tmp_path, [pod], events=events)
    assert describe_watched(watched).endswith(expected)


def test_a_flapping_pod_that_is_ready_again_keeps_its_last_warning():
    pod = failed(0) | {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    message = "Readiness probe failed: HTTP probe failed with statuscode: 503"
    events = (event(pod, "Unhealthy", message),)
    evidence = gather_evidence([pod], (), lambda: events, None, publishes_output=False)
    assert summarize_pods([pod], (), None, evidence).last_failure == message


def test_the_last_warning_has_no_output_of_a_probe():
    warning = event(failed(0), "Unhealthy", "Readiness probe failed: the output of a command")
    assert last_warning([warning]) == "Readiness probe failed"


@pytest.mark.parametrize(
    ("message", "replacements"),
    [
        ('Usage of EmptyDir volume "cache" exceeds the limit "1Mi".', [2]),
        ("Pod was rejected: DiskPressure", []),
    ],
)
def test_an_eviction_keeps_its_message_unless_the_node_refused_the_pod(tmp_path, message, replacements):
    status = {"phase": "Failed", "reason": "Evicted", "message": message}
    watched = watch(tmp_path, [failed(minute) | {"status": status} for minute in range(3)])
    assert [pod.replacements for pod in watched] == replacements
    assert all(describe_watched(pod).endswith(f"the pod was evicted: {message}") for pod in watched)


def test_a_log_is_read_once_and_stored_as_plain_text_without_credentials(tmp_path):
    reads = []

    def read_log(_pod, container, is_previous):
        reads.append((container, is_previous))
        return f"10 %\r100 %\r\n\x1b[31mbad token {TOKEN}\x1b[0m\x07\n"

    store = FailedPodStore(tmp_path, read_log)
    for name in ("chat-0", "chat-0", "chat-1"):
        store.record(KEY, 1, failed(0, name))
    output = choose_output(store.load(KEY, 1))
    assert (reads, output.log, output.message) == (
        [("main", True)],
        ("100 %", "bad token ***"),
        ("the model is gated",),
    )
    store.record(KEY, 2, failed(9))
    assert store.load(KEY, 1) == ()


@pytest.mark.parametrize(
    ("reason", "message", "is_definite"),
    [
        ("ErrImagePull", "reading manifest 2 in example.com/timeout: manifest unknown", True),
        ("ErrImagePull", "pull access denied, repository does not exist or may require authorization", True),
        ("ErrImagePull", 'failed to resolve reference "example.com/not-found:1": i/o timeout', False),
        ("ErrImagePull", "failed to authorize: 503 Service Unavailable", False),
        ("ImagePullBackOff", 'Back-off pulling image "example.com/denied:1"', False),
        ("CreateContainerConfigError", "couldn't find key timeout in ConfigMap serving/chat", True),
        ("CreateContainerConfigError", "couldn't find key HF_TOKEN in Secret serving/hub", True),
        (
            "CreateContainerConfigError",
            "failed to sync secret cache: timed out waiting for the condition",
            False,
        ),
    ],
)
def test_only_errors_that_cannot_pass_are_definite(reason, message, is_definite):
    status = {"containerStatuses": [{"state": {"waiting": {"reason": reason, "message": message}}}]}
    error = find_start_error({"status": status}, [])
    assert (error.message, error.is_definite) == (message, is_definite)


def test_an_older_kubelets_back_off_gets_its_cause_from_the_event():
    waiting = {"reason": "ImagePullBackOff", "message": 'Back-off pulling image "engine:2"'}
    pod = failed(0) | {"status": {"containerStatuses": [{"state": {"waiting": waiting}}]}}
    error = find_start_error(
        pod, [event(pod, "Failed", 'Failed to pull image "engine:2": engine:2: not found')]
    )
    assert (error.message, error.is_definite) == ("engine:2: not found", True)

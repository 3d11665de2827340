"""Read why a pod cannot start or has failed, from its status and its events.

The messages are those of the kubelet or the scheduler. Text that a container has written is kept apart,
because it may hold anything and must not reach Git.
"""

import re
from collections.abc import Iterable, Sequence

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.cluster.observe.optional_reads import event_time, find_condition
from gitops_rollout.planner.state.facts import StartError

_MAX_MESSAGE = 400
_PULL_ERRORS = ("ErrImagePull", "ImagePullBackOff")
_START_ERRORS = (
    *_PULL_ERRORS,
    *("InvalidImageName", "ErrImageNeverPull", "ImageInspectError", "RegistryUnavailable"),
    *("SignatureValidationFailed", "CreateContainerConfigError", "CreateContainerError"),
)
_SETUP_EVENTS = ("FailedMount", "FailedMapVolume", "FailedAttachVolume", "FailedCreatePodSandBox")
"""These leave the pod's status at `ContainerCreating`."""
_PROGRESS_EVENTS = ("SuccessfulAttachVolume", "AddedInterface", "Pulling", "Pulled", "Created", "Started")
_MISSING_CLAIM = re.compile(r'persistentvolumeclaim "[^"]+" (not found|is being deleted)')
_NAMES = re.compile(r'"[^"]*"|\S*/\S*|(?<=key )\S+|(?<=key: )\S+')
"""The names of images, objects and keys, whose words say nothing about an error."""
_TEMPORARY = re.compile(
    r"(?i)\b(time ?out|timed out|deadline ?exceeded|connection re|no such host|unreachable|unavailable|eof"
    r"|too ?many ?requests|rate limit|qps|50[0-4]\b|no space left|list of registered csi)"
)
_DEFINITE = re.compile(
    r"(?i)not ?found|manifest[ _]unknown|name[ _]unknown|does not exist|no match(ing manifest| for platform)"
    r"|unauthorized|authorization failed|authentication required|denied|forbidden|no basic auth"
    r"|couldn't (find key|parse image)|non-existent|runAsNonRoot|non-root policy|no command specified"
    r"|pull policy of Never|invalid reference format|type check failed"
)
_PULL_PREAMBLE = re.compile(
    r'^Back-off pulling image "[^"]*": ErrImagePull: |^Failed to pull image "[^"]*": '
    r'|rpc error: code = \w+ desc = |failed to pull and unpack image "[^"]*": '
)
_BARE_BACK_OFF = re.compile(r'Back-off pulling image "[^"]*"')
_PROBE_KILL = re.compile(r"Container (\S+) failed (startup|liveness) probe")
_NETWORK_PROBE = re.compile(r'\w+ probe failed: (HTTP probe failed with statuscode: \d+$|Get "|dial tcp )')
"""The output of any other probe is that of a command in the container."""
_RUNTIME_REASONS = ("StartError", "ContainerCannotRun", "ContainerStatusUnknown")
"""With these, the termination message is the runtime's or the kubelet's."""


def container_statuses(pod: Object) -> list[Json]:
    # An init container that has succeeded only needed retries, for a download for example.
    unfinished = [
        status
        for status in sequence(at(pod, "status", "initContainerStatuses"))
        if at(status, "state", "terminated", "exitCode") != 0
    ]
    return [*unfinished, *sequence(at(pod, "status", "containerStatuses"))]


def find_missing_claim(pod: Object) -> str:
    """Return the scheduler's words if a pod names a claim that does not exist, or ""."""
    condition = find_condition(pod, "PodScheduled")
    found = _MISSING_CLAIM.search(text(condition.get("message")))
    return found[0] if found and condition.get("status") == "False" else ""


def find_start_error(pod: Object, events: Sequence[Object]) -> StartError | None:
    """Return the error that keeps a pod's containers from being created, if it has one."""
    if at(pod, "metadata", "deletionTimestamp") or at(pod, "status", "phase") in ("Failed", "Succeeded"):
        return None
    if claim := find_missing_claim(pod):
        return StartError("FailedScheduling", claim, is_definite=True)
    states = [mapping(at(status, "state")) for status in container_statuses(pod)]
    errors = [
        _read_waiting_state(mapping(state["waiting"]), events)
        for state in states
        if at(state, "waiting", "reason") in _START_ERRORS
    ]
    if errors:
        return max(errors, key=lambda error: error.is_definite)
    has_run = any(state.keys() - {"waiting"} for state in states) or at(pod, "status", "phase") != "Pending"
    return None if has_run else _read_setup_events(events)


def _read_waiting_state(waiting: Object, events: Sequence[Object]) -> StartError:
    reason, message = text(waiting.get("reason")), text(waiting.get("message"))
    if reason not in _PULL_ERRORS:
        return StartError(reason, one_line(message), is_definite=_is_definite(message))
    failures = [event for event in events if text(event.get("message")).startswith("Failed to pull image")]
    if failures and (not message or _BARE_BACK_OFF.fullmatch(message)):  # before Kubernetes 1.32
        message = text(failures[-1].get("message"))
    # The status keeps the last error for as long as the next pull runs, which may be many minutes.
    last_failure = _last_time(events, ("Failed", "BackOff"))
    is_pulling = _last_time(events, ("Pulling",)) > last_failure
    is_definite = _is_definite(message) and not is_pulling
    return StartError(reason, one_line(_PULL_PREAMBLE.sub("", message)), is_definite, last_failure)


def _read_setup_events(events: Sequence[Object]) -> StartError | None:
    """Return the last failure to mount a volume or to create the sandbox, unless the pod has got past it."""
    progress = _last_time(events, _PROGRESS_EVENTS)
    errors = [
        StartError(text(event["reason"]), one_line(message), _is_definite(message), event_time(event))
        for event in events
        if event.get("reason") in _SETUP_EVENTS and event_time(event) > progress
        for message in [text(event.get("message"))]
    ]
    # The kubelet follows the real cause with "timed out waiting for the condition".
    return max(errors, key=lambda error: (error.is_definite, error.seen_at), default=None)


def _last_time(events: Iterable[Object], reasons: tuple[str, ...]) -> str:
    return max((event_time(event) for event in events if event.get("reason") in reasons), default="")


def _is_definite(message: str) -> bool:
    words = _NAMES.sub(" ", message)
    return bool(_DEFINITE.search(words)) and not _TEMPORARY.search(words)


def find_eviction(pod: Object, events: Sequence[Object]) -> str:
    """Return why the kubelet has evicted a pod for the resources that it used, or ""."""
    message = text(at(pod, "status", "message"))
    if at(pod, "status", "phase") == "Succeeded":  # a server that stops gracefully leaves only the event
        evictions = (text(event.get("message")) for event in events if event.get("reason") == "Evicted")
        return one_line(next(evictions, ""))
    is_evicted = at(pod, "status", "reason") == "Evicted" and not message.startswith("Pod was rejected")
    return one_line(message or "no reason is given") if is_evicted else ""


def find_probe_kill(container: str, terminated: Json, events: Sequence[Object]) -> tuple[str, str]:
    """Return the probe that has had a container killed, and its last error; both empty if none did."""
    if at(terminated, "reason") == "OOMKilled":
        return "", ""
    events = [event for event in events if event_time(event) >= text(at(terminated, "startedAt"))]
    kills = (_PROBE_KILL.match(text(event.get("message"))) for event in reversed(events))
    probe = next((kill[2] for kill in kills if kill and kill[1] == container), "")
    messages = (text(event.get("message")) for event in reversed(events) if probe)
    failures = (message for message in messages if message.startswith(probe.capitalize()))
    return probe, one_line(next(filter(_NETWORK_PROBE.match, failures), "").partition(": ")[2])


def runtime_message(terminated: Json) -> str:
    """Return why the runtime could not run a container, such as a missing command; else ""."""
    is_runtimes = at(terminated, "reason") in _RUNTIME_REASONS
    return one_line(text(at(terminated, "message"))) if is_runtimes else ""


def container_message(terminated: Json) -> str:
    """Return the termination message that a container has written itself."""
    return "" if at(terminated, "reason") in _RUNTIME_REASONS else text(at(terminated, "message"))


def last_warning(events: Sequence[Object]) -> str:
    """Return the last warning about a pod, without any output of its probes or hooks."""
    for event in reversed(events):
        reason, message = text(event.get("reason")), text(event.get("message"))
        if event.get("type") != "Warning" or reason in ("BackOff", "FailedScheduling"):
            continue
        if reason.endswith("Hook"):
            return reason
        quotes_command = reason in ("Unhealthy", "ProbeWarning") and not _NETWORK_PROBE.match(message)
        return one_line(message.partition(":")[0] if quotes_command else message)
    return ""


def one_line(message: str) -> str:
    """Mask a message and fit it on a line. Its middle is cut, because a chain of errors ends in the cause."""
    line = " ".join("".join(char if char.isprintable() else " " for char in mask_text(message)).split())
    half = _MAX_MESSAGE // 2
    return line if len(line) <= _MAX_MESSAGE else f"{line[: half - 1]}…{line[-half:]}"

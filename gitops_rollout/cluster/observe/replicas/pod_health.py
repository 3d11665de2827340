"""Summarize the status of pods: readiness, restarts and OOM kills."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta

from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, sequence, text
from gitops_rollout.cluster.observe.optional_reads import event_time, find_condition
from gitops_rollout.cluster.observe.replicas import pod_causes as causes
from gitops_rollout.cluster.observe.replicas.disruptions import find_disruption_time, list_nodes
from gitops_rollout.cluster.observe.replicas.from_pods import TERMINAL_PHASES, is_ready, readiness_changed
from gitops_rollout.cluster.observe.replicas.live import Replica
from gitops_rollout.cluster.observe.replicas.messages import waiting_reason
from gitops_rollout.cluster.observe.replicas.pod_causes import container_statuses
from gitops_rollout.planner.state.facts import (
    ObservedPod,
    PodHealth,
    PodState,
    Restarts,
    StartError,
    StartingPod,
)
from gitops_rollout.planner.state.model import Crash
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.workloads.modelserving.observation.in_place_state import expected_restarts
from gitops_rollout.workloads.values import count_pod_gpus, read_count

_STARTUP_REASONS = frozenset(
    {"", "ContainerCreating", "PodInitializing", "ContainersNotReady", "ContainersNotInitialized"}
)
"""The reasons that every healthy pod shows while it starts."""
_FIRST_STATUS = timedelta(seconds=10)
"""The time in which the kubelet reports a new pod as not ready."""
_QUICK_EXIT = timedelta(minutes=1)
"""Enough for an engine to import its libraries and reject a flag."""
_STOP_SIGNALS = (137, 143)
"""The exit codes after SIGKILL and SIGTERM."""
_AFTER_FAILURE = ("CrashLoopBackOff", "RunContainerError")
_FAILURE_WORDS = ("Err", "BackOff", "Invalid", "Unschedulable")
"""Parts of the reasons that mean a failure, such as `ErrImagePull` or `CreateContainerConfigError`."""


@dataclass(frozen=True, slots=True)
class PodEvidence:
    """The facts about a workload's pods that their current status lacks."""

    events: Mapping[str, Sequence[Object]] = field(default_factory=dict)
    """By pod UID, oldest first."""
    failed: Sequence[Object] = ()
    """Failed pods as they were seen earlier. They may have been deleted since."""
    output: Mapping[str, str] = field(default_factory=dict)
    """By pod UID, the last words of a failed container, if they may be published."""


_NO_EVIDENCE = PodEvidence()


def summarize_pods(
    pods: Iterable[Object],
    not_serving: Collection[str],
    components: Mapping[str, str] | None = None,
    evidence: PodEvidence = _NO_EVIDENCE,
    surge: Collection[str] = (),
) -> PodHealth:
    """Summarize pods.

    `not_serving` holds the UIDs of those that are Ready but refuse requests, and `components` the component
    of each pod by name. `surge` names the pods that the controller will delete by plan.
    """
    pods = list(pods)
    undisturbed = [pod for pod in pods if not find_disruption_time(pod)]
    running = [pod for pod in undisturbed if at(pod, "metadata", "deletionTimestamp") is None]
    serving = [pod for pod in running if is_ready(pod) and at(pod, "metadata", "uid") not in not_serving]
    ready = [pod for pod in serving if name_of(pod) not in surge]
    # The status of a pod that is being deleted may no longer show its failure.
    remaining = set(map(_uid_of, running))
    deleted = {_uid_of(pod): pod for pod in evidence.failed if _uid_of(pod) not in remaining}
    unready = [
        *((pod, False) for pod in undisturbed if _uid_of(pod) not in deleted),
        *((pod, True) for pod in deleted.values()),
    ]
    described = (_as_starting(pod, components or {}, evidence, is_deleted=gone) for pod, gone in unready)
    # A surge pod that is deleted while it loads has not been replaced.
    followed = (pod for pod in described if pod is not None and (pod.crash or pod.name not in surge))
    starting = tuple(sorted(followed, key=lambda pod: (pod.created, pod.name)))
    pending = [pod for pod in running if at(pod, "status", "phase") == "Pending"]
    return PodHealth(
        ready=len(ready),
        ready_at=max(map(readiness_changed, ready), default=""),
        surge_ready_at=max((readiness_changed(pod) for pod in serving if name_of(pod) in surge), default=""),
        restarts=tuple(restarts for pod in running for restarts in _restarts(pod, evidence)),
        starting=starting,
        names=frozenset(text(at(pod, "metadata", "name")) for pod in pods),
        ready_names=frozenset(text(at(pod, "metadata", "name")) for pod in pods if is_ready(pod)),
        nodes=list_nodes(running),
        disrupted_at=max(map(find_disruption_time, pods), default=""),
        last_failure=_describe_last_failure([*deleted.values(), *running], evidence),
        pending_since=min((text(at(pod, "metadata", "creationTimestamp")) for pod in pending), default=""),
    )


def _uid_of(pod: Object) -> str:
    return text(at(pod, "metadata", "uid"))


def _as_starting(
    pod: Object, components: Mapping[str, str], evidence: PodEvidence, *, is_deleted: bool
) -> StartingPod | None:
    """Describe a pod that is not Ready although a container has run; None for any other, or a pending one."""
    terminating = at(pod, "metadata", "deletionTimestamp") is not None
    crash = _last_crash(pod, evidence)
    has_run = at(pod, "status", "phase") == "Running" or any(
        "running" in mapping(at(status, "state")) for status in container_statuses(pod)
    )
    if is_ready(pod) or not (crash or (has_run and not terminating)):
        return None
    name, uid, created = (text(at(pod, "metadata", key)) for key in ("name", "uid", "creationTimestamp"))
    has_ended = is_deleted or at(pod, "status", "phase") in TERMINAL_PHASES
    ended_at = _failure_time(pod) if has_ended else ""
    return _with_tries(StartingPod(components.get(name, ""), name, uid, created, crash, ended_at), pod)


def _with_tries(starting: StartingPod, pod: Object) -> StartingPod:
    """Add the failed tries of a pod's container. Only the last is known, so all count as that long."""
    container, ended, _ = find_failed_container(pod)
    started = text(at(ended, "startedAt"))
    finished = text(at(ended, "finishedAt"))
    if not started or not finished:
        return starting
    length = parse_timestamp(finished) - parse_timestamp(started)
    status = next(status for status in container_statuses(pod) if text(at(status, "name")) == container)
    is_running = "running" in mapping(at(status, "state"))
    exits = read_count(at(status, "restartCount"), 0) - expected_restarts(pod, container) + (not is_running)
    if length <= _QUICK_EXIT:
        # A try that is running may yet succeed.
        return replace(starting, quick_exits=0 if is_running else exits)
    if at(status, "ready") or not _loads_model(pod, container) or not _is_own_error(starting.crash):
        return starting
    return replace(starting, _failed_seconds=exits * int(length.total_seconds()), _tried_at=started)


def _loads_model(pod: Object, name: str) -> bool:
    """Return whether a container is the model server, as opposed to a download or a sidecar."""
    containers = sequence(at(pod, "spec", "containers"))
    with_gpus = [each for each in containers if count_pod_gpus({"spec": {"containers": [each]}})]
    return any(at(each, "name") == name for each in with_gpus or containers[:1])


def _is_own_error(crash: Crash | None) -> bool:
    """Return whether a container failed by itself, and was not stopped by the kubelet or by a reboot."""
    if crash is None or crash.failedProbe:
        return False
    return crash.reason == "OOMKilled" or (crash.reason == "Error" and crash.exitCode not in _STOP_SIGNALS)


def has_failed(pod: Object) -> bool:
    """Return whether a pod is not Ready after a crash or an eviction of its own making."""
    return not is_ready(pod) and not find_disruption_time(pod) and _last_crash(pod, _NO_EVIDENCE) is not None


def find_failed_container(pod: Object) -> tuple[str, Json, bool]:
    """Return a failed container's name, its terminated state, and whether it has been started again.

    The exit with which a deleted pod stops is no failure.
    """
    terminating = at(pod, "metadata", "deletionTimestamp") is not None
    for status in sorted(container_statuses(pod), key=lambda status: bool(at(status, "ready"))):
        container = text(at(status, "name"))
        if at(status, "state", "terminated", "exitCode") and not terminating:
            return container, at(status, "state", "terminated"), False
        restarted = read_count(at(status, "restartCount"), 0) > expected_restarts(pod, container)
        previous = at(status, "lastState", "terminated")
        if previous and (restarted or at(status, "state", "waiting", "reason") in _AFTER_FAILURE):
            return container, previous, True
    return "", None, False


def _last_crash(pod: Object, evidence: PodEvidence) -> Crash | None:
    if eviction := causes.find_eviction(pod, evidence.events.get(_uid_of(pod), ())):
        return Crash("", 0, "Evicted", detail=eviction)
    container, ended, _ = find_failed_container(pod)
    return _explain_exit(pod, container, ended, evidence) if ended else None


def _explain_exit(pod: Object, container: str, ended: Json, evidence: PodEvidence) -> Crash:
    reason = text(at(ended, "reason"))
    probe, error = causes.find_probe_kill(container, ended, evidence.events.get(_uid_of(pod), ()))
    detail = error or causes.runtime_message(ended) or evidence.output.get(_uid_of(pod), "")
    return Crash(container, read_count(at(ended, "exitCode"), 0), reason, probe, detail)


def _failure_time(pod: Object) -> str:
    _, ended, _ = find_failed_container(pod)
    return text(at(ended, "finishedAt")) or readiness_changed(pod)


def _describe_last_failure(pods: Sequence[Object], evidence: PodEvidence) -> str:
    for pod in sorted(pods, key=_failure_time, reverse=True):
        if crash := _last_crash(pod, evidence):
            return str(crash)
    events = (event for pod in pods for event in evidence.events.get(_uid_of(pod), ()))
    return causes.last_warning(sorted(events, key=event_time))


def describe_pod(
    pod: Object, replica: Replica, not_serving: Collection[str], evidence: PodEvidence = _NO_EVIDENCE
) -> ObservedPod:
    """Describe one pod of a replica. `not_serving` is as in `summarize_pods`."""
    restarts = list(_restarts(pod, evidence))
    state, reason = _pod_state(pod, restarts, not_serving)
    error = causes.find_start_error(pod, evidence.events.get(_uid_of(pod), ()))
    if error is not None:
        state, reason = PodState.FAILING, error.reason
    is_unready = state in (PodState.FAILING, PodState.STARTING)
    crash, command = _find_evidence(pod, evidence) if is_unready else (None, "")
    return ObservedPod(
        text(at(pod, "metadata", "name")),
        replica.component,
        tuple(sorted(replica.serves)),
        state,
        reason,
        "" if state is PodState.TERMINATING or is_ready(pod) else readiness_changed(pod),
        sum(container.count for container in restarts),
        count_pod_gpus(pod),
        crash,
        command,
        error,
        has_lost_readiness=_has_lost_readiness(pod),
        is_surge=replica.is_surge,
    )


def _has_lost_readiness(pod: Object) -> bool:
    """Return whether a pod became unready later than the kubelet's first report of it."""
    scheduled = text(at(find_condition(pod, "PodScheduled"), "lastTransitionTime"))
    started = scheduled or text(at(pod, "metadata", "creationTimestamp"))
    changed = readiness_changed(pod)
    if is_ready(pod) or not started or not changed:
        return False
    return parse_timestamp(changed) - parse_timestamp(started) > _FIRST_STATUS


def describe_abandoned_pods(
    pods: Sequence[Object], components: Mapping[str, str], revision: str, evidence: PodEvidence
) -> Iterator[ObservedPod]:
    """Describe a revision's pods that have ended by their own fault, and that nothing has replaced.

    Kthena replaces no pod in the phase `Succeeded`, in which an eviction can leave it.
    """
    names = [text(at(pod, "metadata", "name")) for pod in pods]
    newest: dict[str, str] = {}
    for name, pod in zip(names, pods, strict=True):
        created = text(at(pod, "metadata", "creationTimestamp"))
        component = components.get(name, "")
        newest[component] = max(created, newest.get(component, ""))
    for name, pod in zip(names, pods, strict=True):
        is_left = at(pod, "status", "phase") == "Succeeded" and not at(pod, "metadata", "deletionTimestamp")
        component, since = components.get(name, ""), readiness_changed(pod)
        if is_left and newest[component] <= _end_time(pod) and not find_disruption_time(pod):
            crash = _last_crash(pod, evidence)
            reason = "Evicted" if crash is not None and crash.is_eviction else "Completed"
            cause = crash.detail if crash is not None and crash.is_eviction else "its containers have stopped"
            yield ObservedPod(
                name,
                component,
                (revision,),
                PodState.FAILING,
                reason,
                since,
                command=f"kubectl describe pod {name} -n {text(at(pod, 'metadata', 'namespace'))}",
                start_error=StartError(
                    reason, f"it has ended, and is not replaced: {cause}", is_definite=True
                ),
            )


def _end_time(pod: Object) -> str:
    """Return when a pod has ended. If it was never Ready, its Ready condition is as old as the pod."""
    times = (text(at(status, "state", "terminated", "finishedAt")) for status in container_statuses(pod))
    return max(text(at(pod, "metadata", "creationTimestamp")), readiness_changed(pod), *times)


def _find_evidence(pod: Object, evidence: PodEvidence) -> tuple[Crash | None, str]:
    """Return the crash of a pod that does not serve, if it had one, and the command that shows the cause."""
    target = f"{text(at(pod, 'metadata', 'name'))} -n {text(at(pod, 'metadata', 'namespace'))}"
    describe = f"kubectl describe pod {target}"
    if is_ready(pod):
        return None, f"kubectl logs {target} --all-containers"
    container, ended, has_restarted = find_failed_container(pod)
    reason = waiting_reason(pod)
    cannot_start = reason != "CrashLoopBackOff" and any(word in reason for word in _FAILURE_WORDS)
    if causes.runtime_message(ended):
        return _last_crash(pod, evidence), describe
    if cannot_start or at(pod, "status", "reason"):  # the latter is set by an eviction, for example
        return None, describe
    unready = {
        text(at(status, "name")): status for status in container_statuses(pod) if not at(status, "ready")
    }
    if container in unready:
        previous = " --previous" if has_restarted else ""
        return _last_crash(pod, evidence), f"kubectl logs {target} -c {container}{previous}"
    for name, status in unready.items():
        state = mapping(at(status, "state"))
        if "running" in state or at(state, "waiting", "reason") == "CrashLoopBackOff":
            return None, f"kubectl logs {target} -c {name}"
    return None, describe


def _pod_state(pod: Object, restarts: list[Restarts], not_serving: Collection[str]) -> tuple[PodState, str]:
    if at(pod, "metadata", "deletionTimestamp") is not None:
        return PodState.TERMINATING, ""
    if is_ready(pod):
        refuses = at(pod, "metadata", "uid") in not_serving
        return (PodState.STARTING, "Ready but not serving") if refuses else (PodState.READY, "")
    reason = waiting_reason(pod)
    last_exit = next((container.reason for container in restarts if container.reason), "")
    if any(word in reason for word in _FAILURE_WORDS):
        return PodState.FAILING, f"{reason} (OOMKilled)" if last_exit == "OOMKilled" else reason
    # A pod in a crash loop has no waiting reason while its container runs between two crashes.
    if restarts:
        return PodState.FAILING, last_exit or "Restarting"
    # A container's first crash is no restart yet, and an evicted pod is never restarted.
    ended = (at(status, "state", "terminated") for status in sequence(at(pod, "status", "containerStatuses")))
    crash = next((end for end in ended if at(end, "exitCode")), None)
    if crash is not None or at(pod, "status", "phase") == "Failed":
        return PodState.FAILING, text(at(pod, "status", "reason")) or text(at(crash, "reason")) or "Failed"
    return PodState.STARTING, "" if reason in _STARTUP_REASONS else reason


def _restarts(pod: Object, evidence: PodEvidence) -> Iterator[Restarts]:
    for status in container_statuses(pod):
        container = text(at(status, "name"))
        count = read_count(at(status, "restartCount"), 0) - expected_restarts(pod, container)
        if count > 0:
            last_exit = at(status, "state", "terminated") or at(status, "lastState", "terminated")
            yield Restarts(
                pod=text(at(pod, "metadata", "name")),
                container=container,
                count=count,
                reason=text(at(last_exit, "reason") or at(status, "state", "waiting", "reason")),
                last_exit_at=text(at(last_exit, "finishedAt")),
                exit_code=read_count(at(last_exit, "exitCode"), 0),
                crash=_explain_exit(pod, container, last_exit, evidence) if last_exit else None,
            )

"""Gather the events and the stored failures that explain a workload's pods."""

from collections.abc import Callable, Sequence
from datetime import datetime

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.cluster.observe.failed_pods import FailedPod
from gitops_rollout.cluster.observe.optional_reads import event_time, or_empty
from gitops_rollout.cluster.observe.read_results import Listed
from gitops_rollout.cluster.observe.replicas.from_pods import is_ready, readiness_changed
from gitops_rollout.cluster.observe.replicas.pod_causes import one_line
from gitops_rollout.cluster.observe.replicas.pod_health import PodEvidence, has_failed
from gitops_rollout.planner.state.facts import ContainerOutput
from gitops_rollout.planner.state.timestamps import format_timestamp


def gather_evidence(
    pods: Sequence[Object],
    failed: Sequence[FailedPod],
    list_events: Callable[[], Listed],
    unready_since: datetime | None,
    *,
    publishes_output: bool,
) -> PodEvidence:
    """Gather the evidence. Events are listed only once a pod has failed, or is `unready_since`.

    Without that time they are listed for all pods, because one that flaps is Ready again at most passes.
    """
    explained = [pod for pod in pods if unready_since is None or _is_troubled(pod, unready_since)]
    explained += [record.pod for record in failed]
    events: dict[str, list[Object]] = {text(at(pod, "metadata", "uid")): [] for pod in explained}
    for event in sorted(or_empty(list_events()) if events else (), key=event_time):
        # A pod's predecessor may have had the same name.
        events.get(text(at(event, "involvedObject", "uid")), []).append(event)
    output = {
        text(at(record.pod, "metadata", "uid")): one_line(" ".join(_last_words(record.output)))
        for record in failed
        if publishes_output
    }
    return PodEvidence(events, [record.pod for record in failed], output)


def _is_troubled(pod: Object, unready_since: datetime) -> bool:
    return has_failed(pod) or (
        not is_ready(pod) and readiness_changed(pod) <= format_timestamp(unready_since)
    )


def _last_words(output: ContainerOutput) -> tuple[str, ...]:
    return (output.message or output.log)[-3:]


def choose_output(failed: Sequence[FailedPod]) -> ContainerOutput | None:
    """Return the output of the latest failure, but prefer one whose log was read before it was deleted."""
    outputs = [record.output for record in reversed(failed) if record.output.log or record.output.message]
    return max(outputs, key=lambda output: bool(output.log), default=None)

"""Turn the mark of an emergency stop into an abort, before a plan could send traffic back."""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import ROUTE_GROUPS
from gitops_rollout.cluster.observe.observer import workload_objects
from gitops_rollout.planner.plan import why_command_refused
from gitops_rollout.planner.state.emergency_stop import EmergencyStop, combine_stops, read_marks
from gitops_rollout.planner.state.inputs import Command, CommandKind, PlanInput, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.workload_objects import is_published_workload


def is_pending(stop: EmergencyStop, state: State) -> bool:
    return stop.is_pending(
        seq=state.seq, attempt=state.attempt, candidate=state.candidate, offered=state.offered
    )


def is_recorded(stop: EmergencyStop, state: State) -> bool:
    """Return whether a sync of this state would leave the stop in effect."""
    return (state.seq > stop.seq or state.attempt > stop.attempt) and not is_pending(stop, state)


def list_markable(inputs: PlanInput, published: PublishedState) -> Iterator[Object]:
    """Yield the published workload objects and routes, and a reference to each followed Service."""
    files = published.file.files
    for manifest in workload_objects({path: raw for path, raw in files.items() if path.count("/") == 1}):
        if is_published_workload(manifest) or manifest.get("kind") in ROUTE_GROUPS:
            yield manifest
    for service in published.file.state.followed_services:
        metadata: Object = {"namespace": inputs.key.namespace, "name": service.name}
        yield {"apiVersion": "v1", "kind": "Service", "metadata": metadata}


def find_marks(
    observed: PlanInput, published: PublishedState, cluster: ClusterReader | None
) -> tuple[EmergencyStop, ...]:
    """Return the marks of this attempt and of the one before it, whether they are recorded or not."""
    state = published.file.state
    marks = observed.observation.stop_marks
    if marks is None and cluster is not None and (state.candidate or state.offered or state.rejected):
        marks = read_marks(map(cluster.live, list_markable(observed, published)))
    return tuple(
        mark
        for mark in marks or ()
        if mark.workload == observed.key.name and state.attempt - 1 <= mark.attempt <= state.attempt
    )


def add_stop(inputs: PlanInput, published: PublishedState, marks: tuple[EmergencyStop, ...]) -> PlanInput:
    """Set `stop` to the one that is not recorded yet, if any. A person's stop also becomes the command."""
    stops = filter(None, (*marks, inputs.stop))
    stop = combine_stops(stop for stop in stops if is_pending(stop, published.file.state))
    command = inputs.command
    if stop is None or not stop.rejects:
        return inputs if stop == inputs.stop else replace(inputs, stop=stop)
    abort = Command(CommandKind.ABORT, reason=describe_order(stop), force=stop.is_failing)
    if why_command_refused(replace(inputs, command=abort, stop=stop), published):
        return replace(inputs, stop=None)
    if command is not None and command.kind is not CommandKind.ABORT:
        raise Refused(
            f"{workload_ref(inputs.key)}: an emergency stop is not recorded yet; wait for the next pass, or "
            "run `abort`"
        )
    if command is not None:
        return replace(inputs, stop=stop, command=replace(command, _may_wait=False))
    return replace(inputs, stop=stop, command=abort if stop.why == "aborted" else None)


def describe_order(stop: EmergencyStop) -> str:
    """Return the reason that the history gives for a person's stop."""
    return "emergency stop" + (f": {stop.reason}" if stop.reason else "")

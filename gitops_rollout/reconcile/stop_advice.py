"""List the kubectl commands for an emergency stop under Flux or Argo CD, and for resuming the sync."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.cluster.sync_tools import pausing
from gitops_rollout.cluster.sync_tools.syncers import Syncer, SyncTools
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.emergency_stop import MARK, EmergencyStop
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.rollout_file import parse_rollout_file
from gitops_rollout.reconcile.guards.live_changes import Effect, LiveChange, LiveChanges, LiveObject
from gitops_rollout.reconcile.guards.stop_marks import is_recorded
from gitops_rollout.reconcile.report.due_rollback import SYNC_PAUSED, StopStep
from gitops_rollout.reconcile.snapshot import Snapshot


def sync_context(pipeline: Pipeline) -> str | None:
    cluster = pipeline.separate_sync_cluster or pipeline.cluster
    return cluster.context if cluster else None


@dataclass(frozen=True, slots=True)
class StopCommands:
    snapshot: Snapshot
    key: WorkloadKey

    def list_steps(self, found: LiveChanges) -> tuple[StopStep, ...]:
        """Return the commands in the order in which they must run."""
        moves, growths, holds = map(found.having, (Effect.TRAFFIC, Effect.GROWTH, Effect.HOLD))
        marks = [] if moves or growths or holds else found.having(Effect.MARK)[:1]
        steps = [
            *self._pause(holds),
            *(self._patch("Keep stable's pods", change) for change in holds),
            *self._pause(moves),
            *(self._patch(_describe_move(change), change) for change in moves),
            *self._pause(growths),
            *(self._patch("Grow stable", change) for change in growths),
            *(self._annotate(change) for change in marks),
        ]
        return tuple({step.command: step for step in reversed(steps)}.values())[::-1]

    def pause_for_edits(self, workloads: Sequence[LiveObject]) -> Iterator[StopStep]:
        """Yield the commands after which a person can change the workload's pods by hand."""
        for step in self._pause(workloads[:1]):
            yield StopStep("To change its pods by hand, pause its sync", step.command)

    @property
    def _pipeline(self) -> Pipeline:
        return self.snapshot.desired_state.pipeline

    @property
    def _context(self) -> str | None:
        return self._pipeline.cluster.context if self._pipeline.cluster else None

    def _pause(self, changes: Sequence[LiveObject]) -> Iterator[StopStep]:
        tools = self.snapshot.sync_tools
        where = " (in `syncCluster`)" if self._pipeline.separate_sync_cluster else ""
        for change in changes:
            owner = self.find_owner(change)
            if owner is not None:
                for command in pausing.list_pause_commands(
                    tools, owner, self.key, sync_context(self._pipeline)
                ):
                    yield StopStep(f"Pause the sync of {name_of(change.live, '').kind}{where}", command)

    def find_owner(self, change: LiveObject) -> ObjectName | None:
        syncers = self.snapshot.syncers
        folder = change.path.rpartition("/")[0]
        if folder.endswith(OTHERS):
            folder = syncers.folder_of_service(self.key.namespace, name_of(change.live, "").name)
        return pausing.find_owner(self.snapshot.sync_tools, syncers, change.live, folder)

    def _patch(self, purpose: str, change: LiveChange) -> StopStep:
        operations: list[Json] = [*change.operations]
        return StopStep(purpose, pausing.kubectl_patch(self._context, name_of(change.live, ""), operations))

    def _annotate(self, change: LiveChange) -> StopStep:
        options = (pausing.FIELD_MANAGER, "--overwrite", f"{MARK}={change.mark}")
        command = pausing.kubectl(self._context, "annotate", name_of(change.live, ""), *options)
        return StopStep("Mark the rollout as aborted", command)


def _describe_move(change: LiveChange) -> str:
    return "Move the traffic" if change.changes_spec else "The traffic has moved; mark that on its route"


def warn_of_paused_syncs(
    snapshot: Snapshot, location: WorkloadLocation, marks: Sequence[EmergencyStop]
) -> Iterator[Problem]:
    """Name each sync that is still paused, and its command once that would send no traffic back."""
    tools = snapshot.sync_tools
    for syncer in pausing.list_paused(tools, location.key):
        fetched = pausing.read_fetched_commit(tools, syncer)
        if not _has_recorded(location, snapshot.output.head, marks):
            advice = "Leave it paused until the stop is recorded"
        elif fetched is not None and not _has_recorded(location, fetched, marks):
            advice = f"Leave it paused until {sanitize_cluster_text(str(syncer.repository))} has the stop"
        else:
            advice = ""
        yield describe_paused(syncer, snapshot.desired_state.pipeline, advice)


def describe_paused(syncer: Syncer, pipeline: Pipeline, advice: str = "") -> Problem:
    command = pausing.resume_command(syncer, sync_context(pipeline))
    name = sanitize_cluster_text(str(syncer.name))
    message = f"{name} is paused for an emergency stop. {advice or f'To resume it, run: {command}'}"
    return Problem(code=SYNC_PAUSED, message=message)


def list_forgotten(tools: SyncTools, pipeline: Pipeline, busy: set[WorkloadKey]) -> list[Syncer]:
    """Return the output's paused syncs, except those of the `busy` workloads."""
    known = {syncer.name for key in busy for syncer in pausing.list_paused(tools, key)}
    output = pipeline.output
    return [
        syncer
        for syncer in pausing.list_paused(tools)
        if syncer.name not in known and syncer.paths_below(output.root, output.branch)
    ]


def _has_recorded(location: WorkloadLocation, commit: str | None, marks: Sequence[EmergencyStop]) -> bool:
    if not commit or len(commit) != 40 or not location.repository.has(commit):
        return False
    try:
        state = parse_rollout_file(location.key, location.version(commit).files).state
    except BadRolloutFile:
        return False
    return all(is_recorded(mark, state) for mark in marks)

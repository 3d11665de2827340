"""Watch the rollouts of a pipeline whose output branch cannot be read or written.

It reads the last known commit from the clone, and writes nothing to it, so it also works on a full disk.
`guards.outage` judges each rollout. A due rollback is applied if the pipeline applies its output, and is
otherwise described as commands.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.errors import ClusterUnavailable, Refused
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.reconcile.guards.live_changes import (
    Effect,
    LiveChange,
    LiveChanges,
    Versions,
    find_live_changes,
)
from gitops_rollout.reconcile.guards.outage import Outage, Watch, Watched
from gitops_rollout.reconcile.objects.passthrough import object_path
from gitops_rollout.reconcile.objects.service_publishing import ServiceRewriter
from gitops_rollout.reconcile.publisher import build_report
from gitops_rollout.reconcile.reconciler import Reconciler
from gitops_rollout.reconcile.rendered_plan import render_plan
from gitops_rollout.reconcile.report.due_rollback import DueRollback, StopStep
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.reconcile.stop_advice import StopCommands, warn_of_paused_syncs
from gitops_rollout.reconcile.urgent import has_rollout, read_output_snapshot
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.registry import workload_ref

ApplyStop = Callable[[Snapshot, Sequence[LiveChange]], Sequence[Problem]]
_HOLD = Hold(HoldKind.OUTPUT_UNAVAILABLE, "the output branch, which cannot be read or written")


@dataclass(frozen=True, kw_only=True)
class WatchPass:
    reconciler: Reconciler
    outage: Outage
    skips_idle: bool = False
    """Whether to leave out the workloads that have no rollout."""
    apply_stop: ApplyStop | None = None
    """Set if this pass may change the cluster."""

    def run(self, head: str, now: datetime) -> tuple[Report, dict[str, Watched]]:
        """Return the report, and the findings to keep. With commands, only their workloads are watched."""
        reconciler = self.reconciler
        snapshot = read_output_snapshot(reconciler, head, {})
        output = snapshot.output
        for key in reconciler.commands:
            if key not in snapshot.workload_kinds:
                raise Refused(f"{workload_ref(key)} is not in the last known commit of the output")
        keys = sorted(reconciler.commands)
        skipped: dict[str, str] = {}
        for namespace, name in () if keys else sorted(output.workload_trees):
            possible = [WorkloadKey(namespace, kind, name) for kind in reconciler.kinds]
            if self.skips_idle and not has_rollout(output, namespace, name):
                skipped |= dict.fromkeys(map(str, possible), "")
            else:
                keys += [key for key in possible if key in snapshot.workload_kinds]
        reports, findings = [], {}
        for key in keys:
            location = WorkloadLocation(output.repository, output.root, key, snapshot.workload_kinds[key])
            result = reconciler.planner.watch(snapshot, location, now, self.outage)
            if isinstance(result, WorkloadReport):
                reports.append(result)
                continue
            if result.published.file.state.candidate or result.stop:
                findings[str(key)] = result.watched
            reports.append(self._report(snapshot, location, result, now))
        report = Report(
            reconciler.pipeline.name,
            "",
            head,
            tuple(reports),
            skippable_workloads=skipped,
            failures=tuple(reconciler.metrics_observer.failures),
            watched_commit_at=datetime.fromtimestamp(output.repository.info(head).committed, UTC),
        )
        return report, findings

    def _report(
        self, snapshot: Snapshot, location: WorkloadLocation, watch: Watch, now: datetime
    ) -> WorkloadReport:
        """Report the state that is in effect, not the one that a pass would publish."""
        published = replace(watch.published, needs_commit=False)
        state, history = published.file.state, published.history
        hold = _HOLD if state.candidate or state.offered else None
        plan = Plan(
            state,
            published.file.approved,
            history,
            history,
            seen=watch.seen,
            blocked=published.damage,
            hold=hold,
            closed=hold.message if hold else "",
        )
        rendered = render_plan(location.kind, location.key, plan, published, (state.accepted.commit, now))
        report = replace(build_report(location, rendered, lambda _: ""), change_summary="")
        if watch.marks and not self.reconciler.pipeline.apply:
            report = replace(report, notes=tuple(warn_of_paused_syncs(snapshot, location, watch.marks)))
        due = self._stop(snapshot, watch) if watch.stop else None
        return replace(report, due=due, blocked=(due.problem, *report.blocked)) if due else report

    def _stop(self, snapshot: Snapshot, watch: Watch) -> DueRollback | None:
        """Apply the abort's next move, or describe it. Return None if an earlier abort needs none."""
        assert watch.stop is not None and watch.target is not None  # noqa: S101, PT018  # they come together
        stop, state = watch.stop, watch.target.state
        due = DueRollback(why=stop.why, cause=_describe_cause(stop, state), advice="")
        if (cluster := self.reconciler.cluster_observer) is None:
            return (
                replace(due, advice="No cluster is configured, so nothing can move") if stop.rejects else None
            )
        found = find_live_changes(watch, _pair_services(snapshot, watch), cluster.live)
        if not stop.rejects and not found.changes:
            return None
        due = replace(due, weight=found.weight)
        if self.reconciler.pipeline.apply:
            return self._apply(snapshot, due, found, state)
        commands = StopCommands(snapshot, watch.target.key)
        steps = commands.list_steps(found)
        advice = [_describe_traffic(found, state, is_pending=bool(found.having(Effect.TRAFFIC)))]
        if found.having(Effect.GROWTH):
            advice.append("When stable has grown, run `gitops-rollout abort` for the next commands")
        if not all(map(commands.find_owner, found.having(Effect.TRAFFIC, Effect.GROWTH, Effect.HOLD))):
            advice.append("First pause the tool that applies the output: none of its objects can be seen")
        if state.candidate is not None and not state.has_route:
            pauses = commands.pause_for_edits(found)
            steps += tuple(
                StopStep("To change its pods by hand, pause its sync", step.command) for step in pauses
            )
        is_applied = not found.changes and not found.obstacle
        return replace(due, advice=". ".join(advice), steps=steps, is_applied=is_applied)

    def _apply(self, snapshot: Snapshot, due: DueRollback, found: LiveChanges, state: State) -> DueRollback:
        if found.changes and self.apply_stop is None:
            return replace(due, advice="The service's next pass, or `gitops-rollout abort`, stops it")
        failure = ""
        try:
            if found.changes and self.apply_stop is not None:
                failure = "; ".join(map(str, self.apply_stop(snapshot, found.changes)))
        except ClusterUnavailable as error:
            failure = str(error)
        if failure:
            return replace(due, weight=None, advice=f"The cluster did not take the stop: {failure}")
        advice = _describe_traffic(found, state, is_pending=False)
        return replace(due, advice=advice, is_applied=not found.obstacle)


def _pair_services(snapshot: Snapshot, watch: Watch) -> Versions:
    assert watch.target is not None  # noqa: S101  # the caller has checked
    key, state, output = watch.target.key, watch.target.state, snapshot.output
    names = [service.name for service in state.followed_services if not service.is_generated]
    rewritten = (
        ServiceRewriter(snapshot, {key: state}).rewrite_retained(snapshot.passthrough) if names else {}
    )
    versions = {}
    for name in names:
        path = object_path(ObjectKey(key.namespace, "", "Service", name))
        if raw := output.repository.read(output.head or "", output.path(path)):
            versions[path] = read_object(raw), read_object(rewritten.get(path, raw))
    return versions


def _describe_cause(stop: EmergencyStop, state: State) -> str:
    reason = stop.reason.rstrip(".")
    if stop.why == "aborted":
        return f"{stop.revision} is aborted" + (f" ({reason})" if reason else "")
    if stop.rejects:
        return (
            f"{stop.revision} failed check {reason}" if stop.why == "failed" else f"{stop.revision} {reason}"
        )
    if state.offered is None:
        return f"the abort of {stop.revision} is unfinished"
    return f"{stop.revision} has lost pods"


def _describe_traffic(found: LiveChanges, state: State, *, is_pending: bool) -> str:
    if found.obstacle:
        return f"No traffic can move: {found.obstacle}"
    if state.candidate is None:
        return "It has no pods yet. Do not merge its gate"
    if found.weight:
        has = "will keep" if is_pending else "keeps"
        text = f"Stable's ready pods cannot carry all traffic, so the candidate {has} {found.weight}%"
        return text if state.graphs else f"{text}. Stable can grow only by replacing the candidate's pods"
    text = "Stable can carry all traffic" if is_pending else "Stable has all traffic"
    if route_of(state).keeps_connections:
        return f"{text}, but open connections stay on the candidate"
    return text

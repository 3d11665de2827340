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
from gitops_rollout.reconcile.guards.live_changes import (
    Effect,
    LiveChange,
    LiveChanges,
    Versions,
    find_live_changes,
    list_live_workloads,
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
from gitops_rollout.reconcile.stop_wording import advise, advise_without_pods, describe_cause
from gitops_rollout.reconcile.urgent import has_rollout, read_output_snapshot
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.record import Revision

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
        locations = [
            WorkloadLocation(output.repository, output.root, key, snapshot.workload_kinds[key])
            for key in keys
        ]
        reports, findings = [], {}
        for location, result in zip(locations, self._watch(snapshot, locations, now), strict=True):
            if isinstance(result, WorkloadReport):
                reports.append(result)
                continue
            if result.published.file.state.candidate or result.stop:
                findings[str(location.key)] = result.watched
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

    def _watch(
        self, snapshot: Snapshot, locations: Sequence[WorkloadLocation], now: datetime
    ) -> list[Watch | WorkloadReport]:
        """Ask the metrics only if no command, and no new verdict on a candidate's pods, waits for them."""
        reconciler = self.reconciler

        def watch_all() -> list[Watch | WorkloadReport]:
            return [reconciler.planner.watch(snapshot, location, now, self.outage) for location in locations]

        with reconciler.metrics_observer.deferring() as deferred:
            results = watch_all()
        judged = {key for key, watched in self.outage.watched.items() if watched.stop is not None}
        is_urgent = bool(reconciler.commands) or any(
            isinstance(result, Watch) and result.watched.stop is not None and str(location.key) not in judged
            for location, result in zip(locations, results, strict=True)
        )
        return results if is_urgent or not (deferred.checks or deferred.drains) else watch_all()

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
        report = replace(build_report(location, rendered, lambda _: ("", "")), change_summary="")
        if watch.marks and not self.reconciler.pipeline.apply:
            report = replace(report, notes=tuple(warn_of_paused_syncs(snapshot, location, watch.marks)))
        due = self._stop(snapshot, watch) if watch.stop else None
        if watch.unstarted is not None:
            due = self._refuse_start(snapshot, location.key, watch, watch.unstarted)
        return replace(report, due=due, blocked=(due.problem, *report.blocked)) if due else report

    def _stop(self, snapshot: Snapshot, watch: Watch) -> DueRollback | None:
        """Apply the next move, or describe it. Return None if a recorded abort or rollback needs none."""
        assert watch.stop is not None and watch.target is not None  # noqa: S101, PT018  # they come together
        stop, state = watch.stop, watch.target.state
        due = DueRollback(why=stop.why, cause=describe_cause(stop, state), advice="")
        if (cluster := self.reconciler.cluster_observer) is None:
            return (
                replace(due, advice="No cluster is configured, so nothing can move") if stop.rejects else None
            )
        found = find_live_changes(watch, _pair_services(snapshot, watch), cluster.live)
        is_unfinished = found.weight != 0 if stop.is_rollback else state.offered is None and found.weight
        if not (stop.rejects or found.changes or is_unfinished or self.reconciler.commands):
            return None
        by_hand = not self.reconciler.pipeline.apply
        due = replace(due, weight=found.weight, advice=advise(watch, state, found, by_hand=by_hand))
        if not by_hand:
            return self._apply(snapshot, due, found)
        commands = StopCommands(snapshot, watch.target.key)
        steps = commands.list_steps(found)
        if not all(map(commands.find_owner, found.having(Effect.TRAFFIC, Effect.GROWTH, Effect.HOLD))):
            first = "First pause the tool that applies the output: none of its objects can be seen"
            due = replace(due, advice=f"{first}. {due.advice}")
        if state.candidate is not None and not state.has_route and found.obstacle:
            steps += tuple(commands.pause_for_edits(found.workloads))
        return replace(due, steps=steps, is_applied=not found.changes and not found.obstacle)

    def _apply(self, snapshot: Snapshot, due: DueRollback, found: LiveChanges) -> DueRollback:
        if found.changes and self.apply_stop is None:
            advice = f"The service's next pass, or `gitops-rollout {due.command}`, moves the traffic"
            return replace(due, advice=advice)
        failure = ""
        try:
            if found.changes and self.apply_stop is not None:
                failure = "; ".join(map(str, self.apply_stop(snapshot, found.changes)))
        except ClusterUnavailable as error:
            failure = str(error)
        if failure:
            return replace(due, weight=None, advice=f"The cluster did not take the stop: {failure}")
        return replace(due, is_applied=not found.obstacle)

    def _refuse_start(
        self, snapshot: Snapshot, key: WorkloadKey, watch: Watch, target: Revision
    ) -> DueRollback:
        """Describe a rollback whose pods cannot be started."""
        state, cluster = watch.published.file.state, self.reconciler.cluster_observer
        steps: tuple[StopStep, ...] = ()
        if cluster is not None and not self.reconciler.pipeline.apply and not state.runs_candidate:
            workloads = list_live_workloads(watch.published, key, cluster.live)
            steps = tuple(StopCommands(snapshot, key).pause_for_edits(workloads))
        cause = f"only a commit can start the pods of {target.id}"
        advice = advise_without_pods(target, state)
        return DueRollback(why="rollback", cause=cause, advice=advice, steps=steps, can_start=False)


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

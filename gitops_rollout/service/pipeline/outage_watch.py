"""Watch a pipeline while its output branch cannot be read or written."""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from datetime import datetime

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.apply.emergency import apply_stop, set_marks
from gitops_rollout.infra.git.repository import read_last_head
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.guards.live_changes import LiveChange
from gitops_rollout.reconcile.guards.outage import Outage, Watched
from gitops_rollout.reconcile.pass_cache import PassCache
from gitops_rollout.reconcile.report.health import format_span
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.reconcile.watching import WatchPass
from gitops_rollout.service.pipeline.outage_log import OUTPUT_ERRORS
from gitops_rollout.service.pipeline.wiring import Commands, PipelineParts


@dataclass(slots=True)
class OutageWatcher(PipelineParts):
    @property
    def known_head(self) -> str:
        """The last commit of the output branch that this cache has seen; empty if there is none."""
        head = read_last_head(self.pass_cache_file.with_name("output.git"))
        return head if head and self.output.has(head) else ""

    def keep_watching(self, error: RolloutError, now: datetime, *, may_apply: bool = True) -> Report | None:
        """Watch the rollouts in place of a pass, and keep the findings. Return None if no commit is known."""
        watching = replace(self._prepare_watch(now, {}, may_apply=may_apply), skips_idle=True)
        findings: Mapping[str, Watched] = {}
        report = None
        with suppress(RolloutError):  # the error of the pass matters more
            report, findings = self._watch(watching, error, now)
        self.outages.add(watching.outage, findings if report else None)
        return report

    def watched_status(
        self, error: RolloutError, now: datetime, commands: Commands | None = None
    ) -> Report | None:
        """Report from the last known commit, if any. An abort or rollback becomes an emergency stop."""
        return self._watch(self._prepare_watch(now, commands or {}, may_apply=bool(commands)), error, now)[0]

    def find_push_error(self, now: datetime) -> RolloutError | None:
        """Return the error of the last pass on this cache, if the server has refused its push."""
        errors = {error.reason: error for error in OUTPUT_ERRORS}
        for failure in self._failure_record.read(now):
            if failure.component is Component.PASS and failure.problem.code in errors:
                return errors[failure.problem.code](failure.problem.message)
        return None

    def _prepare_watch(self, now: datetime, commands: Commands, *, may_apply: bool) -> WatchPass:
        settings = self.settings
        reconciler = replace(
            self._reconciler(self.output, commands, PassCache(), EarlierEnvironments()),
            metrics_observer=self.build_metrics_observer(reads_rivals=False),
            cluster_observer=self.cluster_observer if self.pipeline.uses_cluster else None,
            server_dry_run=None,
            prober=self.prober,
        )
        longest_gap = 2 * (settings.interval + settings.jitter) + settings.timeout
        return WatchPass(
            reconciler=reconciler,
            outage=reconciler.outage or Outage(now, longest_gap),
            apply_stop=self._apply_stop if may_apply and self.pipeline.apply else None,
        )

    def _watch(
        self, watching: WatchPass, error: RolloutError, now: datetime
    ) -> tuple[Report | None, Mapping[str, Watched]]:
        if not (head := self.known_head):
            return None, {}
        report, findings = watching.run(head, now)
        age = format_span(now - (report.watched_commit_at or now))
        message = f"{error}. The last known output commit is {head[:10]}, and {age} old"
        failure = replace(
            Failure.from_error(error),
            problem=Problem(code=error.reason, message=message),
            since=format_timestamp(watching.outage.began),
        )
        of_cluster = self.cluster_observer.failures if self.cluster_observer else ()
        return replace(report, failures=(failure, *report.failures, *of_cluster)), findings

    def _apply_stop(self, snapshot: Snapshot, changes: Sequence[LiveChange]) -> list[Problem]:
        manifests = [(change.path, change.manifest) for change in changes if change.manifest]
        with closing(self.connect_applier()) as cluster:
            problems = apply_stop(snapshot.output, self._absolute_output, cluster, manifests)
            set_marks(cluster, ((change.live, change.mark) for change in changes if not change.manifest))
        return problems

"""Run a pass of one pipeline, or preview it without writing anything.

`PipelineRunner.run_pass` lists the steps of a pass. Every step is safe to repeat and reads its inputs anew,
so the next pass finishes whatever an error or a crash left undone. An urgent pass takes the same steps for
aborts and rollbacks alone, without the source. Every pass begins with one.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial, reduce
from typing import TYPE_CHECKING

from gitops_rollout.api.errors import (
    BadSettings,
    BranchProtected,
    NotSigned,
    PushRejected,
    RemoteUnavailable,
    RolloutError,
)
from gitops_rollout.api.policy.merge import MergedPolicy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.pull_request import PullRequestState
from gitops_rollout.api.settings.integrations import ForgeSettings
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.cluster.apply.branch import apply_output_branch
from gitops_rollout.cluster.apply.results import ApplyResult
from gitops_rollout.cluster.apply.unfinished import check_unfinished
from gitops_rollout.forge.token_expiry import read_token_expiries, warn_of_expiries
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.infra.git.dry_run import DryRunRepository, PinnedRepository
from gitops_rollout.infra.git.transport import limit_timeouts
from gitops_rollout.infra.net.progress import report_progress
from gitops_rollout.infra.ports import RefUpdate
from gitops_rollout.output.gates.branches import without_drafts
from gitops_rollout.output.listing import read_output
from gitops_rollout.output.manifests import changed_sync_folders
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.output.render.services_folder import SERVICES
from gitops_rollout.planner.state.gate import gate_ref_prefix
from gitops_rollout.reconcile.cluster_status.live_status import LiveStatus
from gitops_rollout.reconcile.environments import EarlierEnvironments, Environment
from gitops_rollout.reconcile.gate_push import GatePushes
from gitops_rollout.reconcile.pass_cache import (
    PassCache,
    read_pass_cache,
    write_pass_cache,
)
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from gitops_rollout.reconcile.reconciler import Reconciler
from gitops_rollout.reconcile.report.combined import add_earlier_writes, combine_reports, note_earlier_changes
from gitops_rollout.reconcile.report.failures import failures_of
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.status_formatter import with_open_gates_only
from gitops_rollout.reconcile.snapshot import RemoteRefs
from gitops_rollout.reconcile.urgent import UrgentPass, has_rollout, stops_rollouts
from gitops_rollout.router.client.policy_sender import PolicySender
from gitops_rollout.service.pipeline.connections import (
    connect_forge,
    open_metrics,
    open_pod_proxy,
    resolve_repository_url,
)
from gitops_rollout.service.pipeline.diagnosis import check_forge, with_recorded_failures
from gitops_rollout.service.pipeline.old_owners import OldOwnerCheck, OwnerFindings
from gitops_rollout.service.pipeline.other_pipelines import OtherClones, RecordReader
from gitops_rollout.service.pipeline.outage_log import OUTPUT_ERRORS
from gitops_rollout.service.pipeline.outage_watch import OutageWatcher
from gitops_rollout.service.pipeline.settings_drift import warn_of_settings_drift
from gitops_rollout.service.pipeline.unowned_roots import UnownedRoots
from gitops_rollout.service.pipeline.wiring import Commands, is_urgent
from gitops_rollout.source.restriction import restriction_of
from gitops_rollout.source.retired_owners import RetirementRecord, read_record

if TYPE_CHECKING:
    from gitops_rollout.forge.sync import PullRequestSync

_CANNOT_PUSH = (BranchProtected, PushRejected, NotSigned)
_COMMAND_QUERY_SECONDS = 5
"""The timeout of the checks that a command runs after its push, while its user waits."""


@dataclass(slots=True)
class PipelineRunner(OutageWatcher):
    """One pipeline with its repositories open. Get one from `open_pipeline`."""

    _other_clones: OtherClones = field(default_factory=OtherClones, kw_only=True)
    watch_report: Report | None = field(default=None, kw_only=True)
    """The workloads that `run_pass` has watched, after it could not use the output branch."""

    def run_pass(self, now: datetime, commands: Commands | None = None) -> Report:
        """Run one pass, and carry out the users' `commands` as part of it."""
        commands = commands or {}
        with self._recording_errors(commands, now):
            with self._answering_comments_on_error(commands, now), self._watching_on_error(commands, now):
                self._send_router_policies()
                report = self.reconcile_and_apply(now, commands)
            report = self._sync_gate_pull_requests(report, now)
            report = self._publish_status(report, now)
            report = self._comment_on_source_pull_requests(report, now)
        if not commands:
            report = self._with_token_expiries(self._with_settings_problems(report), now)
            report = self._with_old_owners(report, now) if self.pipeline.observes else report
        return self._failure_record.record_pass(self._with_cluster_failures(report), now)

    def reconcile_and_apply(self, now: datetime, commands: Commands) -> Report:
        """Run only the steps that carry out commands, and leave pull requests and statuses alone."""
        stops: list[Report] = []
        refs = metrics = None
        try:
            if not commands:
                metrics = self.build_metrics_observer()
                refs = self._list_refs(partial(self._publish_due_stops, now, metrics, stops))
            elif stopped := self._stop_rollouts(now, commands):
                stops, commands = [stopped], {}
                refs = self._list_refs()
                if refs.source_commit not in (stopped.source_commit, self._read_pass_cache().source_commit):
                    # It was planned without the source, whose changes need not wait for a whole interval.
                    due = tuple(replace(workload, look_again=now) for workload in stopped.workloads)
                    stops = [replace(stopped, workloads=due)]
            urgent = reduce(combine_reports, stops) if stops else None
            report = self._apply_to_cluster(self._reconcile(commands, now, refs, urgent, metrics))
        except RolloutError as error:
            note_earlier_changes(error, stops)
            raise
        return add_earlier_writes(urgent, report) if urgent else report

    def publish(self, now: datetime) -> Report:
        """Push the output and its gates, and apply nothing."""
        return self._reconcile({}, now)

    # Urgent passes

    def run_urgent_pass(
        self, now: datetime, commands: Commands, turn: int = 0, *, measures: bool = True
    ) -> Report | None:
        """Publish and apply only the commands or, without any, the aborts and rollbacks that are due.

        The report covers only their workloads. None means that nothing was done: commands need a full pass.
        Unless it `measures`, it leaves out the stops that depend on metrics.
        """
        if not commands:
            self._send_router_policies()
        report = self._run_urgently(now, commands, turn, measures=measures)
        return report and self._with_cluster_failures(report)

    def stop_failing_rollouts(self, now: datetime) -> Report | None:
        """Take only the first step of a pass: publish and apply the stops that are due."""
        stops: list[Report] = []
        self._send_router_policies()
        refs = self.output.refs(self._output_ref, GATE_REF_PATTERN)
        self._publish_due_stops(now, self.build_metrics_observer(), stops, refs)
        return reduce(combine_reports, stops) if stops else None

    def knows_of_rollout(self) -> bool:
        """Return whether any workload has a rollout in the last known commit of the output."""
        output = read_output(self.output, self.known_head or None, self.pipeline.output.root)
        return any(has_rollout(output, *folder) for folder in output.workload_trees)

    def check_output(self) -> None:
        """Raise the error of the output's server, unless it answers within ten seconds."""
        with limit_timeouts(10):
            self.output.refs(self._output_ref)

    def update_gates_of(self, report: Report, withheld: Sequence[RefUpdate], now: datetime) -> Report:
        """Push the gate branches that an urgent pass has withheld, and update their pull requests."""
        pushes = GatePushes()
        pushes.push(self.output, withheld)
        report = pushes.add_to(report)
        if self.pipeline.gate_group:
            return self._sync_gate_groups(report) if report.commits else report
        if self.pipeline.forge is None:
            return report
        keys = (workload.key for workload in report.workloads)
        prefixes = tuple(f"{gate_ref_prefix(key, self.kinds[key.kind].short)}/" for key in keys)
        with self._pull_request_sync(self.pipeline.forge, report, lambda _: report) as pull_requests:
            return pull_requests.update_gates_of(prefixes, now)

    def answer_abort_comments(self, now: datetime) -> Report | None:
        """Carry out comments with an abort or a rollback. Return the last report, with all commits."""
        if self.pipeline.forge is None:
            return None
        refs = self.output.refs(self._output_ref)
        self.output.fetch(refs)
        empty = Report(self.pipeline.name, "", refs.get(self._output_ref), ())
        with self._pull_request_sync(self.pipeline.forge, empty, partial(self._run_alone, now)) as sync:
            sync.answer_aborts(now)
            return sync.executor.report

    def apply_workloads(self, keys: Iterable[WorkloadKey]) -> ApplyResult | None:
        """Apply only these workloads, from the current head."""
        head = self.output.refs(self._output_ref).get(self._output_ref)
        return self._apply(head, [f"{key.namespace}/{key.name}" for key in keys])

    def _stop_rollouts(self, now: datetime, commands: Commands) -> Report | None:
        if not stops_rollouts(commands):
            return None
        return self._run_urgently(self.clock() if self.clock else now, commands)

    def _run_alone(self, now: datetime, commands: Commands) -> Report:
        """Carry out commands, with a full pass only if they need one."""
        return self._stop_rollouts(now, commands) or self._apply_to_cluster(self._reconcile(commands, now))

    def _publish_due_stops(
        self, now: datetime, metrics: MetricsObserver, stops: list[Report], refs: Mapping[str, str]
    ) -> bool:
        """Begin a pass with its stops, and append their reports to `stops`. Return whether there are any."""
        cache = self._read_pass_cache()
        is_same_output = refs.get(self._output_ref) == cache.output_commit
        if is_same_output and (cache.is_quiet_at(now) or not cache.may_have_candidate):
            return False
        urgent = self._prepare_urgent_pass({}, cache, metrics, None)
        # The full pass meets the same refusal, and still applies what users have merged.
        with suppress(*_CANNOT_PUSH):
            for report in self._run_stages(urgent, now, refs):
                if report.commits:
                    stops.append(_only_changes(report))
        return bool(stops)

    def _run_urgently(
        self, now: datetime, commands: Commands, turn: int | None = None, *, measures: bool = True
    ) -> Report | None:
        timeout = min(self.settings.timeout, _COMMAND_QUERY_SECONDS)
        with (
            open_metrics(self.pipeline.metrics, timeout) if commands else nullcontext(self.metrics) as client
        ):
            metrics = replace(self.build_metrics_observer(reads_rivals=not commands), metrics=client)
            urgent = self._prepare_urgent_pass(
                commands, self._read_pass_cache(), metrics, None if commands else turn
            )
            reports = list(self._run_stages(urgent, now, measures=measures))
        return reduce(combine_reports, reports) if reports else None

    def _prepare_urgent_pass(
        self, commands: Commands, cache: PassCache, metrics: MetricsObserver, turn: int | None
    ) -> UrgentPass:
        # Neither earlier environments nor dry runs hold back a stop.
        reconciler = replace(
            self._reconciler(self.output, commands, cache, EarlierEnvironments()),
            server_dry_run=None,
            metrics_observer=metrics,
            prober=self.prober.copy_finished() if self.prober and not commands else None,
        )
        return UrgentPass(reconciler, turn)

    def _run_stages(
        self,
        urgent: UrgentPass,
        now: datetime,
        refs: Mapping[str, str] | None = None,
        *,
        measures: bool = True,
    ) -> Iterator[Report]:
        """Yield the report of each push, which reaches the cluster before the next query is awaited."""
        cache = urgent.reconciler.pass_cache
        if report := urgent.publish_stops(now, refs):
            yield self._deliver_stop(report, cache)
        if measures and (report or not urgent.reconciler.commands):
            for report in urgent.publish_measured(now):
                yield self._deliver_stop(report, cache)

    def _deliver_stop(self, report: Report, cache: PassCache) -> Report:
        """Apply the folders that an urgent pass has changed, or ask the sync tool to."""
        folders = [f"{workload.key.namespace}/{workload.key.name}" for workload in report.workloads]
        folders += [
            folder for folder in self._changed_folders(report, "") if folder.endswith((OTHERS, SERVICES))
        ]
        if self.sync_requests is not None and report.commits:
            # A merged gate may have changed the folders before this pass did.
            changed = self._changed_folders(report, cache.output_commit)
            self.sync_requests.request(
                [path for path in changed if {path, path.rpartition("/")[0]} & {*folders}]
            )
        return self._apply_to_cluster(report, folders)

    # The steps of a pass

    def _send_router_policies(self) -> None:
        """Send the published policies to the routers, and keep their answers for the planner."""
        if self.cluster_observer is not None and self.routers is not None:
            sender = PolicySender(self.output, self.pipeline.output, self.cluster_observer.pods, self.routers)
            self.cluster_observer.routers = sender.acknowledgements()

    def _reconcile(
        self,
        commands: Commands,
        now: datetime,
        refs: RemoteRefs | None = None,
        urgent: Report | None = None,
        metrics: MetricsObserver | None = None,
    ) -> Report:
        """Plan every workload, and push the output branch and the gate branches."""
        refs = refs or self._list_refs()
        cache = self._prepare_pass(refs, commands, now)
        # A router that holds a newer policy than ours needs a new plan, even if nothing changed in Git.
        router_is_ahead = self.cluster_observer is not None and any(
            answer.has_conflict for answer in self.cluster_observer.routers.values()
        )
        if self.prober is not None:
            self.prober.find_proxy = partial(open_pod_proxy, self.pipeline.cluster)
        try:
            had_outage = self.outages.read() is not None
            reconciler = self._reconciler(
                self.output,
                commands,
                cache.with_commits_only if router_is_ahead or had_outage else cache,
                self.earlier_environments,
            )
            metrics = metrics or reconciler.metrics_observer
            reconciler = replace(
                reconciler, urgent_report=urgent, prober=self.prober, metrics_observer=metrics
            )
            report = reconciler.reconcile(now, refs)
            if had_outage:
                self.outages.clear()
            if self.sync_requests is not None:
                self.sync_requests.request(self._changed_folders(report, cache.output_commit))
            if self.pipeline.gate_group and not report.idle:
                report = self._sync_gate_groups(report)
        except _CANNOT_PUSH:
            # We cannot push, but what users have merged must still reach the cluster: it may be a rollback.
            self._apply(self.output.refs(self._output_ref).get(self._output_ref))
            raise
        if not report.idle:
            # The workloads of the urgent pass have not seen the source yet, so the next pass must run.
            is_complete = urgent is None or not urgent.workloads
            self._save_pass_cache(report if is_complete else replace(report, refs_fingerprint=""), cache, now)
        return report

    def _sync_gate_groups(self, report: Report) -> Report:
        groups = self.gate_groups
        updates = report.gate_branch_updates + groups.sync_branches()
        return groups.pushes.add_to(replace(report, gate_branch_updates=updates))

    def _prepare_pass(self, refs: RemoteRefs, commands: Commands, now: datetime) -> PassCache:
        """Return the pass cache, after refreshing the schemas if a spec may be waiting for a newer one."""
        cache = self._read_pass_cache()
        is_timer_due = cache.wake_at is not None and cache.wake_at <= now
        if commands or cache.refused or is_timer_due or refs.source_commit != cache.source_commit:
            return self._refresh_schemas_and_cache(cache, commands)
        return cache

    def _read_pass_cache(self) -> PassCache:
        return read_pass_cache(self.pass_cache_file, self.settings_fingerprint)

    def _refresh_schemas_and_cache(self, before: PassCache, commands: Commands) -> PassCache:
        """Refresh the schemas, and return the pass cache that is valid under them."""
        fingerprint = self.settings_fingerprint
        # An abort does not wait for the CRDs if the last pass has read them.
        if not (is_urgent(commands) and before.written_at):
            self.refresh_schemas()
        after = before if self.settings_fingerprint == fingerprint else self._read_pass_cache()
        return after if after.written_at else before.with_commits_only

    def _changed_folders(self, report: Report, seen: str | None) -> list[str]:
        """Return the folders to sync that have changed since the commit `seen`, or else in this pass."""
        head, root = report.output_commit, self.pipeline.output.root
        if seen != head and not (seen and self.output.has(seen)):
            seen = next(iter(self.output.info(report.commits[0]).parents), None) if report.commits else head
        if seen == head:
            return []
        return changed_sync_folders(
            read_output(self.output, seen, root), read_output(self.output, head, root)
        )

    def _apply_to_cluster(self, report: Report, only: Collection[str] | None = None) -> Report:
        result = self._apply(report.output_commit, only)
        return _with_warnings(replace(report, apply_result=result), result.warnings if result else ())

    def _sync_gate_pull_requests(self, report: Report, now: datetime) -> Report:
        """Carry out commands from comments, then open, update and close the gates' pull requests."""
        if self.pipeline.forge is None:
            return report
        report_progress("updating pull requests")
        with self._pull_request_sync(
            self.pipeline.forge, report, partial(self.reconcile_and_apply, now)
        ) as pull_requests:
            return pull_requests.sync(now)

    def _publish_status(self, report: Report, now: datetime) -> Report:
        """Write each rollout's status to its RevisionRollout in the cluster."""
        mirror = self._status_mirror(report.output_commit, partial(self.status, now))
        return report if mirror is None else _with_warnings(report, mirror.update_after_pass(report, now))

    def _comment_on_source_pull_requests(self, report: Report, now: datetime) -> Report:
        if self.pipeline.previews is None or not report.source_commit:
            return report
        from gitops_rollout.service.pipeline.forge_wiring import open_previews  # noqa: PLC0415

        with open_previews(
            self, self.pipeline.previews, partial(self.preview_commit, now), report.output_commit
        ) as previews:
            return _with_warnings(report, previews.publish(report))

    def _with_token_expiries(self, report: Report, now: datetime) -> Report:
        expiries = read_token_expiries(self.pipeline, self.connect_output_forge)
        return _with_warnings(replace(report, token_expiries=expiries), warn_of_expiries(expiries, now))

    def _with_old_owners(self, report: Report, now: datetime) -> Report:
        file = CacheFile(self.pass_cache_file.with_name("owners.json"), OwnerFindings)
        findings = file.load() or OwnerFindings()
        is_due = findings.valid_until is None or findings.valid_until <= now
        if is_due and (fresh := self.check_old_owners(report, now)):
            findings = fresh
            file.save(findings)
        return _with_warnings(report, findings.warnings)

    def check_old_owners(self, report: Report, now: datetime) -> OwnerFindings | None:
        """Return None if a repository or a cluster cannot be read."""
        observer = self.cluster_observer
        source = report.source_commit
        if observer is None or observer.failures or not (source and self.source.has(source)):
            return None
        if not (report.output_commit and self.output.has(report.output_commit)):
            return None
        output = read_output(self.output, report.output_commit, self.pipeline.output.root)
        record = read_record(self.source, source) or RetirementRecord()
        return OldOwnerCheck(self.pipeline, observer, output, self.kinds, record).run(now)

    # Errors of a pass. If the pass carries out commands, its error goes only to the user who gave them.

    @contextmanager
    def _recording_errors(self, commands: Commands, now: datetime) -> Iterator[None]:
        """Store the error that ends a pass, so that `status` can show it."""
        try:
            yield
        except RolloutError as error:
            if not commands:
                self._failure_record.record_error(error, now)
            raise

    @contextmanager
    def _answering_comments_on_error(self, commands: Commands, now: datetime) -> Iterator[None]:
        """Answer waiting `/rollout` comments although the pass failed, so that no abort goes unanswered."""
        try:
            yield
        except (RolloutError, OSError) as error:
            if self.pipeline.forge is not None and not commands:
                empty = Report(self.pipeline.name, "", None, ())
                execute = partial(self._run_alone, now)
                with self._pull_request_sync(self.pipeline.forge, empty, execute) as pull_requests:
                    pull_requests.answer_after_failure(error, now)
            raise

    @contextmanager
    def _watching_on_error(self, commands: Commands, now: datetime) -> Iterator[None]:
        try:
            yield
        except OUTPUT_ERRORS as error:
            if not commands:
                self.watch_report = self.keep_watching(error, self.clock() if self.clock else now)
            raise

    # Read-only views

    def preview(self, now: datetime, commands: Commands | None = None) -> Report:
        """Report what the next pass would do, for unchanged workloads too."""
        cache = self._refresh_schemas_and_cache(self._read_pass_cache(), commands or {})
        report = self._dry_run(cache.with_commits_only, commands).reconcile(now)
        return report if commands else self._with_settings_problems(report)

    def status(self, now: datetime) -> Report:
        """Report like `preview`, but name only the gates that are open now."""
        return self._with_open_gates(self.preview(now))

    def workload_status(self, now: datetime, *keys: WorkloadKey) -> Report:
        """Report like `status`, but of the workloads at rest only these, or else those with a gate."""
        cache = self._refresh_schemas_and_cache(self._read_pass_cache(), {})
        cache = replace(cache.with_commits_only, load_workload_fingerprints=cache.load_workload_fingerprints)
        report = replace(self._dry_run(cache), shown=keys).reconcile(now)
        return self._with_open_gates(self._with_settings_problems(report))

    def standby_status(self, now: datetime) -> Report:
        """Report like `status`, but skip unchanged work as a pass does.

        This is for a standby replica of the service, which leaves the passes to another.
        """
        refs = self._list_refs()
        cache = self._prepare_pass(refs, {}, now)
        report = self._dry_run(cache).reconcile(now, refs)
        # A result with unpublished commits is not cached: they exist only in this clone.
        if report.had_nothing_to_push and not report.idle:
            self._save_pass_cache(report, cache, now)
        return self._with_settings_problems(report if report.idle else self._with_open_gates(report))

    def preview_commit(self, now: datetime, commit: str) -> Report:
        """Report what the next pass would do if the source were at `commit`, which need not be pushed."""
        cache = self._read_pass_cache()
        reconciler = self._dry_run(
            PassCache(
                load_workload_fingerprints=cache.load_workload_fingerprints,
                source_commit=cache.source_commit,
                output_commit=cache.output_commit,
            )
        )
        source = PinnedRepository(self.source, self._source_ref, commit)
        # The commit may come from a fork, so its objects are not sent to the API server.
        return replace(reconciler, source=source, server_dry_run=None).reconcile(now)

    def refs_fingerprint(self) -> str:
        """Return a fingerprint of the refs of both repositories, as in `Report.refs_fingerprint`."""
        return self._list_refs().fingerprint

    def with_sync_status(self, report: Report, count_at: datetime | None = None) -> Report:
        """Add each workload's sync status in the cluster to a report, if the pipeline names a cluster.

        With `count_at`, the current time, also count the routable replicas, which lists and probes pods.
        """
        if self.cluster_observer is None:
            return report
        head = report.output_commit
        if report.watched_commit_at is None:
            refs = self.output.refs(self._output_ref)
            self.output.fetch(refs)
            head = refs.get(self._output_ref)
        if head is None:
            return report
        report_progress("reading the cluster")
        root = self.pipeline.output.root
        live = LiveStatus(self.output, root, head, self.kinds, self.cluster_observer, self.committer)
        report = live.with_sync_status(report)
        return report if count_at is None else live.with_replica_counts(report, count_at)

    def derive_policies(
        self, keys: Collection[WorkloadKey] | None = None
    ) -> Iterator[tuple[WorkloadKey, MergedPolicy]]:
        """Yield the policy for the next revision of these workloads, or of all, in the order of the keys."""
        refs = self.source.refs(self._source_ref) if keys is None or keys else {}
        self.source.fetch(refs)
        if not refs:
            return
        source = self.reader.read(refs[self._source_ref])
        for key in sorted(source.specs.keys() if keys is None else source.specs.keys() & keys):
            yield key, source.policy(key, self.pipeline.default_policy)

    def probe(self, report: Report) -> Report:
        """Add the failures that read-only checks of the forge and the cluster find to a previewed report."""
        if self.pipeline.forge is not None:
            connect = partial(self.connect_output_forge, self.pipeline.forge)
            report = _with_warnings(report, check_forge(connect, report, grouped=self.pipeline.gate_group))
        # A cluster that has just failed to answer is not waited for a second time.
        if self.pipeline.apply and not (self.cluster_observer and self.cluster_observer.failures):
            restriction = restriction_of(self.pipeline)
            unfinished = check_unfinished(
                self.output, self._absolute_output, self.connect_applier, restriction
            )
            report = replace(report, apply_result=unfinished)
        return replace(report, failures=failures_of(self._with_cluster_failures(report)))

    def diagnose(self, report: Report, now: datetime) -> Report:
        """Add the failures that `probe` finds, and those that the last pass stored in this cache."""
        report = _with_warnings(report, (self.check_old_owners(report, now) or OwnerFindings()).warnings)
        report = _with_warnings(report, self._list_settings_drift(report.source_commit))
        return with_recorded_failures(self.probe(report), self._failure_record.read(now))

    def _list_settings_drift(self, commit: str | None) -> list[Problem]:
        observer = self.cluster_observer
        with suppress(RolloutError):  # the report names an unreachable cluster already
            if commit and observer and not observer.is_unreachable:
                return list(warn_of_settings_drift(observer.cluster, self.source, commit))
        return []

    # Shared by the steps and the views

    @property
    def _source_ref(self) -> str:
        return f"refs/heads/{self.pipeline.source.branch}"

    @property
    def _output_ref(self) -> str:
        return f"refs/heads/{self.pipeline.output.branch}"

    @property
    def earlier_environments(self) -> EarlierEnvironments:
        """A new reader of the pipelines in `after`, which reads each of them once."""
        read_status = partial(_read_environment, self.settings)
        records = RecordReader(self, self._other_clones)
        return EarlierEnvironments(
            self.pipeline.after,
            read_status,
            pipeline=self.pipeline.name,
            after=self.settings.after,
            read_record=records.read,
            read_heads=records.read_heads,
        )

    def _pull_request_sync(
        self, settings: ForgeSettings, report: Report, execute: Callable[[Commands], Report]
    ) -> AbstractContextManager[PullRequestSync]:
        from gitops_rollout.service.pipeline.forge_wiring import open_pull_requests  # noqa: PLC0415

        return open_pull_requests(self, settings, report, execute)

    def _list_refs(self, before_source: Callable[[Mapping[str, str]], bool] | None = None) -> RemoteRefs:
        return self._reconciler(self.output, {}, PassCache(), self.earlier_environments).list_refs(
            before_source
        )

    def _with_settings_problems(self, report: Report) -> Report:
        problems = (*report.problems, *(self.schemas.problems if self.schemas else ()))
        report = _with_warnings(replace(report, problems=problems), self.pipeline.origin.warnings)
        return self._with_unowned_roots(report)

    def _with_unowned_roots(self, report: Report) -> Report:
        cache_path = self.pass_cache_file.with_name("roots.json")
        roots = UnownedRoots(self.settings, self.pipeline, self.output, self.committer, cache_path)
        return _with_warnings(report, roots.list_warnings(report.output_commit))

    def _dry_run(self, cache: PassCache, commands: Commands | None = None) -> Reconciler:
        return self._reconciler(
            DryRunRepository(self.output), commands or {}, cache, self.earlier_environments
        )

    def _apply(self, head: str | None, only: Collection[str] | None = None) -> ApplyResult | None:
        if not self.pipeline.apply or head is None:
            return None
        report_progress("applying to the cluster")
        restriction = restriction_of(self.pipeline)
        return apply_output_branch(
            self.output, self._absolute_output, head, self.connect_applier, restriction, only=only
        )

    def _save_pass_cache(self, report: Report, previous: PassCache, now: datetime) -> None:
        # Store the refs that the pass read, never newer ones: a later push has not been planned yet.
        # An emergency stop may mark a candidate at any time.
        has_candidate = any(workload.state and workload.state.candidate for workload in report.workloads)
        is_cacheable = report.is_cacheable and not (self.pipeline.observes and has_candidate)
        refs_fingerprint = report.refs_fingerprint if is_cacheable else ""
        # If the source was unreadable, the commit that was processed before is still the latest.
        source = report.source_commit or previous.source_commit
        cache = PassCache(
            refs_fingerprint,
            now,
            report.wake_at,
            report.refused,
            source_commit=source,
            output_commit=report.output_commit or "",
            may_have_candidate=has_candidate or any(each.state is None for each in report.workloads),
        )
        write_pass_cache(self.pass_cache_file, self.settings_fingerprint, cache, report.skippable_workloads)

    def _with_cluster_failures(self, report: Report) -> Report:
        return (
            replace(report, failures=(*report.failures, *self.cluster_observer.failures))
            if self.cluster_observer
            else report
        )

    def _with_open_gates(self, report: Report) -> Report:
        """Remove the gates that the dry run would open from a report, and link the open ones."""
        refs = self.output.refs(GATE_REF_PATTERN)
        self.output.fetch(refs)
        branches = frozenset(ref.removeprefix("refs/heads/") for ref in without_drafts(self.output, refs))
        report = with_open_gates_only(report, branches)
        return report if self.pipeline.forge is None else self._with_links(report, self.pipeline.forge)

    def _with_links(self, report: Report, settings: ForgeSettings) -> Report:
        """Link the open gates. Only a machine without the service's cache has to ask the forge."""
        cache = self.forge_cache
        if {workload.gate_branch for workload in report.workloads} - {"", *cache.urls_by_branch}:
            timeout = min(self.settings.timeout, _COMMAND_QUERY_SECONDS)
            # The branch's name stands in for a link, and a pass reports the forge's failure.
            with (
                suppress(RolloutError),
                closing(connect_forge(settings, self.pipeline.output.branch, timeout)) as forge,
            ):
                for request in forge.latest():
                    if request.state is PullRequestState.OPEN:
                        cache.urls_by_branch[request.branch] = request.url
        return cache.add_links(report)


@contextmanager
def open_pipeline(settings: Settings, pipeline: Pipeline, *, plans: bool = True) -> Iterator[PipelineRunner]:
    """Open a pipeline's repositories and clients for the duration of the block.

    Raises BadSettings if source and output are the same branch, however its repository is spelled.
    """
    source, output = pipeline.source, pipeline.output
    urls = resolve_repository_url(output.url), resolve_repository_url(source.url)
    if output.branch == source.branch and same_repository(*urls):
        raise BadSettings(
            "output.branch: source and output are the same branch; name another branch for the output"
        )
    with PipelineRunner.open(settings, pipeline, plans=plans) as runner, closing(runner._other_clones):
        yield runner


def _only_changes(urgent: Report) -> Report:
    """Drop the workloads for which an urgent pass committed nothing."""
    return replace(
        urgent, workloads=tuple(workload for workload in urgent.workloads if workload.change_summary)
    )


def _with_warnings(report: Report, warnings: Iterable[Problem]) -> Report:
    return replace(report, warnings=(*report.warnings, *warnings))


def _read_environment(settings: Settings, name: str, commit: str, now: datetime) -> Environment:
    """Read the status of an earlier pipeline, and whether its source contains `commit`."""
    (pipeline,) = (pipeline for pipeline in settings.pipelines if pipeline.name == name)
    with open_pipeline(settings, pipeline) as runner:
        report = runner.status(now)
        if report.source_error:
            raise RemoteUnavailable(report.source_error)
        has_commit = runner.source.has(commit) and runner.source.is_ancestor(commit, report.source_commit)
        source = runner.read_source_after(report.output_commit, report.source_commit)
        return Environment(report, has_commit, source)

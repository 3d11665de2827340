"""Reconcile the output branch with the source: read both, plan every workload, then publish.

The reconciler keeps no state between calls. It reads every input from the two repositories, and each of its
effects is safe to repeat, so the next pass finishes whatever an error or a crash left undone.

Terms:
- A pass is one run of `Reconciler.reconcile`. An "attempt" here is one try at it, repeated if the push loses
  a race. The next attempt keeps the staged changes of the workloads that the winner left alone.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache, partial
from typing import TYPE_CHECKING

from gitops_rollout.api.errors import (
    BranchProtected,
    CredentialsRefused,
    PushRejected,
    Refused,
    RemoteUnavailable,
    RepositoryUnfit,
    UnknownWorkload,
)
from gitops_rollout.api.hold import Hold
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.sync_tools.sync_cluster import find_sync_tools
from gitops_rollout.infra.net.progress import report_progress
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.commit_message import command_trailers
from gitops_rollout.output.config_map_mode import mode_trailers, with_recorded_mode
from gitops_rollout.output.gates.branches import GateOwner, read_open_gates
from gitops_rollout.output.listing import Output, read_output
from gitops_rollout.output.manifests import WORKLOAD_SUBFOLDERS
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.gate import gate_ref_prefix
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.reconcile.attribution import author_trailers
from gitops_rollout.reconcile.chart_record import read_chart_record, with_recorded_charts
from gitops_rollout.reconcile.concurrency import WorkloadDecision, decide_within_limit
from gitops_rollout.reconcile.decisions import PassDecisions
from gitops_rollout.reconcile.desired_state import build_desired_state
from gitops_rollout.reconcile.dropped_folders import without_dropped_folders
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.guards.outage import Outage
from gitops_rollout.reconcile.guards.stop_marks import describe_order
from gitops_rollout.reconcile.lost_branch import (
    mark_as_published,
    marker_refs,
    refuse_if_branch_lost,
    refuse_if_marked,
)
from gitops_rollout.reconcile.lost_state import OUTPUT_HELD, hold_new_output, withheld_files
from gitops_rollout.reconcile.objects.attached_policies import PolicyExtender, with_policy_folders
from gitops_rollout.reconcile.objects.autoscalers import AutoscalerRewriter
from gitops_rollout.reconcile.objects.former_products import keep_former_products
from gitops_rollout.reconcile.objects.frozen_servers import hold_frozen_servers
from gitops_rollout.reconcile.objects.new_kinds import protect_new_workloads
from gitops_rollout.reconcile.objects.open_variables import VariableGuard
from gitops_rollout.reconcile.objects.passthrough import (
    PassOutcome,
    object_path,
    passthrough_files,
    read_passthrough,
    read_published_forms,
    unchanged_passthrough,
)
from gitops_rollout.reconcile.objects.plain_name_cache import PlainNameCache
from gitops_rollout.reconcile.objects.rendered_origins import hold_rendered_origins
from gitops_rollout.reconcile.objects.routes_and_folders import (
    folders_after_pass,
    plan_user_routes,
)
from gitops_rollout.reconcile.objects.running_templates import keep_running_templates
from gitops_rollout.reconcile.objects.service_move import ServiceMover
from gitops_rollout.reconcile.objects.service_publishing import ServiceRewriter
from gitops_rollout.reconcile.objects.still_needed import warn_of_missing_objects
from gitops_rollout.reconcile.objects.unknown_kinds import find_unknown_workloads, hold_unknown_workloads
from gitops_rollout.reconcile.pass_cache import PassCache
from gitops_rollout.reconcile.publisher import (
    GATE_REF_PATTERN,
    Publisher,
    gate_refs_by_workload,
)
from gitops_rollout.reconcile.removal_guard import guard_removals, hold_objects
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.reuse import AtRest, DecisionReuse
from gitops_rollout.reconcile.snapshot import (
    RemoteRefs,
    Snapshot,
    history_rewritten_warning,
    list_workloads,
    unknown_kind_problem,
)
from gitops_rollout.reconcile.upstream.server_dry_run import ServerDryRun
from gitops_rollout.reconcile.upstream.unread_crd import without_excused
from gitops_rollout.reconcile.waiting_rollouts import ReportStore, WaitingRollout, WaitingRollouts
from gitops_rollout.reconcile.workload_planner import WorkloadPlanner
from gitops_rollout.source.change_search import ChangeSearch
from gitops_rollout.source.parsed_source import Source, unreachable_source
from gitops_rollout.source.reader import SourceReader
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref

if TYPE_CHECKING:
    from gitops_rollout.checks.probe.prober import Prober

MAX_PUSH_ATTEMPTS = 5
"""Number of attempts per pass when somebody else pushes to the output branch first."""


def retry_lost_races[Result](attempt: Callable[[], Result]) -> Result:
    """Repeat an attempt while a concurrent push wins. Raises BranchProtected or PushRejected in the end."""
    last_error: PushRejected | BranchProtected | None = None
    for _ in range(MAX_PUSH_ATTEMPTS):
        try:
            return attempt()
        except PushRejected as error:
            last_error = error
        except BranchProtected as error:
            # A server-side hook may decline a push that lost a race. Only a second refusal proves that the
            # branch is protected.
            if isinstance(last_error, BranchProtected):
                raise
            last_error = error
    raise last_error or PushRejected("another writer pushed first on every attempt; try again")


@dataclass(frozen=True)
class Reconciler:
    """Move the output branch one step closer to what the source and the merged gates ask for."""

    pipeline: Pipeline
    source: Repository
    output: Repository
    kinds: Mapping[str, Kind]
    read_source: Callable[[str], Source]
    committer: str
    """The committer identity of this service, as `Name <email>`."""
    commands: Mapping[WorkloadKey, Command] = field(default_factory=dict)
    """The users' commands, such as abort, to carry out in this pass."""
    pass_cache: PassCache = field(default_factory=PassCache)
    metrics_observer: MetricsObserver = field(default_factory=MetricsObserver)
    """Evaluates the metric checks of workloads that are soaking."""
    earlier_environments: EarlierEnvironments = field(default_factory=EarlierEnvironments)
    """Holds a revision back until the pipelines named in `after` have it stable."""
    cluster_observer: ClusterObserver | None = None
    report_store: ReportStore | None = None
    """Holds the reports of waiting rollouts. Without it, every rollout in progress is planned."""
    server_dry_run: ServerDryRun | None = None
    """Holds back the steps that the API server refuses."""
    unread_crds: Collection[str] = ()
    """The kinds that are validated against the bundled schema because the cluster's CRD is unknown."""
    urgent_report: Report | None = None
    """The result of an urgent pass just before. Its workloads have had their step, and are only reported."""
    prober: Prober | None = None
    """Runs the probes that are due. Without it, none is started and none is collected."""
    reader: SourceReader | None = None
    """The reader behind `read_source`. Without it, a folder that has lost its last reference is built."""
    shown: Collection[WorkloadKey] | None = None
    """The workloads that a dry run is for. If it is empty, that is all workloads with a gate."""
    outage: Outage | None = None
    """The findings of the passes that could not use the output branch."""

    def reconcile(self, now: datetime, listed_refs: RemoteRefs | None = None) -> Report:
        """Reconcile once, and start again from the new heads if a concurrent push wins.

        `listed_refs` saves the first `list_refs`, if the caller has just made it.

        Raises BranchProtected if the server accepts no push, PushRejected if every attempt lost the race, and
        Refused if a command cannot be carried out.
        """
        reuse = self._new_reuse()

        def attempt_unless_idle() -> Report:
            nonlocal listed_refs
            remote_refs = listed_refs or self.list_refs()
            listed_refs = None
            if reuse.is_idle(remote_refs, now):
                return self._idle_report(remote_refs)
            repeated = reuse.find_pass(remote_refs, self._new_waiting(remote_refs, now))
            return repeated or self.attempt(remote_refs, now, reuse)

        return retry_lost_races(attempt_unless_idle)

    def _new_reuse(self) -> DecisionReuse:
        return DecisionReuse(self.pipeline, self.pass_cache, self.commands, self.urgent_report, self.shown)

    def _new_waiting(self, refs: RemoteRefs, now: datetime) -> WaitingRollouts:
        others = partial(self.earlier_environments.read_version, refs)
        return WaitingRollouts(
            self.report_store,
            self.pipeline,
            self.cluster_observer,
            self.commands,
            now,
            self.metrics_observer,
            others,
        )

    def list_refs(self, before_source: Callable[[Mapping[str, str]], bool] | None = None) -> RemoteRefs:
        """List the refs of both remotes. An idle pass makes no other request.

        `before_source` gets the output's refs without waiting for the source, and returns whether it pushed.
        """
        ref = f"refs/heads/{self.pipeline.source.branch}"
        branch = f"refs/heads/{self.pipeline.output.branch}"
        marker_names = marker_refs(self.pipeline.output)
        # Query the two servers concurrently.
        with ThreadPoolExecutor(1) as pool:
            source_query = pool.submit(self.source.refs, ref)
            listed = self.output.refs(branch, GATE_REF_PATTERN, *marker_names)
            if before_source is not None and before_source(listed):
                listed = self.output.refs(branch, GATE_REF_PATTERN, *marker_names)
            refs = {name: commit for name, commit in listed.items() if name not in marker_names}
            try:
                source_refs = source_query.result()
            except (RemoteUnavailable, CredentialsRefused, RepositoryUnfit) as error:
                return self._without_source(refs, branch, f"the source cannot be read: {error}")
        if ref not in source_refs:
            return self._without_source(
                refs, branch, f"the source has no branch {self.pipeline.source.branch}"
            )
        markers = tuple(name for name in marker_names if name in listed)
        return RemoteRefs(source_refs, source_refs[ref], refs, branch, markers=markers)

    def _fetch_source(self, remote_refs: RemoteRefs) -> RemoteRefs:
        """Fetch the source. If that fails, go on without it, so that an abort still works."""
        try:
            if not remote_refs.source_error:
                self.source.fetch(remote_refs.source_refs)
        except (RemoteUnavailable, CredentialsRefused, RepositoryUnfit) as error:
            return self._without_source(
                remote_refs.output_refs, remote_refs.output_ref, f"the source cannot be read: {error}"
            )
        return remote_refs

    @staticmethod
    def _without_source(refs: Mapping[str, str], branch: str, why: str) -> RemoteRefs:
        """Return refs without a source, so that aborts still work. Refused if nothing is published yet."""
        if branch not in refs:
            raise Refused(f"{why}, and nothing is published yet: push one, or name another")
        return RemoteRefs({}, "", refs, branch, why)

    def attempt(self, remote_refs: RemoteRefs, now: datetime, reuse: DecisionReuse | None = None) -> Report:
        """Make one attempt to read, plan and publish."""
        reuse = reuse or self._new_reuse()

        # Read every input of the planner.
        report_progress("fetching the source")
        remote_refs = self._fetch_source(remote_refs)
        snapshot = self.read_snapshot(remote_refs, reuse.last_snapshot)
        if self.cluster_observer is None:
            refuse_if_marked(snapshot, remote_refs.markers)
        for key in self.commands.keys() - snapshot.workload_kinds.keys():
            if key in snapshot.unknown_workloads:
                raise Refused(unknown_kind_problem(snapshot.output, key.namespace, key.name).message)
            raise UnknownWorkload(
                [workload_ref(known) for known in snapshot.workload_kinds if known.name == key.name]
            )

        # Plan. Each workload's files go straight into the object store, which keeps memory use flat. They
        # stay invisible until the push.
        publisher = Publisher(
            self.output, self.source, self.pipeline, self.committer, remote_refs.output_head, self.commands
        )
        decisions = PassDecisions(shown=self.shown)
        waiting = self._new_waiting(remote_refs, now)
        reusable = reuse.find(snapshot, waiting)
        unchanged = {
            str(key): found.fingerprint for key, found in reusable.items() if isinstance(found, AtRest)
        }
        decide = partial(self._decide, snapshot, reusable, waiting)
        in_order = decide_within_limit(
            snapshot, unchanged, self.pipeline.max_concurrent, decide, now, cluster=self.cluster_observer
        )
        for done, (location, decision) in enumerate(in_order, 1):
            report_progress(f"planning workload {done} of {len(snapshot.workload_kinds) - len(unchanged)}")
            decisions.add(snapshot, publisher, location, decision)
        if held := hold_new_output(snapshot, decisions, self.kinds, self.cluster_observer, self.source):
            problems = (*snapshot.problems, *snapshot.source.problems, OUTPUT_HELD)
            return Report(
                self.pipeline.name,
                snapshot.source.commit,
                remote_refs.output_head,
                held,
                problems,
                snapshot.warnings,
            )

        # Publish the commits first, then open gates on top of them.
        files, warnings = self.passthrough_changes(snapshot, decisions, unchanged, now)
        origin = publisher.origin(snapshot.source)
        trailers = (*mode_trailers(snapshot.desired_state.pipeline), *self.command_trailers(decisions))
        changed = (staged.report for staged in decisions.staged if staged.main_changes)
        trailers += tuple(author_trailers(snapshot.change_search, changed))
        origin = replace(origin, command_trailers=trailers)
        report_progress("writing commits and gates")
        reuse.record_attempt(snapshot, decisions)
        published = publisher.publish(decisions.staged, files, origin, now)
        if self._needs_marker(remote_refs) and (published.commits or not snapshot.is_new_output):
            warnings += mark_as_published(self.output, self.pipeline.output)
        gate_reports, changed_gates = publisher.sync_gate_branches(
            published, decisions.staged, snapshot.gate_refs
        )
        changed_gates += publisher.delete_gate_branches(self._orphaned_gates(snapshot))
        gate_refs = publisher.intended_gate_refs(remote_refs.output_refs)
        waiting.remember(decisions.unchanged_rollouts(gate_reports), replace(snapshot, gate_refs=gate_refs))
        reports = [*decisions.unplanned_reports, *decisions.reused_reports, *gate_reports]
        pass_report = Report(
            self.pipeline.name,
            snapshot.source.commit,
            published.head,
            tuple(sorted(reports, key=lambda report: report.key)),
            (
                *snapshot.problems,
                *without_excused(snapshot.source.problems, snapshot.source.refused, reports),
            ),
            (*snapshot.warnings, *warnings, *decisions.warnings),
            published.commits,
            changed_gates,
            unchanged
            | {
                str(report.key): snapshot.fingerprint_of(report.key)
                for report in gate_reports
                if report.is_skippable
            },
            refs_fingerprint="" if decisions.awaits_sync else remote_refs.fingerprint,
            source_error=remote_refs.source_error,
            failures=tuple(self.metrics_observer.failures),
        )
        pass_report = publisher.gate_pushes.add_to(pass_report)
        reuse.record_pass(snapshot, waiting, pass_report)
        return pass_report

    def _needs_marker(self, remote_refs: RemoteRefs) -> bool:
        """With a cluster, a lost output is rebuilt. A command does not wait for a further push."""
        return not (self.cluster_observer or self.commands or remote_refs.markers or remote_refs.source_error)

    def command_trailers(self, decisions: PassDecisions) -> Iterator[str]:
        """Record each command. A rollback is recorded with its target's id, however it was named."""
        states = decisions.states
        for key, command in sorted(self.commands.items()):
            state, revision = states.get(key), command.revision
            if command.kind is CommandKind.ROLLBACK and state is not None:
                # `held` is the revision with which the command overrides the source. Without it, the target
                # is the revision now being rolled out (`offered`), else the one named, else stable.
                revision = state.held.revision if state.held else state.offered or revision or state.stable
            yield from command_trailers(key, replace(command, revision=revision))
        for report in (staged.report for staged in decisions.staged):
            if report.stop and report.stop.why == "aborted" and report.key not in self.commands:
                abort = Command(CommandKind.ABORT, reason=describe_order(report.stop))
                yield from command_trailers(report.key, abort)

    def read_snapshot(self, remote_refs: RemoteRefs, before: Snapshot | None = None) -> Snapshot:
        """Fetch and read both repositories at these refs. `before` is the snapshot of the last attempt."""
        report_progress("fetching the output branch")
        self.output.fetch(remote_refs.output_refs)
        # If a branch that an earlier pass saw has vanished, it is restored from the clone.
        clone_has_old_head = bool(self.pass_cache.output_commit) and self.output.has(
            self.pass_cache.output_commit
        )
        if remote_refs.output_head is None and not clone_has_old_head:
            owner = GateOwner(self.committer, self.pipeline.output.branch_and_root)
            refuse_if_branch_lost(self.output, owner, remote_refs.output_refs, self.pipeline.name)
        output = read_output(self.output, remote_refs.output_head, self.pipeline.output.root)
        source, dropped_folders = self._read_source(remote_refs, output, before)
        keys, problems = list_workloads(self.kinds, source, output)
        published_workloads = [key for key in keys if output.tree(key) is not None]
        # A workload without a folder is new, or its folder was deleted. The branch's history tells which.
        removed: Mapping[str, str] = {}
        if remote_refs.output_head is not None and len(published_workloads) < len(keys):
            removed = self.output.removed_on_first_parent(remote_refs.output_head, output.root, NAME)
        keeps_passthrough = self._ignores_passthrough or source.repository_error
        passthrough = unchanged_passthrough(output) if keeps_passthrough else read_passthrough(source, output)
        charts = read_chart_record(output).updated(source, output)
        passthrough = hold_rendered_origins(passthrough, source, charts)
        passthrough = replace(passthrough, dropped_folders=dropped_folders, chart_record=charts)
        unknown = tuple(find_unknown_workloads(output, keys)) if problems else ()
        passthrough = protect_new_workloads(hold_unknown_workloads(passthrough, output, unknown), keys)
        desired_state = build_desired_state(
            source,
            with_recorded_mode(self.pipeline, output),
            published_workloads,
            passthrough.stays_by_item(),
        )
        rewrites, rewound_head = self._detect_rewrites(remote_refs)
        gates = gate_refs_by_workload(remote_refs.output_refs, without_groups=self.pipeline.gate_group)
        own_commits = OwnCommits(self.output, output.root, self.committer, remote_refs.output_head)
        # After a force push, or without a cache to detect one, the cluster may hold changes that the branch
        # has lost. Its sequence numbers are then read, so that they are not used again.
        may_be_behind = bool(rewrites) or not self.pass_cache.output_commit
        read_live_seq = (
            self.cluster_observer.highest_change_number
            if self.cluster_observer is not None and may_be_behind
            else None
        )
        plain_names = None if rewrites else self._plain_name_cache(output, own_commits)
        inputs = (desired_state, problems, rewrites, rewound_head, read_live_seq, plain_names)
        snapshot = Snapshot(
            source,
            output,
            own_commits,
            gates,
            keys,
            removed,
            passthrough,
            *inputs,
            unknown_workloads=unknown,
            lint_cache=self.reader.parser.cache if self.reader else None,
        )
        if observer := self.cluster_observer:
            snapshot = replace(snapshot, read_sync_tools=cache(lambda: find_sync_tools(observer)))
        if before is not None and before.source is source:
            snapshot = replace(snapshot, change_search=before.change_search)
        elif not source.repository_error:
            read = (
                replace(self.reader, dropped=dropped_folders).read
                if self.reader and dropped_folders
                else self.read_source
            )
            # A first pass meets changes of any age, and nobody reviews them.
            effort = 1.0 if published_workloads else 0.2
            is_versioned = desired_state.pipeline.versions_config_maps
            snapshot = replace(
                snapshot, change_search=ChangeSearch(self.source, read, source, is_versioned, effort)
            )
        return guard_removals(snapshot, self.source, self.read_source)

    def _plain_name_cache(self, output: Output, own_commits: OwnCommits) -> PlainNameCache | None:
        if self.report_store is None:
            return None
        return PlainNameCache(
            self.report_store.cache,
            self.report_store.settings_digest,
            lambda key: own_commits.is_untouched(output.path(key.namespace, key.name)),
        )

    def _read_source(
        self, remote_refs: RemoteRefs, output: Output, before: Snapshot | None
    ) -> tuple[Source, frozenset[str] | None]:
        """Return the source, and its dropped folders if they are known."""
        if remote_refs.source_error:
            return unreachable_source(remote_refs.source_error, self.kinds), None
        # A failed build is not cached, and would take its time again in each attempt.
        if before is not None and before.source.commit == remote_refs.source_commit:
            return before.source, before.passthrough.dropped_folders
        self.source.fetch(remote_refs.source_refs)
        report_progress("building and validating the specs")
        commit = remote_refs.source_commit
        reader = self.reader and without_dropped_folders(
            with_recorded_charts(self.reader, output), self.source, commit, output
        )
        if reader is None:
            return self.read_source(commit), None
        reader = replace(reader, read_published=partial(read_published_forms, output))
        return reader.read(commit), reader.dropped

    def _detect_rewrites(self, remote_refs: RemoteRefs) -> tuple[tuple[Problem, ...], str | None]:
        """Warn about a branch whose head does not descend from the head that the last pass saw.

        For the output branch, also return that earlier head, so that rollout files lost in a force push can
        be restored from it. Losing the cache loses only this warning and repair; it never permits a step.
        """
        warnings, rewound_head = [], None
        source, output = self.pass_cache.source_commit, self.pass_cache.output_commit
        if (
            source
            and remote_refs.source_commit
            and not is_descendant(self.source, source, remote_refs.source_commit)
        ):
            warnings.append(history_rewritten_warning("source", source, remote_refs.source_commit))
        if output and (
            remote_refs.output_head is None or not is_descendant(self.output, output, remote_refs.output_head)
        ):
            rewound_head = output if self.output.has(output) else None
            warnings.append(
                history_rewritten_warning(
                    "output",
                    output,
                    remote_refs.output_head or "nothing",
                    has_old_head=rewound_head is not None,
                )
            )
        return tuple(warnings), rewound_head

    def _idle_report(self, remote_refs: RemoteRefs) -> Report:
        return Report(
            self.pipeline.name,
            remote_refs.source_commit,
            remote_refs.output_head,
            (),
            idle=True,
            still_refused=self.pass_cache.refused,
        )

    def _orphaned_gates(self, snapshot: Snapshot) -> dict[str, str]:
        """Return the gate branches of workloads that no longer exist, with their commits."""
        folders = {gate_ref_prefix(key, kind.short) for key, kind in snapshot.workload_kinds.items()}
        gone = (refs for folder, refs in snapshot.gate_refs.items() if folder not in folders)
        orphans = {ref: commit for refs in gone for ref, commit in refs.items()}
        owner = GateOwner(self.committer, self.pipeline.output.branch_and_root)
        for gate in read_open_gates(self.output, orphans, owner) if snapshot.unknown_workloads else ():
            if gate.metadata.key in snapshot.unknown_workloads:
                del orphans[f"refs/heads/{gate.branch}"]
        return orphans

    def plan_workload(
        self, snapshot: Snapshot, location: WorkloadLocation, now: datetime, queue_hold: Hold | None = None
    ) -> WorkloadReport | RenderedPlan:
        """Plan one workload and return its files, or a report that explains why it cannot be planned.

        `queue_hold` names the workloads that it must wait for under `maxConcurrent`.
        """
        return self.planner.plan(snapshot, location, now, queue_hold)

    @property
    def planner(self) -> WorkloadPlanner:
        return WorkloadPlanner(
            pipeline=self.pipeline,
            commands=self.commands,
            metrics_observer=self.metrics_observer,
            earlier_environments=self.earlier_environments,
            cluster_observer=self.cluster_observer,
            server_dry_run=self.server_dry_run,
            unread_crds=self.unread_crds,
            prober=self.prober,
            outage=self.outage,
        )

    def _decide(
        self,
        snapshot: Snapshot,
        reusable: Mapping[WorkloadKey, AtRest | WaitingRollout],
        waiting: WaitingRollouts,
        key: WorkloadKey,
        queue_hold: Hold | None,
    ) -> WorkloadDecision:
        """Return the reusable decision of a workload that is not at rest, or else plan it."""
        location = WorkloadLocation(self.output, self.pipeline.output.root, key, snapshot.workload_kinds[key])
        if isinstance(reused := reusable.get(key), WaitingRollout) and not queue_hold:
            return location, reused
        with waiting.recording(key):
            decision = self.plan_workload(snapshot, location, waiting.now, queue_hold)
        kind = decision.render_context.kind if isinstance(decision, RenderedPlan) else location.kind
        return replace(location, kind=kind), decision

    @property
    def _ignores_passthrough(self) -> bool:
        return not self.pipeline.publishes_passthrough

    def passthrough_changes(
        self,
        snapshot: Snapshot,
        decisions: PassDecisions,
        unchanged: Mapping[str, str],
        now: datetime | None = None,
    ) -> tuple[dict[str, bytes | None], tuple[Problem, ...]]:
        """Return the changes to pass-through objects and aggregate kustomizations, with warnings."""
        states = decisions.states
        workload_folders = {
            subfolder: folders_after_pass(snapshot, subfolder, states, unchanged)
            for subfolder in WORKLOAD_SUBFOLDERS
        }
        user_routes = plan_user_routes(snapshot, states)
        services = ServiceRewriter(snapshot, states, {report.key for report in decisions.unplanned_reports})
        duplicates = dict(services.find_duplicates())
        replaced = user_routes.withheld | withheld_files(snapshot, decisions) | duplicates.keys()
        replaced |= {
            path
            for key, (path, _) in snapshot.passthrough.moving.items()
            if key in states or str(key) in unchanged
        }
        opted_out = snapshot.desired_state.opted_out
        removed = {key for key, state in states.items() if state is None}
        replaced |= {object_path(opted_out[key]) for key in opted_out.keys() - removed}
        holds = hold_objects(snapshot, decisions.needs, replaced)
        # Routes that generated ones replace, and confirmed deletions, are removed in any case. An unreadable
        # source file holds all other removals, because the missing objects may be in it.
        files_to_remove, unreadable = replaced | holds.confirmed, snapshot.source.partly_unreadable
        passthrough = user_routes.rewrite(snapshot.config_maps.hold_plain_names(decisions.needs))
        if snapshot.source.repository_error and not self._ignores_passthrough:
            passthrough = with_policy_folders(snapshot, states)
        leaving = files_to_remove.union(() if unreadable else passthrough.removed.keys() - holds.kept)
        policies = PolicyExtender(snapshot, states)
        passthrough, unneeded_copies = policies.extend(passthrough, leaving)
        files_to_remove |= unneeded_copies
        passthrough, former_products = keep_former_products(snapshot, passthrough, decisions.needs)
        variables = VariableGuard(snapshot)
        passthrough = variables.hold(passthrough)
        passthrough, frozen = hold_frozen_servers(passthrough, snapshot.source.policies.freezes, now)
        workloads_changed = any(staged.has_changes for staged in decisions.staged)
        outcome = PassOutcome(
            workload_folders,
            files_to_remove,
            unreadable,
            self.pipeline.output.flux,
            workloads_changed,
            holds.kept,
            self.pipeline.apply,
        )
        autoscalers = AutoscalerRewriter(snapshot, states)
        observer = None if self.pipeline.apply else self.cluster_observer
        mover = ServiceMover(snapshot, observer.live if observer else None, now)

        def complete(files: dict[str, bytes | None]) -> dict[str, bytes | None]:
            if self._ignores_passthrough:
                return files
            retained = autoscalers.rewrite_retained(passthrough) | services.rewrite_retained(passthrough)
            return mover.complete({**retained, **files}, (staged.report for staged in decisions.staged))

        rewritten = services.rewrite_desired(autoscalers.rewrite_desired(passthrough))
        rewritten = keep_running_templates(rewritten, snapshot.output)
        files, warnings = passthrough_files(rewritten, snapshot.output, outcome, complete)
        decisions.awaits_sync = mover.awaits_sync or variables.awaits_sync or bool(frozen)
        warnings = (
            *warnings,
            *former_products,
            *mover.warnings,
            *variables.warnings,
            *frozen,
            *user_routes.warnings,
            *policies.warnings,
            *duplicates.values(),
        )
        changed = {staged.report.key for staged in decisions.staged if staged.change_summary}
        changed_needs = decisions.needs.only(changed)
        return files, (*warnings, *holds.warnings, *warn_of_missing_objects(snapshot, changed_needs))


def is_descendant(repository: Repository, old: str, new: str) -> bool:
    return repository.has(old) and repository.is_ancestor(old, new)

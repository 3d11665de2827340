"""Publish stops ahead of everything else: aborts, rollbacks and the verdicts on failing candidates.

An urgent pass plans a few workloads from the output branch alone, as a pass does whose source is unreadable.
So it builds nothing, and its cost does not depend on what else has changed. It cannot see a freeze, so it
publishes only changes that no freeze holds. It leaves the pass cache alone, and the next full pass plans
those workloads again.

Each push waits only for the reads that decide it:

1. `publish_stops` reads the output and the cluster. It defers all metric queries.
2. `publish_measured` then sends those, and pushes for each workload as soon as its own checks have failed.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime

from gitops_rollout.api.config_maps import ConfigMapStatus, SourceConfigMap
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.errors import RemoteUnavailable, RolloutError
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.observer import DeferredQueries
from gitops_rollout.cluster.sync_tools.sync_cluster import find_sync_tools
from gitops_rollout.cluster.sync_tools.syncers import SyncTools
from gitops_rollout.infra.git.transport import limit_timeouts
from gitops_rollout.output.commit_message import CommitOrigin
from gitops_rollout.output.config_map_mode import mode_trailers, with_recorded_mode
from gitops_rollout.output.listing import Output, read_output, read_workload_kind
from gitops_rollout.output.own_commits import PARTIAL_TRAILER, OwnCommits
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.reconcile.decisions import PassDecisions
from gitops_rollout.reconcile.desired_state import DesiredState
from gitops_rollout.reconcile.objects.autoscalers import AutoscalerRewriter
from gitops_rollout.reconcile.objects.passthrough import object_path, unchanged_passthrough
from gitops_rollout.reconcile.objects.service_move import refresh_copies
from gitops_rollout.reconcile.objects.service_publishing import ServiceRewriter
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN, Publisher, gate_refs_by_workload
from gitops_rollout.reconcile.reconciler import Reconciler, is_descendant, retry_lost_races
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.snapshot import RemoteRefs, Snapshot
from gitops_rollout.source.config_maps import classify_config_map, config_map_key
from gitops_rollout.source.parsed_source import unreachable_source
from gitops_rollout.source.unversioned_config import CONFIG_UNVERSIONED, warn_of_config_maps
from gitops_rollout.workloads.protocol import Kind

LONG_PASS_SECONDS = 2.0
"""The age of a pass at which the first urgent pass starts beside it."""
MAX_CANARIES = 20
"""How many running rollouts one urgent pass plans. Aborts in progress are always planned."""
_SOURCE_GRACE = 0.75
"""The seconds for which a command waits for the source's head, once the output has answered."""
_SOURCE_SECONDS = 2
"""The timeout of that request."""
_FETCH_SECONDS = 10
"""The timeout for fetching a source that has just answered."""
_HAS_CANDIDATE, _HAS_OFFER = (
    re.compile(rb"(?m)^  %b: (?!null$)" % key) for key in (b"candidate", b"offered")
)
_IS_REJECTED = re.compile(rb"\bwhy: (aborted|failed)\b")
"""These only select rollout files, which is far cheaper than parsing all of them."""


def stops_rollouts(commands: Mapping[WorkloadKey, Command]) -> bool:
    """Return whether there are commands, and each is an abort, a rollback or a failed external check."""
    return bool(commands) and all(
        command.kind in (CommandKind.ABORT, CommandKind.ROLLBACK)
        or (command.verdict is not None and not command.verdict.passed)
        for command in commands.values()
    )


@dataclass
class UrgentPass:
    """Carries out the reconciler's commands or, without any, continues aborts and rolls back failures."""

    reconciler: Reconciler
    turn: int | None = None
    """Set beside a long pass. It selects the running rollouts, if there are more than `MAX_CANARIES`.

    None means that a full pass follows. That one reuses the checks' results, and ends the drains.
    """
    _deferred: DeferredQueries = field(default_factory=DeferredQueries, init=False)
    _aborted: set[WorkloadKey] = field(default_factory=set, init=False)

    def publish_stops(self, now: datetime, listed_refs: Mapping[str, str] | None = None) -> Report | None:
        """Report the workloads that it took on; None if there are none, or if only a full pass can help.

        `listed_refs` saves listing the output's refs. Raises like `Reconciler.reconcile`.
        """
        reconciler = self.reconciler
        listed = [listed_refs] if listed_refs is not None else []
        with ThreadPoolExecutor(1) as pool, reconciler.metrics_observer.deferring() as self._deferred:
            # A veto is dated by the source's head. Without an answer, the next full pass dates it.
            if any(command.verdict is None for command in reconciler.commands.values()):
                source_head = pool.submit(self._read_source_head)
                listed = listed or [self._list_refs()]
                with suppress(TimeoutError):
                    head = source_head.result(_SOURCE_GRACE)
                    dated = {
                        key: replace(each, source_head=head) for key, each in reconciler.commands.items()
                    }
                    reconciler = replace(reconciler, commands=dated)
            report = retry_lost_races(
                lambda: self._attempt(reconciler, listed.pop() if listed else self._list_refs(), now)
            )
        for workload in report.workloads if report else ():
            if workload.state and workload.state.offered is None:
                self._aborted.add(workload.key)
            if workload.state and not _depends_on_checks(
                workload.state, has_command=bool(reconciler.commands)
            ):
                self._deferred.checks.pop(workload.key, None)
        return report

    def publish_measured(self, now: datetime) -> Iterator[Report]:
        """Send the queries that `publish_stops` has deferred, and yield the report of each push."""
        reconciler = replace(self.reconciler, commands={})

        def publish(keys: Sequence[WorkloadKey]) -> Iterator[Report]:
            if report := retry_lost_races(lambda: self._attempt(reconciler, self._list_refs(), now, keys)):
                yield report

        for key, results in reconciler.metrics_observer.stream_results(self._deferred.checks):
            is_failing = key in self._aborted and any(each.fails_most_requests for each in results.values())
            if is_failing or self._deferred.checks[key].may_reject(results):
                yield from publish([key])
        if self.turn is not None and self._deferred.drains:
            yield from publish(sorted(self._deferred.drains))

    def _read_source_head(self) -> str:
        ref = f"refs/heads/{self.reconciler.pipeline.source.branch}"
        with suppress(RolloutError, OSError), limit_timeouts(_SOURCE_SECONDS):
            return self.reconciler.source.refs(ref).get(ref, "")
        return ""

    def _list_refs(self) -> Mapping[str, str]:
        return self.reconciler.output.refs(self._branch, GATE_REF_PATTERN)

    @property
    def _branch(self) -> str:
        return f"refs/heads/{self.reconciler.pipeline.output.branch}"

    def _attempt(
        self,
        reconciler: Reconciler,
        refs: Mapping[str, str],
        now: datetime,
        measured: Sequence[WorkloadKey] = (),
    ) -> Report | None:
        commands = reconciler.commands
        if (snapshot := self._read_snapshot(refs)) is None:
            return None
        keys = measured or sorted(commands) or self._select_rollouts(snapshot, now)
        if not keys or not all(key in snapshot.workload_kinds for key in keys):
            return None
        output, decisions = snapshot.output, PassDecisions()
        output.repository.fetch(
            {ref: commit for key in keys for ref, commit in snapshot.gates_of(key).items()}
        )
        publisher = Publisher(
            output.repository,
            reconciler.source,
            reconciler.pipeline,
            reconciler.committer,
            output.head,
            commands,
        )
        for key in keys:
            location = WorkloadLocation(output.repository, output.root, key, snapshot.workload_kinds[key])
            decision = reconciler.plan_workload(snapshot, location, now)
            if commands and _starts_pods_behind_route(decision) and (head := commands[key].source_head):
                with suppress(RemoteUnavailable), limit_timeouts(_FETCH_SECONDS):
                    decision = reconciler.plan_workload(self._read_with_source(refs, head), location, now)
            if isinstance(decision, WorkloadReport):
                if commands:
                    return None
            elif commands and _needs_source(commands[key], decision):
                return None
            elif commands or self._may_publish(decision, is_measured=bool(measured)):
                decision = self._with_exact_config_warning(output, decision)
                decisions.add(
                    snapshot, publisher, replace(location, kind=decision.render_context.kind), decision
                )
        return self._publish(reconciler, snapshot, publisher, decisions, now) if decisions.staged else None

    def _may_publish(self, planned: RenderedPlan, *, is_measured: bool) -> bool:
        before, after = planned.previous_state, planned.state
        if before is None or not withdraws_candidate(before, after):
            return _advances_rollback(before, after)
        if before.offered is not None or before.abort.has_traffic_to_move:
            return True
        return self.turn is not None and (is_measured or planned.key not in self._deferred.drains)

    def _read_snapshot(self, refs: Mapping[str, str]) -> Snapshot | None:
        """Read the output alone. Return None if its branch is missing or was rewound."""
        reconciler, head = self.reconciler, refs.get(self._branch)
        last_head = reconciler.pass_cache.output_commit
        if head is None:
            return None
        reconciler.output.fetch({self._branch: head})
        if last_head and not is_descendant(reconciler.output, last_head, head):
            return None
        snapshot, observer = read_output_snapshot(reconciler, head, refs), reconciler.cluster_observer
        if observer is None or last_head:
            return snapshot
        return replace(snapshot, read_live_seq=observer.highest_change_number)

    def _read_with_source(self, refs: Mapping[str, str], head: str) -> Snapshot:
        source_refs = {f"refs/heads/{self.reconciler.pipeline.source.branch}": head}
        return self.reconciler.read_snapshot(RemoteRefs(source_refs, head, refs, self._branch))

    def _select_rollouts(self, snapshot: Snapshot, now: datetime) -> list[WorkloadKey]:
        """Return the workloads that are rolling back, and this turn's share of those that may have to."""
        reconciler, output = self.reconciler, snapshot.output
        cache, observer, store = reconciler.pass_cache, reconciler.cluster_observer, reconciler.report_store
        last_trees = read_output(output.repository, cache.output_commit or None, output.root).workload_trees
        at_rest = cache.load_workload_fingerprints()
        aborts: list[list[WorkloadKey]] = []  # for each folder, a key of each kind
        canaries: list[list[WorkloadKey]] = []
        same_in_git: list[WorkloadKey] = []
        for (namespace, name), tree in output.workload_trees.items():
            keys = [WorkloadKey(namespace, kind, name) for kind in reconciler.kinds]
            is_same = last_trees.get((namespace, name)) == tree
            if is_same and any(str(key) in at_rest for key in keys):
                continue
            raw = dict(output.files(namespace, name, (NAME,))).get(NAME, b"")
            if _HAS_CANDIDATE.search(raw):
                is_running = _HAS_OFFER.search(raw) and not _IS_REJECTED.search(raw)
                (canaries if is_running else aborts).append(keys)
                same_in_git += keys if is_same else ()
        if observer is None and reconciler.metrics_observer.metrics is None:
            canaries = []  # nothing shows that a candidate fails
        undisturbed = store.find_undisturbed(same_in_git, observer, now) if store is not None else {}
        checks = [(key, step) for key, step in undisturbed.items() if step is not None]
        self._deferred.checks |= checks if self.turn is None else _take_turn(checks, self.turn)
        watched = _take_turn(
            [keys for keys in canaries if undisturbed.keys().isdisjoint(keys)], self.turn or 0
        )
        if self.turn is None:
            aborts = [keys for keys in aborts if undisturbed.keys().isdisjoint(keys)]
        return [key for keys in (*aborts, *watched) for key in keys if key in snapshot.workload_kinds]

    def _with_exact_config_warning(self, output: Output, rendered: RenderedPlan) -> RenderedPlan:
        """Warn only of published ConfigMaps. Without a source, the planner suspects every one."""
        plan, namespace = rendered.plan, rendered.key.namespace
        notes = tuple(note for note in plan.notes if note.code != CONFIG_UNVERSIONED)
        if notes == plan.notes:
            return rendered

        def find_published(name: str) -> SourceConfigMap:
            raw = output.repository.read(
                output.head or "", output.path(object_path(config_map_key(namespace, name)))
            )
            return classify_config_map(read_object(raw)) if raw else SourceConfigMap(ConfigMapStatus.ABSENT)

        revisions = map(plan.history.get, (plan.state.stable, plan.state.candidate, plan.state.offered))
        texts = [revision.text for revision in revisions if revision is not None]
        notes += warn_of_config_maps(find_published, namespace, texts)
        return replace(rendered, plan=replace(plan, notes=notes))

    def _publish(
        self,
        reconciler: Reconciler,
        snapshot: Snapshot,
        publisher: Publisher,
        decisions: PassDecisions,
        now: datetime,
    ) -> Report:
        staged = decisions.staged
        trailers = (*mode_trailers(snapshot.desired_state.pipeline), *reconciler.command_trailers(decisions))
        changed = [workload.location.folder for workload in staged if workload.has_changes]
        if not snapshot.own_commits.are_others_untouched(changed):
            trailers += (PARTIAL_TRAILER,)
        source_commit = next((state.accepted.commit for state in decisions.states.values() if state), "")
        files = self._other_files(snapshot, decisions) if changed else {}
        published = publisher.publish(staged, files, CommitOrigin(source_commit, "", trailers), now)
        reports, changed_gates = publisher.sync_gate_branches(published, staged, snapshot.gate_refs)
        report = Report(
            reconciler.pipeline.name,
            source_commit,
            published.head,
            tuple(reports),
            commits=published.commits,
            gate_branch_updates=changed_gates,
            failures=tuple(reconciler.metrics_observer.failures),
        )
        return publisher.gate_pushes.add_to(report)

    def _other_files(self, snapshot: Snapshot, decisions: PassDecisions) -> Mapping[str, bytes | None]:
        """Return the changes to autoscalers and Services, and to the aggregates if those list others now."""
        for workload in decisions.staged:
            before, after = workload.report.previous_state, workload.report.state
            if before is None or after is None or (before.routed is None) != (after.routed is None):
                return self.reconciler.passthrough_changes(snapshot, decisions, {})[0]
        if not self.reconciler.pipeline.publishes_passthrough:
            return {}
        states = decisions.states
        autoscalers = AutoscalerRewriter(snapshot, states).rewrite_retained(snapshot.passthrough)
        services = ServiceRewriter(snapshot, states).rewrite_retained(snapshot.passthrough)
        return autoscalers | services | refresh_copies(snapshot.output, services)


def read_output_snapshot(reconciler: Reconciler, head: str, refs: Mapping[str, str]) -> Snapshot:
    """Read a commit of the output that the clone has, without the source."""
    repository, pipeline, observer = reconciler.output, reconciler.pipeline, reconciler.cluster_observer
    output = read_output(repository, head, pipeline.output.root)
    source = replace(unreachable_source("an abort does not read it", reconciler.kinds), warnings=())
    return Snapshot(
        source,
        output,
        OwnCommits(repository, output.root, reconciler.committer, head),
        gate_refs_by_workload(refs, without_groups=pipeline.gate_group),
        _PublishedKinds(output, reconciler.kinds),
        {},
        unchanged_passthrough(output),
        DesiredState(source, with_recorded_mode(pipeline, output)),
        read_sync_tools=lambda: find_sync_tools(observer) if observer else SyncTools({}),
    )


def has_rollout(output: Output, namespace: str, name: str) -> bool:
    raw = dict(output.files(namespace, name, (NAME,))).get(NAME, b"")
    return bool(_HAS_CANDIDATE.search(raw) or _HAS_OFFER.search(raw))


def withdraws_candidate(before: State | None, after: State) -> bool:
    """Return whether a plan begins or continues an abort, or lowers a failing candidate's traffic."""
    if before is None or before.candidate is None or before.stable != after.stable:
        return False
    return after.offered is None or (after.published.weight or 0) < (before.published.weight or 0)


def _starts_pods_behind_route(planned: WorkloadReport | RenderedPlan) -> bool:
    """Return whether a rollback begins a rollout that the source's Services and policies must follow.

    If the source answers, such a plan is made with it. Otherwise the next full pass adds them.
    """
    if isinstance(planned, WorkloadReport) or planned.previous_state is None:
        return False
    state = planned.state
    is_new = state.offered not in (None, planned.previous_state.offered)
    return is_new and bool(state.graphs or state.has_route)


def _needs_source(command: Command, planned: RenderedPlan) -> bool:
    """Return whether the source decides a rollback.

    A workload that is being deleted rolls back only if its spec has returned. And only the source's history
    tells whether a rejected revision is older than stable.
    """
    before = planned.previous_state
    if command.kind is not CommandKind.ROLLBACK or before is None:
        return False
    target = planned.plan.history.find_named(command.revision) if command.revision.strip() else None
    if target is None or target.id in (before.stable, *before.stables):
        return before.withdraw is not None
    return before.withdraw is not None or before.veto_of(target.id) is not None


def _advances_rollback(before: State | None, after: State) -> bool:
    """Return whether a plan gives more traffic or replicas to the target of a `rollback` command."""
    if before is None or not before.approvals.is_immediate or before.candidate != after.candidate:
        return False
    return (
        after.published.traffic_percent > before.published.traffic_percent
        or after.partition != before.partition
    )


def _depends_on_checks(state: State, *, has_command: bool) -> bool:
    """Return whether failing checks would take more traffic from the candidate, after an urgent change."""
    if state.offered is not None:
        return not has_command
    return state.abort.has_traffic_to_move and not state.abort.is_failing


def _take_turn[Item](items: Sequence[Item], turn: int) -> list[Item]:
    start = turn * MAX_CANARIES % max(len(items), 1)
    return [*items[start:], *items[:start]][:MAX_CANARIES]


@dataclass(frozen=True, eq=False)
class _PublishedKinds(Mapping[WorkloadKey, Kind]):
    """The published workloads with their kinds. A rollout file is parsed only when its key is looked up."""

    output: Output
    kinds: Mapping[str, Kind]
    _names: dict[tuple[str, str], str | None] = field(default_factory=dict)

    def __getitem__(self, key: WorkloadKey) -> Kind:
        folder = key.namespace, key.name
        if folder not in self._names:
            self._names[folder] = read_workload_kind(self.output, *folder)
        if self._names[folder] != key.kind:
            raise KeyError(key)
        return self.kinds[key.kind]

    def __iter__(self) -> Iterator[WorkloadKey]:
        folders = self.output.workload_trees
        keys = (WorkloadKey(namespace, kind, name) for namespace, name in folders for kind in self.kinds)
        return (key for key in keys if key in self)

    def __len__(self) -> int:
        return sum(1 for _ in self)

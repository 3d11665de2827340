"""Publish aborts and automatic rollbacks ahead of everything else.

An urgent pass plans a few workloads from the output branch alone, as a pass does whose source is unreadable.
So it builds nothing, and its cost does not depend on what else has changed. It cannot see a freeze, so it
publishes only changes that take traffic or pods from a candidate. It leaves the pass cache alone, and the
next full pass plans those workloads again.
"""

import re
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial

from gitops_rollout.api.config_maps import ConfigMapStatus, SourceConfigMap
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.workload import WorkloadKey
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
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.config_maps import classify_config_map, config_map_key
from gitops_rollout.source.parsed_source import unreachable_source
from gitops_rollout.source.unversioned_config import CONFIG_UNVERSIONED, warn_of_config_maps
from gitops_rollout.workloads.protocol import Kind

MAX_CANARIES = 20
"""How many running rollouts one urgent pass checks for failure. Aborts in progress are always planned."""
_SOURCE_SECONDS = 2
"""The longest time for which a silent source delays an abort."""
_HAS_CANDIDATE, _HAS_OFFER = (
    re.compile(rb"(?m)^  %b: (?!null$)" % key) for key in (b"candidate", b"offered")
)
_IS_REJECTED = re.compile(rb"\bwhy: (aborted|failed)\b")
"""These only select rollout files, which is far cheaper than parsing all of them."""


def stops_rollouts(commands: Mapping[WorkloadKey, Command]) -> bool:
    """Return whether there are commands, and each is an abort or the failure of an external check."""
    return bool(commands) and all(
        command.kind is CommandKind.ABORT or (command.verdict is not None and not command.verdict.passed)
        for command in commands.values()
    )


@dataclass(frozen=True)
class UrgentPass:
    """Carries out the reconciler's commands or, without any, continues aborts and rolls back failures."""

    reconciler: Reconciler
    turn: int = 0
    """Selects the running rollouts to check, if there are more than `MAX_CANARIES`."""

    def reconcile(self, now: datetime, listed_refs: Mapping[str, str] | None = None) -> Report | None:
        """Report the workloads that it took on; None if there are none, or if only a full pass can help.

        `listed_refs` saves listing the output's refs. Raises like `Reconciler.reconcile`.
        """
        listed = [listed_refs] if listed_refs else []
        list_refs = partial(self.reconciler.output.refs, self._branch, GATE_REF_PATTERN)
        urgent = self
        if any(command.kind is CommandKind.ABORT for command in self.reconciler.commands.values()):
            with ThreadPoolExecutor(1) as pool:
                dating = pool.submit(self._with_source_head)
                listed = listed or [list_refs()]
                urgent = dating.result()
        return retry_lost_races(lambda: urgent._attempt(listed.pop() if listed else list_refs(), now))

    def _with_source_head(self) -> UrgentPass:
        """Set each command's `source_head`, unless the source takes more than `_SOURCE_SECONDS` to answer."""
        reconciler = self.reconciler
        ref = f"refs/heads/{reconciler.pipeline.source.branch}"
        try:
            with limit_timeouts(_SOURCE_SECONDS):
                head = reconciler.source.refs(ref).get(ref, "")
        except RolloutError, OSError:
            return self
        commands = {key: replace(command, source_head=head) for key, command in reconciler.commands.items()}
        return replace(self, reconciler=replace(reconciler, commands=commands))

    @property
    def _branch(self) -> str:
        return f"refs/heads/{self.reconciler.pipeline.output.branch}"

    def _attempt(self, refs: Mapping[str, str], now: datetime) -> Report | None:
        reconciler, commands = self.reconciler, self.reconciler.commands
        if (snapshot := self._read_snapshot(refs)) is None:
            return None
        keys = sorted(commands) or self._select_rollouts(snapshot, now)
        if not all(key in snapshot.workload_kinds for key in keys):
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
            if isinstance(decision, WorkloadReport):
                if commands:
                    return None
            elif commands or withdraws_candidate(decision.previous_state, decision.state):
                decision = self._with_exact_config_warning(output, decision)
                decisions.add(
                    snapshot, publisher, replace(location, kind=decision.render_context.kind), decision
                )
        return self._publish(snapshot, publisher, decisions, now) if decisions.staged else None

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
        if observer is None:
            canaries = []  # nothing shows that a candidate fails
        elif store is not None:
            undisturbed = store.find_undisturbed(same_in_git, observer, now)
            canaries = [keys for keys in canaries if undisturbed.isdisjoint(keys)]
        start = self.turn * MAX_CANARIES % max(len(canaries), 1)
        watched = [*canaries[start:], *canaries[:start]][:MAX_CANARIES]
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
        self, snapshot: Snapshot, publisher: Publisher, decisions: PassDecisions, now: datetime
    ) -> Report:
        reconciler, staged = self.reconciler, decisions.staged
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

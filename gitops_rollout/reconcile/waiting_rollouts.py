"""Reuse the report of a rollout that soaks or waits at a gate, for as long as none of its inputs changes.

A plan is a function of Git, the cluster, metrics and the time. A pass that planned a rollout and left its
folder alone stores the report with a fingerprint of the inputs from Git, the versions of everything that it
read from the cluster, and the plan's `valid_until`. The next pass repeats those reads, and runs the metric
checks again. It plans the rollout unless all of this still matches and every check gives the same answer. A
reused report shows the new measurements, but writes nothing: no commit, and no gate.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cache, cached_property, lru_cache

from pydantic import TypeAdapter

from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.observer import MetricsObserver, StepChecks
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_log import ReadLog
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.planner.state.facts import Answer, Fact, Finding
from gitops_rollout.reconcile.pass_cache import fingerprint
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.snapshot import Snapshot

MAX_AGE = timedelta(hours=1)
"""A report is not reused for longer, whatever its plan says."""
_PREFIX = "waiting-3"
"""Raise its number with each new condition for reuse, which an older copy of the service would ignore."""


@dataclass(frozen=True, slots=True)
class WaitingRollout:
    """The reusable result of planning one rollout."""

    report: WorkloadReport
    warnings: tuple[Problem, ...]
    """The warnings that the pass reported on its behalf, before duplicates were removed."""
    config_maps: tuple[str, ...]
    """The names of the ConfigMaps that its revisions use. No other ConfigMap changes its plan."""
    valid_until: datetime | None = None

    def remeasured(self, results: Mapping[Fact, Finding]) -> WaitingRollout | None:
        """Return it with new results of its checks, or None if more than their descriptions has changed."""
        seen = self.report.seen
        for fact, result in results.items():
            if replace(seen.findings[fact], description=result.description) != result:
                return None
        seen = replace(seen, findings={**seen.findings, **results})
        return replace(self, report=replace(self.report, seen=seen))


@dataclass(frozen=True)
class _Entry:
    """A `WaitingRollout` as it is stored, with the conditions for reusing it."""

    git_inputs: str
    cluster_reads: ReadLog
    planned_at: datetime
    expires_at: datetime
    report: WorkloadReport
    """The report without its findings, because a fact cannot be a key in JSON."""
    findings: tuple[tuple[Fact, Answer, Finding], ...]
    warnings: tuple[Problem, ...]
    config_maps: tuple[str, ...]
    checks: StepChecks | None = None
    other_pipelines: str = ""
    """The version of the pipelines before and beside this one."""

    def is_valid_at(self, now: datetime) -> bool:
        return self.planned_at <= now < self.expires_at

    @cached_property
    def rollout(self) -> WaitingRollout:
        answers = {fact: answer for fact, answer, _ in self.findings}
        findings = {fact: finding for fact, _, finding in self.findings}
        seen = replace(self.report.seen, answers=answers, findings=findings)
        return WaitingRollout(replace(self.report, seen=seen), self.warnings, self.config_maps)


@cache
def _entry_adapter() -> TypeAdapter[_Entry]:
    return TypeAdapter(_Entry)


@lru_cache(2_000)
def _parse_entry(stored: bytes) -> _Entry:
    """Parse an entry. The service meets the same ones in every pass."""
    return _entry_adapter().validate_json(stored)


@dataclass(frozen=True, slots=True)
class ReportStore:
    """The stored reports of one pipeline, one for each workload."""

    cache: Cache
    settings_digest: str
    """The `settings_fingerprint` under which they are valid."""

    def load(self, key: WorkloadKey) -> _Entry | None:
        stored = self.cache.get(f"{_PREFIX}/{key}")
        try:
            return _parse_entry(stored) if stored else None
        except ValueError:
            return None

    def save(self, key: WorkloadKey, entry: _Entry) -> bool:
        """Store an entry and return True, unless it would not be read back exactly as it is."""
        with suppress(ValueError):
            stored = _entry_adapter().dump_json(entry, exclude_defaults=True, by_alias=True, warnings=False)
            if _parse_entry(stored) == entry:
                self.cache.put(f"{_PREFIX}/{key}", stored)
                return True
        return False

    def find_undisturbed(
        self, keys: Iterable[WorkloadKey], observer: ClusterObserver | None, now: datetime
    ) -> dict[WorkloadKey, StepChecks | None]:
        """Return the waiting rollouts for which the cluster is the same, each with its metric checks."""
        entries = {key: entry for key in keys if (entry := self.load(key)) and entry.is_valid_at(now)}
        if observer is not None:
            unchanged = observer.find_unchanged({key: entry.cluster_reads for key, entry in entries.items()})
            entries = {key: entry for key, entry in entries.items() if key in unchanged}
        return {key: entry.checks and entry.checks.at(now) for key, entry in entries.items()}

    def discard(self, key: WorkloadKey) -> None:
        self.cache.put(f"{_PREFIX}/{key}", b"")


@dataclass(frozen=True)
class WaitingRollouts:
    """Finds and stores reusable reports during one attempt at a pass. Without a `store`, it does neither."""

    store: ReportStore | None
    pipeline: Pipeline
    observer: ClusterObserver | None
    commanded: Collection[WorkloadKey]
    """The workloads for which this pass carries out a command."""
    now: datetime
    metrics: MetricsObserver
    read_other_pipelines: Callable[[], str | None]
    """Returns the version of the pipelines before and beside this one; None if that is unknown."""
    stored_inputs: dict[WorkloadKey, str] = field(default_factory=dict)
    """The fingerprint of the inputs from Git, for each rollout that this pass has found or stored."""
    _reads: dict[WorkloadKey, ReadLog] = field(default_factory=dict)
    """The cluster reads of the workloads that were planned."""

    def find(self, snapshot: Snapshot, keys: Iterable[WorkloadKey]) -> dict[WorkloadKey, WaitingRollout]:
        """Return the stored reports of those workloads for which planning again would give the same one."""
        if self.store is None:
            return {}
        git = _GitInputs(snapshot, self.store.settings_digest)
        return self.find_if(filter(git.are_reliable, keys), git.are_unchanged)

    def find_if(
        self, keys: Iterable[WorkloadKey], is_same_in_git: Callable[[WorkloadKey, str, WaitingRollout], bool]
    ) -> dict[WorkloadKey, WaitingRollout]:
        """Like `find`, but the caller judges the fingerprint of each rollout's inputs from Git."""
        if self.store is None:
            return {}
        stored = {key: entry for key in keys if self._may_reuse(key) and (entry := self.store.load(key))}
        others = self.read_other_pipelines() if stored else None
        current = {
            key: entry
            for key, entry in stored.items()
            if entry.is_valid_at(self.now)
            and entry.other_pipelines == others
            and is_same_in_git(key, entry.git_inputs, entry.rollout)
        }
        if self.observer is not None:
            logs = {key: entry.cluster_reads for key, entry in current.items()}
            current = {key: current[key] for key in self.observer.find_unchanged(logs)}
        reusable = {key: entry.rollout for key, entry in current.items() if entry.checks is None}
        checks = {key: entry.checks.at(self.now) for key, entry in current.items() if entry.checks}
        for key, results in self.metrics.run_checks(checks).items():
            if rollout := current[key].rollout.remeasured(results):
                reusable[key] = rollout
        for key in stored.keys() - reusable.keys():
            self.store.discard(key)
        self.stored_inputs.update((key, stored[key].git_inputs) for key in reusable)
        return reusable

    def recording(self, key: WorkloadKey) -> AbstractContextManager[None]:
        """Record the cluster reads that are made while a workload is planned."""
        self.stored_inputs.pop(key, None)
        if self.store is None or self.observer is None:
            return nullcontext()
        self._reads[key] = []
        return self.observer.recording(self._reads[key])

    def remember(self, rollouts: Iterable[WaitingRollout], after_pass: Snapshot) -> None:
        """Store those of the unchanged `rollouts` whose plans stay valid.

        `after_pass` has the gate branches as the pass meant to leave them. If a push failed, the next pass
        finds others, and plans again.
        """
        if self.store is None:
            return
        git = _GitInputs(after_pass, self.store.settings_digest)
        read_others = cache(self.read_other_pipelines)
        for rollout in rollouts:
            report, seen = rollout.report, rollout.report.seen
            if not rollout.valid_until or not report.state or report.is_skippable or report.problems:
                continue
            # The slot of a rollout that has not started depends on the other rollouts.
            may_be_queued = self.pipeline.max_concurrent is not None and report.state.candidate is None
            checks = self.metrics.repeatable.get(report.key)
            if may_be_queued or not self._may_reuse(report.key) or (report.metric_checks and checks is None):
                continue
            if not git.are_reliable(report.key) or (others := read_others()) is None:
                continue
            entry = _Entry(
                git.fingerprint(rollout),
                [*dict.fromkeys(self._reads.get(report.key, ()))],
                self.now,
                min(rollout.valid_until, self.now + MAX_AGE),
                replace(report, seen=replace(seen, answers={}, findings={})),
                tuple((fact, seen.answer_to(fact), finding) for fact, finding in seen.findings.items()),
                rollout.warnings,
                rollout.config_maps,
                checks,
                others,
            )
            if self.store.save(report.key, entry):
                self.stored_inputs[report.key] = entry.git_inputs

    def _may_reuse(self, key: WorkloadKey) -> bool:
        """Return whether the workload has no input besides Git, the cluster, metrics and the time."""
        return key not in self.commanded and (self.observer is None or key not in self.observer.routers)


@dataclass(frozen=True)
class _GitInputs:
    """The inputs of waiting rollouts from this pipeline's source and output."""

    snapshot: Snapshot
    settings_digest: str

    def are_reliable(self, key: WorkloadKey) -> bool:
        source = self.snapshot.source
        # A removed workload's plan depends on other workloads, such as its `moved-from` successor.
        return key in source.specs and not (source.repository_error or self.snapshot.force_push_warnings)

    def are_unchanged(self, key: WorkloadKey, stored: str, rollout: WaitingRollout) -> bool:
        folder = self.snapshot.output.path(key.namespace, key.name)
        return stored == self.fingerprint(rollout) and self.snapshot.own_commits.is_untouched(folder)

    def fingerprint(self, rollout: WaitingRollout) -> str:
        """Hash a workload's own inputs, and the other objects that its plan and warnings may mention."""
        snapshot = self.snapshot
        key, state, source = rollout.report.key, rollout.report.state, snapshot.source
        # An object for each revision needs a name that no other workload has, and retires a name that any
        # object may mention.
        has_own_objects = state is not None and (state.graphs or is_parallel(state.strategy))
        return fingerprint(
            self.settings_digest,
            snapshot.fingerprint_of(key),
            snapshot.config_maps.versions_of(key.namespace, rollout.config_maps),
            source.followed_renames.get(f"{key.namespace}/{key.name}"),
            self._published_routes(key.namespace) if state is not None and state.routed else None,
            self._all_names if has_own_objects else None,
            # Another workload may gain the labels that a followed Service selects.
            snapshot.specs_digest if state is not None and state.followed_services else None,
        )

    @cached_property
    def _published_routes(self) -> Callable[[str], str]:
        """Hashes the routes among a namespace's other objects. One may claim a generated route's name."""

        @cache
        def hash_routes(namespace: str) -> str:
            folder = f"{namespace}/{OTHERS}"
            listing = self.snapshot.passthrough.listings.get(folder) or self.snapshot.output.listing(folder)
            return fingerprint([(name, raw) for name, raw in listing.files.items() if b"Route" in raw])

        return hash_routes

    @cached_property
    def _all_names(self) -> str:
        """A hash of all pass-through objects, and of the discovery scopes of all workloads."""
        objects = self.snapshot.source.passthrough
        return fingerprint(
            [(key, objects.digest(key)) for key in sorted(objects)],
            sorted(self.snapshot.desired_state.discovery_scopes),
        )

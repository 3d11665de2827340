"""Mirror each rollout's status to a RevisionRollout object, for `kubectl get`, `wait` and `events`.

Mirroring runs after the pass, and no decision reads these objects. While nothing changes, the cluster is
checked only every five minutes, to restore objects that were deleted. Each status write is a
compare-and-swap, so only one of two service replicas emits the Event.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import closing
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Protocol

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.apply.inventory_config_maps import status_owner
from gitops_rollout.cluster.apply.ownership import Owner
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.planner.state.facts import Answer, FactType
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.traffic.route_kinds import published_share
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.reasons import Trait, reasons_with
from gitops_rollout.reconcile.report.replica_counts import count_revision_replicas
from gitops_rollout.reconcile.report.workload_view import view_of
from gitops_rollout.workloads.registry import parse_workload_reference

RESYNC_SECONDS = 300
"""Seconds between checks of the cluster while no status changes."""
_TRANSITION_FIELDS = ("phase", "stable", "candidate", "step", "gate")
"""The status fields whose change causes an Event."""
_ACKNOWLEDGED = "acknowledgedPolicyVersion"
_WARNING_PHASES = reasons_with(Trait.WARNING_EVENT)
_MAX_MESSAGE_BYTES = 1024
"""The size limit in bytes for an Event's message."""


class Rollouts(Protocol):
    """The RevisionRollouts that one pipeline created.

    Methods raise NotReadable for an error about one object, and ClusterUnavailable for any other.
    """

    def listed(self) -> Sequence[Object]: ...
    def create(self, key: WorkloadKey) -> Object: ...
    def set_status(self, live: Object, status: Object) -> None: ...  # fails if `live` is stale
    def record(self, event: Object) -> None: ...
    def delete(self, live: Object) -> None: ...
    def close(self) -> None: ...


@dataclass(frozen=True)
class _Stored:
    heads: list[str | None]
    quiet: dict[str, str] | None
    """The input fingerprint of each workload that a pass may skip as unchanged."""
    statuses: dict[str, Any]
    synced: int | None
    """The number of the five-minute period in which the statuses were last written without a failure."""


@dataclass(frozen=True, slots=True)
class StatusMirror:
    """Keeps a pipeline's RevisionRollouts in line with its reports."""

    connect: Callable[[], Rollouts]
    full_report: Callable[[], Report]
    """Builds a report of all workloads, including those that the pass skipped as unchanged."""
    cache_file: Path
    """The file that caches the statuses between passes."""
    is_ours: Callable[[Owner], bool] = lambda _owner: True
    """Distinguishes this pipeline's objects from those of another pipeline with the same name."""

    def update_after_pass(self, report: Report, now: datetime) -> tuple[Problem, ...]:
        """Update the RevisionRollouts after a pass, and return the problems that prevented a write."""
        file, heads = CacheFile(self.cache_file, _Stored), [report.source_commit, report.output_commit]
        cached = file.load() or _Stored([], None, {}, None)
        wanted, period = self._desired_statuses(report, cached), int(now.timestamp()) // RESYNC_SECONDS
        up_to_date = (wanted, period) == (cached.statuses, cached.synced)
        if up_to_date and report.idle and cached.heads == heads:
            return ()
        failures = [] if up_to_date else list(self._sync(wanted, cached.statuses, now))
        quiet = cached.quiet if report.idle else dict(report.skippable_workloads)
        file.save(_Stored(heads, quiet, wanted, None if failures else period))
        template = (
            "cannot write the rollout status to the cluster: {}. Rollouts continue; run `gitops-rollout "
            "doctor`"
        )
        return tuple(
            Problem(code="STATUS_NOT_SHOWN", message=template.format(failure))
            for failure in sorted({*failures})
        )

    def _desired_statuses(self, report: Report, cached: _Stored) -> Object:
        """Return the status of every workload. A cached status is reused if its inputs are unchanged."""
        known, quiet = cached.statuses, cached.quiet or {}
        # An idle pass reports no workloads. The cache is valid if it is from the same commits.
        if report.idle:
            is_current = cached.heads == [report.source_commit, report.output_commit]
            return known if is_current else _statuses_of(self.full_report())
        fresh = _statuses_of(report)
        # The report omits the workloads that the pass skipped. Their cached statuses are valid only if the
        # cached fingerprints of their inputs ("quiet") still match.
        skipped = report.skippable_workloads.keys() - fresh.keys()
        if any(key not in known or quiet.get(key) != report.skippable_workloads[key] for key in skipped):
            return _statuses_of(self.full_report())
        return {key: known[key] for key in skipped} | fresh

    def _sync(self, wanted: Object, before: Object, now: datetime) -> Iterator[str]:
        """Write the statuses that differ, and yield the reason for each failure.

        One refusal stops no other write.
        """
        try:
            with closing(self.connect()) as cluster:
                workloads = {*wanted, *before}
                live = {
                    _workload_key(rollout): rollout
                    for rollout in cluster.listed()
                    if self._owns(rollout, workloads)
                }
                for key in [*sorted(live.keys() - wanted.keys()), *sorted(wanted)]:
                    try:
                        if key in live:
                            _sync_rollout(cluster, live[key], wanted, now)
                        elif (workload := parse_workload_reference(key)) is not None:
                            _sync_rollout(cluster, cluster.create(workload), wanted, now)
                    except NotReadable as error:
                        yield str(error)
        except ClusterUnavailable as error:
            yield str(error)

    def _owns(self, live: Object, workloads: Collection[str]) -> bool:
        """Return whether a RevisionRollout is ours.

        Those of earlier releases name no owner, and match by workload.
        """
        if parse_workload_reference(_workload_key(live)) is None:
            return False  # a build with more workload kinds maintains it
        owner = status_owner(live)
        return _workload_key(live) in workloads if owner is None else self.is_ours(owner)


def _statuses_of(report: Report) -> Object:
    shown = (
        workload for workload in report.workloads if not workload.removed and not _is_forbidden(workload)
    )
    return {str(workload.key): build_rollout_status(workload) for workload in shown}


def _is_forbidden(workload: WorkloadReport) -> bool:
    """Return whether a workload was never published because the pipeline may not write to its namespace."""
    return workload.state is None and any(problem.code == "NOT_ALLOWED" for problem in workload.problems)


def _workload_key(live: Object) -> str:
    kind = text(at(live, "spec", "workload")).partition("/")[0]
    return str(WorkloadKey(text(at(live, "metadata", "namespace")), kind, text(at(live, "metadata", "name"))))


def _sync_rollout(cluster: Rollouts, live: Object, wanted: Object, now: datetime) -> None:
    """Update one RevisionRollout and emit its Event, or delete it if its workload is gone."""
    if _workload_key(live) not in wanted:
        cluster.delete(live)
        return
    after = stamp_status(mapping(wanted[_workload_key(live)]), live, now)
    if after != live.get("status"):
        cluster.set_status(live, after)
        if (transition := _transition_event(after, live, now)) is not None:
            cluster.record(transition)


# Build a RevisionRollout's status from a workload's report, and the Event for a status transition. As the
# Kubernetes API conventions require, a condition keeps its `lastTransitionTime` until its status changes.
# This module does no I/O.


def build_rollout_status(report: WorkloadReport) -> Object:
    """Build a workload's status without timestamps. Empty fields are omitted."""
    view = view_of(report, datetime.now(UTC))
    current, state = view.status, view.state
    fields: Object = {
        "phase": current.reason,
        "message": "; ".join([current.message, *map(str, view.problems[:3])]),
        "gate": view.open_gate,
        "pullRequest": view.pull_request,
        "next": current.waiting.with_abort_hint if current.waiting is not None else "",
        "conditions": [asdict(condition) for condition in current.conditions],
        "targets": [target.to_json() for target in view.targets],
    }
    # A workload at rest is not observed by later passes, so its counts would go stale.
    if report.depends_on_cluster:
        fields["revisions"] = [revision.to_json() for revision in count_revision_replicas(report)]
    if state is not None:
        fields |= {
            "stable": state.stable,
            "candidate": state.candidate or state.offered,
            "step": state.published.step,
            "published": view.extent,
            "weight": state.published.weight and published_share(state),
        }
    if state is not None and state.routerPolicy is not None:
        fields["policyVersion"] = state.routerPolicy.version
        for fact, finding in report.seen.findings.items():
            if fact.type is FactType.ACKNOWLEDGED and finding.answer is Answer.YES:
                fields[_ACKNOWLEDGED] = int(fact.subject)
    return {name: value for name, value in fields.items() if value}


def stamp_status(wanted: Object, live: Object, now: datetime) -> Object:
    """Add `observedGeneration` and transition times. The result equals the live status if nothing changed."""
    generation = at(live, "metadata", "generation")
    since = {
        _type_and_status(condition): at(condition, "lastTransitionTime")
        for condition in sequence(at(live, "status", "conditions"))
    }
    conditions: list[Json] = [
        {
            **mapping(condition),
            "observedGeneration": generation,
            "lastTransitionTime": since.get(_type_and_status(condition)) or format_timestamp(now),
        }
        for condition in sequence(wanted.get("conditions"))
    ]
    # Routers are asked only while a gate needs their answer, so the last one stays.
    if "policyVersion" in wanted and (acknowledged := at(live, "status", _ACKNOWLEDGED)):
        wanted = {_ACKNOWLEDGED: acknowledged, **wanted}
    return {**wanted, "observedGeneration": generation, "conditions": conditions}


def _transition_event(wanted: Object, live: Object, now: datetime) -> Object | None:
    """Build the Event for changing the live status to `wanted`; None if the change is not a transition."""
    before = mapping(live.get("status"))
    if _is_stalled(before) == _is_stalled(wanted) and all(
        before.get(key) == wanted.get(key) for key in _TRANSITION_FIELDS
    ):
        return None
    about = {name: at(live, "metadata", name) for name in ("namespace", "name", "uid")}
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"generateName": f"{about['name']}-", "namespace": about["namespace"]},
        "involvedObject": {"apiVersion": live["apiVersion"], "kind": live["kind"], **about},
        "type": "Warning"
        if _is_stalled(wanted) or text(wanted.get("phase")) in _WARNING_PHASES
        else "Normal",
        "reason": wanted.get("phase"),
        "message": text(wanted.get("message")).encode()[:_MAX_MESSAGE_BYTES].decode(errors="ignore"),
        "source": {"component": "gitops-rollout"},
        "firstTimestamp": format_timestamp(now),
        "lastTimestamp": format_timestamp(now),
        "count": 1,
    }


def _type_and_status(condition: Json) -> tuple[str, str]:
    return text(at(condition, "type")), text(at(condition, "status"))


def _is_stalled(rollout_status: Object) -> bool:
    return ("Stalled", "True") in map(_type_and_status, sequence(rollout_status.get("conditions")))

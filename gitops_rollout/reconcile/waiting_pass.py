"""Repeat a pass in which every workload rested or waited, without reading the source or the output.

Such a pass changed nothing, so its report holds as long as no ref moves and each of its rollouts can still be
reused. `waiting_rollouts` decides that, from the cluster, the metrics and the time.
"""

from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache

from pydantic import TypeAdapter

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.reconcile.concurrency import may_give_way
from gitops_rollout.reconcile.guards.contender import GpuDemand
from gitops_rollout.reconcile.guards.turns import find_demands
from gitops_rollout.reconcile.pass_cache import fingerprint
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.snapshot import RemoteRefs, Snapshot
from gitops_rollout.reconcile.waiting_rollouts import WaitingRollouts

_KEY = "waiting-pass"


@dataclass(frozen=True)
class _Rollout:
    key: WorkloadKey
    git_inputs: str
    demands: frozenset[GpuDemand]


@dataclass(frozen=True)
class _WaitingPass:
    inputs: str
    rollouts: tuple[_Rollout, ...]
    namespaces: frozenset[str]
    """The namespaces of all workloads."""
    problems: tuple[Problem, ...]
    warnings: tuple[Problem, ...]


@cache
def _adapter() -> TypeAdapter[_WaitingPass]:
    return TypeAdapter(_WaitingPass)


def remember_pass(waiting: WaitingRollouts, snapshot: Snapshot, report: Report) -> None:
    """Store the report of a pass that changed nothing, unless the next one may find more to do."""
    store = waiting.store
    depends_only_on_rollouts = report.refs_fingerprint and replace(report, workloads=()).is_cacheable
    if store is None or not depends_only_on_rollouts:
        return
    keys = [workload.key for workload in report.workloads]
    if not keys or not waiting.stored_inputs.keys() >= {*keys}:
        return
    rollouts = tuple(
        _Rollout(key, waiting.stored_inputs[key], find_demands(snapshot.source.specs.get(key)))
        for key in keys
    )
    namespaces = frozenset(key.namespace for key in snapshot.workload_kinds)
    inputs = fingerprint(store.settings_digest, report.refs_fingerprint)
    stored = _WaitingPass(inputs, rollouts, namespaces, report.problems, report.warnings)
    with suppress(ValueError):  # a file name that is not Unicode
        store.cache.put(_KEY, _adapter().dump_json(stored))


def repeat_pass(waiting: WaitingRollouts, refs: RemoteRefs) -> Report | None:
    """Return the stored report with new measurements, or None if a full pass has to run."""
    store = waiting.store
    if store is None or not (raw := store.cache.get(_KEY)):
        return None
    try:
        stored = _adapter().validate_json(raw)
    except ValueError:
        return None
    if stored.inputs != fingerprint(store.settings_digest, refs.fingerprint):
        return None
    inputs = {each.key: each.git_inputs for each in stored.rollouts}
    rollouts = waiting.find_if(inputs, lambda key, git_inputs, _: git_inputs == inputs[key])
    rivals = ((rollouts[each.key], each.demands) for each in stored.rollouts)
    if len(rollouts) < len(inputs) or may_give_way(rivals, stored.namespaces, waiting.observer, waiting.now):
        store.cache.put(_KEY, b"")
        return None
    return Report(
        waiting.pipeline.name,
        refs.source_commit,
        refs.output_head,
        tuple(rollouts[key].report for key in inputs),
        stored.problems,
        stored.warnings,
        refs_fingerprint=refs.fingerprint,
        failures=tuple(waiting.metrics.failures),
    )

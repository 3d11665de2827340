"""Keep a pass from disturbing workloads that run from an earlier output and cannot be adopted yet.

A sync prunes the objects that a new output lacks, and applies the source's routes, autoscalers and ConfigMaps
over the versions that were published for the running pods. So a new output is written whole or not at all.
"""

from collections.abc import Iterator, Mapping

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.infra.ports import Trees
from gitops_rollout.reconcile.decisions import PassDecisions
from gitops_rollout.reconcile.guards.recovery.plan import Unrecovered
from gitops_rollout.reconcile.lost_branch import find_earlier_outputs
from gitops_rollout.reconcile.objects.passthrough import object_path
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.config_maps import config_map_key
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.ways_in import selects
from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.routes.neighbours import backend_selector

OUTPUT_HELD = Problem(
    code="ADOPT_BLOCKED",
    message="nothing is published while an adoption is blocked, because a partial output would prune objects",
)


def hold_new_output(
    snapshot: Snapshot,
    decisions: PassDecisions,
    kinds: Mapping[str, Kind],
    cluster: ClusterObserver | None,
    source_repository: Trees,
) -> tuple[WorkloadReport, ...]:
    """Return a report for every workload if the first commit of an output must wait; otherwise none."""
    if not snapshot.is_new_output:
        return ()
    reports = {report.key: report for report in _unrecovered(decisions)}
    if cluster is None:
        reports |= {key: _blocked(key, why) for key, why in find_earlier_outputs(snapshot, source_repository)}
    for key in sorted(set(_find_partly_read(snapshot)) - reports.keys()):
        if cluster is not None and key.kind in kinds and cluster.find_own_objects(kinds[key.kind], key):
            why = "it may run from an earlier output, and a part of the source is refused. Correct the source"
            reports[key] = _blocked(key, why)
    if not reports:
        return ()
    why = f"it waits until {first_few([workload_ref(key) for key in sorted(reports)])} can be adopted"
    waiting = {key: _blocked(key, why) for key in snapshot.workload_kinds}
    reports = waiting | {report.key: report for report in decisions.unplanned_reports} | reports
    return tuple(reports[key] for key in sorted(reports))


def withheld_files(snapshot: Snapshot, decisions: PassDecisions) -> set[str]:
    """Return the pass-through files that an existing output must not gain before an adoption."""
    source = snapshot.source
    blocked = {report.key for report in _unrecovered(decisions)}
    if not blocked:
        return set()
    keys = []
    for key in blocked:
        derivation = source.policy(key).derivation if key in source.specs else None
        keys += source.with_derived_route(key, derivation).replaced_route_keys(key)
    keys += [
        other
        for other in source.passthrough
        if other.kind == "Service" and any(_may_follow(source, other, key) for key in blocked)
    ]
    keys += [config_map_key(key.namespace, name) for key in blocked for name in source.specs.config_maps(key)]
    for other in source.passthrough:
        if object_path(other) in snapshot.passthrough.published_keys:
            continue
        for target in targets.find_targets(read_object(source.passthrough[other].raw)):
            owners = targets.possible_owners(target.namespace or other.namespace, target.kind, target.name)
            keys += [other for key, _ in owners if key in blocked]
    return set(map(object_path, keys)) - snapshot.passthrough.published_keys.keys()


def _may_follow(source: Source, service: ObjectKey, key: WorkloadKey) -> bool:
    """Return whether a Service selects a workload, so that it may run with a rewritten selector."""
    if service.namespace != key.namespace:
        return False
    return selects(backend_selector(source.passthrough[service].value), source.specs.pod_labels[key])


def _find_partly_read(snapshot: Snapshot) -> Iterator[WorkloadKey]:
    """Yield the workloads whose namespace may have an object in a broken part of the source."""
    source = snapshot.source
    namespaces = {name for suspect in source.suspects for name in suspect.outline.namespaces or ("*",)}
    namespaces |= {key.namespace for key in source.refused}
    for key in {*snapshot.workload_kinds, *source.policies.revision_rollouts} if namespaces else ():
        is_allowed = not source.restriction.violation("", key.kind, key.namespace, key.name)
        if is_allowed and not namespaces.isdisjoint(("*", key.namespace)):
            yield key


def _unrecovered(decisions: PassDecisions) -> Iterator[WorkloadReport]:
    for report in decisions.unplanned_reports:
        if any(isinstance(problem, Unrecovered) for problem in report.blocked):
            yield report


def _blocked(key: WorkloadKey, why: str) -> WorkloadReport:
    return WorkloadReport(key, blocked=(Unrecovered.because(why),), depends_on_cluster=True)

"""Work out which pods and metrics belong to a revision.

The result is a `QuerySubject`, from which metric checks build their Prometheus selectors. It lists the
revision's exporters (the components that expose metrics), best first, and marks those that stable and the
candidate share.

A ModelServing is measured on its changed roles. Beside roles with accelerators, a role without one counts as
a proxy. A graph is measured on its frontends or, if it is updated in place and they are unchanged, on its
changed workers. The presets `itl` and `truncated` skip prefill.

A component with the same injected labels in both revisions has the same pods.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.metrics.pod_selectors import Exporter, QuerySubject
from gitops_rollout.api.metrics.router_counters import RouterCounter, istio_counter, kthena_counter
from gitops_rollout.api.policy.checks import Check, why_unmeasurable
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import list_exporters
from gitops_rollout.workloads.revisions.history import REVISION_LABEL, ROLE_LABEL, History
from gitops_rollout.workloads.revisions.record import Revision


def why_unusable(check: Check, kind: Kind, spec_text: Object) -> str:
    """Explain why a check cannot work for a spec, with the remedy; empty if it can."""
    return why_unmeasurable(check, subject_of_spec(kind, spec_text))


def subject_of_spec(kind: Kind, spec_text: Object) -> QuerySubject:
    """Describe a spec that is no revision yet, to tell which of its components a check would read."""
    exporters = _rank_exporters(
        kind, (exporter for _, exporter in list_exporters(kind, spec_text, "workload"))
    )
    return QuerySubject("", "", "", _detect_engine(exporters, spec_text), exporters=exporters)


def subject_of(
    key: WorkloadKey, history: History, state: State, revision_id: str | None = None, kind: Kind | None = None
) -> QuerySubject:
    """Describe a revision, by default the candidate. Without `kind`, only labels select its pods."""
    revision = history[revision_id or state.candidate or ""]
    is_stable = revision.id == state.stable
    other = history.get(state.candidate if is_stable else state.stable)
    exporters = _rank_exporters(kind, _revision_exporters(kind, key, state, revision, other)) if kind else ()
    stable = None if is_stable or other is None else subject_of(key, history, state, other.id, kind)
    engine = _detect_engine(exporters, revision.text)
    return QuerySubject(
        key.namespace,
        key.name,
        revision.id,
        engine,
        _changed_role_revisions(revision, other),
        exporters,
        stable,
        _router_counter(key, state, revision.id),
        by_name=bool(exporters and is_parallel(state.strategy) and state.graph(revision.id)),
    )


def _router_counter(key: WorkloadKey, state: State, revision: str) -> RouterCounter | None:
    for pool in (*state.routed.pools, *state.routed.retiring) if state.routed is not None else ():
        if pool.revision == revision:
            counter = istio_counter if pool.backend is Backend.SERVICE else kthena_counter
            return counter(key.namespace, pool.name)
    return None


def _revision_exporters(
    kind: Kind, key: WorkloadKey, state: State, revision: Revision, other: Revision | None
) -> Iterator[Exporter]:
    """Yield a revision's exporters, including those of workers that it borrows from another graph."""
    # After a switch from the parallel strategy, all revisions share the object that stable had.
    graph = state.graph(revision.id if is_parallel(state.strategy) else state.stable)
    own_components = graph.holds if graph else ()  # only set for a graph that has just routers
    for component, exporter in list_exporters(kind, revision.text, graph.name if graph else key.name):
        labels = revision.injection.labels_for(component)
        has_same_labels = other is not None and labels == other.injection.labels_for(component)
        # The pattern of stable's pod names then matches the candidate's, so only its past can be measured.
        is_replaced = state.shares_object and state.candidate is not None and revision.id == state.stable
        if not own_components or component in own_components:
            yield replace(
                exporter,
                revision=labels.get(REVISION_LABEL, ""),
                role_revision=labels.get(ROLE_LABEL, ""),
                shared=is_replaced or (has_same_labels and not (graph and is_parallel(state.strategy))),
            )
    if graph and graph.workers:
        borrowed = list_exporters(kind, revision.text, graph.workers)
        yield from (
            replace(exporter, shared=True)
            for component, exporter in borrowed
            if component not in own_components
        )


def _rank_exporters(kind: Kind, exporters: Iterable[Exporter]) -> tuple[Exporter, ...]:
    """Prefer Dynamo frontends, which see what clients see, unless they mix the traffic of two revisions.

    Shared exporters rank last only if the workload can roll out in steps (`kind.splits`).
    """

    def rank(exporter: Exporter) -> tuple[bool, bool]:
        return exporter.shared and kind.splits, exporter.engine is not Engine.DYNAMO

    return tuple(sorted(exporters, key=rank))


def _detect_engine(exporters: tuple[Exporter, ...], spec_text: Object) -> Engine | None:
    known = (exporter.engine for exporter in exporters if exporter.serves_requests and exporter.engine)
    return next(known, None) if exporters else infer_engine(spec_text)


def _changed_role_revisions(revision: Revision, other: Revision | None) -> tuple[str, ...]:
    """Return the role-revision labels of the roles that differ; none if one label covers all roles."""
    before = other.injection.labels if other is not None else {}
    changed = (labels for name, labels in revision.injection.labels.items() if before.get(name) != labels)
    return tuple(sorted({labels[ROLE_LABEL] for labels in changed if ROLE_LABEL in labels}))

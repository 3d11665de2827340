"""Warn about references that break when a rollout renames a workload's object.

The Parallel (NewGraph) strategy runs each revision as a separate object, called a graph after the
DynamoGraphDeployment, and named after the revision. The first such rollout retires the object that has the
workload's plain name, so pass-through objects that mention that name stop working. Selectors, routes and the
addresses of Services are the subject of `stranded_senders.py`.
"""

from collections.abc import Collection, Iterable, Iterator

from gitops_rollout.api.json_values import Json, Object, mapping, sequence
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.deployment_names import warn_of_named_deployment
from gitops_rollout.source.passthrough.references import read_references
from gitops_rollout.source.passthrough.selectors import SENDING_KINDS
from gitops_rollout.source.passthrough.stale_selectors import GRAPH_RENAMED
from gitops_rollout.workloads.autoscalers.targets import FOLLOWING_KINDS
from gitops_rollout.workloads.deployment.manifest import KIND as DEPLOYMENT
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.routes.pickers.pool_argument import read_pool_name

_Path = tuple[str | int, ...]
_MAX_LISTED = 5
_HANDLED_KINDS = frozenset({*SENDING_KINDS, *FOLLOWING_KINDS, "ModelRoute"})
"""Senders hold the rollout, autoscalers are moved to the new object, and a ModelRoute names no workload."""


def warn_of_renames(source: Source, rendered_plans: Iterable[tuple[Kind, RenderedPlan]]) -> Iterator[Problem]:
    """Yield GRAPH_RENAMED if a rollout is about to retire a name that a pass-through object mentions."""
    for kind, rendered in rendered_plans:
        key, state = rendered.key, rendered.state
        if kind.kind == DEPLOYMENT:
            if any(graph.name != key.name for graph in state.graphs):
                yield from warn_of_named_deployment(source, key)
            continue
        retires_plain_name = any(graph.name == key.name for graph in graphs.graphs_of(state, state.stable))
        # At the stage "named", the new revision's object has a name but is not published yet.
        has_new_graph = any(graph.stage == "named" for graph in state.graphs)
        if not retires_plain_name or not has_new_graph:
            continue
        names = _retired_names(kind, key, rendered)
        # A component's name is also that of its Service, so only a reference with another kind counts here.
        untyped = names & {key.name, f"{key.name}-pool"}
        staying = {
            (found.kind, found.name) for found in source.passthrough if found.namespace == key.namespace
        }
        referrers = [
            f"{object_key.kind}/{object_key.name}"
            for object_key in sorted(source.passthrough)
            if object_key.namespace == key.namespace
            and object_key.kind not in _HANDLED_KINDS
            and key.name.encode() in source.passthrough[object_key].raw
            and any(
                name in (untyped if named_kind in ("", "Service") else names)
                and (named_kind, name) not in staying
                for named_kind, name in _mentions(object_key, source.passthrough[object_key].value)
            )
        ]
        if referrers:
            yield _warning(key, names, referrers)


def _retired_names(kind: Kind, key: WorkloadKey, rendered: RenderedPlan) -> set[str]:
    """Return the names that stop serving after the rollout.

    These are the names of the graph, its pool and its components. If the new revision keeps using the old
    graph's workers, only the names of the replaced components are affected.
    """
    state, stable = rendered.state, rendered.plan.history.get(rendered.state.stable)
    components = kind.components(stable.text) if stable is not None else {}
    graph_is_shared = key.name in graphs.shared_graph_names(state, state.stable)
    replaced = graphs.unshared_components(state, components) if graph_is_shared else components
    component_names = {f"{key.name}-{name.lower()}" for name in replaced}
    return component_names if graph_is_shared else {key.name, f"{key.name}-pool", *component_names}


def _mentions(key: ObjectKey, manifest: Object) -> Iterator[tuple[str, str]]:
    """Yield the kind and the name of everything that an object may refer to. An unknown kind is empty."""
    references = {found.path: found.target for found in read_references(key, manifest) if found.target.kind}
    yield from ((target.kind, target.name) for target in references.values())
    pool = read_pool_name(manifest) if key.kind == DEPLOYMENT else ""
    for word in _list_words(manifest, (), references):
        yield (Backend.POOL.value if word == pool else ""), word


def _list_words(value: Json, path: _Path, skipped: Collection[_Path]) -> Iterator[str]:
    """Yield the strings of a value. Metadata and selectors hold labels, not references."""
    if path in skipped:
        return
    if isinstance(value, str):
        yield value
    for index, member in enumerate(sequence(value)):
        yield from _list_words(member, (*path, index), skipped)
    for field, member in mapping(value).items():
        if field != "metadata" and not field.lower().endswith("selector"):
            yield from _list_words(member, (*path, field), skipped)


def _warning(key: WorkloadKey, names: set[str], referrers: list[str]) -> Problem:
    shown = first_few(referrers, _MAX_LISTED)
    effect = f"nothing is called {key.name} any more"
    if key.name not in names:
        effect = f"{' and '.join(sorted(names))} no longer serves"
    message = (
        f"after this rollout {effect}, but {shown} names it. Select labels that every revision carries, or "
        "name the new object after the rollout"
    )
    return Problem(code=GRAPH_RENAMED, message=f"{workload_ref(key)}: {message}")

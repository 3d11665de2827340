"""Router-only updates: a new graph of frontends that uses the workers of an existing graph.

Under strategy Parallel, a change to the routers alone would otherwise duplicate all GPU workers. If a
compatibility contract (the user's declaration that two components work together across revisions) allows it,
the new graph contains only the changed routers.

A frontend discovers workers in every Dynamo namespace that starts with `DYN_NAMESPACE_PREFIX`. The operator
sets this to the graph's own namespace unless the template sets it, so that variable is used to point the
frontend at the other graph. `DYN_NAMESPACE` would not work: the prefix overrides it, an empty prefix matches
everything, and the exact namespace ends in a hash that only the operator knows. Graphs are named so that no
namespace is a prefix of another, so the prefix matches exactly one graph.

The whole graph is rolled out instead if `gateway.component` is unchanged, or anything but a frontend changed,
including an endpoint picker; if a router has a `scalingAdapter` or sets its own Dynamo namespace; if the
graph has a planner, which scales by its own routers' measurements; if Grove runs it; or if another graph's
name starts with that of the workers' graph. Later routers use the same workers, and a rollback scales its own
routers up again.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import product

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.dynamograph.constants import MAIN_CONTAINER
from gitops_rollout.workloads.dynamograph.controllers import may_be_one_gang
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.rendering.parallel import autoscaled_components
from gitops_rollout.workloads.dynamograph.revision import canonical_form
from gitops_rollout.workloads.dynamograph.revision.restarts import changed_components
from gitops_rollout.workloads.protocol import ROUTER, WORKER, RouterOnlyUpdate, TextWithContracts
from gitops_rollout.workloads.values import without

NAMESPACE_PREFIX_VARIABLE = "DYN_NAMESPACE_PREFIX"
_NAMESPACE_VARIABLES = (NAMESPACE_PREFIX_VARIABLE, "DYN_NAMESPACE")
_NAMESPACE_FLAG = "--namespace"
_PLANNERS = ("planner",)


def detect_router_only_update(
    old: TextWithContracts,
    new: TextWithContracts,
    controls: Object,
    entry_component: str,
    operator_mode: Dynamo | None = None,
) -> RouterOnlyUpdate:
    """Check whether only routers changed and they can use the workers of `old`, whose graph then stays.

    `entry_component` receives the traffic. A reason for refusing is given only if the user
    declared a contract.
    """
    before, after = GraphManifest(old.text), GraphManifest(new.text)
    changed = changed_components(old.text, new.text)
    routers = [component for component in after.components() if component.name in changed]
    workers = [component for component in after.components() if component.is_worker]
    same_components = before.by_name().keys() == after.by_name().keys()
    same_structure = same_components and _non_pod_form(old.text) == _non_pod_form(new.text)
    # So far `routers` holds every changed component. Anything but a change of routers alone is an ordinary
    # update, which needs a complete graph and no explanation.
    if not routers or not workers or not same_structure or not all(map(_is_router, routers)):
        return RouterOnlyUpdate()
    contracts = [_contracts_by_pair(side, routers, workers) for side in (old, new)]
    # Without any contract between these routers and workers, the user has not asked to share the workers.
    if not any(any(names) for by_pair in contracts for names in by_pair.values()):
        return RouterOnlyUpdate()
    # Either revision has a router-worker contract, so the user expects sharing: explain any refusal.
    why = _describe_contract_mismatch(*contracts) or next(_binding_obstacles(after, routers, controls), "")
    if not why and entry_component not in changed:
        why = f"{entry_component}, which receives the requests, is unchanged"
    if not why and may_be_one_gang(operator_mode, old.text, controls):
        why = "under Grove, the scheduler may evict the old graph's workers once its routers have stopped"
    return RouterOnlyUpdate(why_not=why) if why else RouterOnlyUpdate(frozenset(changed))


def router_contracts(source_text: Object, declared: Iterable[Contract]) -> tuple[Contract, ...]:
    """Return the sorted router-worker contracts, from the graph itself and from `declared`."""
    graph = GraphManifest(source_text)
    components = list(graph.components())
    workers = [component for component in components if component.is_worker]
    pairs = list(product(filter(_is_router, components), workers))
    known = {*declared, *canonical_form.declared_contracts(graph)}
    relevant = (contract for contract in known if any(_covers(contract, *pair) for pair in pairs))
    return tuple(sorted(relevant, key=lambda contract: (contract.edge, contract.contract)))


def bind_routers(manifest: Object, components: Collection[str], namespace: str) -> Object:
    """Reduce a rendered graph to `components`, and point them at the workers in a Dynamo namespace."""
    spec = dict(mapping(manifest.get("spec")))
    variable: Object = {"name": NAMESPACE_PREFIX_VARIABLE, "value": namespace}
    if isinstance(spec.get("components"), list):
        entries = (mapping(component) for component in sequence(spec["components"]))
        spec["components"] = [
            _add_main_env(component, variable) for component in entries if component.get("name") in components
        ]
    if isinstance(spec.get("services"), dict):
        spec["services"] = {
            name: {**mapping(component), "envs": [*sequence(at(component, "envs")), variable]}
            for name, component in mapping(spec["services"]).items()
            if name in components
        }
    if order := sequence(at(spec, "restart", "strategy", "order")):
        # Dynamo's webhook requires the restart order to name exactly the graph's components.
        spec = with_at(spec, ("restart", "strategy", "order"), [name for name in order if name in components])
    return {**manifest, "spec": spec}


def _add_main_env(component: Object, variable: Object) -> Object:
    path = ("podTemplate", "spec", "containers")
    containers: list[Json] = [
        {**mapping(container), "env": [*sequence(at(container, "env")), variable]}
        if at(container, "name") == MAIN_CONTAINER
        else container
        for container in sequence(at(component, *path))
    ]
    return with_at(component, path, containers)


def _is_router(component: Component) -> bool:
    """Treat everything but workers and planners as a router: Dynamo's standalone routers have no type."""
    return not component.is_worker and component.type not in _PLANNERS


def _non_pod_form(source_text: Object) -> bytes:
    """Serialise the revisioned fields that affect no pod, except for contracts."""
    return canonical_bytes(dict(without(canonical_form.non_pod_fields(source_text), ("contracts",))))


_ContractsByPair = Mapping[tuple[str, str], frozenset[str]]


def _contracts_by_pair(
    side: TextWithContracts, routers: Collection[Component], workers: Collection[Component]
) -> _ContractsByPair:
    """Return the names of the contracts that cover each (router, worker) pair."""
    return {
        (router.name, worker.name): frozenset(
            contract.contract for contract in side.contracts if _covers(contract, router, worker)
        )
        for router in routers
        for worker in workers
    }


def _covers(contract: Contract, router: Component, worker: Component) -> bool:
    return contract.joins({router.name, router.type, ROUTER}, {worker.name, worker.type, WORKER})


def _describe_contract_mismatch(before: _ContractsByPair, after: _ContractsByPair) -> str:
    """Describe the first pair whose contracts are missing or differ between the revisions, or return ""."""
    for pair, names in after.items():
        if names and names == before[pair]:
            continue
        old, new = (" and ".join(sorted(side)) or "no contract" for side in (before[pair], names))
        return f"{' and '.join(pair)} use {old} in stable and {new} in the candidate"
    return ""


def _binding_obstacles(
    graph: GraphManifest, routers: Collection[Component], controls: Object
) -> Iterator[str]:
    """Yield each reason why the routers cannot be pointed at another graph's workers."""
    autoscaled = autoscaled_components(graph.value, controls)
    if at(graph.spec, "experimental", "componentGroups"):
        yield "its component groups name components that a routers-only graph lacks"
    for planner in (component.name for component in graph.components() if component.type in _PLANNERS):
        yield f"{planner} scales its workers by metrics from the routers of its own graph"
    for router in routers:
        if router.type == "epp":
            yield (
                f"{router.name} is an endpoint picker, whose pool contains only the workers of its own graph"
            )
        elif router.type != "frontend":
            yield f"{router.name} is not a frontend: it finds its workers by arguments, not by a variable"
        if sets_own_namespace(graph, router):
            variables = " or ".join(_NAMESPACE_VARIABLES)
            yield f"{router.name} sets the location of its workers itself ({_NAMESPACE_FLAG}, {variables})"
        if router.name in autoscaled:
            yield f"{router.name} has a scaling adapter, which would keep scaling stable's"


def sets_own_namespace(graph: GraphManifest, router: Component) -> bool:
    """Return whether a component overrides the Dynamo namespace that the operator gives it."""
    env = (*sequence(graph.spec.get(graph.env_field)), *sequence(router.main_container.get("env")))
    words = (*sequence(router.main_container.get("command")), *sequence(router.main_container.get("args")))
    return any(at(entry, "name") in _NAMESPACE_VARIABLES for entry in env) or any(
        _NAMESPACE_FLAG in text(word) for word in words
    )

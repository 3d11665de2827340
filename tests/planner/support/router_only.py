"""Builders for router-only rollouts, in which new routers use the workers of an existing graph."""

from collections.abc import Mapping

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Contract
from tests.planner.support import graphs
from tests.planner.support.graphs import SIZES, GraphStage
from tests.planner.support.stage import HOME
from tests.prepared import built_once

OLD, NEW, NEWER = "router:1.0.0", "router:2.0.0", "router:3.0.0"
WORKERS, OTHERS = "engine:1.0.0", "engine:2.0.0"
CONTRACT = Contract.between("router", "worker", "frontend-worker/1.5")
ROUTERS, ALL_WORKERS = ("Frontend",), ("Decode", "Prefill")


def image(name: str) -> Object:
    return {"podTemplate": {"spec": {"containers": [{"name": "main", "image": name}]}}}


def graph(
    router: str, workers: str = WORKERS, sizes: Mapping[str, int] | None = None, **more: Json
) -> Object:
    """Build a graph with separate images for its frontend and its workers."""
    return graphs.graph(workers, sizes, changed={"Frontend": image(router)}, **more)


def policy(*contracts: Contract, **fields: object) -> Policy:
    """Build a policy that declares a contract between routers and workers."""
    return graphs.policy(contracts=contracts or (CONTRACT,), **fields)  # type: ignore[arg-type]


def attached(terms: Policy | None = None, wanted: Object | None = None) -> GraphStage:
    """Return a stable graph on router:1.0.0 with its route attached."""
    return graphs.attached(terms or policy(), wanted or graph(OLD))


@built_once
def mid_rollout(*gates: str, terms: Policy | None = None, wanted: Object | None = None) -> GraphStage:
    """Return a graph that is rolling out router:2.0.0, with these gates merged."""
    if not gates:
        return attached(terms).source(wanted or graph(NEW)).settle()
    return mid_rollout(*gates[:-1], terms=terms, wanted=wanted).through(gates[-1])


ROUTER_GATES = (
    "canary",
    "canary-traffic",
    "half-traffic",
    "drained",
    "all",
    "all-traffic",
    "drained",
    "complete",
)
"""The gates of a full rollout. There is no `half`: the canary already is one of two routers."""


def promoted(terms: Policy | None = None) -> GraphStage:
    """Return a workload on router:2.0.0 that still uses the workers of the original graph."""
    return mid_rollout(*ROUTER_GATES, terms=terms)


def worker_namespace(value: Object, component: str = "Frontend") -> Json:
    """Return the Dynamo namespace in which a component looks for workers, or None if it sets none."""
    listed = [entry for entry in sequence(at(value, "spec", "components")) if at(entry, "name") == component]
    containers = at(mapping(listed[0]), "podTemplate", "spec", "containers")
    env = sequence(at(mapping(sequence(containers)[0]), "env"))
    return next(
        (at(variable, "value") for variable in env if at(variable, "name") == "DYN_NAMESPACE_PREFIX"), None
    )


def graph_with_router(stage: GraphStage, router: str) -> Object:
    """Return the published graph whose frontend runs this image."""
    return next(manifest for manifest in stage.graphs.values() if stage.image_in(manifest) == router)


def published(files: Mapping[str, bytes]) -> list[Object]:
    """Return the graphs among the files of one commit."""
    paths = [path for path in files if path.startswith(f"{HOME}/capacity/dgd")]
    return [mapping(load(files[path], Limits())[0].value) for path in paths]


def total_replicas(files: Mapping[str, bytes]) -> dict[str, int]:
    """Sum the replicas of all published graphs per component."""
    totals: dict[str, int] = {}
    for manifest in published(files):
        for component in sequence(at(manifest, "spec", "components")):
            count, name = at(component, "replicas"), text(at(component, "name"))
            totals[name] = totals.get(name, 0) + (count if isinstance(count, int) else 1)
    return totals


WORKERS_ONLY = {**SIZES, "Frontend": 0}
"""The sizes of a graph that only provides workers: all of them, and no routers."""

"""What each way in which Dynamo's operator runs a graph does with one that changes: one row a way.

Everything that promises something about pods of a graph reads this table: `diff`, gate texts, orders and the
simulated world. A fact that nobody has seen is a no. The facts of managed and lws were seen on the operator
of August 2026 over a real API server; Grove was not run, and the proposal is what no release does.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.values import Object, at
from gitops_rollout.kinds.dynamograph.graph import Graph
from gitops_rollout.kinds.dynamograph.words import ENABLE_GROVE, WORKLOAD_PROVIDER


@dataclass(frozen=True, slots=True, kw_only=True)
class Controller:
    """One way. Every field is a promise that it keeps, or does not."""

    way: Dynamo
    surges: bool
    """It makes more pods than desired while it replaces them. Else it takes one away before the next."""
    surges_back: bool
    """It goes back as it went, by its surge. Else the generation that is given up goes at once, and the one
    before comes from nothing (dgd_worker_rollout_reconciler: completeRollingUpdate)."""
    retires: bool
    """A generation that is no more wanted goes. Else it stays, and goes on serving (only
    deleteOldWorkerDCDs deletes, and only the managed way calls it)."""
    restarts_meanwhile: bool
    """Another restart id is taken in the middle of an update. Else the whole object is refused."""
    partitions: bool
    """Its CRD has `spec.rollout`."""


CONTROLLERS: Mapping[Dynamo, Controller] = {
    Dynamo.MANAGED: Controller(
        way=Dynamo.MANAGED,
        surges=True,
        surges_back=False,
        retires=True,
        restarts_meanwhile=False,
        partitions=False,
    ),
    Dynamo.GROVE: Controller(
        way=Dynamo.GROVE,
        surges=False,
        surges_back=True,
        retires=True,
        restarts_meanwhile=False,
        partitions=False,
    ),
    Dynamo.LWS: Controller(
        way=Dynamo.LWS,
        surges=True,
        surges_back=False,
        retires=False,
        restarts_meanwhile=False,
        partitions=False,
    ),
    Dynamo.PROPOSAL: Controller(
        way=Dynamo.PROPOSAL,
        surges=True,
        surges_back=True,
        retires=True,
        restarts_meanwhile=True,
        partitions=True,
    ),
}
"""The total table (found on the operator of August 2026, rows A1, A2 and A4 of docs/fidelity.md)."""


def possible(configured: Dynamo | None, source: Object, controls: Object) -> tuple[Controller, ...]:
    """Give who may run a graph. What the graph says of itself counts before what is `told`.

    Without Grove it is the graph that decides: LeaderWorkerSets where a component takes several nodes, the
    operator itself else. Where nobody says whether there is Grove, several nodes may be run either way.
    """
    several = any(one.multinode for one in Graph(source).by_name().values())
    without = Dynamo.LWS if several else Dynamo.MANAGED
    if configured is Dynamo.PROPOSAL:
        return (CONTROLLERS[configured],)
    grove = _grove(controls)
    if grove is None and configured is not None:
        grove = configured is Dynamo.GROVE
    if grove is None:
        return (CONTROLLERS[without], *([CONTROLLERS[Dynamo.GROVE]] if several else []))
    return (CONTROLLERS[Dynamo.GROVE if grove else without],)


def _grove(controls: Object) -> bool | None:
    """Say whether a graph is Grove's as its own annotations have it; None: they say nothing."""
    provider = at(controls, "metadata", "annotations", WORKLOAD_PROVIDER)
    if provider in _PROVIDERS:
        return _PROVIDERS[str(provider)]
    enabled = at(controls, "metadata", "annotations", ENABLE_GROVE)
    # The operator takes everything but "false" for a yes, where there is Grove at all.
    return None if enabled is None else enabled != "false"


_PROVIDERS: Mapping[str, bool] = {"grove": True, "component": False}

"""Order the shutdown of a graph: the components that send work stop before those that receive it.

Prefill always outlasts decode. If clients connect through a Service, all workers outlast the frontends: an
open connection stays on its frontend until that process ends, and fails once the workers have left.
"""

from gitops_rollout.planner.state.model import Graph, State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def components_behind_frontends(state: State, graph: Graph) -> frozenset[str]:
    """Return the components that outlast a graph's frontends; none if the rollout does not scale those."""
    names = frozenset(graph.replicas or ())
    frontends = names & list_frontends(state)
    return names - frontends if frontends else frozenset()


def stopped_senders(kind: Kind, history: History, state: State, revision: str | None) -> frozenset[str]:
    """Return the components that a revision's shutdown has stopped first, while the others still run.

    Only their pods can send the others any work. So the others are drained once those pods are gone.
    """
    recorded = history.get(revision)
    if recorded is None:
        return frozenset()
    replicas = graphs.replicas_of(state, revision)
    own = graphs.unshared_components(state, replicas)
    senders = own & list_frontends(state) or own - graphs.list_stopped_last(kind, recorded.text)
    running = {name for name in own if replicas[name]}
    return senders if running and not running & senders else frozenset()


def list_frontends(state: State) -> frozenset[str]:
    """Return the components that stop first, because clients may hold connections to them."""
    if route_of(state).stops_frontends_first:
        return frozenset(service.component for service in state.followed_services)
    return frozenset()

"""Which gate is due: it follows from the state alone, so that an approval is judged against what was
published and never against today's source (R15).
"""

from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.phases import owners
from gitops_rollout.rollout.routers.router_policy import before
from gitops_rollout.rollout.state.capacity import Ground
from gitops_rollout.rollout.state.facts import About, Fact
from gitops_rollout.rollout.state.gate import COMPLETE, Gate, plain, returning, steps_of
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.strategies.ground import ground
from gitops_rollout.rollout.strategies.registry import strategy_of
from gitops_rollout.rollout.traffic import route_gates, routing
from gitops_rollout.rollout.transitions import needs


def due(kind: Kind, history: History, state: State) -> Gate | None:
    """Give the one gate that this state asks for, None when there is nothing to ask (or to move)."""
    policy = state.accepted.terms
    if state.withdraw is not None:
        asked = state.withdraw.stage
        return None if asked == "remove" else plain(kind, history, state, asked)
    if policy.suspend and not _goes_down(state):
        return None
    return before(kind, history, state, _not_withdrawn(kind, history, state))


def _goes_down(state: State) -> bool:
    """Say whether a way down is on: back to stable, or to what was stable before (R13)."""
    back = state.candidate is not None and state.offered is None
    return back or (state.offered is not None and returning(state))


def _not_withdrawn(kind: Kind, history: History, state: State) -> Gate | None:
    route = route_gates.route_due(kind, history, state) if state.candidate is None else None
    if route is not None:
        return route
    if state.candidate is None and state.offered is None:
        return owners.due(kind, history, state)
    land = ground(kind, history, state)
    wait = route_gates.way_down(kind, history, state)
    if wait is not None:
        return wait
    if state.offered is None:
        return None if strategy_of(kind).has_to_leave(state, land) else plain(kind, history, state, COMPLETE)
    return _step_due(kind, history, state, land)


def _step_due(kind: Kind, history: History, state: State, land: Ground) -> Gate | None:
    """Give the gate of a step: its replicas first, then its requests, then the next one's."""
    declined = state.rejected is not None and state.rejected.revision == state.offered
    stuck = routing.wanted(state) and (land.empty or routing.refused(kind, history, state))
    if declined or stuck:
        return None
    return strategy_of(kind).step_due(kind, history, state, land)


def all_ahead(kind: Kind, history: History, state: State) -> list[Gate]:
    """Give the gates of all steps from the one that is due, each as if it were asked now."""
    first = due(kind, history, state)
    names = [step.name for step in steps_of(kind, state)]
    if first is None or first.partition is None or first.step not in names:
        return []
    return [first, *strategy_of(kind).gates_after(kind, history, state, first)]


def ahead(kind: Kind, history: History, state: State, step: str) -> Gate | None:
    """Give the gate of a step that is due or comes after it."""
    return next((one for one in all_ahead(kind, history, state) if one.step == step), None)


def leaving(kind: Kind, history: History, state: State) -> Fact | None:
    """Give the fact that the requests of a revision have ended, where the gate that is due stands on it."""
    gate = due(kind, history, state)
    required = needs(state, gate) if gate is not None else ()
    return next((fact for fact in required if fact.about is About.DRAINED), None)

"""How many replicas are published for each revision, by component."""

from collections.abc import Mapping
from typing import TypeAlias

from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.kinds.observed import Asked
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.strategies import sides

Replicas: TypeAlias = Mapping[str, Thresholds]
"""Replicas by revision and component."""


def given(state: State, asked: Mapping[str, Mapping[str, Asked]], *, one_object: bool) -> Replicas:
    """Share out what the published objects ask for, which are named in `asked`."""
    found: dict[str, Thresholds] = {}
    apart = {one.name: one.revision for one in state.graphs}
    wanted = {name: {part: one.replicas for part, one in parts.items()} for name, parts in asked.items()}
    for name, parts in asked.items():
        revision = apart.get(name)
        if one_object or revision is None:
            found |= _split(parts, state)
        else:
            found[revision] = side_of(state, revision, wanted)
    return found


def _split(asked: Mapping[str, Asked], state: State) -> Replicas:
    """Give how one object is shared out: what it leaves on what ran before is stable's."""
    total = {name: one.replicas for name, one in asked.items()}
    if state.candidate is None:
        return {state.stable: total}
    low = (state.partition or {}).get(WHOLE, 0)
    stable = {name: min(one.replicas, max(one.kept, low)) for name, one in asked.items()}
    coming = {name: count - stable[name] for name, count in total.items()}
    return {state.stable: stable, state.candidate: coming}


def side_of(state: State, revision: str, wanted: Mapping[str, Thresholds]) -> Thresholds:
    """Give the replicas that serve a revision, of those that each graph asks for: of its own graph, and of
    the one whose workers it uses.
    """
    return {
        name: count
        for graph in sides.side(state, revision)
        for name, count in wanted.get(graph.name, {}).items()
        if sides.holder(state, revision, name) == graph.name
    }

"""Invariants of routes and pools at every commit, under random sequences of user actions."""

from itertools import pairwise
from math import ceil

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.workloads.routes.gateway_api.lint import lint_route
from gitops_rollout.workloads.routes.gateway_api.schema.inferencepool import pool_problems
from tests.drawn import drawn
from tests.planner.support.ordinal_simulation import Move
from tests.planner.support.traffic_simulation import MARKED, PLAIN, POLICIES, Moment, TrafficSimulation

pytestmark = pytest.mark.slow

MOVES: list[Move] = [
    *[("merge", None)] * 9,
    *[("image", f"engine:{name}") for name in "abc"],
    *[("replicas", number) for number in (0, 1, 2, 3, 6)],
    *[("policy", name) for name in POLICIES],
    *[("edit", None), ("revert", None), ("promote", "half"), ("promote", "all")],
    *[("abort", None), ("decline", None), ("retry", None), ("later", 11), ("later", 1)],
]
START: list[Move] = [("image", "engine:b"), ("merge", None), ("merge", None)]
FULL: list[Move] = [*START, *[("merge", None)] * 7]


def runs() -> st.SearchStrategy[list[Move]]:
    return st.lists(st.sampled_from(MOVES), max_size=14).map(lambda rest: [*START, *rest])


def changed(before: Moment, after: Moment, path: str) -> bool:
    return before.files.get(path) != after.files.get(path)


def spec(value: Object) -> Json:
    return at(value, "spec")


def pools_exist_before_they_are_referenced(before: Moment, after: Moment) -> bool:
    return after.named - before.named <= before.pools.keys()


def referenced_pools_are_not_removed(before: Moment, after: Moment) -> bool:
    gone = before.pools.keys() - after.pools.keys()
    return not gone & before.named and not gone & after.named


def protected_pools_are_not_removed(before: Moment, after: Moment) -> bool:
    gone = before.pools.keys() - after.pools.keys()
    notes = [
        at(before.pools[name], "metadata", "annotations", "kustomize.toolkit.fluxcd.io/prune")
        for name in gone
    ]
    return notes == [
        "enabled" if at(before.pools[name], "kind") == "InferencePool" else None for name in gone
    ]


def commit_moves_pods_or_traffic_but_not_both(before: Moment, after: Moment) -> bool:
    moves_both = spec(before.workload) != spec(after.workload) and spec(before.route) != spec(after.route)
    return not moves_both or is_safe_in_either_order(before, after)


def is_safe_in_either_order(before: Moment, after: Moment) -> bool:
    """An abort may grow stable, and give it the traffic that the pods which it already has can carry."""
    stable = str(at(after.record, "state", "stable"))
    old_share, new_share = (moment.sent(PLAIN).get(stable, 0) for moment in (before, after))
    return (
        at(after.record, "state", "offered") is None
        and after.running(stable) > before.running(stable)
        and old_share < new_share <= ceil(100 * before.running(stable) / sum(before.pods.values()))
    )


def pool_specs_never_change(before: Moment, after: Moment) -> bool:
    both = before.pools.keys() & after.pools.keys()
    return all(spec(before.pools[name]) == spec(after.pools[name]) for name in both)


def routes_and_pools_are_valid(_before: Moment, after: Moment) -> bool:
    faults = [
        *(lint_route(after.route) if after.route else ()),
        *map(pool_problems, after.pools.values()),
    ]
    return not any(faults)


def at_most_two_revisions_get_traffic(_before: Moment, after: Moment) -> bool:
    return len({*after.sent(PLAIN), *after.sent(MARKED)}) <= 2


def traffic_targets_have_pods(_before: Moment, after: Moment) -> bool:
    """Fewer than two replicas cannot serve both revisions, so that case is exempt."""
    return sum(after.pods.values()) < 2 or all(
        after.running(revision) for revision in {*after.sent(PLAIN), *after.sent(MARKED)}
    )


def canary_header_selects_one_revision(_before: Moment, after: Moment) -> bool:
    marked, plain = after.sent(MARKED), after.sent(PLAIN)
    return marked == plain or len(marked) == 1


def all_traffic_is_routed_until_detach(before: Moment, after: Moment) -> bool:
    prune = at(before.route, "metadata", "annotations", "kustomize.toolkit.fluxcd.io/prune")
    kept = prune != ("enabled" if at(before.route, "kind") == "HTTPRoute" else None)
    return sum(after.sent(PLAIN).values()) == 100 or (not kept and not after.route)


def weight_rises_only_by_a_merge(before: Moment, after: Moment) -> bool:
    candidate, stable = (str(at(after.record, "state", who)) for who in ("candidate", "stable"))
    rises = [
        request
        for request in (PLAIN, MARKED)
        if after.sent(request).get(candidate, 0) > before.sent(request).get(candidate, 0)
    ]
    fence = str(before.record["fence"]).partition("-")[0]
    return not rises or stable == candidate or int(fence) == int(str(at(before.record, "state", "seq"))) + 1


INVARIANTS = [
    pools_exist_before_they_are_referenced,
    referenced_pools_are_not_removed,
    protected_pools_are_not_removed,
    commit_moves_pods_or_traffic_but_not_both,
    pool_specs_never_change,
    routes_and_pools_are_valid,
    at_most_two_revisions_get_traffic,
    traffic_targets_have_pods,
    canary_header_selects_one_revision,
    all_traffic_is_routed_until_detach,
    weight_rises_only_by_a_merge,
]


@given(moves=runs())
@example(moves=FULL)
@example(moves=[*FULL[:8], ("abort", None)])
@example(moves=[*FULL[:-1], ("abort", None), ("merge", None), ("merge", None), ("merge", None)])
@example(moves=[*FULL[:-1], ("image", "engine:a"), ("later", 11), ("later", 11), ("merge", None)])
@example(moves=[*FULL[:-1], ("image", "engine:c"), ("merge", None), ("merge", None)])
@example(moves=[*FULL[:-1], ("replicas", 6), ("replicas", 2)])
@example(moves=[*FULL[:7], ("replicas", 1), ("later", 11), ("merge", None), ("replicas", 6)])
@example(moves=[*FULL[:7], ("replicas", 0), ("later", 11), ("replicas", 3)])
@example(moves=[*START, ("replicas", 0), ("merge", None), ("edit", None)])
@drawn(60)
def test_invariants_hold_at_every_commit(moves: list[Move]) -> None:
    moments = [moment for _, moment in TrafficSimulation().moments(moves)]
    ours = [(before, after) for before, after in pairwise(moments) if not after.by_hand]
    assert [
        invariant.__name__
        for before, after in ours
        for invariant in INVARIANTS
        if not invariant(before, after)
    ] == []


@given(moves=runs())
@drawn(25)
def test_merging_all_gates_ends_on_one_revision(moves: list[Move]) -> None:
    play = TrafficSimulation()
    list(play.moments(moves))
    play.finish()
    state = play.stage.state
    assert (state.candidate, state.offered, state.published.has_traffic) == (None, None, False)


@given(moves=runs())
@drawn(25)
def test_rollback_returns_traffic_without_any_merge(moves: list[Move]) -> None:
    play = TrafficSimulation()
    list(play.moments([*moves, ("abort", None)]))
    for _ in range(4):
        play.stage.later(minutes=11).settle()
    state = play.stage.state
    assert state.offered is not None or not state.published.has_traffic

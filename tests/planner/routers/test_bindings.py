"""Router, prefill and decode of one request share a revision, unless a contract covers the pair."""

import json
from dataclasses import replace
from functools import cache
from itertools import combinations

from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.planner.routers import router_policy
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_bindings import (
    Binding,
    Bindings,
    contract_edges,
    is_compatible_binding,
    role_subsets,
    router_policy_body,
    router_policy_digest,
)
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from tests.planner.support.graphs import SIZES, GraphStage, graph, policy
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.router_invariants import serving_revisions

EDGES = (("router", "worker"), ("router", "prefill"), ("router", "decode"), ("prefill", "decode"))
ROLES = {"Frontend": "router", "Prefill": "prefill", "Decode": "decode"}
edges = st.sets(st.sampled_from(EDGES))
revisions = st.sampled_from(["rA", "rB", "rC"])
choices = st.dictionaries(st.sampled_from(["worker", "prefill", "decode"]), revisions)
bindings = st.builds(
    lambda default, others: Bindings.build(
        "serving", Binding(default, {}), [Binding(*item) for item in others.items()]
    ),
    revisions,
    st.dictionaries(revisions, choices, max_size=2),
)


def contracts(pairs: set[tuple[str, str]]) -> tuple[Contract, ...]:
    return tuple(Contract.between(*pair, "x/1") for pair in sorted(pairs))


def allowed(pairs: set[tuple[str, str]], role: str, other: str) -> bool:
    """Check whether a contract covers two roles, directly or as router and any worker."""
    known = {frozenset(pair) for pair in pairs}
    return frozenset((role, other)) in known or ("router" in (role, other) and frozenset(EDGES[0]) in known)


@cache
def offered(changed: frozenset[str]) -> GraphStage:
    """Return a workload whose offered revision changes only these components."""
    stage = GraphStage(graph(OLD), policy()).settle()
    images: dict[str, Object] = {
        name: {"podTemplate": {"spec": {"containers": [{"name": "main", "image": NEW}]}}} for name in changed
    }
    return stage.source(graph(OLD, changed=images)).settle()


def bind_candidate(changed: frozenset[str], pairs: set[tuple[str, str]]) -> tuple[State, Bindings]:
    """Return the state and the bindings after adding the candidate, as under the InPlace strategy."""
    head = offered(changed).head()
    state, history = head.file.state, head.history  # type: ignore[union-attr]
    state = _under(state, pairs)
    return state, router_policy.bindings_after_change(DYNAMO_GRAPH, history, state, "candidate-policy")


def _under(state: State, pairs: set[tuple[str, str]]) -> State:
    written = policy(contracts=contracts(pairs)).to_json()
    accepted = replace(state.accepted, policy=written)
    return replace(
        state, accepted=accepted, candidate=state.offered, bindings=Bindings("serving", state.stable)
    )


@given(st.sets(st.sampled_from(sorted(SIZES)), min_size=1).map(frozenset), edges)
def test_request_mixes_revisions_only_under_a_contract(
    changed: frozenset[str], pairs: set[tuple[str, str]]
) -> None:
    _, result = bind_candidate(changed, pairs)
    for triple in serving_revisions(router_policy_body(result, 1)):
        members = dict(zip(("router", "prefill", "decode"), triple, strict=True))
        for role, other in combinations(members, 2):
            assert members[role] == members[other] or allowed(pairs, role, other), (triple, pairs)


def test_without_a_contract_everything_is_of_one_revision() -> None:
    state, result = bind_candidate(frozenset({"Prefill"}), set())
    (bound,) = result.routers
    assert (bound.router, set(bound.chooses.values())) == (state.offered, {state.offered})


def test_new_router_uses_stable_workers_under_a_contract() -> None:
    state, result = bind_candidate(frozenset({"Frontend"}), {("router", "worker")})
    (bound,) = result.routers
    assert bound.chooses == {"prefill": state.stable, "decode": state.stable}


def test_prefill_and_decode_differ_only_with_their_own_contract() -> None:
    changed = frozenset({"Frontend", "Prefill"})
    state, result = bind_candidate(changed, {("router", "worker"), ("prefill", "decode")})
    (bound,) = result.routers
    assert bound.chooses == {"prefill": state.offered, "decode": state.stable}
    assert bind_candidate(changed, {("router", "worker")})[1].routers[0].uses_own_workers


def test_components_may_be_named_in_a_contract() -> None:
    named = (Contract.between("Frontend", "Decode", "x/1"),)
    assert contract_edges(named, ROLES) == {frozenset(("router", "decode"))}


@given(revisions, choices)
def test_without_contracts_only_a_single_revision_is_compatible(router: str, chooses: dict[str, str]) -> None:
    assert is_compatible_binding(router, dict.fromkeys(chooses, router), ())
    assert is_compatible_binding(router, chooses, ()) == (set(chooses.values()) <= {router})


@given(bindings, bindings, st.integers(1, 99), st.integers(1, 99))
def test_digests_are_equal_exactly_when_bodies_are(
    one: Bindings, other: Bindings, version: int, another: int
) -> None:
    same = router_policy_body(one, version) == router_policy_body(other, another)
    assert (
        router_policy_digest(router_policy_body(one, version))
        == router_policy_digest(router_policy_body(other, another))
    ) == same


@given(bindings, st.integers(1, 99))
def test_digest_ignores_json_formatting(one: Bindings, version: int) -> None:
    spelled = json.loads(json.dumps(router_policy_body(one, version), indent=7, sort_keys=True))
    assert router_policy_digest(spelled) == router_policy_digest(router_policy_body(one, version))


def test_role_subsets_are_ordered_largest_first() -> None:
    assert [*role_subsets({"b", "a"})] == [("a", "b"), ("a",), ("b",), ()]

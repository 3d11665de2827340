"""Properties of the reference router's policy handling, and its agreement with the simulated router."""

import json
from collections.abc import Sequence

from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.router.policy_schema import RoutingModel, parse_router_policy
from gitops_rollout.planner.state.router_bindings import Binding, Bindings, router_policy_body
from gitops_rollout.preview.simulate.cluster.routers import SimulatedRouters
from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.router.reference.policy import NO_POLICY, Conflict, RoutingPolicy
from gitops_rollout.router.reference.state import AGGREGATED, DISAGGREGATED

REVISIONS = st.sampled_from(["r-a", "r-b", "r-c"])
CHOSEN = st.one_of(
    st.fixed_dictionaries({"worker": REVISIONS}),
    st.fixed_dictionaries({"prefill": REVISIONS, "decode": REVISIONS}),
)


@st.composite
def policy_bindings(draw: st.DrawFn) -> Bindings:
    """Draw the bindings of a routing policy."""
    default = draw(REVISIONS)
    others = draw(st.dictionaries(REVISIONS.filter(lambda revision: revision != default), CHOSEN, max_size=2))
    return Bindings.build(
        draw(st.sampled_from(["serving", "chat"])),
        Binding(default, {"worker": default}),
        [Binding(name, chosen) for name, chosen in others.items()],
    )


PUTS = st.lists(st.tuples(st.integers(1, 5), policy_bindings()), max_size=12)


def read(bindings: Bindings, version: int) -> RoutingPolicy:
    model = parse_router_policy(json.dumps(router_policy_body(bindings, version)).encode())
    assert isinstance(model, RoutingModel), model
    return RoutingPolicy.from_model(model)


def held_after(puts: Sequence[tuple[int, Bindings]]) -> list[RoutingPolicy]:
    """Return the router's policy at the start and after each PUT, whether accepted or not."""
    held = [NO_POLICY]
    for version, bindings in puts:
        try:
            held.append(held[-1].validate_successor(read(bindings, version)))
        except Conflict:
            held.append(held[-1])
    return held


@given(policy_bindings(), st.integers(1, 10**17))
def test_a_router_reads_what_the_planner_writes(bindings: Bindings, version: int) -> None:
    assert read(bindings, version) == RoutingPolicy(version, bindings)


@given(PUTS)
def test_versions_never_fall_and_each_has_one_body(puts: list[tuple[int, Bindings]]) -> None:
    held = held_after(puts)
    assert [policy.version for policy in held] == sorted(policy.version for policy in held)
    assert len({policy.version for policy in held}) == len(
        {(policy.version, str(policy.bindings)) for policy in held}
    )


@given(PUTS)
def test_resending_the_current_policy_changes_nothing(puts: list[tuple[int, Bindings]]) -> None:
    assert all(
        policy.validate_successor(policy) == policy for policy in held_after(puts)[1:] if policy.version
    )


@given(PUTS)
def test_the_simulated_router_takes_and_refuses_the_same(puts: list[tuple[int, Bindings]]) -> None:
    simulated = SimulatedRouters(managed=True)
    simulated.track([Pod(1, "chat", "Frontend", "x", ready=False)])
    for version, bindings in puts:
        simulated.put(1, version, json.dumps(router_policy_body(bindings, version)).encode())
    last = held_after(puts)[-1]
    expected = {} if last.bindings is None else router_policy_body(last.bindings, last.version)
    assert (simulated.policies[1].version, simulated.policies[1].body) == (last.version, expected)


@given(policy_bindings(), REVISIONS, st.sampled_from([AGGREGATED, DISAGGREGATED]))
def test_a_router_chooses_for_all_roles_or_for_none(
    bindings: Bindings, own: str, roles: tuple[str, ...]
) -> None:
    chosen = RoutingPolicy(1, bindings).worker_revisions(own, roles)
    assert set(chosen) in ({*roles}, set())
    assert bool(chosen) <= bindings.covers(own)

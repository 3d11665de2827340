"""Test the value types for strategy, capacity, release groups and contracts, and their form in the rollout
file.
"""

import json
from fractions import Fraction
from math import ceil, floor

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, Policy, Timeouts
from gitops_rollout.api.policy.short_form import SHORT_POLICY
from gitops_rollout.api.policy.strategy import Capacity, Contract, ReleaseGroup, Strategy

amounts = st.builds(Amount, st.integers(0, 100), st.booleans())
capacities = st.builds(
    Capacity, max_surge=st.none() | amounts, max_unavailable=amounts.filter(lambda amount: amount.number > 0)
)
names = st.text(min_size=1, max_size=8)
groups = st.builds(ReleaseGroup, name=names, components=st.lists(names, min_size=1, max_size=3).map(tuple))
contracts = st.tuples(names, names, names).map(lambda parts: Contract.between(*parts))
policies = st.builds(
    Policy,
    strategy=st.none() | st.sampled_from(Strategy),
    renames=st.booleans(),
    capacity=capacities,
    release_groups=st.lists(groups, max_size=2).map(tuple),
    contracts=st.lists(contracts, max_size=2).map(tuple),
    retire_delay=st.integers(0, 10**6),
    timeouts=st.builds(Timeouts, **dict.fromkeys(Timeouts.model_fields, st.integers(0, 10**6))),
)


@given(amounts)
def test_an_amount_reads_back_as_it_is_written(amount: Amount) -> None:
    assert Amount.parse(amount.yaml_value) == amount


@given(amounts, st.integers(0, 10_000))
def test_an_amount_is_rounded_exactly(amount: Amount, replicas: int) -> None:
    exact = Fraction(amount.number * replicas, 100) if amount.percent else Fraction(amount.number)
    assert (amount.rounded_up(replicas), amount.rounded_down(replicas)) == (ceil(exact), floor(exact))


@pytest.mark.parametrize(
    "value", [-1, "101%", "05", "-5%", "100.1%", "1,500%", "%", "", None, True, 1.0, "٣%", []]
)
def test_invalid_amount_is_refused(value: Json) -> None:
    with pytest.raises(ValueError, match=r"amount|count"):
        Amount.parse(value)


@pytest.mark.parametrize("none", [Amount(0), Amount(0, percent=True)])
def test_capacity_refuses_zero_surge_with_zero_unavailable(none: Amount) -> None:
    with pytest.raises(ValueError, match="no replica could be replaced"):
        Capacity(max_surge=none, max_unavailable=none)


def test_the_ends_of_a_contract_have_no_order() -> None:
    contract = Contract.between("prefill", "decode", "nixl/0.7+fp8")
    assert contract == Contract.between("decode", "prefill", "nixl/0.7+fp8")
    assert contract.edge == ("decode", "prefill")
    with pytest.raises(ValueError, match="sorted"):
        Contract(edge=("prefill", "decode"), contract="nixl/0.7+fp8")


@given(policies)
def test_a_policy_of_a_graph_reads_back_from_the_rollout_file(policy: Policy) -> None:
    assert Policy.from_json(json.loads(json.dumps(policy.to_json()))) == policy


def test_written_defaults_are_recorded_like_omitted_ones() -> None:
    assert set(
        Policy(
            capacity=Capacity(), timeouts=Timeouts(drain=600, rollback=600, progress=3600, settle=10)
        ).to_json()
    ) == set(BUILT_IN_POLICY.to_json())


@pytest.mark.parametrize(
    ("timeouts", "recorded"),
    [
        (Timeouts(drain=60), {"drain": "1m", "rollback": "10m"}),
        (Timeouts(settle=20), {"drain": "10m", "rollback": "10m", "settle": "20s"}),
        (Timeouts(progress=60), {"drain": "10m", "rollback": "10m", "progress": "1m"}),
    ],
)
def test_progress_and_settle_timeouts_are_in_the_short_form_only_if_not_default(
    timeouts: Timeouts, recorded: Object
) -> None:
    short = SHORT_POLICY.shorten(Policy(timeouts=timeouts).to_json())
    assert (short["timeouts"], Policy.from_json(SHORT_POLICY.expand(short)).timeouts) == (recorded, timeouts)


def test_recorded_policy_uses_policy_syntax() -> None:
    policy = Policy(
        strategy=Strategy.NEW_GRAPH,
        renames=True,
        capacity=Capacity(max_surge=Amount(25, percent=True), max_unavailable=Amount(1)),
        release_groups=(ReleaseGroup(name="serving", components=("Frontend", "Decode")),),
        contracts=(Contract.between("router", "worker", "frontend-worker/1.5"),),
        retire_delay=1800,
    )
    short, built_in = (SHORT_POLICY.shorten(each.to_json()) for each in (policy, BUILT_IN_POLICY))
    assert {name: value for name, value in short.items() if name not in built_in} == {
        "strategy": "NewGraph",
        "renamesGraph": "Accepted",
        "capacity": {"maxSurge": "25%", "maxUnavailable": 1},
        "releaseGroups": [{"name": "serving", "components": ["Frontend", "Decode"]}],
        "compatibility": [{"edge": ["router", "worker"], "contract": "frontend-worker/1.5"}],
        "retireDelay": "30m",
    }


@pytest.mark.parametrize(
    "wrong",
    [
        {"strategy": "Blue"},
        {"capacity": {"maxSurge": 0}},
        {"capacity": {"maxUnavailable": "half"}},
        {"releaseGroups": [{"name": "serving"}]},
        {"compatibility": [{"edge": ["router"], "contract": "x/1"}]},
        {"compatibility": [{"edge": ["router", "worker"]}]},
        {"retireDelay": 30},
    ],
)
def test_invalid_recorded_policy_is_refused(wrong: Object) -> None:
    with pytest.raises(ValueError, match=r".+"):
        Policy.from_json({**BUILT_IN_POLICY.to_json(), **wrong})

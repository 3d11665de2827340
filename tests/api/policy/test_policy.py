"""Test the Share, Step and Policy value types: rounding, validation and their form in the rollout file."""

import json
from fractions import Fraction
from math import ceil

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, Deletion, GateMode, Policy, Proof, Step
from gitops_rollout.api.policy.short_form import SHORT_POLICY
from gitops_rollout.api.policy.steps import RESERVED_STEPS, Share

WHOLE = Share(100, percent=True)
shares = st.builds(Share, st.integers(1, 100), st.booleans())
names = st.from_regex(r"[a-z]([-a-z0-9]{0,10}[a-z0-9])?", fullmatch=True).filter(
    lambda name: name not in RESERVED_STEPS and not name.endswith("-traffic")
)


@st.composite
def policies(draw: st.DrawFn) -> Policy:
    percents = [
        Share(number, percent=True) for number in sorted(draw(st.sets(st.integers(1, 99), max_size=3)))
    ]
    counts = [Share(number) for number in sorted(draw(st.sets(st.integers(1, 9), max_size=3)))]
    steps = [*counts, *percents, WHOLE]
    named = draw(st.lists(names, min_size=len(steps), max_size=len(steps), unique=True))
    soaks = draw(st.lists(st.integers(0, 10**6), min_size=len(steps), max_size=len(steps)))
    return Policy(
        steps=tuple(
            Step(name=name, replicas=share, soak=soak)
            for name, share, soak in zip(named, steps, soaks, strict=True)
        ),
        soak=draw(st.integers(0, 10**6)),
        suspend=draw(st.booleans()),
        deletion=draw(st.sampled_from([Deletion.GATE, Deletion.KEEP])),
        revision_history_limit=draw(st.integers(0, 50)),
    )


@given(shares, st.integers(0, 10_000))
def test_a_share_is_rounded_up_within_what_is_desired(share: Share, desired: int) -> None:
    exact = ceil(Fraction(share.number, 100) * desired) if share.percent else share.number
    assert share.count_out_of(desired) == min(exact, desired)


@given(shares, st.integers(1, 10_000))
def test_share_of_a_positive_count_is_at_least_one(share: Share, desired: int) -> None:
    assert 1 <= share.count_out_of(desired) <= desired


@given(st.integers(0, 10_000))
def test_hundred_percent_is_the_full_count(desired: int) -> None:
    assert WHOLE.count_out_of(desired) == desired


@given(shares)
def test_a_share_reads_back_as_it_is_written(share: Share) -> None:
    assert Share.parse(share.yaml_value) == share


@pytest.mark.parametrize(
    "value", [0, -1, "0%", "101%", "05", "0.5%", "100.1%", "1,500%", "%", "", None, True, 1.0, "٣%", []]
)
def test_invalid_share_is_refused(value: Json) -> None:
    with pytest.raises(ValueError, match=r"share|count"):
        Share.parse(value)


@pytest.mark.parametrize(
    ("share", "name"), [(Share(1), "1"), (Share(25, percent=True), "25pct"), (WHOLE, "100pct")]
)
def test_unnamed_step_is_named_after_its_share(share: Share, name: str) -> None:
    assert share.step_name == name


@given(policies())
def test_a_policy_reads_back_from_the_rollout_file(policy: Policy) -> None:
    assert Policy.from_json(json.loads(json.dumps(policy.to_json()))) == policy


@pytest.mark.parametrize("field", sorted(BUILT_IN_POLICY.to_json()))
def test_a_recorded_policy_without_a_field_is_refused(field: str) -> None:
    recorded = BUILT_IN_POLICY.to_json()
    del recorded[field]
    with pytest.raises(ValueError, match=r".+"):
        Policy.from_json(recorded)


def test_a_recorded_policy_is_plain_and_readable() -> None:
    assert SHORT_POLICY.shorten(
        Policy(steps=(Step(name="all", replicas=WHOLE, soak=5400),), soak=60).to_json()
    ) == {
        "steps": [{"name": "all", "replicas": "100%", "soak": "1h30m", "gate": "Merge"}],
        "soak": "1m",
        "proof": "Manual",
        "suspend": False,
        "deletion": "Gate",
        "revisionHistoryLimit": 10,
    }


@pytest.mark.parametrize(
    "steps",
    [
        (),
        (Step(name="one", replicas=Share(1)),),
        (Step(name="most", replicas=Share(99, percent=True)),),
        (Step(name="all", replicas=WHOLE), Step(name="again", replicas=WHOLE)),
        (
            Step(name="a", replicas=Share(2)),
            Step(name="b", replicas=Share(2)),
            Step(name="c", replicas=WHOLE),
        ),
        (
            Step(name="a", replicas=Share(50, percent=True)),
            Step(name="b", replicas=Share(1)),
            Step(name="c", replicas=Share(25, percent=True)),
            Step(name="d", replicas=WHOLE),
        ),
        (Step(name="a", replicas=Share(1)), Step(name="a", replicas=WHOLE)),
        (Step(name="complete", replicas=WHOLE),),
        (Step(name="all-traffic", replicas=WHOLE),),
        (Step(name="A", replicas=WHOLE),),
        (Step(name="", replicas=WHOLE),),
        (Step(name="a/b", replicas=WHOLE),),
        (Step(name="x" * 21, replicas=WHOLE),),
    ],
)
def test_invalid_steps_raise(steps: tuple[Step, ...]) -> None:
    with pytest.raises(ValueError, match="steps"):
        Policy(steps=steps)


def test_counts_and_percentages_are_not_compared_with_each_other() -> None:
    steps = (
        Step(name="a", replicas=Share(25, percent=True)),
        Step(name="b", replicas=Share(3)),
        Step(name="c", replicas=Share(30, percent=True)),
        Step(name="d", replicas=WHOLE),
    )
    assert Policy(steps=steps).step("b") == steps[1]


def test_nothing_is_automatic_without_proof_by_a_cluster() -> None:
    automatic = (Step(name="all", replicas=WHOLE, gate=GateMode.AUTOMATIC),)
    with pytest.raises(ValueError, match=r"steps\[0\]\.gate"):
        Policy(steps=automatic)
    with pytest.raises(ValueError, match="deletion"):
        Policy(deletion=Deletion.AUTOMATIC)
    assert Policy(steps=automatic, proof=Proof.CLUSTER).first_automatic_field == "steps[0].gate"

"""Test the precedence of policy sources, which are merged field by field."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.policy.merge import MergedPolicy, PolicySelection, merge_policy
from gitops_rollout.api.policy.parsing import RevisionRollout, RolloutPolicy
from gitops_rollout.api.policy.policy import (
    BUILT_IN_POLICY,
    DOCUMENT_FIELDS,
    Deletion,
    GateMode,
    PolicySpec,
    Proof,
    Step,
)
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.policy.weakening import find_weakenings
from gitops_rollout.api.workload import WorkloadKey

CHAT = WorkloadKey("serving", "ModelServing", "chat")
LEVELS = [
    "RevisionRollout own",
    "RolloutPolicy ref (policyRef)",
    "RolloutPolicy note (annotation)",
    "RolloutPolicy near (folder specs/team)",
    "RolloutPolicy last (pipeline default)",
    "built-in",
]
HALF = (
    Step(name="half", replicas=Share(50, percent=True)),
    Step(name="all", replicas=Share(100, percent=True), soak=7),
)


def merged(*written: PolicySpec) -> MergedPolicy:
    """Merge one PolicyFields for each of the five levels above the built-in policy."""
    own, ref, note, near, last = written
    policies = {
        "ref": RolloutPolicy("ref", ref),
        "note": RolloutPolicy("note", note),
        "near": RolloutPolicy("near", near, for_folder=True, file="specs/team/p.yaml"),
        "far": RolloutPolicy("far", PolicySpec(soak=999), for_folder=True, file="specs/p.yaml"),
        "last": RolloutPolicy("last", last),
    }
    rollout = RevisionRollout("own", CHAT, "ref", own)
    return merge_policy(PolicySelection("specs/team/x/chat.yaml", rollout, "note", "last"), policies)


def origin(explained: MergedPolicy, field: str) -> str:
    return next(entry.origin for entry in explained.origins if entry.field == field)


@pytest.mark.parametrize("first", range(6))
def test_the_first_level_that_writes_a_field_decides_it(first: int) -> None:
    written = [
        PolicySpec(soak=level + 1, deletion=Deletion.KEEP) if level >= first else PolicySpec()
        for level in range(5)
    ]
    explained = merged(*written)
    assert explained.policy.soak == (first + 1 if first < 5 else 0)
    assert (origin(explained, "soak"), origin(explained, "deletion")) == (LEVELS[first], LEVELS[first])


def test_each_field_is_decided_on_its_own() -> None:
    explained = merged(
        PolicySpec(),
        PolicySpec(suspend=False),
        PolicySpec(suspend=True),
        PolicySpec(steps=HALF),
        PolicySpec(soak=5),
    )
    assert [step.soak for step in explained.policy.steps] == [5, 7]
    assert [origin(explained, field) for field in ("suspend", "steps", "soak")] == [
        LEVELS[1],
        LEVELS[3],
        LEVELS[4],
    ]


def test_without_anything_the_built_in_policy_holds() -> None:
    explained = merge_policy(PolicySelection(), {})
    assert (explained.policy, explained.problems) == (BUILT_IN_POLICY, ())
    assert {entry.origin for entry in explained.origins} == {"built-in"}


@given(
    st.lists(
        st.fixed_dictionaries({}, optional={"soak": st.integers(0, 99), "suspend": st.booleans()}).map(
            lambda written: PolicySpec(**written)
        ),
        min_size=5,
        max_size=5,
    )
)
def test_every_field_is_explained_with_the_value_that_holds(written: list[PolicySpec]) -> None:
    explained = merged(*written)
    assert len(explained.origins) == len(DOCUMENT_FIELDS)
    assert {entry.field: entry.value for entry in explained.origins}["suspend"] == str(
        explained.policy.suspend
    ).lower()


@pytest.mark.parametrize(
    "wish",
    [
        PolicySelection(rollout=RevisionRollout("own", CHAT, "gone", PolicySpec())),
        PolicySelection(rollout=RevisionRollout("own", CHAT, None, None)),
        PolicySelection(annotation="gone"),
        PolicySelection(annotation="refused"),
        PolicySelection(default="gone"),
        PolicySelection(file="specs/a.yaml"),
    ],
)
def test_missing_or_refused_policy_is_reported_as_unknown(wish: PolicySelection) -> None:
    policies = {"refused": RolloutPolicy("refused", None, for_folder=True, file="specs/p.yaml")}
    (problem,) = merge_policy(wish, policies).problems
    assert problem.code == "POLICY_UNKNOWN"


@pytest.mark.parametrize(
    ("file", "soak"), [("specs/team/a.yaml", 2), ("specs/teams/a.yaml", 1), ("other/a.yaml", 0)]
)
def test_folder_policy_matches_whole_path_segments(file: str, soak: int) -> None:
    policies = {
        "one": RolloutPolicy("one", PolicySpec(soak=1), for_folder=True, file="specs/p.yaml"),
        "two": RolloutPolicy("two", PolicySpec(soak=2), for_folder=True, file="specs/team/p.yaml"),
    }
    assert merge_policy(PolicySelection(file), policies).policy.soak == soak
    assert (
        merge_policy(
            PolicySelection(file),
            {name: replace(policy, for_folder=False) for name, policy in policies.items()},
        ).policy
        == BUILT_IN_POLICY
    )


def test_steps_without_a_soak_inherit_the_policy_soak() -> None:
    explained = merge_policy(
        PolicySelection(default="a"), {"a": RolloutPolicy("a", PolicySpec(steps=HALF, soak=60))}
    )
    assert explained.policy.steps == (
        Step(name="half", replicas=Share(50, percent=True), soak=60),
        Step(name="all", replicas=Share(100, percent=True), soak=7),
    )


def test_origins_show_the_safe_values_after_a_conflict() -> None:
    automatic = PolicySpec(
        default_gate=GateMode.AUTOMATIC, deletion=Deletion.AUTOMATIC, proof=Proof.CLUSTER, soak=60
    )
    result = merged(PolicySpec(proof=Proof.MANUAL), automatic, *[PolicySpec()] * 3)
    shown = {origin.field: (origin.value, origin.origin) for origin in result.origins}
    fallback = "built-in, because the documents conflict"
    assert (shown["gate"], shown["deletion"]) == (("Merge", fallback), ("Gate", fallback))
    assert (shown["soak"], shown["routerPolicy"][1]) == (("1m", LEVELS[1]), "built-in")
    assert (result.policy.steps[0].gate, result.policy.deletion) == (GateMode.MERGE, Deletion.GATE)


def test_a_written_soak_stays_a_minimum_beside_an_inherited_auto():
    def with_soak(soak):
        return merged(PolicySpec(steps=HALF), PolicySpec(soak=soak), *[PolicySpec()] * 3).policy

    assert [step.written_soak for step in with_soak("Auto").steps] == ["Auto", 7]
    assert find_weakenings([with_soak(600)], with_soak("Auto"), {}) == ("soak 10m → Auto at step half",)
    assert find_weakenings([with_soak("Auto")], with_soak(600), {}) == ()

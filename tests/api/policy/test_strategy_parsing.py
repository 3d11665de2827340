"""Test parsing and merging of the policy fields for graphs: strategy, capacity, release groups and
contracts.
"""

import pytest

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.merge import PolicySelection, merge_policy
from gitops_rollout.api.policy.parsing import read_policy, read_rollout
from gitops_rollout.api.policy.policy import Deletion, GateMode, Policy, PolicySpec, Proof, Timeouts
from gitops_rollout.api.policy.strategy import Capacity, Contract, ReleaseGroup, Strategy
from tests.api.policy.documents import KINDS, document, merged

QUARTER = Amount(25, percent=True)


WRITTEN = [
    ("strategy: NewGraph", Policy(strategy=Strategy.NEW_GRAPH)),
    ("strategy: Whole", Policy(strategy=Strategy.WHOLE)),
    ("renamesGraph: Accepted", Policy(renames=True)),
    ("capacity: {}", Policy()),
    ("capacity: {maxSurge: 25%}", Policy(capacity=Capacity(max_surge=QUARTER))),
    (
        "capacity: {maxSurge: 0, maxUnavailable: 1}",
        Policy(capacity=Capacity(max_surge=Amount(0), max_unavailable=Amount(1))),
    ),
    ("retireDelay: 30m", Policy(retire_delay=1800)),
    ("timeouts: {progress: 2h}", Policy(timeouts=Timeouts(progress=7200))),
    ("timeouts: {settle: 0}", Policy(timeouts=Timeouts(settle=0))),
    (
        "releaseGroups: [{name: serving, components: [Frontend, Decode], revisionAffinity: required}]",
        Policy(release_groups=(ReleaseGroup(name="serving", components=("Frontend", "Decode")),)),
    ),
    (
        "compatibility: [{edge: [prefill, decode], contract: nixl/0.7+fp8}]",
        Policy(contracts=(Contract(edge=("decode", "prefill"), contract="nixl/0.7+fp8"),)),
    ),
    ("proof: Cluster", Policy(proof=Proof.CLUSTER)),
    ("proof: Cluster, deletion: Automatic", Policy(proof=Proof.CLUSTER, deletion=Deletion.AUTOMATIC)),
]


@pytest.mark.parametrize(("spec", "policy"), WRITTEN, ids=[spec for spec, _ in WRITTEN])
def test_fields_are_parsed_into_the_policy(spec: str, policy: Policy) -> None:
    explained = merged(spec)
    assert (explained.policy, explained.problems) == (policy, ())


@pytest.mark.parametrize(
    ("spec", "path"),
    [
        ("releaseGroups: [{name: a}]", "releaseGroups[0].components"),
        ("releaseGroups: [{name: a, components: []}]", "releaseGroups[0].components"),
        ("releaseGroups: [{components: [a]}]", "releaseGroups[0].name"),
        (
            "releaseGroups: [{name: a, components: [a], revisionAffinity: any}]",
            "releaseGroups[0].revisionAffinity",
        ),
        ("compatibility: [{edge: [prefill], contract: x}]", "compatibility[0].edge"),
        ("compatibility: [{edge: [a, b, c], contract: x}]", "compatibility[0].edge"),
        ("compatibility: [{edge: [a, b]}]", "compatibility[0].contract"),
    ],
)
def test_invalid_graph_field_is_refused_with_its_path(spec: str, path: str) -> None:
    parsed, problems = read_rollout(document(f"{{workload: dgd/chat, {spec}}}"), "serving", KINDS)
    assert parsed is not None
    assert parsed.fields is None
    assert [(problem.path, problem.code) for problem in problems] == [(f"spec.{path}", "POLICY_INVALID")]


@pytest.mark.parametrize("field", ["releaseGroups", "compatibility"])
def test_component_fields_are_refused_in_a_shared_policy(field: str) -> None:
    _, (problem,) = read_policy(document(f"{{{field}: []}}"))
    assert "write it in its RevisionRollout" in problem.message


SHOWN = [
    ("suspend: false", "strategy", "the kind's default"),
    ("suspend: false", "renamesGraph", "not accepted"),
    ("suspend: false", "capacity", "maxSurge no limit, maxUnavailable 0"),
    ("suspend: false", "releaseGroups", "none"),
    ("suspend: false", "compatibility", "none"),
    ("suspend: false", "retireDelay", "0s"),
    ("suspend: false", "windows", "always"),
    ("suspend: false", "timeouts", "drain 10m, rollback 10m, progress 1h, settle 10s"),
    ("strategy: InPlace", "strategy", "InPlace"),
    ("renamesGraph: Accepted", "renamesGraph", "Accepted"),
    ("capacity: {maxSurge: 25%}", "capacity", "maxSurge 25%, maxUnavailable 0"),
    ("retireDelay: 90m", "retireDelay", "1h30m"),
    ("releaseGroups: [{name: a, components: [b, c]}]", "releaseGroups", "a: b c"),
    ("compatibility: [{edge: [b, a], contract: x/1}]", "compatibility", "a and b: x/1"),
]


@pytest.mark.parametrize(("spec", "field", "value"), SHOWN)
def test_merged_values_are_shown_in_policy_syntax(spec: str, field: str, value: str) -> None:
    (row,) = (origin for origin in merged(spec).origins if origin.field == field)
    assert (row.value, row.origin) == (value, "RevisionRollout own" if field in spec else "built-in")


@pytest.mark.parametrize(
    ("fleet", "path"),
    [
        (PolicySpec(deletion=Deletion.AUTOMATIC), "deletion"),
        (PolicySpec(default_gate=GateMode.AUTOMATIC), "steps[0].gate"),
    ],
)
def test_inherited_automatic_setting_is_refused_under_manual_proof(fleet: PolicySpec, path: str) -> None:
    explained = merged("proof: Manual", fleet)
    assert [(problem.path, problem.code) for problem in explained.problems] == [(path, "POLICY_INVALID")]
    assert explained.policy == Policy()


def test_gates_may_be_automatic_where_a_cluster_is_observed() -> None:
    policy, problems = read_policy(document("{proof: Cluster, gate: Automatic, steps: [1, 100%]}"))
    explained = merge_policy(PolicySelection(default="own"), {"own": policy})
    assert (problems, explained.problems) == ((), ())
    assert {step.gate for step in explained.policy.steps} == {GateMode.AUTOMATIC}

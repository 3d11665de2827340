"""The components of a release group must change together, unless both revisions declare the same contract."""

import pytest

from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.policy.strategy import Contract, ReleaseGroup
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.graphs import graph
from tests.planner.support.in_place import (
    InPlaceStage,
    graph_changing,
    group,
    in_place_policy,
    mid_rollout,
    resting,
)
from tests.planner.support.observed import NEW, OLD

ROUTER: Json = {"edge": ["router", "worker"], "contract": "frontend-worker/1.5"}
TRANSFER: Json = {"edge": ["decode", "prefill"], "contract": "nixl/0.7+fp8"}
NEWER: Json = {"edge": ["router", "worker"], "contract": "frontend-worker/1.6"}


def rollout(*contracts: Json, members: tuple[str, ...] = ()) -> Json:
    block: Object = {"releaseGroups": [group(*members)]}
    return {**block, "compatibility": [*contracts]} if contracts else block


def offered(before: Json, after: Json, *changed: str) -> InPlaceStage:
    return (
        resting(wanted=graph(OLD, rollout=before))
        .source(graph_changing(NEW, *changed, rollout=after))
        .settle()
    )


def refusals(stage: InPlaceStage) -> list[str]:
    assert stage.last is not None
    return [problem.code for problem in stage.last.plan.problems]


def test_a_change_of_all_members_is_offered() -> None:
    stage = offered(rollout(), rollout(), "Frontend", "Decode", "Prefill")
    assert (refusals(stage), stage.gate is not None) == ([], True)


@pytest.mark.parametrize(
    "changed", [("Frontend",), ("Decode",), ("Decode", "Prefill"), ("Frontend", "Decode")]
)
def test_changing_part_of_a_group_is_refused_with_advice(changed: tuple[str, ...]) -> None:
    stage = offered(rollout(), rollout(), *changed)
    assert stage.last is not None
    (problem,) = stage.last.plan.problems
    assert (problem.code, problem.path.startswith("spec.components[")) == ("MIXED_REVISIONS", True)
    assert "Change both, or first commit a contract for the edge [" in problem.message
    assert (stage.gate, stage.state.offered) == (None, None)


@pytest.mark.parametrize(("contract", "changed"), [(ROUTER, ("Frontend",)), (ROUTER, ("Decode", "Prefill"))])
def test_contract_in_both_revisions_allows_a_partial_change(contract: Json, changed: tuple[str, ...]) -> None:
    stage = offered(rollout(contract), rollout(contract), *changed)
    assert (refusals(stage), stage.gate is not None) == ([], True)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (rollout(), rollout(ROUTER)),
        (rollout(ROUTER), rollout()),
        (rollout(ROUTER), rollout(NEWER)),
        (rollout(TRANSFER), rollout(TRANSFER)),
    ],
)
def test_mismatched_contract_does_not_allow_a_partial_change(before: Json, after: Json) -> None:
    assert refusals(offered(before, after, "Frontend")) == ["MIXED_REVISIONS"]


def test_prefill_and_decode_change_separately_only_with_their_own_contract() -> None:
    members = ("Decode", "Prefill")
    assert refusals(offered(rollout(members=members), rollout(members=members), "Decode")) == [
        "MIXED_REVISIONS"
    ]
    block = rollout(TRANSFER, members=members)
    assert refusals(offered(block, block, "Decode")) == []


def test_without_groups_a_part_may_change() -> None:
    assert refusals(mid_rollout(wanted=graph_changing(NEW, "Frontend"))) == []


SERVING = ReleaseGroup(name="serving", components=("Frontend", "Decode", "Prefill"))
KEEPS = Contract.between("router", "worker", "frontend-worker/1.5")


def test_groups_and_contracts_can_be_declared_in_the_policy() -> None:
    assert refusals(
        mid_rollout(policy=in_place_policy(release_groups=(SERVING,)), wanted=graph_changing(NEW, "Frontend"))
    ) == ["MIXED_REVISIONS"]
    policy = in_place_policy(release_groups=(SERVING,), contracts=(KEEPS,))
    assert refusals(mid_rollout(policy=policy, wanted=graph_changing(NEW, "Frontend"))) == []


def test_policy_contract_must_be_committed_before_the_change() -> None:
    stage = resting(in_place_policy(release_groups=(SERVING,)))
    stage.policy = in_place_policy(release_groups=(SERVING,), contracts=(KEEPS,))
    stage.source(graph_changing(NEW, "Frontend")).settle()
    assert refusals(stage) == ["MIXED_REVISIONS"]
    stage.source(graph(OLD)).settle().source(graph_changing(NEW, "Frontend")).settle()
    assert refusals(stage) == []


@pytest.mark.parametrize("dropped", [(), (ReleaseGroup(name="serving", components=("Decode", "Prefill")),)])
def test_group_must_be_dropped_before_a_partial_change(dropped: tuple[ReleaseGroup, ...]) -> None:
    stage = resting(in_place_policy(release_groups=(SERVING,)))
    stage.policy = in_place_policy(release_groups=dropped)
    stage.source(graph_changing(NEW, "Frontend")).settle()
    assert refusals(stage) == ["MIXED_REVISIONS"]
    stage.source(graph(OLD)).settle().source(graph_changing(NEW, "Frontend")).settle()
    assert refusals(stage) == []


def test_rollback_command_respects_release_groups() -> None:
    stage = mid_rollout("50pct", "100pct", wanted=graph_changing(NEW, "Frontend"))
    stage.policy = in_place_policy(release_groups=(SERVING,))
    stage.settle()
    assert "release group serving" in stage.refusal(
        Command(CommandKind.ROLLBACK, revision=stage.revision_of(OLD))
    )


def test_groups_of_the_policy_are_published_with_the_graph() -> None:
    stage = resting(in_place_policy(release_groups=(SERVING,)))
    members: Json = ["Decode", "Frontend", "Prefill"]
    assert at(stage.published, "spec", "rollout", "releaseGroups") == [
        {"name": "serving", "components": members, "revisionAffinity": "required"}
    ]


def test_contracts_are_not_published() -> None:
    stage = resting(wanted=graph(OLD, rollout=rollout(ROUTER)))
    assert "compatibility" not in str(stage.published)


def test_groups_are_not_loosened_during_a_rollout() -> None:
    stage = resting(wanted=graph(OLD, rollout=rollout())).source(graph(NEW, rollout=rollout())).settle()
    stage.through("1").source(graph(NEW)).settle()
    assert at(stage.published, "spec", "rollout", "releaseGroups")
    assert "CONTROLS_HELD" in stage.all_codes


def test_policy_groups_are_not_loosened_during_a_rollout() -> None:
    stage = mid_rollout("1", policy=in_place_policy(release_groups=(SERVING,)))
    stage.policy = in_place_policy()
    stage.settle()
    assert at(stage.published, "spec", "rollout", "releaseGroups")
    assert "POLICY_FROZEN" in stage.all_codes

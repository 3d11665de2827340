"""Deleting a workload takes two gates, and a guard holds back mass deletions."""

import pytest

from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.policy.policy import Deletion, Policy
from gitops_rollout.planner.phases.source_spec.deletion_guard import why_deletions_held
from gitops_rollout.planner.state.inputs import Presence
from tests.planner.support.stage import HOME, Stage, groups, idle_workload, rolling

PROTECTED = {"argocd.argoproj.io/sync-options", "kustomize.toolkit.fluxcd.io/prune"}


def protected(stage: Stage) -> bool:
    return mapping(at(stage.published, "metadata", "annotations")).keys() >= PROTECTED


def gone() -> Stage:
    """Return a published workload whose spec was removed from the source."""
    return idle_workload().source(None).settle()


def without_seal(published: Object) -> Object:
    return {**published, "metadata": {}}


def test_published_workload_has_prune_protection() -> None:
    assert protected(idle_workload())


def test_user_sync_options_are_kept_alongside_prune_protection() -> None:
    wanted = groups("engine:a")
    options: Object = {"argocd.argoproj.io/sync-options": "Replace=true, Prune=true"}
    stage = Stage({**wanted, "metadata": {**mapping(wanted["metadata"]), "annotations": options}}).settle()
    written = at(stage.published, "metadata", "annotations", "argocd.argoproj.io/sync-options")
    assert written == "Replace=true,Prune=false,Delete=false"


def test_first_gate_only_removes_prune_protection() -> None:
    stage = gone()
    before = stage.published
    stage.through("delete")
    assert not protected(stage)
    assert without_seal(stage.published) == without_seal(before)


def test_second_gate_removes_only_the_managed_files() -> None:
    stage = gone().through("delete")
    stage.line.commit({"README.md": b"of people", f"{HOME}/OWNERS": b"ada"})
    assert stage.gate is not None
    assert stage.gate.step == "unprotected"
    stage.merge(settle=False).run_pass()
    assert stage.line.files.keys() == {"README.md", f"{HOME}/OWNERS"}


def test_restored_spec_cancels_the_deletion() -> None:
    for gates in ((), ("delete",)):
        stage = gone().through(*gates).source(groups("engine:a")).settle()
        assert (stage.state.withdraw, stage.gate, protected(stage)) == (None, None, True)


def test_spec_restored_as_the_last_gate_is_merged_is_kept() -> None:
    stage = gone().through("delete").merge(settle=False).source(groups("engine:a")).settle()
    assert (stage.state.withdraw, stage.image) == (None, "engine:a")


def test_deletion_gate_replaces_the_step_gate_until_the_spec_is_restored() -> None:
    stage = rolling("1").source(None).settle()
    assert stage.gate is not None
    assert (stage.gate.step, stage.partition) == ("delete", 3)
    assert stage.source(groups("engine:b")).settle().through("50pct").partition == 2


def test_recreated_workload_continues_the_sequence_number() -> None:
    stage = gone().through("delete")
    last = stage.state.seq
    stage.merge(settle=False).run_pass()
    assert stage.source(groups("engine:c")).settle().state.seq > last + 1


@pytest.mark.parametrize("presence", [Presence.REFUSED, Presence.HELD])
def test_refused_or_held_spec_is_not_deleted(presence: Presence) -> None:
    stage = idle_workload()
    stage.wanted, stage.presence = None, presence
    assert (stage.settle().gate, stage.state.withdraw) == (None, None)


def test_deletion_gate_closes_when_the_deletion_is_held() -> None:
    stage = gone()
    stage.presence = Presence.HELD
    assert stage.settle().gate is None


def test_deletion_policy_keep_opens_no_gate() -> None:
    stage = idle_workload(policy=Policy(deletion=Deletion.KEEP)).source(None)
    stage.run_pass()
    assert (stage.gate, stage.state.withdraw, stage.codes) == (None, None, {"KEPT"})


@pytest.mark.parametrize(
    ("published", "most"), [(1, 0), (2, 1), (3, 1), (4, 1), (5, 1), (6, 1), (7, 1), (8, 1), (9, 1), (10, 2)]
)
def test_guard_holds_deletion_of_more_than_one_and_more_than_a_fifth(published: int, most: int) -> None:
    items = [("serving", f"chat-{number}") for number in range(published)]
    assert [bool(why_deletions_held(items[:gone], items)) for gone in range(published + 1)] == [
        gone > most for gone in range(published + 1)
    ]


def test_guard_holds_deletion_of_a_whole_namespace() -> None:
    items = [("serving", "chat"), *(("batch", f"job-{number}") for number in range(9))]
    assert "namespace serving" in why_deletions_held(items[:1], items)
    assert not why_deletions_held(items[1:2], items)

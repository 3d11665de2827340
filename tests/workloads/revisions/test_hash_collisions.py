"""Revisions are compared by content, so colliding or changed hashes alter no decision of the planner.

A number in a test's name is the prefix of a case's folder in the shared test data.
"""

from collections.abc import Callable, Iterator

import pytest

from gitops_rollout.planner.phases.commands import baselines
from gitops_rollout.planner.state.inputs import Command, PublishedState
from gitops_rollout.workloads.revisions import history, identity
from tests.planner.support.stage import Stage, groups, rolling
from tests.workloads.revisions.support.histories import (
    A,
    B,
    C,
    D,
    import_command,
    legacy_revision,
    legacy_role,
    policy,
    rollback_to,
    set_source,
    stable_after,
)
from tests.workloads.revisions.support.lifecycles import without_protection


@pytest.fixture
def short(monkeypatch: pytest.MonkeyPatch) -> None:
    """Cut revision IDs to two bits, so that five revisions are certain to collide."""
    whole = identity.revision_id

    def cut(full: str, collisions: int = 0) -> str:
        return f"r000000000{int(whole(full)[-1], 16) % 4}" if not collisions else f"r00000000{collisions}x"

    monkeypatch.setattr(history, "revision_id", cut)


Observation = tuple[object, ...]


SCENARIO = ((B, 4), (C, 1), (D, 4), ("engine:e", 2), (D, 1), (A, 4), (C, 1), ("engine:f", 1))
"""Each image that the source gets, with the number of gates to merge afterwards."""


def run_scenario() -> list[Observation]:
    """Run a long scenario and return the published state and the open gate after every action."""
    stage = Stage(groups(A), policy=policy(1)).settle()
    return list(_moves(stage))


def _moves(stage: Stage) -> Iterator[Observation]:
    for image, merges in SCENARIO:
        yield observe(set_source(stage, image))
        for _ in range(merges):
            if stage.gate is not None:
                yield observe(stage.merge())
    yield observe(stage.run_command(Command.ABORT))
    yield observe(stage.merge())
    yield observe(stage.run_command(rollback_to(stage, B)))
    yield observe(stage.run_command(import_command(legacy_revision({"data": [legacy_role("engine:old")]}))))
    while stage.gate is not None:
        yield observe(stage.merge())


def observe(stage: Stage) -> Observation:
    head = stage.head()
    assert isinstance(head, PublishedState)
    names = {revision.id: str(revision.text) for revision in head.history}
    state = stage.state
    serving = [names.get(revision_id or "") for revision_id in (state.stable, state.candidate, state.offered)]
    gate = stage.gate and (stage.gate.step, stage.gate.partition, names[stage.gate.revision])
    return (
        stage.image,
        stage.in_force,
        state.attempt,
        gate,
        serving,
        sorted(names.values()),
        sorted(stage.codes),
    )


@pytest.mark.slow
def test_two_bits_of_hash_change_no_decision(request: pytest.FixtureRequest) -> None:
    whole = run_scenario()
    request.getfixturevalue("short")
    assert run_scenario() == whole
    assert len(whole) > 20


def held() -> Stage:
    stage = stable_after(A, B, under=policy(revision_history_limit=0, window=1))
    return stage.run_command(rollback_to(stage, A)).through("all", "complete")


@pytest.mark.parametrize(
    "arrange", [held, rolling, lambda: rolling("1"), lambda: rolling("1").run_command(Command.ABORT)]
)
def test_22_new_hash_function_writes_nothing(
    arrange: Callable[[], Stage], monkeypatch: pytest.MonkeyPatch
) -> None:
    stage = arrange()
    before = stage.line.files
    for module in (history, baselines):
        monkeypatch.setattr(
            module, "revision_digest", lambda form: identity.revision_digest(["another version", form])
        )
    assert stage.settle().line.files == before
    assert stage.source(stage.wanted).settle().line.files == before


@pytest.mark.usefixtures("short")
def test_35_colliding_id_never_overwrites_a_recorded_revision() -> None:
    stage = Stage(groups(A), policy=policy()).settle()
    seen: dict[str, bytes] = {}
    for number in range(8):
        set_source(stage, f"engine:{number}")
        files = {
            path: without_protection(raw).split(b"\nrevision:")[0]
            for path, raw in stage.line.files.items()
            if "/revisions/" in path
        }
        assert files.items() >= seen.items()
        seen = files
    assert len(seen) == 9


@pytest.mark.usefixtures("short")
def test_35_a_pass_after_a_collision_writes_nothing() -> None:
    stage = Stage(groups(A), policy=policy()).settle()
    for number in range(6):
        set_source(stage, f"engine:{number}")
        before = len(stage.line.versions)
        stage.run_pass()
        assert len(stage.line.versions) == before

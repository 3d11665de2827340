"""The subject of an output commit describes what really happened, and blames no manual edit wrongly."""

import pytest

from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests import gitrepo
from tests.output.reverts import restore_older_folders
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow


def test_subjects_of_a_parallel_rollout_name_the_replica_count(world: World) -> None:
    parallel = policy(spec="{strategy: Parallel, renames: Accepted, steps: [1, 50%, 100%]}")
    for image in ("engine:1", "engine:2"):
        world.commit({"specs/steps.yaml": parallel, "specs/chat.yaml": serving(image=image, policy="steps")})
        world.settle()
    subjects = []
    for _ in range(3):
        world.merge()
        world.settle()
        subjects.append(world.log()[0].partition(" with ")[2])
    assert subjects == ["1 replica", "2 replicas", "4 replicas"]


def _commit_images(world: World, *images: str) -> None:
    for image in images:
        world.commit({"specs/steps.yaml": policy(), "specs/chat.yaml": serving(image=image, policy="steps")})
        world.settle()


def test_subject_reports_that_a_hold_ended_when_the_source_caught_up(world: World) -> None:
    _commit_images(world, "engine:1", "engine:2")
    while world.gates():
        world.merge()
        world.settle()
    first = world.read("rollouts/serving/chat/rollout.yaml").partition("stables:\n  - ")[2][:11]
    world.poll(Command(CommandKind.ROLLBACK, first))
    world.settle()
    while world.gates():
        world.merge()
        world.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:1", policy="steps")})
    world.settle()
    assert world.log()[0] == "serving/chat: its rollback is no longer held"


def test_a_reverted_merge_is_not_called_a_manual_edit(world: World) -> None:
    _commit_images(world, "engine:1", "engine:2")
    world.merge()
    restore_older_folders(world, 1)
    world.settle()
    assert world.log()[0] == "serving/chat: a merge or an edit was reverted"


def test_subject_reports_the_restore_of_a_rewound_rollout_file(world: World) -> None:
    _commit_images(world, "engine:1")
    before = world.head()
    world.commit({"specs/chat.yaml": serving(image="engine:1", policy="steps", replicas=5)})
    world.settle()
    gitrepo.git(world.output, "update-ref", "refs/heads/main", before)
    world.commit({"README.md": "look again"})
    world.settle()
    assert world.log()[0] == "serving/chat: restore its record"

"""When a user restores an older version of a workload's folder with Git, no sequence number is reused.

Otherwise an old object in the cluster could be mistaken for proof that the latest commit is live.
"""

from collections.abc import Callable

import pytest
import yaml

from tests.output.reverts import FOLDER, restore_older_folders
from tests.prepared import committed_once
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow

OBJECT = f"{FOLDER}/capacity/modelserving.yaml"


@pytest.fixture
def scaled(world: World) -> World:
    """A settled world in which `chat` was published and then scaled twice."""
    _scale(world)
    return world


@committed_once
def _scale(world: World) -> None:
    for replicas in (2, 4, 6):
        world.commit({"specs/chat.yaml": serving(replicas=replicas), "specs/b.yaml": serving("b")})
        world.settle()


def seq(world: World) -> int:
    return int(yaml.safe_load(world.read(f"{FOLDER}/rollout.yaml"))["state"]["seq"])


def replicas_and_seq(world: World) -> tuple[int, int]:
    """Return the replicas and the sequence number of the published object."""
    value = yaml.safe_load(world.read(OBJECT))
    number = value["metadata"]["annotations"]["gitops-rollout.io/seq"]
    return value["spec"]["replicas"], int(number)


@pytest.mark.parametrize("older", [(1,), (2,), (1, 0), (2, 1), (2, 0)])
def test_a_restored_older_folder_reuses_no_sequence_number(scaled: World, older: tuple[int, ...]) -> None:
    last, (_, number) = seq(scaled), replicas_and_seq(scaled)
    restore_older_folders(scaled, *older)
    scaled.settle()
    assert seq(scaled) > last
    assert replicas_and_seq(scaled) == (6, seq(scaled))
    assert replicas_and_seq(scaled)[1] > number


def with_another_workload(world: World) -> None:
    world.commit({"specs/b.yaml": serving("b", replicas=3)})


def with_its_own_source(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(replicas=4)})


@pytest.mark.parametrize("meanwhile", [with_another_workload, with_its_own_source])
def test_no_number_is_reused_when_the_same_pass_publishes_another_change(
    scaled: World, meanwhile: Callable[[World], None]
) -> None:
    last = seq(scaled)
    restore_older_folders(scaled, 1)
    meanwhile(scaled)
    scaled.settle()
    assert seq(scaled) > last


def test_no_number_is_reused_when_folder_and_source_return_to_a_settled_state(scaled: World) -> None:
    scaled.commit({"specs/chat.yaml": serving(replicas=9)})
    scaled.poll()
    last = seq(scaled)
    restore_older_folders(scaled, 1)
    scaled.commit({"specs/chat.yaml": serving(replicas=6)})
    scaled.settle()
    assert (seq(scaled) > last, replicas_and_seq(scaled)[0]) == (True, 6)


def test_a_restored_rollout_file_is_reported(scaled: World) -> None:
    restore_older_folders(scaled, 1)
    assert codes(scaled.poll()) == ["RECORD_RESTORED"]


def test_an_object_that_was_edited_and_restored_gets_a_new_number(scaled: World) -> None:
    whole, (_, number) = scaled.read(OBJECT), replicas_and_seq(scaled)
    scaled.edit({OBJECT: whole.replace("replicas: 6", "replicas: 1")})
    scaled.edit({OBJECT: whole})
    scaled.settle()
    assert replicas_and_seq(scaled) == (6, seq(scaled))
    assert replicas_and_seq(scaled)[1] > number


def test_the_number_of_a_merged_and_reverted_gate_is_not_reused(scaled: World) -> None:
    scaled.commit({"specs/chat.yaml": serving(replicas=6, image="engine:2")})
    scaled.settle()
    scaled.merge(scaled.gate("chat"))
    shown = replicas_and_seq(scaled)[1]
    restore_older_folders(scaled, 1)
    scaled.settle()
    assert replicas_and_seq(scaled)[1] > shown


def test_unrelated_commits_on_the_branch_do_not_change_the_workload(scaled: World) -> None:
    other = scaled.beside("other", "main", "elsewhere")
    before = scaled.tree()
    scaled.edit({"README.md": "ours", "rollouts/README.md": "theirs"})
    other.settle()
    scaled.commit({"README.md": "look again"})
    scaled.settle()
    mine = {path: oid for path, oid in scaled.tree().items() if path.startswith("rollouts/serving")}
    assert mine.items() <= before.items()


def test_a_commit_of_another_pipeline_does_not_hide_a_restored_folder(scaled: World) -> None:
    other, last = scaled.beside("other", "main", "elsewhere"), seq(scaled)
    restore_older_folders(scaled, 1)
    other.settle()
    scaled.settle()
    assert seq(scaled) > last

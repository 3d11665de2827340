"""Recovery in real Git when the output branch is rewritten, or written by a newer version or other
installation.

A number in a test's name is the prefix of a case's folder in the shared test data.
"""

from collections.abc import Callable
from dataclasses import replace

import pytest

from gitops_rollout.api.json_values import Object
from gitops_rollout.planner.state import rollout_file
from gitops_rollout.planner.state.format_version import FORMAT
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.state.model import RolloutFile
from gitops_rollout.planner.state.rollout_file import serialize_rollout_file
from tests import gitrepo
from tests.reconcile.support.scenarios import STEPS, merged_gate
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, codes, image, key, partition

pytestmark = pytest.mark.slow

ROLLOUT_FILE = "rollouts/serving/chat/rollout.yaml"


def start_two_workloads(world: World) -> None:
    """Publish `chat` at the first step of its rollout to engine:2, and an idle workload `b`."""
    world.commit({"specs/b.yaml": serving("b")})
    merged_gate(world)
    world.settle()


def commit_image(world: World, image: str, name: str = "chat") -> None:
    world.commit(
        {f"specs/{name}.yaml": serving(name, image, policy="steps" if name == "chat" else ""), **STEPS}
    )


def revision_path(world: World, image: str) -> str:
    """Return the path of the recorded revision of an image."""
    paths = [path for path in world.tree() if "/chat/capacity/revisions/" in path]
    return next(path for path in paths if f"image: {image}\n" in world.read(path))


def rewrite_history(world: World, path: str, content: str | None) -> str:
    """Replace the branch with a single commit in which `path` has other content, or none.

    Return the previous content.
    """
    before = world.read(path)
    files: dict[str, str | bytes | None] = {name: world.read(name) for name in world.tree()}
    files[path] = content
    gitrepo.commit_files(world.output, "anew", {name: raw for name, raw in files.items() if raw is not None})
    gitrepo.point(world.output, "main", gitrepo.head(world.output, "anew"))
    gitrepo.point(world.output, "anew", None)
    return before


@pytest.fixture
def lost(world: World) -> tuple[World, str, str]:
    """Remove chat's stable revision from the branch's whole history. Also returns its path and content."""
    start_two_workloads(world)
    path = revision_path(world, "engine:1")
    return world, path, rewrite_history(world, path, None)


def test_33_a_lost_revision_blocks_its_workload_alone(lost: tuple[World, str, str]) -> None:
    world, _, _ = lost
    commit_image(world, "engine:3")
    commit_image(world, "engine:3", "b")
    report = world.settle()
    assert "HISTORY_UNKNOWN" in codes(report)
    assert (image(world), partition(world)) == ("engine:2", "3")
    assert "ms-b/" in world.gate("b")


def test_33_rollout_resumes_when_the_lost_revision_is_restored(lost: tuple[World, str, str]) -> None:
    world, path, content = lost
    world.settle()
    assert world.gates("chat/") == []
    world.edit({path: content})
    assert "HISTORY_UNKNOWN" not in codes(world.settle())
    assert "50pct" in world.gate()


def test_41_revert_to_stable_works_when_the_candidate_is_lost(world: World) -> None:
    start_two_workloads(world)
    rewrite_history(world, revision_path(world, "engine:2"), None)
    commit_image(world, "engine:1")
    world.settle()
    assert (image(world), partition(world)) == ("engine:1", None)


def test_41_abort_works_when_the_candidate_is_lost(world: World) -> None:
    start_two_workloads(world)
    rewrite_history(world, revision_path(world, "engine:2"), None)
    world.poll(Command.ABORT)
    assert (image(world), partition(world)) == ("engine:1", None)


def edit_rollout_file(world: World, old: str, new: str) -> None:
    text = world.read(ROLLOUT_FILE)
    assert old in text
    world.edit({ROLLOUT_FILE: text.replace(old, new)})


@pytest.mark.parametrize(
    ("old", "new"),
    [(f"  format: {FORMAT}\n", f"  format: {FORMAT + 1}\n"), ("  renderer: 1\n", "  renderer: 2\n")],
)
def test_rollout_file_of_a_newer_version_is_left_untouched(world: World, old: str, new: str) -> None:
    start_two_workloads(world)
    edit_rollout_file(world, old, new)
    commit_image(world, "engine:3")
    before = world.refs()
    assert "NEWER_FORMAT" in codes(world.settle())
    assert world.refs() == before


def test_rollout_file_of_a_newer_version_blocks_no_other_workload(world: World) -> None:
    start_two_workloads(world)
    edit_rollout_file(world, f"  format: {FORMAT}\n", f"  format: {FORMAT + 1}\n")
    folder = {path: oid for path, oid in world.tree().items() if "/chat/" in path}
    commit_image(world, "engine:3", "b")
    world.settle()
    world.merge(world.gate("b"))
    world.settle()
    assert image(world, name="b") == "engine:3"
    assert {path: oid for path, oid in world.tree().items() if "/chat/" in path} == folder


def test_rollout_file_of_a_newer_version_survives_deletion_of_its_spec(world: World) -> None:
    start_two_workloads(world)
    edit_rollout_file(world, f"  format: {FORMAT}\n", f"  format: {FORMAT + 1}\n")
    before = world.tree()
    world.commit({"specs/chat.yaml": None})
    world.settle()
    assert world.tree() == before


def test_rollout_file_of_another_installation_is_left_untouched(world: World) -> None:
    start_two_workloads(world)
    other = world.replica()
    other.configure(name="other")
    commit_image(world, "engine:3")
    before = world.refs()
    assert "OTHER_INSTALLATION" in codes(other.poll())
    assert world.refs() == before


def rewound(world: World) -> None:
    """Replace the branch with one on which nothing was ever published."""
    first = gitrepo.commits(world.output)[-1]
    gitrepo.point(world.output, "main", gitrepo.commit_files(world.output, "aside", {"README.md": "anew"}))
    gitrepo.point(world.output, "aside", None)
    assert first


def deleted(world: World) -> None:
    gitrepo.point(world.output, "main", None)


@pytest.mark.parametrize("hand", [rewound, deleted])
def test_wiped_branch_is_restored_without_publishing_anything_new(
    world: World, hand: Callable[[World], None]
) -> None:
    start_two_workloads(world)
    published = world.tree()
    hand(world)
    commit_image(world, "engine:3")
    assert "HISTORY_REWRITTEN" in codes(world.poll())
    world.settle()
    assert (image(world), partition(world), image(world, name="b")) == ("engine:2", "3", "engine:1")
    assert {path for path in published if "/capacity/" in path} <= world.tree().keys()


@pytest.mark.parametrize("hand", [rewound, deleted])
def test_rollout_continues_at_its_step_after_the_branch_is_wiped(
    world: World, hand: Callable[[World], None]
) -> None:
    start_two_workloads(world)
    hand(world)
    world.settle()
    for step in ("50pct", "100pct", "complete"):
        assert step in world.gate()
        world.merge()
        world.settle()
    assert (image(world), partition(world), world.gates("chat/")) == ("engine:2", None, [])


def test_branch_reset_by_one_step_warns_and_does_not_advance_the_rollout(world: World) -> None:
    start_two_workloads(world)
    back = world.head()
    world.merge()
    world.settle()
    gitrepo.point(world.output, "main", back)
    report = world.poll()
    (message,) = [warning.message for warning in report.warnings if warning.code == "HISTORY_REWRITTEN"]
    assert "continue from their newest known records" in message
    assert "it is followed" not in message
    world.settle()
    assert (image(world), "50pct" in world.gate() or "100pct" in world.gate()) == ("engine:2", True)


def force_push_back_to(world: World, image_then: str) -> str:
    """Reset the branch to the newest commit that publishes an image, as users do in an emergency."""
    for commit in gitrepo.git(world.output, "rev-list", "--first-parent", "main").split():
        gitrepo.point(world.output, "then", commit)
        if image_then in world.read("rollouts/serving/chat/capacity/modelserving.yaml", "then"):
            gitrepo.point(world.output, "main", commit)
            break
    gitrepo.point(world.output, "then", None)
    return str(image(world))


@pytest.mark.parametrize("ends", ["in mid-rollout", "after it"])
def test_emergency_force_push_to_the_old_revision_is_respected(world: World, ends: str) -> None:
    start_two_workloads(world)
    while ends == "after it" and world.gates("chat/"):
        world.merge()
        world.settle()
    assert (image(world), force_push_back_to(world, "engine:1")) == ("engine:2", "engine:1")
    assert {"ABORTED_BY_HAND", "ROLLED_BACK_BY_HAND"} & set(codes(world.poll()))
    assert image(world) == "engine:1"
    world.settle()
    assert image(world) == "engine:1"


def test_sequence_number_keeps_growing_after_the_branch_is_deleted(world: World) -> None:
    start_two_workloads(world)
    seen = seq(world)
    deleted(world)
    world.settle()
    assert seq(world) > seen


def test_unrelated_commit_is_not_reported_as_rewritten_history(world: World) -> None:
    start_two_workloads(world)
    world.edit({"README.md": "words"})
    assert "HISTORY_REWRITTEN" not in codes(world.poll())


def seq(world: World) -> int:
    return _rollout_file(world).state.seq


def _rollout_file(world: World) -> RolloutFile:
    return rollout_file.parse_rollout_file(key(), {"rollout.yaml": world.read(ROLLOUT_FILE).encode()})


def test_a_policy_with_fields_of_a_later_version_is_read_without_them(world: World) -> None:
    start_two_workloads(world)
    record = _rollout_file(world)
    policy: Object = {**record.state.accepted.policy, "laterField": {"a": 1}}
    state = replace(record.state, accepted=replace(record.state.accepted, policy=policy))
    world.edit({ROLLOUT_FILE: serialize_rollout_file(replace(record, state=state))})
    commit_image(world, "engine:2")
    world.settle()
    assert "50pct" in world.gate()
    assert (image(world), partition(world)) == ("engine:2", "3")

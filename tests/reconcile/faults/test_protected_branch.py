"""A rejected push gives a clear error and opens no gate; passes recover once pushes are allowed again.

The last test covers recovery from a damaged clone in the cache.
"""

from collections.abc import Callable

import pytest

from gitops_rollout.api.errors import BranchProtected
from tests import gitrepo
from tests.reconcile.support.crashes import settled_refs
from tests.reconcile.support.moments import Moments, crash
from tests.reconcile.support.scenarios import SCENARIOS, merged_gate, parametrize_scenarios, two_changes
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import REJECT_MAIN_HOOK, World, image, partition

pytestmark = pytest.mark.slow

REJECT_GATES_HOOK = 'case "$1" in refs/heads/gitops-rollout/*) echo "no such names here" >&2; exit 1;; esac'


class PushCounter(Moments):
    def __init__(self) -> None:
        super().__init__(crash)
        self.pushes = 0

    def before_push(self) -> None:
        self.pushes += 1


def allow_pushes(world: World) -> None:
    gitrepo.install_hook(world.output, "update", "exit 0")


@parametrize_scenarios("two_changes", "merged_gate", "requests_leave")
def test_a_protected_branch_opens_no_gate_and_heals_by_itself(world: World, scenario: str) -> None:
    SCENARIOS[scenario](world)
    world.keep()
    expected = settled_refs(world)
    world.back()
    before = world.refs()
    gitrepo.install_hook(world.output, "update", REJECT_MAIN_HOOK)
    for _ in range(3):
        pushes = PushCounter()
        with pytest.raises(BranchProtected, match="refs/heads/main refuses the push: changes need a review"):
            world.poll(around=pushes)
        assert pushes.pushes == 2
        assert world.refs() == before
    allow_pushes(world)
    assert settled_refs(world) == expected


def test_a_step_that_was_merged_before_the_protection_goes_no_further(world: World) -> None:
    merged_gate(world)
    gitrepo.install_hook(world.output, "update", REJECT_MAIN_HOOK)
    before = world.refs()
    with pytest.raises(BranchProtected):
        world.poll()
    assert world.refs() == before
    world.commit({"specs/chat.yaml": serving(policy="steps")})
    with pytest.raises(BranchProtected):
        world.poll()
    allow_pushes(world)
    world.settle()
    assert (image(world), partition(world)) == ("engine:1", None)


def test_rejected_gate_branches_are_reported_and_opened_once_allowed(world: World) -> None:
    two_changes(world)
    gitrepo.install_hook(world.output, "update", REJECT_GATES_HOOK)
    for _ in range(2):
        with pytest.raises(BranchProtected, match="no such names here"):
            world.poll()
    assert world.gates() == []
    allow_pushes(world)
    world.settle()
    assert len(world.gates()) == 2


def test_a_gate_that_cannot_be_deleted_is_reported_until_it_can(world: World) -> None:
    two_changes(world)
    world.settle()
    gitrepo.install_hook(world.output, "update", 'case "$1" in */ms-chat/*) exit 1;; esac')
    world.commit({"specs/chat.yaml": serving("chat"), "specs/b.yaml": serving("b", "engine:3")})
    for _ in range(3):
        assert [failure.problem.code for failure in world.poll().failures] == ["BranchProtected"]
    assert len(world.gates("b")) == 1
    allow_pushes(world)
    assert (world.poll().failures, world.gates("chat")) == ((), [])


def test_a_push_that_is_rejected_once_is_retried(world: World) -> None:
    two_changes(world)
    once = 'if [ ! -e "$GIT_DIR/raced" ]; then touch "$GIT_DIR/raced"; exit 1; fi'
    gitrepo.install_hook(world.output, "pre-receive", once)
    world.poll()
    assert len(world.gates()) == 2


def _clone_gone(world: World) -> None:
    """Corrupt the pack files of the output clone."""
    for clone in world.cache.glob("*/output.git"):
        for file in clone.glob("objects/pack/*"):
            file.chmod(0o600)
            file.write_bytes(b"damaged")


def _clone_foreign(world: World) -> None:
    """Write an invalid Git config into the source clone."""
    for clone in world.cache.glob("*/source.git"):
        (clone / "config").write_text("[core]\n\tbare = maybe\n")


def _everything_a_file(world: World) -> None:
    """Delete HEAD in both clones."""
    for clone in world.cache.glob("*/*.git"):
        (clone / "HEAD").unlink()


@pytest.mark.parametrize("damage", [_clone_gone, _clone_foreign, _everything_a_file])
def test_a_damaged_clone_is_fetched_again(world: World, damage: Callable[[World], None]) -> None:
    two_changes(world)
    world.keep()
    expected = settled_refs(world)
    world.back()
    damage(world)
    assert settled_refs(world) == expected

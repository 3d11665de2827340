"""The `moved-from` annotation: the old workload is deleted through gates once the new one is published."""

import pytest

from tests import gitrepo
from tests.reconcile.support.specs import routed, serving
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow

NEW = serving("talk").replace(
    "  namespace: serving\n",
    '  namespace: serving\n  annotations: {gitops-rollout.io/moved-from: "ms/chat"}\n',
)


def rename_chat(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(), "specs/other.yaml": serving("other")})
    world.settle()
    world.commit({"specs/chat.yaml": None, "specs/talk.yaml": NEW})


def test_the_deletion_gate_opens_only_after_the_new_workload_is_published(world: World) -> None:
    rename_chat(world)
    assert "DELETION_HELD" in codes(world.poll())
    assert "MOVED" in codes(world.poll())
    assert [gate.rpartition("/")[2].split("-")[1] for gate in world.gates("chat")] == ["delete"]


def test_moving_the_only_workload_is_not_held_as_a_mass_deletion(world: World) -> None:
    world.commit({"specs/chat.yaml": serving()})
    world.settle()
    world.commit({"specs/chat.yaml": None, "specs/talk.yaml": NEW})
    world.settle()
    assert world.gates("chat")


def test_both_workloads_stay_published_until_the_deletion_is_approved(world: World) -> None:
    rename_chat(world)
    world.settle()
    assert {"chat", "talk"} <= {path.split("/")[2] for path in world.tree() if path.endswith("rollout.yaml")}


def test_moved_from_is_ignored_while_the_old_spec_exists(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(), "specs/talk.yaml": NEW})
    world.settle()
    assert not world.gates()


@pytest.mark.parametrize("is_annotated", [False, True])
def test_the_gates_of_a_move_to_another_namespace_name_each_other(world: World, is_annotated: bool) -> None:
    staying = {f"specs/{name}.yaml": serving(name) for name in ("other", "third")}
    world.commit({"specs/chat.yaml": f"{serving()}---\n{routed()}", **staying})
    world.settle()
    world.merge()
    world.settle()
    annotation = '  annotations: {gitops-rollout.io/moved-from: "ms/chat -n serving"}\n' * is_annotated
    moved = f"{serving()}---\n{routed()}".replace("namespace: serving", "namespace: models")
    world.commit({"specs/chat.yaml": moved.replace("spec:\n", f"{annotation}spec:\n", 1)})
    world.settle()

    def read_gate(namespace: str) -> str:
        (gate,) = (gate for gate in world.gates("chat") if f"/{namespace}/" in gate)
        return gitrepo.git(world.output, "log", "-1", "--format=%B", gate)

    assert "ms/chat -n serving" in read_gate("models")
    for _ in ("delete", "unprotected"):
        assert "gitops-rollout status ms/chat -n models" in read_gate("serving")
        assert "merge its gate `attach` first" in read_gate("serving")
        world.merge(next(gate for gate in world.gates("chat") if "/serving/" in gate))
        world.settle()


def test_a_plain_deletion_names_no_other_workload(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(), "specs/other.yaml": serving("other")})
    world.settle()
    world.commit({"specs/chat.yaml": None})
    world.settle()
    assert "Warning" not in gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate())

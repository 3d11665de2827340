"""`import-history` in real Git repositories, also as seen by a process that starts after the import.

A number in a test's name is the prefix of a case's folder in the shared test data.
"""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.errors import Refused
from gitops_rollout.api.impact import Verdict
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, codes
from tests.workloads.revisions.support.histories import import_command, legacy_revision, legacy_role

pytestmark = pytest.mark.slow

OLD = legacy_revision({"data": [legacy_role("engine:1")]})
PLUGIN = "  plugins: [{{name: p, type: BuiltIn, config: {{n: {}}}}}]\n"


def commit_plugin_config(world: World, number: int) -> None:
    world.commit({"specs/chat.yaml": serving(extra=PLUGIN.format(number))})


@pytest.fixture
def imported(world: World) -> World:
    world.configure(kthena=Kthena.V1_0)  # v1.1 lets no plugin change
    commit_plugin_config(world, 1)
    world.settle()
    world.poll(import_command(OLD))
    world.settle()
    return world


def test_23_a_first_migration_restarts_nothing(world: World) -> None:
    commit_plugin_config(world, 1)
    world.settle()
    before = world.read("rollouts/serving/chat/capacity/modelserving.yaml")
    world.poll(import_command(OLD))
    assert "BASELINE" not in codes(world.settle())
    assert world.read("rollouts/serving/chat/capacity/modelserving.yaml") == before
    assert "chat-7d9f" in world.read("rollouts/serving/chat/rollout.yaml")
    assert world.gates() == []


@pytest.mark.parametrize("fresh", [False, True])
def test_23_plugin_edit_after_an_import_is_a_restart_for_every_process(imported: World, fresh: bool) -> None:
    world = imported.replica() if fresh else imported
    commit_plugin_config(world, 2)
    (report,) = world.poll().workloads
    assert report.impact is not None
    assert report.impact.verdict is Verdict.RESTART
    assert "all" in world.gate()


def test_an_import_that_is_repeated_moves_no_ref(imported: World) -> None:
    before = imported.refs()
    imported.replica().poll(import_command(OLD))
    assert imported.refs() == before


@pytest.mark.parametrize("number", [1, 2])
def test_23_a_recreated_owner_is_refused_at_any_time(imported: World, number: int) -> None:
    commit_plugin_config(imported, number)
    imported.settle()
    before = imported.refs()
    with pytest.raises(Refused, match="u-1"):
        imported.poll(import_command(legacy_revision({"data": [legacy_role("engine:1")]}, uid="u-2")))
    assert imported.refs() == before

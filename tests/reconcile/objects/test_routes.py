"""Generated HTTPRoutes over real Git: attaching, detaching, manual edits, freezes and windows.

A route that a user wrote is never modified.
"""

import pytest

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.cli.shell import run
from tests.reconcile.support.routes import (
    FOLDER,
    OTHERS,
    ROUTE,
    TEAM_ROUTE,
    commit_routed_source,
    conflicting_route_files,
    files_under,
    merge_steps,
    open_step,
    put_user_route,
    route,
    without_seq,
)
from tests.reconcile.support.specs import config, routed, serving
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow

PLACES = pytest.mark.parametrize("where", ["source", "others", "traffic"])


@PLACES
@pytest.mark.parametrize(("named", "name"), [("", "chat"), ("chat", "chat-rollout")])
def test_a_conflicting_user_route_blocks_attaching_until_it_is_removed(
    world: World, where: str, named: str, name: str
) -> None:
    path = put_user_route(world, where, name)
    commit_routed_source(world, named=named)
    assert conflicting_route_files(world.settle()) == [path]
    assert (open_step(world), ROUTE in world.tree()) == ("", where == "traffic")
    put_user_route(world, where, "")
    world.settle()
    assert open_step(world) == "attach"


@PLACES
def test_a_conflicting_user_route_is_unchanged_and_reported_by_once(world: World, where: str) -> None:
    path = put_user_route(world, where, "chat-rollout")
    commit_routed_source(world)
    options = ("--source", world.source, "--output", world.output, "--cache", world.cache)
    once = ("once", *options, "--kthena", "v1.1")
    result = run(*once)
    assert (result.code, "ROUTE_NOT_OWNED" in result.err, path in result.err) == (3, True, True)
    published_path = path if where != "source" else TEAM_ROUTE.replace("-chat.", "-chat-rollout.")
    assert world.read(published_path) == route("chat-rollout")


@pytest.mark.parametrize("where", ["source", "others"])
def test_a_conflicting_user_route_in_mid_rollout_blocks_further_steps(halfway: World, where: str) -> None:
    before = files_under(halfway, FOLDER)
    path = put_user_route(halfway, where, "chat-rollout")
    assert conflicting_route_files(halfway.settle()) == [path]
    assert (open_step(halfway), files_under(halfway, FOLDER)) == ("", before)
    put_user_route(halfway, where, "")
    halfway.settle()
    assert open_step(halfway) == "all"


@PLACES
def test_a_conflicting_user_route_does_not_block_an_abort(halfway: World, where: str) -> None:
    put_user_route(halfway, where, "chat-rollout")
    halfway.poll(Command.ABORT)
    halfway.settle()
    merge_steps(halfway, "drained", "complete")


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("weight: 50", "weight: 60"),
        ("  rules:\n", "  rules:\n  - name: third\n    backendRefs:\n    - {name: legacy, port: 80}\n"),
        ("  name: chat-rollout", "  name: other"),
        ("spec:", "spec: [] # "),
        ("", route("chat-rollout")),
    ],
)
def test_a_manual_edit_of_the_generated_route_is_reverted(halfway: World, old: str, new: str) -> None:
    before = halfway.read(ROUTE)
    halfway.edit({ROUTE: before.replace(old, new, 1) if old else new})
    halfway.settle()
    assert without_seq(halfway.read(ROUTE)) == without_seq(before)
    assert halfway.log()[0] == "serving/chat: revert a manual edit"
    assert open_step(halfway) == "all"


def test_the_team_route_is_removed_by_the_second_attach_gate(world: World) -> None:
    commit_routed_source(world)
    world.settle()
    assert world.read(TEAM_ROUTE) == route()
    merge_steps(world, "attach")
    assert world.read(TEAM_ROUTE) == route()
    world.merge()
    assert "DELETION_HELD" not in codes(world.poll())
    assert TEAM_ROUTE not in world.tree()


def test_the_team_route_is_removed_even_while_deletions_are_held(world: World) -> None:
    configs = {f"specs/{name}.yaml": config(name) for name in ("a", "b", "c")}
    world.commit(configs)
    commit_routed_source(world)
    world.settle()
    merge_steps(world, "attach")
    before = files_under(world, OTHERS).keys()
    world.commit(dict.fromkeys(configs))
    assert "DELETION_HELD" in codes(world.settle())
    assert files_under(world, OTHERS).keys() == before
    world.merge()
    world.settle()
    assert before - files_under(world, OTHERS).keys() == {TEAM_ROUTE}


def test_the_team_route_stays_removed_when_other_objects_change(attached: World) -> None:
    for number in range(2, 4):
        attached.commit(
            {
                "specs/far.yaml": serving("far", f"engine:{number}"),
                "specs/notes.yaml": config(value=str(number)),
            }
        )
        world = attached if number == 2 else attached.replica()
        world.settle()
        assert (TEAM_ROUTE in world.tree(), open_step(world)) == (False, "")
        assert len(world.gates("far/")) == 1


def test_removing_the_policy_restores_the_team_route_and_detaches_by_gates(attached: World) -> None:
    attached.commit({"specs/rollout.yaml": None})
    attached.settle()
    assert attached.read(TEAM_ROUTE) == route()
    merge_steps(attached, "detach")
    assert "kustomize.toolkit.fluxcd.io/prune: enabled\n" in attached.read(ROUTE)
    merge_steps(attached, "unprotected")
    assert (open_step(attached), ROUTE in attached.tree()) == ("", False)


def test_the_last_pool_is_removed_with_the_first_gate_after_detaching(attached: World) -> None:
    attached.commit({"specs/rollout.yaml": None})
    attached.settle()
    merge_steps(attached, "detach", "unprotected")
    assert len(files_under(attached, f"{FOLDER}/traffic")) == len(["kustomization.yaml", "pool"])
    attached.commit({"specs/chat.yaml": serving(image="engine:2")})
    attached.settle()
    merge_steps(attached, "all")
    assert files_under(attached, f"{FOLDER}/traffic", "rollouts/_traffic") == {}
    assert "_traffic" not in attached.read("rollouts/kustomization.yaml")


def test_a_workload_without_a_route_is_unaffected(halfway: World) -> None:
    far = files_under(halfway, "rollouts/serving/far")
    halfway.poll(Command.ABORT)
    halfway.settle()
    merge_steps(halfway, "drained", "complete")
    halfway.commit({"specs/rollout.yaml": None})
    halfway.settle()
    merge_steps(halfway, "detach", "unprotected")
    last = gitrepo.git(halfway.output, "log", "--format=%s", "main", "--", "rollouts/serving/far")
    assert (files_under(halfway, "rollouts/serving/far"), len(last.splitlines())) == (far, 1)


def test_removing_the_policy_in_mid_rollout_changes_no_byte(halfway: World) -> None:
    before = files_under(halfway, "rollouts")
    halfway.commit({"specs/rollout.yaml": None})
    assert "POLICY_FROZEN" in codes(halfway.settle())
    assert files_under(halfway, "rollouts") == before
    merge_steps(halfway, "all", "all-traffic", "drained", "complete")
    assert open_step(halfway) == "detach"


FREEZE = "apiVersion: gitops-rollout.io/v1alpha1\nkind: Freeze\nmetadata: {name: year-end}\n"
FREEZE_FILES = {"frozen": FREEZE, "refused": f"{FREEZE}spec: {{to: soon}}\n", "unreadable": "kind: ["}
FREEZES = pytest.mark.parametrize("freeze", FREEZE_FILES.values(), ids=FREEZE_FILES)


@FREEZES
def test_the_gate_of_a_step_is_gone_in_a_freeze_and_back_after_it(halfway: World, freeze: str) -> None:
    gate = halfway.gate()
    halfway.commit({"specs/freeze.yaml": freeze})
    halfway.settle()
    assert halfway.gates() == []
    halfway.commit({"specs/freeze.yaml": None})
    halfway.settle()
    assert halfway.gates() == [gate]


@FREEZES
def test_an_abort_does_not_wait_for_a_freeze(halfway: World, freeze: str) -> None:
    halfway.commit({"specs/freeze.yaml": freeze})
    halfway.settle()
    (report,) = (each for each in halfway.poll(Command.ABORT).workloads if each.key.name == "chat")
    assert (report.state.published.has_traffic, report.hold.kind) == (False, HoldKind.SYNC)
    halfway.settle()
    merge_steps(halfway, "drained", "complete")
    assert "engine:2" not in halfway.read(f"{FOLDER}/capacity/modelserving.yaml")


def test_a_gate_is_open_only_inside_the_windows(halfway: World) -> None:
    """The clock starts on a Friday, at 14:00 in Berlin."""
    windows = "  windows: [{cron: '0 9 * * 1-5', duration: 8h, tz: Europe/Berlin}]\n"
    halfway.commit({"specs/rollout.yaml": routed(route="chat") + windows})
    steps = []
    for hours in (0, 2.9, 0.1, 63.9, 0.1):
        halfway.later(hours=hours)
        halfway.settle()
        steps.append(open_step(halfway))
    assert steps == ["all", "all", "", "", "all"]

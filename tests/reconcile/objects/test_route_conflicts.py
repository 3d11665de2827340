"""Conflicts between routes: of two workloads, with a user's route, and with a route published elsewhere."""

import pytest

from gitops_rollout.api.settings.settings import PassthroughMode
from gitops_rollout.reconcile.report.pass_report import Report
from tests.reconcile.support.routes import (
    OTHERS,
    ROUTE,
    TEAM_ROUTE,
    commit_routed_source,
    conflicting_route_files,
    merge_steps,
    open_step,
    route,
)
from tests.reconcile.support.specs import routed, serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow


def problem_codes(report: Report) -> set[str]:
    return {problem.code for workload in report.workloads for problem in workload.problems}


def test_the_first_pass_reports_a_policy_that_names_an_unknown_route(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(), "specs/rollout.yaml": routed(route="nowhere")})
    assert problem_codes(world.poll()) == {"ROUTE_UNKNOWN"}


@pytest.mark.parametrize("named", ["", "chat"])
def test_two_workloads_cannot_claim_the_same_requests(world: World, named: str) -> None:
    world.commit({f"specs/{name}.yaml": serving(name) for name in ("chat", "far")})
    world.commit({f"specs/r-{name}.yaml": routed(name, named) for name in ("chat", "far")})
    world.commit({"specs/route.yaml": route("chat")} if named else {})
    assert len(conflicting_route_files(world.settle())) == 2
    world.commit({"specs/r-far.yaml": None})
    world.settle()
    assert open_step(world) == "attach"


def test_a_route_that_is_published_elsewhere_cannot_be_replaced(world: World) -> None:
    world.configure(others=PassthroughMode.IGNORE)
    commit_routed_source(world, named="chat")
    assert problem_codes(world.settle()) == {"POLICY_INVALID"}


def test_a_route_with_the_generated_name_conflicts_whoever_publishes_it(world: World) -> None:
    world.configure(others=PassthroughMode.IGNORE)
    commit_routed_source(world, named="")
    world.commit({"specs/own.yaml": route("chat")})
    assert conflicting_route_files(world.settle()) == ["specs/own.yaml"]


def test_switching_to_another_team_route_needs_new_attach_gates(attached: World) -> None:
    attached.commit({"specs/other.yaml": route("other").replace("/v1", "/v2")})
    attached.settle()
    attached.commit({"specs/rollout.yaml": routed(route="other")})
    attached.settle()
    other = TEAM_ROUTE.replace("-chat.", "-other.")
    assert {TEAM_ROUTE, other} <= attached.tree().keys()
    merge_steps(attached, "attach")
    assert {TEAM_ROUTE, other} <= attached.tree().keys()
    merge_steps(attached, "attach-traffic")
    assert (TEAM_ROUTE in attached.tree(), other in attached.tree()) == (True, False)


def test_a_user_route_with_the_generated_name_is_published_before_attaching(world: World) -> None:
    commit_routed_source(world, named="")
    world.settle()
    world.commit({"specs/own.yaml": route("chat")})
    world.settle()
    assert TEAM_ROUTE in world.tree()


def test_a_user_route_with_the_generated_name_is_not_published_after_attaching(world: World) -> None:
    commit_routed_source(world, named="")
    world.settle()
    merge_steps(world, "attach")
    world.commit({"specs/own.yaml": route("chat")})
    assert conflicting_route_files(world.settle()) == ["specs/own.yaml"]
    assert TEAM_ROUTE not in world.tree()


def test_the_route_of_a_workload_that_was_never_accepted_is_published(world: World) -> None:
    commit_routed_source(world)
    world.commit({"specs/chat.yaml": serving().replace("name: decode", "name: Decode_")})
    world.settle()
    assert TEAM_ROUTE in world.tree()


def test_other_user_files_in_the_traffic_folder_block_nothing(attached: World) -> None:
    attached.edit({ROUTE.replace("httproute.yaml", "README.md"): "hello\n"})
    attached.commit({"specs/chat.yaml": serving(image="engine:2")})
    attached.settle()
    assert open_step(attached) == "canary"
    assert f"{OTHERS}/kustomization.yaml" in attached.tree()

"""Test the check that a new HTTPRoute takes no traffic away from existing routes."""

from typing import Any

from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.routing.route_conflicts import check_route_uncontested
from gitops_rollout.planner.state.facts import Answer

PARENT: Any = {"name": "edge", "namespace": "infra"}


def matching(path: str) -> Any:
    return {"matches": [{"path": {"type": "PathPrefix", "value": path}}]}


def gateway_policy(replaces: str = "") -> Gateway:
    hosts = ("chat.example.com",)
    return Gateway((PARENT,), (matching("/v1"),), "server", "chat-rollout", hosts, replaces=replaces)


def route(name: str, path: str, parent: Any = PARENT) -> Any:
    rule = {**matching(path), "backendRefs": [{"name": name, "port": 80}]}
    return {
        "metadata": {"name": name, "namespace": "serving"},
        "spec": {"parentRefs": [parent], "rules": [rule]},
    }


def test_the_replaced_route_is_not_a_conflict() -> None:
    assert (
        check_route_uncontested(gateway_policy("chat"), "serving", (route("chat", "/v1"),)).answer
        is Answer.YES
    )


def test_a_route_that_would_lose_traffic_is_named() -> None:
    finding = check_route_uncontested(gateway_policy(), "serving", (route("other", "/"),))
    assert (finding.answer, "serving/other" in finding.description) == (Answer.NO, True)


def test_a_catch_all_behind_the_replaced_route_is_not_a_conflict() -> None:
    assert (
        check_route_uncontested(
            gateway_policy("chat"), "serving", (route("chat", "/v1"), route("all", "/"))
        ).answer
        is Answer.YES
    )


def test_a_route_that_loses_only_by_its_age_would_win_against_the_generated_route() -> None:
    replaced, unused = route("chat", "/v1"), route("unused", "/v1")
    replaced["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    unused["metadata"]["creationTimestamp"] = "2026-02-01T00:00:00Z"
    finding = check_route_uncontested(gateway_policy("chat"), "serving", (replaced, unused))
    assert (finding.answer, "serving/unused" in finding.description) == (Answer.NO, True)


def test_routes_of_other_gateways_are_ignored() -> None:
    routes = (route("other", "/v1", {"name": "inside"}),)
    assert check_route_uncontested(gateway_policy(), "serving", routes).answer is Answer.YES


def test_unreadable_routes_make_the_result_unknown() -> None:
    assert (
        check_route_uncontested(gateway_policy(), "serving", Unreadable("no right")).answer is Answer.UNKNOWN
    )

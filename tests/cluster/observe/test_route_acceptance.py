"""Test when an HTTPRoute counts as accepted: by every parent's own controller, at the current generation."""

from typing import Any

import pytest

from gitops_rollout.cluster.observe.read_results import Live, Unreadable
from gitops_rollout.cluster.observe.routing.route_acceptance import check_route_accepted
from gitops_rollout.planner.state.facts import Answer, Finding

PARENT = {"name": "edge", "namespace": "infra"}
OURS = "example.com/gateway-controller"
CONTROLLERS: dict[tuple[str, str], str | Unreadable] = {("infra", "edge"): OURS}


def condition(name: str, status: str = "True", generation: int = 3) -> Any:
    return {"type": name, "status": status, "reason": name, "observedGeneration": generation}


def parent_status(*conditions: Any, controller: str = OURS, **parent: str) -> Any:
    return {"parentRef": {**PARENT, **parent}, "controllerName": controller, "conditions": [*conditions]}


BOTH = (condition("Accepted"), condition("ResolvedRefs"))


def route(*status: Any) -> Any:
    return {
        "metadata": {"name": "chat", "namespace": "serving", "generation": 3},
        "spec": {"parentRefs": [PARENT]},
        "status": {"parents": [*status]},
    }


def check_route(live: Live, **pools: Live) -> Finding:
    return check_route_accepted(live, pools, CONTROLLERS)


def test_a_route_accepted_at_its_current_generation_passes() -> None:
    assert check_route(route(parent_status(*BOTH)), pool=route(parent_status(*BOTH))).answer is Answer.YES


@pytest.mark.parametrize(
    ("status", "word"),
    [
        ([], "has reported no status"),
        ([parent_status(*BOTH, controller="example.com/policies")], "has reported no status"),
        ([parent_status(*BOTH, sectionName="other")], "has reported no status"),
        ([parent_status(condition("Accepted"))], "ResolvedRefs is not said"),
        ([parent_status(condition("Accepted"), condition("ResolvedRefs", "False"))], "ResolvedRefs is False"),
        (
            [parent_status(condition("Accepted", generation=2), condition("ResolvedRefs"))],
            "an older generation",
        ),
        ([parent_status(*BOTH, condition("PartiallyInvalid"))], "PartiallyInvalid"),
    ],
)
def test_any_other_route_status_fails_with_a_reason(status: list[Any], word: str) -> None:
    finding = check_route(route(*status))
    assert (
        finding.answer,
        word in finding.description,
        "kubectl get httproute chat" in finding.inspect_command,
    ) == (
        Answer.NO,
        True,
        True,
    )


def test_the_inference_pools_must_be_accepted_too() -> None:
    finding = check_route(route(parent_status(*BOTH)), picker=route())
    assert (finding.answer, "InferencePool chat" in finding.description) == (Answer.NO, True)
    assert check_route(route(parent_status(*BOTH)), gone=None).answer is Answer.NO


def test_an_unreadable_object_makes_acceptance_unknown() -> None:
    assert check_route(Unreadable("it does not answer")).answer is Answer.UNKNOWN
    assert check_route(route(parent_status(*BOTH)), pool=Unreadable("no right")).answer is Answer.UNKNOWN
    unknown = check_route_accepted(
        route(parent_status(*BOTH)), {}, {("infra", "edge"): Unreadable("no right")}
    )
    assert unknown.answer is Answer.UNKNOWN


@pytest.mark.parametrize("is_forbidden", [False, True])
def test_unreadable_gateway_tells_a_missing_permission_from_an_outage(is_forbidden: bool) -> None:
    controllers = {("infra", "edge"): Unreadable("cannot read it", is_forbidden)}
    finding = check_route_accepted(route(parent_status(*BOTH)), {}, controllers)
    assert (finding.answer, finding.is_forbidden) == (Answer.UNKNOWN, is_forbidden)

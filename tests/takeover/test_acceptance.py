"""The status of a policy, in the forms that gateways write, and names in unknown fields."""

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.passthrough.attachments.acceptance import find_refused, find_unaccepted
from gitops_rollout.source.passthrough.attachments.mentions import find_mentions
from gitops_rollout.source.passthrough.attachments.successors import Successor
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import Ref
from tests.takeover.team import guard, manifest, route, rule, target

KEY = WorkloadKey("serving", "ModelServing", "chat")
ROUTE, POOL = (
    Successor(workload=KEY, old=Ref(kind, "serving", old), new=Ref(kind, "serving", new))
    for kind, old, new in (("HTTPRoute", "models", "chat-rollout"), ("Service", "chat", "chat-r1"))
)
EARLIER, CREATED = "2026-01-05T11:00:00Z", "2026-01-05T12:00:00Z"
EDGE = {"kind": "Gateway", "name": "edge", "namespace": "default"}
NO_ANSWER = [""]


def condition(reason="", name="Accepted", **fields):
    verdict = {"status": "False" if reason else "True", "reason": reason or name}
    return {"type": name, **verdict, "observedGeneration": 2, "lastTransitionTime": CREATED, **fields}


def on(ancestor, *conditions):
    return {"ancestors": [{"ancestorRef": ancestor, "conditions": list(conditions)}]}


def joined(*statuses):
    return {"ancestors": [entry for status in statuses for entry in status["ancestors"]]}


def policy(status, *targets, name="keys"):
    value = guard(name, effect="keys", targetRefs=list(targets))
    value["metadata"]["generation"] = 2
    return {**value, "status": status}


def judge(*policies, find=find_unaccepted, backend="chat-r1"):
    generated = route(rule(backend), name="chat-rollout")
    generated["metadata"]["creationTimestamp"] = CREATED
    return [found.refusal for found in find(ReferenceIndex.of([generated, *policies]), [ROUTE, POOL])]


ACCEPTED = on(EDGE, condition())
OTHERS = [on({**EDGE, "name": f"other-{number}"}, condition("Invalid")) for number in range(16)]


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({}, []),
        (ACCEPTED, []),
        (on(EDGE, condition("Conflicted", message="It has\none.")), ["Conflicted: It has one"]),
        (on(EDGE, condition("Invalid", lastTransitionTime=EARLIER)), []),
        (on(EDGE, condition(observedGeneration=1)), NO_ANSWER),
        (on(EDGE, condition("Conflicted", observedGeneration=1)), NO_ANSWER),
        (on(EDGE, condition(), condition("Overridden", "Attached")), ["Overridden"]),
        (on(EDGE, condition(), condition("Pending", "Attached")), NO_ANSWER),
        (joined(ACCEPTED, on({"name": "StatusSummary"}, condition("Invalid"))), []),
        (joined(ACCEPTED, on({**EDGE, "namespace": "other"}, condition("Invalid"))), []),
        (joined(ACCEPTED, *OTHERS[:15]), []),
        (joined(*OTHERS), NO_ANSWER),
        (on(target(), condition()), NO_ANSWER),
        (joined(on(target(), condition()), on(target("chat-rollout"), condition())), []),
        (joined(on(target(), condition()), on(target("chat-rollout"), condition("Invalid"))), ["Invalid"]),
        ({"conditions": [condition(name="WaypointAccepted", observedGeneration="2")]}, []),
        ({"conditions": [condition(observedGeneration=None)], "observedGeneration": 1}, NO_ANSWER),
        ({"conditions": "odd", "ancestors": [7, {"ancestorRef": [], "conditions": [None]}]}, []),
    ],
)
def test_a_policy_with_both_targets(status, expected):
    assert judge(policy(status, target(), target("chat-rollout"))) == expected


@pytest.mark.parametrize(
    ("original", "copy", "expected"),
    [
        (ACCEPTED, ACCEPTED, []),
        (ACCEPTED, {}, NO_ANSWER),
        (ACCEPTED, on(EDGE, condition("TargetNotFound")), NO_ANSWER),
        (ACCEPTED, on(EDGE, condition("Conflicted")), ["Conflicted"]),
        (on(EDGE, condition("Invalid")), on(EDGE, condition("Invalid")), []),
        (
            {"conditions": [condition(), condition(name="Enforced")]},
            {"conditions": [condition(), condition("Overridden", "Enforced")]},
            ["Overridden"],
        ),
    ],
)
@pytest.mark.parametrize("successor", [ROUTE, POOL])
def test_a_policy_and_its_copy(successor, original, copy, expected):
    old, new = (target(each.name, each.kind) for each in (successor.old, successor.new))
    assert judge(policy(original, old), policy(copy, new, name="copy")) == expected


def test_a_conflict_between_the_two_routes_is_reported_but_does_not_keep_them_side_by_side():
    policies = [
        policy(on(each, condition("TargetConflict")), each, name=each["name"])
        for each in (target(), target("chat-rollout"))
    ]
    assert judge(*policies) == []
    assert judge(*policies, find=find_refused) == ["TargetConflict"]


def test_no_answer_is_expected_for_a_pool_without_a_route():
    policies = policy(ACCEPTED, target("chat", "Service")), policy({}, target("chat-r1", "Service"), name="b")
    assert judge(*policies, backend="other") == []


@pytest.mark.parametrize(
    ("spec", "places"),
    [
        ({"upstream": {"name": "chat"}}, ["spec.upstream.name"]),
        ({"for": {"kind": "Service", "name": "chat"}}, ["spec.for.name"]),
        ({"services": ["other", "serving/chat"]}, ["spec.services[1]"]),
        ({"host": "chat.serving.svc.cluster.local:80"}, ["spec.host"]),
        ({"route": "models"}, ["spec.route"]),
        ({"upstream": {"name": "chat", "namespace": "other"}}, []),
        ({"for": {"kind": "Deployment", "name": "chat"}}, []),
        ({"targetRef": target("chat", "Service"), "backendRefs": [{"name": "chat"}]}, []),
        ({"selector": {"app": "chat"}, "secretRef": {"name": "chat"}, "modelName": "chat"}, []),
    ],
)
def test_a_name_is_found_whatever_its_field_is_called(spec, places):
    objects = [manifest(version, "Tuning", "x", spec) for version in ("example.com/v1", "apps/v1")]
    assert [found.place for found in find_mentions(ReferenceIndex.of(objects), [ROUTE, POOL])] == places

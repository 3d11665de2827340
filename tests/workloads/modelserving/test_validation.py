"""Validation of a ModelServing: which specs are refused, at which path, and which only warn.

A number in a test's name or parameters is the prefix of a case's folder in the shared test data.
"""

import pytest

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.registry import kind_named, kind_of
from tests.shared import shared
from tests.workloads.modelserving.manifests import (
    BY_ROLE,
    V1_0,
    accepted,
    case_manifest,
    checked,
    pod,
    refused,
    role,
    rolling,
    serving,
    warned,
)

ROLE = "spec.template.roles[0]"
MAIN = f"{ROLE}.entryTemplate.spec.containers[0]"
ROLLING = "spec.rolloutStrategy.rollingUpdateConfiguration"


def template(**fields: Json) -> Object:
    return {"template": {"roles": [role()], **fields}}


def gang(**least: Json) -> Object:
    return serving(**template(gangPolicy={"minRoleReplicas": dict(least)}))


def plugin(**fields: Json) -> Object:
    return serving(plugins=[{"name": "labels", **fields}])


CASES = [
    ("02", "after-unquoted", f"{MAIN}.env[0].value", "TYPE"),
    ("18", "quoted", f"{MAIN}.readinessProbe.httpGet.port", "PORT"),
    ("18", "bad-container-port", f"{MAIN}.ports[0].containerPort", "TYPE"),
    ("30", "dup", "spec.template.roles[1].name", "DUPLICATE_NAME"),
    ("30", "upper", f"{ROLE}.name", "NAME"),
    ("30", "digit", f"{ROLE}.name", "NAME"),
    ("30", "long", f"{ROLE}.name", "NAME_TOO_LONG"),
    ("30", "five", "spec.template.roles", "RANGE"),
    ("31", "over", f"{ROLE}.name", "NAME_TOO_LONG"),
    ("32", "bad-name", f"{ROLE}.name", "NAME"),
    ("32", "bad-image", f"{MAIN}.image", "IMAGE"),
    ("43", "bad-110", f"{ROLLING}.partition", "INT_OR_PERCENT"),
    ("43", "bad-string", f"{ROLLING}.partition", "INT_OR_PERCENT"),
    ("43", "bad-fraction", f"{ROLLING}.partition", "INT_OR_PERCENT"),
    ("43", "bad-negative", f"{ROLLING}.partition", "INT_OR_PERCENT"),
    ("43", "bad-maxunavailable", f"{ROLLING}.maxUnavailable", "RANGE"),
]


@pytest.mark.parametrize(("number", "name", "path", "code"), CASES)
def test_public_cases_are_refused_at_their_path(number: str, name: str, path: str, code: str) -> None:
    assert refused(case_manifest(number, name)) == [(path, code)]


PARTITION = f"{ROLLING}.partition"
WORKERS = f"{ROLE}.workerTemplate"

REFUSALS: list[tuple[Object, str, str]] = [
    ({**serving(), "metadata": {"generateName": "chat-"}}, "metadata.name", "REQUIRED"),
    ({**serving(), "metadata": {"name": "Chat"}}, "metadata.name", "NAME"),
    ({**serving(), "metadata": {"name": "c", "namespace": "a_b"}}, "metadata.namespace", "NAME"),
    ({**serving(), "metadata": {"name": "c", "labels": {"a": "b c"}}}, "metadata.labels[a]", "LABEL"),
    ({**serving(), "metadata": {"name": "c", "labels": {"-a": "b"}}}, "metadata.labels[-a]", "LABEL"),
    ({**serving(), "apiVersion": "workload.serving.volcano.sh/v2"}, "apiVersion", "KIND"),
    (serving(template={"roles": []}), "spec.template.roles", "REQUIRED"),
    (serving(template={}), "spec.template.roles", "REQUIRED"),
    (serving(role("")), f"{ROLE}.name", "REQUIRED"),
    (serving(role(workerReplicas=None)), f"{ROLE}.workerReplicas", "REQUIRED"),
    (serving(role(workerReplicas=1)), WORKERS, "REQUIRED"),
    (serving(role(workerReplicas=-1)), f"{ROLE}.workerReplicas", "RANGE"),
    (serving(role(entryTemplate=None)), f"{ROLE}.entryTemplate", "REQUIRED"),
    (serving(role(entryTemplate={"spec": {}})), f"{ROLE}.entryTemplate.spec.containers", "REQUIRED"),
    (serving(role(replicas=-1)), f"{ROLE}.replicas", "RANGE"),
    (serving(replicas=-1), "spec.replicas", "RANGE"),
    (serving(replicas="4"), "spec.replicas", "TYPE"),
    (serving(replicas=2**31), "spec.replicas", "TYPE"),
    (serving(revisionHistoryLimit=-1), "spec.revisionHistoryLimit", "RANGE"),
    (serving(recoveryPolicy="Restart"), "spec.recoveryPolicy", "ENUM"),
    (serving(rolloutStrategy={"type": "Rolling"}), "spec.rolloutStrategy.type", "ENUM"),
    (serving(rolloutStrategy=rolling(partition=" 50%")), PARTITION, "INT_OR_PERCENT"),
    (serving(rolloutStrategy=rolling(partition="%")), PARTITION, "INT_OR_PERCENT"),
    (serving(rolloutStrategy=rolling(partition=-1.0)), PARTITION, "INT_OR_PERCENT"),
    (serving(rolloutStrategy=rolling(partition=1.5)), PARTITION, "TYPE"),
    (serving(rolloutStrategy=rolling(partition="-1")), PARTITION, "INT_OR_PERCENT"),
    (serving(rolloutStrategy=rolling(partition="٥%")), PARTITION, "INT_OR_PERCENT"),
    (serving(rolloutStrategy=rolling(partition=True)), PARTITION, "TYPE"),
    (serving(rolloutStrategy=rolling(maxUnavailable=0)), f"{ROLLING}.maxUnavailable", "RANGE"),
    (serving(role(maxUnavailable=2), rolloutStrategy=BY_ROLE), f"{ROLE}.maxUnavailable", "RANGE"),
    (serving(role(maxUnavailable="40%"), rolloutStrategy=BY_ROLE), f"{ROLE}.maxUnavailable", "RANGE"),
    (
        serving(rolloutStrategy=BY_ROLE, recoveryPolicy="ServingGroupRecreate"),
        "spec.recoveryPolicy",
        "STRATEGY",
    ),
    (gang(ghost=1), "spec.template.gangPolicy.minRoleReplicas.ghost", "UNKNOWN_ROLE"),
    (gang(decode=2), "spec.template.gangPolicy.minRoleReplicas.decode", "RANGE"),
    (plugin(scope={"roles": ["ghost"]}), "spec.plugins[0].scope.roles[0]", "UNKNOWN_ROLE"),
    (plugin(scope={"target": "Both"}), "spec.plugins[0].scope.target", "ENUM"),
    (plugin(type="Wasm"), "spec.plugins[0].type", "ENUM"),
    (plugin(name=""), "spec.plugins[0].name", "REQUIRED"),
    (
        serving(**template(networkTopology={"rolePolicy": {"mode": "firm"}})),
        "spec.template.networkTopology.rolePolicy.mode",
        "ENUM",
    ),
    (serving(role(entry=pod(" "))), f"{MAIN}.image", "IMAGE"),
    (serving(role(entry=pod("engine: 1"))), f"{MAIN}.image", "IMAGE"),
    (serving(role(entry=pod(ports=[{"containerPort": 0}]))), f"{MAIN}.ports[0].containerPort", "PORT"),
    (serving(role(entry=pod(ports=[{"name": "http"}]))), f"{MAIN}.ports[0].containerPort", "REQUIRED"),
    (serving(role(entry=pod(ports=[{"containerPort": 1, "name": "1-1"}]))), f"{MAIN}.ports[0].name", "PORT"),
    (serving(role(entry=pod(resources={"limits": {"cpu": "1 Gi"}}))), f"{MAIN}.resources.limits.cpu", "TYPE"),
    (serving(role(entry=pod(resources={"limits": {"cpu": ""}}))), f"{MAIN}.resources.limits.cpu", "TYPE"),
    (
        serving(role(entry={**pod(), "metadata": {"labels": {"gitops-rollout.io/revision": "x"}}})),
        f"{ROLE}.entryTemplate.metadata.labels[gitops-rollout.io/revision]",
        "RESERVED_KEY",
    ),
]  # fmt: skip


@pytest.mark.parametrize(("value", "path", "code"), REFUSALS, ids=[f"{r[1]}:{r[2]}" for r in REFUSALS])
def test_spec_invalid_for_kthena_is_refused_with_its_path(value: Object, path: str, code: str) -> None:
    assert refused(value) == [(path, code)]


@pytest.mark.parametrize(
    "value",
    [
        serving(role(replicas=0), rolloutStrategy=BY_ROLE),
        serving(rolloutStrategy=rolling(maxUnavailable="20%", maxSurge=1)),
        serving(rolloutStrategy=rolling(maxUnavailable=0, maxSurge="1%")),
        serving(replicas=0, rolloutStrategy=rolling(maxUnavailable="50%")),
        serving(rolloutStrategy=rolling(partition=2.0)),
        serving(role(workerTemplate={"spec": {"containers": []}})),
        serving(role(entry=pod(ports=[{"containerPort": 8000, "name": "8k"}]))),
        serving(schedulerName=""),
    ],
)
def test_spec_valid_for_kthena_is_accepted(value: Object) -> None:
    assert accepted(value)


@pytest.mark.parametrize(("number", "name"), [("31", "fits"), ("42", "ms-zero"), ("42", "ms-above")])
def test_public_cases_that_only_look_wrong_are_accepted(number: str, name: str) -> None:
    assert V1_0.accepted(case_manifest(number, name))


def test_v1_0_refuses_the_limits_of_groups_where_roles_roll():
    assert V1_0.refused(case_manifest("43", "bad-role-strategy")) == [(ROLLING, "STRATEGY")]


@pytest.mark.parametrize("field", ["partition", "maxSurge"])
def test_a_limit_of_a_role_has_no_effect_where_groups_roll(field):
    assert (f"{ROLE}.{field}", "NO_EFFECT") in warned(serving(role(**{field: 1})))


WARNINGS: list[tuple[Object, list[tuple[str, str]]]] = [
    (serving(rolloutStrategy=rolling(partition="100%")), [(PARTITION, "PAUSED_BY_PARTITION")]),
    (serving(role(partition=1), rolloutStrategy=BY_ROLE), [(f"{ROLE}.partition", "PAUSED_BY_PARTITION")]),
    (serving(role(entry=pod(env=[{"name": "GROUP_SIZE"}]))), [(f"{MAIN}.env[0]", "NO_EFFECT")]),
    (
        serving(role(entry={"spec": {"schedulerName": "x", "containers": [{"name": "m", "image": "e:1"}]}})),
        [(f"{ROLE}.entryTemplate.spec.schedulerName", "NO_EFFECT")],
    ),
    (
        {**serving(), "metadata": {"name": "c", "finalizers": ["x"]}},
        [("metadata.finalizers", "NOT_PUBLISHED")],
    ),
    (plugin(), [("spec.plugins[0].name", "UNKNOWN_PLUGIN")]),
    (serving(plugins=[{"name": "lws-standard-labels"}]), []),
    (serving(), []),
]  # fmt: skip


@pytest.mark.parametrize(("value", "warnings"), WARNINGS)
def test_accepted_spec_gets_the_expected_warnings(value: Object, warnings: list[tuple[str, str]]) -> None:
    assert warned(value) == warnings


@pytest.mark.parametrize(
    ("field", "entries"),
    [
        ("containers", [{"name": "main", "image": "e:1"}, {"name": "main", "image": "e:1"}]),
        ("initContainers", [{"name": "main", "image": "e:1"}]),
        ("volumes", [{"name": "cache"}, {"name": "cache"}]),
    ],
)
def test_17_duplicate_container_and_volume_names_are_refused(field: str, entries: list[Json]) -> None:
    entry: Object = {"spec": {"containers": [{"name": "main", "image": "e:1"}], field: entries}}
    assert [code for _, code in refused(serving(role(entry=entry)))] == ["DUPLICATE_NAME"]


def test_30_all_problems_are_reported_at_once() -> None:
    value = serving(role("Bad", replicas=-1), role("Bad"), recoveryPolicy="x", replicas="4")
    assert {code for _, code in refused(value)} == {"NAME", "RANGE", "DUPLICATE_NAME", "ENUM", "TYPE"}


def test_31_the_message_shows_the_generated_name_and_its_length() -> None:
    (problem,) = checked(case_manifest("31", "over")).problems
    assert "-3-decode-1-0" in problem.message
    assert "64 characters" in problem.message


def test_31_scaling_can_make_a_name_too_long() -> None:
    name = "c" * 50
    assert accepted({**serving(replicas=9), "metadata": {"name": name}})
    assert refused({**serving(replicas=10), "metadata": {"name": name}}) == [
        (f"{ROLE}.name", "NAME_TOO_LONG")
    ]


def test_32_the_message_shows_the_code_point() -> None:
    (problem,) = checked(case_manifest("32", "bad-name")).problems
    assert "U+0435 (CYRILLIC SMALL LETTER IE)" in problem.message


def test_18_the_message_says_what_to_do() -> None:
    (problem,) = checked(case_manifest("18", "quoted")).problems
    assert problem.message == '"8000" is a name without a letter; remove the quotes'


def test_a_document_without_namespace_is_in_the_default_one() -> None:
    spec = accepted({**serving(), "metadata": {"name": "chat"}})
    assert (spec.key.namespace, spec.key.kind, spec.key.name) == ("default", "ModelServing", "chat")


@pytest.mark.parametrize(
    "value", [{}, {"spec": []}, {"spec": {"template": "x"}}, {"metadata": 7, "spec": None}]
)
def test_malformed_document_is_refused_without_crashing(value: Object) -> None:
    assert checked(value).problems


def test_registry_finds_kinds_by_api_group_and_by_name() -> None:
    assert kind_of(serving()) is MODEL_SERVING
    assert kind_of({"apiVersion": "apps/v1", "kind": "Deployment"}) is None
    assert {kind_named(word) for word in ("ms", "MS", "ModelServing")} == {MODEL_SERVING}


def test_real_manifests_are_accepted() -> None:
    refusals = [checked(value).problems for value in _real_manifests()]
    assert len(refusals) > 20
    # One file is a template whose counts are still placeholders.
    assert len([problems for problems in refusals if problems]) <= 1


def _real_manifests() -> list[Object]:
    manifests: list[Object] = []
    for path in sorted(shared("data", "kthena").rglob("*.yaml")):
        if "crds" in path.parts:
            continue
        try:
            documents = load(path.read_bytes(), Limits())
        except Unreadable:
            continue
        values = [document.value for document in documents]
        manifests += [
            value for value in values if isinstance(value, dict) and kind_of(value) is MODEL_SERVING
        ]
    return manifests

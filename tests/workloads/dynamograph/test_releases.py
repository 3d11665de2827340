"""The rules that only some releases of Dynamo's operator have."""

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.settings.dynamo_version import parse_dynamo_version
from gitops_rollout.workloads.dynamograph.kind import DynamoGraphKind
from gitops_rollout.workloads.validation.upstream import UpstreamRules
from tests.workloads.checker import KindChecker
from tests.workloads.dynamograph.manifests import (
    accepted,
    alpha_graph,
    annotated,
    component,
    frontend,
    gpu_pod,
    graph,
    refused,
    service,
    update,
    warned,
)
from tests.workloads.dynamograph.role_manifests import (
    IMAGE,
    NAMED,
    OVERRIDE,
    alpha,
    beta,
    by_role,
    lpx,
    shared,
    with_sidecar,
)
from tests.workloads.modelserving.manifests import pod

RELEASES = ("v1.4", "v1.5", "v1.6", "v1.7", "v1.8", "v1.10")
SINCE_1_6 = RELEASES[2:]
RETUNE = {"enabled": True, "traceStorage": {"claimName": "traces"}}
DISAGGREGATED = {
    "workload_provider": "disaggregatedset",
    "enable_grove": "false",
    "enable_disaggregatedset": "true",
}
TLS_PROBE = {"grpc": {"port": 9000, "mode": "TLS"}}
PICKERS = component("picker", "epp", podTemplate=pod(IMAGE), replicas=2)


def under(release):
    return KindChecker(DynamoGraphKind(upstream=UpstreamRules(version=release)))


def accepting_releases(manifest):
    return tuple(release for release in RELEASES if under(release).checked(manifest).spec is not None)


@pytest.mark.parametrize(
    ("manifest", "releases"),
    [
        (beta(shared(roles=NAMED)), RELEASES[1:]),
        (beta(by_role()), SINCE_1_6),
        (alpha(by_role()), SINCE_1_6),
        (beta(lpx()), SINCE_1_6),
        (alpha(lpx()), SINCE_1_6),
        (graph(PICKERS, component()), SINCE_1_6),
        (annotated(graph(), grove_update_strategy="Coherent"), SINCE_1_6),
        (annotated(beta(shared()), **DISAGGREGATED), RELEASES[3:]),
        (beta(by_role(with_sidecar(pod(IMAGE)))), RELEASES[3:]),
        (graph(frontend(), component("planner", "planner", retune=RETUNE)), RELEASES[4:]),
        (
            alpha_graph({"router": service("frontend"), "planner": service("planner", retune=RETUNE)}),
            RELEASES[4:],
        ),
        (graph(component(podTemplate=pod(IMAGE, livenessProbe=TLS_PROBE))), RELEASES[4:]),
        (alpha_graph({"decode": service(livenessProbe=TLS_PROBE)}), RELEASES[4:]),
        (alpha_graph({"decode": service(multinode={})}), RELEASES[4:]),
    ],
)
def test_a_newer_feature_needs_no_setting_and_is_refused_by_older_releases(manifest, releases):
    assert warned(manifest) == []
    assert accepting_releases(manifest) == releases


@pytest.mark.parametrize(
    ("manifest", "releases"),
    [
        (graph(frontend(multinode={"nodeCount": 2})), RELEASES[:2]),
        (beta(component(podTemplate=with_sidecar(pod(IMAGE), restartPolicy="Never"))), RELEASES[:2]),
        (beta(component(podTemplate=pod(IMAGE, readinessProbe={"periodSeconds": 5}))), RELEASES[:3]),
        (annotated(beta(lpx()), grove_update_strategy="OnDelete"), ("v1.6",)),
        (beta(component(multinode={"leader": {}})), ()),
    ],
)
def test_a_refusal_by_newer_releases_is_a_warning_unless_the_release_is_named(manifest, releases):
    (warning,) = accepted(manifest).warnings
    assert "`dynamoVersion` is not set" in warning.message
    assert accepting_releases(manifest) == releases


def test_a_picker_with_a_configuration_has_one_replica_in_every_release():
    legacy = PICKERS | {"eppConfig": {"configMapRef": {"name": "picker", "key": "config"}}}
    assert refused(graph(legacy)) == [("spec.components[0].replicas", "RANGE")]


def test_the_node_count_is_immutable_from_1_6_on():
    old, new = beta(shared(2)), beta(shared(4))
    rejecting = [release for release in RELEASES if under(release).update(old, new).verdict is Verdict.REJECT]
    assert tuple(rejecting) == SINCE_1_6
    impact = update(old, new)
    assert (impact.verdict, impact.warnings[0].code) == (Verdict.RESTART, "IMMUTABLE")
    assert DynamoGraphKind().check_update(accepted(old).text, accepted(old).controls, accepted(new)) == ()


def test_the_minimum_in_a_provider_override_is_immutable():
    def with_override(**value):
        return beta(shared(providerOverride=OVERRIDE | {"value": value}))

    old = with_override(minAvailable=2)
    assert under("v1.7").update(old, with_override(minAvailable=1)).verdict is Verdict.REJECT
    budgeted = with_override(minAvailable=2, rollingUpdate={"maxUnavailable": 2})
    assert under("v1.7").update(old, budgeted).verdict is Verdict.CONTROL_ONLY


@pytest.mark.parametrize(
    ("annotations", "adds_gpus"),
    [
        ({"workload_provider": "component", "enable_grove": "false"}, True),
        (DISAGGREGATED, False),
        ({"enable_grove": "false", "enable_disaggregatedset": "true"}, False),
    ],
)
def test_a_disaggregated_set_leaves_no_old_workers_behind(annotations, adds_gpus):
    old, new = (
        annotated(beta(by_role(gpu_pod(1, image))), **annotations) for image in (IMAGE, "engine:1.7.0")
    )
    assert ["are ADDED" in warning.message for warning in update(old, new).warnings] == [adds_gpus]


def test_a_null_field_of_v1alpha1_is_dropped_with_a_warning():
    spec = accepted(alpha_graph({"decode": service(subComponentType=None)}))
    assert spec.text == accepted(alpha_graph()).text
    assert [(warning.path, warning.code) for warning in spec.warnings] == [
        ("spec.services.decode.subComponentType", "NO_EFFECT")
    ]
    assert refused(graph(component(modelRef=None))) == [("spec.components[0].modelRef", "TYPE")]


@pytest.mark.parametrize("written", ["1.6", "v1.6", "V1.6.2", "1.6.0-rc1"])
def test_a_release_is_named_by_its_minor_version(written):
    assert parse_dynamo_version(written) == "v1.6"


@pytest.mark.parametrize(("release", "stopped"), [("v1.4", 0), ("v1.5", 2), ("v1.8", 2), (None, 2)])
def test_leader_worker_sets_lose_a_quarter_of_their_replicas_from_1_5_on(release, stopped):
    old, new = (
        accepted(beta(shared() | {"replicas": 8, "podTemplate": gpu_pod(1, image)}))
        for image in (IMAGE, "engine:1.7.0")
    )
    kind = DynamoGraphKind(Dynamo.LWS, upstream=UpstreamRules(version=release))
    assert kind.count_stopped_first(old.text, new.text, new.controls) == {"decode": stopped}
    (warning,) = kind.impact(old, new).warnings
    assert ("up to 2 may stop" in warning.message) == bool(stopped)


def rejecting_releases(old, new):
    return tuple(release for release in RELEASES if under(release).update(old, new).verdict is Verdict.REJECT)


@pytest.mark.parametrize(
    ("permission", "beside", "releases"),
    [
        ("True", frontend(), RELEASES[:4]),
        ("false", frontend(), RELEASES),
        ("true", component("planner", "planner"), RELEASES),
        ("true", component("prefill", "prefill", multinode={"nodeCount": 2}), RELEASES),
    ],
)
def test_an_annotation_permits_another_engine_from_1_8_on(permission, beside, releases):
    old, new = (graph(beside, component(), backendFramework=name) for name in ("vllm", "sglang"))
    assert rejecting_releases(old, annotated(new, enable_backend_framework_change=permission)) == releases


@pytest.mark.parametrize(
    ("old", "new", "releases"),
    [
        (graph(component(type_="worker")), graph(component()), RELEASES[1:]),
        (graph(component(type_=None)), graph(component()), ()),
        (alpha_graph(), alpha_graph({"decode": service("frontend")}), RELEASES[1:]),
        (alpha_graph(), alpha_graph({"decode": service(subComponentType="decode")}), ()),
        (graph(component(replicas=2)), graph(component(replicas=2, minAvailable=2)), SINCE_1_6),
        (graph(component()), graph(component(minAvailable=1)), ()),
    ],
)
def test_type_and_default_minimum_are_immutable_in_newer_releases(old, new, releases):
    assert rejecting_releases(old, new) == releases

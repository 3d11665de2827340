"""Components with `roles`: their identity, their pods, and the rules of the operator's webhook."""

import pytest

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.dynamograph.observation.metrics import list_graph_exporters
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.identity import revision_digest
from tests.workloads.dynamograph.manifests import (
    accepted,
    affected_components,
    annotated,
    component,
    gpu_pod,
    refused,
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
    role,
    shared,
    with_sidecar,
)
from tests.workloads.modelserving.manifests import pod

WORKER = "spec.components[1]"
LABELS = {"gitops-rollout.io/role-revision": "r1"}
both_versions = pytest.mark.parametrize("write", [beta, alpha])


def digest(manifest):
    return revision_digest(DYNAMO_GRAPH.canonical(accepted(manifest).text))


def changed_paths(impact):
    return [change.path for change in impact.changes]


@pytest.mark.parametrize(
    "roles", [NAMED, NAMED[::-1], [{"name": "leader", "replicas": 1}, {"name": "worker", "replicas": 2}], []]
)
def test_naming_the_default_roles_is_no_revision(roles):
    impact = update(beta(shared()), beta(shared(roles=roles)))
    assert (impact.verdict, impact.changes) == (Verdict.NO_CHANGE, ())
    assert digest(beta(shared())) == digest(beta(shared(roles=roles)))


def test_respelled_role_templates_are_no_revision():
    plain = pod(IMAGE, ports=[{"containerPort": 80}], resources={"limits": {"memory": "1Gi"}})
    spelled = pod(
        IMAGE, ports=[{"containerPort": 80, "protocol": "TCP"}], resources={"limits": {"memory": "1024Mi"}}
    ) | {"metadata": {"name": "unused"}}
    respelled = by_role(
        roles=[role("worker", replicas=2), role("leader", spelled)], runtimeVersionOverride="1.6.0"
    )
    assert digest(beta(by_role(plain))) == digest(beta(respelled)) == digest(alpha(respelled))


def test_graph_settings_reach_each_role_unless_it_overrides_them():
    def with_level(level, worker):
        return beta(worker, env=[{"name": "LOG", "value": level}])

    own = pod(IMAGE, env=[{"name": "LOG", "value": "error"}])
    for worker, restarts in ((by_role(own), True), (by_role(own, own), False)):
        impact = update(with_level("info", worker), with_level("debug", worker))
        assert ("decode" in affected_components(impact)) is restarts


@both_versions
def test_a_change_of_one_role_restarts_the_pods_and_gpus_of_all_roles(write):
    old, new = (write(by_role(gpu_pod(1, IMAGE), gpu_pod(8, image))) for image in (IMAGE, "engine:1.6.1"))
    impact = update(old, new)
    assert affected_components(impact) == {"decode": ("RESTART", 6, 34)}
    assert changed_paths(impact) == ["decode/roles[worker]/containers[main]/image"]


def test_scaling_counts_the_pods_and_gpus_of_all_roles():
    old, new = (beta(by_role(worker=gpu_pod(8), replicas=count)) for count in (2, 3))
    assert affected_components(update(old, new)) == {"decode": ("SCALE_ONLY", 3, 17)}


def test_copying_the_shared_template_into_the_roles_restarts_pods():
    impact = update(beta(shared()), beta(by_role()))
    assert (impact.verdict, changed_paths(impact)) == (Verdict.RESTART, ["decode/podTemplate"])


def test_a_role_override_is_a_change_that_needs_named_roles_first():
    overridden = beta(shared(roles=[NAMED[0], NAMED[1] | {"providerOverride": OVERRIDE}]))
    impact = update(beta(shared(roles=NAMED)), overridden)
    assert (impact.verdict, changed_paths(impact)) == (
        Verdict.RESTART,
        ["decode/roles[worker]/providerOverride"],
    )
    assert update(beta(shared()), overridden).verdict is Verdict.REJECT


@both_versions
@pytest.mark.parametrize("worker", [by_role(), lpx()])
def test_labels_go_into_every_role_and_are_ignored_on_the_live_object(write, worker):
    spec = accepted(write(worker))
    rendered = DYNAMO_GRAPH.render(spec.text, spec.controls, Injection({"decode": LABELS}), None)
    published = rendered["spec"]["components"][1] if write is beta else rendered["spec"]["services"]["decode"]
    assert [role["podTemplate"]["metadata"]["labels"] for role in published["roles"]] == [LABELS, LABELS]
    assert not {"podTemplate", "extraPodMetadata"} & published.keys()
    live = DYNAMO_GRAPH.observed.read(rendered | {"metadata": {"name": "chat", "namespace": "serving"}})
    assert DYNAMO_GRAPH.canonical(live.text) == DYNAMO_GRAPH.canonical(spec.text)


def test_the_engine_is_detected_from_the_leader():
    roles = [role("worker"), role("leader", pod("sglang-runtime:1.6.0"))]
    exporters = dict(list_graph_exporters(accepted(beta(by_role(roles=roles))).text, "chat"))
    assert exporters["decode"].engine is Engine.SGLANG


@pytest.mark.parametrize(
    ("labels", "image"),
    [
        ({"leaderworkerset.sigs.k8s.io/worker-index": "0"}, "first:1.6.0"),
        ({"leaderworkerset.sigs.k8s.io/worker-index": "2"}, "rest:1.6.0"),
        ({"grove.io/podclique": "chat-0-decode-1-decode-ldr"}, "first:1.6.0"),
        ({"grove.io/podclique": "chat-0-decode-1-decode-wkr"}, "rest:1.6.0"),
    ],
)
def test_a_live_pod_is_compared_with_the_template_of_its_role(labels, image):
    text = accepted(beta(by_role(pod("first:1.6.0"), pod("rest:1.6.0")))).text
    live = {"metadata": {"labels": {"nvidia.com/dynamo-component": "decode", **labels}}}
    assert DYNAMO_GRAPH.observed.template(text, live) == pod(image)


@pytest.mark.parametrize(
    ("worker", "path", "code"),
    [
        (component(roles=NAMED), "roles", "STRATEGY"),
        (shared(roles=NAMED[:1]), "roles", "REQUIRED"),
        (shared(roles=[NAMED[0], NAMED[1] | {"replicas": 3}]), "roles[1].replicas", "RANGE"),
        (shared(roles=[NAMED[0], NAMED[1] | {"replica": 2}]), "roles[1].replica", "UNKNOWN_FIELD"),
        (by_role(roles=[role("leader"), NAMED[1]]), "roles[1].podTemplate", "REQUIRED"),
        (by_role(podTemplate=pod(IMAGE)), "podTemplate", "STRATEGY"),
        (by_role(experimental={"gpuMemoryService": {}}), "experimental.gpuMemoryService", "STRATEGY"),
        (by_role(worker=pod(IMAGE, name="engine")), "roles[1].podTemplate.spec.containers", "REQUIRED"),
        (by_role(worker=pod("")), "roles[1].podTemplate.spec.containers[0].image", "REQUIRED"),
        (
            by_role(pod(IMAGE, volumeMounts=[{"name": "lost", "mountPath": "/a"}])),
            "roles[0].podTemplate.spec.containers[0].volumeMounts[0].name",
            "VOLUME",
        ),
        (
            by_role(pod(IMAGE) | {"metadata": {"labels": LABELS}}),
            "roles[0].podTemplate.metadata.labels[gitops-rollout.io/role-revision]",
            "RESERVED_KEY",
        ),
        (lpx(roles=[role("conductor")]), "roles", "REQUIRED"),
        (lpx(roles=[role("agent"), role("leader")]), "roles[1].name", "ENUM"),
        (lpx(scalingAdapter={}), "scalingAdapter", "STRATEGY"),
        (lpx(lpx={}), "lpx.buildId", "REQUIRED"),
        (component(lpx={"buildId": "a"}), "lpx", "STRATEGY"),
    ],
)
def test_a_component_that_the_operator_would_refuse_is_refused(worker, path, code):
    assert refused(beta(worker)) == [(f"{WORKER}.{path}", code)]


def test_a_service_with_role_templates_has_no_pod_fields_of_its_own():
    assert refused(alpha(by_role(envFromSecret="token")))[0] == (
        "spec.services.decode.envFromSecret",
        "STRATEGY",
    )


def test_in_sidecar_mode_the_runtime_version_is_that_of_the_sidecar():
    engine = pod("engine:latest")
    assert warned(beta(by_role(with_sidecar(engine), engine))) == []
    unversioned = component(podTemplate=with_sidecar(pod(IMAGE), "sidecar:latest"))
    assert warned(beta(unversioned)) == [(f"{WORKER}.runtimeVersionOverride", "RUNTIME_VERSION")]


@both_versions
def test_a_new_lpx_build_restarts_its_pods_and_says_if_agents_are_not_counted(write):
    impact = update(write(lpx(replicas=2)), write(lpx("model/2", replicas=2)))
    assert affected_components(impact) == {"decode": ("RESTART", 4, 2)}
    assert [warning.code for warning in impact.warnings] == ["PODS_NOT_COUNTED"]
    roles = [role("conductor"), role("agent", pod(IMAGE), replicas=8)]
    impact = update(write(lpx(roles=roles)), write(lpx("model/2", roles=roles)))
    assert (affected_components(impact), impact.warnings) == ({"decode": ("RESTART", 9, 1)}, ())


def test_lpx_needs_grove_and_may_start_from_its_minimum():
    assert warned(beta(lpx(minAvailable=2))) == []
    assert refused(annotated(beta(lpx()), enable_grove="false")) == [(f"{WORKER}.lpx", "GROVE_ONLY")]


def test_all_pods_of_an_lpx_component_are_observed_as_one_replica():
    manifest, observer = beta(lpx(replicas=3)), DYNAMO_GRAPH.observed
    pods = [
        {"metadata": {"name": name, "labels": {"nvidia.com/dynamo-component": "decode"}}} for name in "ab"
    ]
    assert len({observer.member(live, manifest) for live in pods}) == 1
    assert observer.desired_replicas(manifest, manifest)["decode"].replicas == 1
    assert observer.pods_per_replica(accepted(manifest).text, manifest)["decode"] == 6

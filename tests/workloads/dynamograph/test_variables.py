"""A change of what a container sees is a revision, and every restart is announced."""

import json
from itertools import permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout import sdk
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import with_at
from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH, DynamoGraphKind
from gitops_rollout.workloads.dynamograph.revision.canonical_form import source_text
from gitops_rollout.workloads.dynamograph.revision.restarts import find_restarts
from gitops_rollout.workloads.revisions.identity import revision_digest, revision_id
from gitops_rollout.workloads.validation.upstream import UpstreamRules
from tests.drawn import drawn
from tests.workloads.checker import KindChecker
from tests.workloads.dynamograph.manifests import (
    accepted,
    affected_components,
    alpha_graph,
    component,
    graph,
    service,
    update,
)
from tests.workloads.dynamograph.role_manifests import lpx
from tests.workloads.modelserving.manifests import pod

IMAGE = "engine:1.8.0"
LOG, DEBUG = {"name": "LOG", "value": "info"}, {"name": "LOG", "value": "debug"}
ROOT, CACHE = {"name": "ROOT", "value": "/models"}, {"name": "CACHE", "value": "$(ROOT)/cache"}
PLANE = {"name": "PLANE", "value": "nats"}


def worker(*env, sidecar=None):
    template = pod(IMAGE, env=list(env))
    if sidecar is not None:
        runtime = {"name": "runtime", "image": IMAGE, "restartPolicy": "Always", "env": sidecar}
        template = with_at(template, ("spec", "initContainers"), [runtime])
    return component(podTemplate=template)


def router(*env, image=IMAGE):
    return component("router", "frontend", podTemplate=pod(image, env=list(env)))


def planner(**fields):
    return component("planner", "planner", **fields)


def restarted(old, new):
    return set(affected_components(update(old, new)))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (graph(worker(CACHE, ROOT), env=[LOG]), graph(worker(ROOT, CACHE), env=[LOG])),
        (graph(worker(), env=[CACHE, ROOT]), graph(worker(), env=[ROOT, CACHE])),
        (graph(worker(CACHE, ROOT)), graph(worker(CACHE), env=[ROOT])),
        (graph(worker(PLANE, sidecar=[])), graph(worker(sidecar=[]), env=[PLANE])),
        (graph(worker(LOG, sidecar=[]), env=[LOG]), graph(worker(LOG, sidecar=[]), env=[DEBUG])),
        (graph(worker(sidecar=[CACHE, ROOT]), env=[LOG]), graph(worker(sidecar=[ROOT, CACHE]), env=[LOG])),
    ],
)
def test_another_value_in_a_container_is_a_revision(old, new):
    assert restarted(old, new) == {"decode"}
    assert update(old, new).changes


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (graph(worker(ROOT, PLANE), env=[LOG]), graph(worker(PLANE, ROOT), env=[LOG])),
        (graph(worker(LOG, sidecar=[LOG])), graph(worker(sidecar=[]), env=[LOG])),
        (graph(worker(LOG, sidecar=[LOG]), env=[LOG]), graph(worker(LOG, sidecar=[LOG]), env=[DEBUG])),
    ],
)
def test_the_same_values_are_no_revision(old, new):
    assert update(old, new).verdict is Verdict.NO_CHANGE


def test_a_graph_with_plain_variables_keeps_the_name_that_earlier_releases_gave_it():
    text = accepted(graph(router(DEBUG), worker(ROOT, PLANE), env=[LOG])).text
    assert revision_id(revision_digest(DYNAMO_GRAPH.canonical(text))) == "r2ec62776be"


def test_a_service_gets_its_secret_beside_the_other_sources_of_variables():
    main = {"image": IMAGE, "envFrom": [{"configMapRef": {"name": "settings"}}]}
    old, new = (
        alpha_graph({"decode": service(envFromSecret=name, extraPodSpec={"mainContainer": main})})
        for name in ("old", "new")
    )
    assert restarted(old, new) == {"decode"}


@pytest.mark.parametrize(
    "old",
    [
        component(podTemplate=pod("engine:1.8.0.post1")),
        with_at(worker(sidecar=[]), ("podTemplate", "spec", "initContainers", 0, "image"), "runtime:1.7.0"),
    ],
)
def test_an_override_that_changes_the_operators_version_is_a_revision(old):
    assert restarted(graph(old), graph(old | {"runtimeVersionOverride": "1.8.0"})) == {"decode"}


def test_the_next_revision_carries_a_version_that_was_missing():
    bare = component(podTemplate=pod("engine:latest"))
    old = source_text(graph(router(), bare))
    new = source_text(graph(router(LOG), bare | {"runtimeVersionOverride": "1.4.0"}))
    assert DYNAMO_GRAPH.keep_spelling([old], new) == new


MOVED = graph(router(), worker(), env=[LOG]), graph(router(DEBUG), worker(LOG))
TAKEN_FROM_THE_ROUTER = MOVED[0], graph(router(), worker(LOG))


@pytest.mark.parametrize(
    ("specs", "expected"), [(MOVED, {"router"}), (TAKEN_FROM_THE_ROUTER, {"router", "decode"})]
)
def test_a_moved_variable_restarts_workers_only_if_it_cannot_stay(tmp_path, specs, expected):
    old, new = map(source_text, specs)
    before, after = (
        DynamoOperator().made_from(text) for text in (old, DYNAMO_GRAPH.keep_spelling([old], new))
    )
    assert {name for name in before if before[name] != after[name]} == expected

    for name, value in zip(("old", "new"), specs, strict=True):
        (tmp_path / f"{name}.yaml").write_text(json.dumps(value))
    (impact,) = sdk.diff(
        sdk.load_specs(tmp_path / "old.yaml"), sdk.load_specs(tmp_path / "new.yaml")
    ).values()
    assert set(affected_components(impact)) == expected


def test_a_moved_variable_restarts_no_worker_before_1_8():
    checker = KindChecker(DynamoGraphKind(upstream=UpstreamRules(version="v1.7")))
    assert set(affected_components(checker.update(*TAKEN_FROM_THE_ROUTER))) == {"router"}


LISTS = st.sampled_from(
    [list(each) for size in range(3) for each in permutations((LOG, ROOT, CACHE, PLANE), size)]
)
GRAPHS = st.builds(
    lambda common, first, second: source_text(graph(router(*first), worker(*second), env=common)),
    LISTS,
    LISTS,
    LISTS,
)


@drawn(200)
@given(GRAPHS, GRAPHS)
def test_every_worker_that_the_simulated_operator_restarts_is_announced(old, new):
    published = DYNAMO_GRAPH.keep_spelling([old], new)
    assert DYNAMO_GRAPH.canonical(published) == DYNAMO_GRAPH.canonical(new)
    if DYNAMO_GRAPH.canonical(old) != DYNAMO_GRAPH.canonical(new):
        before, after = (DynamoOperator().made_from(text)["decode"] for text in (old, published))
        assert (before != after) == ("decode" in find_restarts(old, published, "v1.8"))


def test_lpx_components_and_workers_restart_together():
    prefill = component("prefill", "prefill")
    old = graph(router(), prefill, lpx())
    assert restarted(old, graph(router(), prefill, with_at(lpx(), ("lpx", "buildId"), "other"))) == {
        "prefill",
        lpx()["name"],
    }
    assert restarted(old, graph(router(), prefill | {"sharedMemorySize": "1Gi"}, lpx())) == {
        "prefill",
        lpx()["name"],
    }


@pytest.mark.parametrize(("enabled", "expected"), [(True, {"planner", "router"}), (False, {"planner"})])
def test_retuning_restarts_the_frontend(enabled, expected):
    retune = {"enabled": enabled, "traceStorage": {"claimName": "traces"}}
    old, new = (graph(router(), worker(), each) for each in (planner(), planner(retune=retune)))
    assert restarted(old, new) == expected


@pytest.mark.parametrize("fields", [{"future": {"on": True}}, {"experimental": {"power": {"watts": 500}}}])
def test_a_field_of_a_newer_crd_may_restart_any_component(fields):
    old, new = (source_text(graph(router(), worker(), each)) for each in (planner(), planner(**fields)))
    assert find_restarts(old, new, "v1.9").keys() == {"router", "decode", "planner"}
    newer = source_text(graph(router(LOG), worker(), planner(**fields)))
    assert find_restarts(new, newer, "v1.9").keys() == {"router"}

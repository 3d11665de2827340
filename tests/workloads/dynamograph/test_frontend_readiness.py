"""Deciding from a Dynamo frontend's model endpoints whether it can serve requests."""

from typing import Any

import pytest
import yaml

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.json_values import Json
from gitops_rollout.workloads.dynamograph.observation.frontend_readiness import why_frontend_cannot_serve
from gitops_rollout.workloads.dynamograph.observation.observer import GRAPH_OBSERVER
from gitops_rollout.workloads.dynamograph.observation.pod_labels import COMPONENT_LABEL
from gitops_rollout.workloads.observation.observer import ExpectedModels
from tests.servers.frontend import Frontend, Worker

LISTED: Json = {"data": [{"id": "org/model"}]}
READY = "/v1/models/org/model/ready"


@pytest.mark.parametrize(
    ("ready", "lack"),
    [
        ({"ready": True}, ""),
        (None, ""),  # a Dynamo version without the per-model readiness endpoint
        ({"ready": "true"}, "it does not find all workers yet"),
        (
            {
                "ready": False,
                "namespaces": {"serving-chat": {"missing_worker_types": ["prefill", "\x1b[31m"]}},
            },
            "it finds no workers for prefill yet",
        ),
    ],
)
def test_frontend_can_serve_once_a_model_has_all_its_workers(ready: Json, lack: str) -> None:
    assert why_frontend_cannot_serve({"/v1/models": LISTED, READY: ready}.get) == lack


def test_a_frontend_that_lists_nothing_finds_no_workers() -> None:
    listed: Json = {"data": []}
    assert why_frontend_cannot_serve({"/v1/models": listed}.__getitem__) == "it finds no workers yet"


def test_missing_model_list_is_not_readable() -> None:
    with pytest.raises(NotReadable):
        why_frontend_cannot_serve({"/v1/models": None}.__getitem__)


def test_model_name_cannot_redirect_the_request_to_another_path() -> None:
    named: Json = {"data": [{"id": "../../../secrets"}]}
    assert why_frontend_cannot_serve({"/v1/models": named}.__getitem__) == "it finds no workers yet"


SCOPE = "serving-chat"
WHOLE = [Worker(SCOPE, "chat", "prefill"), Worker(SCOPE, "chat", "decode")]


@pytest.mark.parametrize("version", ["1.1", "1.6", "1.8"])
@pytest.mark.parametrize(
    ("workers", "models", "lack"),
    [
        (WHOLE, ("chat",), ""),
        (WHOLE, ("/cache/chat",), ""),
        ([Worker(SCOPE, "/models/chat", "aggregated")], ("/models/chat",), ""),
        ([*WHOLE, Worker(f"{SCOPE}-next", "chat", "prefill")], (), ""),
        ([*WHOLE, Worker("serving-other", "code", "prefill")], (), ""),
        ([*WHOLE, Worker(f"{SCOPE}-old", "dropped", "prefill")], ("chat",), ""),
        (
            [WHOLE[0], Worker("serving-other", "chat", "decode")],
            ("chat",),
            "it finds no workers for decode yet",
        ),
        ([*WHOLE, Worker(SCOPE, "code", "prefill")], ("chat", "code"), "it finds no workers for decode yet"),
        (WHOLE, ("chat", "code"), "it does not list code yet"),
    ],
)
def test_each_model_of_the_revision_needs_its_workers(
    version: str, workers: Any, models: Any, lack: str
) -> None:
    assert (
        why_frontend_cannot_serve(Frontend(SCOPE, workers, version).ask, ExpectedModels(models, SCOPE))
        == lack
    )


@pytest.mark.parametrize("version", ["1.6", "1.8"])
def test_an_incomplete_model_of_unknown_name_is_found_by_its_workers(version: str) -> None:
    frontend = Frontend(SCOPE, [*WHOLE, Worker(f"{SCOPE}-b", "code", "decode")], version)
    assert why_frontend_cannot_serve(frontend.ask) == "it finds workers of a model that it does not serve yet"


def graph(name: str, **containers: str) -> Any:
    components = [
        {
            "name": role,
            "type": role,
            "podTemplate": yaml.safe_load(f"spec: {{containers: [{{name: main, {fields}}}]}}"),
        }
        for role, fields in containers.items()
    ]
    return {"metadata": {"name": name}, "spec": {"components": components}}


def pod(component: str) -> Any:
    return {"metadata": {"namespace": "serving", "labels": {COMPONENT_LABEL: component}}}


@pytest.mark.parametrize(
    ("container", "models"),
    [
        ("args: [--model, /models/a]", ("/models/a",)),
        ("args: [--model-path=/models/a, --served-model-name=org/a]", ("org/a",)),
        ("""args: ['run --model "${M}"'], env: [{name: M, value: org/a}]""", ("org/a",)),
        ("args: [--model, a, --served-model-name, $(FROM_A_SECRET)]", ()),
        ("args: [--model, vision, --disaggregation-mode, encode]", ()),
    ],
)
def test_expected_models_come_from_the_ready_workers(container: str, models: Any) -> None:
    chat = graph("chat", frontend="", worker=container, decode="args: [--model, not-started]")
    assert GRAPH_OBSERVER.expected_models(pod("frontend"), chat, [(chat, pod("worker"))]) == ExpectedModels(
        models, SCOPE
    )


def test_frontend_expects_the_models_of_the_graph_whose_workers_it_uses() -> None:
    stable = graph("chat", frontend="", worker="args: [--model, old]")
    renamed = graph("r1-chat", frontend="", worker="args: [--model, new]")
    routers = graph("r2-chat", frontend=f"env: [{{name: DYN_NAMESPACE_PREFIX, value: {SCOPE}}}]")
    ready = [(stable, pod("worker")), (renamed, pod("worker"))]
    models = [
        GRAPH_OBSERVER.expected_models(pod("frontend"), owner, ready).models
        for owner in (stable, renamed, routers)
    ]
    assert models == [("old",), ("new",), ("old",)]

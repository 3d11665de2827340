"""Routing settings resolve to a complete route configuration, with all defaults and the origin of
each value.
"""

from pathlib import Path
from typing import Any

import pytest
from hypothesis import given

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.gateway import Backend, Gateway, Header, Picker, Traffic
from tests.drawn import drawn
from tests.source.source_repo import SourceRepo, key
from tests.source.source_repo import serving as manifest
from tests.workloads.modelserving.manifests import role, serving
from tests.workloads.routes.route_specs import (
    EDGE,
    GATEWAY,
    OWN,
    defaulted,
    http_route,
    resolve_spec,
    resolved_gateway,
    schema_of,
)
from tests.workloads.routes.route_strategies import source_routes

EDGE_REF: Object = {"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "edge"}
EVERYTHING: Object = {"matches": [{"path": {"type": "PathPrefix", "value": "/"}}]}
ISTIO = f"gateway: {{{EDGE}, implementation: istio}}"
GRADUAL = f"{ISTIO}\nsteps:"
FULL = """
gateway:
  parentRefs: [{name: edge, namespace: gateways, sectionName: https, port: 443}]
  hostnames: [chat.example.com]
  matches: [{path: {value: /v1}, headers: [{name: x-model, value: m}]}]
  canaryHeader: {name: X-Chat-Canary, value: "1"}
  component: server
  backend: InferencePool
  targetPort: 8000
  endpointPicker: {name: "{revision}-picker", port: 9002}
  implementation: istio
adopt: {revisionLabel: {key: track, value: blue}}
"""
SERVER = serving(role("server"), role("worker"))


def origins(spec: str, route: Object | None = None) -> dict[str, tuple[str, str]]:
    """Return the value and origin of each routing field."""
    resolved = resolve_spec(spec, route).origins
    return {
        entry.field: (entry.value, entry.origin)
        for entry in resolved
        if entry.field.startswith(("gateway.", "adopt.", "steps["))
    }


def step_traffic(spec: str) -> list[Traffic | None]:
    resolved = resolve_spec(spec)
    assert resolved.problems == ()
    return [step.traffic for step in resolved.policy.steps]


def test_a_gateway_alone_is_enough() -> None:
    assert resolved_gateway(GATEWAY) == Gateway(
        parents=(EDGE_REF,),
        rules=(EVERYTHING,),
        component="decode",
        name="chat",
        hostnames=(),
        header=Header(name="x-canary", value="true"),
        backend=Backend.POOL,
        port=None,
        picker=None,
        replaces="",
        adopt=None,
    )


def test_everything_can_be_written() -> None:
    resolved = resolved_gateway(FULL, value=SERVER)
    match: Object = {
        "path": {"type": "PathPrefix", "value": "/v1"},
        "headers": [{"type": "Exact", "name": "x-model", "value": "m"}],
    }
    assert resolved == Gateway(
        parents=({**EDGE_REF, "namespace": "gateways", "sectionName": "https", "port": 443},),
        rules=({"matches": [match]},),
        component="server",
        name="chat",
        hostnames=("chat.example.com",),
        header=Header(name="X-Chat-Canary", value="1"),
        port=8000,
        picker=Picker("{revision}-picker", 9002),
        adopt=("track", "blue"),
    )


@pytest.mark.parametrize("spec", [GATEWAY, FULL])
def test_configuration_round_trips_through_json(spec: str) -> None:
    resolved = resolved_gateway(spec, value=SERVER if spec == FULL else None)
    assert Gateway.from_json(resolved.to_json()) == resolved


def test_every_default_says_that_it_is_derived() -> None:
    abilities = "header matches, Services, InferencePools, weight 0"
    assert origins(GATEWAY) == {
        "gateway.parentRefs": ("edge", OWN),
        "gateway.hostnames": ("any", "derived"),
        "gateway.matches": ("/", "derived"),
        "gateway.canaryHeader": ("x-canary: true", "derived"),
        "gateway.component": ("decode", "derived"),
        "gateway.backend": ("InferencePool", "derived"),
        "gateway.targetPort": ("each revision's own", "derived"),
        "gateway.endpointPicker": ("none", "derived"),
        "gateway.filters": ("none", "derived"),
        "gateway.timeouts": ("none", "derived"),
        "adopt.revisionLabel": ("none", "derived"),
        "gateway.implementation": (f"gateway-api ({abilities})", "derived"),
        "gateway.name": ("chat", "derived"),
        "steps[all].traffic": ("100 %", "derived"),
    }


WRITTEN = [
    ("hostnames: [a.example, b.example]", "hostnames", "a.example, b.example"),
    ("matches: [{path: {value: /v1}}, {path: {value: /v2}}]", "matches", "/v1, /v2"),
    ("canaryHeader: {name: X-Me, value: a}", "canaryHeader", "X-Me: a"),
    ("component: decode", "component", "decode"),
    ("backend: Service", "backend", "Service"),
    ("targetPort: 8000", "targetPort", "8000"),
    ("implementation: traefik, backend: Service", "implementation",
     "traefik (header matches, Services, weight 0)"),
    ("implementation: {weightedPools: true, services: false, headers: false}", "implementation",
     "as written (InferencePools, weighted InferencePools, weight 0)"),
]  # fmt: skip


@pytest.mark.parametrize(("more", "field", "value"), WRITTEN)
def test_explicit_field_reports_its_origin(more: str, field: str, value: str) -> None:
    assert origins(f"gateway: {{{EDGE}, {more}}}")[f"gateway.{field}"] == (value, OWN)


def test_fields_of_the_source_route_report_it_as_origin() -> None:
    route = http_route({"matches": [{"path": {"value": "/v1"}}]}, hostnames=["a.example"])
    by_field = origins("route: chat", route)
    assert {by_field[f"gateway.{field}"] for field in ("parentRefs", "hostnames", "matches")} == {
        ("edge", "HTTPRoute chat"),
        ("a.example", "HTTPRoute chat"),
        ("/v1", "HTTPRoute chat"),
    }
    assert by_field["gateway.name"] == ("chat-rollout", "derived")


def test_step_traffic_defaults_to_its_share_of_replicas() -> None:
    spec = f"{GRADUAL} [1, 25%, 100%]"
    assert step_traffic(spec) == [Traffic(weight=None), Traffic(weight=25), Traffic(weight=100)]
    assert origins(spec)["steps[1].traffic"] == ("its share of the replicas", "derived")
    assert origins(spec)["steps[25pct].traffic"] == ("25 %", "derived")


def test_explicit_step_traffic_is_kept() -> None:
    spec = f"""{GRADUAL}
    - {{name: canary, replicas: 1, traffic: {{header: true}}}}
    - {{name: tenth, replicas: 25%, traffic: {{header: true, weight: 10}}}}
    - 100%"""
    assert step_traffic(spec) == [
        Traffic(header=True, weight=0),
        Traffic(header=True, weight=10),
        Traffic(weight=100),
    ]
    assert origins(spec)["steps[canary].traffic"] == ("0 %, header", "as written")
    assert origins(spec)["steps[tenth].traffic"] == ("10 %, header", "as written")


def test_without_a_route_steps_have_no_traffic() -> None:
    resolved = resolve_spec("steps: [1, 100%]")
    assert resolved.policy.gateway is None
    assert [step.traffic for step in resolved.policy.steps] == [None, None]
    assert not [entry for entry in resolved.origins if "gateway" in entry.field or "traffic" in entry.field]


def test_source_route_is_resolved_with_all_defaults() -> None:
    resolved = resolved_gateway("route: chat", http_route({}, hostnames=["a.example"]))
    assert (resolved.parents, resolved.rules) == ((EDGE_REF,), (EVERYTHING,))
    assert (resolved.hostnames, resolved.name, resolved.replaces) == (("a.example",), "chat-rollout", "chat")


def test_route_without_rules_matches_everything() -> None:
    assert resolved_gateway("route: chat", http_route()).rules == (EVERYTHING,)


def test_gateway_settings_supplement_a_source_route() -> None:
    resolved = resolved_gateway("route: chat\ngateway: {targetPort: 8000, backend: Service}", http_route({}))
    assert (resolved.port, resolved.backend, resolved.replaces) == (8000, Backend.SERVICE, "chat")


def test_redirects_mirrors_and_timeouts_are_kept_and_backends_are_not() -> None:
    backend: Object = {"name": "old", "port": 80}
    mirror: Json = {"type": "RequestMirror", "requestMirror": {"backendRef": {**backend, "namespace": "x"}}}
    redirect: Json = {"type": "RequestRedirect", "requestRedirect": {"scheme": "https"}}
    old: Json = [{"path": {"type": "Exact", "value": "/old"}}]
    rules: list[Object] = [
        {"matches": old, "filters": [redirect]},
        {"filters": [mirror], "timeouts": {"request": "30s"}, "backendRefs": [backend]},
    ]
    first, second = resolved_gateway("route: chat", http_route(*rules)).rules
    assert at(sequence(first["filters"])[0], "requestRedirect") == {"statusCode": 302, "scheme": "https"}
    assert at(sequence(second["filters"])[0], "requestMirror", "backendRef") == {
        "group": "", "kind": "Service", "name": "old", "port": 80, "namespace": "x",
    }  # fmt: skip
    assert second["timeouts"] == {"request": "30s"}
    assert not {"backendRefs", "name"} & {*first, *second}


@drawn(80)
@given(source_routes(redirecting=True))
def test_defaults_match_those_of_the_api_server(route: Object) -> None:
    resolved = resolved_gateway("route: chat", route)
    stored = mapping(defaulted(schema_of("HTTPRoute"), route)["spec"])
    assert [*resolved.parents] == stored["parentRefs"]
    assert [*resolved.hostnames] == stored.get("hostnames", [])
    assert [*resolved.rules] == [kept_fields(rule) for rule in sequence(stored["rules"])]


def kept_fields(rule: Json) -> Object:
    """Return the fields of a rule that the configuration keeps. An empty list counts as absent."""
    return {name: at(rule, name) for name in ("name", "matches", "filters", "timeouts") if at(rule, name)}


@drawn(40)
@given(source_routes(redirecting=True))
def test_resolving_is_idempotent(route: Object) -> None:
    once = resolved_gateway("route: chat", route)
    again: Any = http_route(*once.rules, parentRefs=[*once.parents], hostnames=[*once.hostnames])
    assert resolved_gateway("route: chat", again) == once


@pytest.fixture
def repo(tmp_path: Path) -> Any:
    repo = SourceRepo(tmp_path)
    yield repo
    repo.close()


ROUTE_FILE = """\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: edge-chat, namespace: serving}
spec:
  parentRefs: [{name: edge}]
  rules: [{matches: [{path: {value: /v1}}], backendRefs: [{name: chat, port: 80}]}]
"""
ROLLOUT_FILE = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec: {workload: ms/chat, route: edge-chat}
"""


def test_route_is_found_in_any_source_file(repo: SourceRepo) -> None:
    files: dict[str, str | bytes | None] = {
        "specs/a.yaml": manifest("chat"), "specs/net/r.yaml": ROUTE_FILE, "specs/own.yaml": ROLLOUT_FILE,
    }  # fmt: skip
    repo.write(files)
    gateway = repo.read().policy(key("chat")).policy.gateway
    assert gateway is not None
    assert (gateway.replaces, at(gateway.rules[0], "matches")) == (
        "edge-chat",
        [{"path": {"type": "PathPrefix", "value": "/v1"}}],
    )


def test_a_route_of_another_namespace_is_another_route(repo: SourceRepo) -> None:
    elsewhere = ROUTE_FILE.replace("namespace: serving", "namespace: other")
    repo.write({"specs/a.yaml": manifest("chat"), "specs/r.yaml": elsewhere, "specs/own.yaml": ROLLOUT_FILE})
    (problem,) = repo.read().policy(key("chat")).problems
    assert (problem.file, problem.document, problem.code) == ("specs/own.yaml", 1, "ROUTE_UNKNOWN")

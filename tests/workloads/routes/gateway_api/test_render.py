"""The rendered HTTPRoute and ReferenceGrants: their shape, and where they send requests."""

from copy import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.workloads.routes.gateway_api.lint import lint_route
from gitops_rollout.workloads.routes.gateway_api.precedence import Request, route_request
from gitops_rollout.workloads.routes.gateway_api.render import render_reference_grants, render_route
from gitops_rollout.workloads.routes.gateway_api.schema.referencegrant import grant_problems
from gitops_rollout.workloads.routes.pools import TrafficSplit
from tests.drawn import drawn
from tests.workloads.routes.route_specs import (
    KEY,
    document,
    http_route,
    is_valid_and_defaulted,
    resolved_gateway,
)
from tests.workloads.routes.route_strategies import (
    CANDIDATE,
    STABLE,
    gateways,
    matching_request,
    traffic_split,
)

pytestmark = pytest.mark.slow

EXPECTED_ROUTE = """
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: chat
  namespace: serving
  labels:
    app.kubernetes.io/managed-by: gitops-rollout
    gitops-rollout.io/kind: ModelServing
    gitops-rollout.io/workload: chat
spec:
  parentRefs:
  - {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  hostnames: [chat.example.com]
  rules:
  - name: canary-chat-d0cfe8
    matches:
    - path: {type: PathPrefix, value: /v1}
      headers:
      - {type: Exact, name: x-gateway-model-name, value: M}
      - {type: Exact, name: x-canary, value: "true"}
    backendRefs:
    - {group: inference.networking.k8s.io, kind: InferencePool, name: chat-candidate, weight: 1}
  - name: default-chat-d0cfe8
    matches:
    - path: {type: PathPrefix, value: /v1}
      headers: [{type: Exact, name: x-gateway-model-name, value: M}]
    backendRefs:
    - {group: inference.networking.k8s.io, kind: InferencePool, name: chat-stable, weight: 90}
    - {group: inference.networking.k8s.io, kind: InferencePool, name: chat-candidate, weight: 10}
"""
MODEL = "{path: {value: /v1}, headers: [{name: x-gateway-model-name, value: M}]}"
CHAT = resolved_gateway(
    f"gateway: {{parentRefs: [{{name: edge}}], hostnames: [chat.example.com], matches: [{MODEL}]}}"
)
REDIRECT: Json = [{"type": "RequestRedirect", "requestRedirect": {"scheme": "https"}}]

weights = st.integers(0, 100)
"""The candidate's share."""


def rules_by_name(gateway: Gateway, split: TrafficSplit) -> dict[str, Object]:
    """Render the route and return its rules by name, without the ending that all share."""
    listed = [mapping(rule) for rule in sequence(at(render_route(KEY, gateway, split), "spec", "rules"))]
    by_name = {str(rule["name"]).removesuffix(f"-{gateway.name}-d0cfe8"): rule for rule in listed}
    assert len(by_name) == len(listed)
    return by_name


def expected_weights(weight: int) -> list[tuple[str, int]]:
    """Return the expected (backend, weight) pairs, stable first and without zero weights."""
    both = [(STABLE, 100 - weight), (CANDIDATE, weight)]
    return [(name, share) for name, share in both if share > 0]


def backends_for(gateway: Gateway, split: TrafficSplit, sent: Request) -> list[tuple[str, int]]:
    backends = route_request([render_route(KEY, gateway, split)], sent)
    assert backends is not None
    return [(backend.name, backend.weight) for backend in backends]


def with_canary_header(gateway: Gateway, asked: Request, value: str | None = None) -> Request:
    """Add the canary header to a request."""
    name = gateway.header.name.upper()
    return replace(asked, headers={**asked.headers, name: value or gateway.header.value})


def test_the_canary_rule_comes_first_and_weights_stand_in_the_default_rule() -> None:
    rendered = render_route(KEY, CHAT, traffic_split(CHAT, 10))
    assert rendered == document(EXPECTED_ROUTE)


def test_without_hostnames_the_field_is_absent() -> None:
    gateway = replace(CHAT, hostnames=())
    assert "hostnames" not in mapping(render_route(KEY, gateway, traffic_split(gateway))["spec"])


@pytest.mark.parametrize(
    ("weight", "header", "rules"),
    [
        (None, True, {"default": [(STABLE, 100)]}),
        (0, False, {"default": [(STABLE, 100)]}),
        (0, True, {"canary": [(CANDIDATE, 1)], "default": [(STABLE, 100)]}),
        (1, False, {"default": [(STABLE, 99), (CANDIDATE, 1)]}),
        (100, True, {"canary": [(CANDIDATE, 1)], "default": [(CANDIDATE, 100)]}),
        (100, False, {"default": [(CANDIDATE, 100)]}),
    ],
)
def test_a_revision_without_a_share_is_absent(
    weight: int | None, header: bool, rules: dict[str, list[tuple[str, int]]]
) -> None:
    rendered = rules_by_name(CHAT, traffic_split(CHAT, weight, header))
    by_name = {
        name: [(at(ref, "name"), at(ref, "weight")) for ref in sequence(rule["backendRefs"])]
        for name, rule in rendered.items()
    }
    assert by_name == rules


def test_rules_are_numbered_where_there_are_several() -> None:
    second: Json = {"matches": [{"path": {"value": "/v2"}}]}
    gateway = resolved_gateway("route: chat", http_route({}, second))
    assert [*rules_by_name(gateway, traffic_split(gateway))] == [
        "canary-1",
        "canary-2",
        "default-1",
        "default-2",
    ]


def test_redirect_rules_get_no_backends() -> None:
    elsewhere: Json = {"matches": [{"path": {"value": "/old"}}], "filters": REDIRECT}
    gateway = resolved_gateway("route: chat", http_route(elsewhere, {}))
    by_name = rules_by_name(gateway, traffic_split(gateway, 10))
    assert [*by_name] == ["canary-1", "canary-2", "redirect-1", "default-2"]
    assert not [name for name in ("canary-1", "redirect-1") if "backendRefs" in by_name[name]]


@drawn(60)
@given(gateways(redirecting=True), weights, st.booleans())
def test_every_route_passes_lint_at_every_weight(gateway: Gateway, weight: int, header: bool) -> None:
    assert lint_route(render_route(KEY, gateway, traffic_split(gateway, weight, header))) == ()
    assert lint_route(render_route(KEY, gateway, traffic_split(gateway, None))) == ()


@drawn(40)
@given(gateways(redirecting=True), weights)
def test_the_crd_takes_every_route_and_adds_nothing_to_it(gateway: Gateway, weight: int) -> None:
    assert is_valid_and_defaulted(render_route(KEY, gateway, traffic_split(gateway, weight)))


@drawn(150)
@given(st.data(), weights)
def test_canary_header_reaches_the_candidate_and_other_requests_follow_weights(
    data: st.DataObject, weight: int
) -> None:
    gateway = data.draw(gateways())
    asked = data.draw(st.composite(matching_request)(gateway))
    split = traffic_split(gateway, weight)
    assert backends_for(gateway, split, asked) == expected_weights(weight)
    assert backends_for(gateway, split, with_canary_header(gateway, asked)) == [(CANDIDATE, 1)]


@drawn(40)
@given(st.data(), weights)
def test_only_the_exact_header_value_marks_a_request(data: st.DataObject, weight: int) -> None:
    gateway = data.draw(gateways())
    asked = with_canary_header(gateway, data.draw(st.composite(matching_request)(gateway)), "TRUE")
    assert backends_for(gateway, traffic_split(gateway, weight), asked) == expected_weights(weight)


@drawn(40)
@given(st.data(), weights)
def test_header_is_ignored_without_a_canary_rule(data: st.DataObject, weight: int) -> None:
    gateway = data.draw(gateways())
    asked = with_canary_header(gateway, data.draw(st.composite(matching_request)(gateway)))
    assert backends_for(gateway, traffic_split(gateway, weight, header=False), asked) == expected_weights(
        weight
    )
    assert backends_for(gateway, traffic_split(gateway, None), asked) == [(STABLE, 100)]


@drawn(60)
@given(gateways(redirecting=True), weights, weights)
def test_another_weight_changes_only_the_rules_named_default(gateway: Gateway, one: int, other: int) -> None:
    before, after = (rules_by_name(gateway, traffic_split(gateway, weight)) for weight in (one, other))
    assert [*before] == [*after]
    assert all(name.startswith("default") for name in before if before[name] != after[name])


@drawn(60)
@given(gateways(redirecting=True), weights)
def test_a_canary_rule_is_its_default_rule_with_one_header_more(gateway: Gateway, weight: int) -> None:
    by_name = rules_by_name(gateway, traffic_split(gateway, weight))
    mark = {"type": "Exact", "name": "x-canary", "value": "true"}
    for name in [key for key in by_name if key.startswith("canary")]:
        canary = by_name[name]
        default = (
            by_name.get(name.replace("canary", "default")) or by_name[name.replace("canary", "redirect")]
        )
        added = [{**mapping(m), "headers": [*sequence(at(m, "headers")), mark]} for m in _matches(default)]
        assert _matches(canary) == added
        assert _without(canary, "name", "matches", "backendRefs") == _without(
            default, "name", "matches", "backendRefs"
        )


@drawn(60)
@given(gateways(redirecting=True), weights)
def test_weights_sum_to_100(gateway: Gateway, weight: int) -> None:
    for name, rule in rules_by_name(gateway, traffic_split(gateway, weight)).items():
        weights_of = [int(str(at(ref, "weight"))) for ref in sequence(rule.get("backendRefs"))]
        assert sum(weights_of) == ({"canary": 1, "default": 100}[name.split("-")[0]] if weights_of else 0)


@drawn(60)
@given(gateways(redirecting=True))
def test_grants_cover_exactly_the_cross_namespace_mirrors(gateway: Gateway) -> None:
    granted = {
        (namespace, at(to, "kind"), at(to, "name"))
        for namespace, grant in render_reference_grants(KEY, gateway).items()
        for to in sequence(at(grant, "spec", "to"))
    }
    assert granted == {mirror for mirror in mirrored(gateway) if mirror[0] != "serving"}


@drawn(40)
@given(gateways(redirecting=True))
def test_a_grant_is_valid_and_lets_in_routes_of_this_namespace_alone(gateway: Gateway) -> None:
    for namespace, grant in render_reference_grants(KEY, gateway).items():
        assert grant_problems(grant) == ()
        assert is_valid_and_defaulted(grant)
        assert at(grant, "metadata", "namespace") == namespace
        assert at(grant, "spec", "from") == [
            {"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "namespace": "serving"}
        ]


def mirrored(gateway: Gateway) -> set[tuple[str, Json, Json]]:
    """Return each mirror's namespace, kind and name. The namespace defaults to the route's."""
    listed = [mapping(entry) for rule in gateway.rules for entry in sequence(rule.get("filters"))]
    refs = [mapping(at(entry, "requestMirror", "backendRef")) for entry in listed if "requestMirror" in entry]
    return {(str(ref.get("namespace", "serving")), ref["kind"], ref["name"]) for ref in refs}


def _matches(rule: Object) -> list[Json]:
    return sequence(rule["matches"])


def _without(rule: Object, *fields: str) -> Object:
    return {name: value for name, value in rule.items() if name not in fields}

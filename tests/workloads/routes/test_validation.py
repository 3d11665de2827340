"""Invalid routing settings are refused, with the field's path and a hint at the fix."""

import pytest

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.parsing import read_policy
from gitops_rollout.api.problems import Problem
from tests.workloads.modelserving.manifests import role, serving
from tests.workloads.routes.route_specs import (
    EDGE,
    GATEWAY,
    document,
    http_route,
    parse_rollout_spec,
    resolve_spec,
)

WEIGHT = "steps[0].traffic.weight"
SPLIT = "steps: [{replicas: 25%, traffic: {weight: 10}}, 100%]"
HEADER = "steps: [{replicas: 1, traffic: {header: true}}, 100%]"


def gateway_spec(implementation: str, backend: str = "InferencePool", more: str = "") -> str:
    """Build the `gateway:` line for an implementation."""
    return f"gateway: {{{EDGE}, implementation: {implementation}, backend: {backend}{more}}}"


def problems_of(spec: str, route: Object | None = None, value: Object | None = None) -> list[Problem]:
    """Return the problems of a spec, and assert that it yields neither a route nor step traffic."""
    given = resolve_spec(spec, route, value)
    assert given.policy.gateway is None
    assert not [step for step in given.policy.steps if step.traffic]
    return [*given.problems]


def assert_refused(problems: list[Problem], path: str, code: str, word: str) -> None:
    actual = [(problem.path, problem.code) for problem in problems]
    assert actual == [(path, code)]
    assert word in problems[0].message


INVALID_GATEWAYS = [
    ("gateway: {targetPort: 8000}", "gateway.parentRefs", "POLICY_INVALID", "needs a Gateway"),
    ("route: gone", "route", "ROUTE_UNKNOWN", "gone in namespace serving is not in the source"),
    (gateway_spec("istoi"), "gateway.implementation", "POLICY_INVALID", "'istoi' is unknown"),
    (f"gateway: {{{EDGE}, component: ghost}}", "gateway.component", "POLICY_INVALID", "there are decode"),
    (gateway_spec("traefik"), "gateway.backend", "POLICY_INVALID", "not support InferencePools"),
    (
        gateway_spec("kthena-router", "Service"),
        "gateway.backend",
        "POLICY_INVALID",
        "not support Service backends",
    ),
    (gateway_spec("{pools: false}"), "gateway.backend", "POLICY_INVALID", "as written"),
    (gateway_spec("{services: false}", "Service"), "gateway.backend", "POLICY_INVALID", "as written"),
]


@pytest.mark.parametrize(("spec", "path", "code", "word"), INVALID_GATEWAYS)
def test_invalid_gateway_settings_are_refused_at_their_path(
    spec: str, path: str, code: str, word: str
) -> None:
    assert_refused(problems_of(spec), path, code, word)


STEPS = [
    (f"{gateway_spec('kthena-router')}\n{HEADER}", "steps[0].traffic.header", "skips matches with headers"),
    (f"{gateway_spec('{headers: false}')}\n{HEADER}", "steps[0].traffic.header", "leave header out"),
    (f"{GATEWAY}\n{SPLIT}", WEIGHT, "its weight of 10 needs two weighted InferencePools"),
    (f"{gateway_spec('kgateway')}\n{SPLIT}", WEIGHT, "#11667"),
    (f"{gateway_spec('envoy-gateway')}\n{SPLIT}", WEIGHT, "Envoy AI Gateway"),
    (f"{GATEWAY}\nsteps: [1, 100%]", WEIGHT, "default weight, for 1 of the replicas"),
    (f"{GATEWAY}\nsteps: [50%, 100%]", WEIGHT, "its weight of 50"),
    (
        f"{gateway_spec('istio')}\nsteps: [{{replicas: 10%, traffic: {{weight: 11}}}}, 100%]",
        WEIGHT,
        "11 % of the traffic is too much for 10% of the replicas",
    ),
    (
        f"{gateway_spec('istio')}\nsteps: [{{replicas: 50%, traffic: {{weight: 40}}}}, "
        "{replicas: 60%, traffic: {weight: 39}}, 100%]",
        "steps[1].traffic.weight",
        "39 is below the weight 40",
    ),
    (
        f"{gateway_spec('istio')}\nsteps: [25%, {{replicas: 50%, traffic: {{header: true}}}}, 100%]",
        "steps[1].traffic.weight",
        "0 is below the weight 25",
    ),
    (
        f"{gateway_spec('istio')}\nsteps: [{{replicas: 100%, traffic: {{weight: 99}}}}]",
        WEIGHT,
        "the last step must send all traffic",
    ),
    ("steps: [{replicas: 1, traffic: {weight: 0}}, 100%]", "steps[0].traffic", "needs a route"),
]


@pytest.mark.parametrize(("spec", "path", "word"), STEPS)
def test_steps_that_cannot_be_done_are_refused_at_their_path(spec: str, path: str, word: str) -> None:
    assert_refused(problems_of(spec), path, "POLICY_INVALID", word)


def test_traefik_has_no_pools_and_so_no_weights_on_them() -> None:
    assert {(problem.path, "traefik" in str(problem) or "InvalidKind" in problem.message)
            for problem in problems_of(
        f"{gateway_spec('traefik')}\n{SPLIT}"
    )} == {("gateway.backend", True), (WEIGHT, True)}  # fmt: skip


@pytest.mark.parametrize(
    "gateway",
    [
        gateway_spec("traefik", "Service"),
        gateway_spec("kgateway", "Service"),
        gateway_spec("istio"),
    ],
)
def test_weights_are_taken_where_the_gateway_can_do_them(gateway: str) -> None:
    assert resolve_spec(f"{gateway}\n{SPLIT}").problems == ()


def test_higress_supports_header_routing_only_with_services() -> None:
    assert_refused(
        problems_of(f"{gateway_spec('higress')}\n{HEADER}"),
        "steps[0].traffic.header",
        "POLICY_INVALID",
        "4393",
    )
    assert resolve_spec(f"{gateway_spec('higress', 'Service')}\n{HEADER}").problems == ()


def test_without_weighted_pools_a_header_and_all_or_nothing_are_taken() -> None:
    assert resolve_spec(f"{GATEWAY}\n{HEADER}").problems == ()


@pytest.mark.parametrize(
    ("more", "field"),
    [(EDGE, "parentRefs"), ("hostnames: [a.example]", "hostnames"), ("matches: [{}]", "matches")],
)
def test_gateway_may_not_repeat_fields_of_the_source_route(more: str, field: str) -> None:
    spec = f"route: chat\ngateway: {{{more}}}"
    assert_refused(
        problems_of(spec, http_route({})), f"gateway.{field}", "POLICY_INVALID", "already sets this"
    )


def test_component_is_required_with_several_roles() -> None:
    value = serving(role("prefill"), role("decode"))
    assert_refused(
        problems_of(GATEWAY, value=value), "gateway.component", "POLICY_INVALID", "decode, prefill"
    )


@pytest.mark.parametrize(
    ("match", "field"),
    [
        ("{method: GET}", "method"),
        ("{headers: [{name: a, value: b}]}", "headers"),
        ("{queryParams: [{name: a, value: b}]}", "queryParams"),
    ],
)
def test_the_kthena_router_matches_paths_alone(match: str, field: str) -> None:
    spec = gateway_spec("kthena-router", more=f", matches: [{match}]")
    problems = problems_of(spec)
    assert_refused(problems, "gateway", "POLICY_INVALID", "match only on paths")
    assert f"matches.{field}" in problems[0].message


def test_all_problems_are_reported_together() -> None:
    spec = f"gateway: {{component: ghost, implementation: kthena-router}}\n{HEADER}"
    assert {problem.path for problem in problems_of(spec)} == {
        "gateway.parentRefs",
        "gateway.component",
        "steps[0].traffic.header",
    }


UNSOUND = [
    (f"{EDGE}, hostnames: [10.0.0.1]", "NAME", "no IP address"),
    (f"{EDGE}, hostnames: [Chat.example.com]", "NAME", "lower-case"),
    (f"{EDGE}, matches: [{{path: {{value: v1}}}}]", "FORMAT", "must have a leading"),
    (f"{EDGE}, matches: [{{method: FETCH}}]", "ENUM", "FETCH"),
    (f"{EDGE}, canaryHeader: {{name: X-A, value: b}}, matches: [{{headers: [{{name: x-a, value: c}}]}}]",
     "DUPLICATE", "choose another canaryHeader"),
    ("parentRefs: [{name: edge}, {name: edge}]", "DUPLICATE", "sectionName"),
    ("parentRefs: [{}]", "REQUIRED", "name"),
]  # fmt: skip


@pytest.mark.parametrize(("fields", "code", "word"), UNSOUND)
def test_what_the_api_would_refuse_is_refused_here(fields: str, code: str, word: str) -> None:
    first, *_ = problems = problems_of(f"gateway: {{{fields}}}")
    assert {problem.path for problem in problems} == {"gateway"}
    assert (first.code, word in first.message) == (code, True)


@pytest.mark.parametrize(("matches", "fits"), [(64, True), (65, False)])
def test_route_is_limited_to_half_of_the_apis_matches(matches: int, fits: bool) -> None:
    listed = ", ".join(f"{{path: {{value: /m{index}}}}}" for index in range(matches))
    problems = resolve_spec(f"gateway: {{{EDGE}, matches: [{listed}]}}").problems
    assert (not problems) is fits
    assert all("at most" in problem.message for problem in problems)


MARKED = "steps: [{replicas: 1, traffic: {header: true}}, 100%]"


@pytest.mark.parametrize(("rules", "fits"), [(8, True), (9, False)])
def test_route_is_limited_to_half_of_the_apis_rules(rules: int, fits: bool) -> None:
    listed: list[Json] = [{"matches": [{"path": {"value": f"/r{index}"}}]} for index in range(rules)]
    problems = resolve_spec(f"route: chat\n{MARKED}", http_route(*listed)).problems
    assert (not problems) is fits
    assert all(problem.path == "route" and "at most 16" in problem.message for problem in problems)


LABEL = "{revisionLabel: {key: a, value: b}}"
STEP = "steps: [{replicas: 100%, traffic: "
UNPARSABLE = [
    (f"route: []\nadopt: {LABEL}", "adopt", "POLICY_INVALID", "without route or gateway"),
    ("gateway: {parentRefs: []}", "gateway.parentRefs", "POLICY_INVALID", "at least 1"),
    ("gateway: {parentRefs: [edge]}", "gateway.parentRefs[0]", "POLICY_INVALID", "a mapping"),
    ("gateway: {parentRef: []}", "gateway.parentRef", "UNKNOWN_FIELD", "parentRefs"),
    ("gateway: {targetPort: 0}", "gateway.targetPort", "POLICY_INVALID", "greater"),
    ("gateway: {backend: Pod}", "gateway.backend", "POLICY_INVALID", "Service"),
    ("gateway: {canaryHeader: {name: a b}}", "gateway.canaryHeader.name", "POLICY_INVALID", "pattern"),
    (f"{STEP}{{weight: 101}}}}]", "steps[0].traffic.weight", "POLICY_INVALID", "100"),
    (f"{STEP}{{weight: 50.5%}}}}]", "steps[0].traffic.weight", "POLICY_INVALID", "whole percentage"),
    (f"{STEP}{{mirror: 5}}}}]", "steps[0].traffic.mirror", "UNKNOWN_FIELD", "mirror"),
]


@pytest.mark.parametrize(("spec", "path", "code", "word"), UNPARSABLE)
def test_malformed_settings_are_refused_when_parsed(spec: str, path: str, code: str, word: str) -> None:
    first, *_ = parse_rollout_spec(spec)[1]
    assert_refused([first], f"spec.{path}", code, word)


@pytest.mark.parametrize("field", ["gateway: {}", "route: chat", "adopt: {}"])
def test_routing_fields_are_refused_in_a_fleet_policy(field: str) -> None:
    _, problems = read_policy(document(f"metadata: {{name: fleet}}\nspec: {{{field}}}"))
    path = f"spec.{field.partition(':')[0]}"
    assert_refused([*problems], path, "POLICY_INVALID", "RevisionRollout")


ADOPT = (
    "gateway: {{parentRefs: [{{name: edge}}], targetPort: 8000}}\n"
    "adopt: {{revisionLabel: {{key: {}, value: {}}}}}"
)


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("modelserving.volcano.sh/name", "other"),
        ("modelserving.volcano.sh/entry", '"false"'),
        ("modelserving.volcano.sh/role-id", "decode-0"),
        ("modelserving.volcano.sh/revision", '"a b"'),
        ("bad key", "a"),
    ],
)
def test_adoption_label_that_identifies_no_revision_is_refused(key: str, value: str) -> None:
    (problem,) = resolve_spec(ADOPT.format(key, value)).problems
    assert problem.path == "adopt.revisionLabel"


def test_header_step_is_accepted_beside_a_redirect_rule() -> None:
    plain: Json = [{"headers": [{"name": "x-forwarded-proto", "value": "http"}]}]
    away: Json = {"type": "RequestRedirect", "requestRedirect": {"scheme": "https"}}
    resolved = resolve_spec(f"route: chat\n{MARKED}", http_route({"matches": plain, "filters": [away]}, {}))
    assert resolved.problems == ()


@pytest.mark.parametrize(
    ("rule", "lost"),
    [
        ({"hedging": {"attempts": 2}}, "rules[0].hedging"),
        ({"backendRefs": [{"name": "a", "port": 80, "filters": [{}]}]}, "rules[0].backendRefs[0].filters"),
    ],
)
def test_source_route_fields_that_would_be_dropped_are_refused(rule: Object, lost: str) -> None:
    (problem,) = resolve_spec("route: chat", http_route(rule)).problems
    assert (problem.path, lost in problem.message) == ("route", True)


@pytest.mark.parametrize(
    "gateway",
    [
        "{parentRefs: [{name: edge}], endpointPicker: {name: A B, port: 9002}}",
        "{parentRefs: [{name: edge}], canaryHeader: {name: Host, value: canary}}",
    ],
)
def test_names_that_cannot_be_used_are_refused(gateway: str) -> None:
    assert [problem.path for problem in resolve_spec(f"gateway: {gateway}").problems] == ["gateway"]


def test_route_with_only_redirects_is_refused() -> None:
    away: Json = {"type": "RequestRedirect", "requestRedirect": {"scheme": "https"}}
    (problem,) = resolve_spec("route: chat", http_route({"filters": [away]})).problems
    assert "no request reaches a pod" in problem.message

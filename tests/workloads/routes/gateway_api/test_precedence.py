"""HTTPRoute precedence by hostname, path, headers, age and order, including the pitfalls of canary rules."""

from itertools import permutations
from typing import Any

import pytest

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.workloads.routes.gateway_api.precedence import (
    Request,
    WeightedBackend,
    backend_shares,
    route_request,
)
from tests.shared import shared
from tests.workloads.routes.gateway_api.objects import documents, route

CANARY = {"X-Canary": "1"}
HEADERS: Json = [{"name": "X-Canary", "value": "1"}]


def rule_to(name: str, *matches: Json) -> Object:
    """Build a rule with a single backend called `name`."""
    return {**({"matches": list(matches)} if matches else {}), "backendRefs": [{"name": name, "port": 80}]}


def path(value: str, kind: str = "PathPrefix", **more: Json) -> Object:
    return {"path": {"type": kind, "value": value}, **more}


def header(name: str, value: str) -> Object:
    return {"headers": [{"name": name, "value": value}]}


def chosen_backend(routes: list[Any], at: str = "/", host: str = "pine.example", **more: Any) -> str | None:
    """Route a request and return the name of the backend that gets it."""
    result = route_request(routes, Request(host, at, **more))
    return None if result is None else result[0].name


def dated_route(name: str, created: str, *rules: Json, namespace: str = "pines") -> Object:
    metadata: Json = {"name": name, "namespace": namespace, "creationTimestamp": created}
    return {**route(*rules), "metadata": metadata}


def test_a_longer_path_beats_a_header() -> None:
    rules = route(rule_to("canary", {"headers": HEADERS}), rule_to("stable", path("/v1")))
    assert chosen_backend([rules], "/v1/chat", headers=CANARY) == "stable"


def test_canary_rule_wins_when_it_repeats_the_stable_match() -> None:
    rules = route(rule_to("stable", path("/v1")), rule_to("canary", path("/v1", headers=HEADERS)))
    assert chosen_backend([rules], "/v1/chat", headers=CANARY) == "canary"
    assert chosen_backend([rules], "/v1/chat") == "stable"


def test_headers_are_counted_in_each_match_and_not_in_the_rule() -> None:
    two, blue, green = header("version", "two"), header("color", "blue"), header("color", "green")
    rules = route(rule_to("first", two), rule_to("second", blue, green))
    assert chosen_backend([rules], headers={"version": "two", "color": "blue"}) == "first"


def test_exact_and_regular_headers_are_equal_and_the_first_rule_wins() -> None:
    regular: Json = {"headers": [{"name": "X-Canary", "value": ".*", "type": "RegularExpression"}]}
    rules = route(rule_to("regular", regular), rule_to("exact", {"headers": HEADERS}))
    assert chosen_backend([rules], headers=CANARY) == "regular"


def test_an_older_route_beats_a_canary_with_as_many_headers() -> None:
    tenant: Json = {"headers": [{"name": "X-Tenant", "value": "a"}]}
    older = dated_route("z", "2026-01-01T00:00:00Z", rule_to("stable", tenant))
    younger = dated_route("a", "2026-01-02T00:00:00Z", rule_to("canary", {"headers": HEADERS}))
    assert chosen_backend([younger, older], headers={**CANARY, "X-Tenant": "a"}) == "stable"


BETTER: list[tuple[Object, Object]] = [
    (path("/a", "Exact"), path("/a", method="GET", headers=HEADERS)),
    (path("/a"), path("/", method="GET", headers=HEADERS)),
    (path("/"), path("/.*", "RegularExpression", method="GET", headers=HEADERS)),
    (path("/", method="GET"), path("/", headers=HEADERS)),
    (path("/", headers=HEADERS), path("/", queryParams=[{"name": "q", "value": "1"}])),
    (path("/", queryParams=[{"name": "q", "value": "1"}]), path("/")),
]


@pytest.mark.parametrize(("better", "worse"), BETTER)
def test_more_specific_match_wins_in_any_order(better: Object, worse: Object) -> None:
    for rules in permutations([rule_to("better", better), rule_to("worse", worse)]):
        assert chosen_backend([route(*rules)], "/a", headers=CANARY, query={"q": "1"}) == "better"


def test_without_a_creation_time_a_route_is_the_youngest() -> None:
    made, planned = dated_route("b", "2026-01-01T00:00:00Z", rule_to("made")), route(rule_to("planned"))
    assert chosen_backend([planned, made]) == "made"


def test_routes_of_one_age_go_by_namespace_and_name() -> None:
    age = "2026-01-01T00:00:00Z"
    routes = [
        dated_route("a", age, rule_to("second"), namespace="b"),
        dated_route("b", age, rule_to("first"), namespace="a"),
    ]
    assert chosen_backend(routes) == "first"


def test_in_one_route_the_first_rule_wins() -> None:
    assert chosen_backend([route(rule_to("first"), rule_to("second"))]) == "first"


HOSTS = [
    ("a.pine.example", "exact"),
    ("A.Pine.Example:8080", "exact"),
    ("b.pine.example", "wild"),
    ("c.b.pine.example", "deep"),
    ("pine.example", "all"),
    ("example", "all"),
]


@pytest.mark.parametrize(("host", "name"), HOSTS)
def test_the_most_specific_hostname_wins(host: str, name: str) -> None:
    routes = [
        route(rule_to("all")),
        route(rule_to("wild"), hostnames=["*.pine.example"]),
        route(rule_to("deep"), hostnames=["*.b.pine.example"]),
        route(rule_to("exact"), hostnames=["other.example", "a.pine.example"]),
    ]
    assert chosen_backend(routes, host=host) == name


def test_a_hostname_counts_more_than_any_match() -> None:
    routes = [route(rule_to("path", path("/a", "Exact"))), route(rule_to("host"), hostnames=["pine.example"])]
    assert chosen_backend(routes, "/a") == "host"


PATHS = [
    (path("/abc"), "/abc", True),
    (path("/abc"), "/abc/", True),
    (path("/abc"), "/abc/def", True),
    (path("/abc/"), "/abc", True),
    (path("/abc"), "/abcd", False),
    (path("/abc"), "/ABC", False),
    (path("/"), "/anything", True),
    (path("/abc", "Exact"), "/abc/", False),
    (path("/a.c", "RegularExpression"), "/abc", True),
    (path("/a.c", "RegularExpression"), "/abc/", False),
    (path("/a(", "RegularExpression"), "/a(", False),
    ({"path": {"value": "/abc"}}, "/abc/d", True),
    ({"headers": [{"name": "x-canary", "value": "1"}]}, "/", True),
    ({"headers": [{"name": "X-Canary", "value": "[12]", "type": "RegularExpression"}]}, "/", True),
    ({"headers": [{"name": "X-Canary", "value": "2"}]}, "/", False),
    ({"headers": [{"name": "X-Canary", "value": "1"}, {"name": "x-canary", "value": "2"}]}, "/", True),
    ({"headers": [{"name": "X-Other", "value": "1"}]}, "/", False),
    ({"queryParams": [{"name": "q", "value": "A"}]}, "/", True),
    ({"queryParams": [{"name": "q", "value": "a"}]}, "/", False),
    ({"queryParams": [{"name": "Q", "value": "A"}]}, "/", False),
    ({"queryParams": [{"name": "q", "value": "A|B", "type": "RegularExpression"}]}, "/", True),
    ({"method": "POST"}, "/", False),
]


@pytest.mark.parametrize(("match", "at", "fits"), PATHS)
def test_request_is_routed_only_if_the_match_fits(match: Object, at: str, fits: bool) -> None:
    result = chosen_backend([route(rule_to("pine", match))], at, headers={"X-CANARY": "1"}, query={"q": "A"})
    assert result == ("pine" if fits else None)


def test_backends_come_in_order_with_their_defaults() -> None:
    refs: Json = [
        {"name": "a", "port": 80},
        {"group": "g", "kind": "K", "namespace": "n", "name": "b", "weight": 3},
    ]
    assert route_request([route({"backendRefs": refs})], Request("pine.example", "/")) == (
        WeightedBackend("a", port=80),
        WeightedBackend("b", weight=3, group="g", kind="K", namespace="n"),
    )


def test_rule_without_backends_matches_with_an_empty_result() -> None:
    assert route_request([route()], Request("pine.example", "/")) == ()


def test_no_route_matches_nothing_and_zero_weight_gets_no_share() -> None:
    assert route_request([], Request("pine.example", "/")) is None
    assert list(backend_shares((WeightedBackend("a", weight=0),))) == [0]


V1, V2 = "infra-backend-v1", "infra-backend-v2"

BY_HEADER: list[tuple[dict[str, str], str | None]] = [
    ({"version": "one"}, V1),
    ({"Version": "two"}, V2),
    ({"Version": "two", "Color": "orange"}, V1),
    ({"color": "blue"}, V1),
    ({"color": "green"}, V1),
    ({"color": "red"}, V2),
    ({"color": "yellow"}, V2),
    ({"version": "two", "color": "blue"}, V2),
    ({"color": "purple"}, None),
    ({}, None),
]


@pytest.mark.parametrize(("headers", "name"), BY_HEADER)
def test_headers_choose_as_conformance_wants(headers: dict[str, str], name: str | None) -> None:
    file = shared("data", "gateway", "examples", "gwapi_conf_httproute-header-matching.yaml")
    assert chosen_backend(documents(file), headers=headers) == name


ACROSS: list[tuple[str, str, dict[str, str], str | None]] = [
    ("example.com", "/", {}, V1),
    ("example.com", "/", {"version": "one"}, V1),
    ("example.com", "/v2", {}, V2),
    ("example.com", "/v2/example", {}, V2),
    ("example.com", "/", {"version": "two"}, V2),
    ("example.net", "/", {"version": "two"}, V1),
    ("example.net", "/v2", {}, V1),
    ("example.com", "/v2example", {}, V1),
    ("example.com", "/foo/v2/example", {}, V1),
    ("example.org", "/", {}, None),
]


@pytest.mark.parametrize(("host", "at", "headers", "name"), ACROSS)
def test_routes_work_together_as_conformance_wants(
    host: str, at: str, headers: dict[str, str], name: str | None
) -> None:
    file = shared("data", "gateway", "examples", "gwapi_conf_httproute-matching-across-routes.yaml")
    assert chosen_backend(documents(file), at, host, headers=headers) == name

"""The offline validator has the same limits as the CRDs, refuses all that they refuse, and never raises."""

import json
from collections.abc import Callable
from copy import deepcopy
from functools import cache
from typing import Any

import jsonschema
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.lint import lint_route
from gitops_rollout.workloads.routes.gateway_api.precedence import Request, route_request
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import ROUTE
from gitops_rollout.workloads.routes.gateway_api.schema.inferencepool import POOL
from gitops_rollout.workloads.routes.gateway_api.schema.referencegrant import GRANT
from tests.workloads.routes.crd_limits import crd_limits, validator_limits
from tests.workloads.routes.gateway_api.objects import CHECKS, SERVICE, crd, grant, pool, route
from tests.workloads.routes.gateway_api.objects import POOL as POOL_REF

KINDS = {"HTTPRoute": ROUTE, "InferencePool": POOL, "ReferenceGrant": GRANT}


@pytest.mark.parametrize("kind", sorted(KINDS))
def test_our_limits_are_those_of_the_crd(kind: str) -> None:
    assert validator_limits(KINDS[kind].fields["spec"]) == crd_limits(crd(kind)["properties"]["spec"])


@pytest.mark.parametrize("kind", sorted(KINDS))
def test_top_level_fields_match_the_crd(kind: str) -> None:
    assert set(KINDS[kind].fields) == set(crd(kind)["properties"])


FULL = route(
    {
        "name": "all",
        "matches": [
            {"path": {"type": "Exact", "value": "/a"}, "method": "GET"},
            {"headers": [{"name": "x-a", "value": "1"}], "queryParams": [{"name": "q", "value": "1"}]},
        ],
        "filters": [
            {
                "type": "RequestHeaderModifier",
                "requestHeaderModifier": {"add": [{"name": "a", "value": "b"}]},
            },
            {"type": "RequestMirror", "requestMirror": {"backendRef": SERVICE, "percent": 5}},
            {"type": "CORS", "cors": {"allowOrigins": ["*"], "allowCredentials": True, "maxAge": 5}},
        ],
        "backendRefs": [{**SERVICE, "weight": 9}, {**POOL_REF, "weight": 1}],
        "timeouts": {"request": "10s", "backendRequest": "1s"},
    },
    {"filters": [{"type": "RequestRedirect", "requestRedirect": {"scheme": "https", "statusCode": 301}}]},
    parentRefs=[{"name": "edge", "sectionName": "https", "port": 443}],
    hostnames=["*.pine.example"],
)
VALID = {"HTTPRoute": FULL, "InferencePool": pool(), "ReferenceGrant": grant()}

words = st.text(max_size=5) | st.sampled_from(
    ["", "a", "/", "Exact", "GET", "90", "*", "10.0.0.1", "a" * 64, "a" * 254, "a" * 5000, "A.b", "a\n", "1s"]
)
numbers = st.integers(-2, 2) | st.sampled_from([65535, 65536, 10**6, 10**6 + 1, 2**31, 301, 10**30])
plain: st.SearchStrategy[Json] = st.none() | st.booleans() | numbers | st.floats(-9, 9) | words
anything: st.SearchStrategy[Json] = st.recursive(
    plain, lambda below: st.lists(below, max_size=3) | st.dictionaries(words, below, max_size=3), max_leaves=6
)


def key_paths(value: Any, path: tuple[Any, ...] = ()) -> list[tuple[Any, ...]]:
    """List the key path of every nested value."""
    keys = value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ()
    return [way for key in keys for way in ((*path, key), *key_paths(value[key], (*path, key)))]


@st.composite
def mutants(draw: st.DrawFn, valid: Object) -> Object:
    """Draw a copy of `valid` with one or two values replaced, removed or repeated."""
    value: Any = deepcopy(valid)
    for _ in range(draw(st.integers(1, 2))):
        *way, last = draw(
            st.sampled_from([way for way in key_paths(value) if way[0] == "spec"] or [("kind",)])
        )
        place = value
        for key in way:
            place = place[key]
        match draw(st.sampled_from(["replace", "remove", "repeat"])):
            case "remove":
                del place[last]
            case "repeat" if isinstance(place[last], list):
                place[last] = place[last] * draw(st.sampled_from([0, 2, 17, 65]))
            case _:
                place[last] = draw(anything)
    return value  # type: ignore[no-any-return]


@cache
def validator(kind: str) -> Any:
    return jsonschema.Draft7Validator(crd(kind))


@pytest.mark.parametrize("kind", sorted(VALID))
@given(data=st.data())
def test_what_the_schema_refuses_we_refuse(kind: str, data: st.DataObject) -> None:
    value = data.draw(mutants(VALID[kind]))
    assert validator(kind).is_valid(value) or CHECKS[kind](value)


@pytest.mark.parametrize("kind", sorted(VALID))
def test_the_schema_and_we_accept_the_valid_one(kind: str) -> None:
    assert CHECKS[kind](VALID[kind]) == ()
    assert validator(kind).is_valid(VALID[kind])


names = st.sampled_from(sorted({str(key) for kind in VALID for way in key_paths(VALID[kind]) for key in way}))
hostile: st.SearchStrategy[Any] = st.recursive(
    plain,
    lambda below: st.lists(below, max_size=3) | st.dictionaries(names | words, below, max_size=4),
    max_leaves=20,
)


@pytest.mark.parametrize("check", [*CHECKS.values(), lint_route], ids=lambda check: check.__name__)
@given(value=hostile, rules=hostile)
def test_nothing_raises_and_no_message_is_long(
    check: Callable[[Object], tuple[Problem, ...]], value: Any, rules: Any
) -> None:
    problems = (*check(value), *check(route(rules=rules)), *check(pool(selector=rules)))
    assert all(len(problem.message) < 300 for problem in problems)
    assert all(json.dumps(problem.code) for problem in problems)


@given(data=st.data())
def test_routing_through_invalid_routes_never_raises(data: st.DataObject) -> None:
    route_request([data.draw(mutants(FULL)), data.draw(hostile)], Request("a.pine.example", "/a"))

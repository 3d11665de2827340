"""Rendered routes on a real Traefik: which backend answers each request, and how often."""

from collections import Counter

import pytest
from hypothesis import Phase, given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import at, mapping, sequence
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.workloads.routes.gateway_api.precedence import Request, route_request
from gitops_rollout.workloads.routes.gateway_api.render import render_route
from tests.drawn import drawn
from tests.planner.support.routed import ALL_GATES, mid_rollout
from tests.servers.routed_backends import routed_backends
from tests.workloads.routes.route_specs import KEY
from tests.workloads.routes.route_strategies import gateways, traffic_split

CANARY_HEADER = {"x-canary": "true"}
HEADER_VARIANTS: tuple[dict[str, str], ...] = (CANARY_HEADER, {})


@pytest.fixture(scope="module")
def traefik(server, tmp_path_factory):
    with routed_backends(server, tmp_path_factory.mktemp("traefik")) as started:
        yield started


@pytest.mark.parametrize("merged", range(len(ALL_GATES) + 1))
def test_each_step_splits_traffic_as_published(traefik, merged):
    stage = mid_rollout(*ALL_GATES[:merged])
    host = traefik.publish(stage.route)
    names = {pool.name: stage.image_of(pool.revision) for pool in stage.pools()}
    marked, plain = [
        Counter(names[traefik.ask(host, "/v1", headers=mark)] for _ in range(200)) for mark in HEADER_VARIANTS
    ]
    canary, default = stage.traffic
    assert set(marked) == {image for image, _ in (canary or default)}
    for image, weight in default:
        assert abs(plain[image] - 2 * int(str(weight))) <= 45
    assert set(plain) == {image for image, _ in default}


def requests(gateway: Gateway) -> list[Request]:
    """Build requests around each match, varying the path, the method and the canary header."""
    variants = []
    for rule in gateway.rules:
        for match in map(mapping, sequence(rule["matches"])):
            headers = {
                str(at(entry, "name")): str(at(entry, "value")) for entry in sequence(match.get("headers"))
            }
            query = {
                str(at(entry, "name")): str(at(entry, "value"))
                for entry in sequence(match.get("queryParams"))
            }
            path = str(at(match, "path", "value"))
            for at_ in (path, f"{path.rstrip('/')}/more", f"{path}x"):
                for method in (str(match.get("method") or "GET"), "PUT"):
                    variants += [
                        Request("any.test", at_, method, {**headers, **mark}, query)
                        for mark in HEADER_VARIANTS
                    ]
    return variants


@drawn(30, phases=[Phase.generate])  # shrinking against a real gateway takes minutes
@given(gateways(redirecting=True), st.sampled_from([1, 30, 100]))
def test_traefik_routes_requests_as_our_precedence_rules_predict(traefik, gateway, weight):
    route = render_route(KEY, gateway, traffic_split(gateway, weight))
    mapping(route["spec"]).pop("hostnames", None)
    host = traefik.publish(route)
    for request in requests(gateway):
        backends = route_request([route], request)
        expected = {"404"} if backends is None else {backend.name for backend in backends} or {"301", "302"}
        query = "&".join(f"{name}={value}" for name, value in request.query.items())
        path = f"{request.path}?{query}" if query else request.path
        assert traefik.ask(host, path, request.method, dict(request.headers)) in expected, request

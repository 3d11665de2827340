"""Rule names are unique across routes, and an upgrade alone renames none."""

from copy import replace

import pytest

from gitops_rollout.workloads.routes.gateway_api import render
from tests.reconcile.support.world import World
from tests.workloads.routes.pickers.publishing import merge_all, published
from tests.workloads.routes.pickers.specs import ROUTE, files, rollout
from tests.workloads.routes.route_specs import GATEWAY, KEY, resolved_gateway
from tests.workloads.routes.route_strategies import traffic_split

pytestmark = pytest.mark.slow


def test_no_two_workloads_share_a_rule_name():
    gateway = resolved_gateway(GATEWAY)
    keys = (KEY, replace(KEY, name="embed"), replace(KEY, namespace="other"))
    routes = [render.render_route(key, gateway, traffic_split(gateway, 10)) for key in keys]
    assert len({rule["name"] for route in routes for rule in route["spec"]["rules"]}) == 6


@pytest.mark.parametrize(
    ("backend", "name"), [("InferencePool", "default-chat-rollout-d0cfe8"), ("Service", "default")]
)
def test_an_older_route_with_pools_is_renamed_when_its_rules_change(tmp_path, monkeypatch, backend, name):
    world = World(tmp_path)
    world.commit(files(rollout=rollout(f"backend: {backend}")))
    with monkeypatch.context() as old_release:
        old_release.setattr(render, "rule_name_suffix", lambda *_: "")
        merge_all(world)
    before = published(world, "HTTPRoute")
    world.commit({"specs/route.yaml": ROUTE.replace("{backendRefs", "{timeouts: {request: 9s}, backendRefs")})
    world.settle()
    assert published(world, "HTTPRoute") == before
    merge_all(world)
    assert [rule["name"] for rule in published(world, "HTTPRoute")["chat-rollout"]["spec"]["rules"]] == [name]

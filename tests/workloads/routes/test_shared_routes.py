"""A generated route takes only its workload's rules, and the user's route keeps the rest."""

import pytest
import yaml

from gitops_rollout.workloads.routes.gateway_api import user_routes
from gitops_rollout.workloads.routes.gateway_api.ownership import Ownership
from gitops_rollout.workloads.routes.gateway_api.precedence import Request, route_request
from tests.reconcile.support.world import World, codes
from tests.workloads.routes.shared_specs import (
    CHAT,
    EMBED,
    MODEL,
    files,
    policy,
    route,
    rule,
    service,
    workload,
)

pytestmark = pytest.mark.slow


def published(world, kind):
    values = (yaml.safe_load(world.read(path)) for path in world.tree() if f"/{kind.lower()}" in path)
    return {value["metadata"]["name"]: value for value in values if value["kind"] == kind}


def rule_names(world, name="models"):
    return [
        entry["name"].partition("-chat-")[0] for entry in published(world, "HTTPRoute")[name]["spec"]["rules"]
    ]


def merge(world, steps=("-attach-",), check=lambda _world: None):
    world.settle()
    while gate := next((gate for gate in world.gates() if any(step in gate for step in steps)), None):
        world.merge(gate)
        world.settle()
        check(world)


def assert_models_keep_requests(world):
    """Let each route win the ties in turn."""
    routes = list(published(world, "HTTPRoute").values())
    for winner in routes:
        oldest = {**winner, "metadata": {"creationTimestamp": "2000"}}
        for canary in ({}, {"x-canary": "true"}):
            for model in ("chat", "embed"):
                backends = route_request(
                    [oldest, *routes], Request("any", "/", headers={"model": model, **canary})
                )
                assert {backend.name.partition("-")[0] for backend in backends} == {model}


def attach(folder, **changes):
    world = World(folder)
    world.commit(files(**changes))
    merge(world)
    return world


def start_canary(world, name, check=lambda _world: None):
    world.commit({f"specs/{name}.yaml": workload(name, 2)})
    merge(world, ["-canary-"], check)
    assert rule_names(world, f"{name}-rollout")[0].startswith("canary")


def test_two_workloads_have_canaries_on_one_route(tmp_path):
    world = attach(tmp_path)
    start_canary(world, "chat", assert_models_keep_requests)
    assert rule_names(world) == ["embed"]
    world.commit({"specs/second.yaml": policy("embed")})
    merge(world, check=assert_models_keep_requests)
    assert set(published(world, "HTTPRoute")) == {"chat-rollout", "embed-rollout"}
    start_canary(world, "embed", assert_models_keep_requests)


def test_other_rules_follow_the_source_whatever_is_broken(tmp_path):
    world = attach(tmp_path)
    breakages = [
        {"specs/policy.yaml": policy(gateway="port: 1")},
        {"specs/policy.yaml": "kind: [RevisionRollout"},
        {"specs/policy.yaml": policy(), "specs/chat.yaml": workload("chat").replace("roles", "rolls")},
    ]
    for number, breakage in enumerate(breakages):
        added = rule(f"docs{number}", "docs", "path: {value: /docs}")
        world.commit({**breakage, "specs/route.yaml": route(CHAT, EMBED, added)})
        world.settle()
        assert rule_names(world) == ["embed", f"docs{number}"]
    before = published(world, "HTTPRoute")
    world.commit(files(route="kind: [HTTPRoute"))
    world.settle()
    assert published(world, "HTTPRoute") == before
    world.commit(files(route=route(EMBED)))
    world.settle()
    assert_models_keep_requests(world)
    world.commit(files(policy=None))
    merge(world, ["-detach-", "-unprotected-"], assert_models_keep_requests)
    assert published(world, "HTTPRoute") == {"models": yaml.safe_load(route(CHAT, EMBED))}


def test_a_rule_that_an_earlier_release_took_is_reported_and_returned(tmp_path, monkeypatch):
    with monkeypatch.context() as old_release:
        old_release.setattr(user_routes, "find_ownership", lambda _: Ownership((0, 1), frozenset(), ()))
        world = attach(tmp_path)
        start_canary(world, "chat")
    assert set(published(world, "HTTPRoute")) == {"chat-rollout"}
    world.commit({"specs/route.yaml": route(CHAT, EMBED) + "# edited\n"})
    assert "ROUTE_OUTDATED" in codes(world.poll())
    assert rule_names(world) == ["embed"]
    merge(world, ["/ms-chat/"])
    assert_models_keep_requests(world)
    assert "ROUTE_OUTDATED" not in codes(world.poll())


def test_metadata_and_backend_fields_follow_in_mid_rollout(tmp_path):
    monitor = (
        "apiVersion: monitoring.coreos.com/v1\nkind: ServiceMonitor\n"
        "metadata: {name: all, namespace: serving}\n"
        "spec: {selector: {matchLabels: {auth: key}}, endpoints: [{port: web}]}\n"
    )
    world = attach(tmp_path, monitor=monitor)
    start_canary(world, "chat")
    gates = world.gates()
    names = published(world, "Service").keys()
    metadata = "labels: {auth: key, helm.sh/chart: a}, annotations: {team: ml, prometheus.io/scrape: 'true'}"
    edited = service(
        "chat", metadata, "sessionAffinity: ClientIP, ipFamilies: [IPv6]", "name: web, appProtocol: https"
    )
    world.commit({"specs/service.yaml": edited, "specs/route.yaml": route(CHAT, EMBED, metadata=metadata)})
    assert "POLICY_FROZEN" not in codes(world.poll())
    services = published(world, "Service")
    assert (services.keys(), len(world.gates())) == (names, len(gates))
    stable, candidate = (value for name, value in services.items() if name.startswith("chat-r"))
    for value in (stable, candidate, published(world, "HTTPRoute")["chat-rollout"]):
        assert (value["metadata"]["labels"]["auth"], value["metadata"]["annotations"]["team"]) == (
            "key",
            "ml",
        )
        assert "helm.sh" not in str(value)
    assert "prometheus.io" not in str(stable)
    assert stable["spec"]["sessionAffinity"] == "ClientIP"
    assert "ipFamilies" not in stable["spec"]  # it cannot change
    assert stable["spec"]["ports"][0].items() >= {"name": "web", "appProtocol": "https"}.items()
    assert published(world, "ServiceMonitor")["all"]["spec"]["selector"]["matchExpressions"] == [
        {"key": "gitops-rollout.io/revision", "operator": "DoesNotExist"}
    ]


def test_a_generated_rule_name_never_changes_its_meaning(tmp_path):
    world = attach(tmp_path)
    first, second = (rule(name, "chat", f"path: {{value: /{name}}}") for name in "ab")
    for rules, names in (
        ((first, CHAT), ["default-1", "default"]),
        ((rule("chat", "chat", "method: POST"),), ["default"]),
        ((CHAT, second), ["default", "default-2"]),
    ):
        world.commit({"specs/route.yaml": route(*rules)})
        merge(world)
        assert rule_names(world, "chat-rollout") == names


def test_routes_join_and_leave_a_list(tmp_path):
    world = attach(tmp_path, public=route(CHAT, name="public"))
    world.commit({"specs/policy.yaml": policy(named="[public, models]")})
    remaining = []
    merge(
        world,
        check=lambda _: remaining.append((rule_names(world), "public" in published(world, "HTTPRoute"))),
    )
    assert remaining == [(["embed"], True), (["embed"], False)]
    world.commit({"specs/policy.yaml": policy(named="public")})
    world.settle()
    assert "Prune=false" not in str(published(world, "HTTPRoute")["chat-rollout"])
    merge(world)
    assert set(published(world, "HTTPRoute")) == {"models", "chat-rollout-public"}
    assert rule_names(world) == ["chat", "embed"]


def test_another_strategy_moves_the_route_to_its_pool_through_a_gate(tmp_path):
    world = attach(tmp_path)
    start_canary(world, "chat")
    merge(world, ["/ms-chat/"])
    for written in (policy().replace("  strategy: Parallel\n  renames: Accepted\n", ""), policy()):
        before = published(world, "HTTPRoute")
        world.commit({"specs/policy.yaml": written})
        world.settle()
        assert published(world, "HTTPRoute") == before
        assert "-attach-" in world.gate()
        world.merge()
        world.settle()
        assert published(world, "HTTPRoute") != before
        assert not world.gates()


def test_all_routes_have_the_same_weights(tmp_path):
    world = attach(tmp_path, public=route(CHAT, name="public"), policy=policy(named="[models, public]"))
    start_canary(world, "chat")
    routes = published(world, "HTTPRoute")
    first, second = (
        [entry["backendRefs"] for entry in routes[name]["spec"]["rules"]]
        for name in ("chat-rollout", "chat-rollout-public")
    )
    assert first == second
    assert [backend["weight"] for backend in second[-1]] == [90, 10]


def test_rule_fields_reach_the_default_and_the_canary_rule(tmp_path):
    filters = "[{type: RequestHeaderModifier, requestHeaderModifier: {remove: [cookie]}}]"
    own = rule(
        "chat", f"chat, filters: {filters}", more="retry: {attempts: 2}, sessionPersistence: {sessionName: a}"
    )
    denied = "{name: denied, matches: [{path: {value: /admin}}]}"
    world = attach(tmp_path, route=route(own, denied), policy=policy(gateway="timeouts: {request: 1h}"))
    start_canary(world, "chat")
    assert rule_names(world) == ["denied"]
    expected = {
        "retry": {"attempts": 2},
        "timeouts": {"request": "1h"},
    }
    rules = published(world, "HTTPRoute")["chat-rollout"]["spec"]["rules"]
    for entry, cookie in zip(rules, ("a-canary", "a"), strict=True):
        assert entry["sessionPersistence"] == {"type": "Cookie", "sessionName": cookie}
        assert entry.items() >= expected.items()
        assert entry["backendRefs"][-1]["filters"] == yaml.safe_load(filters)


def test_canary_rule_renames_the_cookie_of_gateway_api_1_7(tmp_path):
    world = attach(
        tmp_path, route=route(rule("chat", "chat", more="sessionPersistence: {cookie: {name: a}}"))
    )
    start_canary(world, "chat")
    rules = published(world, "HTTPRoute")["chat-rollout"]["spec"]["rules"]
    assert [entry["sessionPersistence"]["cookie"] for entry in rules] == [
        {"name": name, "lifetimeType": "Session", "path": "/"} for name in ("a-canary", "a")
    ]


def test_a_cookie_without_its_defaults_stays_published_until_the_rules_change(tmp_path, monkeypatch):
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr("gitops_rollout.output.render.traffic.with_cookie_defaults", dict)
        world = attach(tmp_path, route=route(rule("chat", "chat", more="sessionPersistence: {cookie: {}}")))
    before = world.refs()
    upgraded = world.replica()
    upgraded.settle()
    assert upgraded.refs() == before


def test_a_deleted_workload_leaves_the_rules_of_its_neighbour(tmp_path):
    world = attach(tmp_path)
    world.commit(files(chat=None, policy=None, service=None, route=route(EMBED)))
    seen = []
    merge(world, ["/ms-chat/"], lambda _: seen.append(rule_names(world)))
    assert seen == [["embed"], ["embed"]]
    assert published(world, "HTTPRoute") == {"models": yaml.safe_load(route(EMBED))}


def test_a_rule_of_another_route_that_the_canary_rule_ties_with_is_named(tmp_path):
    world = World(tmp_path)
    world.commit(files(route=route(CHAT), other=route(EMBED).replace("models", "other", 1)))
    assert "spec.rules[0] of HTTPRoute other can reach the candidate" in str(world.poll())


REWRITE = (
    "filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /a}}}]"
)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"route": route(rule("a", "chat", "headers: [{name: team, value: a}]"), EMBED)}, "only their order"),
        ({"route": route(rule("a", "chat, port: 80}, {name: embed"))}, "would lose its share"),
        ({"route": route(rule("a", "chat, namespace: other"))}, "none of its backends (Service other/chat)"),
        ({"route": route(EMBED)}, "Service embed reaches ModelServing embed"),
        ({"route": route(CHAT, rule("b", "embed", MODEL, REWRITE))}, "ReplacePrefixMatch"),
        (
            {"second": policy("embed", gateway="canaryHeader: {name: a, value: b}")},
            "different canary headers",
        ),
        ({"service": service("chat", spec="topologyKeys: [zone]")}, "spec.topologyKeys of Service chat"),
        ({"policy": policy(gateway="implementation: traefik, timeouts: {request: 1h}")}, "ignores a route"),
        ({"policy": policy(named="[models, models]")}, "listed twice"),
        ({"policy": policy(named="[models, absent]")}, "HTTPRoute absent"),
    ],
)
def test_a_route_that_cannot_be_preserved_is_refused(tmp_path, changes, message):
    world = World(tmp_path)
    world.commit(files(**changes))
    assert message in str(world.poll())
    assert not world.gates("chat/")

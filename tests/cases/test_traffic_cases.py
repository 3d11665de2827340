"""Cases from the shared test data about partitions, weights and HTTPRoutes.

Test names start with the number of the case and of its item. Cases about pools are in tests/workloads/routes.
"""

from copy import replace

import pytest
import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.routes.gateway_api.lint import lint_route
from gitops_rollout.workloads.routes.gateway_api.precedence import Request, backend_shares, route_request
from gitops_rollout.workloads.routes.gateway_api.render import (
    render_pool,
    render_reference_grants,
    render_route,
)
from gitops_rollout.workloads.routes.pools import build_pool
from tests.planner.support.routed import ALL_GATES, ROUTE, attached, mid_rollout
from tests.planner.support.routed import GATEWAY as TERMS
from tests.planner.support.stage import OneStepStage, Stage, groups, steps
from tests.workloads.modelserving.manifests import case_manifest, pod, serving
from tests.workloads.routes.route_specs import (
    EDGE,
    GATEWAY,
    KEY,
    documents_of,
    http_route,
    labelled_revision,
    parse_rollout_spec,
    resolve_spec,
    resolved_gateway,
)
from tests.workloads.routes.route_strategies import CANDIDATE, STABLE, traffic_split

ISTIO = f"gateway: {{{EDGE}, implementation: istio}}"
POOLS = "inference.networking.k8s.io"
KTHENA = "modelserving.volcano.sh"


def as_chat(value: Object, image: str = "engine:b", **spec: Json) -> Object:
    """Return a case's workload renamed to `chat`, with this image and these spec fields."""
    entry: Object = {"entryTemplate": pod(image)}
    roles: list[Json] = [
        {**mapping(role), **entry} for role in sequence(at(value, "spec", "template", "roles"))
    ]
    body: Object = {**mapping(value["spec"]), "template": {"roles": roles}, **spec}
    return {**value, "metadata": {"name": "chat", "namespace": "serving"}, "spec": body}


def rules(value: Object) -> list[Object]:
    return [mapping(rule) for rule in sequence(at(value, "spec", "rules"))]


def backends(rule: Object) -> list[tuple[Json, Json]]:
    return [(at(ref, "name"), at(ref, "weight")) for ref in sequence(rule.get("backendRefs"))]


@pytest.mark.parametrize(("name", "stage_type"), [("ms-above", OneStepStage), ("ms-equal", Stage)])
def test_42_1_a_partition_at_or_above_the_replicas_opens_no_gate(name, stage_type):
    stage = stage_type(as_chat(case_manifest("42", name), "engine:a"), steps(1, "100%")).settle()
    stage.source(as_chat(case_manifest("42", name))).settle()
    assert (stage.gate, stage.image) == (None, "engine:a")


def test_42_2_after_scaling_only_ordinals_above_the_partition_roll_out() -> None:
    stage = Stage(as_chat(case_manifest("42", "ms-above"), "engine:a", replicas=5), steps(1, "100%")).settle()
    stage.source(as_chat(case_manifest("42", "ms-above"), replicas=7)).settle()
    assert (stage.partition, stage.image) == (5, "engine:a")
    stage.through("1", "100pct")
    assert (stage.partition, stage.image) == (5, "engine:b")


def test_43_5_a_percentage_is_of_the_replicas_of_the_same_commit() -> None:
    stage = Stage(groups("engine:a", 4, "50%"), steps("100%")).settle()
    stage.source(groups("engine:b", 4, "50%")).settle().merge()
    assert stage.partition == 2
    stage.source(groups("engine:b", 8, "50%")).settle()
    assert stage.partition == 4


def test_50_1_weights_of_the_table_are_taken_as_a_steps_weight_or_refused() -> None:
    for row in documents_of("50-weights", "table.yaml")[0]["rows"]:
        rest, weight = row["weights"][0], row["weights"][-1]
        step = f"{{replicas: 100, traffic: {{weight: {weight}}}}}"
        own, problems = parse_rollout_spec(f"{ISTIO}\nsteps: [{step}, 100%]")
        if row["expect"] == "ok":
            assert problems == ()
        if row["expect"] == "ok" and rest + weight == 100:
            assert own is not None
            assert effective_shares(weight) == row["effective"]


def effective_shares(weight: int) -> list[float]:
    """Return the percentages that stable and the candidate get of requests without the canary header."""
    gateway = resolved_gateway(GATEWAY)
    matched = (
        route_request([render_route(KEY, gateway, traffic_split(gateway, weight))], Request("a.example", "/"))
        or ()
    )
    by_name = dict(zip((backend.name for backend in matched), backend_shares(matched), strict=True))
    return [float(by_name.get(name, 0) * 100) for name in (STABLE, CANDIDATE)]


@pytest.mark.parametrize("weight", ["-1", "101", "1000001", "'010'", "66.7", "null"])
def test_50_1_a_weight_that_is_no_share_is_refused(weight: str) -> None:
    _, (problem,) = parse_rollout_spec(f"{ISTIO}\nsteps: [{{replicas: 100%, traffic: {{weight: {weight}}}}}]")
    assert (problem.path, problem.code) == ("spec.steps[0].traffic.weight", "POLICY_INVALID")


def test_50_2_every_weight_is_explicit_and_stable_comes_first() -> None:
    gateway = resolved_gateway(GATEWAY)
    _, default = rules(render_route(KEY, gateway, traffic_split(gateway, 10)))
    assert backends(default) == [(STABLE, 90), (CANDIDATE, 10)]


@pytest.mark.parametrize("weight", [None, *range(0, 101, 5)])
def test_50_4_50_5_no_rule_is_ever_without_a_weight(weight: int | None) -> None:
    gateway = resolved_gateway(GATEWAY)
    for rule in rules(render_route(KEY, gateway, traffic_split(gateway, weight))):
        assert all(int(str(share)) > 0 for _, share in backends(rule))
        assert backends(rule)


def test_51_2_another_weight_leaves_the_header_rule_as_it_is() -> None:
    gateway = resolved_gateway(GATEWAY)
    routes = [rules(render_route(KEY, gateway, traffic_split(gateway, weight))) for weight in (0, 25, 100)]
    headers = {emit(canary) for canary, _ in routes}
    assert len(headers) == 1
    assert len({emit(default) for _, default in routes}) == 3


def test_51_4_a_rule_added_by_hand_is_put_back_and_gets_no_weight() -> None:
    stage = mid_rollout("canary", "canary-traffic")
    before = stage.route
    third: Json = {"name": "mine", "backendRefs": sequence(rules(before)[1]["backendRefs"])}
    spec = {**mapping(before["spec"]), "rules": [*rules(before), third]}
    stage.line.commit({ROUTE: emit({**before, "spec": spec}).encode()})
    stage.settle()
    assert stage.route["spec"] == before["spec"]


def test_52_1_52_5_header_rules_come_first_and_the_default_rules_have_no_header() -> None:
    listed: list[Json] = [{"matches": [{"path": {"value": path}}]} for path in ("/v1", "/", "/v1/chat")]
    gateway = resolved_gateway("route: chat", http_route(*listed))
    rendered = rules(render_route(KEY, gateway, traffic_split(gateway, 10)))
    assert [str(rule["name"]).split("-")[0] for rule in rendered] == ["canary"] * 3 + ["default"] * 3
    assert ["headers" in str(rule["matches"]) for rule in rendered] == [True] * 3 + [False] * 3


def test_52_2_header_names_are_case_insensitive_and_values_keep_their_case() -> None:
    first, second = (
        entry["all"][0] for entry in documents_of("52-header-rule-order", "duplicate.yaml")[0]["headers"]
    )
    match = f"matches: [{{headers: [{{name: {second['name']}, value: '1'}}]}}]"
    header = f"canaryHeader: {{name: {first['name']}, value: '1'}}"
    duplicate, *_ = resolve_spec(f"gateway: {{{EDGE}, {header}, {match}}}").problems
    assert (duplicate.path, duplicate.code) == ("gateway", "DUPLICATE")
    assert (
        resolved_gateway(f"gateway: {{{EDGE}, canaryHeader: {{name: X-T, value: Blue}}}}").header.value
        == "Blue"
    )


def test_52_3_two_headers_are_two_entries_of_one_match() -> None:
    _, both = documents_of("52-header-rule-order", "wanted.yaml")[0]["headers"]
    tenant, canary = both["all"]
    gateway = resolved_gateway(
        f"gateway: {{{EDGE}, canaryHeader: {{name: {canary['name']}, value: '{canary['value']}'}}, "
        f"matches: [{{headers: [{{name: {tenant['name']}, value: {tenant['value']}}}]}}]}}"
    )
    first, *_ = rules(render_route(KEY, gateway, traffic_split(gateway)))
    (match,) = sequence(first["matches"])
    assert [(at(header, "name"), at(header, "value")) for header in sequence(at(match, "headers"))] == [
        (header["name"], header["value"]) for header in (tenant, canary)
    ]


def test_52_4_after_promotion_one_rule_names_the_new_revision_alone() -> None:
    stage = mid_rollout(*ALL_GATES)
    assert stage.traffic == ([], [("engine:b", 100)])
    assert len(rules(stage.route)) == 1


def test_52_4_after_a_roll_back_one_rule_names_the_old_revision_alone() -> None:
    stage = mid_rollout("canary", "canary-traffic", "tenth-traffic")
    stage.source(groups("engine:a")).settle()
    assert stage.traffic == ([], [("engine:a", 100)])
    assert len(rules(stage.route)) == 1


def test_52_5_more_than_16_rules_are_refused() -> None:
    listed: list[Json] = [{"matches": [{"path": {"value": f"/{index}"}}]} for index in range(9)]
    marked = "steps: [{replicas: 1, traffic: {header: true}}, 100%]"
    (problem,) = resolve_spec(f"route: chat\n{marked}", http_route(*listed)).problems
    assert "18 entries, at most 16" in problem.message


def test_55_1_a_backend_has_the_group_and_kind_of_its_pool() -> None:
    stage = attached()
    (pool,) = stage.pools()
    rendered = render_pool(KEY, pool)
    (rule,) = rules(stage.route)
    (ref,) = sequence(rule["backendRefs"])
    assert (at(ref, "kind"), f"{at(ref, 'group')}/v1") == (rendered["kind"], rendered["apiVersion"])
    assert (at(ref, "group"), at(ref, "name")) == (POOLS, at(rendered, "metadata", "name"))


def test_55_2_the_experimental_group_is_refused() -> None:
    (value,) = documents_of("55-inferencepool-api-group", "bad-route.yaml")
    (problem,) = lint_route(value)
    assert "no InferencePool in group 'inference.networking.x-k8s.io'" in problem.message


def test_55_3_a_pool_without_a_group_is_refused() -> None:
    (value,) = documents_of("55-inferencepool-api-group", "bad-route.yaml")
    del value["spec"]["rules"][0]["backendRefs"][0]["group"]
    assert "no group means core Service" in " ".join(problem.message for problem in lint_route(value))


def test_55_4_pool_and_route_share_a_namespace_and_need_no_grant() -> None:
    stage = attached()
    (pool,) = stage.pools()
    assert at(stage.route, "metadata", "namespace") == at(render_pool(KEY, pool), "metadata", "namespace")
    assert render_reference_grants(KEY, TERMS) == {}
    assert all("namespace" not in mapping(ref) for ref in sequence(rules(stage.route)[0]["backendRefs"]))


def test_56_1_56_2_a_policy_cannot_name_a_revision() -> None:
    (policy,) = documents_of("56-revision-of-another-spec", "policy.yaml")
    step = {"replicas": "100%", "traffic": {"default": policy["default"]}}
    _, (default,) = parse_rollout_spec(yaml.safe_dump({"steps": [step]}))
    step["traffic"] = policy["default"][0]
    _, (revision,) = parse_rollout_spec(yaml.safe_dump({"steps": [step]}))
    assert (default.path, default.code) == ("spec.steps[0].traffic.default", "UNKNOWN_FIELD")
    assert (revision.path, revision.code) == ("spec.steps[0].traffic.revision", "UNKNOWN_FIELD")


def test_56_3_equal_templates_of_two_workloads_have_two_pools() -> None:
    revision, other = labelled_revision(serving()), replace(KEY, name="cedar")
    gateway = replace(resolved_gateway(GATEWAY), port=8000)
    first, second = (build_pool(MODEL_SERVING, key, revision, gateway) for key in (KEY, other))
    assert first.revision == second.revision
    assert first.name != second.name
    assert first.selector[f"{KTHENA}/name"] != second.selector[f"{KTHENA}/name"]

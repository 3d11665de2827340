"""Test the route that is derived from a team's ModelRoute and ModelServer, and the refusals."""

from fractions import Fraction

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.workloads.routes.objects import render_pool, render_route
from gitops_rollout.workloads.routes.pools import Pool, TrafficSplit
from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.workloads.routes.kthena.files import EXAMPLE, LABELS, NEW, OLD, disaggregated, in_place, with_spec
from tests.workloads.routes.kthena.source import CHAT, KEY, read_source

STABLE, CANDIDATE = (Pool(name, name, {}, 8000, Backend.MODEL_SERVER) for name in ("stable", "candidate"))
PREMIUM = {"headers": {"tier": {"exact": "premium"}}}


def resolve(files, kthena=Kthena.V1_1):
    return read_source(files, kthena).policy(KEY)


def with_rules(*rules):
    return with_spec(EXAMPLE, "route.yaml", rules=list(rules))


def with_selector(**labels):
    return with_spec(EXAMPLE, "server.yaml", workloadSelector={"matchLabels": labels})


def with_copy(files, file, **spec):
    """Add a copy of an object, which is called `other`."""
    value = yaml.safe_load(with_spec(files, file, **spec)[file])
    value["metadata"]["name"] = "other"
    return {**files, f"other-{file}": yaml.safe_dump(value)}


@pytest.mark.parametrize(
    "reference",
    ["chat", "modelroute/chat", "modelroutes.networking.serving.volcano.sh/chat", "ModelRoute / chat"],
)
def test_every_spelling_of_the_reference_gives_the_same_route(reference):
    gateway = resolve(with_spec(EXAMPLE, "rollout.yaml", route=reference)).policy.gateway
    assert gateway == resolve(EXAMPLE).policy.gateway == Gateway.from_json(gateway.to_json())
    assert (gateway.route_kind, gateway.component) == ("ModelRoute", "server")


def test_reference_to_another_kind_is_refused():
    (problem,) = read_source(with_spec(EXAMPLE, "rollout.yaml", route="Ingress/chat")).problems
    assert (problem.path, "ModelRoute/NAME" in problem.message) == ("spec.route", True)


def test_other_rules_and_targets_keep_their_requests():
    elsewhere = {"modelMatch": PREMIUM, "targetModels": [{"modelServerName": "cloud"}]}
    uri = {"uri": {"prefix": "/v1/chat"}}
    targets = [{**CHAT, "weight": 70}, {"modelServerName": "small", "weight": 30}]
    gateway = resolve(with_rules(elsewhere, {"modelMatch": uri, "targetModels": targets})).policy.gateway
    spec = render_route(KEY, gateway, TrafficSplit(STABLE, CANDIDATE, header=True, weight=25))["spec"]
    assert (spec["modelName"], spec["loraAdapters"]) == ("chat", ["chat-legal"])
    assert [
        (rule["modelMatch"], [tuple(target.values()) for target in rule["targetModels"]])
        for rule in spec["rules"]
    ] == [
        (PREMIUM, [("cloud", 100)]),
        ({**uri, "headers": {"x-canary": {"exact": "true"}}}, [("candidate", 100)]),
        (uri, [("stable", 21), ("candidate", 7), ("small", 12)]),
    ]


def test_a_rule_that_gives_the_workload_no_share_gets_no_canary_rule():
    targets = [{**CHAT, "weight": 0}, {"modelServerName": "small", "weight": 100}]
    gateway = resolve(
        with_rules({"modelMatch": PREMIUM, "targetModels": targets}, {"targetModels": [CHAT]})
    ).policy.gateway
    rules = render_route(KEY, gateway, TrafficSplit(STABLE, CANDIDATE, header=True))["spec"]["rules"]
    assert [rule["targetModels"][-1]["modelServerName"] for rule in rules] == ["small", "candidate", "stable"]


def test_the_labels_of_the_route_and_the_server_are_copied():
    labelled = {
        name: EXAMPLE[name].replace("metadata:\n", f"metadata:\n  labels: {{file: {name}}}\n")
        for name in ("route.yaml", "server.yaml")
    }
    gateway = resolve(EXAMPLE | labelled).policy.gateway
    pool = Pool("stable", "stable", {}, 8000, Backend.MODEL_SERVER, server={})
    rendered = (render_route(KEY, gateway, TrafficSplit(pool)), render_pool(KEY, pool, gateway))
    assert [value["metadata"]["labels"]["file"] for value in rendered] == [*labelled]


@pytest.fixture(scope="module")
def gateway():
    return resolve(EXAMPLE).policy.gateway


@given(own=st.integers(1, 100), other=st.integers(0, 100), percent=st.integers(1, 99))
def test_weights_are_valid_and_close_to_the_intended_shares(gateway, own, other, percent):
    rule = {"targetModels": [{**CHAT, "weight": own}, {"modelServerName": "small", "weight": other}]}
    route = Gateway.from_json({**gateway.to_json(), "rules": [rule]})
    (rule,) = render_route(KEY, route, TrafficSplit(STABLE, CANDIDATE, weight=percent))["spec"]["rules"]
    weights = [target["weight"] for target in rule["targetModels"]]
    for weight, intended in zip(weights, (own * (100 - percent), own * percent, other * 100), strict=True):
        assert weight <= 100
        assert bool(weight) == bool(intended)
        assert abs(Fraction(weight, sum(weights)) - Fraction(intended, 100 * (own + other))) < 0.02


BY_ROLE = with_spec(
    in_place(disaggregated(EXAMPLE)), "chat.yaml", rolloutStrategy={"type": "RoleRollingUpdate"}
)
REFUSED = {
    "chat in namespace serving is not in the source": {
        name: text for name, text in EXAMPLE.items() if name != "route.yaml"
    },
    "chat (which is not in the source)": {
        name: text for name, text in EXAMPLE.items() if name != "server.yaml"
    },
    "no ModelServer that selects": with_selector(app="other"),
    "not all pods of chat share": with_selector(**{f"{LABELS}/name": "chat", f"{LABELS}/revision": "abc"}),
    "several ModelServers": with_copy(
        with_rules({"targetModels": [CHAT, {"modelServerName": "other"}]}), "server.yaml"
    ),
    "needs 18 rules": with_rules(*[{"targetModels": [CHAT]}] * 9),
    "no room for the candidate": with_rules({"targetModels": [CHAT, *[{"modelServerName": "x"}] * 15]}),
    "another gateway.canaryHeader": with_rules(
        {"modelMatch": {"headers": {"X-Canary": {"exact": "1"}}}, "targetModels": [CHAT]}
    ),
    "workloadPort.port": with_spec(EXAMPLE, "server.yaml", workloadPort=None),
    "only to an HTTPRoute": with_spec(EXAMPLE, "rollout.yaml", gateway={"targetPort": 80}),
    "oldest route wins": with_copy(EXAMPLE, "route.yaml"),
    "roles of one ModelServing": disaggregated(EXAMPLE, prefillLabels={f"{LABELS}/name": "prefillers"}),
    "lack the label 'zone'": disaggregated(EXAMPLE, groupKey="zone"),
    "would mix revisions": BY_ROLE,
}


@pytest.mark.parametrize("reason", REFUSED)
def test_route_that_cannot_be_split_is_refused(reason):
    merged = resolve(REFUSED[reason])
    (problem,) = merged.problems
    assert (reason in problem.message, problem.file, merged.policy.gateway) == (True, "rollout.yaml", None)


@pytest.mark.parametrize(
    ("files", "codes"),
    [
        (EXAMPLE, []),
        (with_copy(EXAMPLE, "route.yaml", modelName="alias", loraAdapters=None), ["ROUTE_BYPASSED"]),
        (
            with_copy(EXAMPLE, "route.yaml", rules=[{"modelMatch": PREMIUM, "targetModels": [CHAT]}]),
            ["ROUTE_BYPASSED"],
        ),
        (with_copy(disaggregated(EXAMPLE), "chat.yaml"), ["MODEL_SERVER_SHARED"]),
    ],
)
def test_requests_outside_the_steps_get_a_warning(files, codes):
    merged = resolve(files)
    assert (merged.problems, [warning.code for warning in merged.warnings]) == ((), codes)


def test_http_route_on_kthena_router_follows_the_version_and_the_model_routes():
    parents = [{"name": "default"}]
    settings = {"parentRefs": parents, "implementation": "kthena-router"}
    steps = [{"replicas": "50%"}, {"replicas": "100%"}]
    files = with_spec(EXAMPLE, "rollout.yaml", route=None, gateway=settings, steps=steps)
    (on_v1_0,) = resolve(files, Kthena.V1_0).problems
    assert "to the first pool" in on_v1_0.message
    for version in (Kthena.V1_1, None):  # a route without parents serves the Gateways of its namespace
        assert "wins over" in resolve(files, version).problems[-1].message
    files = with_spec(files, "route.yaml", parentRefs=[{"name": "other"}])
    assert (resolve(files).problems, resolve(files).warnings) == ((), ())
    assert "wins over" in resolve(with_spec(files, "route.yaml", parentRefs=parents)).problems[0].message
    del files["server.yaml"]
    assert [warning.code for warning in resolve(files).warnings] == ["MODEL_SERVER_MISSING"]


@pytest.mark.parametrize(
    ("own", "other", "is_rival"),
    [
        ([{"name": "edge"}], None, True),
        (None, [{"name": "edge"}], True),
        (None, [{"name": "edge", "namespace": "gateways"}], False),
    ],
)
def test_a_route_without_parents_competes_on_the_gateways_of_its_namespace_since_v1_1(own, other, is_rival):
    files = with_copy(with_spec(EXAMPLE, "route.yaml", parentRefs=own), "route.yaml", parentRefs=other)
    assert [problem.code for problem in resolve(files, Kthena.V1_1).problems] == [
        "ROUTE_NOT_OWNED"
    ] * is_rival
    assert resolve(files, Kthena.V1_0).problems == ()


@pytest.mark.slow
def test_simulation_of_prefill_and_decode_in_place_holds_every_invariant(tmp_path):
    files = in_place(disaggregated(EXAMPLE))
    files = with_spec(
        files, "rollout.yaml", adopt={"revisionLabel": {"key": f"{LABELS}/revision", "value": "a1"}}
    )
    for name, text in {**files, "after.yaml": files["chat.yaml"].replace(OLD, NEW)}.items():
        (tmp_path / name).write_text(text)
    policies = [f"--policy={tmp_path / name}.yaml" for name in ("rollout", "route", "server")]
    result = run("simulate", tmp_path / "chat.yaml", tmp_path / "after.yaml", *policies, "--kthena", "v1.1")
    assert (result.code, "90 %" in result.out) == (0, True), result.out + result.err


def published_server(team):
    (rule,) = yaml.safe_load(team.published(file="traffic/modelroute.yaml"))["spec"]["rules"]
    name = rule["targetModels"][0]["modelServerName"].replace("chat", "modelserver", 1)
    return yaml.safe_load(team.published(file=f"traffic/{name}.yaml"))["spec"]


@pytest.mark.slow
def test_manual_attach_then_edits_that_need_a_gate_or_a_detach(tmp_path):
    team, files = create_team(tmp_path), disaggregated(EXAMPLE)

    def merge_next_gate():
        team.settle()
        (gate,) = team.gates()
        text = gitrepo.git(team.output, "log", "-1", "--format=%B", gate)
        gitrepo.merge(team.output, "main", gate)
        team.settle()
        return text

    team.commit(files)
    team.settle()
    assert "ModelServer" in merge_next_gate()
    assert "no older ModelRoute" in merge_next_gate()
    assert not [path for path in gitrepo.paths(team.output) if "_others/" in path and "modelroute" in path]
    selector = {"app": "chat", f"{LABELS}/name": "chat", f"{LABELS}/entry": "true"}
    assert published_server(team)["workloadSelector"]["matchLabels"] == selector

    team.commit(files := with_spec(files, "server.yaml", trafficPolicy={"timeout": "7s"}))
    assert "7s" in merge_next_gate()
    assert published_server(team)["trafficPolicy"] == {"timeout": "7s"}

    team.commit(with_spec(files, "route.yaml", modelName="renamed"))
    result = team("once")
    assert ("POLICY_FROZEN" in result.out + result.err, team.gates()) == (True, [])


def test_refusal_of_the_smallest_policy_names_all_that_is_missing():
    (problem,) = resolve(in_place(EXAMPLE), Kthena.V1_0).problems
    assert "Write strategy: Parallel, or" in problem.message
    assert not resolve(with_spec(EXAMPLE, "rollout.yaml", renames=None), Kthena.V1_0).problems


@pytest.mark.slow
def test_rollout_from_one_role_to_prefill_and_decode(tmp_path):
    team = create_team(tmp_path)
    files = with_spec(EXAMPLE, "rollout.yaml", steps=[{"replicas": "100%"}], timeouts={"drain": "0s"})

    def merge_all_gates():
        steps = []
        team.settle()
        while gates := team.gates():
            steps.append(gates[0].rpartition("/")[2].partition("-")[2].rpartition("-")[0])
            gitrepo.merge(team.output, "main", gates[0])
            team.settle()
        return steps

    team.commit(files)
    team.settle()
    assert merge_all_gates() == ["attach", "attach-traffic"]
    assert "pdGroup" not in published_server(team)["workloadSelector"]

    team.commit(disaggregated(files))
    assert merge_all_gates() == ["100pct", "100pct-traffic", "drained", "complete"]
    assert "pdGroup" in published_server(team)["workloadSelector"]

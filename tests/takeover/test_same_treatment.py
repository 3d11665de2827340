"""Any request is treated alike before and after a take-over, and after an export."""

from itertools import product

import pytest
import yaml
from hypothesis import event, given
from hypothesis import strategies as st

from gitops_rollout.setup.export import plan_export
from tests.drawn import drawn
from tests.reconcile.support.world import World
from tests.takeover import team
from tests.takeover.gateway_model import treatments

pytestmark = pytest.mark.slow

MODELS = ("chat", "embed", "other")
PATHS = ("/", "/v1", "/v1/chat", "/v2")
HEADERS = ({}, {"x-model": "a"}, {"x-model": "b"}, {"x-tier": "paid"})
REQUESTS = [
    (path, {**first, **second, **canary})
    for path, first, second, canary in product(
        (*PATHS, "/v1/x"), HEADERS[:3], HEADERS[::3], ({}, team.CANARY)
    )
]


@st.composite
def routes(draw, name, prefix):
    rules = []
    for index in range(draw(st.integers(1, 4))):
        path = {
            "type": draw(st.sampled_from(("PathPrefix", "Exact"))),
            "value": draw(st.sampled_from(prefix)),
        }
        headers = [{"name": key, "value": value} for key, value in draw(st.sampled_from(HEADERS)).items()]
        change = {"set": [{"name": "x-rule", "value": str(index)}]}
        optional = {
            "name": st.just(f"rule{index}"),
            "filters": st.just([{"type": "RequestHeaderModifier", "requestHeaderModifier": change}]),
            "timeouts": st.just({"request": f"{index + 1}m"}),
            "retry": st.just({"attempts": index + 1}),
        }
        fields = draw(st.fixed_dictionaries({}, optional=optional))
        match = {"path": path, "headers": headers} if headers else {"path": path}
        rules.append(team.rule(draw(st.sampled_from(MODELS)), matches=[match], **fields))
    return team.route(*rules, name=name)


@st.composite
def sources(draw):
    written = [draw(routes("models", PATHS[:3])), *draw(st.lists(routes("public", PATHS[3:]), max_size=1))]
    services = [team.service(name, appProtocol="kubernetes.io/h2c") for name in MODELS]
    policies = []
    for number, value in enumerate(draw(st.lists(st.sampled_from([*written, *services[:2]]), max_size=4))):
        parts = value["spec"].get("rules") or value["spec"]["ports"]
        section = draw(st.sampled_from([{}, *({"sectionName": p["name"]} for p in parts if "name" in p)]))
        named = team.target(value["metadata"]["name"], value["kind"], **section)
        selector = {"kind": value["kind"], "matchLabels": {**value["metadata"]["labels"]}, **section}
        forms = ({"targetRef": named}, {"targetRefs": [named]}, {"targetSelectors": [selector]})
        policies.append(team.guard(f"policy{number}", **draw(st.sampled_from(forms))))
    rollouts = []
    for name in MODELS[:2]:
        if own := [route["metadata"]["name"] for route in written if f"'name': '{name}'" in str(route)]:
            rollouts.append(team.rollout(name, own))
    return [*map(team.model, MODELS), *services, *written, *policies, *rollouts]


def treat_all(objects):
    return {f"{path} {headers}": treatments(list(objects), path, headers) for path, headers in REQUESTS}


@drawn(40)
@given(sources())
def test_requests_keep_their_workload_filters_and_policies(tmp_path_factory, source):
    world = World(tmp_path_factory.mktemp("world"))
    world.commit(team.files(*source))
    before = treat_all(source)
    for _ in ("attach", "attach-traffic"):
        team.merge_all(world, 1)
        assert treat_all(team.published(world).values()) == before

    with world.open() as runner:
        report = runner.preview(world.now)
    refused = {workload.key.name for workload in report.workloads if workload.problems}
    wanted = {value["metadata"]["name"] for value in source if value["kind"] == "RevisionRollout"}
    routed = {path.split("/")[2] for path in team.published(world) if path.endswith("/httproute.yaml")}
    assert routed == wanted - refused
    event(f"{len(routed)} taken over, {len(refused)} refused")

    with world.open() as runner:
        export = plan_export(runner)
    assert export.obstacles == []
    assert treat_all([yaml.safe_load(exported.raw) for exported in export.objects]) == before

    world.commit(team.files(*(team.model(name, 2) for name in routed)))
    team.merge_all(world, 2)
    during = team.published(world).values()
    assert ("canary-" in str(during)) == bool(routed)
    assert treat_all(during) == before

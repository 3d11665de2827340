"""A routed workload changes its strategy in one commit, and its route never names a missing backend."""

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import create_team
from tests.workloads.routes.kthena.files import EXAMPLE, LABELS, NEW, OLD, disaggregated, in_place, with_spec

pytestmark = pytest.mark.slow

FILES = with_spec(EXAMPLE, "rollout.yaml", timeouts={"drain": "0s"})
CHAT = ("ms/chat", "-n", "serving")
LABEL = {"revisionLabel": {"key": f"{LABELS}/revision", "value": "7d77f9df54"}}
GATEWAY = {"parentRefs": [{"name": "edge"}], "targetPort": 8000, "implementation": "istio"}
PICKER = {"backend": "InferencePool", "endpointPicker": {"name": "picker-{revision}", "port": 9002}}


def with_gateway(**settings):
    files = {name: FILES[name] for name in ("chat.yaml", "rollout.yaml")}
    return with_spec(files, "rollout.yaml", route=None, gateway={**GATEWAY, **settings})


ROUTES = {
    "ModelRoute": FILES,
    "prefill and decode": disaggregated(FILES),
    "Services": with_gateway(backend="Service"),
    "InferencePools": with_gateway(**PICKER),
}


@pytest.fixture
def team(tmp_path):
    team = create_team(tmp_path)
    repositories = {name: {"url": str(getattr(team, name))} for name in ("source", "output")}
    team.settings.write_text(yaml.safe_dump({"pipelines": [{**repositories, "kthena": "v1.1"}]}))
    return team


def read_traffic(team):
    """Return the names of the route's backends, and the published backends by name."""
    paths = (path for path in gitrepo.paths(team.output) if "/traffic/" in path)
    objects = [yaml.safe_load(gitrepo.read(team.output, "main", path)) for path in paths]
    rules = [rule for value in objects for rule in value.get("spec", {}).get("rules", ())]
    targets = [target for rule in rules for target in rule.get("backendRefs") or rule["targetModels"]]
    backends = {
        value["metadata"]["name"]: value
        for value in objects
        if value["kind"] in ("Service", "InferencePool", "ModelServer")
    }
    return {target.get("name") or target["modelServerName"] for target in targets}, backends


def merge_all(team):
    """Merge every gate. Each backend of the route must have been published by an earlier commit."""
    team.settle()
    for _ in range(30):
        team.settle()  # a gate opens in the pass after the commit that it builds on
        _, before = read_traffic(team)
        if not team.gates():
            return
        assert team("gate", "approve", *CHAT).code == 0
        used, after = read_traffic(team)
        assert used <= after.keys()
        assert used <= before.keys()
    raise AssertionError("the gates do not end")


def selects_by(team, label):
    used, backends = read_traffic(team)
    return {label in yaml.safe_dump(backends[name]["spec"]) for name in used} == {True}


def roll_out(team, files):
    team.commit({"chat.yaml": files["chat.yaml"].replace(OLD, NEW)})
    merge_all(team)
    (workload,) = team.json("status")["workloads"]
    assert (workload["reason"], workload["candidate"]) == ("Stable", None)


@pytest.mark.parametrize("route", ROUTES)
def test_adopted_pods_keep_their_traffic_from_parallel_to_in_place(team, route):
    files = ROUTES[route]
    team.commit(files)
    merge_all(team)
    serving, _ = read_traffic(team)
    assert len(serving) == 1

    team.commit(with_spec(in_place(files), "rollout.yaml", adopt=LABEL))
    team.settle()
    used, backends = read_traffic(team)
    assert (used, len(backends)) == (serving, 2)
    merge_all(team)
    assert selects_by(team, "7d77f9df54")
    roll_out(team, files)


@pytest.mark.parametrize("route", ROUTES)
def test_in_place_changes_to_parallel_and_back_after_a_rollout(team, route):
    files = ROUTES[route]
    team.commit(with_spec(in_place(files), "rollout.yaml", adopt=LABEL))
    merge_all(team)
    team.commit(files)
    merge_all(team)
    assert not selects_by(team, "7d77f9df54")
    roll_out(team, files)
    team.commit({"rollout.yaml": in_place(files)["rollout.yaml"]})
    merge_all(team)
    assert selects_by(team, "gitops-rollout.io/revision")


def test_without_a_label_the_route_keeps_serving_until_one_is_named(team):
    team.commit(FILES)
    merge_all(team)
    before = read_traffic(team)
    team.commit(in_place(FILES))
    merge_all(team)
    assert read_traffic(team) == before
    assert "adopt.revisionLabel" in team("status", *CHAT).err

    team.commit(with_spec(in_place(FILES), "rollout.yaml", adopt=LABEL))
    merge_all(team)
    assert selects_by(team, "7d77f9df54")

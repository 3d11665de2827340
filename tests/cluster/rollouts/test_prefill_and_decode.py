"""Prefill/decode groups behind a picker that pairs at random, on a real API server."""

import secrets
from collections import Counter
from dataclasses import dataclass, field
from random import Random
from types import SimpleNamespace

import pytest

from tests.cli.shell import create_team
from tests.cluster.support import disaggregated
from tests.cluster.support.installation import kubectl
from tests.cluster.support.stage import KthenaPlayers
from tests.manual.guide import read_blocks
from tests.project.checkout import ROOT
from tests.servers.api_server import ApiServer
from tests.servers.crds import GATEWAYS, KTHENA, ROUTES, install_crds
from tests.servers.engine import Engines
from tests.servers.gateways import GatewayPlayer, create_gateway
from tests.workloads.routes.pickers import fleet
from tests.workloads.routes.pickers.specs import PICKER, PLUGINS, ROUTE


@dataclass
class RandomPicker:
    """At each tick, pairs Ready pods of every pool that has traffic. It fails if a role is missing."""

    server: ApiServer
    namespace: str
    pairs: Counter = field(default_factory=Counter)
    random: Random = field(default_factory=lambda: Random(1))

    def tick(self):
        for pool, _ in disaggregated.weigh_pools(self.server, self.namespace):
            selector = pool["spec"]["selector"]["matchLabels"]
            images = {"prefill": [], "decode": []}
            for pod in disaggregated.list_ready_pods(self.server, self.namespace, selector):
                images[pod["metadata"]["labels"]["llm-d.ai/role"]].append(
                    pod["spec"]["containers"][0]["image"]
                )
            assert all(images.values()), pool["metadata"]["name"]
            self.pairs.update(
                tuple(self.random.choice(each)[-1] for each in images.values()) for _ in range(20)
            )


@pytest.fixture
def gateway():
    return disaggregated.CONTROLLER


@pytest.fixture
def stage(server, gateway, tmp_path, monkeypatch):
    install_crds(server, KTHENA, *ROUTES, *GATEWAYS)
    namespace = f"rolled-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    create_gateway(server, gateway, namespace, "edge")
    picker = PICKER.rpartition("---")[0].replace(", nodePort: 30001", "")
    rules = "rules: [{apiGroups: [''], resources: [pods], verbs: [watch]}], kind: Role, metadata"
    account = PLUGINS.replace("kind: Role, metadata", rules)
    around = "---\n".join([picker, account, fleet.ONE_PORT, ROUTE]).replace(" serving", f" {namespace}")
    files = {
        "chat.yaml": disaggregated.fleet(1).replace('"serving"', f'"{namespace}"'),
        "around.yaml": around,
    }
    team = create_team(tmp_path)
    team.commit(files)
    kubectl(server, tmp_path, "apply --server-side -f -", "\n---\n".join(reversed(files.values())))
    stage = disaggregated.follow_init(team, server, namespace, monkeypatch, "v1.0")
    stage.engines = Engines(server, namespace)
    controller = KthenaPlayers(stage)
    controller.tick()
    stage.players += [
        controller,
        GatewayPlayer(server, namespace, controller=gateway),
        RandomPicker(server, namespace),
    ]
    disaggregated.take_over(stage)
    return stage


def test_no_pair_crosses_revisions_while_the_groups_grow(stage):
    disaggregated.double_the_size_and_halve_the_count(stage, stable=1)
    assert set(stage.players[-1].pairs) == {("1", "1"), ("4", "4")}


def test_no_pair_crosses_revisions_in_an_abort(stage):
    disaggregated.abort_at_half(stage, stable=1)
    assert set(stage.players[-1].pairs) == {("1", "1"), ("3", "3")}


@pytest.mark.parametrize("gateway", ["agentgateway.dev/agentgateway"], ids=["agentgateway"])
@pytest.mark.derived
def test_fleet_policy_of_the_readme_takes_one_merge_and_one_spare_group(stage):
    blocks = read_blocks((ROOT / "README.md").read_text(encoding="utf-8"))
    (policy,) = (block.text for block in blocks if "ModelServing/chat" in block.text)
    stage.team.commit({"chat-rollout.yaml": policy.replace(" serving}", f" {stage.namespace}}}")})
    stage.until("Stable", merges=0)
    groups = []
    stage.players.append(SimpleNamespace(tick=lambda: groups.append(disaggregated.count_groups(stage))))

    disaggregated.commit(stage, disaggregated.fleet(2))
    stage.until("Stable", merges=1)

    assert (groups[-1], {count.total() for count in groups}) == ({2: 4}, {4, 5})
    assert set(stage.players[-2].pairs) == {("1", "1"), ("2", "2")}

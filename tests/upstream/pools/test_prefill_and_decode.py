"""Prefill/decode groups on the real Kthena, with llm-d's chart, picker and sidecar, under constant requests.

The gateway, the kubelet and the engines are stand-ins.
"""

from collections import Counter, defaultdict
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

import pytest
import yaml

from tests.cli.shell import create_team
from tests.cluster.support import disaggregated
from tests.cluster.support.installation import kubectl
from tests.servers import crds
from tests.servers.api_server import wait_until
from tests.servers.gateways import GatewayPlayer, create_gateway
from tests.servers.load_generator import background_loop
from tests.servers.ports import reserve_port
from tests.upstream.engines import Engines
from tests.upstream.kthena import RealController, Release, serve_kthena
from tests.upstream.kubelet import Kubelet, running
from tests.upstream.pod_process import path_from, pod_process
from tests.upstream.pools.ext_proc_gateway import OBJECTIVE, ExtProcGateway
from tests.upstream.pools.installation import NAMESPACE, PickersAndEngines, forward, render_chart, serving
from tests.workloads.routes.pickers.specs import ROUTE

PLUGINS = {
    "apiVersion": "llm-d.ai/v1alpha1",
    "kind": "EndpointPickerConfig",
    "plugins": [
        *({"type": name} for name in ("prefill-filter", "decode-filter", "random-picker")),
        {"type": "always-disagg-pd-decider"},
        {
            "type": "disagg-profile-handler",
            "parameters": {"deciders": {"prefill": "always-disagg-pd-decider"}},
        },
    ],
    "schedulingProfiles": [
        {"name": name, "plugins": [{"pluginRef": f"{name}-filter"}, {"pluginRef": "random-picker"}]}
        for name in ("prefill", "decode")
    ],
}


@dataclass
class WithSidecars(PickersAndEngines):
    """Also runs llm-d's sidecar in front of each decode engine."""

    @contextmanager
    def __call__(self, pod, address):
        with ExitStack() as stack:
            stack.enter_context(super().__call__(pod, address))
            for sidecar in pod["spec"].get("initContainers", ()):
                # It listens on every address, and expects its engine on localhost.
                own, engine = (stack.enter_context(reserve_port()) for _ in range(2))
                command = [path_from("LLM_D_SIDECAR"), *sidecar["args"], f"--port={own}"]
                command.append(f"--model-server-port={engine}")
                folder = self.folder / pod["metadata"]["name"]
                process = pod_process(self.server, folder, command, (NAMESPACE, "chat-epp"))
                stack.enter_context(serving(process, own))
                self.connect(stack, forward(address, 8000, own))
                self.connect(stack, forward("127.0.0.1", engine, 8200, address))
            yield


class LivePickers(GatewayPlayer):
    def _run_picker(self, *_, **__):
        """The real controller writes the EndpointSlices."""


def render_router(folder):
    values = {
        "modelServers": {"matchLabels": {"app": "chat"}},
        "inferenceObjectives": [{"name": OBJECTIVE, "priority": 7}],
        "inferencePool": {"failureMode": "FailClose"},
        "epp": {
            "pluginsConfigFile": "pairs.yaml",
            "pluginsCustomConfig": {"pairs.yaml": yaml.safe_dump(PLUGINS)},
            "flags": {"secure-serving": False, "metrics-endpoint-auth": False},
        },
    }
    (folder / "values.yaml").write_text(yaml.safe_dump({"router": values}))
    return render_chart("chat", path_from("LLM_D_CHART"), NAMESPACE, values_file=folder / "values.yaml")


def list_pairs(engines):
    """For each prompt, return the role and the version of the pods that got it."""
    pairs = defaultdict(list)
    for served in engines.served:
        assert served.pod.endswith("-0"), f"worker {served.pod} got a request"
        prompt = served.body.get("prompt") or served.body["messages"]
        pairs[str(prompt)].append(("prefill" if "-prefill-" in served.pod else "decode", served.image[-1]))
    return pairs


@pytest.mark.timeout(1800)
def test_every_request_gets_prefill_and_decode_of_one_revision(tmp_path, monkeypatch, record_property):
    release = Release.from_environment()
    files = {"chat.yaml": disaggregated.fleet(1), "router.yaml": render_router(tmp_path), "route.yaml": ROUTE}
    team = create_team(tmp_path)
    team.commit(files)

    def install_crds(server):
        crds.install_crds(server, *crds.ROUTES, *crds.GATEWAYS)
        for file in path_from("LLM_D_CRDS").glob("*.yaml"):
            server.define(yaml.safe_load(file.read_bytes()))
        return ExitStack()

    with ExitStack() as stack:
        controllers = ("deployment", "replicaset", "endpointslice")
        server = stack.enter_context(serve_kthena(tmp_path, release, *controllers, after=install_crds)).server
        server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        server.ask("POST", "/api/v1/nodes", {"metadata": {"name": "node"}})
        create_gateway(server, disaggregated.CONTROLLER, NAMESPACE, "edge")
        for text in files.values():
            kubectl(server, tmp_path, "apply --server-side -f -", text)
        engines = Engines(stack.enter_context(background_loop()), models=("chat",))
        kubelet = Kubelet(server, NAMESPACE, WithSidecars(server, tmp_path, engines), startup_seconds=2)
        players = [RealController(server, NAMESPACE, stack.enter_context(running(kubelet)))]
        players.append(LivePickers(server, NAMESPACE, controller=disaggregated.CONTROLLER))
        wait_until(lambda: len(kubelet.pods) == 17)
        players[0].tick()
        gateway = ExtProcGateway(server, NAMESPACE)
        gateway.send("first")

        with gateway.under_load():
            stage = disaggregated.follow_init(team, server, NAMESPACE, monkeypatch, release.version)
            stage.players, stage.has_real_pods = players, True
            disaggregated.take_over(stage)
            assert sum("-epp-" not in pod.name for pod in kubelet.started) == 16
            disaggregated.roll_out(stage)
            disaggregated.abort_at_half(stage, stable=2)
            disaggregated.double_the_size_and_halve_the_count(stage, stable=2)
            wait_until(lambda: 'priority="7"' in gateway.read_metrics())

    assert gateway.failed == []
    pairs = list_pairs(engines)
    counts = Counter(tuple(pairs.pop(prompt)) for prompt in ("first", *gateway.answered))
    assert set(counts) == {(("prefill", version), ("decode", version)) for version in "1234"}
    assert {version for pods in pairs.values() for role, version in pods if role == "prefill"} == set("1234")
    assert all(
        Counter(version for role, version in pods if role == "prefill")
        == Counter(version for role, version in pods if role == "decode")
        for pods in pairs.values()
    ), "the probe takes the same way"
    record_property("explored", f"{counts.total()} requests")
    print(counts)

"""Run the canary of example 05 behind a real Traefik, under continuous requests."""

from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from tests import gitrepo
from tests.cli.shell import run
from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import Stage
from tests.servers import traefik
from tests.servers.api_server import ApiServer
from tests.servers.gateways import create_gateway
from tests.servers.load_generator import Requests, background_loop, sending_requests
from tests.servers.network import Network

OLD, NEW = "registry.example.com/vllm:0.10.1", "registry.example.com/vllm:0.10.2"
HOST, MARK = "chat.example.com", {"x-chat-canary": "true"}


@dataclass
class CanaryUnderLoad:
    """A stage and the requests sent to it.

    It ticks with the stand-ins, to check invariants between passes.
    """

    stage: Stage
    requests: Requests
    pause: int = 30
    """The number of responses to wait for between two passes."""
    known: set[str] = field(default_factory=lambda: {OLD})
    """The images that the test has committed. No other image may answer."""
    violations: list[str] = field(default_factory=list)

    def tick(self) -> None:
        """Wait for more responses.

        Record any unknown image, and protected groups that run different images.
        """
        responses = self.requests.next(self.pause)
        unexpected = {image for _, image in responses} - self.known - {""}
        self.violations += [f"{image} answers, and nobody let it in" for image in unexpected]
        below = self.stage.protected()
        self.violations += [f"protected groups run {sorted(below)}"] if len(below) > 1 else []

    def let_in(self, old: str, new: str, merges: int | None = None) -> None:
        """Commit a new image tag, and merge this many of its gates (all by default)."""
        self.known.add(OLD.replace("0.10.1", new))
        self.stage.change(old, new)
        self.stage.until("Stable" if merges is None else "WaitingForGate", merges)

    def answering(self, count: int = 100) -> tuple[set[str], set[str]]:
        """Return the images that answer requests with the canary header, and those that answer the rest."""
        responses = self.requests.next(count)
        return {image for marked, image in responses if marked}, {
            image for marked, image in responses if not marked
        }


@contextmanager
def canary_under_load(server: ApiServer, folder: Path) -> Iterator[CanaryUnderLoad]:
    """Start the example as a manual deployment that already serves requests, then adopt it."""
    stage = stage_example(server, folder, "05-canary-by-requests", apply=True)
    stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
    stage.pace = 120  # draining takes minutes
    policy = yaml.safe_load(gitrepo.read(stage.team.source, "main", "specs/rollout.yaml"))
    del policy["spec"]["gateway"]["endpointPicker"]
    policy["spec"]["gateway"] |= {"implementation": "traefik", "backend": "Service"}
    stage.team.commit({"rollout.yaml": yaml.safe_dump(policy)})
    with ExitStack() as stack:
        # By default Traefik applies a route up to 2 s late. On the stage's clock, that outlasts a drain.
        throttle = "--providers.providersThrottleDuration=10ms"
        port = stack.enter_context(traefik.serve(folder, server, throttle))
        event_loop = stack.enter_context(background_loop())
        create_gateway(server, traefik.CONTROLLER, stage.namespace, "inference-gateway", port=port)
        stage.ran_before("chat.yaml", "route.yaml")
        service = {
            "metadata": {"name": "chat"},
            "spec": {"selector": {"modelserving.volcano.sh/name": "chat"}, "ports": [{"port": 8000}]},
        }
        created = server.ask("POST", f"/api/v1/namespaces/{stage.namespace}/services", service)
        assert created.status == 201, created.message
        stage.player.controller.startup_ticks = 1  # loading a model takes a tick
        network = stack.enter_context(closing(Network(server, stage.namespace, event_loop)))
        stage.players.append(network)
        for _ in range(3):
            for player in stage.players:
                player.tick()
        requests = Requests(f"http://127.0.0.1:{port}/v1/chat", HOST, MARK)
        requests.wait_until_served()
        stack.enter_context(sending_requests(requests, event_loop))
        canary = CanaryUnderLoad(stage, requests)
        stage.players.append(canary)
        stage.once()
        settings = folder / "settings.yaml"
        settings.write_text(yaml.safe_dump(stage.settings), encoding="utf-8")
        taken = run("adopt", "--take", "--config", settings)
        assert taken.code == 0, taken.out + taken.err
        yield canary

"""Time an abort until the live route has left the candidate, with real Flux or Argo CD at default intervals.

Run `tests/e2e/isolated python -m tests.bench.abort_sync flux` with the variables of CONTRIBUTING.md. The
service runs with its defaults, Kthena and the gateway are stand-ins, and no webhook is sent after the abort.
"""

import os
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from tests import gitrepo
from tests.cli.shell import start_process
from tests.cluster.support.stage import KthenaPlayers
from tests.cluster.sync_tools.environment import open_environment
from tests.programs import program
from tests.reconcile.support.specs import serving
from tests.servers.api_server import serve
from tests.servers.crds import GATEWAYS, KTHENA, ROUTES, install_crds
from tests.servers.gateways import CONTROLLER, GATEWAY, GatewayPlayer, create_gateway
from tests.servers.sync_tools import repeating, run_sync_tool

ROLLOUT = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ModelServing/chat
  strategy: Parallel
  renames: Accepted
  timeouts: {settle: 0s}
  steps:
  - {name: first, replicas: 1, traffic: {weight: 25}}  # stable keeps both of its replicas
  - {name: all, replicas: 100%, traffic: {weight: 100}}
  gateway: {parentRefs: [{name: edge}], hostnames: [chat.example.com], targetPort: 8000, backend: Service}
"""


def measure_abort(environment) -> float:
    pipeline, server = environment.pipeline, environment.objects.server
    pipeline.overrides["cluster"] = {
        "context": "test",
        "kubeconfig": str(pipeline.team.folder / "kubeconfig"),
    }

    def live_weights():
        routes = server.ask("GET", f"{GATEWAY}/namespaces/{environment.namespace}/httproutes").body["items"]
        backends = (backend for route in routes for backend in route["spec"]["rules"][-1]["backendRefs"])
        return [backend["weight"] for backend in backends if backend["weight"]]

    def advance_until(backends):
        deadline = time.monotonic() + 90
        while len(live_weights()) != backends:
            assert time.monotonic() < deadline, pipeline("status", "chat").out
            pipeline("once")
            environment.tool.resync()
            time.sleep(3)
            for gate in gitrepo.branches(pipeline.team.output):
                if gate != "main" and "-all-" not in gate:
                    gitrepo.merge(pipeline.team.output, "main", gate)

    pipeline.commit({"chat.yaml": serving(replicas=2), "rollout.yaml": ROLLOUT})
    pipeline("once")
    environment.apply(*environment.shipped())
    advance_until(1)
    pipeline.commit({"chat.yaml": serving(image="engine:2", replicas=2)})
    advance_until(2)
    with start_process("run", "--config", pipeline.settings()) as service:
        time.sleep(20)
        began = time.monotonic()
        with start_process("abort", "chat", "--config", pipeline.team.folder / "settings.yaml") as command:
            print(*command.communicate(), f"after {time.monotonic() - began:.1f} s", file=sys.stderr)
        while len(live_weights()) != 1:
            time.sleep(0.1)
        seconds = time.monotonic() - began
        service.terminate()
        print(service.communicate()[1], file=sys.stderr)
    return seconds


def main(name: str) -> None:
    os.environ["PATH"] += f"{os.pathsep}{Path(program('kustomize')).parent}"  # for Argo CD
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        server = stack.enter_context(serve(folder))
        install_crds(server, KTHENA, *ROUTES, *GATEWAYS)
        environment = stack.enter_context(
            open_environment(stack.enter_context(run_sync_tool(name, server, folder, real=True)), folder)
        )
        create_gateway(server, CONTROLLER, environment.namespace, "edge")
        for player in (KthenaPlayers(environment.pipeline), GatewayPlayer(server, environment.namespace)):
            stack.enter_context(repeating(player.tick, 1))
        print(f"{name}: the live route left the candidate {measure_abort(environment):.1f} s after `abort`")


if __name__ == "__main__":
    main(sys.argv[1])

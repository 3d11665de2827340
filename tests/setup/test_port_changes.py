"""A commit that changes the pods' port rolls out behind a route, without an edit of `init`'s policy."""

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from tests.reconcile.support.services import graph, service
from tests.reconcile.support.world import World
from tests.setup.specs import http_route
from tests.workloads.routes.pickers.specs import PICKER, PLUGINS, POOL, ROUTE, SERVING


def frontend(kind, **ports):
    value = yaml.safe_load(graph("vllm:1.5.0"))
    component = value["spec"]["components"][0]
    if not kind:
        del component["type"]
    (container,) = component["podTemplate"]["spec"]["containers"]
    container["args"] = ["-m", "dynamo.frontend"]
    declared = [{"name": name, "containerPort": number} for name, number in ports.items()]
    container |= {"ports": declared} if ports else {}
    return yaml.safe_dump(value)


def serving_with(**container):
    value = yaml.safe_load(SERVING)
    value["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["containers"][0] |= container
    return yaml.safe_dump(value)


def moving(*manifests):
    return manifests, [
        text.replace("Port: 8000", "Port: 8080").replace("r: 8000", "r: 8080") for text in manifests
    ]


PROXIED = (
    SERVING.replace("8000", "8200") + "          - {name: proxy, image: p, ports: [{containerPort: 8000}]}\n"
)
BY_SERVICE = service({"app": "chat"}, ports=[{"port": 8000, "targetPort": 8000}]), http_route("chat")
BY_POOL = POOL.replace(", {number: 8001}", ""), PICKER, PLUGINS
COMMITS = {
    "frontend": moving(frontend("frontend", http=8000, metrics=9090), http_route("chat-frontend")),
    "frontend-new-route": moving(frontend("frontend", http=8000, metrics=9090)),
    "default-frontend": ([frontend("frontend")], [frontend("frontend", http=8080)]),
    "frontend-with-metrics": ([frontend("frontend", metrics=9090)], [frontend("frontend", http=8080)]),
    "untyped-frontend": ([frontend("")], [frontend("", http=8080)]),
    "service": moving(SERVING, *BY_SERVICE),
    "service-to-proxy": moving(PROXIED, *BY_SERVICE),
    "service-route-to-proxy": moving(PROXIED, BY_SERVICE[0]),
    "service-route-two-ports": moving(
        serving_with(ports=[{"containerPort": 8000}, {"containerPort": 5557}]), BY_SERVICE[0]
    ),
    "service-route-no-port": [
        [
            serving_with(ports=[], args=[f"--port={port}"]),
            service({"app": "chat"}, ports=[{"port": 80, "targetPort": port}]),
        ]
        for port in (8000, 8080)
    ],
    "pool": moving(SERVING, *BY_POOL, ROUTE),
    "pool-to-proxy": moving(PROXIED, *BY_POOL, ROUTE),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", COMMITS)
def test_each_revision_is_reached_on_its_own_port(user, tmp_path_factory, name):
    before, after = ({"specs/all.yaml": "---\n".join(texts)} for texts in COMMITS[name])
    user.write(before)
    gateway = ("--gateway", "gateways/edge", "--gateway-implementation", "istio")
    options = ("--kthena", "v1.0") if name.startswith("service-route") else gateway
    files = user.init(*options)["files"]
    world = World(tmp_path_factory.mktemp("world"))
    if name.startswith("service-route"):  # on v1.1, it would be updated in place, without a route
        world.configure(kthena=Kthena.V1_0)
    world.commit(before | files)
    world.poll()
    while world.gates():
        world.merge()
        world.settle()

    world.commit(after)
    (report,) = world.poll().workloads
    ports = {report.state.stable: 8000, report.state.offered: 8080}
    for _ in range(30):
        assert {(pool.revision, pool.port) for pool in report.state.routed.pools} <= ports.items()
        if report.state.offered is None:
            break
        if world.gates():
            world.merge()
        world.later(hours=1)
        (report,) = world.poll().workloads
    assert ports[report.state.stable] == 8080

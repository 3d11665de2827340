import subprocess
from ipaddress import ip_network
from pathlib import Path

import pytest

from tests.e2e.cluster import running
from tests.node.cluster import serve_node
from tests.programs import program
from tests.servers.kthena import MERGE
from tests.servers.ports import NODE_ADDRESS
from tests.upstream.kube_proxy import proxy_flags


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    with serve_node(tmp_path_factory.mktemp("node")) as started:
        yield started


@pytest.fixture(scope="module")
def node_with_services(node, tmp_path_factory):
    folder = tmp_path_factory.mktemp("kube-proxy")
    # The node itself forwards this Service, which has no endpoints.
    label = {"metadata": {"labels": {"service.kubernetes.io/service-proxy-name": "node"}}}
    node.server.ask("PATCH", "/api/v1/namespaces/default/services/kubernetes", label, MERGE)
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="utf-8")
    # Without a route, a connection to a cluster IP fails before kube-proxy's rules see it.
    route = [str(ip_network(f"{NODE_ADDRESS}/24", strict=False)), "dev", "lo", "src", NODE_ADDRESS]
    subprocess.run(["ip", "route", "replace", *route], check=True)
    with running([program("kube-proxy"), *proxy_flags(node.kubeconfig)], folder / "kube-proxy.log"):
        yield node
    subprocess.run(["nft", "delete table ip kube-proxy"], check=True)

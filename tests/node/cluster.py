"""Start a one-node Kubernetes: the control plane, containerd and the kubelet.

Pods have a network of their own, but no DNS, and Services only with `node_with_services`. They reach the
tests' servers, which listen on loopback, at `NODE_ADDRESS`. That is also the address of the Service
`kubernetes`.
"""

import json
import os
import subprocess
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
import trustme

from tests.e2e.cluster import NODE, PodTunnel, list_objects, running
from tests.node.faults import SETTINGS
from tests.node.install import CACHE
from tests.node.registry import Registry, serve_registry
from tests.programs import program
from tests.servers.api_server import ApiServer, serve, wait_until
from tests.servers.ports import NODE_ADDRESS

_SOCKET = "/run/containerd/containerd.sock"
_CONTAINERD = """\
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.test/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{ bin_dir = "{plugins}", conf_dir = "{folder}" }}
"""
_POD_NETWORK = {
    "cniVersion": "0.4.0",
    "name": "pods",
    "type": "ptp",
    "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]},
}
_TO_LOOPBACK = """\
table ip node {{
  chain prerouting {{
    type nat hook prerouting priority dstnat
    ip daddr {address} tcp dport 443 dnat to 127.0.0.1:{port}
    ip daddr {address} dnat to 127.0.0.1
  }}
}}
"""
_KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "containerRuntimeEndpoint": f"unix://{_SOCKET}",
    "address": "127.0.0.1",
    "clusterDNS": [NODE_ADDRESS],
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "protectKernelDefaults": True,
    "oomScoreAdj": 0,
    "failSwapOn": False,
    "makeIPTablesUtilChains": False,
    "volumePluginDir": "/var/lib/kubelet/volume-plugins",
    # The host's disk and memory are not this kubelet's to manage.
    "evictionHard": {"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%"},
    "imageGCHighThresholdPercent": 100,
    # Many pods start at once, and a full volume should be noticed in seconds.
    "registryPullQPS": 0,
    "volumeStatsAggPeriod": "5s",
}


@dataclass(frozen=True)
class Node:
    server: ApiServer
    registry: Registry
    kubeconfig: Path
    users: trustme.CA
    """Issues client certificates."""

    def create(self, path, value):
        answer = self.server.ask("POST", path, value)
        assert answer.status == 201, answer.message

    def create_namespace(self, name):
        path = f"/api/v1/namespaces/{name}"
        self.create("/api/v1/namespaces", {"metadata": {"name": name}})
        self.create(f"{path}/secrets", {"metadata": {"name": SETTINGS}, "stringData": {"present": "1"}})
        self.create(f"{path}/configmaps", {"metadata": {"name": SETTINGS}, "data": {"present": "1"}})
        wait_until(lambda: list_objects(self.server, f"{path}/serviceaccounts"))

    def kubectl(self, *arguments):
        command = [program("kubectl"), f"--kubeconfig={self.kubeconfig}", "--context=test", "--cache-dir="]
        done = subprocess.run([*command, *arguments], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


@contextmanager
def serve_node(folder):
    """Run the node, with its logs in `folder`. Its containers end with the namespaces."""
    if os.environ.get("GITOPS_ROLLOUT_NODE") != "isolated":
        pytest.fail(
            "a kubelet would change this machine: run pytest under tests/node/isolated", pytrace=False
        )
    with ExitStack() as stack:
        flags = [f"--service-cluster-ip-range={NODE_ADDRESS}/24", f"--advertise-address={NODE_ADDRESS}"]
        users = trustme.CA()
        users.cert_pem.write_to_path(folder / "users.pem")
        flags.append(f"--client-ca-file={folder / 'users.pem'}")
        server = stack.enter_context(serve(folder, *flags, "--disable-admission-plugins="))
        server.pods.RequestHandlerClass = PodTunnel
        node = Node(server, stack.enter_context(serve_registry(folder)), folder / "kubeconfig", users)
        node.kubeconfig.write_text(json.dumps({**server.kubeconfig(), "current-context": "test"}), "utf-8")
        _route_to_loopback(server)
        controllers = "deployment", "replicaset", "serviceaccount", "root-ca-cert-publisher", "nodelifecycle"
        stack.enter_context(server.collecting(folder, *controllers, "namespace", "endpointslice"))
        for name, command in (
            ("containerd", _containerd(folder, node.registry)),
            ("kubelet", _kubelet(folder, node.kubeconfig)),
            ("scheduler", _scheduler(node.kubeconfig)),
        ):
            stack.enter_context(running(command, folder / f"{name}.log"))
        wait_until(lambda: any("taints" not in it["spec"] for it in list_objects(server, "/api/v1/nodes")))
        yield node


def _route_to_loopback(server):
    subprocess.run(["ip", "address", "add", f"{NODE_ADDRESS}/32", "dev", "lo"], check=True)
    Path("/proc/sys/net/ipv4/conf/all/route_localnet").write_text("1", encoding="utf-8")
    rules = _TO_LOOPBACK.format(address=NODE_ADDRESS, port=server.port)
    subprocess.run(["nft", "--file", "-"], input=rules, text=True, check=True)


def _containerd(folder, registry):
    networks, config = folder / "cni", folder / "containerd.toml"
    networks.mkdir()
    (networks / "pods.conf").write_text(json.dumps(_POD_NETWORK), encoding="utf-8")
    plugins = CACHE / "containernetworking-plugins/usr/lib/cni"
    config.write_text(_CONTAINERD.format(plugins=plugins, folder=networks), encoding="utf-8")
    path = f"PATH={CACHE}/containerd/usr/bin:{CACHE}/runc/usr/sbin:/usr/sbin:/usr/bin"
    return ["env", "-i", path, f"SSL_CERT_FILE={registry.authority}", "containerd", f"--config={config}"]


def _kubelet(folder, kubeconfig):
    config = folder / "kubelet.json"
    config.write_text(json.dumps(_KUBELET), encoding="utf-8")
    flags = [f"--hostname-override={NODE}", f"--node-ip={NODE_ADDRESS}"]
    return [program("kubelet"), f"--config={config}", f"--kubeconfig={kubeconfig}", *flags]


def _scheduler(kubeconfig):
    return [
        program("kube-scheduler"),
        f"--kubeconfig={kubeconfig}",
        "--secure-port=0",
        "--leader-elect=false",
    ]

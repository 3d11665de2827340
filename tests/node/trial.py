"""The trial as a user runs it: with a client certificate, as on kind, and without a route to any pod."""

import base64
import os
import re
import signal
import subprocess
import tarfile
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
import requests

from tests.e2e.cluster import list_objects
from tests.node.cluster import Node
from tests.node.install import BASE_LAYER
from tests.programs import program
from tests.servers.ports import reserve_port
from tests.trial.support import start_trial

pytestmark = pytest.mark.timeout(1800)

IMAGES = ("--python-image=registry.test/python:1", "--prometheus-image=registry.test/prometheus:1")
LAPTOP_GROUP = 4242
_NO_ROUTE = f"""\
table ip laptop {{
  chain output {{
    type filter hook output priority raw
    meta skgid {LAPTOP_GROUP} ip daddr != 127.0.0.0/8 counter drop
  }}
}}
"""


def nft(*arguments, rules=None):
    return subprocess.run(["nft", *arguments], input=rules, text=True, check=True, capture_output=True).stdout


@pytest.fixture(scope="module")
def cluster_with_services(node_with_services, tmp_path_factory):
    """Add the trial's images, and a firewall that leaves the laptop only the API server."""
    node = node_with_services
    folder = tmp_path_factory.mktemp("trial")
    with tarfile.open(folder / "prometheus.tar", "w") as archive:
        archive.add(program("upstream-prometheus"), "prometheus")
    base = node.registry.add(BASE_LAYER)
    node.registry.push("python", {"Env": ["PATH=/usr/local/bin:/usr/bin"]}, base)
    node.registry.push(
        "prometheus", {"Entrypoint": ["/prometheus"]}, node.registry.add(folder / "prometheus.tar")
    )
    nft("--file", "-", rules=_NO_ROUTE)
    yield node
    nft("delete table ip laptop")


@dataclass
class Laptop:
    node: Node
    folder: Path

    @contextmanager
    def trial(self, *arguments):
        """Run the trial, and then check that it has left nothing behind."""
        kubeconfig = self.node.server.kubeconfig()
        certificate = self.node.users.issue_cert(
            "admin", common_name="admin", organization_name="system:masters"
        )
        pems = {"certificate": certificate.cert_chain_pems[0], "key": certificate.private_key_pem}
        user = {f"client-{name}-data": base64.b64encode(pem.bytes()).decode() for name, pem in pems.items()}
        kubeconfig["users"][0]["user"] = user
        before = self._cluster_objects()
        with start_trial(
            self.folder, kubeconfig, "--context=test", *arguments, group=LAPTOP_GROUP
        ) as process:
            yield process
        assert self._cluster_objects() == before
        assert "packets 0 " in nft("list table ip laptop")

    def _cluster_objects(self):
        kinds = "namespaces,customresourcedefinitions,clusterroles,clusterrolebindings"
        namespaced = "deployments,services,configmaps,roles,serviceaccounts"
        return self.node.kubectl("get", f"{kinds},{namespaced}", "--all-namespaces", "--output=name")


@pytest.fixture
def laptop(cluster_with_services, tmp_path):
    return Laptop(cluster_with_services, tmp_path)


def read_until(process, words):
    """Return the output up to a line with these words, or to its end, and show it."""
    output = ""
    for line in process.stdout:
        print(line, end="")
        output += line
        if words and words in line:
            break
    return output


def test_a_good_revision_is_promoted_and_two_bad_ones_are_stopped(laptop):
    with reserve_port() as port, laptop.trial(*IMAGES, f"--port={port}") as process:
        output = read_until(process, "3. Commit v3")
        assert "chat" in requests.get(f"http://127.0.0.1:{port}/", timeout=30).text
        output += read_until(process, "")
        assert process.wait() == 0
    good, blank, slow = re.split(r"^\d\. Commit ", output.partition("In all")[0], flags=re.MULTILINE)[1:]
    assert "v2 was promoted" in good
    assert re.search("check probe failed: .*empty answers", blank)
    assert re.search(r"received \d+ answers from v2 \([^)]*\), 0 wrong, 0 failed", blank)
    assert re.search("rolled back: failed check (ttft|itl)", slow)
    answers = {version: int(count) for count, version in re.findall(r"(\d+) answers from (v\d)", slow)}
    assert answers.keys() == {"v2", "v4"}
    assert 100 < answers["v4"] < answers["v2"]
    assert re.search("In all, .* 0 wrong, 0 failed", output)


def test_ctrl_c_during_a_rollout_removes_everything(laptop):
    with laptop.trial(*IMAGES) as process:
        read_until(process, "2. Commit v2")
        read_until(process, "probe")
        pods = [pod["metadata"] for pod in list_objects(laptop.node.server, "/api/v1/pods")]
        assert sum(pod["namespace"].startswith("gitops-rollout-trial-") for pod in pods) == 5
        os.killpg(process.pid, signal.SIGINT)
        read_until(process, "Removing")
        os.killpg(process.pid, signal.SIGINT)
        assert "Traceback" not in read_until(process, "")
        assert process.wait() == 130


@pytest.mark.parametrize("name", ["python", "prometheus"])
def test_an_image_that_cannot_be_pulled_is_named_with_its_variable(laptop, name):
    with laptop.trial(*IMAGES, f"--{name}-image=registry.test/missing:1") as process:
        output = read_until(process, "")
        assert process.wait() == 1
    assert "cannot pull registry.test/missing:1" in output
    assert f"make trial CONTEXT=test {name.upper()}_IMAGE=" in output

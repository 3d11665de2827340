"""Everyday commits to llama.cpp on a node with one GPU, under the settings and the policy that `init` writes.

The engine, its weights, the kubelet, kube-proxy and the clock are real. The GPU is only a number in the
node's status, and the policy's waits are shortened.
"""

import json
import sys
import tarfile
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path

import pytest
import requests
import yaml

from tests import gitrepo
from tests.cli.shell import run
from tests.e2e.cluster import NODE, running
from tests.e2e.stack import report
from tests.node.cluster import Node
from tests.node.install import BASE_LAYER, MODEL
from tests.node.watch import watching
from tests.programs import program
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import service
from tests.servers.kthena import MERGE

pytestmark = pytest.mark.timeout(3600)


def manifest(image, alias="small", flags=(), replicas=1):
    arguments = f"--model /models/{alias}.gguf --alias {alias} --host 0.0.0.0 --port 8000 --ctx-size 256"
    probe = {"httpGet": {"path": "/health", "port": 8000}, "periodSeconds": 2}
    fields = {
        "command": ["llama-server"],
        "args": [*arguments.split(), "--threads", "1", *flags],
        "readinessProbe": probe,
    }
    return dump(deployment(f"registry.test/{image}-llama-server:1", replicas=replicas, **fields))


def describe_pod(pod):
    container = pod["spec"]["containers"][0]
    return container["image"], container["args"]


def push_engine(registry, folder):
    prefix = Path(program("llama-server")).resolve().parents[1]
    with tarfile.open(folder / "llama.tar", "w") as archive:
        archive.add(prefix)
        for name in ("small", "other"):
            archive.add(MODEL, f"models/{name}.gguf")
    layers = registry.add(BASE_LAYER), registry.add(folder / "llama.tar")
    for image in "abc":
        config = {"Env": [f"PATH={prefix}/bin", f"BUILD={image}"]}
        registry.push(f"{image}-llama-server", config, *layers)


@dataclass
class Owner:
    node: Node
    source: Path
    output: Path
    pod_changes: list
    merged: list = field(default_factory=list)
    """The text of each merged gate."""
    uids: set = field(default_factory=set)

    def get(self, api, plural):
        return self.node.server.ask("GET", f"{api}/namespaces/serving/{plural}").body["items"]

    def commit(self, content, path="specs/chat.yaml"):
        gitrepo.commit_files(self.source, "main", {path: content})

    @property
    def started(self):
        """The manifest's image and last argument of every pod so far."""
        pods = {change["object"]["metadata"]["uid"]: change["object"] for change in self.pod_changes}
        containers = (pod["spec"]["containers"][0] for pod in pods.values())
        return [(container["image"].partition("/")[2][0], container["args"][-1]) for container in containers]

    def answering_model(self):
        front = self.front
        url = f"http://{front['spec']['clusterIP']}:{front['spec']['ports'][0]['port']}/v1/chat/completions"
        question = {"role": "user", "content": "What is the capital of France?"}
        with suppress(requests.RequestException, KeyError):
            body = {"messages": [question], "max_tokens": 10, "temperature": 0}
            answer = requests.post(url, json=body, timeout=(2, 30)).json()
            assert "Paris" in answer["choices"][0]["message"]["content"]
            return answer["model"]
        return None

    def wait_for(self, title, holds):
        """Merge each gate, and check that the one Deployment stays."""
        began = time.monotonic()
        while not holds():
            assert time.monotonic() - began < 900, title
            self.uids |= {value["metadata"]["uid"] for value in self.get("/apis/apps/v1", "deployments")}
            assert len(self.uids) == 1
            for branch, commit in gitrepo.branches(self.output).items():
                text = " ".join(gitrepo.git(self.output, "log", "-1", "--format=%B", commit).split())
                is_open = "/gate/" in branch and text not in self.merged
                if is_open and not gitrepo.conflicts(self.output, "main", branch):
                    gitrepo.merge(self.output, "main", branch)
                    self.merged.append(text)
            time.sleep(2)
        report(f"{title}: {time.monotonic() - began:.0f} s, {len(self.merged)} merges so far")

    def roll_out(self, title, content, model="small"):
        def has_started():
            pods = self.get("/api/v1", "pods")
            return [*map(describe_pod, pods)] == [describe_pod(yaml.safe_load(content)["spec"]["template"])]

        self.commit(content)
        self.wait_for(f"{title} starts", has_started)
        self.wait_for(f"{title} serves", lambda: self.is_selected() and self.answering_model() == model)
        self.wait_for(f"{title} is stable", lambda: self.selector == {"app": "chat"})

    @property
    def selector(self):
        return self.front["spec"]["selector"]

    @property
    def front(self):
        return self.node.server.ask("GET", "/api/v1/namespaces/serving/services/chat").body

    def is_selected(self):
        pods = self.get("/api/v1", "pods")
        return all(self.selector.items() <= pod["metadata"]["labels"].items() for pod in pods)

    def has_crashed(self):
        return '"exitCode": 1' in json.dumps(self.get("/api/v1", "pods"))


@pytest.fixture
def owner(node_with_services, tmp_path):
    """Start the engine with kubectl, and hand it over to the running service."""
    node = node_with_services
    push_engine(node.registry, tmp_path)
    gpus = {"status": {"capacity": {"nvidia.com/gpu": "1"}}}
    node.server.ask("PATCH", f"/api/v1/nodes/{NODE}/status", gpus, MERGE)
    for name in ("serving", "gitops-rollout"):
        node.server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
    with ExitStack() as stack:
        stack.callback((tmp_path / "llama.tar").unlink)
        stack.callback(node.kubectl, "delete", "namespace", "serving")
        changes = stack.enter_context(watching(node.server, "serving", "pods"))
        owner = Owner(node, *(gitrepo.make_bare(tmp_path / name) for name in ("source", "output")), changes)
        gitrepo.commit_files(owner.output, "main", {"README.md": "The output."})
        for name, content in {"chat.yaml": manifest("a"), "service.yaml": service({"app": "chat"})}.items():
            owner.commit(content, f"specs/{name}")
            (tmp_path / name).write_text(content, encoding="utf-8")
            node.kubectl("apply", f"--filename={tmp_path / name}")
        owner.wait_for("the first pod serves", owner.answering_model)
        settings = f"--config={tmp_path / 'gitops-rollout.yaml'}"
        options = f"--context=test --kubeconfig={node.kubeconfig} --apply --policy --accept-downtime -o json"
        proposed = run("init", owner.source, owner.output, settings, *options.split())
        assert proposed.code == 0, proposed.err
        (policy,) = proposed.json["proposal"]["files"].values()
        report(policy)
        owner.commit(
            policy.replace("soak: Auto", "soak: 10m").replace(
                "soak: 10m", "soak: 10s\n  timeouts: {drain: 10s, settle: 3s}"
            ),
            "specs/policy.yaml",
        )
        with (tmp_path / "gitops-rollout.yaml").open("a", encoding="utf-8") as file:
            file.write(f"\ncache: {tmp_path / 'cache'}\n")
        adopted = run("adopt", "--take", settings)
        assert adopted.code == 0, adopted.out + adopted.err
        command = [sys.executable, "-m", "gitops_rollout", "run", settings]
        stack.enter_context(running(command, tmp_path / "service.log"))
        yield owner


def test_deployment_keeps_its_name_and_loads_each_wanted_revision_once(owner):
    owner.roll_out("a new image", manifest("b"))

    owner.commit(manifest("b", flags=["--no-webgui"]))
    owner.wait_for("a wrong flag crashes", owner.has_crashed)
    owner.roll_out("its fix", manifest("b", flags=["--no-webui"]))

    owner.roll_out("a model swap", manifest("b", "other"), "other")

    owner.commit(manifest("b", "other", replicas=0))
    owner.wait_for("it is parked", lambda: not owner.get("/api/v1", "pods"))
    owner.roll_out("waking with a new image", manifest("c", "other"), "other")

    owner.commit(None, "specs/policy.yaml")
    owner.wait_for("it has opted out", lambda: not owner.get("/apis/apps/v1", "controllerrevisions"))

    assert owner.answering_model() == "other"
    assert "other.gguf" in owner.node.kubectl("logs", "deploy/chat", "--namespace=serving")
    report(f"started: {owner.started}")
    assert len(owner.merged) == 5
    assert owner.started[:3] == [("a", "1"), ("b", "1"), ("b", "--no-webgui")]
    # Stable starts again if the second crash comes before the fix's merge.
    assert owner.started[3:-3] in ([], [("b", "1")])
    assert owner.started[-3:] == [("b", "--no-webui"), ("b", "1"), ("c", "1")]

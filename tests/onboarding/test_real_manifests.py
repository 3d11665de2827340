"""Count the commands from a repository of real manifests to an open canary gate with a latency check.

Every `gitops-rollout` and `git` command counts. The only hand-written line is the new image, which is pushed
together with the commit of `init`. A graph takes one more command, to approve its new route. The manifests
are the three of each kind whose paths had the lowest SHA-256, among those that no other test named.
"""

import time
from contextlib import ExitStack

import pytest

from tests import gitrepo
from tests.cli.shell import start_process
from tests.onboarding.desk import Desk
from tests.shared import shared

MANIFESTS = (
    "kthena/docs/kthena/docs/assets/examples/model-serving/gpu-kvcache-aware-sglang.yaml",
    "kthena/examples/model-serving/sglang-pd-disaggregation.yaml",
    "kthena/docs/kthena/docs/assets/examples/model-serving/vllm-pd-multinode.yaml",
    "dynamo/dgd/recipes__qwen3-32b__vllm__cloud-providers__deploy-aws-p5.48xlarge.yaml",
    "dynamo/dgd/recipes__qwen3-vl-32b-fp8__vllm__agg__deploy.yaml",
    "dynamo/dgd/recipes__llama-3-70b__vllm__agg__deploy.yaml",
)
FILE = "models/model.yaml"


def is_graph(manifest):
    return manifest.startswith("dynamo")


def initialize(desk, manifest):
    desk.has({FILE: shared("data", manifest).read_text(encoding="utf-8")})
    proposal = desk.init("--commit", *(["--gateway", "gateways/edge"] if is_graph(manifest) else []))
    assert proposal["refused"] == []
    (workload,) = proposal["workloads"]
    assert workload["canary"]
    return workload


def assert_canary_gate(desk, workload):
    if "attach" in desk.gates():  # Without a cluster, a person must approve the new route.
        desk("gate", "approve", workload["name"], "--step", "attach")
    assert "ttft" in desk.gates()[workload["steps"][0]["name"]]


@pytest.mark.parametrize("manifest", MANIFESTS, ids=lambda manifest: manifest.rpartition("/")[2])
def test_with_single_passes(desk, manifest):
    workload = initialize(desk, manifest)
    desk("once")
    desk.change_image(FILE)
    desk.push_changes()
    desk("once")
    assert_canary_gate(desk, workload)
    assert len(desk.commands) == 5 + is_graph(manifest)


def wait_for(condition):
    deadline = time.monotonic() + 240
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.5)


@pytest.mark.slow
@pytest.mark.usefixtures("desk")
def test_with_the_service(tmp_path, monkeypatch):
    """All six run side by side, because each waits for its service's next poll."""
    started = []
    with ExitStack() as stack:
        for number, manifest in enumerate(MANIFESTS):
            desk = Desk(tmp_path / str(number))
            monkeypatch.chdir(desk.checkout)
            started.append((desk, manifest, initialize(desk, manifest)))
            desk.commands.append("run")
            stack.callback(stack.enter_context(start_process("run")).terminate)
            wait_for(lambda desk=desk: "rollouts" in gitrepo.branches(desk.origin))
            desk.change_image(FILE)
            desk.push_changes()
        for desk, manifest, workload in started:
            monkeypatch.chdir(desk.checkout)
            wait_for(desk.gates)
            assert_canary_gate(desk, workload)
            assert len(desk.commands) == 4 + is_graph(manifest)

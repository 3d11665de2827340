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
from tests.drawn import LONG
from tests.setup.user import User
from tests.shared import shared

pytestmark = pytest.mark.slow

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


def initialize(user, manifest, options):
    user.has({FILE: shared("data", manifest).read_text(encoding="utf-8")})
    proposal = user.init(
        "--commit", *options, *(["--gateway", "gateways/edge"] if is_graph(manifest) else [])
    )
    assert proposal["refused"] == []
    (workload,) = proposal["workloads"]
    assert workload["canary"]
    return workload


def assert_canary_gate(user, workload):
    if "attach" in user.gates():  # Without a cluster, a person must approve the new route.
        user("gate", "approve", workload["name"], "--step", "attach")
    assert "ttft" in user.gates()[workload["steps"][0]["name"]]


@pytest.mark.parametrize("manifest", MANIFESTS, ids=lambda manifest: manifest.rpartition("/")[2])
def test_with_single_passes(user, with_metrics, manifest):
    workload = initialize(user, manifest, with_metrics)
    user("once")
    user.change_image(FILE)
    user.push_changes()
    user("once")
    assert_canary_gate(user, workload)
    assert len(user.commands) == 5 + is_graph(manifest)


def wait_for(condition):
    deadline = time.monotonic() + 240
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.5)


@pytest.mark.usefixtures("user")
def test_with_the_service(tmp_path, monkeypatch, with_metrics):
    """They run side by side, because each waits for its service's next poll."""
    started = []
    with ExitStack() as stack:
        for number, manifest in enumerate(MANIFESTS if LONG else (MANIFESTS[0], MANIFESTS[-1])):
            user = User(tmp_path / str(number))
            monkeypatch.chdir(user.checkout)
            started.append((user, manifest, initialize(user, manifest, with_metrics)))
            user.commands.append("run")
            stack.callback(stack.enter_context(start_process("run")).terminate)
            wait_for(lambda user=user: "rollouts" in gitrepo.branches(user.origin))
            user.change_image(FILE)
            user.push_changes()
        for user, manifest, workload in started:
            monkeypatch.chdir(user.checkout)
            wait_for(user.gates)
            assert_canary_gate(user, workload)
            assert len(user.commands) == 4 + is_graph(manifest)

"""Run `init` on upstream's model servers: each gets a probed canary that finishes, or a specific reason."""

import json

import pytest
import yaml

from gitops_rollout.setup.init import proposing
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from tests.cli.shell import run
from tests.shared import shared

SERVERS = shared("data", "servers")
CANARIES = {
    "extension-vllm": 1,
    "kubernetes-vllm-hpa": 1,
    "llm-d-precise-cache": 1,
    "llm-d-sglang-standalone": 1,
    "llm-d-trtllm": 1,
    "llm-d-vllm-keda": 1,
    "llm-d-xpu": 1,
    "sglang-service": 1,
    "stack-basic": 1,
    "stack-two-models": 2,
    "vllm-docs-nvidia": 1,
}
AUTOSCALED = ("kubernetes-vllm-hpa", "llm-d-vllm-keda")
REASONS = {
    "disaggregatedset-sample": ["DisaggregatedSet"],
    "llm-d-pd-disaggregatedset": ["DisaggregatedSet"],
    "llm-d-pd-vllm": ["prefill and decode"] * 2,
    "llm-d-wide-ep-lws": ["LeaderWorkerSet"] * 2,
    "lws-llamacpp": ["LeaderWorkerSet"],
    "lws-trtllm": ["LeaderWorkerSet"],
    "lws-vllm": ["LeaderWorkerSet"],
    "lws-volume-claims": ["LeaderWorkerSet"],
    "stack-pd": ["prefill and decode"] * 2,
}


def load(user, name):
    """Return the objects. Like Helm, PyYAML accepts the label that one chart's output repeats."""
    texts = (file.read_text(encoding="utf-8") for file in sorted((SERVERS / name).glob("*.yaml")))
    objects = [value for text in texts for value in yaml.load_all(text, yaml.CSafeLoader) if value]
    user.has({"specs/all.yaml": dump(objects)})
    return objects


def dump(objects):
    return "---\n".join(f"{json.dumps(value)}\n" for value in objects)


def test_every_setup_has_an_expectation():
    assert {folder.name for folder in SERVERS.iterdir() if folder.is_dir()} == {*CANARIES, *REASONS, "crds"}


@pytest.mark.slow
@pytest.mark.parametrize("name", [*REASONS, *AUTOSCALED])
def test_server_without_a_canary_gets_its_reason(user, name):
    load(user, name)
    proposal = user.init("--dry-run")
    assert proposal["files"] == {}
    for server, words in zip(proposal["leftOut"], REASONS.get(name, ["--context"]), strict=True):
        assert words in server["reason"]


def assert_valid_and_finishing(user, objects, proposal):
    assert (proposal["leftOut"], proposal["refused"]) == ([], [])
    warnings = user("validate", "specs", "-o", "json").json["warnings"]
    messages = [warning["message"] for warning in warnings if warning["file"].endswith("-rollout.yaml")]
    # No policy can mend that limit of the engine.
    assert [message for message in messages if "TensorRT-LLM counts only malformed" not in message] == []
    for workload in proposal["workloads"]:
        user.write({"before.yaml": dump(objects)})
        named = (value for value in objects if value["metadata"]["name"] == workload["name"])
        server = next(value for value in named if value["kind"] == "Deployment")
        server["spec"]["template"]["spec"]["containers"][0]["image"] += "-next"
        user.write({"after.yaml": dump(objects)})
        own = [f"--policy={file}" for file in proposal["files"] if f"/{workload['name']}-" in file]
        result = run("simulate", "before.yaml", "after.yaml", *own)
        assert (result.code, " is stable" in result.out) == (0, True), result.err + result.out


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(CANARIES.keys() - {*AUTOSCALED}))
def test_canary_without_a_cluster(user, name):
    objects = load(user, name)
    proposal = user.init()
    assert [workload["canary"] for workload in proposal["workloads"]] == [True] * CANARIES[name]
    assert_valid_and_finishing(user, objects, proposal)


@pytest.mark.slow
@pytest.mark.parametrize("name", CANARIES)
def test_probed_canary_with_a_cluster(user, monkeypatch, name):
    monkeypatch.setattr(proposing, "read_cluster", lambda _: ClusterFacts())
    objects = load(user, name)
    prometheus = "http://prometheus.monitoring.svc:9090"  # `init` does not call it from outside the cluster
    proposal = user.init("--context", "test", "--prometheus", prometheus, "--approve-once")
    assert len(proposal["workloads"]) == CANARIES[name]
    for workload in proposal["workloads"]:
        checks = user.policy(workload)["checks"]
        assert "probe" in [check if isinstance(check, str) else check["preset"] for check in checks]
        is_bypassed = any("before the probe" in note for note in workload["notes"])
        assert is_bypassed == name.startswith(("stack", "llm-d-sglang-standalone"))
    assert_valid_and_finishing(user, objects, proposal)

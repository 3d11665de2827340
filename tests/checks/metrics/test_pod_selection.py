"""Test which pods the queries in a gate select, starting from the YAML of a workload and its policy."""

import re

import pytest
import yaml

from gitops_rollout.planner.state.metric_subjects import why_unusable
from gitops_rollout.workloads.registry import kind_of, list_exporters
from tests import gitrepo
from tests.bench.checks import parse_check
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World

CHECKS = "checks: [errors, truncated, {name: old, query: 'up{stable}', min: 1}]"


def graph(image="vllm:1.4.0"):
    return """
apiVersion: nvidia.com/v1beta1
kind: DynamoGraphDeployment
metadata: {name: chat, namespace: serving, annotations: {gitops-rollout.io/policy: steps}}
spec:
  components:
""" + "".join(
        f"  - {{name: {role.title()}, type: {role}, replicas: 2,"
        f" podTemplate: {{spec: {{containers: [{{name: main, image: '{own}'}}]}}}}}}\n"
        for role, own in (("frontend", "runtime:1.4.0"), ("prefill", image), ("decode", image))
    )


def begin_rollout(folder, old, new, terms):
    """Merge the first gate; return the text of the next one, and the rollout's state."""
    world = World(folder)
    for spec in (old, new):
        world.commit({"specs/steps.yaml": policy(spec=terms), "specs/chat.yaml": spec})
        world.settle()
    assert "- errors: share of failed" in gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate())
    world.merge()
    (report,) = world.settle().workloads
    return gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate()), report.state


def query(message, check):
    return re.search(rf": {check}: .*\n  `(.*)`", message)[1]


def selects(text, pod, **labels):
    series = {"pod": pod, **{f"gitops_rollout_io_{name}": value for name, value in labels.items()}}
    matchers = re.findall(r'(pod|gitops_rollout_io_\w+)=~?"([^"]*)"', text)
    return all(re.fullmatch(pattern, series.get(label, "")) for label, pattern in matchers)


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["", "strategy: Parallel, renames: Accepted,"])
def test_queries_separate_the_candidate_from_stable_and_similar_names(tmp_path, strategy):
    specs = (serving(image=f"vllm:{number}", policy="steps") for number in (1, 2))
    message, state = begin_rollout(tmp_path, *specs, f"{{steps: [1, 100%], {strategy} {CHECKS}}}")
    name = state.graph(state.candidate).name if strategy else "chat"
    ours = [f"{name}-3-decode-0-0", *([] if strategy else [""])]
    twins = [f"{twin}-3-decode-0-0" for twin in ("paid", f"{name}-2", f"{name}-paid", f"x-{name}")]
    errors, old = query(message, "errors"), query(message, "old")
    assert [pod for pod in ours + twins if selects(errors, pod, revision=state.candidate)] == ours
    assert not selects(errors, "chat-0-decode-0-0")
    assert selects(errors, ours[0]) == bool(strategy)  # without the labels
    assert selects(old, "chat-0-decode-0-0")
    assert not selects(old, ours[0], revision=state.candidate)
    assert not any(selects(old, pod) for pod in ["", *twins])


@pytest.mark.slow
def test_complete_shows_the_frontends_of_a_graph_whose_workers_alone_changed(tmp_path):
    message, _ = begin_rollout(tmp_path, graph(), graph("vllm:1.4.1"), f"{{{CHECKS}}}")
    errors, truncated = query(message, "errors"), query(message, "truncated")
    assert "Rollout-Step: complete" in message
    assert "dynamo_frontend_requests_total" in errors
    assert selects(errors, "chat-frontend-7d9f55c4b-x2x4z")
    assert ("vllm:" in truncated, "decode" in truncated, "prefill" in truncated) == (True, True, False)


@pytest.mark.parametrize(
    ("name", "pod", "components"),
    [
        ("chat", "chat-decode-0a1e2c3d-7d9f55c4b-x2x4z", ["Decode"]),
        ("chat", "chat-decode-0-1", ["Decode"]),
        ("chat", "chat-0-frontend-x2x4z", ["Frontend"]),
        ("chat", "chat-0-decode-1-decode-ldr-x2x4z", ["Decode"]),
        ("chat", "chat-0-frontend-7d9f55c4b-x2x4z", []),
        ("chat", "chat-v2-frontend-7d9f55c4b-x2x4z", []),
        ("chat", "chat-decode-frontend-7d9f55c4b-x2x4z", []),
        ("qwen2.5", "qwen2-5-frontend-7d9f55c4b-x2x4z", ["Frontend"]),
        ("a" * 52, "a" * 52 + "-frontx2x4z", ["Frontend"]),
    ],
)
def test_a_pod_of_a_graph_is_known_by_its_name(name, pod, components):
    spec = yaml.safe_load(graph())
    exporters = list_exporters(kind_of(spec), spec, name)
    assert [result for result, exporter in exporters if re.fullmatch(exporter.pod_pattern, pod)] == components


@pytest.mark.parametrize(
    ("text", "check", "reason"),
    [
        (graph("own:1"), "errors", ""),
        (graph("own:1"), "truncated", "has no metric"),
        (graph("own:1"), "{preset: truncated, engine: TensorRT-LLM}", ""),
        (graph("tensorrtllm-runtime:1"), "truncated", ""),
        (graph("sglang:1"), "{preset: errors, engine: sglang}", "remove engine"),
        (serving(), "errors", "cannot infer the engine"),
        (serving(), "{name: own, query: up, max: 1, minRequests: 5}", "cannot infer the engine"),
        (serving(), "{preset: errors, engine: vllm}", ""),
        (serving(), "{name: eval, external: true}", ""),
    ],
)
def test_a_check_that_cannot_work_says_why(text, check, reason):
    spec = yaml.safe_load(text)
    result = why_unusable(parse_check(check), kind_of(spec), spec)
    assert reason in result if reason else not result

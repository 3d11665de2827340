"""A kind that is defined in one file goes from `init` to an observed rollout, within its capabilities."""

import subprocess
import sys
from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.service.pipeline.runner import open_pipeline
from gitops_rollout.workloads.protocol import Kind
from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.additional_kind import CHAT, leader_worker_set
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.specs import policy
from tests.workloads import leader_worker_set as example
from tests.workloads.registration import registered
from tests.written_policies import nothing_derived

pytestmark = pytest.mark.slow

SPEC = leader_worker_set("vllm/vllm-openai:v1").replace(
    "  annotations: {gitops-rollout.io/policy: steps}\n", ""
)
CORE = [
    "kind",
    "short",
    "api_versions",
    "observed",
    "check",
    "canonical",
    "components",
    "render",
    "footprint",
    "impact",
]
EXAMPLE = example.LEADER_WORKER_SET
CORE_ONLY = type("CoreOnly", (Kind,), {name: getattr(EXAMPLE, name) for name in CORE})()


def open_gates(repository):
    return [branch for branch in gitrepo.branches(repository) if "/gate/" in branch]


@pytest.mark.parametrize(("kind", "gates"), [(EXAMPLE, 4), (CORE_ONLY, 2)])
def test_init_proposes_a_policy_that_rolls_out(user, with_metrics, kind, gates):
    user.has({"specs/chat.yaml": SPEC})
    with registered(kind):
        (workload,) = user.init(*with_metrics)["workloads"]
        assert "kthena" not in user.pipelines[0]
        assert workload["engine"] == ("VLLM" if kind is EXAMPLE else None)
        assert "graph" not in " ".join(workload["notes"])
        user.push()
        user("once")
        user.change_image("specs/chat.yaml")
        user.push()
        settings, start, merged = read_settings({"pipelines": user.pipelines}), datetime.now(UTC), 0
        with open_pipeline(settings, settings.pipelines[0]) as runner:
            for hour in range(2 * gates):  # the proposed steps soak
                runner.run_pass(start + timedelta(hours=hour))
                for branch in open_gates(user.origin):
                    gitrepo.merge(user.origin, "rollouts", branch)
                    merged += 1
        assert merged == gates == workload["merges"]
        assert "✔ lws/chat  stable" in user("status").out
        assert "vllm-openai:1.9.9" in user("render", *CHAT).out


@pytest.mark.parametrize(
    ("kind", "setting", "reason"),
    [
        (EXAMPLE, "strategy: Parallel", "a separate object for each revision"),
        (EXAMPLE, "strategy: Whole", "always follows the steps"),
        (EXAMPLE, "gateway: {parentRefs: [{name: edge}]}", "traffic splitting; remove `gateway`"),
        (EXAMPLE, "route: chat", "traffic splitting; remove `route`"),
        (EXAMPLE, "replicasFrom: Cluster", "autoscaled replicas"),
        (EXAMPLE, "retireDelay: 5m", "only to parallel rollouts"),
        (CORE_ONLY, "steps: [1, 100%]", "rollouts in steps"),
        (CORE_ONLY, "strategy: InPlace", "two revisions in one object"),
    ],
)
def test_validate_refuses_a_policy_that_needs_a_missing_capability(tmp_path, kind, setting, reason):
    rollout = policy("chat, namespace: serving", f"{{workload: lws/chat, {setting}}}")
    (tmp_path / "chat.yaml").write_text(f"{SPEC}---\n{rollout.replace('RolloutPolicy', 'RevisionRollout')}")
    with registered(kind):
        result = run("validate", tmp_path)
    assert result.code == 3
    assert reason in " ".join(result.err.split())


def test_the_example_runs_as_a_program(tmp_path):
    (tmp_path / "chat.yaml").write_text(SPEC.replace("containers:", "none:"))
    command = [sys.executable, example.__file__, "validate", tmp_path]
    assert "[REQUIRED]" in subprocess.run(command, capture_output=True, text=True, check=False).stderr


def run_controller(world, workers_ready=True):
    """Sync the output, and give each group from the partition upwards the current template."""
    world.sync()
    live = world.cluster.objects["leaderworkersets", "chat"]
    template = live["spec"]["leaderWorkerTemplate"]["workerTemplate"]
    for group in range(EXAMPLE.read_partition(live, {})["*"], live["spec"]["replicas"]):
        for index in range(2):
            own = {"name": "chat", "group-index": str(group), "worker-index": str(index)}
            labels = {f"{example.LABELS}/{name}": value for name, value in own.items()}
            labels |= template.get("metadata", {}).get("labels", {})
            ready = {"type": "Ready", "status": str(workers_ready or index == 0)}
            metadata = {"name": f"chat-{group}-{index}", "labels": labels}
            world.cluster.write("pods", {**template, "metadata": metadata, "status": {"conditions": [ready]}})
    world.later(minutes=1)
    world.settle()


@nothing_derived()  # its pods have no engine that could answer the probe
def test_each_step_waits_until_every_pod_of_its_groups_is_ready(tmp_path):
    with registered(EXAMPLE):
        world = ObservedWorld(tmp_path)
        world.commit({"specs/chat.yaml": leader_worker_set("engine:1"), "specs/policy.yaml": policy()})
        world.settle()
        run_controller(world)
        world.commit({"specs/chat.yaml": leader_worker_set("engine:2")})
        world.settle()
        run_controller(world)
        for _ in range(3):
            (gate,) = open_gates(world.output)
            world.merge(gate)
            world.settle()
            run_controller(world, workers_ready=False)
            assert open_gates(world.output) == []
            run_controller(world)
        # With the cluster as proof, the rollout completes without a gate.
        published = world.read("rollouts/serving/chat/capacity/leaderworkerset.yaml")
        assert "engine:2" in published
        assert "partition:" not in published

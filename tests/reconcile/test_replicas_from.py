"""`replicasFrom: Cluster` leaves replicas to an autoscaler. The published count is removed only by a gate."""

import pytest
import yaml

from tests import gitrepo
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World

SOURCE, CLUSTER = (
    policy("auto", f"{{steps: [25%, 100%], replicasFrom: {origin}}}") for origin in ("Source", "Cluster")
)


def published_spec(world: World) -> dict[str, object]:
    value = yaml.safe_load(world.read("rollouts/serving/chat/capacity/modelserving.yaml"))
    spec: dict[str, object] = value["spec"]
    return spec


def commit_source(world: World, policy_text: str, image: str = "engine:1") -> None:
    world.commit({"specs/p.yaml": policy_text, "specs/chat.yaml": serving(image=image, policy="auto")})
    world.settle()


def merge_chat_gate(world: World) -> None:
    world.merge(world.gate("chat"))
    world.settle()


@pytest.mark.slow
def test_switching_to_cluster_keeps_the_replicas_until_its_gate_is_merged(world: World) -> None:
    commit_source(world, SOURCE)
    commit_source(world, CLUSTER)
    shown = gitrepo.git(world.output, "show", world.gate("chat"))
    assert "3 pods and 0 GPUs are removed" in shown
    assert "+  allows:\n+    replicas: 4 → 1, the default, unless another manager owns it" in shown
    assert published_spec(world)["replicas"] == 4
    merge_chat_gate(world)
    assert ("replicas" in published_spec(world), world.gates()) == (False, [])


@pytest.mark.slow
def test_a_rollout_completes_with_percentage_partitions(world: World) -> None:
    commit_source(world, CLUSTER)
    merge_chat_gate(world)
    commit_source(world, CLUSTER, image="engine:2")
    shown = gitrepo.git(world.output, "show", world.gate("chat"))
    assert ("COUNT_UNKNOWN" in shown, "this step restarts" in shown) == (True, False)
    merge_chat_gate(world)
    assert published_spec(world)["rolloutStrategy"] == {"rollingUpdateConfiguration": {"partition": "75%"}}
    merge_chat_gate(world)
    merge_chat_gate(world)
    assert (world.gates(), "rolloutStrategy" in published_spec(world)) == ([], False)


def test_a_step_with_an_absolute_count_is_refused(world: World) -> None:
    world.commit(
        {"specs/p.yaml": policy("auto", "{strategy: InPlace, steps: [1, 100%], replicasFrom: Cluster}")}
    )
    assert [problem.path for problem in world.poll().problems] == ["spec.steps"]

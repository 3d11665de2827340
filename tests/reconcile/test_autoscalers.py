"""An autoscaler of the source is published with the name of its workload's current object."""

import pytest
import yaml

from tests.reconcile.support.specs import policy, serving

pytestmark = pytest.mark.slow

PARALLEL = "{strategy: Parallel, renames: Accepted, steps: [100%]}"
FILE = "rollouts/serving/_others/scaledobject.keda.sh-chat.yaml"
SCALED_OBJECT = """\
apiVersion: keda.sh/v1alpha1
kind: ScaledObject  # as written
metadata: {name: chat, namespace: serving}
spec:
  scaleTargetRef: {apiVersion: workload.serving.volcano.sh/v1alpha1, kind: ModelServing, name: chat}
  maxReplicaCount: 8
  triggers: [{type: prometheus, metadata: {query: 'sum(waiting{pod=~"chat-.*"})'}}]
"""


def roll_out(world, image):
    world.commit({"specs/chat.yaml": serving(image=image, policy="parallel")})
    world.settle()
    while world.gates():
        world.merge()
        world.settle()


def published(world):
    spec = yaml.safe_load(world.read(FILE))["spec"]
    return spec["scaleTargetRef"]["name"], spec["maxReplicaCount"], spec["triggers"][0]["metadata"]["query"]


def test_autoscaler_follows_each_rollout_and_edit_even_while_its_file_is_broken(world):
    world.commit({"specs/policy.yaml": policy("parallel", PARALLEL), "specs/keda.yaml": SCALED_OBJECT})
    roll_out(world, "engine:1")
    assert world.read(FILE) == SCALED_OBJECT

    roll_out(world, "engine:2")
    world.commit({"specs/keda.yaml": SCALED_OBJECT.replace("Count: 8", "Count: 9")})
    world.settle()
    second, maximum, query = published(world)
    assert (maximum, query) == (9, f'sum(waiting{{pod=~"{second}-.*"}})')
    assert world.read(f"rollouts/serving/chat/capacity/modelserving-{second}.yaml")

    world.commit({"specs/twice.yaml": SCALED_OBJECT})  # an object that is defined twice is refused
    roll_out(world, "engine:3")
    third, maximum, query = published(world)
    assert (maximum, query) == (9, f'sum(waiting{{pod=~"{third}-.*"}})')
    assert world.read(f"rollouts/serving/chat/capacity/modelserving-{third}.yaml")


def test_autoscalers_written_for_each_revision_keep_their_objects(world):
    world.commit({"specs/policy.yaml": policy("parallel", PARALLEL), "specs/keda.yaml": SCALED_OBJECT})
    roll_out(world, "engine:1")
    world.commit({"specs/chat.yaml": serving(image="engine:2", policy="parallel")})
    world.settle()
    world.merge()
    world.settle()
    graphs = yaml.safe_load(world.read("rollouts/serving/chat/rollout.yaml"))["state"]["graphs"]
    second = SCALED_OBJECT.replace("{name: chat", "{name: next").replace("chat}", f"{graphs[-1]['name']}}}")
    world.commit({"specs/next.yaml": second})
    world.settle()
    files = FILE, FILE.replace("-chat", "-next")
    assert [*map(world.read, files)] == [SCALED_OBJECT, second]

    while world.gates():
        world.merge()
        world.settle()
    assert [*map(world.read, files)] == [SCALED_OBJECT, second]


def test_pipeline_without_a_cluster_is_told_what_autoscaled_steps_need(world):
    autoscaled = policy("parallel", PARALLEL.replace("{", "{replicasFrom: Cluster, "))
    world.commit({"specs/policy.yaml": autoscaled, "specs/chat.yaml": serving(policy="parallel")})
    report = world.poll()
    problems = [*report.problems, *(problem for each in report.workloads for problem in each.problems)]
    assert any("add `cluster:` to the pipeline" in problem.message for problem in problems)

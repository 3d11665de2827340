"""Autoscaled Parallel rollouts on Kthena's real controller, with the real HPA controller or Kthena's own."""

import pytest
import yaml

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.cluster.autoscaling.scenario import (
    API_VERSION,
    COUNTED_WORKLOAD,
    HPA,
    NEW,
    NEWER,
    OLD,
    AutoscaledScenario,
    image_of,
)
from tests.servers.api_server import wait_until
from tests.servers.autoscaling import running_hpa_controller

AUTOSCALING_POLICY = """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: AutoscalingPolicy
metadata: {name: chat, namespace: serving}
spec:
  tolerancePercent: 10
  metrics: [{name: waiting, targetValue: 10}]
  homogeneousTarget:
    minReplicas: 4
    maxReplicas: 9
    target:
      targetRef: {kind: ModelServing, name: chat}
      metricSources: {waiting: {pod: {name: "vllm:num_requests_waiting", port: 8000}}}
"""


@pytest.fixture(scope="module", autouse=True)
def hpa_controller(kthena, tmp_path_factory):
    with running_hpa_controller(kthena.server, tmp_path_factory.mktemp("hpa")):
        yield


def test_two_rollouts_an_edit_of_the_autoscaler_and_an_immediate_rollback(environment):
    scaled = AutoscaledScenario(environment.stage).rest().offer().step()
    scaled.commit({"autoscaler.yaml": HPA.replace("minReplicas: 2", "minReplicas: 6")})
    assert (scaled.rest().sizes, scaled.autoscaler) == ({NEW: 6}, (NEW, 6))
    scaled.assert_safe()

    assert (scaled.offer(NEW, NEWER).rest().sizes, scaled.autoscaler) == ({NEWER: 6}, (NEWER, 6))
    key = WorkloadKey(environment.stage.namespace, "ModelServing", "chat")
    environment.stage.once({key: Command(CommandKind.ROLLBACK, immediate=True)})
    scaled.until(lambda: scaled.sizes == {NEW: 6})
    assert (scaled.autoscaler, scaled.published_counts()) == ((NEW, 6), {0})
    scaled.assert_safe(capacity=6)


def test_abort_after_stable_was_scaled_to_zero(environment):
    scaled = AutoscaledScenario(environment.stage).rest().offer().step().step()
    environment.stage.merge()
    scaled.until(lambda: scaled.sizes == {OLD: 0, NEW: 4})
    environment.stage.run_command("abort")
    scaled.until(lambda: scaled.sizes == {OLD: 4} and scaled.autoscaler == (OLD, 2))
    scaled.assert_safe()


def test_kthenas_autoscaler_follows_to_the_new_object(environment):
    scaled = AutoscaledScenario(environment.stage, {"autoscaler.yaml": AUTOSCALING_POLICY})
    scaled.rest()
    wait_until(lambda: scaled.sizes == {OLD: 4})
    assert scaled.offer().rest().sizes == {NEW: 4}
    scaled.assert_safe()

    environment.stage.change("minReplicas: 4", "minReplicas: 5", "autoscaler.yaml")
    environment.stage.turn()
    wait_until(lambda: scaled.sizes == {NEW: 5})
    path = f"/apis/{API_VERSION}/namespaces/{environment.stage.namespace}/autoscalingpolicies/chat"
    target = environment.stage.server.ask("GET", path).body["spec"]["homogeneousTarget"]["target"][
        "targetRef"
    ]
    assert image_of(environment.stage.live("ModelServing", target["name"])) == NEW


def test_workload_that_kthenas_autoscaler_has_scaled_is_not_adopted_at_the_count_of_the_source(environment):
    stage = environment.stage
    environment.commit({"chat.yaml": COUNTED_WORKLOAD, "autoscaler.yaml": AUTOSCALING_POLICY})
    stage.ran_before("chat.yaml")
    policy = yaml.safe_load(AUTOSCALING_POLICY.replace("serving}", f"{stage.namespace}}}"))
    stage.server.apply(policy, "autoscalingpolicies")
    wait_until(lambda: stage.live("ModelServing", "chat")["spec"]["replicas"] == 4)
    environment.settle()
    (problem,) = stage.turn().blocked
    assert (problem.code, "scales it" in problem.message) == ("ADOPT_BLOCKED", True)

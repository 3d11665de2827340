"""Whole rollouts of a ModelServing that a HorizontalPodAutoscaler scales."""

from types import SimpleNamespace

import pytest
import yaml

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.autoscaling.scenario import COUNTED_WORKLOAD, HPA, NEW, OLD, POLICY, WORKLOAD
from tests.servers.autoscaling import HPAS


def test_synced_rollout_hands_the_count_over_and_moves_the_autoscaler(start):
    scenario = start({"chat.yaml": COUNTED_WORKLOAD})
    stage = scenario.stage
    stage.turn()
    # The count of the source is still published, so its gate comes before the first step.
    scenario.offer()
    scenario.history.clear()
    assert scenario.step().sizes == {OLD: 4}
    assert scenario.step().sizes == {OLD: 4, NEW: 1}
    assert (scenario.step().sizes, scenario.autoscaler) == ({OLD: 3, NEW: 2}, (OLD, 3))
    assert (scenario.rest().sizes, scenario.autoscaler) == ({NEW: 4}, (NEW, 2))
    assert (stage.merged, scenario.published_counts()) == (["replicas", "1", "50pct", "100pct"], {3, 0})
    assert list(scenario.hpa.targets[-1]) == ["chat"]
    stage.lose_output()
    assert (scenario.rest().sizes, scenario.autoscaler) == ({NEW: 4}, (NEW, 2))
    assert scenario.published_counts() == set()
    scenario.assert_safe()


def test_applied_canary_grows_with_the_load_and_a_late_abort_restores_stable(start):
    scenario = start(routed=True, apply=True).rest().offer().step()
    scenario.until(lambda: scenario.sizes == {OLD: 2, NEW: 2})
    scenario.demand = 8
    scenario.until(lambda: scenario.sizes == {OLD: 4, NEW: 4} and scenario.stage.gates())
    scenario.stage.merge()
    scenario.until(lambda: scenario.sizes == {OLD: 0, NEW: 8} or scenario.autoscaler == (NEW, 8))
    scenario.history.clear()
    scenario.stage.run_command("abort")
    scenario.until(lambda: scenario.sizes == {OLD: 8} and scenario.autoscaler == (OLD, 2))
    assert scenario.published_counts() <= {0}
    scenario.assert_safe(capacity=8)


def test_autoscaler_outside_the_source_holds_the_first_gate(start):
    scenario = start({"autoscaler.yaml": None})
    stage = scenario.stage
    stage.turn()
    stage.sync()
    autoscaler = yaml.safe_load(HPA.replace("serving}", f"{stage.namespace}}}"))
    stage.server.apply(autoscaler, "horizontalpodautoscalers")
    stage.change(OLD, NEW)
    stage.turn()
    message = status_of(stage.turn()).message
    assert not stage.gates()
    assert "HorizontalPodAutoscaler/chat scales it" in message
    assert "add it to the source" in message

    scenario.commit({"autoscaler.yaml": HPA.replace("{name: chat", "{name: renamed")})
    stage.turn()
    assert "keep only one of them" in status_of(stage.turn()).message
    stage.server.ask("DELETE", f"{HPAS.format(stage.namespace)}/chat")
    scenario.until(stage.gates)


def test_limits_for_larger_groups_wait_until_the_autoscaler_moves(start):
    def sized(image, gpus):
        return WORKLOAD.replace(f'"{OLD}"', f'"{image}", resources: {{limits: {{nvidia.com/gpu: {gpus}}}}}')

    def maximum():
        return scenario.stage.live("HorizontalPodAutoscaler", "chat")["spec"]["maxReplicas"]

    scenario = start({"chat.yaml": sized(OLD, 1)})
    scenario.demand = 6
    scenario.rest().until(lambda: scenario.sizes == {OLD: 6})
    smaller = HPA.replace("minReplicas: 2", "minReplicas: 1").replace("maxReplicas: 9", "maxReplicas: 3")
    scenario.commit({"chat.yaml": sized(NEW, 3), "autoscaler.yaml": smaller})
    scenario.until(scenario.stage.gates)
    assert (scenario.sizes, maximum()) == ({OLD: 6}, 9)
    assert (scenario.step().sizes, maximum()) == ({OLD: 6, NEW: 1}, 9)
    scenario.demand = 2
    assert (scenario.rest().sizes, scenario.autoscaler, maximum()) == ({NEW: 2}, (NEW, 1), 3)
    assert max(sizes.get(NEW, 0) for sizes in scenario.history) == 2


@pytest.mark.parametrize("apply", [False, True])
def test_autoscaler_that_keeps_stable_whole_gives_way_on_a_full_cluster(start, apply):
    scenario = start(
        {"policy.yaml": f"{POLICY}  capacity: {{maxSurge: 0, maxUnavailable: 1}}\n"}, apply=apply
    )
    stage, kthena = scenario.stage, scenario.stage.players[1]
    scenario.hpa.wanted = lambda _: 4  # a metric of the whole service

    def schedule():
        kthena.unschedulable.clear()
        sizes = scenario.sizes
        if sum(sizes.values()) > 4 and sizes.get(NEW, 0) > placed[-1]:
            kthena.unschedulable.add(NEW)
        else:
            placed.append(sizes.get(NEW, 0))

    placed = [0]
    stage.players.insert(1, SimpleNamespace(tick=schedule))
    scenario.rest().offer().step()
    assert (scenario.rest().sizes, scenario.autoscaler) == ({NEW: 4}, (NEW, 2))
    assert stage.live("HorizontalPodAutoscaler", "chat")["spec"]["maxReplicas"] == 9
    assert [*dict.fromkeys(placed)] == [0, 1, 2, 3, 4]
    scenario.assert_safe(capacity=3)

"""A candidate does not fail for the pods that the cluster takes away, but does for its own faults."""

from dataclasses import replace
from datetime import timedelta

import pytest

from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.replicas.disruptions import add_lost_nodes
from gitops_rollout.cluster.observe.replicas.pod_health import summarize_pods
from gitops_rollout.planner.state.facts import Answer, CapacityWait, Fact, FactType, Observation
from gitops_rollout.planner.state.timestamps import format_timestamp
from tests.planner.support.gpu_pool import Pool
from tests.planner.support.observed import NEW, SOAKED, starting

pytestmark = pytest.mark.slow


class Candidate:
    """One pod, which gets a new node whenever it is replaced."""

    def __init__(self):
        self.stage = starting(SOAKED)
        self.generation = 0
        self.nodes = {f"node-{number}": {} for number in range(9)}
        self.may_list_nodes = True

    def pod(self, *conditions, ready=False, **status):
        now = format_timestamp(self.stage.now + timedelta(seconds=1))
        conditions = [{"type": "Ready", "status": str(ready)}, *conditions]
        return {
            "metadata": {"name": "chat-0", "uid": str(self.generation), "creationTimestamp": now},
            "spec": {"nodeName": f"node-{self.generation}"},
            "status": {
                "phase": "Running",
                "conditions": [{**condition, "lastTransitionTime": now} for condition in conditions],
                **status,
            },
        }

    def list_nodes(self):
        nodes = tuple({"metadata": {"name": name}, **node} for name, node in self.nodes.items())
        return nodes if self.may_list_nodes else Unreadable("forbidden")

    def observe(self, pod, minutes=3):
        stage = self.stage.later(minutes=minutes)
        seen = Observation(pods=summarize_pods([pod], ()))
        stage.pod_health = add_lost_nodes(seen, stage.state.health, self.list_nodes).pods
        stage.no = (
            frozenset() if seen.pods.ready else frozenset({Fact(FactType.ROUTABLE, stage.revision_of(NEW))})
        )
        stage.run_pass()

    def replace_pod(self, node=None, last_seen=None):
        """`node` is what becomes of its node, and `last_seen` the pod as a pass still finds it."""
        if node == "deleted":
            del self.nodes[f"node-{self.generation}"]
        else:
            self.nodes[f"node-{self.generation}"] = node or {}
        if last_seen:
            self.observe(last_seen(self))
        self.generation += 1


def target(reason):
    return {"type": "DisruptionTarget", "status": "True", "reason": reason}


CORDONED = {"spec": {"unschedulable": True}}
SILENT = {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}
KILLED = [{"name": "main", "state": {"terminated": {"exitCode": 137}}}]
LOSSES = {
    "drained": (CORDONED, None, False),
    "node deleted": ("deleted", None, False),
    "node silent": (SILENT, lambda chat: chat.pod({"type": "ContainersReady", "status": "True"}), False),
    "evicted": (None, lambda chat: chat.pod(target("EvictionByEvictionAPI")), False),
    "node shut down": (
        None,
        lambda chat: chat.pod(target("TerminationByKubelet"), phase="Failed", containerStatuses=KILLED),
        False,
    ),
    "replaced on a sound node": (None, None, True),
    "uses too much memory": (
        None,
        lambda chat: chat.pod(target("TerminationByKubelet"), phase="Failed", reason="Evicted"),
        True,
    ),
}


@pytest.mark.parametrize("seen", [("loading", "ready"), ("ready",), ("loading",)], ids="+".join)
@pytest.mark.parametrize("loss", LOSSES)
def test_only_its_own_losses_fail_a_candidate(loss, seen):
    node, last_seen, fails = LOSSES[loss]
    chat = Candidate()
    for _ in range(5):
        for phase in seen:
            chat.observe(chat.pod(ready=phase == "ready"))
        chat.replace_pod(node, last_seen)
    assert (chat.stage.state.rejected is not None) == fails


def test_a_drain_pauses_the_soak_and_gives_the_new_pod_a_whole_deadline():
    chat = Candidate()
    chat.observe(chat.pod(ready=True))
    chat.stage.run(times=3)
    for _ in range(3):
        chat.replace_pod(CORDONED)
        loading = chat.pod()
        chat.observe(loading)
        chat.observe(loading, minutes=100)
    assert (chat.stage.state.rejected, bool(chat.stage.state.since.paused)) == (None, True)
    chat.observe(loading, minutes=100)
    assert "progress deadline" in chat.stage.state.rejected.unhealthy


@pytest.mark.parametrize("may_list_nodes", [True, False])
def test_flapping_on_a_cordoned_node_fails(may_list_nodes):
    chat = Candidate()
    chat.nodes["node-0"] = CORDONED
    chat.may_list_nodes = may_list_nodes
    for ready in (True, False) * 3:
        chat.observe(chat.pod(ready=ready))
    assert "lost readiness 3 times" in chat.stage.state.rejected.unhealthy


def test_a_pod_from_the_future_has_not_waited_long():
    pool = Pool(0)
    chat = pool.add()
    pool.run(1, lambda: chat.state.candidate)
    ahead = CapacityWait(1, since=format_timestamp(chat.now + timedelta(hours=1)))
    answers = {**chat.observation.answers, Fact(FactType.ROUTABLE, chat.state.candidate): Answer.NO}
    chat.observation = replace(
        chat.observation, answers=answers, capacity_waits={chat.state.candidate: ahead}
    )
    assert chat.later(minutes=0.5).run_pass().state.waiting_since is None
    assert chat.later(minutes=1).run_pass().state.waiting_since is not None

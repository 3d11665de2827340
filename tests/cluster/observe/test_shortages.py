"""Why a pod gets no node. The messages are worded as in the source of each scheduler and autoscaler."""

from datetime import UTC, datetime
from functools import partial

import pytest

from gitops_rollout.cluster.observe.room.causes import CauseFinder
from gitops_rollout.planner.state.room import Shortage
from tests.cluster.observe.room import GPU, PaperCluster

NOW = datetime(2026, 1, 1, 12, tzinfo=UTC)
PREEMPTION = " preemption: 0/3 nodes are available: 3 Insufficient nvidia.com/gpu."
FULL = f"0/3 nodes are available: 1 node(s) had untolerated taint(s), 2 Insufficient {GPU}."
KAI = "no nodes with enough resources were found: "
GANG = "pod group is not ready, 1 Pending, 1 minAvailable; Pending: 1 Unschedulable"
SCALE_UP = ("TriggeredScaleUp", "pod triggered scale-up: [{gpu 2->3 (max: 8)}]")
NOMINATED = ("Nominated", "Pod should schedule on: nodeclaim/gpu-x7k2p")


def explain(cluster, pod):
    lists = (partial(cluster.list_if_allowed, namespace=name) for name in ("research", ""))
    return CauseFinder([pod], *lists, NOW).why_unplaced(pod)


def add_event(cluster, reason, message, time="11:50", kind="Pod"):
    subject = {"kind": kind, "name": "pod"}
    fields = {"reason": reason, "message": message, "lastTimestamp": f"2026-01-01T{time}:00Z"}
    cluster.add("Event", reason, {}, "research", involvedObject=subject, type="Normal", **fields)


@pytest.mark.parametrize(
    ("message", "shortage"),
    [
        (FULL, Shortage.NODES_FULL),
        ("1 cannot allocate all claims, 1 node(s) had untolerated taint(s).", Shortage.NODES_FULL),
        (f"3 node(s) didn't match Pod's node affinity/selector.{PREEMPTION}", Shortage.NO_MATCHING_NODE),
        (
            "0/3 nodes are available: 3 node(s) didn't match pod anti-affinity rules.",
            Shortage.NO_MATCHING_NODE,
        ),
        ("0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims.", Shortage.UNKNOWN),
        (f"{KAI}4 node(s) didn't have enough resources: GPUs.", Shortage.NODES_FULL),
        (f"{KAI}4 node(s) had untolerated taint(s).", Shortage.NO_MATCHING_NODE),
        ("NonPreemptibleOverQuota: Non-preemptible workload is over quota.", Shortage.QUEUE_FULL),
    ],
)
def test_schedulers_message_tells_the_cause(message, shortage):
    cluster = PaperCluster()
    assert explain(cluster, cluster.pod("pod", message=message))[:2] == (message, shortage)


@pytest.mark.parametrize(
    ("message", "shortage"),
    [
        (
            f"couldn't assign flavors to pod set main: insufficient unused quota for {GPU}",
            Shortage.QUEUE_FULL,
        ),
        (
            "couldn't assign flavors to pod set main: flavor a doesn't match node affinity",
            Shortage.NO_MATCHING_NODE,
        ),
    ],
)
def test_kueues_workload_tells_the_cause(message, shortage):
    cluster = PaperCluster()
    pod = cluster.pod("pod", schedulingGates=[{"name": "kueue.x-k8s.io/admission"}])
    condition = {"type": "QuotaReserved", "status": "False", "message": message}
    workload = cluster.add("Workload", "pod", {}, "research", status={"conditions": [condition]})
    pod["metadata"]["uid"] = "1"
    workload["metadata"]["ownerReferences"] = [{"uid": "1"}]
    assert explain(cluster, pod).shortage is shortage


@pytest.mark.parametrize(
    ("events", "claim", "is_coming"),
    [
        ([SCALE_UP], None, True),
        ([(*SCALE_UP, "10:30")], None, False),
        ([SCALE_UP, ("NotTriggerScaleUp", "pod didn't trigger scale-up", "11:55")], None, False),
        ([NOMINATED], "Unknown", True),
        ([NOMINATED], "True", False),
        ([NOMINATED], None, False),
        ([("Nominated", "Pod should schedule on: node/gpu-0")], "Unknown", False),
    ],
)
def test_node_is_coming_while_an_autoscaler_promises_it(events, claim, is_coming):
    cluster = PaperCluster()
    for event in events:
        add_event(cluster, *event)
    if claim:
        cluster.add(
            "NodeClaim", "gpu-x7k2p", {}, status={"conditions": [{"type": "Initialized", "status": claim}]}
        )
    cause = explain(cluster, cluster.pod("pod", message=FULL))
    assert cause.shortage is (Shortage.NODE_COMING if is_coming else Shortage.NODES_FULL)


@pytest.mark.parametrize("event", ["", f"queue resource quota insufficient: insufficient {GPU}"])
@pytest.mark.parametrize(
    ("spec", "spare", "shortage", "words"),
    [
        ({"capability": {GPU: 2}}, 1, Shortage.QUEUE_FULL, f"queue team may hold 2 {GPU}, and would need 3"),
        ({}, 1, Shortage.QUEUE_FULL, "queue team has used its share"),
        ({}, 0, Shortage.NODES_FULL, f"have allocated the nodes' {GPU}"),
    ],
)
def test_full_volcano_queue_is_told_from_a_full_cluster(event, spec, spare, shortage, words):
    cluster = PaperCluster(scheduler="volcano")
    cluster.node("spare", gpus=spare)
    cluster.add("Queue", "team", spec, status={"allocated": {GPU: "2"}})
    if event:
        add_event(cluster, "Unschedulable", event, kind="PodGroup")
    cause = explain(cluster, cluster.pod("pod", queue="team", message=GANG))
    assert cause.shortage is shortage
    assert words in cause.message


def test_volcano_reports_full_nodes_before_it_looks_at_their_labels():
    cluster = PaperCluster(scheduler="volcano")
    pod = cluster.pod(
        "pod", nodeSelector={"pool": "gup"}, message=f"0/2 nodes are unavailable: 2 Insufficient {GPU}."
    )
    assert explain(cluster, pod).shortage is Shortage.NO_MATCHING_NODE

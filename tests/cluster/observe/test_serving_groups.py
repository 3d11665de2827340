"""Test that a ModelServing group counts as serving only if all of its roles are ready."""

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.cluster.observe.replicas.from_pods import ReplicaCounter
from gitops_rollout.planner.state.model import Accepted, Identity, Since, State
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision

LABELS = "modelserving.volcano.sh"


def serving(**roles: int) -> Object:
    """Build a ModelServing of two groups, with this many replicas of each role."""
    template: Object = {"spec": {"containers": [{"name": "main", "image": "engine:1"}]}}
    listed: list[Json] = [
        {"name": name, "replicas": count, "workerReplicas": 0, "entryTemplate": template}
        for name, count in roles.items()
    ]
    return {
        "apiVersion": "workload.serving.volcano.sh/v1alpha1",
        "kind": "ModelServing",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": {"replicas": 2, "template": {"roles": listed}},
    }


def pod(group: int, role: str, *, ready: bool = True) -> Object:
    labels = {
        "name": "chat",
        "group-name": f"chat-{group}",
        "role": role,
        "role-id": f"{role}-0",
        "entry": "true",
    }
    return {
        "metadata": {"labels": {f"{LABELS}/{name}": value for name, value in labels.items()}},
        "spec": {"containers": [{"name": "main", "image": "engine:1"}]},
        "status": {"conditions": [{"type": "Ready", "status": str(ready)}]},
    }


def serving_roles(published: Object, *pods: Object) -> list[tuple[str, bool]]:
    """Return (role, is serving) for each role of each group."""
    stable = Revision("r1", "1", 1, published, NO_INJECTION, "c0ffee")
    accepted = Accepted("c0ffee", {}, {})
    since = Since("2026-01-05T12:00:00Z")
    state = State(
        seq=1,
        workload=Identity("ModelServing"),
        accepted=accepted,
        stable="r1",
        since=since,
        installation="test",
    )
    replicas = ReplicaCounter(MODEL_SERVING, state, History((stable,))).replicas(published, pods)
    return [(replica.component, replica.ready) for replica in replicas]


def test_a_group_with_a_missing_or_unready_role_is_not_serving() -> None:
    whole = (pod(0, "decode"), pod(0, "prefill"))
    published = serving(prefill=1, decode=1)
    stopped = serving_roles(published, *whole, pod(1, "decode"), pod(1, "prefill", ready=False))
    assert stopped == [("decode", True), ("decode", False), ("prefill", True), ("prefill", False)]
    assert serving_roles(published, *whole, pod(1, "decode")) == [
        ("decode", True),
        ("decode", False),
        ("prefill", True),
    ]


def test_a_role_scaled_to_zero_is_not_required() -> None:
    published = serving(prefill=0, decode=1)
    assert serving_roles(published, pod(0, "decode"), pod(1, "decode")) == [
        ("decode", True),
        ("decode", True),
    ]
    assert MODEL_SERVING.observed.desired_replicas(published, published)["prefill"].replicas == 0

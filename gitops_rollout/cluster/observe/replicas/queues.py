"""Find a queue's reason for holding a pod, where the pod's own condition lacks it.

KAI writes its reason to the pod. Volcano writes it only to an event of the PodGroup, and Kueue to a Workload.
"""

from collections.abc import Callable, Sequence

from gitops_rollout.api.json_values import Object, at, sequence, text

_ListObjects = Callable[[str, str], Sequence[Object]]


def volcano_refusal(pod: Object, list_objects: _ListObjects) -> str:
    """Return the latest reason why the pod's group was not enqueued, or ""."""
    group = at(pod, "metadata", "annotations", "scheduling.k8s.io/group-name")
    created = text(at(pod, "metadata", "creationTimestamp"))
    refusals = [(created, "")]  # an older event concerns an earlier pod
    for event in list_objects("v1", "Event"):
        subject = (at(event, "involvedObject", "kind"), at(event, "involvedObject", "name"))
        # The warning with the same reason only counts the gang's pods.
        is_refusal = event.get("type") == "Normal" and event.get("reason") == "Unschedulable"
        if is_refusal and subject == ("PodGroup", group):
            refusals.append((text(event.get("lastTimestamp")), text(event.get("message"))))
    return max(refusals)[1]


def kueue_refusal(pod: Object, list_objects: _ListObjects) -> str:
    """Return the reason why the pod's Workload has no quota, or ""."""
    uid = at(pod, "metadata", "uid")
    for version in ("v1beta2", "v1beta1"):
        for workload in list_objects(f"kueue.x-k8s.io/{version}", "Workload"):
            if all(
                at(owner, "uid") != uid for owner in sequence(at(workload, "metadata", "ownerReferences"))
            ):
                continue
            for condition in sequence(at(workload, "status", "conditions")):
                if at(condition, "type") == "QuotaReserved" and at(condition, "status") == "False":
                    return text(at(condition, "message"))
    return ""

"""Find the pods that Kthena v1.1 cannot update, because their revision has no ControllerRevision.

v1.0 records a revision only when it creates a group, so it leaves such pods after every update of a role.
v1.1 cannot tell whether they are outdated, and neither replaces them nor counts them as available.
"""

from collections.abc import Iterable

from gitops_rollout.api.json_values import Object, at, name_of, text
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.workloads.modelserving.observation.pod_labels import REVISION_LABEL

_MAX_PODS_NAMED = 5


def list_unrecorded(live: Object, pods: Iterable[Object], revisions: Iterable[Object]) -> list[str]:
    """Return the names of an object's pods whose ControllerRevision is missing."""
    recorded = set(map(name_of, revisions))
    return sorted(
        name_of(pod)
        for pod in pods
        if (revision := text(at(pod, "metadata", "labels", REVISION_LABEL)))
        and f"{name_of(live)}-{revision}" not in recorded
        and not at(pod, "metadata", "deletionTimestamp")
    )


def describe_unrecorded(names: list[str]) -> str:
    return (
        f"Kthena v1.1 cannot update {first_few(names, _MAX_PODS_NAMED)}, whose ControllerRevision is missing"
    )


def advise_on_unrecorded(live: Object, names: list[str]) -> str:
    """Return the repair for pods that run the object's own templates, which v1.1 has recorded.

    The controller reads a pod's revision only once, so it has to be restarted.
    """
    namespace = text(at(live, "metadata", "namespace"))
    current = (
        f"kubectl get modelserving {name_of(live)} -n {namespace} -o jsonpath={{.status.updateRevision}}"
    )
    label = f"kubectl label pod -n {namespace} {' '.join(names)} --overwrite {REVISION_LABEL}=$({current})"
    return f"run `{label}`, and then restart Kthena's controller. That restarts none of these pods"

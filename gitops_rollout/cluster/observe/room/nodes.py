"""Match pods with nodes. A pod and a pod template are treated alike."""

from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache

from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, sequence, text
from gitops_rollout.api.semantics.quantity import quantity_to_nano
from gitops_rollout.cluster.observe.optional_reads import find_condition
from gitops_rollout.workloads.accelerators import accelerators_by_resource, read_accelerators
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.pod_sets import PodSet

COMPUTE = ("cpu", "memory")


def node_of(pod: Object) -> str:
    return text(at(pod, "spec", "nodeName"))


def is_active(pod: Object) -> bool:
    """Return whether a pod has neither ended nor been deleted."""
    has_ended = at(pod, "status", "phase") in ("Succeeded", "Failed")
    return not has_ended and not at(pod, "metadata", "deletionTimestamp")


def read_amounts(quantities: Json) -> Counter[str]:
    """Read whole accelerators, and billionths of CPU and memory."""
    amounts = read_accelerators(quantities)
    for resource in mapping(quantities).keys() & COMPUTE:
        amounts[resource] = _nano(str(at(quantities, resource)))
    return amounts


@lru_cache(maxsize=1024)
def _nano(quantity: str) -> int:
    with suppress(ValueError):  # validation reports it
        return quantity_to_nano(quantity)
    return 0


def requests_of(pod: Object) -> Counter[str]:
    """Return the least that a pod takes of a node."""
    amounts = accelerators_by_resource(pod)
    for container in sequence(at(pod, "spec", "containers")):
        written = mapping(at(container, "resources", "limits")) | mapping(
            at(container, "resources", "requests")
        )
        for resource in written.keys() & COMPUTE:
            amounts[resource] += _nano(str(written[resource]))
    return +amounts


def allocatable(node: Object) -> Counter[str]:
    return read_amounts(at(node, "status", "allocatable"))


def may_use(pod: Object, node: Object) -> bool:
    """Return whether a pod could run on a node that had room."""
    return selects(pod, node) and is_open(node) and tolerates(pod, sequence(at(node, "spec", "taints")))


def is_open(node: Object) -> bool:
    """Return whether a node is neither cordoned nor reported as not ready."""
    ready = find_condition(node, "Ready")
    is_down = bool(ready) and ready.get("status") != "True"
    return not is_down and not at(node, "spec", "unschedulable")


def tolerates(pod: Object, taints: Iterable[Json]) -> bool:
    for taint in map(mapping, taints):
        if taint.get("effect") == "PreferNoSchedule":
            continue
        if any(_covers(mapping(entry), taint) for entry in sequence(at(pod, "spec", "tolerations"))):
            continue
        # Managed clusters tolerate these with the admission plugin ExtendedResourceToleration.
        if taint.get("effect") != "NoSchedule" or text(taint.get("key")) not in accelerators_by_resource(pod):
            return False
    return True


def _covers(toleration: Object, taint: Object) -> bool:
    if any(toleration.get(field) not in (None, "", taint.get(field)) for field in ("key", "effect")):
        return False
    return toleration.get("operator") == "Exists" or text(toleration.get("value")) == text(taint.get("value"))


def node_terms(pod: Object) -> list[Json]:
    return PodSet(name="", unit="", template=pod, count=1).node_terms


def selects(pod: Object, node: Object) -> bool:
    labels = mapping(at(node, "metadata", "labels"))
    if node_of(pod) not in ("", name_of(node)):
        return False
    if not mapping(at(pod, "spec", "nodeSelector")).items() <= labels.items():
        return False
    terms = node_terms(pod)
    return not terms or any(
        all(satisfies(labels, rule) for rule in sequence(at(term, "matchExpressions")))
        and all(
            satisfies({"metadata.name": name_of(node)}, rule) for rule in sequence(at(term, "matchFields"))
        )
        for term in terms
    )


def satisfies(labels: Object, rule: Json) -> bool:
    operator = at(rule, "operator")
    if operator not in ("Gt", "Lt"):
        return PodLabels(labels).may_match({"matchExpressions": [rule]})
    try:
        excess = int(text(labels.get(text(at(rule, "key"))))) - int(text(sequence(at(rule, "values"))[0]))
    except ValueError, IndexError:
        return False
    return excess > 0 if operator == "Gt" else excess < 0

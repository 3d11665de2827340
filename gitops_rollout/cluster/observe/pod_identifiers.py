"""List the values that tell a pod from its namesake in another cluster, and that its series may carry."""

from collections.abc import Iterable

from gitops_rollout.api.json_values import Object, at, sequence, text


def identify_pods(pods: Iterable[Object]) -> dict[str, tuple[str, ...]]:
    """Return each pod's UID, node and addresses by its name. A random name is an identifier too."""
    identifiers = {}
    for pod in pods:
        name = text(at(pod, "metadata", "name"))
        values = [at(pod, "metadata", "uid"), at(pod, "spec", "nodeName")]
        values += [at(pod, "status", "podIP"), at(pod, "status", "hostIP")]
        values += [at(entry, "ip") for entry in sequence(at(pod, "status", "podIPs"))]
        if any(
            at(owner, "kind") == "ReplicaSet" for owner in sequence(at(pod, "metadata", "ownerReferences"))
        ):
            values.append(name)
        identifiers[name] = tuple(dict.fromkeys(filter(None, map(text, values))))
    return identifiers

"""Find the label that tells the clusters in a shared Prometheus apart."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import at, mapping, name_of, namespace_of, text
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts

Labels = Mapping[str, str]
_CLUSTER_LABELS = ("cluster", "cluster_name", "cluster_id", "k8s_cluster", "k8s_cluster_name", "kube_cluster")
USUAL_LABELS = (*_CLUSTER_LABELS, "region", "datacenter", "site", "location", "env", "environment")
"""In the order of preference."""
_POD_LABELS = frozenset({"__name__", "namespace", "job", "service", "pod", "container", "instance", "node"})


@dataclass(frozen=True, slots=True)
class Member:
    """One of the clusters that share a Prometheus."""

    names: tuple[str, ...]
    """Its context and its pipelines."""
    facts: ClusterFacts


def find_cluster_label(series: Sequence[Labels], members: Sequence[Member]) -> tuple[str, list[str]]:
    """Return the label that identifies most members, and each one's value; "" where that is not certain."""
    present = {name for labels in series for name in labels} - _POD_LABELS
    best: tuple[str, list[str]] = ("", [""] * len(members))
    for label in (*USUAL_LABELS, *sorted(present.difference(USUAL_LABELS))):
        found = [_find_value(label, series, member) for member in members]
        values = [value if found.count(value) == 1 else "" for value in found]
        if values.count("") < best[1].count("") and (label in USUAL_LABELS or all(values)):
            best = label, values
    return best


def list_external_labels(members: Sequence[Member]) -> list[Labels]:
    """Return the labels with which each cluster's own Prometheus sends its series to a central one."""
    servers = (server for member in members for server in member.facts.optional.get("Prometheus", ()))
    written = (mapping(at(server, "spec", "externalLabels")) for server in servers)
    # The operator expands variables such as $(POD_NAME).
    return [
        {
            name: text(labels[name])
            for name in USUAL_LABELS
            if name in labels and "$" not in text(labels[name])
        }
        for labels in written
    ]


def _find_value(label: str, series: Sequence[Labels], member: Member) -> str:
    """Return the value on which the live pods, the external labels and the names agree."""
    values = {labels[label] for labels in series if label in labels}
    servers = member.facts.optional.get("Prometheus", ())
    evidence = (
        # Any label may happen to differ between a few pods.
        _match_pods(label, series, member.facts) if label in USUAL_LABELS else set(),
        values.intersection(text(at(server, "spec", "externalLabels", label)) for server in servers),
        values.intersection(member.names)
        or {value for value in values if any(_ends_alike(value, name) for name in member.names)},
    )
    candidates = [found for found in evidence if found]
    agreed = set.intersection(*candidates) if candidates else set()
    if len(agreed) != 1:
        return ""
    value = agreed.pop()
    # A region or an environment may hold several clusters.
    selected = [labels for labels in series if labels.get(label) == value]
    is_mixed = any(len({labels.get(other) for labels in selected} - {None}) > 1 for other in USUAL_LABELS)
    return value if label in _CLUSTER_LABELS or not is_mixed else ""


def _match_pods(label: str, series: Sequence[Labels], cluster: ClusterFacts) -> set[str]:
    """Return the values under which all scraped pods appear. Pod names alone repeat across clusters."""
    seen: dict[tuple[str, str, str], set[str]] = {}
    for labels in (labels for labels in series if label in labels):
        address = labels.get("instance", "").rpartition(":")[0].strip("[]")
        for mark in filter(None, (address, labels.get("node"), labels.get("uid"))):
            seen.setdefault((labels.get("namespace", ""), labels.get("pod", ""), mark), set()).add(
                labels[label]
            )
    matches = []
    for pod in cluster.optional.get("Pod", ()):
        for path in (("status", "podIP"), ("spec", "nodeName"), ("metadata", "uid")):
            if values := seen.get((namespace_of(pod), name_of(pod), text(at(pod, *path)))):
                matches.append(values)
    return set.intersection(*matches) if matches else set()


def _ends_alike(value: str, name: str) -> bool:
    """Cloud providers and teams put prefixes before a cluster's name, as in `gke_acme_prod-eu`."""
    short, long = sorted((re.sub(r"[^a-z0-9]+", "-", f"-{word.lower()}") for word in (value, name)), key=len)
    return long.endswith(short) and bool(re.search("[a-z]", short))

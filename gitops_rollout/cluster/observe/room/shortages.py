"""Classify the messages of schedulers, which give their reasons in no other form."""

import re

from gitops_rollout.api.json_values import Object, text
from gitops_rollout.cluster.observe.optional_reads import find_condition
from gitops_rollout.planner.state.room import Shortage

_SIGNS = {
    Shortage.QUEUE_FULL: (
        "queue resource quota insufficient",  # Volcano
        "OverLimit|OverQuota|is over quota|quota has reached",  # KAI
    ),
    Shortage.NODES_FULL: (
        "Insufficient |Too many pods|free ports",
        "cannot allocate all claims|resourceclaim in use",  # DRA
        "pod number exceeded|resource fit failed|cluster is overused",  # Volcano
        "didn't have enough resources",  # KAI
    ),
    Shortage.NO_MATCHING_NODE: (
        "didn't match|didn't satisfy|untolerated taint|didn't tolerate|were unschedulable|affinity conflict",
        r"No node in the \S+ node-pool has|node-pool is topped at",  # KAI
    ),
}
"""The first match counts: a message lists every node's reason, and one full node that matches is enough."""


def classify(message: str) -> Shortage:
    filtering = message.partition(" preemption: ")[0]
    found = (shortage for shortage, signs in _SIGNS.items() if re.search("|".join(signs), filtering))
    return next(found, Shortage.UNKNOWN)


def scheduler_message(pod: Object) -> str:
    """Return the reason that a scheduler has given for not placing a pod, or ""."""
    condition = find_condition(pod, "PodScheduled")
    return text(condition.get("message")) if condition.get("status") == "False" else ""

"""What versions of a folder showed with its protection on: it may be left in a cluster (R6)."""

from collections.abc import Mapping
from dataclasses import replace

from gitops_rollout.api.values import at, sequence, text
from gitops_rollout.documents.lone import lone
from gitops_rollout.output.versions import Place, Version
from gitops_rollout.render.traffic import ROUTE
from gitops_rollout.rollout.state.draft import Head


def with_protected(place: Place, head: Head, later: list[Version]) -> Head:
    """Add what whoever applies the branch may have made of these versions, and will never prune."""
    if not any(one.state.graphs for one in (head.file, *(one.file for one in later)) if one is not None):
        return head
    protected = {
        name: value for one in reversed(later) for name, value in place.protected(one.commit).items()
    }
    rerouted = head.rerouted or any(_backends(one.files) - _backends(head.left.files) for one in later)
    return replace(head, protected={**head.protected, **protected}, rerouted=rerouted)


def _backends(files: Mapping[str, bytes]) -> set[str]:
    rules = sequence(at(lone(files.get(ROUTE, b"")), "spec", "rules"))
    return {text(at(ref, "name")) for rule in rules for ref in sequence(at(rule, "backendRefs"))}

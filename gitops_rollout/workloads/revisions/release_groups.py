"""Label the pods of a new revision with their release group: the components that serve a request together.

A label is part of the pod template, so it is added only to pods that are new anyway. It names the group that
the component was in when its template was first recorded.
"""

import re
from collections.abc import Mapping, Sequence
from hashlib import sha256

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN, Revision
from gitops_rollout.workloads.validation.names import LABEL_LENGTH

RELEASE_GROUP_LABEL = f"{LABEL_DOMAIN}/release-group"
_DIGEST_LENGTH = 8


def group_by_component(kind: Kind, policy: Policy, controls: Object) -> Mapping[str, str]:
    """Return each grouped component's release group, from the policy or else from the spec's controls."""
    # A spec declares its groups in the same way under every strategy, but Whole has no reader for them.
    grouping = kind.under(Strategy.NEW_GRAPH).parallel
    groups = policy.components_by_release_group(grouping.groups(controls) if grouping is not None else {})
    return {component: name for name, members in groups.items() for component in sorted(members)}


def add_release_group_label(
    labels: Injection, groups: Mapping[str, str], recorded: Sequence[Revision]
) -> Injection:
    """Add the release groups, given by component, to the labels of a new revision.

    `labels` identify each component's pods. The first `recorded` revision with the same pods decides their
    group label, even if it has none. Otherwise they would restart on the way from one revision to the other,
    be that a rollout, a replaced candidate or a rollback. Adopted pods have no labels, and get none.
    """
    result = dict(labels.labels)
    for component in sorted(labels.labels.keys() | groups.keys()):
        own = labels.labels_for(component)
        earlier = (revision.injection.labels_for(component) for revision in recorded)
        group = next(
            (other.get(RELEASE_GROUP_LABEL) for other in earlier if _identity(other) == _identity(own)),
            _label_value(groups[component]) if component in groups else None,
        )
        if own and group is not None:
            result[component] = {**result.get(component, {}), RELEASE_GROUP_LABEL: group}
    return Injection(result)


def _identity(labels: Mapping[str, str]) -> Mapping[str, str]:
    return {key: value for key, value in labels.items() if key != RELEASE_GROUP_LABEL}


def _label_value(name: str) -> str:
    """Return a group's name, or, if Kubernetes would refuse it as a label, its usable part and a digest."""
    usable = re.sub(r"[^A-Za-z0-9_.-]+", "-", name).strip("-_.")
    if usable == name and len(name) <= LABEL_LENGTH:
        return name
    digest = sha256(name.encode(errors="replace")).hexdigest()[:_DIGEST_LENGTH]
    return f"{usable[: LABEL_LENGTH - _DIGEST_LENGTH - 1]}-{digest}".lstrip("-")

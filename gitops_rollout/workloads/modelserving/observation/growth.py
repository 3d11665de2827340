"""Recognise a ModelServing for which Kthena creates no more groups.

Before it creates a group, Kthena stores the roles in a ControllerRevision that is named by their templates.
When only a role's replicas or limits change, the name stays and the immutable data would have to change. A
version without `role_replicas_recorded` stops there. It writes a new record once the old one is deleted.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.modelserving.schema import DEFAULT_REPLICAS, ROLE_CONTROLS


@dataclass(frozen=True, slots=True)
class RoleRecord:
    """The `GrowthRecord` of Kthena."""

    def settings(self, manifest: Object) -> Json:
        return _role_settings(at(manifest, "spec", "template", "roles"))

    def is_stale(self, live: Object, controller_revisions: Iterable[Object]) -> bool:
        name = f"{text(at(live, 'metadata', 'name'))}-{text(at(live, 'status', 'updateRevision'))}"
        return any(
            at(revision, "metadata", "name") == name
            and _role_settings(at(revision, "data", "data")) != self.settings(live)
            for revision in controller_revisions
        )


def _role_settings(roles: Json) -> Json:
    return {
        text(role.get("name")): {
            "replicas": DEFAULT_REPLICAS,
            **{field: role[field] for field in ROLE_CONTROLS if role.get(field) is not None},
        }
        for role in map(mapping, sequence(roles))
    }

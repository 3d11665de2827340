"""A read-only view of a ModelServing document, used by the validation rules."""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_names, roles_of, worker_count
from gitops_rollout.workloads.modelserving.schema import (
    DEFAULT_REPLICAS,
    ROLE_ROLLING_UPDATE,
    TEMPLATE_FIELDS,
)
from gitops_rollout.workloads.validation.pod_templates import PodTemplate
from gitops_rollout.workloads.values import read_count

ROLES_PATH = "spec.template.roles"


@dataclass(frozen=True)
class ServingManifest:
    """A ModelServing that may be invalid.

    Values of the wrong type read as absent and are reported elsewhere.
    """

    value: Object

    @property
    def name(self) -> str:
        return text(at(self.value, "metadata", "name"))

    @property
    def spec(self) -> Object:
        return mapping(self.value.get("spec"))

    @property
    def template(self) -> Object:
        return mapping(self.spec.get("template"))

    @property
    def strategy(self) -> Object:
        return mapping(self.spec.get("rolloutStrategy"))

    @property
    def by_role(self) -> bool:
        """Whether the strategy is RoleRollingUpdate."""
        return self.strategy.get("type") == ROLE_ROLLING_UPDATE

    @property
    def replicas(self) -> int:
        return read_count(self.spec.get("replicas"), DEFAULT_REPLICAS)

    def roles(self) -> Iterator[tuple[str, Object]]:
        """Yield the path and value of each role, in order."""
        return iter(self._roles)

    @cached_property
    def _roles(self) -> list[tuple[str, Object]]:
        return [(f"{ROLES_PATH}[{index}]", role) for index, role in enumerate(roles_of(self.value))]

    def role_names(self) -> frozenset[str]:
        return role_names(self.value)

    def templates(self) -> Iterator[PodTemplate]:
        """Yield the entry and worker pod templates that the roles define."""
        return iter(self._templates)

    @cached_property
    def _templates(self) -> list[PodTemplate]:
        return [
            PodTemplate(f"{path}.{field}", template, field == "entryTemplate" or worker_count(role) > 0)
            for path, role in self.roles()
            for field in TEMPLATE_FIELDS
            if isinstance(template := role.get(field), dict)
        ]

"""Read the references of routes and pools to their Gateways."""

from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, at, text
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP
from gitops_rollout.workloads.routes.kthena.objects import NamespacedName


@dataclass(frozen=True, slots=True)
class ParentRef:
    """A `parentRef` of a route or a pool, with all defaults filled in."""

    group: str
    kind: str
    namespace: str
    name: str
    section: str = ""
    port: str = ""

    @classmethod
    def read(cls, reference: Json, namespace: str) -> ParentRef:
        """Parse a `parentRef`. `namespace` is that of the referring object, and is the default."""
        group = at(reference, "group")
        return cls(
            GATEWAY_GROUP if group is None else text(group),
            text(at(reference, "kind")) or "Gateway",
            text(at(reference, "namespace")) or namespace,
            text(at(reference, "name")),
            text(at(reference, "sectionName")),
            str(at(reference, "port") or ""),
        )

    @property
    def namespaced_name(self) -> NamespacedName:
        return self.namespace, self.name

    @property
    def is_gateway(self) -> bool:
        return (self.group, self.kind) == (GATEWAY_GROUP, "Gateway")

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"

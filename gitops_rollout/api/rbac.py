"""Kubernetes RBAC permissions as values."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, order=True)
class Permission:
    """Permission to use one verb on one resource.

    `resource` may name a subresource, such as `pods/proxy`. An empty `namespace` means the whole cluster.
    """

    group: str
    resource: str
    namespace: str
    verb: str
    name: str = ""
    """The only object that it covers; empty for all."""

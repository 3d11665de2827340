"""One right on an API server, in the words of RBAC."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, order=True)
class Right:
    """`resource` may name a subresource, `pods/proxy`; without a namespace, in the whole cluster."""

    group: str
    resource: str
    namespace: str
    verb: str

"""Validate a ReferenceGrant offline, as the API server would.

This follows the ReferenceGrant CRD of Gateway API v1.6.1, where v1 and v1beta1 have the same schema. In the
definitions, `Fields` takes the fields and then the required names, and `Items(x, 16, 1)` is a list of 1 to
16.
"""

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.schema.field_types import (
    GROUP,
    KIND,
    NAMESPACE,
    REFERENCE,
    object_schema,
)
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import API_VERSIONS
from gitops_rollout.workloads.routes.gateway_api.schema.nodes import Fields, Items


def grant_problems(grant: Object) -> tuple[Problem, ...]:
    """Return every reason why the API server would reject this ReferenceGrant."""
    return tuple(GRANT.problems(grant))


_FROM = Fields({"group": GROUP, "kind": KIND, "namespace": NAMESPACE}, ("group", "kind", "namespace"))
_TO = Fields(REFERENCE, ("group", "kind"))

_SPEC = Fields({"from": Items(_FROM, 16, 1), "to": Items(_TO, 16, 1)}, ("from", "to"))
GRANT = object_schema("ReferenceGrant", API_VERSIONS, spec=_SPEC)

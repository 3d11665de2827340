"""Keep the chart version labels of a ModelServing's unchanged roles.

Kthena hashes these labels, although they are no part of a revision. When roles roll on their own, a new chart
version that changes one role would otherwise restart the others too.
"""

from collections.abc import Sequence

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.workloads.chart_labels import without_version_labels
from gitops_rollout.workloads.modelserving.revision.canonical_form import (
    projections,
    role_name,
    roles_by_name,
    roles_of,
    with_roles,
)


def keep_previous_chart_labels(earlier: Sequence[Object], new: Object) -> Object:
    """Return `new` with each role from a chart as written in the first `earlier` text with an equal one."""
    forms = projections(new)
    roles = roles_by_name(new)
    previous = {
        name: role
        for text in reversed(earlier)
        for role in roles_of(text)
        if (name := role_name(role)) in roles
        and any(without_version_labels(side) != side for side in (role, roles[name]))
        and forms_equal(projections(text)[name], forms[name])
    }
    if not previous:
        return new
    result = with_roles(new, (roles | previous).values())
    return result if forms_equal(dict(projections(result)), dict(forms)) else new

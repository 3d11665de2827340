"""Read a ModelServing from the cluster so that it can be compared with the spec in Git."""

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.kinds.modelserving.revision.canonical_form import with_roles
from gitops_rollout.kinds.modelserving.schema import TEMPLATE_FIELDS
from gitops_rollout.kinds.modelserving.validation.check import check_model_serving
from gitops_rollout.kinds.protocol import CheckResult
from gitops_rollout.kinds.rendering.metadata import clean_live_template
from gitops_rollout.kinds.validation.upstream import LIVE_RULES


def read_live(live: Object) -> CheckResult:
    """Validate and split a live ModelServing, ignoring everything that the user did not write.

    That is the status, server-owned metadata, and the labels that gitops-rollout injected into pod templates.
    The `serviceAccount` alias is folded into `serviceAccountName`. `live` is not mutated.
    """
    if roles := sequence(at(live, "spec", "template", "roles")):
        live = with_roles(live, (_clean_role(role) if isinstance(role, dict) else role for role in roles))
    return check_model_serving(live, "", upstream=LIVE_RULES)


def _clean_role(role: Object) -> Object:
    templates: Object = {
        field: clean_live_template(mapping(role[field]))
        for field in TEMPLATE_FIELDS
        if isinstance(role.get(field), dict)
    }
    return {**role, **templates}

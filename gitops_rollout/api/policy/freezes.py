"""Parse Freeze documents (apiVersion gitops-rollout.io/v1alpha1).

Problems have the code UNKNOWN_FIELD or FREEZE_INVALID. An invalid Freeze freezes everything, so that a typo
cannot let a rollout through.
"""

from pydantic import ValidationError

from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.validation import validation_problems

INVALID_FREEZE_REASON = "it cannot be read, so everything is frozen; correct it or remove it"


def read_freeze(value: Object) -> tuple[Freeze, tuple[Problem, ...]]:
    """Parse a Freeze. If it is invalid, return its problems and a permanent freeze of all namespaces."""
    name = text(at(value, "metadata", "name"))
    freeze, problems = _validate_freeze(value.get("spec"))
    if freeze is None:
        return Freeze(name=name, reason=INVALID_FREEZE_REASON), problems
    return freeze.with_derived(name=name), ()


def _validate_freeze(spec: Json) -> tuple[Freeze | None, tuple[Problem, ...]]:
    if spec is not None and not isinstance(spec, dict):
        return None, (Problem(path="spec", code="FREEZE_INVALID", message="expected a mapping"),)
    try:
        freeze = Freeze.model_validate(spec or {})
    except ValidationError as error:
        problems = validation_problems(Freeze, error, "FREEZE_INVALID")
        return None, tuple(problem.under("spec") for problem in problems)
    if freeze.start is not None and freeze.end is not None and freeze.end <= freeze.start:
        message = "`until` must be later than `from`; write the time at which the freeze ends"
        return None, (Problem(path="spec.until", code="FREEZE_INVALID", message=message),)
    return freeze, ()

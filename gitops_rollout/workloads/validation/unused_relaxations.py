"""Find the relaxed rules that have no effect on a set of specs."""

from collections.abc import Collection, Iterable, Sequence

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.crd_schema import ANY, Schema
from gitops_rollout.api.settings.relaxed_rules import UPDATE_CODES, UPSTREAM_CODES, RelaxedRule
from gitops_rollout.workloads.validation.upstream import is_relaxed


def why_unused(rule: RelaxedRule, warnings: Iterable[Problem], schemas: Collection[Schema]) -> str:
    """Explain why a rule with a valid code relaxes nothing; empty if it does.

    `warnings` are those of all specs, and `schemas` those of `spec` in every kind. A rule about updates
    matches only during a change, so only its path is checked.
    """
    if rule.code in UPDATE_CODES:
        root, *names = rule.path.split(".")
        if root != "spec" or any(_has_field(schema, names) for schema in schemas):
            return ""
        return f"no workload kind has the field {rule.path}; write it as the refusal does, or remove it"
    is_used = any(is_relaxed(warning) and rule.matches(warning.code, warning.path) for warning in warnings)
    if is_used or rule.code not in UPSTREAM_CODES:
        return ""
    return f"{rule} matches no problem of an upstream rule; write it as the refusal does, or remove it"


def _has_field(schema: Schema, names: Sequence[str]) -> bool:
    # Any name may follow in a free-form mapping, and its keys may contain dots.
    if not names or schema.preserves_unknown or schema.type == ANY or schema.values is not None:
        return True
    if schema.items is not None:
        return _has_field(schema.items, names)
    return names[0] in schema.fields and _has_field(schema.fields[names[0]], names[1:])

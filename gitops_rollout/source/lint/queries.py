"""Find custom queries that would pass whatever the new revision (the candidate) does.

These rules look only at the check, and need no workload.
"""

from collections.abc import Iterator
from dataclasses import replace
from math import inf

import promql_parser as promql

from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.policy.checks import Check, fill_placeholders

_UNBOUNDED = (-inf, inf)
_NEVER_NEGATIVE = ("rate", "irate", "increase", "abs", "changes", "resets", "count_over_time")


def find_query_faults(check: Check, query: str) -> Iterator[str]:
    # If the query renders the same for stable and for the candidate, it does not tell them apart.
    stable_subject = QuerySubject("namespace", "workload", "stable")
    rendered = fill_placeholders(
        query, replace(stable_subject, revision="candidate", stable=stable_subject), 300
    )
    if rendered == fill_placeholders(query, stable_subject, 300):
        yield "its query does not select the candidate, so stable can hide a failure; write metric{{pods}}"
    expression = promql.parse(rendered)
    # For example, `sum(rate(errors[5m])) or vector(0)` is 0 even if nothing is scraped.
    fallback = _value_without_series(expression)
    if fallback is not None and _accepts(check, fallback, fallback):
        yield (
            f"its query returns {fallback:g}, which passes, when Prometheus has no series of the candidate; "
            "instead of vector(…) write a fallback that depends on those series, such as `or 0 * "
            "sum(metric{{pods}})`"
        )
    low, high = _value_range(expression)
    if _accepts(check, low, high):
        yield (
            f"its query returns values from {low:g} to {high:g}, all within its limits; tighten the limit "
            "(one percent is 1% or 0.01), and leave comparisons to max and min"
        )


def _accepts(check: Check, low: float, high: float) -> bool:
    return (check.minimum is None or check.minimum <= low) and (
        check.maximum is None or high <= check.maximum
    )


def _value_without_series(node: promql.Expr) -> float | None:
    """Evaluate an expression on an empty database; None if it has no value, or none that is known here."""
    match node:
        case promql.NumberLiteral():
            return node.val
        case promql.ParenExpr():
            return _value_without_series(node.expr)
        case promql.AggregateExpr() if str(node.op) in ("sum", "min", "max", "avg"):
            return _value_without_series(node.expr)
        case promql.Call() if node.func.name == "vector":
            return _value_without_series(node.args[0])
        case promql.BinaryExpr():
            return _combine(str(node.op), _value_without_series(node.lhs), _value_without_series(node.rhs))
    return None


def _combine(operator: str, left: float | None, right: float | None) -> float | None:
    if operator == "or":
        return right if left is None else left
    if left is None or right is None:
        return None
    results = {"+": left + right, "-": left - right, "*": left * right, "/": left / right if right else None}
    return results.get(operator)


def _value_range(node: promql.Expr) -> tuple[float, float]:
    """Bound the values of an expression."""
    match node:
        case promql.ParenExpr():
            return _value_range(node.expr)
        case promql.AggregateExpr() if str(node.op) in ("sum", "min", "max", "avg"):
            return (0, inf) if _value_range(node.expr)[0] >= 0 else _UNBOUNDED
        case promql.Call() if node.func.name in _NEVER_NEGATIVE:
            return 0, inf
        case promql.BinaryExpr():
            return _binary_range(node)
    return _UNBOUNDED


def _binary_range(node: promql.BinaryExpr) -> tuple[float, float]:
    """Bound the values of a binary expression; unbounded unless it has one of two known forms."""
    operator = str(node.op)
    # `a > bool b` is 0 or 1, and a share such as failed requests / all requests lies between them.
    if (node.modifier and node.modifier.return_bool) or (operator == "/" and _is_part_of(node.lhs, node.rhs)):
        return 0, 1
    # A plain comparison is a filter: `x < 5` yields only values below 5.
    if operator in ("<", "<=", ">", ">=") and isinstance(node.rhs, promql.NumberLiteral):
        low, high = _value_range(node.lhs)
        return (low, min(high, node.rhs.val)) if "<" in operator else (max(low, node.rhs.val), high)
    return _UNBOUNDED


def _is_part_of(part: promql.Expr, whole: promql.Expr) -> bool:
    """Return whether two sums of rates differ only in that the first selects fewer series."""
    match part, whole:
        case promql.AggregateExpr() as left, promql.AggregateExpr() as right:
            return str(left.op) == str(right.op) == "sum" and _is_part_of(left.expr, right.expr)
        case promql.Call() as first, promql.Call() as second if first.func.name in ("rate", "increase"):
            return first.func.name == second.func.name and _is_part_of(first.args[0], second.args[0])
        case promql.MatrixSelector() as fewer, promql.MatrixSelector() as more:
            return _constraints(fewer) >= _constraints(more)
    return False


def _constraints(node: promql.MatrixSelector) -> set[object]:
    selector = node.vector_selector
    matchers = ((matcher.name, str(matcher.op), matcher.value) for matcher in selector.matchers.matchers)
    return {(selector.name, selector.offset, node.range), *matchers}

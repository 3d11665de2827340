"""The pod labels and generated objects through which other objects address a workload.

They are predicted from the spec, without a cluster, in order to tell whether a selector or a reference in
another manifest points at the workload.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text

ANY_VALUE = ".*"
"""A pattern for a label whose value cannot be predicted."""


@dataclass(frozen=True, slots=True)
class PodLabels:
    """The labels of a set of pods. `patterns` are regular expressions for the values that vary by pod."""

    fixed: Mapping[str, Json]
    patterns: Mapping[str, str] = field(default_factory=dict)
    hashes: frozenset[str] = frozenset()
    """The labels among `patterns` in which the controller stores a hash of the pod's template."""

    def may_match(self, selector: Object) -> bool:
        """Return whether a LabelSelector may select one of these pods."""
        labels, expressions = mapping(selector.get("matchLabels")), sequence(selector.get("matchExpressions"))
        return all(self._has(key, value) for key, value in labels.items()) and all(
            self._satisfies(mapping(expression)) for expression in expressions
        )

    def _has(self, key: str, value: Json) -> bool:
        pattern = self.patterns.get(key)
        if pattern is not None and re.fullmatch(pattern, str(value)):
            return True
        return key in self.fixed and self.fixed[key] == value

    def _satisfies(self, expression: Object) -> bool:
        """Return whether some pod may satisfy one `matchExpressions` entry.

        The negative operators look only at the fixed labels, because a label that varies may be absent or
        have another value.
        """
        key, values = text(expression.get("key")), sequence(expression.get("values"))
        outcomes = {
            "In": any(self._has(key, value) for value in values),
            "NotIn": self.fixed.get(key) not in values,
            "Exists": key in self.fixed or key in self.patterns,
            "DoesNotExist": key not in self.fixed,
        }
        return outcomes.get(text(expression.get("operator")), False)


@dataclass(frozen=True, slots=True)
class Exposure:
    """The pod labels of one revision, and related objects in its namespace as (kind, name)."""

    pods: tuple[PodLabels, ...] = ()
    generated: frozenset[tuple[str, str]] = frozenset()
    """Services and pools that the controller creates in front of the pods."""
    attached: frozenset[tuple[str, str]] = frozenset()
    """Objects that the controller adds to the pods, so that no pod template names them."""


def template_labels(value: Json) -> tuple[PodLabels, ...]:
    """Return the labels of every pod template in an object of any kind."""
    if at(value, "spec", "containers"):
        return (PodLabels(mapping(at(value, "metadata", "labels"))),)
    members = value.values() if isinstance(value, dict) else sequence(value)
    return tuple(labels for member in members for labels in template_labels(member))

"""Canonical forms: values that Kubernetes considers equal become identical JSON, which can be hashed.

Equality is that of Go's equality.Semantic.DeepEqual on the typed value. Quantities compare by amount, absent
equals null, nil equals an empty list or map, and zero equals absent unless the field is a pointer. List order
matters, and no defaults are applied. Unlike in Go, unknown fields are kept and reported instead of dropped.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.go_types import Table, TypeRef
from gitops_rollout.api.semantics.paths import Path, format_path
from gitops_rollout.api.semantics.scalars import (
    SCALAR_FORMS,
    ZERO_FORMS,
    WrongType,
    untyped_form,
    wrong_type_error,
)


@dataclass(frozen=True, slots=True)
class CanonicalResult:
    """The result of canonicalising a value."""

    form: Json
    """The canonical form. Equal values have equal `canonical_bytes(form)`.

    It is meaningless if there are `problems`.
    """
    problems: tuple[Problem, ...]
    """Type errors, with code TYPE and paths relative to the value."""
    unknown: tuple[str, ...]
    """The paths of fields that the type table does not know."""


_CANONICAL = json.JSONEncoder(
    sort_keys=True, separators=(",", ":"), ensure_ascii=False, allow_nan=False, check_circular=False
)


def canonicalize(value: Json, type_: TypeRef, types: Table) -> CanonicalResult:
    """Compute the canonical form of a value, and collect its type errors and unknown fields."""
    canonicalizer = _Canonicalizer(types)
    form = canonicalizer.form(value, type_, None)
    return CanonicalResult(form, tuple(canonicalizer.problems), tuple(canonicalizer.unknown))


def canonical_bytes(form: Json) -> bytes:
    """Serialize a form so that equal forms give equal bytes on every machine."""
    return _CANONICAL.encode(form).encode()


def forms_equal(old: Json, new: Json) -> bool:
    """Return whether two forms have equal canonical bytes. Python's `==` would equate 1, 1.0 and True."""
    return old is new or (
        old == new and (isinstance(old, str) or canonical_bytes(old) == canonical_bytes(new))
    )


def fold_aliases(pod_template: Object) -> Object:
    """Return a pod template in which the deprecated `serviceAccount` became `serviceAccountName`.

    Use this only for templates from a cluster or from legacy history, where the API server writes both
    fields. If they differ, `serviceAccountName` wins and `alias_conflict` warns. The argument is not mutated.
    """
    spec = mapping(pod_template.get("spec"))
    if "serviceAccount" not in spec:
        return pod_template
    name = text(spec.get("serviceAccountName")) or spec["serviceAccount"]
    rest = {key: item for key, item in spec.items() if key != "serviceAccount"}
    return {**pod_template, "spec": {**rest, "serviceAccountName": name}}


def fold_aliases_unless_conflicting(pod_template: Object) -> Object:
    """Apply `fold_aliases`, unless the two fields conflict. A conflict must stay visible as a difference."""
    return pod_template if alias_conflict(pod_template) else fold_aliases(pod_template)


def alias_conflict(pod_template: Object) -> tuple[Problem, ...]:
    """Warn when a template names two different service accounts."""
    spec = mapping(pod_template.get("spec"))
    alias, name = text(spec.get("serviceAccount")), text(spec.get("serviceAccountName"))
    if not alias or not name or alias == name:
        return ()
    message = "differs from serviceAccountName, which wins; remove the deprecated field"
    return (Problem(path="spec.serviceAccount", code="ALIAS_CONFLICT", message=message),)


@dataclass(slots=True)
class _Canonicalizer:
    """Walks a value along its Go type (a `TypeRef`), building the canonical form and collecting problems."""

    types: Table
    problems: list[Problem] = field(default_factory=list)
    unknown: list[str] = field(default_factory=list)

    def form(self, value: Json, type_: TypeRef, path: Path) -> Json:
        if isinstance(type_, str):
            try:
                return ZERO_FORMS[type_] if value is None else SCALAR_FORMS[type_](value)
            except WrongType as error:
                return self._report_type_error(error, path)
        kind, element_type = type_
        if kind == "*":  # a pointer
            return None if value is None else self.form(value, element_type, path)
        if kind == "struct":
            return self._struct(value, self.types[str(element_type)], path)
        if kind == "[]":
            return self._list(value, element_type, path)
        return self._map(value, element_type, path)

    def _struct(self, value: Json, fields: Mapping[str, TypeRef], path: Path) -> Json:
        if not isinstance(value, dict):
            return {} if value is None else self._report_type_error(wrong_type_error("mapping", value), path)
        result: Object = {}
        for name, item in value.items():
            if item is None:
                continue
            type_ = fields.get(name)
            if type_ is None:
                self.unknown.append(format_path((path, name)))
                result[name] = untyped_form(item)
                continue
            if type_ == "s" and isinstance(item, str):  # fast path: half of all values are strings
                if item:
                    result[name] = item
                continue
            form = self.form(item, type_, (path, name))
            # A zero value is the same as an absent field, unless the field is a pointer.
            is_set = form != ZERO_FORMS[type_] if isinstance(type_, str) else form or type_[0] == "*"
            if is_set:
                result[name] = form
        return result

    def _list(self, value: Json, element_type: TypeRef, path: Path) -> Json:
        if not isinstance(value, list):
            return [] if value is None else self._report_type_error(wrong_type_error("list", value), path)
        return [self.form(item, element_type, (path, index)) for index, item in enumerate(value)]

    def _map(self, value: Json, element_type: TypeRef, path: Path) -> Json:
        if not isinstance(value, dict):
            return {} if value is None else self._report_type_error(wrong_type_error("mapping", value), path)
        return {key: self.form(item, element_type, (path, key)) for key, item in value.items()}

    def _report_type_error(self, error: WrongType, path: Path) -> Json:
        self.problems.append(Problem(path=format_path(path), code="TYPE", message=str(error)))
        return None

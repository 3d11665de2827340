"""A person's decision against a change, which `abort` and `rollback` record.

A veto names the values that the rejected rollout introduced, because later revisions carry them along. A
revision that has all of them is held if it was committed before the decision. A later one may be a fix, so it
starts by a person's merge.
"""

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Literal

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.text.markdown import break_autolinks, code_span
from gitops_rollout.workloads.revisions.changed_fields import Field, FieldValues, describe_fields


@dataclass(frozen=True, slots=True)
class VetoedValue:
    field: tuple[str, ...]
    """The component, the container and the path."""
    digest: str

    @classmethod
    def read(cls, values: FieldValues, field: Field) -> VetoedValue:
        return cls(_flatten(field), _digest_value(values.get(field)))

    @property
    def parsed_field(self) -> Field:
        return Field(self.field[0], self.field[1], self.field[2:])


@dataclass(frozen=True, slots=True)
class Veto:
    revision: str
    attempt: int
    """The attempt in which the person decided."""
    command: Literal["abort", "rollback"]
    values: tuple[VetoedValue, ...]
    commit: str = ""
    """The source's head at that time. If the source did not answer, the next pass that reads it adds one."""
    by: str = ""
    reason: str = ""
    completed: bool = False
    """Whether a later commit has asked for that very revision again, and it has become stable."""

    @property
    def fields(self) -> list[Field]:
        return [value.parsed_field for value in self.values]

    @property
    def outcome(self) -> str:
        """Return the decision as a predicate of the revision or its workload."""
        return "was aborted" if self.command == "abort" else "was rolled back"

    def matches(self, values: FieldValues) -> bool:
        """Return whether a revision has all the rejected values."""
        return bool(self.values) and all(
            value.digest == _digest_value(values.get(value.parsed_field)) for value in self.values
        )

    def with_fields(self, names: Mapping[Field, Field]) -> Veto:
        renamed = (VetoedValue(_flatten(names[value.parsed_field]), value.digest) for value in self.values)
        return replace(self, values=tuple(renamed))

    def describe(self, pipeline: str = "") -> str:
        """Name the values and the decision, in a form that is safe in Markdown."""
        where = f" in {pipeline}" if pipeline else ""
        by = f" by {_quote(self.by)}" if self.by else ""
        reason = f" ({_quote(self.reason)})" if self.reason else ""
        return f"{self.describe_values()}, which {self.outcome}{where}{by}{reason}"

    def describe_values(self) -> str:
        names = describe_fields(self.fields)
        if len({field.path[-1:] for field in self.fields}) > 1:
            return f"the changes of {self.revision} ({names})"
        return f"the {names or 'spec'} of {self.revision}"


@dataclass(frozen=True, slots=True)
class VetoedOffer:
    """An offered revision that has the values of a veto, but was committed after it."""

    revision: str
    cause: str
    """The result of `Veto.describe`."""


def _digest_value(value: Iterable[Json] | None) -> str:
    """Hash a field's value, which may be a whole file of a ConfigMap. None stands for a missing field."""
    return hashlib.sha256(canonical_bytes(None if value is None else list(value))).hexdigest()[:16]


def _flatten(field: Field) -> tuple[str, ...]:
    return (field.component, field.container, *field.path)


def _quote(text: str) -> str:
    return code_span(break_autolinks(text).replace("<!--", "<!\N{WORD JOINER}--"), 200)

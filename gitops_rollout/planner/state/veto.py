"""A decision against a change, which `abort`, `rollback` and an automatic rollback record.

A veto names the values that the rejected rollout introduced, because later revisions carry them along. Nobody
knows which one was at fault, so each counts. A revision that keeps any of them is held if it was committed
before a person's decision. Otherwise it may be a fix, so it starts by a person's merge.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Literal

from gitops_rollout.api.text.markdown import break_autolinks, code_span
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.workloads.revisions.changed_fields import Field, FieldValues, describe_fields
from gitops_rollout.workloads.revisions.spellings import digest_value, list_marks, list_traits, normalize_path

_MAX_MARKS = 32
_OUTCOMES = {"abort": "was aborted", "rollback": "was rolled back", "failure": "failed and was rolled back"}


@dataclass(frozen=True, slots=True)
class VetoedValue:
    field: tuple[str, ...]
    """The component, the container and the path."""
    digest: str
    marks: tuple[str, ...] = ()
    """The digests of its other spellings, and of its new parts."""
    image: str = ""

    @classmethod
    def read(cls, old: FieldValues, new: FieldValues, field: Field) -> VetoedValue:
        value = new.get(field)
        marks = sorted(list_marks(field, old.get(field), value))[:_MAX_MARKS]
        image = str(value[0]) if value and field.is_image else ""
        return cls(_flatten(field), digest_value(value), tuple(marks), image)

    @property
    def parsed_field(self) -> Field:
        return Field(self.field[0], self.field[1], self.field[2:])

    @property
    def is_removal(self) -> bool:
        return self.digest == digest_value(None)

    def is_in(self, values: FieldValues, accepted: FieldValues | None = None) -> bool:
        """Return whether a revision has this value, in any spelling.

        Given the values of an `accepted` revision, look in every container, but only for what is new.
        """
        own = self.parsed_field
        path = normalize_path(own)
        alike = [field for field in values if normalize_path(field) == path]
        if self.is_removal:
            is_respelt = any(field[:2] == own[:2] for field in alike)
            return not is_respelt and (accepted is None or own in accepted)
        for field in alike:
            traits = list_traits(field, values[field])
            if accepted is not None:
                traits -= list_traits(field, accepted.get(field))
            if (accepted is not None or field[:2] == own[:2]) and traits & {self.digest, *self.marks}:
                return True
        return False


@dataclass(frozen=True, slots=True)
class Veto:
    revision: str
    attempt: int
    """The attempt in which the person decided."""
    command: Literal["abort", "rollback", "failure"]
    values: tuple[VetoedValue, ...]
    commit: str = ""
    """The source's head at that time. If the source did not answer, the next pass that reads it adds one."""
    by: str = ""
    reason: str = ""
    completed: bool = False
    """Whether that very revision has become stable after all."""

    @property
    def fields(self) -> list[Field]:
        return [value.parsed_field for value in self.values]

    @property
    def has_several_changes(self) -> bool:
        return len({field.path[-1:] for field in self.fields}) > 1

    @property
    def outcome(self) -> str:
        """Return the decision as a predicate of the revision or its workload."""
        return _OUTCOMES[self.command]

    def matches(self, values: FieldValues) -> bool:
        """Return whether a revision has all the rejected values."""
        return bool(self.values) and all(value.is_in(values) for value in self.values)

    def narrow(self, values: Iterable[VetoedValue]) -> Veto | None:
        """Return the veto with only these of its values, as a message names it; None without any."""
        kept = tuple(values)
        return replace(self, values=kept) if kept else None

    def with_fields(self, names: Mapping[Field, Field]) -> Veto:
        renamed = (replace(value, field=_flatten(names[value.parsed_field])) for value in self.values)
        return replace(self, values=tuple(renamed))

    def describe(self, pipeline: str = "") -> str:
        """Name the values and the decision, in a form that is safe in Markdown."""
        where = f" in {pipeline}" if pipeline else ""
        by = f" by {_quote(self.by)}" if self.by else ""
        reason = f" ({_quote(self.reason)})" if self.reason else ""
        images = first_few([*dict.fromkeys(_quote(value.image) for value in self.values if value.image)])
        values = f"{self.describe_values()} ({images})" if images else self.describe_values()
        return f"{values}, which {self.outcome}{where}{by}{reason}"

    def describe_values(self) -> str:
        names = describe_fields(self.fields)
        if self.has_several_changes:
            return f"the changes of {self.revision} ({names})"
        return f"the {names or 'spec'} of {self.revision}"


@dataclass(frozen=True, slots=True)
class VetoedOffer:
    """An offered revision that has values of a veto, but may be a fix."""

    revision: str
    cause: str
    """The result of `Veto.describe`."""


def _flatten(field: Field) -> tuple[str, ...]:
    return (field.component, field.container, *field.path)


def _quote(text: str) -> str:
    return code_span(break_autolinks(text).replace("<!--", "<!\N{WORD JOINER}--"), 200)

"""Validate a policy's `windows` and Freeze documents (apiVersion gitops-rollout.io/v1alpha1).

Problems have the code UNKNOWN_FIELD or FREEZE_INVALID. An invalid Freeze freezes everything, so that a typo
cannot let a rollout through.
"""

import re
from datetime import datetime
from typing import Annotated

from pydantic import AfterValidator, BeforeValidator, Field, ValidationError
from pydantic import WithJsonSchema as Schema

from gitops_rollout.api.base_model import DURATION_SCHEMA, DocumentModel
from gitops_rollout.api.duration import parse_duration_value
from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.api.policy.calendar import Freeze, Window, check_cron, check_length
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.spelling.instants import parse_instant, parse_zone
from gitops_rollout.api.validation import validation_problems

_NAMESPACE = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", re.ASCII)
INVALID_FREEZE_REASON = "it cannot be read, so everything is frozen; correct it or remove it"


def _parse_instant(value: Json) -> datetime:
    return parse_instant(text(value))


def _check_namespaces(value: list[str]) -> list[str]:
    if not value:
        raise ValueError("an empty list freezes nothing; leave namespaces out to freeze all of them")
    return value


def _check_namespace(value: str) -> str:
    if not _NAMESPACE.fullmatch(value):
        raise ValueError(
            f"{value[:40]!r} is not a namespace name; use at most 63 characters: a-z, 0-9 and inner dashes"
        )
    return value


Instant = Annotated[datetime, BeforeValidator(_parse_instant), Schema({"type": "string"})]
Namespaces = Annotated[
    list[Annotated[str, AfterValidator(_check_namespace)]], AfterValidator(_check_namespaces)
]
Length = Annotated[int, BeforeValidator(parse_duration_value), AfterValidator(check_length), DURATION_SCHEMA]


class WindowModel(DocumentModel):
    """One window: when it opens and for how long."""

    cron: Annotated[str, AfterValidator(check_cron)] = Field(
        description=(
            'When the window opens, in cron syntax: minute, hour, day, month, weekday, such as "0 9 * * 1-5".'
        )
    )
    duration: Length = Field(description="How long the window stays open, such as 8h; at most 31d.")
    tz: Annotated[str, AfterValidator(parse_zone)] = Field(
        description="The time zone of the cron line, such as Europe/Berlin or UTC."
    )


def window_from_model(model: WindowModel) -> Window:
    return Window(model.cron, model.duration, model.tz)


class FreezeModel(DocumentModel):
    """A period in which no rollout advances."""

    start: Instant | None = Field(
        None,
        alias="from",
        description="Start of the freeze, such as 2026-12-20T00:00:00+01:00; immediately by default.",
    )
    until: Instant | None = Field(
        None, description="End of the freeze, exclusive; by default it lasts until you remove the file."
    )
    reason: str | None = Field("", description="The reason, shown wherever a step waits.")
    namespaces: Namespaces | None = Field(None, description="Namespaces to freeze; all by default.")


def read_freeze(value: Object) -> tuple[Freeze, tuple[Problem, ...]]:
    """Parse a Freeze. If it is invalid, return its problems and a permanent freeze of all namespaces."""
    name = text(at(value, "metadata", "name"))
    model, problems = _validate_freeze(value.get("spec"))
    if model is None:
        return Freeze(name, reason=INVALID_FREEZE_REASON), problems
    return Freeze(name, model.start, model.until, model.reason or "", tuple(model.namespaces or ())), ()


def _validate_freeze(spec: Json) -> tuple[FreezeModel | None, tuple[Problem, ...]]:
    if spec is not None and not isinstance(spec, dict):
        return None, (Problem(path="spec", code="FREEZE_INVALID", message="expected a mapping"),)
    try:
        model = FreezeModel.model_validate(spec or {})
    except ValidationError as error:
        problems = validation_problems(FreezeModel, error, "FREEZE_INVALID")
        return None, tuple(problem.under("spec") for problem in problems)
    if model.start is not None and model.until is not None and model.until <= model.start:
        message = "`until` must be later than `from`; write the time at which the freeze ends"
        return None, (Problem(path="spec.until", code="FREEZE_INVALID", message=message),)
    return model, ()

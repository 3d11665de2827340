"""The validated field types (URLs, durations, addresses) of the settings file."""

import re
from collections.abc import Callable
from typing import Annotated

from pydantic import AfterValidator, BeforeValidator, Field, ValidationInfo, WithJsonSchema

from gitops_rollout.api.controllers import Dynamo, Kthena, parse_dynamo_mode, parse_kthena_version
from gitops_rollout.api.duration import parse_duration_value
from gitops_rollout.api.settings.dynamo_version import parse_dynamo_version
from gitops_rollout.api.settings.locations import (
    check_branch,
    check_dns_label,
    check_url,
    normalize_folder,
)
from gitops_rollout.api.settings.relaxed_rules import RelaxedRule, parse_relaxed_rule
from gitops_rollout.api.value_model import Items


def check_field_path(path: str) -> str:
    """Accept the path of a field below `spec`. Raises ValueError, which explains the syntax."""
    if not re.fullmatch(r"spec(\.[A-Za-z0-9_-]+|\[\d*\])+", path):
        raise ValueError(f"{path!r} is not a field path; write it as messages show it, such as spec.x.y")
    return path


def _expand_home(value: str, info: ValidationInfo) -> str:
    """Expand a leading `~` with the function in the validation context; this package reads no `$HOME`."""
    return str(info.context(value)) if info.context else value


def _normalize_paths(value: tuple[str, ...]) -> tuple[str, ...]:
    if not value:
        raise ValueError("name at least one folder; . is the whole repository")
    return tuple(sorted({normalize_folder(path) for path in value}))


def _normalize_root(value: str) -> str:
    if not normalize_folder(value):
        raise ValueError("the output needs a folder of its own, such as rollouts")
    return normalize_folder(value)


def _check_line(value: str) -> str:
    if not value.strip() or re.search(r"[\x00-\x1f\x7f<>]", value):
        raise ValueError("write one line of text without < or >")
    return value.strip()


def _optional(parse: Callable[[str], object]) -> BeforeValidator:
    return BeforeValidator(lambda value: None if value is None else parse(str(value)))


def _parse_address(value: object) -> tuple[str, int]:
    """Parse `host:port`. An empty host means 127.0.0.1."""
    host, colon, port = value.rpartition(":") if isinstance(value, str) else ("", "", "")
    if not colon or not port.isascii() or not port.isdigit() or int(port) > 65535:
        raise ValueError(
            "write a host and a port, such as 127.0.0.1:8080; 0.0.0.0:8080 listens on all interfaces"
        )
    return host.strip("[]") or "127.0.0.1", int(port)


def _parse_timer(value: object) -> int:
    """Parse a duration, and cut it to 100000d: timers overflow not far beyond that."""
    return min(parse_duration_value(value), 100_000 * 86_400)


Duration = Annotated[int, BeforeValidator(_parse_timer)]
Url = Annotated[str, AfterValidator(check_url), AfterValidator(_expand_home)]
Branch = Annotated[str, AfterValidator(check_branch)]
Name = Annotated[str, AfterValidator(check_dns_label)]
Line = Annotated[str, AfterValidator(_check_line)]
Text = Annotated[str, Field(min_length=1)]
LocalPath = Annotated[Text, AfterValidator(_expand_home)]
"""A file, folder or program on the machine that runs the service."""
Number = Annotated[int, Field(ge=1)]
FieldPath = Annotated[str, AfterValidator(check_field_path)]


Paths = Annotated[Items[str], AfterValidator(_normalize_paths)]
Root = Annotated[str, AfterValidator(_normalize_root)]
KthenaName = Annotated[Kthena | None, _optional(parse_kthena_version)]
DynamoName = Annotated[Dynamo | None, _optional(parse_dynamo_mode)]
DynamoVersion = Annotated[str | None, _optional(parse_dynamo_version)]
RelaxedRuleEntry = Annotated[
    RelaxedRule,
    BeforeValidator(lambda value: parse_relaxed_rule(str(value))),
    WithJsonSchema({"type": "string"}),
]
Address = Annotated[tuple[str, int], BeforeValidator(_parse_address)]

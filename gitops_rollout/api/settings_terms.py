"""The words of a settings file: its scalars, each checked where it is read."""

import re
from typing import Annotated

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field
from pydantic.alias_generators import to_camel

from gitops_rollout.api.controllers import Dynamo, Kthena, which_dynamo, which_kthena
from gitops_rollout.api.duration import seconds
from gitops_rollout.api.places import branch, folder, name, overlapping, url
from gitops_rollout.api.settings import field_path
from gitops_rollout.api.values import text


def _duration(value: object) -> int:
    if not isinstance(value, str):
        raise ValueError("write a duration with its unit, such as 30s or 5m")
    return seconds(value)


def _paths(value: list[str]) -> tuple[str, ...]:
    """Leave out each folder that another one holds."""
    folders = sorted({folder(path) for path in value}, key=len)
    if not folders:
        raise ValueError("name at least one folder; . is the whole repository")
    kept = (one for i, one in enumerate(folders) if not any(overlapping(one, other) for other in folders[:i]))
    return tuple(sorted(kept))


def _root(value: str) -> str:
    if not folder(value):
        raise ValueError("the output needs a folder of its own, such as rollouts")
    return folder(value)


def _line(value: str) -> str:
    if not value.strip() or re.search(r"[\x00-\x1f\x7f<>]", value):
        raise ValueError("one line without < and >")
    return value.strip()


def _kthena(value: object) -> Kthena | None:
    """Read which Kthena runs; `semantic` is what the proposal was called here before."""
    return None if value is None else which_kthena(text(value) if isinstance(value, str) else str(value))


def _dynamo(value: object) -> Dynamo | None:
    return None if value is None else which_dynamo(str(value))


def _address(value: object) -> tuple[str, int]:
    host, colon, port = value.rpartition(":") if isinstance(value, str) else ("", "", "")
    if not colon or not port.isascii() or not port.isdigit() or int(port) > 65535:
        raise ValueError(
            "write a host and a port, such as 127.0.0.1:8080; 0.0.0.0:8080 listens on all interfaces"
        )
    return host.strip("[]") or "127.0.0.1", int(port)


Duration = Annotated[int, BeforeValidator(_duration)]
Url = Annotated[str, AfterValidator(url)]
Branch = Annotated[str, AfterValidator(branch)]
Name = Annotated[str, AfterValidator(name)]
Line = Annotated[str, AfterValidator(_line)]
Text = Annotated[str, Field(min_length=1)]
Number = Annotated[int, Field(ge=1)]
FieldPath = Annotated[str, AfterValidator(field_path)]


class StrictModel(BaseModel):
    """What every part of a settings file keeps to: camel case, strict, and nothing unknown."""

    model_config = ConfigDict(
        extra="forbid", strict=True, frozen=True, alias_generator=to_camel, defer_build=True
    )


Paths = Annotated[list[str], AfterValidator(_paths)]
Root = Annotated[str, AfterValidator(_root)]
KthenaName = Annotated[Kthena | None, BeforeValidator(_kthena)]
DynamoName = Annotated[Dynamo | None, BeforeValidator(_dynamo)]
Address = Annotated[tuple[str, int], BeforeValidator(_address)]

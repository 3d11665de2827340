"""The value types of versioned ConfigMaps.

By default, a revision includes the content of the ConfigMaps that its pods use. That
content is published as a *copy*, whose name ends in a hash of it. The *plain name* is the ConfigMap's own
name in the source.
"""

import base64
import hashlib
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, StrEnum

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem

VERSIONED_ANNOTATION = "gitops-rollout.io/versioned"
"""Set to "false" on a ConfigMap that its readers reload, so that it is never copied."""

GENERATOR_SUFFIX = re.compile(r"-[2456789bcdfghkmt]{10}$")
"""The hash of its content that kustomize appends to the name of a generated ConfigMap."""

_KEY = re.compile(r"(?!\.$|\.\.)[-._a-zA-Z0-9]{1,253}", re.ASCII)
_MAX_BYTES = 1 << 20
"""The API server's limit for all values of one ConfigMap."""
_MAX_STEM_LENGTH = 200
"""How much of the plain name a copy keeps. The result must be both an object name and a file name."""

ReadableKeys = frozenset[str] | None
"""The keys of a ConfigMap that pods can read; None for all."""


class ConfigMapMode(StrEnum):
    """Whether the ConfigMaps that a workload's pods use are part of its revision."""

    VERSIONED = "Versioned"
    UNVERSIONED = "Unversioned"


@dataclass(frozen=True, slots=True)
class ConfigMapContent:
    """The part of a ConfigMap that pods see. A pod cannot tell two equal values apart."""

    data: Mapping[str, str] = field(default_factory=dict)
    binary_data: Mapping[str, str] = field(default_factory=dict)
    """The values are base64, without line breaks."""

    def to_json(self) -> Object:
        """Return `data` and `binaryData` as in a manifest, without empty ones."""
        parts = {"data": self.data, "binaryData": self.binary_data}
        return {name: {**values} for name, values in parts.items() if values}

    def only(self, keys: ReadableKeys) -> ConfigMapContent:
        """Return the content that pods see if they can read only these keys."""
        if keys is None:
            return self
        data = {key: value for key, value in self.data.items() if key in keys}
        return ConfigMapContent(data, {key: value for key, value in self.binary_data.items() if key in keys})


def look_alike(first: ConfigMapContent | None, second: ConfigMapContent | None, keys: ReadableKeys) -> bool:
    """Return whether both contents are known, and are the same to pods that can read only these keys."""
    return first is not None and second is not None and first.only(keys) == second.only(keys)


@dataclass(frozen=True, slots=True)
class ConfigMapVersion:
    """The content of one ConfigMap in a revision."""

    name: str
    """The plain name."""
    content: ConfigMapContent
    copy_name: str
    uses_copy: bool = True
    """False for pods that started under the plain name, which must then keep this content."""


def build_version(
    workload: str, name: str, content: ConfigMapContent, *, uses_copy: bool = True
) -> ConfigMapVersion:
    """Name the copy of a ConfigMap for one workload.

    The hash covers the workload's name, too. Each copy then has one owner, which applies and prunes it.
    """
    hashed = json.dumps([workload, name, content.to_json()], sort_keys=True, separators=(",", ":"))
    suffix = hashlib.sha256(hashed.encode()).hexdigest()[:10]
    return ConfigMapVersion(name, content, f"{name[:_MAX_STEM_LENGTH].rstrip('.-')}-{suffix}", uses_copy)


def read_content(manifest: Object) -> ConfigMapContent | Problem:
    """Read the content of a ConfigMap, or return why the API server would refuse it."""
    data, binary_data = _read_values(manifest, "data"), _read_values(manifest, "binaryData")
    if isinstance(data, Problem):
        return data
    if isinstance(binary_data, Problem):
        return binary_data
    size = sum(len(value.encode()) for value in data.values())
    for key, value in binary_data.items():
        if key in data:
            return _invalid(f"binaryData.{key}", "data has this key, too; remove one of them")
        try:
            decoded = base64.b64decode(re.sub(r"[\r\n]", "", value), validate=True)
        except ValueError:
            return _invalid(f"binaryData.{key}", "this is not base64; encode it, or move it to data")
        binary_data[key], size = base64.b64encode(decoded).decode(), size + len(decoded)
    if size > _MAX_BYTES:
        return _invalid("data", f"{size} bytes, but a ConfigMap holds at most {_MAX_BYTES}; split it")
    return ConfigMapContent(data, binary_data)


def _read_values(manifest: Object, part: str) -> dict[str, str] | Problem:
    written: Json = manifest.get(part) or {}
    if not isinstance(written, dict):
        return _invalid(part, "write a mapping of keys to strings")
    values = {}
    for key, value in sorted(written.items()):
        if not _KEY.fullmatch(key):
            return _invalid(f"{part}.{key}", "a key consists of letters, digits, '-', '_' and '.'; rename it")
        if not isinstance(value, str | None):
            return _invalid(f"{part}.{key}", "a ConfigMap holds only strings; put the value in quotes")
        values[key] = value or ""
    return values


def _invalid(path: str, message: str) -> Problem:
    return Problem(path=path, code="CONFIG_INVALID", message=message)


class ConfigMapStatus(Enum):
    """The status in the source of a ConfigMap that a pod template references."""

    VERSIONED = "versioned"
    UNVERSIONED = "unversioned"
    """It opts out, or it is encrypted."""
    ABSENT = "absent"
    UNKNOWN = "unknown"
    """It is missing, but may be in a file that cannot be read."""
    REFUSED = "refused"


@dataclass(frozen=True, slots=True)
class SourceConfigMap:
    """A ConfigMap as one commit of the source has it."""

    status: ConfigMapStatus
    content: ConfigMapContent | None = None
    """Set if it is in the source, valid and not encrypted."""
    problem: Problem | None = None
    """Why the API server would refuse its content."""

"""Rules that depend on which Dynamo runtime an image holds, as far as image and override tell."""

import re
from collections.abc import Iterator
from typing import TypeAlias

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Json, text
from gitops_rollout.kinds.dynamograph.graph import Component, Graph
from gitops_rollout.kinds.written import problem

_VERSIONED = re.compile(r"v?(\d+)\.(\d+)\.(\d+)([-+._].*)?", re.ASCII)
Version: TypeAlias = tuple[int, int, int]
_HASHED = (1, 5, 0)
"""From this runtime on its version is part of what the operator's hash covers."""
_NATIVE_PICKER = (1, 5, 0)
"""From this runtime on an endpoint picker reads no eppConfig."""


def version_of(component: Component) -> Version | None:
    """Give the runtime version that the override or else the image's tag says, None when neither does."""
    return _read(text(component.value.get("runtimeVersionOverride"))) or _of_tag(component)


def _of_tag(component: Component) -> Version | None:
    image = text(component.main.get("image"))
    return _read(image.partition("@")[0].rpartition(":")[2] if ":" in image.rpartition("/")[2] else "")


def _read(written: str) -> Version | None:
    match = _VERSIONED.fullmatch(written)
    return (int(match[1]), int(match[2]), int(match[3])) if match else None


def hashed_override(component: Component) -> Json:
    """Give the override as far as pods follow it: the operator hashes versions from 1.5.0 on.

    None where the image's tag alone gives the same.
    """
    said, tagged = _hashed(version_of(component)), _hashed(_of_tag(component))
    if said == tagged:
        return None
    return ".".join(map(str, said)) if said is not None else "before 1.5.0"


def _hashed(version: Version | None) -> Version | None:
    return version if version is not None and version >= _HASHED else None


def runtime_version(graph: Graph) -> Iterator[Problem]:
    """Warn where the operator cannot tell which runtime it starts: from 1.5 on it refuses that."""
    found = [component for component in graph.components() if version_of(component) is None]
    if not found:
        return
    names = ", ".join(one.name for one in found)
    message = (
        f"{names}: the image tag is not a version such as 1.4.0. Newer operators refuse to create or change "
        "it; set runtimeVersionOverride"
    )
    yield problem(f"{found[0].path}.runtimeVersionOverride", "RUNTIME_VERSION", message)


def native_picker(graph: Graph) -> Iterator[Problem]:
    """Warn about a configuration that a newer endpoint picker does not take."""
    for component in graph.components():
        version = version_of(component)
        if component.type != "epp" or version is None or version < _NATIVE_PICKER:
            continue
        if component.value.get("eppConfig") is not None:
            message = "endpoint pickers from runtime 1.5.0 on take no eppConfig; newer operators refuse it"
            yield problem(f"{component.path}.eppConfig", "RUNTIME_VERSION", message)


def bare_picker(graph: Graph) -> Iterator[Problem]:
    """Refuse an endpoint picker without configuration, unless its runtime takes none."""
    for component in graph.components():
        version = version_of(component)
        bare = component.type == "epp" and component.value.get("eppConfig") is None
        if bare and (version is None or version < _NATIVE_PICKER):
            message = "an endpoint picker before runtime 1.5.0 needs its configuration"
            yield problem(f"{component.path}.eppConfig", "REQUIRED", message)

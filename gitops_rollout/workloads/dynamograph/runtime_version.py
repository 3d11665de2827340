"""The Dynamo runtime version of a component.

The version comes from `runtimeVersionOverride`, or else from the tag of the image that runs Dynamo: that of
the `runtime` init container in sidecar mode, and otherwise that of `main`. From 1.5.0 on, the operator
includes it in the worker hash.
"""

import re

from gitops_rollout.api.json_values import Json, Object, text
from gitops_rollout.workloads.dynamograph.constants import MAIN_CONTAINER, RUNTIME_CONTAINER
from gitops_rollout.workloads.dynamograph.manifest import Component, find_container

_NUMBER = "(0|[1-9][0-9]*)"
_PRERELEASE = "(?:0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
_VERSION_PATTERN = re.compile(rf"[vV]?{_NUMBER}\.{_NUMBER}\.{_NUMBER}(?:-{_PRERELEASE}(?:\.{_PRERELEASE})*)?")
"""A semantic version. The operator reads no other tag, such as `1.8.0.post1`."""
type Version = tuple[int, int, int]
_HASHED_SINCE = (1, 5, 0)
"""The first runtime whose version the operator includes in its hash."""


def version_of(component: Component) -> Version | None:
    """Return the runtime version from the override or else the image tag, or None if neither has one."""
    tagged = _runtime_tag_versions(component)
    return _override(component) or (None if None in tagged else min(filter(None, tagged)))


def _override(component: Component) -> Version | None:
    return _parse_version(text(component.as_v1beta1.get("runtimeVersionOverride")))


def _runtime_tag_versions(component: Component) -> set[Version | None]:
    return set(map(_image_tag_version, runtime_containers(component)))


def runtime_containers(component: Component) -> list[Object]:
    """Return the containers that run Dynamo. Each role may have its own."""
    templates = [group.template for group in component.pod_groups]
    sidecars = [find_container(template, "initContainers", RUNTIME_CONTAINER) for template in templates]
    mains = [find_container(template, "containers", MAIN_CONTAINER) for template in templates]
    return [*filter(None, sidecars)] or mains


def _image_tag_version(container: Object) -> Version | None:
    image = text(container.get("image"))
    # An image is REGISTRY[:PORT]/NAME[:TAG][@DIGEST], so only a colon after the last slash can start a tag.
    has_tag = ":" in image.rpartition("/")[2]
    without_digest = image.partition("@")[0]
    return _parse_version(without_digest.rpartition(":")[2] if has_tag else "")


def _parse_version(version: str) -> Version | None:
    match = _VERSION_PATTERN.fullmatch(version)
    return (int(match[1]), int(match[2]), int(match[3])) if match else None


def hashed_override(component: Component) -> Json:
    """Return `runtimeVersionOverride` as far as it affects the operator's hash, and so restarts pods.

    All versions before 1.5.0 hash alike. Return None if the image tag alone gives the same hash.
    """
    override = _override(component)
    tagged = _runtime_tag_versions(component)
    if not component.uses_role_templates:  # Even in sidecar mode: recorded revisions depend on it.
        tagged.add(_image_tag_version(component.main_container))
    effective = _hashed_version(override)
    if override is None or {effective} == set(map(_hashed_version, tagged)):
        return None
    return ".".join(map(str, effective)) if effective is not None else "before 1.5.0"


def _hashed_version(version: Version | None) -> Version | None:
    return version if version is not None and version >= _HASHED_SINCE else None

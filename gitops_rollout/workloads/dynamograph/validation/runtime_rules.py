"""Validation rules that depend on the Dynamo runtime version of a component."""

from collections.abc import Iterator

from gitops_rollout.api.json_values import text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import COMPONENT_TYPES
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.runtime_version import runtime_containers, version_of
from gitops_rollout.workloads.dynamograph.validation.versions import (
    BEFORE_1_5,
    SINCE_1_4,
    SINCE_1_5,
    SINCE_1_6,
)
from gitops_rollout.workloads.validation.upstream import webhook_problem, webhook_rule
from gitops_rollout.workloads.values import problem

_NATIVE_PICKER_SINCE = (1, 5, 0)
"""The first runtime whose endpoint picker takes no eppConfig."""
_PLANS_ROLES_SINCE = (1, 6, 0)
"""The first runtime whose planner understands a template for each role."""


@webhook_rule(SINCE_1_4)
def check_version_is_known(graph: GraphManifest) -> Iterator[Problem]:
    """Check that the operator can tell the version of each component of a type that runs Dynamo."""
    unversioned = [
        component
        for component in graph.components()
        if version_of(component) is None and _must_show_version(component)
    ]
    if unversioned:
        names = ", ".join(component.name for component in unversioned)
        message = f"{names}: the image tag is not a version such as 1.4.0; set runtimeVersionOverride"
        yield problem(f"{unversioned[0].path}.runtimeVersionOverride", "RUNTIME_VERSION", message)


def _must_show_version(component: Component) -> bool:
    """A missing image has its own error, and Flux may yet substitute a variable."""
    images = [text(container.get("image")) for container in runtime_containers(component)]
    is_final = all(image and "${" not in image for image in images)
    return is_final and component.type in COMPONENT_TYPES and not component.is_lpx


def check_picker_config(graph: GraphManifest) -> Iterator[Problem]:
    """Check that an endpoint picker has an eppConfig exactly if its runtime takes one."""
    for component in (part for part in graph.components() if part.type == "epp"):
        path, version = f"{component.path}.eppConfig", version_of(component)
        is_native = version is not None and version >= _NATIVE_PICKER_SINCE
        has_config = component.as_v1beta1.get("eppConfig") is not None
        if is_native and has_config:
            message = "from runtime 1.5.0 on, an endpoint picker has no eppConfig; remove it"
            yield webhook_problem(path, "RUNTIME_VERSION", message, SINCE_1_5)
        elif not is_native and not has_config:
            # Of an unknown version, newer operators ask for the version instead.
            message = "an endpoint picker before runtime 1.5.0 needs its configuration"
            yield webhook_problem(path, "REQUIRED", message, BEFORE_1_5 if version is None else None)


@webhook_rule(SINCE_1_6)
def check_planner_version(graph: GraphManifest) -> Iterator[Problem]:
    """Check that a planner is new enough for the roles that have pod templates of their own."""
    for component in (
        graph.components() if any(part.uses_role_templates for part in graph.components()) else ()
    ):
        version = version_of(component)
        if component.type == "planner" and version is not None and version < _PLANS_ROLES_SINCE:
            message = "beside roles with pod templates, a planner needs runtime 1.6.0 or newer"
            yield problem(component.path, "RUNTIME_VERSION", message)

"""The releases of Dynamo's operator that have a rule, and the fields and values that each release added.

The bundled CRD is the union of all known releases. `check_release_has_fields` narrows it to the one that the
settings name. All of this was read in Dynamo's source and release notes; no release was run.
"""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.dynamo_version import NEWEST_DYNAMO, DynamoVersions
from gitops_rollout.workloads.dynamograph.constants import (
    DISAGGREGATED_SET,
    GROVE_STRATEGY,
    WORKLOAD_PROVIDER,
)
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.roles import MULTINODE_ROLES, list_roles
from gitops_rollout.workloads.validation.upstream import UpstreamRules, schema_problem, webhook_problem

RELEASES = DynamoVersions()
"""Every release, as opposed to the development builds between them."""
SINCE_1_6, SINCE_1_7 = DynamoVersions(since="v1.6"), DynamoVersions(since="v1.7")
BEFORE_1_6, ONLY_1_6 = DynamoVersions(before="v1.6"), DynamoVersions(since="v1.6", before="v1.7")

_ADDED_ANNOTATION_VALUES = (
    (GROVE_STRATEGY, "Coherent", "v1.6"),
    (WORKLOAD_PROVIDER, DISAGGREGATED_SET, "v1.7"),
)


def with_assumed_version(upstream: UpstreamRules) -> UpstreamRules:
    """Without a configured release, accept what any release accepts, and warn if the newest refuses it."""
    if upstream.version is not None:
        return upstream
    return replace(upstream, version=NEWEST_DYNAMO, assumed_because="`dynamoVersion` is not set")


def check_release_has_fields(graph: GraphManifest) -> Iterator[Problem]:
    """Reject the fields and values that the configured release lacks."""
    for key, value, release in _ADDED_ANNOTATION_VALUES:
        if graph.annotations().get(key) == value:
            message = f'"{value}" needs Dynamo {release} or newer'
            yield webhook_problem(
                f"metadata.annotations[{key}]", "ENUM", message, DynamoVersions(before=release)
            )
    for component in graph.components():
        for path, release in _added_fields(component):
            message = f"it needs Dynamo {release} or newer"
            yield schema_problem(path, "UNKNOWN_FIELD", message, DynamoVersions(before=release))
        for role in MULTINODE_ROLES:
            if at(component.as_v1beta1, "multinode", role) is not None:
                message = "only development builds before v1.5 had it; move its content to an entry of roles"
                yield schema_problem(f"{component.path}.multinode.{role}", "UNKNOWN_FIELD", message, RELEASES)


def _added_fields(component: Component) -> Iterator[tuple[str, str]]:
    """Yield the path of each field that came after v1.4, and the release that added it."""
    value, path = component.as_v1beta1, component.path
    if value.get("roles") is not None:
        yield f"{path}.roles", "v1.5"
    for index, role in enumerate(list_roles(value)):
        for field in ("replicas", "podTemplate"):
            if role.get(field) is not None:
                yield f"{path}.roles[{index}].{field}", "v1.6"
    if value.get("lpx") is not None:
        yield f"{path}.lpx", "v1.6"
    if at(value, "lpx", "experimental", "checkpoint") is not None:
        yield f"{path}.lpx.experimental.checkpoint", "v1.7"

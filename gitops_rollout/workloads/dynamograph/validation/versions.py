"""The releases of Dynamo's operator that have a rule, and the fields and values that each release added.

The bundled CRD is the union of all known releases. `check_release_has_fields` narrows it to the one that the
settings name. All of this was read in the CRDs and the source of each release; no release was run.
"""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Json, at, mapping, sequence
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.go_types import ADDED_FIELDS, TypeRef
from gitops_rollout.api.semantics.paths import Path, format_path
from gitops_rollout.api.settings.dynamo_version import NEWEST_DYNAMO, DynamoVersions
from gitops_rollout.workloads.dynamograph.constants import (
    DISAGGREGATED_SET,
    GROVE_STRATEGY,
    WORKLOAD_PROVIDER,
)
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.roles import MULTINODE_ROLES
from gitops_rollout.workloads.dynamograph.schema import type_table
from gitops_rollout.workloads.validation.upstream import UpstreamRules, schema_problem, webhook_problem

RELEASES = DynamoVersions()
"""Every release, as opposed to the development builds between them."""
SINCE_1_4, SINCE_1_5, SINCE_1_6, SINCE_1_7, SINCE_1_8 = (DynamoVersions(since=f"v1.{n}") for n in range(4, 9))
BEFORE_1_5, BEFORE_1_6, BEFORE_1_7, BEFORE_1_8 = (DynamoVersions(before=f"v1.{n}") for n in range(5, 9))
ONLY_1_6 = DynamoVersions(since="v1.6", before="v1.7")

_ADDED_FIELDS = {
    **{
        (struct, name): release
        for struct in ("dynamo.Component", "dynamo.Service")
        for name, release in (("roles", "v1.5"), ("lpx", "v1.6"), ("retune", "v1.8"))
    },
    ("dynamo.ComponentRole", "replicas"): "v1.6",
    ("dynamo.ComponentRole", "podTemplate"): "v1.6",
    **{(struct, name): "v1.8" for struct, fields in ADDED_FIELDS["1.37"].items() for name in fields},
    **{("dynamo.ExtraPodSpec", name): "v1.8" for name in ADDED_FIELDS["1.37"]["core.PodSpec"]},
}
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
    spec_type = ("struct", "dynamo.AlphaSpec" if graph.is_v1alpha1 else "dynamo.BetaSpec")
    for path, release in _find_added_fields(graph.spec, spec_type, (None, "spec")):
        message = f"it needs Dynamo {release} or newer"
        yield schema_problem(format_path(path), "UNKNOWN_FIELD", message, DynamoVersions(before=release))
    for component in graph.components():
        for role in MULTINODE_ROLES:
            if at(component.as_v1beta1, "multinode", role) is not None:
                message = "only development builds before v1.5 had it; move its content to an entry of roles"
                yield schema_problem(f"{component.path}.multinode.{role}", "UNKNOWN_FIELD", message, RELEASES)


def _find_added_fields(value: Json, type_: TypeRef, path: Path) -> Iterator[tuple[Path, str]]:
    """Yield the path of each field that came after v1.4, and the release that added it."""
    if isinstance(type_, str):
        return
    shape, element = type_
    if shape == "*":
        yield from _find_added_fields(value, element, path)
    for index, member in enumerate(sequence(value) if shape == "[]" else ()):
        yield from _find_added_fields(member, element, (path, index))
    for name, member in mapping(value).items():
        if shape == "map":
            yield from _find_added_fields(member, element, (path, name))
        elif shape == "struct" and member is not None:
            if release := _ADDED_FIELDS.get((str(element), name)):
                yield (path, name), release
            yield from _find_added_fields(member, type_table()[str(element)].get(name, "raw"), (path, name))

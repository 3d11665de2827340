"""Fill in the Flux or Argo CD objects that apply a pipeline's output.

If the tool already reads the output's repository, its URL, credentials and namespace are used again.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline
from gitops_rollout.errors import BadSettings
from gitops_rollout.onboarding.deploy import shipped
from gitops_rollout.onboarding.deploy.carried import (
    _assume_variable_owners,
    carry_to_argocd,
    carry_to_flux,
    find_predecessors,
)
from gitops_rollout.onboarding.proposal.cluster_facts import ClusterFacts, name_of, namespace_of
from gitops_rollout.source.lint.manifests.sync_fields import FIELDS, Treatment
from gitops_rollout.source.lint.manifests.sync_objects import find_repository
from gitops_rollout.source.parsed_source import Source


class SyncTool(StrEnum):
    """A program that applies the output branch."""

    FLUX = "flux"
    ARGOCD = "argocd"

    @property
    def display_name(self) -> str:
        """Its name in a sentence."""
        return "Flux" if self is SyncTool.FLUX else "Argo CD"


_READ_SECRET = "rollouts-read"  # noqa: S105  # the name of a Secret
_SOURCE_KINDS = {SyncTool.FLUX: "GitRepository", SyncTool.ARGOCD: "Application"}
_DEFAULT_NAMESPACES = {SyncTool.FLUX: "flux-system", SyncTool.ARGOCD: "argocd"}
_SCHEMES = ("http://", "https://", "ssh://", "git@")
_FLUX_ACCESS = tuple(
    name for name, rule in FIELDS["GitRepository"].items() if rule.treatment is Treatment.CARRIED
)
"""The fields by which a GitRepository reaches its repository."""


@dataclass(frozen=True, slots=True)
class SyncSetup:
    """The objects that make a tool apply one pipeline's output."""

    tool: SyncTool
    namespace: str
    output: OutputSettings
    objects: list[Object]
    model: str
    """The existing object whose access to the repository is used again. If it is "", `secret` is needed."""
    secret: str


def detect_sync_tool(cluster: ClusterFacts, source_url: str) -> SyncTool | None:
    """Return the only installed tool, or the only one that reads the source. Raises BadSettings for two."""
    installed = [tool for tool, kind in _SOURCE_KINDS.items() if kind in cluster.served]
    in_use = [tool for tool in installed if _find_readers(tool, cluster, source_url)]
    if len(tools := in_use or installed) > 1:
        raise BadSettings("the cluster has both Flux and Argo CD; choose one with --sync")
    return next(iter(tools), None)


def build_sync_setup(
    tool: SyncTool, pipeline: Pipeline, cluster: ClusterFacts, *, is_alone: bool, source: Source | None = None
) -> SyncSetup:
    """Return the objects for a pipeline. Unless it `is_alone`, their names include its own."""
    owners = find_predecessors(
        "Kustomization" if tool is SyncTool.FLUX else "Application", pipeline, cluster, source
    )
    readers = _find_readers(tool, cluster, pipeline.output.url)
    own_readers = [find_repository(owner, readers) or owner for owner in owners]
    model = next((reader for reader in (*own_readers, *readers) if reader in readers), {})
    neighbours = [model] if model else owners[:1] or cluster.of_kind(_SOURCE_KINDS[tool])
    namespaces = {namespace_of(value) for value in neighbours}
    namespace = min(namespaces) if len(namespaces) == 1 else _DEFAULT_NAMESPACES[tool]
    prefix = "" if is_alone else f"{pipeline.name}."
    if tool is SyncTool.FLUX:
        # Service accounts, decryption keys and variables are looked up in the Kustomization's own namespace.
        bound = (
            owner
            for owner in owners
            if at(owner, "spec", "serviceAccountName")
            or at(owner, "spec", "decryption")
            or at(owner, "spec", "postBuild", "substituteFrom")
        )
        home = next(map(namespace_of, bound), namespace)
        if source is not None and not any(at(owner, "spec", "postBuild") for owner in owners):
            owners += _assume_variable_owners(source, home)
        objects = carry_to_flux(owners, *_flux_objects(pipeline.output, model, namespace, prefix, home))
    else:
        objects = [
            carry_to_argocd(owners, value) for value in _argocd_objects(pipeline.output, model, prefix)
        ]
    for value in objects:
        value["metadata"] = {
            **mapping(value["metadata"]),
            "name": prefix + name_of(value),
            "namespace": namespace_of(value) or namespace,
        }
    title = f"{model['kind']} {namespace}/{name_of(model)}" if model else ""
    return SyncSetup(tool, namespace, pipeline.output, objects, title, prefix + _READ_SECRET)


def build_request_rights(setups: Sequence[SyncSetup]) -> list[Object]:
    """Return the admission policy and the roles that let the service ask the tool for a sync."""
    objects: list[Object] = []
    for namespace in sorted({setup.namespace for setup in setups}):
        *policy, role, binding = shipped.read_objects(f"deploy/{setups[0].tool}/request-sync/rights.yaml")
        for value in (role, binding):
            mapping(value["metadata"])["namespace"] = namespace
        if setups[0].tool is SyncTool.FLUX:
            sources: list[Json] = [
                name_of(setup.objects[0]) for setup in setups if setup.namespace == namespace
            ]
            mapping(sequence(role["rules"])[0])["resourceNames"] = sources
        objects += [*(() if objects else policy), role, binding]
    return objects


def _find_readers(tool: SyncTool, cluster: ClusterFacts, url: str) -> list[Object]:
    """Return the tool's objects that read this repository; first the Applications that apply a workload."""
    readers = [value for value in cluster.of_kind(_SOURCE_KINDS[tool]) if _spelling_of(url, value)]
    return sorted(readers, key=lambda reader: _applies_workload(reader, cluster), reverse=True)


def _applies_workload(application: Object, cluster: ClusterFacts) -> bool:
    resources = sequence(at(application, "status", "resources"))
    names = (
        [text(at(item, field)) for field in ("group", "kind", "namespace", "name")] for item in resources
    )
    return any(cluster.is_workload(*name) for name in names)


def _spelling_of(url: str, reader: Object) -> str:
    """Return the reader's own URL for the repository, by which its credentials are found, or ""."""
    sources = (at(reader, "spec", "source"), *sequence(at(reader, "spec", "sources")))
    urls = [text(at(reader, "spec", "url")), *(text(at(source, "repoURL")) for source in sources)]
    return next((own for own in urls if own.startswith(_SCHEMES) and same_repository(own, url)), "")


def _flux_objects(
    output: OutputSettings, model: Object, namespace: str, prefix: str, home: str
) -> list[Object]:
    """Return the GitRepository for `namespace`, and the Kustomization for `home`."""
    (source,) = shipped.read_objects("deploy/flux/source/source.yaml")
    (parent,) = shipped.read_objects("deploy/flux/workloads.yaml")
    access: Object = {"url": output.url, "secretRef": {"name": prefix + _READ_SECRET}}
    if model:
        access = {name: value for name, value in mapping(model["spec"]).items() if name in _FLUX_ACCESS}
    kept = {name: value for name, value in mapping(source["spec"]).items() if name not in _FLUX_ACCESS}
    source["spec"] = {**access, **kept, "ref": {"branch": output.branch}}
    source_ref: Object = {"kind": "GitRepository", "name": prefix + name_of(source)}
    if home != namespace:
        source_ref["namespace"] = namespace
    spec: Object = {
        **mapping(parent["spec"]),
        "sourceRef": source_ref,
        "path": "./" + "/".join(filter(None, (output.root, "_flux"))),
        "targetNamespace": home,
    }
    if prefix:
        spec["namePrefix"] = prefix
    if prefix or home != namespace:
        patch = f"- {{op: replace, path: /spec/sourceRef, value: {json.dumps(source_ref)}}}\n"
        spec["patches"] = [*sequence(spec["patches"]), {"target": {"kind": "Kustomization"}, "patch": patch}]
    return [source, with_at({**parent, "spec": spec}, ("metadata", "namespace"), home)]


def _argocd_objects(output: OutputSettings, model: Object, prefix: str) -> list[Object]:
    url = _spelling_of(output.url, model) or output.url
    fields: Object = {"repoURL": url, "revision": output.branch, "targetRevision": output.branch}
    fields["project"] = text(at(model, "spec", "project")) or "default"
    (listing,) = shipped.read_objects(f"deploy/argocd/{shipped.KUSTOMIZATION}")
    files = (f"deploy/argocd/{text(name)}" for name in sequence(listing["resources"]))
    objects = [
        mapping(_fill(value, fields, output.root)) for file in files for value in shipped.read_objects(file)
    ]
    for value in objects:
        metadata = mapping(at(value, "spec", "template", "metadata"))
        metadata["name"] = prefix + text(metadata["name"])
    return objects


def _fill(value: Json, fields: Object, root: str) -> Json:
    """Set `fields` wherever they occur, and move the paths and their segment numbers to `root`."""
    if isinstance(value, dict):
        return {name: fields.get(name) or _fill(member, fields, root) for name, member in value.items()}
    if isinstance(value, list):
        return [_fill(member, fields, root) for member in value]
    if not isinstance(value, str):
        return value
    parts = root.split("/") if root else []
    if value.startswith("rollouts/"):
        return "/".join((*parts, value.removeprefix("rollouts/")))
    return re.sub(r"(?<=\.path\.segments )\d+", lambda number: str(int(number[0]) + len(parts) - 1), value)

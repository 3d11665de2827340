"""Fill in the Flux or Argo CD objects that apply a pipeline's output.

`build_sync_setup` starts from the shipped manifests, and copies from two kinds of existing object:

- A *reader* is a GitRepository or an Application that already reads the output's repository. Its URL,
  credentials and namespace are used again.
- An *owner* is a Kustomization or an Application that has applied the workloads so far. `carried` copies its
  settings, such as the service account.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import (
    Json,
    Object,
    at,
    mapping,
    name_of,
    namespace_of,
    sequence,
    text,
    with_at,
)
from gitops_rollout.api.settings.integrations import ForgeSettings
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline
from gitops_rollout.api.settings.source_forge import source_forge
from gitops_rollout.setup.deploy import shipped
from gitops_rollout.setup.deploy.carried import (
    assume_variable_owners,
    carry_to_argocd,
    carry_to_flux,
    find_predecessors,
)
from gitops_rollout.setup.deploy.plan import SyncLogin
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.lint.manifests.sync_fields import FIELDS, Treatment
from gitops_rollout.source.lint.manifests.sync_objects import find_repository, is_self_sync
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.sync_review import Destination
from gitops_rollout.source.sync_overlays import list_sources


class SyncTool(StrEnum):
    """A program that applies the output branch."""

    FLUX = "flux"
    ARGOCD = "argocd"

    @property
    def display_name(self) -> str:
        """Its name in a sentence."""
        return "Flux" if self is SyncTool.FLUX else "Argo CD"

    @property
    def syncer_kind(self) -> str:
        return "Kustomization" if self is SyncTool.FLUX else "Application"


READ_SECRET = "rollouts-read"  # noqa: S105  # the name of a Secret
"""The names of the Secrets that `install` manages end with this."""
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
    """The kind and name of the reader whose credentials are used; empty without one."""
    login: SyncLogin
    access: Object
    """The fields by which a GitRepository reaches the repository."""


def detect_sync_tool(cluster: ClusterFacts, source_url: str) -> SyncTool | None:
    """Return the only installed tool, or the only one that reads the source. Raises BadSettings for two."""
    installed = [tool for tool, kind in _SOURCE_KINDS.items() if kind in cluster.served]
    in_use = [tool for tool in installed if _find_readers(tool, cluster, source_url)]
    tools = in_use or installed
    if len(tools) > 1:
        raise BadSettings("the cluster has both Flux and Argo CD; choose one with --sync")
    return next(iter(tools), None)


def build_sync_setup(  # noqa: PLR0913
    tool: SyncTool,
    pipeline: Pipeline,
    cluster: ClusterFacts,
    *,
    is_alone: bool,
    source: Source | None = None,
    destination: Destination | None = None,
    has_token: bool = False,
) -> SyncSetup:
    """Return the objects for a pipeline. Its name prefixes theirs, unless it is the only one (`is_alone`).

    `has_token` says that the user will give the tool a token, so that it needs no deploy key.
    """
    output = pipeline.output
    owners = find_predecessors(tool.syncer_kind, pipeline, cluster, source)
    reader = _choose_reader(_find_readers(tool, cluster, output.url), owners)
    namespace = _choose_namespace(tool, cluster, reader, owners)
    prefix = "" if is_alone else f"{pipeline.name}."
    access = _choose_access(
        tool, output.url, reader, prefix + READ_SECRET, None if has_token else pipeline.forge
    )

    if tool is SyncTool.FLUX:
        sync_namespace = _choose_kustomization_namespace(owners, default=namespace)
        if destination and destination.namespace:
            sync_namespace = destination.namespace
        # The source may use Flux's variables although no owner was seen that sets them.
        if source is not None and not any(at(owner, "spec", "postBuild") for owner in owners):
            owners += assume_variable_owners(source, sync_namespace)
        repository = build_git_repository(access, output.branch)
        source_ref: Object = {"kind": "GitRepository", "name": prefix + name_of(repository)}
        if sync_namespace != namespace:
            source_ref["namespace"] = namespace
        kustomization = _build_kustomization(output, source_ref, sync_namespace, prefix)
        objects = carry_to_flux(owners, repository, kustomization, destination)
    else:
        application_sets = _build_application_sets(output, text(access["url"]), reader, prefix)
        objects = [
            carry_to_argocd(owners, application_set, destination) for application_set in application_sets
        ]

    for manifest in objects:
        manifest["metadata"] = {
            **mapping(manifest["metadata"]),
            "name": prefix + name_of(manifest),
            "namespace": namespace_of(manifest) or namespace,
        }
    return SyncSetup(
        tool=tool,
        namespace=namespace,
        output=output,
        objects=objects,
        model=f"{reader['kind']} {namespace}/{name_of(reader)}" if reader else "",
        login=_describe_login(tool, namespace, access, pipeline),
        access=access,
    )


def find_source_access(
    setup: SyncSetup, pipeline: Pipeline, cluster: ClusterFacts, *, has_token: bool
) -> tuple[Object, SyncLogin]:
    """Return how the tool of a pipeline's output reaches its source."""
    url = pipeline.source.url
    if same_repository(url, pipeline.output.url):
        return setup.access, setup.login
    readers = (
        each for each in _find_readers(setup.tool, cluster, url) if namespace_of(each) == setup.namespace
    )
    access = _choose_access(
        setup.tool,
        url,
        next(readers, {}),
        f"source.{READ_SECRET}",
        None if has_token else source_forge(pipeline),
    )
    return access, replace(_describe_login(setup.tool, setup.namespace, access, pipeline), is_source=True)


def _choose_access(
    tool: SyncTool, url: str, reader: Object, secret: str, forge: ForgeSettings | None
) -> Object:
    """Use the reader's URL and credentials, or else a Secret that `install` fills."""
    if reader and tool is SyncTool.FLUX:
        return {name: value for name, value in mapping(reader["spec"]).items() if name in _FLUX_ACCESS}
    if reader:
        url = _spelling_of(url, reader)
    elif forge and forge.url == "https://github.com":  # its API creates deploy keys, but no tokens
        url = f"ssh://git@github.com/{forge.repository}.git"
    return {"url": url, "secretRef": {"name": secret}}


def _describe_login(tool: SyncTool, namespace: str, access: Object, pipeline: Pipeline) -> SyncLogin:
    secret = text(at(access, "secretRef", "name"))
    return SyncLogin(tool.value, namespace, text(access.get("url")), secret, pipeline.name)


def build_request_rights(setups: Sequence[SyncSetup]) -> list[Object]:
    """Return the admission policy and the roles that let the service ask the tool for a sync."""
    objects: list[Object] = []
    for namespace in sorted({setup.namespace for setup in setups}):
        tool = setups[0].tool
        *admission_policy, role, binding = shipped.read_objects(f"deploy/{tool}/request-sync/rights.yaml")
        if not objects:
            objects += admission_policy  # it is cluster-scoped, so one copy serves all namespaces
        mapping(role["metadata"])["namespace"] = namespace
        mapping(binding["metadata"])["namespace"] = namespace
        if tool is SyncTool.FLUX:
            # Limit the role to the generated GitRepositories. Each is the first object of its setup.
            repositories: list[Json] = [
                name_of(setup.objects[0]) for setup in setups if setup.namespace == namespace
            ]
            mapping(sequence(role["rules"])[0])["resourceNames"] = repositories
        objects += [role, binding]
    return objects


def _choose_reader(readers: Sequence[Object], owners: Sequence[Object]) -> Object:
    """Prefer a reader that an owner uses. The result is empty if there is no reader."""
    for owner in owners:
        # A Kustomization reads through a GitRepository. An Application is its own reader.
        reader = find_repository(owner, readers) or owner
        if reader in readers:
            return reader
    return readers[0] if readers else {}


def _choose_namespace(tool: SyncTool, cluster: ClusterFacts, reader: Object, owners: Sequence[Object]) -> str:
    """Return the namespace for the GitRepository or the ApplicationSets, beside the existing objects."""
    if reader:
        return namespace_of(reader)  # its credentials are there
    if owners:
        return namespace_of(owners[0])
    in_use = {namespace_of(value) for value in cluster.of_kind(_SOURCE_KINDS[tool])}
    return in_use.pop() if len(in_use) == 1 else _DEFAULT_NAMESPACES[tool]


def _choose_kustomization_namespace(owners: Sequence[Object], default: str) -> str:
    """Flux looks up service accounts, decryption keys and variables in the Kustomization's own namespace."""
    for owner in owners:
        if (
            at(owner, "spec", "serviceAccountName")
            or at(owner, "spec", "decryption")
            or at(owner, "spec", "postBuild", "substituteFrom")
        ):
            return namespace_of(owner)
    return default


def _find_readers(tool: SyncTool, cluster: ClusterFacts, url: str) -> list[Object]:
    """Return the tool's objects that read this repository; first the Applications that apply a workload."""
    readers = [value for value in cluster.of_kind(_SOURCE_KINDS[tool]) if _spelling_of(url, value)]
    return sorted(readers, key=lambda reader: (not _applies_workload(reader, cluster), is_self_sync(reader)))


def _applies_workload(application: Object, cluster: ClusterFacts) -> bool:
    for resource in sequence(at(application, "status", "resources")):
        identity = [text(at(resource, field)) for field in ("group", "kind", "namespace", "name")]
        if cluster.is_workload(*identity):
            return True
    return False


def _spelling_of(url: str, reader: Object) -> str:
    """Return the reader's own URL for the repository, by which its credentials are found, or ""."""
    urls = [
        text(at(reader, "spec", "url")),
        *(text(at(source, "repoURL")) for source in list_sources(reader)),
    ]
    return next((own for own in urls if own.startswith(_SCHEMES) and same_repository(own, url)), "")


def build_git_repository(access: Object, branch: str) -> Object:
    """Point the shipped GitRepository at a branch."""
    (repository,) = shipped.read_objects("deploy/flux/source/source.yaml")
    defaults = {
        name: value for name, value in mapping(repository["spec"]).items() if name not in _FLUX_ACCESS
    }
    repository["spec"] = {**access, **defaults, "ref": {"branch": branch}}
    return repository


def _build_kustomization(output: OutputSettings, source_ref: Object, namespace: str, prefix: str) -> Object:
    """Return the parent Kustomization, which creates those in the output's folder `_flux`."""
    (parent,) = shipped.read_objects("deploy/flux/workloads.yaml")
    spec: Object = {
        **mapping(parent["spec"]),
        "sourceRef": source_ref,
        "path": f"./{output.root}/_flux" if output.root else "./_flux",
        "targetNamespace": namespace,
    }
    if prefix:
        spec["namePrefix"] = prefix
    if prefix or "namespace" in source_ref:
        # The children expect the GitRepository under its default name, in their own namespace.
        patch = f"- {{op: replace, path: /spec/sourceRef, value: {json.dumps(source_ref)}}}\n"
        spec["patches"] = [*sequence(spec["patches"]), {"target": {"kind": "Kustomization"}, "patch": patch}]
    return with_at({**parent, "spec": spec}, ("metadata", "namespace"), namespace)


def _build_application_sets(output: OutputSettings, url: str, reader: Object, prefix: str) -> list[Object]:
    """Point the shipped ApplicationSets at the output branch, in the reader's project."""
    fields: Object = {
        "repoURL": url,
        "revision": output.branch,
        "targetRevision": output.branch,
        "project": text(at(reader, "spec", "project")) or "default",
    }
    (kustomization,) = shipped.read_objects(f"deploy/argocd/{shipped.KUSTOMIZATION}")
    application_sets = []
    for file_name in sequence(kustomization["resources"]):
        for manifest in shipped.read_objects(f"deploy/argocd/{text(file_name)}"):
            application_set = mapping(_fill(manifest, fields, output.root))
            application_metadata = mapping(at(application_set, "spec", "template", "metadata"))
            application_metadata["name"] = prefix + text(application_metadata["name"])
            application_sets.append(application_set)
    return application_sets


def _fill(value: Json, fields: Object, root: str) -> Json:
    """Set `fields` wherever they occur, and move all paths to `root`."""
    if isinstance(value, dict):
        return {name: fields.get(name) or _fill(member, fields, root) for name, member in value.items()}
    if isinstance(value, list):
        return [_fill(member, fields, root) for member in value]
    return _move_to_root(value, root) if isinstance(value, str) else value


def _move_to_root(value: str, root: str) -> str:
    """Adapt a string of the shipped manifests, which assume that the output's root is `rollouts`."""
    folders = root.split("/") if root else []
    if value.startswith("rollouts/"):
        return "/".join((*folders, value.removeprefix("rollouts/")))
    # Templates pick a folder by its position, as in `index .path.segments 1`. The root's depth shifts that.
    shift = len(folders) - 1
    return re.sub(r"(?<=\.path\.segments )\d+", lambda position: str(int(position[0]) + shift), value)

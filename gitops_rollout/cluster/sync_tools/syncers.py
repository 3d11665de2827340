"""Read the objects of Flux and Argo CD into one form, and find those that sync a folder of the output."""

import posixpath
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from functools import cached_property

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable, NotServed
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.locations import repository_id
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.infra.ports import Cluster
from gitops_rollout.output.manifests import WORKLOAD_SUBFOLDERS
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.output.render.flux import FLUX_FOLDER
from gitops_rollout.output.render.root import CLUSTER, OTHERS
from gitops_rollout.output.render.services_folder import SERVICES
from gitops_rollout.planner.state.facts import SyncState
from gitops_rollout.planner.state.followed_service import FollowedService
from gitops_rollout.source.sync_folders import IN_CLUSTER, target_cluster
from gitops_rollout.source.sync_overlays import list_sources

KUSTOMIZATION, HELM_RELEASE, GIT_REPOSITORY = "Kustomization", "HelmRelease", "GitRepository"
APPLICATION, APPLICATION_SET, PROJECT = "Application", "ApplicationSet", "AppProject"
API_VERSIONS = {
    KUSTOMIZATION: "kustomize.toolkit.fluxcd.io/v1",
    HELM_RELEASE: "helm.toolkit.fluxcd.io/v2",
    GIT_REPOSITORY: "source.toolkit.fluxcd.io/v1",
    **dict.fromkeys((APPLICATION, APPLICATION_SET, PROJECT), "argoproj.io/v1alpha1"),
}
_FOLDER_PATTERNS = (
    *(pattern for part in WORKLOAD_SUBFOLDERS for pattern in (f"*/*/{part}", f"_{part}")),
    *(f"*/{OTHERS}", f"*/{SERVICES}", CLUSTER, FLUX_FOLDER),
)
"""The folders below the root whose names only an output has."""


def tool_object(kind: str, namespace: str, name: str) -> ObjectName:
    """Return the name of an object of Flux or Argo CD."""
    return ObjectName(API_VERSIONS[kind].partition("/")[0], kind, namespace, name)


@dataclass(frozen=True, slots=True)
class Syncer:
    """A Kustomization, HelmRelease, Application or ApplicationSet."""

    name: ObjectName
    live: Object
    folders: tuple[tuple[str, str], ...] = ()
    """The branch and path of each folder that it reads. An unknown branch is empty. Paths may be globs."""
    objects: Mapping[ObjectName, str] | None = None
    """The objects that it applies, with their API versions; None if it does not list them."""
    is_local: bool = True
    """Whether it certainly applies to the workloads' cluster."""
    error: str = ""
    """Why it does not sync, in the tool's own words, and the name of the object that reports it."""
    repository: ObjectName | None = None
    """The GitRepository that a Kustomization reads, if that exists."""
    urls: tuple[str, ...] = ()
    """The repositories that it reads, where they are known."""
    destination: str = ""
    """The tool's name for the cluster that it applies to; empty for the one that it lives in."""
    reads_elsewhere: bool = False
    """Whether it belongs to a central tool, and reads nothing of this pipeline's output."""

    @property
    def state(self) -> SyncState:
        if not self.error:
            return SyncState.UNKNOWN
        return SyncState.REFUSED if _has_failed_to_apply(self.live) else SyncState.STALLED

    def paths_below(self, root: str, branch: str) -> list[str]:
        """Return its paths relative to an output's root. URLs are not compared: a repository has many."""
        return [
            path.removeprefix(root).lstrip("/")
            for own_branch, path in self.folders
            if f"{path}/".startswith(f"{root}/")
            and may_be_equal(own_branch, branch)
            and not self.reads_elsewhere
        ]

    def reads_output(self, root: str, branch: str, published: Collection[ObjectName]) -> bool:
        """Recognise a syncer of the output by its path, or by a ControllerRevision, which no source has."""
        if self.reads_elsewhere:
            return False
        paths = self.paths_below(root, branch)
        return any(fnmatchcase(path, pattern) for path in paths for pattern in _FOLDER_PATTERNS) or (
            any(may_be_equal(own_branch, branch) for own_branch, _ in self.folders)
            and any(name.kind == "ControllerRevision" and name in published for name in self.objects or ())
        )


@dataclass(frozen=True)
class SyncTools:
    """Everything that could be read of both tools."""

    objects: Mapping[ObjectName, Object]
    not_served: frozenset[str] = frozenset()
    """The kinds that the cluster does not have."""
    unreadable: Mapping[str, str] = field(default_factory=dict)
    """Why a kind could not be listed."""
    outage: str = ""
    """Why `syncCluster` did not answer. All kinds are then `unreadable`."""
    central_for: OutputSettings | None = None
    """The pipeline's output, if the tools run in another cluster than its workloads."""
    destinations: frozenset[str] = frozenset()
    """Those that are known to be the workloads' cluster, besides that of the output's syncers."""

    @classmethod
    def unreachable(cls, why: str) -> SyncTools:
        return cls({}, unreadable=dict.fromkeys(API_VERSIONS, why), outage=why)

    @cached_property
    def syncers(self) -> dict[ObjectName, Syncer]:
        readers = {
            KUSTOMIZATION: self._read_flux,
            HELM_RELEASE: self._read_flux,
            APPLICATION: _read_application,
            APPLICATION_SET: _read_application_set,
        }
        syncers = {
            name: readers[name.kind](name, live)
            for name, live in self.objects.items()
            if name.kind in readers
        }
        if self.central_for is None:
            return syncers
        return _narrow_to_pipeline(syncers, self.central_for, self.destinations)

    def _read_flux(self, name: ObjectName, live: Object) -> Syncer:
        spec = mapping(live.get("spec"))
        source = mapping(spec.get("sourceRef"))
        source_name = tool_object(
            GIT_REPOSITORY, text(source.get("namespace")) or name.namespace, text(source.get("name"))
        )
        repository = self.objects.get(source_name, {}) if source.get("kind") == GIT_REPOSITORY else {}
        folder = text(at(repository, "spec", "ref", "branch")), _normalize_path(spec.get("path"))
        inventory = at(live, "status", "inventory")
        kubeconfig = at(spec, "kubeConfig", "secretRef", "name") or at(
            spec, "kubeConfig", "configMapRef", "name"
        )
        return Syncer(
            name,
            live,
            (folder,),
            None
            if inventory is None
            else dict(map(_parse_inventory_entry, sequence(at(inventory, "entries")))),
            is_local="kubeConfig" not in spec,
            error=_flux_error(source_name, repository) or _flux_error(name, live),
            repository=source_name if repository else None,
            urls=(text(at(repository, "spec", "url")),),
            destination=f"{name.namespace}/{kubeconfig}" if "kubeConfig" in spec else "",
        )


def _narrow_to_pipeline(
    syncers: Mapping[ObjectName, Syncer], output: OutputSettings, destinations: frozenset[str]
) -> dict[ObjectName, Syncer]:
    """Mark the sync objects of a central Flux or Argo CD that deploy to this pipeline's cluster.

    Those for other clusters list objects with the same names, so only the destination can decide. The right
    destination is that of the sync objects which read our output.
    """
    own = {
        name: syncer
        for name, syncer in syncers.items()
        if syncer.paths_below(output.root, output.branch) and may_read(syncer, output.url)
    }
    destinations |= {
        syncer.destination
        for name, syncer in own.items()
        if name.kind != APPLICATION_SET and FLUX_FOLDER not in syncer.paths_below(output.root, output.branch)
    }
    return {
        name: replace(syncer, is_local=syncer.destination in destinations, reads_elsewhere=name not in own)
        for name, syncer in syncers.items()
    }


def may_read(syncer: Syncer, url: str) -> bool:
    """Compare only the ends of the paths: the tool may reach the same repository at another address."""
    ours, *theirs = (
        f"/{repository_id(each).partition('/')[2]}" for each in (url, *filter(None, syncer.urls))
    )
    return not theirs or any(path.endswith(ours) or ours.endswith(path) for path in theirs)


def read_sync_tools(cluster: Cluster, central_for: OutputSettings | None = None) -> SyncTools:
    """List the objects of both tools in all namespaces. A kind that cannot be read is recorded as such."""
    objects: dict[ObjectName, Object] = {}
    not_served, unreadable = set(), {}
    for kind, version in API_VERSIONS.items():
        try:
            objects |= {name_of(live, ""): live for live in cluster.listed(version, kind, "", {})}
        except NotServed:
            not_served.add(kind)
        except ClusterUnavailable as error:
            if central_for and not isinstance(error, NotReadable):
                return SyncTools.unreachable(str(error))  # each further kind would wait for its timeout too
            unreadable[kind] = str(error)
    return SyncTools(objects, frozenset(not_served), unreadable, central_for=central_for)


class OutputSyncers:
    """The syncers of one output, by folder."""

    def __init__(self, tools: SyncTools, root: str, branch: str = "") -> None:
        self._by_path: dict[str, list[Syncer]] = {}
        self._generators: list[tuple[str, Syncer]] = []
        for syncer in tools.syncers.values():
            for path in syncer.paths_below(root, branch):
                if path == FLUX_FOLDER or syncer.name.kind == APPLICATION_SET:
                    self._generators.append(("*" if path == FLUX_FOLDER else path, syncer))
                else:
                    self._by_path.setdefault(path, []).append(syncer)

    def of_folder(self, folder: str) -> list[Syncer]:
        """Return the syncers of a folder such as `serving/_others`, or else those that would create one."""
        segments = folder.split("/")
        paths = ["/".join(segments[:length]) for length in range(len(segments), -1, -1)]
        paths += [f"_{segments[-1]}"] if segments[-1] in WORKLOAD_SUBFOLDERS else []
        return [syncer for path in paths for syncer in self._by_path.get(path, ())] or [
            syncer for pattern, syncer in self._generators if fnmatchcase(folder, pattern)
        ]

    def folders_of_services(self, namespace: str, services: Iterable[FollowedService]) -> list[str]:
        """Return the folders from which the user's own Services among these are applied."""
        names = (service.name for service in services if not service.is_generated)
        return sorted({self.folder_of_service(namespace, name) for name in names})

    def folder_of_service(self, namespace: str, name: str) -> str:
        folder = f"{namespace}/{SERVICES}"
        moved = {each.name for syncer in self._by_path.get(folder, ()) for each in syncer.objects or ()}
        return folder if name in moved else f"{namespace}/{OTHERS}"

    def state_of(self, folder: str) -> SyncState:
        return max((syncer.state for syncer in self.of_folder(folder)), default=SyncState.UNKNOWN)

    def error_of(self, folder: str) -> str:
        return next((syncer.error for syncer in self.of_folder(folder) if syncer.error), "")


def conditions_of(live: Object) -> Iterator[Object]:
    return map(mapping, sequence(at(live, "status", "conditions")))


def is_automated(application: Object) -> bool:
    automated = at(application, "spec", "syncPolicy", "automated")
    return automated is not None and at(automated, "enabled") is not False


def _has_failed_to_apply(live: Object) -> bool:
    if live.get("kind") != APPLICATION:
        reasons = {text(each.get("reason")) for each in conditions_of(live) if each.get("type") == "Ready"}
        return not at(live, "spec", "suspend") and bool(reasons & {"ReconciliationFailed", "BuildFailed"})
    # The same condition reports a refused dry run and an unreachable repository.
    errors = [
        text(each.get("message")) for each in conditions_of(live) if each.get("type") == "ComparisonError"
    ]
    if errors:
        return not any(error.startswith("Failed to load") for error in errors)
    return is_automated(live) and _has_operation_failed(live)


def _has_operation_failed(application: Object) -> bool:
    operation = mapping(at(application, "status", "operationState"))
    is_retrying = operation.get("phase") == "Running" and bool(operation.get("retryCount"))
    return is_retrying or operation.get("phase") in ("Failed", "Error")


def _normalize_path(path: Json) -> str:
    return posixpath.normpath(text(path).lstrip("/"))


def may_be_equal(branch: str, other: str) -> bool:
    return branch == other or not (branch and other)


def _branch_of(revision: Json) -> str:
    return "" if revision == "HEAD" else text(revision).removeprefix("refs/heads/")


def _quote(name: ObjectName, message: Json) -> str:
    return f"{sanitize_cluster_text(text(message).strip())} ({name})" if message else ""


def _parse_inventory_entry(entry: Json) -> tuple[ObjectName, str]:
    """Parse `NAMESPACE_NAME_GROUP_KIND`, in which `__` stands for a colon of the name."""
    namespace, _, rest = text(at(entry, "id")).partition("_")
    rest, _, kind = rest.rpartition("_")
    name, _, group = rest.rpartition("_")
    return ObjectName(group, kind, namespace, name.replace("__", ":")), f"{group}/{at(entry, 'v')}".lstrip(
        "/"
    )


def _flux_error(name: ObjectName, live: Object) -> str:
    if at(live, "spec", "suspend"):
        return _quote(name, "the sync is suspended")
    for condition in conditions_of(live):
        # Health is checked after everything was applied.
        is_about_health = text(condition.get("reason")).startswith("HealthCheck")
        if (condition.get("type"), condition.get("status")) == ("Ready", "False") and not is_about_health:
            return _quote(name, condition.get("message"))
    return ""


def _read_application(name: ObjectName, live: Object) -> Syncer:
    sources = list_sources(live)
    objects = {}
    for entry in map(mapping, sequence(at(live, "status", "resources"))):
        # While Git cannot be read, every object requires pruning, but its status is Unknown.
        has_left_git = entry.get("requiresPruning") and entry.get("status") == "OutOfSync"
        if not has_left_git and not entry.get("hook"):
            resource, version = parse_resource(entry)
            objects[resource] = version
    destination = target_cluster(live)
    return Syncer(
        name,
        live,
        tuple(
            (_branch_of(at(source, "targetRevision")), _normalize_path(at(source, "path")))
            for source in sources
        ),
        objects if at(live, "status", "resources") is not None else None,
        is_local=destination == IN_CLUSTER,
        error=_quote(name, _application_error(live)),
        urls=tuple(text(at(source, "repoURL")) for source in sources),
        destination="" if destination == IN_CLUSTER else destination,
    )


def parse_resource(entry: Json) -> tuple[ObjectName, str]:
    """Return the name and API version of an entry in an Application's `status.resources`."""
    name = ObjectName(*(text(at(entry, key)) for key in ("group", "kind", "namespace", "name")))
    return name, f"{name.group}/{at(entry, 'version')}".lstrip("/")


def _application_error(live: Object) -> Json:
    for condition in conditions_of(live):
        if text(condition.get("type")).endswith("Error"):
            return condition.get("message")
    operation = mapping(at(live, "status", "operationState"))
    awaits_hook = operation.get("phase") == "Running" and any(
        at(resource, "hookType") and at(resource, "hookPhase") == "Running"
        for resource in sequence(at(operation, "syncResult", "resources"))
    )
    if (_has_operation_failed(live) or awaits_hook) and at(live, "status", "sync", "status") != "Synced":
        return operation.get("message")
    return "" if is_automated(live) else "automated sync is off"


def _read_application_set(name: ObjectName, live: Object) -> Syncer:
    folders = tuple(
        (_branch_of(at(generator, "git", "revision")), _normalize_path(at(directory, "path")))
        for generator in sequence(at(live, "spec", "generators"))
        for directory in sequence(at(generator, "git", "directories"))
        if not at(directory, "exclude")
    )
    errors = (
        condition.get("message")
        for condition in conditions_of(live)
        if (condition.get("type"), condition.get("status")) == ("ErrorOccurred", "True")
    )
    urls = (text(at(generator, "git", "repoURL")) for generator in sequence(at(live, "spec", "generators")))
    return Syncer(name, live, folders, error=_quote(name, next(errors, "")), urls=tuple(urls))

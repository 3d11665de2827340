"""Apply the head of the output branch to a cluster. This is the entry point of `apply: true`.

It runs after the push and keeps no state: the inventory is read from the cluster, and every write is safe to
repeat. Folders that changed or drifted are applied first, starting with workloads whose new revision is being
withdrawn, and before them the source's Services that lead to it. Objects whose files were removed are pruned
last.

A pass makes 2 requests and one list for each kind, plus 6 for a changed workload and 9 for a new one.
"""

from collections.abc import Callable, Collection, Mapping
from contextlib import closing
from dataclasses import dataclass, field, replace

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.apply.folder import OutputFolder, apply_folder
from gitops_rollout.cluster.apply.followed_services import list_source_services
from gitops_rollout.cluster.apply.inventory import InventoryItem, ObjectFingerprint
from gitops_rollout.cluster.apply.inventory_reader import read_inventory
from gitops_rollout.cluster.apply.messages import NOT_ALLOWED
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.prune import prune_folder
from gitops_rollout.cluster.apply.restriction import UNRESTRICTED
from gitops_rollout.cluster.apply.results import ApplyResult
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.listing import Output, read_output
from gitops_rollout.output.manifests import manifest_folders, read_rollout_document
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.output.render.root import CLUSTER, OTHERS
from gitops_rollout.source.restriction import Restriction


@dataclass
class DriftCheck:
    """Detect applied objects that were changed or deleted in the cluster. Each kind is listed only once."""

    cluster: Applier
    problems: list[Problem] = field(default_factory=list)
    _kinds: dict[tuple[str, str], Mapping[ObjectName, ObjectFingerprint] | None] = field(default_factory=dict)

    def in_sync(self, item: InventoryItem) -> bool:
        """Return whether an object is unchanged since it was applied.

        A kind that cannot be listed counts as in sync, so that it causes no writes.
        """
        fingerprints = self._fingerprints_of(item.api_version, item.name.kind)
        if fingerprints is None or (item.started_digest and item.name not in fingerprints):
            return True  # a started Job or the like may be cleaned up
        return fingerprints.get(item.name) == item.fingerprint

    def _fingerprints_of(self, version: str, kind: str) -> Mapping[ObjectName, ObjectFingerprint] | None:
        """List the fingerprints of a kind, once; None if it cannot be listed."""
        if (version, kind) not in self._kinds:
            try:
                self._kinds[version, kind] = self.cluster.seen(version, kind)
            except NotReadable as error:
                message = f"{kind} objects are not checked for drift: {error}"
                self.problems.append(Problem(code="DRIFT_UNSEEN", message=message))
                self._kinds[version, kind] = None
        return self._kinds[version, kind]


@dataclass(frozen=True, slots=True)
class BranchApplier:
    """One apply of one commit of the output. `branch` is the ref that the commit was read from at `url`."""

    output: Output
    branch: str
    cluster: Applier
    url: str = ""
    restriction: Restriction = UNRESTRICTED
    only: Collection[str] | None = None
    """Limits it to these folders. Pass-through objects are then not pruned: other workloads may need them."""

    def run(self) -> ApplyResult:
        """Apply and prune until the cluster matches the commit. Raises ClusterUnavailable."""
        # Find the folders that changed or drifted.
        published = manifest_folders(self.output)
        output_settings = OutputSettings(url=self.url, branch=self.branch.removeprefix("refs/heads/"))
        inventory = read_inventory(self.output, output_settings, self.cluster)
        drift = DriftCheck(self.cluster)
        selected = self._select_folders()
        due = []
        for path in sorted(published.keys() | inventory.records.keys()):
            if selected is not None and path not in selected:
                continue
            tree, record = published.get(path, ""), inventory.record(path)
            if not tree or record.tree != tree or not all(map(drift.in_sync, record.items)):
                rollout = read_rollout_document(self.output, path)
                due.append(OutputFolder(self.output, path, tree, rollout, inventory.claim, self.restriction))
        saved = None
        if due and self.output.repository.refs(self.branch).get(self.branch) == self.output.head:
            saved = inventory.save(self.cluster)
        # Nothing is due, or the next pass applies a newer head, or another process wrote the inventory first.
        if saved is None:
            return ApplyResult(
                problems=tuple(drift.problems), deferred=tuple(sorted(folder.path for folder in due))
            )

        # Apply all of them, then prune.
        applied_folders = [
            apply_folder(folder, saved.record(folder.path), drift.in_sync, self.cluster)
            for folder in sorted(_mark_returning_services(due), key=_folder_order)
        ]
        failed = frozenset(
            result.folder.path
            for result in applied_folders
            if any(problem.code != NOT_ALLOWED for problem in result.problems)
        )
        results = []
        for result in applied_folders:
            path = result.folder.path
            waits = _must_delay_prune(path, failed) or (self.only is not None and path.endswith(OTHERS))
            results.append(result if waits else prune_folder(result, self.cluster))
        return ApplyResult(
            tuple(name for result in results for name in result.written),
            tuple(name for result in results for name in result.removed),
            (*drift.problems, *(problem for result in results for problem in result.problems)),
            warnings=tuple(warning for result in results for warning in result.warnings),
            deferred=tuple(result.folder.path for result in results if result.deferred),
        )

    def _select_folders(self) -> set[str] | None:
        """Return `only`, and the folders of the Services that follow those workloads."""
        if self.only is None:
            return None
        followed = (
            path for path in self.only if list_source_services(read_rollout_document(self.output, path))
        )
        return {*self.only, *map(_others_beside, followed)}


def apply_output_branch(  # noqa: PLR0913
    output: Repository,
    output_settings: OutputSettings,
    head: str,
    connect: Callable[[], Applier],
    restriction: Restriction = UNRESTRICTED,
    *,
    only: Collection[str] | None = None,
) -> ApplyResult:
    """Connect to the cluster and apply the commit `head`. An unreachable cluster is reported, not raised."""
    ref = f"refs/heads/{output_settings.branch}"
    try:
        if not output.has(head):
            output.fetch({ref: head})
        with closing(connect()) as cluster:
            return BranchApplier(
                read_output(output, head, output_settings.root),
                ref,
                cluster,
                output_settings.url,
                restriction,
                only,
            ).run()
    except ClusterUnavailable as error:
        return ApplyResult(unreachable_error=str(error))


def _others_beside(path: str) -> str:
    return f"{path.partition('/')[0]}/{OTHERS}"


def _mark_returning_services(due: Collection[OutputFolder]) -> list[OutputFolder]:
    """Make the Services of a workload that withdraws its candidate a part of that rollback."""
    names: dict[str, frozenset[str]] = {}
    for folder in due:
        if folder.is_rolling_back:
            others = _others_beside(folder.path)
            names[others] = names.get(others, frozenset()) | list_source_services(folder.rollout)
    return [replace(folder, returning_services=names.get(folder.path, frozenset())) for folder in due]


def _folder_order(folder: OutputFolder) -> tuple[bool, int, str]:
    """Sort key for folders: withdrawals first; then cluster-scoped objects, pass-through objects,
    workloads.
    """
    if folder.path == CLUSTER:
        depth = 0
    elif folder.path.endswith(OTHERS):
        depth = 1
    else:
        depth = 2
    return not (folder.is_rolling_back or folder.returning_services), depth, folder.path


def _must_delay_prune(path: str, failed: Collection[str]) -> bool:
    """Return whether pruning a folder must wait, because a folder in its scope failed to apply.

    The objects that were not updated may still refer to those that would be pruned.
    """
    # The scope is everything for the cluster-scoped folder, and the namespace for a pass-through folder.
    # `_cluster` gives "", `serving/_others` gives "serving/", and `serving/chat` gives "serving/chat/".
    scope = f"{path}/".removesuffix(f"{CLUSTER}/").removesuffix(f"{OTHERS}/")
    return any(f"{folder}/".startswith(scope) for folder in failed)

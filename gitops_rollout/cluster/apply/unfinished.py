"""Find out why an earlier apply did not finish, by repeating it as a server-side dry run.

Folders that no pass has tried yet are left out: their namespace or CRD may be created by the same pass, so a
dry run could report a refusal that will never happen.
"""

from collections.abc import Callable, Iterator
from contextlib import closing

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.apply.branch import DriftCheck
from gitops_rollout.cluster.apply.folder import OutputFolder, split_by_restriction
from gitops_rollout.cluster.apply.inventory import InventoryRecord
from gitops_rollout.cluster.apply.inventory_reader import read_inventory
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.results import ApplyResult
from gitops_rollout.cluster.apply.single_object import dry_run_object
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.listing import read_output
from gitops_rollout.output.manifests import manifest_folders, read_manifests, read_rollout_document
from gitops_rollout.source.restriction import Restriction


def check_unfinished(
    repository: Repository,
    output_settings: OutputSettings,
    connect: Callable[[], Applier],
    restriction: Restriction,
) -> ApplyResult | None:
    """Report the objects of the output's head that the cluster still refuses; None if there are none.

    Nothing is written.
    """
    ref = f"refs/heads/{output_settings.branch}"
    head = repository.refs(ref).get(ref)
    if head is None:
        return None
    repository.fetch({ref: head})
    output = read_output(repository, head, output_settings.root)
    problems: list[Problem] = []
    try:
        with closing(connect()) as cluster:
            inventory, drift = read_inventory(output, output_settings, cluster), DriftCheck(cluster)
            for path, tree in sorted(manifest_folders(output).items()):
                record = inventory.records.get(path)
                if record is not None and not record.tree:
                    folder = OutputFolder(
                        output, path, tree, read_rollout_document(output, path), inventory.claim, restriction
                    )
                    problems += _refusals(folder, record, drift)
    except NotReadable:
        pass  # a read-only account may not see the inventory, which says nothing about the service
    except ClusterUnavailable as error:
        return ApplyResult(problems=tuple(problems), unreachable_error=f"{error} (as seen from this machine)")
    return ApplyResult(problems=tuple(problems)) if problems else None


def _refusals(folder: OutputFolder, record: InventoryRecord, drift: DriftCheck) -> Iterator[Problem]:
    items = {item.name: item for item in record.items}
    done = {
        (item.name, item.oid) for item in record.items if item.fingerprint is not None and drift.in_sync(item)
    }
    due = [
        manifest
        for manifest in read_manifests(folder.output, folder.path)
        if (manifest.name, manifest.oid) not in done
    ]
    permitted, forbidden = split_by_restriction(folder, record, due, drift.cluster)
    yield from forbidden
    for manifest in permitted:
        context = folder.context(items.get(manifest.name), record.fallback_revision)
        result = dry_run_object(
            drift.cluster, manifest, folder.describe(manifest.name, manifest.file), context
        )
        if isinstance(result, Problem):
            yield result

"""The `adopt` command: preview the first apply to a cluster, and take over existing objects.

Every object of the output branch is dry-run on the server, and the results are summarized per folder. With
`--take`, identical objects that another tool applied become ours. Only their ownership changes, so no pod
restarts.

The inventory, stored in the cluster, has one record per folder, which lists the objects that are ours.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from enum import Enum

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.apply import messages
from gitops_rollout.cluster.apply.folder import OutputFolder, split_by_restriction
from gitops_rollout.cluster.apply.inventory import InventoryItem, InventoryRecord, content_of, fingerprint_of
from gitops_rollout.cluster.apply.inventory_reader import read_inventory
from gitops_rollout.cluster.apply.ownership import OWNER, owner_of
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.restriction import UNRESTRICTED
from gitops_rollout.cluster.apply.single_object import (
    ApplyContext,
    PreparedApply,
    adopt_object,
    dry_run_object,
    pending_item,
)
from gitops_rollout.cluster.observe.fields.drift import is_equivalent
from gitops_rollout.cluster.observe.fields.managers import managers_of
from gitops_rollout.output.listing import Output
from gitops_rollout.output.manifests import (
    PublishedManifest,
    manifest_folders,
    read_manifests,
    read_rollout_document,
)
from gitops_rollout.source.restriction import Restriction
from gitops_rollout.workloads.revisions.workload_objects import is_published_workload

ObjectAction = Callable[
    [Applier, PublishedManifest, messages.MessageSubject, ApplyContext], PreparedApply | Problem
]
"""`dry_run_object` or `adopt_object`."""


class AdoptionEffect(Enum):
    """The effect of the first apply on an object, worst first. A folder reports the worst of its objects."""

    REFUSED = "refused"
    CHANGES = "would change"
    NEW = "is made"
    SAME = "unchanged"


_EFFECT_BY_CODE = {
    messages.NOT_ADOPTED: AdoptionEffect.SAME,
    messages.LIVE_DIFFERS: AdoptionEffect.CHANGES,
    messages.FIELD_OWNED: AdoptionEffect.CHANGES,
}


@dataclass(frozen=True, slots=True)
class Adoption:
    """The effect of the first apply on one folder."""

    folder: str
    effect: AdoptionEffect
    problems: tuple[Problem, ...] = ()
    replica_managers: tuple[str, ...] = ()
    """The field managers that last wrote the workload's `spec.replicas`."""


@dataclass(frozen=True, slots=True)
class Adopter:
    """The pipeline that adopts; `former_owner` is the id of another one whose objects it takes over."""

    output_settings: OutputSettings
    restriction: Restriction = UNRESTRICTED
    former_owner: str = ""
    substitute: Callable[[Object], Object] = dict
    """Changes a pass-through object as its sync tool would. It is used only in dry runs."""


def plan_adoption(
    output: Output, cluster: Applier, *, take: bool = False, adopter: Adopter | None = None
) -> Mapping[str, Adoption]:
    """Dry-run every folder of the output. With `take`, also adopt the identical objects of other tools."""
    adopter = adopter or Adopter(OutputSettings(url=""))
    inventory = read_inventory(output, adopter.output_settings, cluster)
    inventory = _require(inventory.save(cluster)) if take else inventory
    action: ObjectAction = adopt_object if take else dry_run_object
    by_folder: dict[str, Adoption] = {}
    for path, tree in sorted(manifest_folders(output).items()):
        folder = OutputFolder(
            output, path, tree, read_rollout_document(output, path), inventory.claim, adopter.restriction
        )
        record = inventory.record(path)
        manifests, forbidden = split_by_restriction(
            folder, record, list(read_manifests(output, path)), cluster
        )
        if not take:
            manifests = [
                found if found.subfolder else replace(found, value=adopter.substitute(found.value))
                for found in manifests
            ]
        if take and adopter.former_owner:
            record = _record_owned(
                record, _transfer_ownership(manifests, adopter.former_owner, record, cluster), cluster
            )
        items = {item.name: item for item in record.items}
        results = [
            action(
                cluster,
                manifest,
                folder.describe(manifest.name, manifest.file),
                folder.context(items.get(manifest.name), record.fallback_revision),
            )
            for manifest in manifests
        ]
        if take:
            prepared = (result for result in results if isinstance(result, PreparedApply))
            _record_owned(record, (result.item for result in prepared if result.adopted), cluster)
        if manifests or forbidden:
            by_folder[path] = _summarize(
                path, [*results, *forbidden], tuple(_replica_managers(manifests, cluster))
            )
    return by_folder


def _transfer_ownership(
    manifests: list[PublishedManifest], former_owner: str, record: InventoryRecord, cluster: Applier
) -> Iterator[InventoryItem]:
    """Put our id on the objects of another pipeline. The next pass applies their manifests."""
    for manifest in manifests:
        item = pending_item(manifest)
        live = cluster.live(item.api_version, item.name) if manifest.value else None
        if live is not None and owner_of(live) == former_owner:
            yield replace(
                item,
                fingerprint=fingerprint_of(cluster.annotate(item.api_version, live, {OWNER: record.owner})),
            )


def _record_owned(
    record: InventoryRecord, owned: Iterable[InventoryItem], cluster: Applier
) -> InventoryRecord:
    """Record the UIDs of adopted objects, in place of those of earlier objects under their names."""
    new = {item.name: item for item in owned}
    items = {item.name: item for item in record.items} | new
    # `keep` stores the record. An empty `tree` makes the next pass apply the folder.
    return _require(cluster.keep(replace(record, tree="", items=tuple(items.values())))) if new else record


def _require[Written](written: Written | None) -> Written:
    """Return the result of a compare-and-swap; raise Refused if it lost the race."""
    if written is None:
        raise Refused("another process has changed the inventory meanwhile: run the command again")
    return written


def _summarize(
    folder: str, results: list[PreparedApply | Problem], replica_managers: tuple[str, ...]
) -> Adoption:
    decisive = [result for result in results if not _accompanies_workload(result)] or results
    effects = [_effect_of(result) for result in decisive]
    effect = min(effects or [AdoptionEffect.SAME], key=list(AdoptionEffect).index)
    problems = tuple(
        result for result in results if isinstance(result, Problem) and result.code != messages.NOT_ADOPTED
    )
    return Adoption(folder, effect, problems, replica_managers)


def _accompanies_workload(result: PreparedApply | Problem) -> bool:
    """Return whether this only adds an object that runs no pods, such as a Service, or records a revision."""
    if isinstance(result, Problem):
        return False
    is_workload = is_published_workload(result.manifest.value)
    return result.manifest.name.kind == "ControllerRevision" or (result.live is None and not is_workload)


def _effect_of(result: PreparedApply | Problem) -> AdoptionEffect:
    if isinstance(result, Problem):
        return _EFFECT_BY_CODE.get(result.code, AdoptionEffect.REFUSED)
    if result.live is None:
        return AdoptionEffect.NEW if result.has_changes else AdoptionEffect.SAME
    return (
        AdoptionEffect.SAME
        if result.adopted or is_equivalent(content_of(result.live), content_of(result.after))
        else AdoptionEffect.CHANGES
    )


def _replica_managers(manifests: list[PublishedManifest], cluster: Applier) -> Iterator[str]:
    """Yield the field manager that last wrote `spec.replicas` of each workload object."""
    for manifest in manifests:
        if is_published_workload(manifest.value):
            live = cluster.live(str(manifest.value.get("apiVersion")), manifest.name)
            yield from managers_of(live, ("spec", "replicas"))[:1] if live is not None else ()


def workload_folder(key: WorkloadKey) -> str:
    """Return a workload's folder, relative to the output root."""
    return f"{key.namespace}/{key.name}"

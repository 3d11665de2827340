"""Recognise the Services whose selectors follow a rollout. They are traffic, wherever they are published.

An *address* is a Service that a workload's controller has created, and that is published over the live object
so that it outlives a rename. A Service of the source stays among the pass-through objects.
"""

from collections.abc import Collection

from gitops_rollout.api.json_values import Json, Object, at, sequence, text
from gitops_rollout.cluster.apply.field_conflicts import Conflict
from gitops_rollout.cluster.apply.ownership import owner_of
from gitops_rollout.cluster.observe.fields.drift import is_controller
from gitops_rollout.output.manifests import PublishedManifest
from gitops_rollout.output.render.traffic import ADDRESS_PREFIX
from gitops_rollout.workloads.registry import KINDS


def is_controllers_address(manifest: PublishedManifest, live: Object) -> bool:
    """Return whether an address still belongs to a workload's controller, and to no pipeline."""
    groups = {group for group, _ in KINDS}
    is_controlled = any(
        at(owner, "controller") is True and text(at(owner, "apiVersion")).partition("/")[0] in groups
        for owner in sequence(at(live, "metadata", "ownerReferences"))
    )
    return _is_address(manifest) and is_controlled and not owner_of(live)


def is_reset_address(manifest: PublishedManifest, live: Object, conflicts: Collection[Conflict]) -> bool:
    """Return whether only controllers have written the conflicting fields of an address.

    The operator writes its selector again when an upgrade changes the Service that it generates.
    """
    return _is_address(manifest) and all(is_controller(live, manager) for _, manager in conflicts)


def list_source_services(rollout: Json) -> frozenset[str]:
    """Return the names of the source's Services whose selectors a rollout file decides."""
    services = sequence(at(rollout, "state", "routed", "services"))
    return frozenset(text(at(service, "name")) for service in services if not at(service, "ports"))


def _is_address(manifest: PublishedManifest) -> bool:
    return manifest.name.kind == "Service" and manifest.file.startswith(ADDRESS_PREFIX)

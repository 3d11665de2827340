"""Read the ControllerRevisions that an older Kthena wrote, so that they can be imported into the history.

Kthena is the controller of ModelServing workloads, and these revisions date from before gitops-rollout
managed the workload. Kthena's old snapshots hold only the roles, so the scheduler and plugins are copied once
from the current spec. The import therefore restarts nothing, while a later plugin edit is still detected as a
change. Kthena's object is never modified, and nothing is imported if there is any doubt about it.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.protocol import Kind

_KTHENA = "modelserving.volcano.sh"
_VERSION = f"{_KTHENA}/revision-data-version"
_SUPPORTED_VERSIONS = (None, "v1")


@dataclass(frozen=True, slots=True)
class LegacyRevision:
    """One ControllerRevision that Kthena wrote."""

    name: str
    uid: str
    """The UID of the workload that owns it."""
    number: int
    data: Json
    text: Object
    """The spec's fields that shape pods, restored from `data` and completed from the current spec."""


def find_workload_uid(key: WorkloadKey, manifests: Iterable[Json]) -> str:
    """Return the workload's UID if the workload is among these objects; otherwise an empty string."""
    wanted = (key.kind, key.name, key.namespace)
    for manifest in manifests:
        metadata = mapping(at(manifest, "metadata"))
        namespace = text(metadata.get("namespace")) or key.namespace
        if (at(manifest, "kind"), metadata.get("name"), namespace) == wanted:
            return text(metadata.get("uid"))
    return ""


def read_legacy_revision(
    kind: Kind, key: WorkloadKey, manifest: Json, current_text: Object, uid: str = ""
) -> LegacyRevision | Problem | None:
    """Read a cluster object as a legacy revision of this workload, whose UID is `uid` (empty if unknown).

    Returns None for an unrelated object, such as a pod or another workload's revision. Returns a Problem for
    an object that looks like this workload's history but cannot be used; it is never adopted or repaired.
    """
    if not _is_labelled_for(key, manifest):
        return None
    name, number = text(at(manifest, "metadata", "name")), at(manifest, "revision")
    restored = kind.restore_text(at(manifest, "data"), current_text)
    fault = _find_fault(key, manifest, restored) or _find_uid_mismatch(manifest, uid)
    if fault is not None or restored is None:
        code, why = fault or ("", "")
        return Problem(path=name, code=code, message=f"this ControllerRevision is not used: {why}")
    owner_uid = text((_controller_owner(manifest) or {}).get("uid"))
    return LegacyRevision(
        name, owner_uid, number if isinstance(number, int) else 0, at(manifest, "data"), restored
    )


def _is_labelled_for(key: WorkloadKey, manifest: Json) -> bool:
    """Return whether an object is a ControllerRevision with this workload's namespace and name label."""
    identity = (
        at(manifest, "apiVersion"),
        at(manifest, "kind"),
        at(manifest, "metadata", "labels", f"{_KTHENA}/name"),
    )
    namespace = text(at(manifest, "metadata", "namespace")) or key.namespace
    return (*identity, namespace) == ("apps/v1", "ControllerRevision", key.name, key.namespace)


def _find_fault(key: WorkloadKey, manifest: Json, restored: Object | None) -> tuple[str, str] | None:
    """Return the first reason not to use a revision, as (code, message)."""
    owner = _controller_owner(manifest) or {}
    version = mapping(at(manifest, "metadata", "annotations")).get(_VERSION)
    owner_name = f"{text(owner.get('kind'))} {text(owner.get('name'))}"
    rules = (
        (not owner, "HISTORY_FOREIGN", "it has no controller owner"),
        (owner_name != f"{key.kind} {key.name}", "HISTORY_FOREIGN", f"it belongs to {owner_name}"),
        (not text(owner.get("uid")), "HISTORY_FOREIGN", "its owner has no UID"),
        (
            version not in _SUPPORTED_VERSIONS,
            "HISTORY_UNSUPPORTED",
            f"its data version {version!r} is not known",
        ),
        (restored is None, "HISTORY_MALFORMED", "its data holds no readable roles"),
    )
    return next(((code, why) for violated, code, why in rules if violated), None)


def _find_uid_mismatch(manifest: Json, uid: str) -> tuple[str, str] | None:
    """Reject a revision that belongs to an earlier workload with the same name."""
    owner_uid = text((_controller_owner(manifest) or {}).get("uid"))
    if not uid or owner_uid == uid:
        return None
    return "HISTORY_FOREIGN", f"its owner has the UID {owner_uid}, but the workload has {uid}"


def _controller_owner(manifest: Json) -> Object | None:
    owners = [mapping(reference) for reference in sequence(at(manifest, "metadata", "ownerReferences"))]
    return next((reference for reference in owners if reference.get("controller") is True), None)

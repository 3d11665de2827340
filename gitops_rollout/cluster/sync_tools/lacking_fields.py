"""Find the fields that an old owner has set in a live object, and that the output's manifest lacks.

An apply leaves such a field alone, so a dry run shows no difference. It is lost with the next revision, or
when the cluster is rebuilt.
"""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.results import Refusal
from gitops_rollout.cluster.observe.fields.managers import Path, format_path
from gitops_rollout.cluster.sync_tools.edits import HELM_MANAGERS, SYNC_MANAGERS
from gitops_rollout.cluster.sync_tools.owners import Obstacle, OldOwner, OwnerState
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import SyncHold

_BOOKKEEPING = (
    *("meta.helm.sh/", "helm.sh/", "helm.toolkit.fluxcd.io/", "kustomize.toolkit.fluxcd.io/"),
    *("argocd.argoproj.io/", "kubectl.kubernetes.io/", "config.kubernetes.io/", "gitops-rollout.io/"),
    *("app.kubernetes.io/managed-by", "app.kubernetes.io/instance"),
)
"""The labels and annotations that the tools add by themselves."""
_MAX_STEM = 40
_MAX_NAMED = 10


def find_lacking_fields(
    owners: Iterable[OldOwner],
    manifests: Mapping[ObjectName, Object],
    lives: Mapping[ObjectName, Object],
    cluster: Applier,
) -> dict[ObjectName, list[str]]:
    names = {name for owner in filter(_is_unreleased, owners) for name in owner.objects}
    found = {name: _list_lacking(manifests[name], lives[name], cluster) for name in names if lives.get(name)}
    return {name: paths for name, paths in found.items() if paths}


def hold_for_lacking_fields(
    owner: OldOwner, lacking: Mapping[ObjectName, Sequence[str]], accepted: Collection[str]
) -> OldOwner:
    fields = [
        f"{path} in {name.kind}/{name.name}" for name in owner.objects for path in lacking.get(name, ())
    ]
    if not fields or owner.syncer is None or not _is_unreleased(owner):
        return owner
    remedy = (
        f"it has set {first_few(fields, _MAX_NAMED)}, which the output lacks, and which a new revision or "
        "a rebuilt cluster would lose. Add that to the source"
    )
    hold = SyncHold(key_of(owner.syncer.live), "fields", remedy)
    if hold.id in accepted:
        return owner
    return replace(owner, holds=(*owner.holds, hold), obstacle=owner.obstacle or Obstacle.HELD)


def _is_unreleased(owner: OldOwner) -> bool:
    """Later, the output's sync has the same field manager."""
    return owner.state in (OwnerState.ACTIVE, OwnerState.MOVED_ON)


def _list_lacking(manifest: Object, live: Object, cluster: Applier) -> list[str]:
    entries = [
        mapping(entry)
        for entry in sequence(at(live, "metadata", "managedFields"))
        if at(entry, "manager") in (*HELM_MANAGERS, *SYNC_MANAGERS.values()) and not at(entry, "subresource")
    ]
    if not _list_paths(entries, live, manifest):
        return []
    # A manager that did not use server-side apply also owns the defaults. A new object shows those.
    name = f"{text(at(manifest, 'metadata', 'name'))[:_MAX_STEM].rstrip('.-')}-dry-run"
    new = with_at(manifest, ("metadata", "name"), name)
    if namespace := at(live, "metadata", "namespace"):
        new = with_at(new, ("metadata", "namespace"), namespace)
    created = cluster.tried(new)
    if isinstance(created, Refusal):
        return _list_paths([entry for entry in entries if entry.get("operation") == "Apply"], live, manifest)
    return _list_paths(entries, live, created)


def _list_paths(entries: list[Object], live: Object, wanted: Object) -> list[str]:
    same_version = (entry for entry in entries if entry.get("apiVersion") == live.get("apiVersion"))
    paths = (path for entry in same_version for path in _walk(entry.get("fieldsV1"), live, wanted, ()))
    return sorted({format_path(path) for path in paths if _matters(path)})


def _walk(owned: Json, live: Json, wanted: Json, path: Path) -> Iterator[Path]:
    for key, inner in mapping(owned).items():
        form, _, name = key.partition(":")
        step: str | int
        if form == "f":
            step, present, expected = name, at(live, name), at(wanted, name)
        elif form == "k" and (present := _find_entry(live, name)) is not None:
            step, expected = sequence(live).index(present), _find_entry(wanted, name)
        else:
            continue
        if present in (None, "", {}, []):
            continue
        if expected is None and (form == "k" or not mapping(inner).keys() - {"."}):
            yield (*path, step)
        else:
            yield from _walk(inner, present, expected, (*path, step))


def _find_entry(entries: Json, key: str) -> Json:
    """A manifest may leave out a part of the key that has a default, such as a port's protocol."""
    fields = mapping(json.loads(key)).items()
    matching = (
        entry
        for entry in sequence(entries)
        if all(at(entry, name) in (value, None) for name, value in fields)
    )
    return next(matching, None)


def _matters(path: Path) -> bool:
    if path[0] == "metadata":
        return path[1] in ("labels", "annotations") and not str(path[-1]).startswith(_BOOKKEEPING)
    return path[0] != "status" and path[-1] != "replicas"

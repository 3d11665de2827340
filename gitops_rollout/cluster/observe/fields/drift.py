"""Compare a manifest with a live object by meaning.

Three things change an object without anybody editing it. The API server fills in defaults. An operator that
writes the object back respells quantities and drops empty values. A mutating webhook rewrites images and
injects containers, variables and volumes.

The first two are recognised from the values. A webhook is recognised from `managedFields`, so no dry run is
needed: it runs after field ownership is recorded, and its changes belong to the applier or to nobody. An edit
moves the field to the editor.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum
from functools import partial

from gitops_rollout.api.images import Image
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.quantity import quantity_to_nano
from gitops_rollout.cluster.observe.fields.managers import Path, appliers_of, managers_of
from gitops_rollout.workloads.registry import optional_scalar_fields, quantity_fields

_INJECTED = frozenset(
    {
        *("containers", "initContainers", "env", "envs", "envFrom", "ports", "volumes", "volumeMounts"),
        *("tolerations", "imagePullSecrets", "topologySpreadConstraints", "hostAliases"),
    }
)
"""The lists of a pod that webhooks add to."""
_POD_KEYS = frozenset({"containers", "mainContainer"})
"""Keys that mark a mapping as a pod spec. Only below one can a webhook explain a changed value."""
_SERVICE_SELECTOR = ("spec", "selector")
"""In a Service it is a map of labels, where an added one takes pods away."""
_CONTROLLER = re.compile(r"manager|operator|controller")
"""Matches the field manager names that controllers commonly have."""


class Writer(Enum):
    """The last writer of a field, which limits what a webhook can explain there."""

    APPLIER = "applier"
    """The tool that applied the manifest: Argo CD, Flux or this service."""
    CONTROLLER = "controller"
    """A controller that wrote the mutated object back, or nobody."""
    EDITOR = "editor"
    """Any other manager, such as `kubectl edit`."""


def differences(published: Json, live: Json, path: Path = ()) -> Iterator[Path]:
    """Yield the paths where `live` lacks a published value or holds another, apart from spelling."""
    # Treating every writer as an editor means that no difference is put down to a webhook.
    return _Comparison(lambda _: Writer.EDITOR).compare(published, live, path)


def find_drift(published: Object, live: Object) -> Iterator[Path]:
    """Yield the differences that no mutating webhook explains."""
    return _Comparison(partial(_last_writer, live)).compare(published, live, ())


def is_equivalent(first: Json, second: Json) -> bool:
    """Return whether two values differ only in spelling."""
    return next(differences(first, second), None) is None and next(differences(second, first), None) is None


def is_controller(live: Object, manager: str) -> bool:
    """Return whether a field manager writes the object's status, or is named like a controller."""
    return writes_status(live, manager) or _CONTROLLER.search(manager) is not None


def writes_status(live: Object, manager: str) -> bool:
    """Return whether a field manager other than kubectl has written the object's status."""
    entries = sequence(at(live, "metadata", "managedFields"))
    writers = {text(at(entry, "manager")) for entry in entries if at(entry, "subresource") == "status"}
    return manager in writers and not manager.startswith("kubectl")


def is_same_image(published: str, live: str) -> bool:
    """Return whether `live` is the published image, possibly from a mirror or pinned to a digest."""
    (name, tag, digest), (live_name, live_tag, live_digest) = Image.parse(published), Image.parse(live)
    if name != live_name:
        return False
    if digest:
        return digest == live_digest
    return (tag or "latest") == (live_tag or "latest")


def _last_writer(live: Object, path: Path) -> Writer:
    # The appliers are the managers that applied the manifest: Argo CD, Flux or this service.
    owners, appliers = managers_of(live, path), appliers_of(live)
    if appliers and set(appliers) <= set(owners):
        return Writer.APPLIER
    return Writer.CONTROLLER if all(is_controller(live, owner) for owner in owners) else Writer.EDITOR


@dataclass(frozen=True, slots=True)
class _Comparison:
    """A recursive comparison of a manifest with a live object. Paths use the live object's list indexes."""

    writer: Callable[[Path], Writer]
    """Returns the last writer of the field at a path."""

    def compare(self, published: Json, live: Json, path: Path, *, in_pod: bool = False) -> Iterator[Path]:
        if isinstance(published, dict):
            in_pod = in_pod or bool(_POD_KEYS & published.keys())
            if path == _SERVICE_SELECTOR and all(isinstance(value, str) for value in published.values()):
                yield from ((*path, label) for label in mapping(live) if label not in published)
            for name, value in published.items():
                yield from self.compare(value, mapping(live).get(name), (*path, name), in_pod=in_pod)
        elif isinstance(published, list):
            indexes = self._align(published, sequence(live), path)
            if indexes is None:
                yield path
                return
            for value, index in zip(published, indexes, strict=True):
                yield from self.compare(value, sequence(live)[index], (*path, index), in_pod=in_pod)
        elif not _is_same_scalar(published, live, path) and not (
            in_pod and self._is_rewritten(published, live, path)
        ):
            yield path

    def _align(self, published: list[Json], live: list[Json], path: Path) -> list[int] | None:
        """Return the index in the live list of each published element; None if the lists differ.

        Lists of equal length are paired by position. Otherwise the published elements must appear in order,
        and a webhook must explain all the others.
        """
        if path == ("metadata", "ownerReferences"):  # other owners add theirs, in any order
            by_uid = {text(at(owner, "uid")): index for index, owner in enumerate(live)}
            uids = [text(at(owner, "uid")) for owner in published]
            return [by_uid[uid] for uid in uids] if by_uid.keys() >= {*uids} else None
        if len(live) == len(published):
            return list(range(len(live)))
        field = path[-1] if path else ""
        if field not in _INJECTED and not (field == "args" and self.writer(path) is Writer.APPLIER):
            return None
        # All searches share one iterator, so each continues after the previous match.
        remaining, indexes = iter(range(len(live))), []
        for value in published:
            index = next((index for index in remaining if _is_same_element(value, live[index])), None)
            if index is None:
                return None
            indexes.append(index)
        added = (index for index in range(len(live)) if index not in indexes)
        return None if any(self.writer((*path, index)) is Writer.EDITOR for index in added) else indexes

    def _is_rewritten(self, published: Json, live: Json, path: Path) -> bool:
        """Return whether a webhook explains a different value in a pod spec.

        It never explains a removed value, an edit, or a change to `command` or `args`.
        """
        writer = self.writer(path)
        if live is None or writer is Writer.EDITOR or {"command", "args"} & {*path[-2:]}:
            return False
        if path[-1] != "image":
            return writer is Writer.APPLIER
        (name, _, digest), (live_name, live_tag, live_digest) = map(
            Image.parse, (text(published), text(live))
        )
        # The tag was replaced by a digest: `vllm:v1` became `vllm@sha256:...`.
        tag_resolved = name == live_name and bool(live_digest) and not live_tag and not digest
        return is_same_image(text(published), text(live)) or (tag_resolved and writer is Writer.APPLIER)


def _is_same_element(published: Json, live: Json) -> bool:
    """Match two list elements by `mountPath` or else `name`; by content if the published one has neither."""
    key = next((key for key in ("mountPath", "name") if at(published, key) is not None), None)
    if key is None:
        return next(differences(published, live), None) is None
    return at(published, key) == at(live, key)


def _is_same_scalar(published: Json, live: Json, path: Path) -> bool:
    """Return whether a live scalar means the same as the published one.

    An unset published value matches anything.
    """
    if published is None:
        return True
    if live is None:
        # Go omits a zero value, unless the field is a pointer: then zero and absent mean different things.
        return not published and bool(path) and (published == "" or path[-1] not in optional_scalar_fields())
    if published == live:
        # In Python `True == 1`, but in JSON they differ.
        return isinstance(published, bool) is isinstance(live, bool)
    # `1000m` equals `1`. The parent key counts too, as in `limits.cpu`.
    return bool(quantity_fields() & {*path[-2:]}) and _is_same_quantity(published, live)


def _is_same_quantity(published: Json, live: Json) -> bool:
    if not isinstance(published, str | int | float) or not isinstance(live, str | int | float):
        return False
    try:
        return quantity_to_nano(published) == quantity_to_nano(live)
    except ValueError:
        return False

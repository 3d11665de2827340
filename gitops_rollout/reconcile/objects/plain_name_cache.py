"""Remember which of the changing ConfigMaps each workload uses under its plain name.

Finding that out means reading the revisions of every workload in the ConfigMap's namespace. A plain name can
be held for days, and each pass in that time would repeat the search.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass

from gitops_rollout.api.config_maps import ConfigMapContent
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.reconcile.pass_cache import fingerprint
from gitops_rollout.workloads.revisions.config_maps import PlainNames, PlainUse


@dataclass(frozen=True, slots=True)
class PlainNameCache:
    """The result of the last search for each workload."""

    cache: Cache
    settings_digest: str
    is_trusted: Callable[[WorkloadKey], bool]
    """Whether a workload's state follows from its current folder alone. It does unless a user edited it."""

    def recall(self, key: WorkloadKey, inputs: object, search: Callable[[], PlainNames]) -> PlainNames:
        """Return the stored result if it was found from the same `inputs`, or else `search` again."""
        if not self.is_trusted(key):
            return search()
        slot, version = f"plain-uses/{key}", fingerprint(self.settings_digest, inputs).encode()
        stored_version, _, stored = (self.cache.get(slot) or b"").partition(b" ")
        if stored_version == version:
            return {name: _decode(*parts) for name, parts in json.loads(stored).items()}
        names = search()
        parts = {name: _encode(use) for name, use in names.items()}
        self.cache.put(slot, b" ".join((version, json.dumps(parts).encode())))
        return names


def _encode(use: PlainUse) -> list[object]:
    pinned = use.pinned and [{**use.pinned.data}, {**use.pinned.binary_data}]
    return [pinned, None if use.keys is None else sorted(use.keys)]


def _decode(pinned: list[dict[str, str]] | None, keys: list[str] | None) -> PlainUse:
    return PlainUse(ConfigMapContent(*pinned) if pinned else None, None if keys is None else frozenset(keys))

"""Hold the `WorkloadNeeds` of many workloads in little memory.

A first pass keeps them for every workload. They are several times smaller when serialized, and callers need
only one at a time.
"""

import pickle
import zlib
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import cast

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.passthrough.workload_needs import WorkloadNeeds


@dataclass(eq=False)
class PackedNeeds(Mapping[WorkloadKey, WorkloadNeeds | None]):
    """A mapping that builds a value anew on each access. The bytes never leave the process."""

    _packed: dict[WorkloadKey, bytes] = field(default_factory=dict)
    _dictionary: bytes = b""
    """The first value, for the compressor. Most of a pickle is class names, which the others repeat."""

    def __setitem__(self, key: WorkloadKey, needs: WorkloadNeeds | None) -> None:
        raw = pickle.dumps(needs)
        self._dictionary = self._dictionary or raw
        compressor = zlib.compressobj(zdict=self._dictionary)
        self._packed[key] = compressor.compress(raw) + compressor.flush()

    def __getitem__(self, key: WorkloadKey) -> WorkloadNeeds | None:
        raw = zlib.decompressobj(zdict=self._dictionary).decompress(self._packed[key])
        return cast(WorkloadNeeds | None, pickle.loads(raw))  # noqa: S301

    def __iter__(self) -> Iterator[WorkloadKey]:
        return iter(self._packed)

    def __len__(self) -> int:
        return len(self._packed)

    def only(self, keys: Collection[WorkloadKey]) -> PackedNeeds:
        return PackedNeeds(
            {key: packed for key, packed in self._packed.items() if key in keys}, self._dictionary
        )

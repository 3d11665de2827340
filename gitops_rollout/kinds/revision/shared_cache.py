"""Find the external KV caches in which two revisions would read each other's entries.

A store may key its entries by the model's name and the tokens alone. Other weights or another format then
give wrong answers on both sides, even at 0% traffic and after an abort. A direct transfer between prefill
and decode, as through NIXL, stores nothing, and is not meant here.
"""

import re
from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, sequence, text
from gitops_rollout.kinds.revision.model_weights import list_programs, list_weights
from gitops_rollout.semantics.paths import find_fields

KV_CACHE_SHARED = "KV_CACHE_SHARED"


class _Store(NamedTuple):
    """A kind of store. Its settings are variables, or keys of the JSON in a flag."""

    name: str
    switch: str
    """A pattern for the words that turn it on."""
    addresses: tuple[str, ...] = ()
    directories: tuple[str, ...] = ()
    """These count only on a volume that outlasts the pod."""
    is_always_remote: bool = False


_MOONCAKE = ("MOONCAKE_MASTER", "MOONCAKE_CONFIG_PATH", "master_server_address")
_STORES = (
    _Store(
        "LMCache store",
        r"(?i)lmcache",
        ("LMCACHE_REMOTE_URL", "LMCACHE_CONFIG_FILE", "lmcache.remote_url", "lmcache.mp.host"),
        ("LMCACHE_LOCAL_DISK", "LMCACHE_GDS_PATH"),
    ),
    _Store("Mooncake store", "MooncakeStoreConnector", _MOONCAKE, is_always_remote=True),
    _Store(
        "HiCache storage",
        "--hicache-storage-backend (?!file)",
        (*_MOONCAKE, "SGLANG_HICACHE_MOONCAKE_CONFIG_PATH", "extra_backend_tag"),
        is_always_remote=True,
    ),
    _Store(
        "KV cache directory",
        "--kv-transfer-config|--hicache-storage-backend file",
        directories=("shared_storage_path", "root_dir", "SGLANG_HICACHE_FILE_BACKEND_STORAGE_DIR"),
    ),
)
_FORMAT_FLAGS = {
    "data type": ("--dtype",),
    "KV data type": ("--kv-cache-dtype",),
    "quantization": ("--quantization", "-q"),
    "block size": ("--block-size", "--page-size"),
    "tensor parallelism": ("--tensor-parallel-size", "--tp-size", "--tp", "-tp"),
    "pipeline parallelism": ("--pipeline-parallel-size", "--pp-size", "-pp"),
    "attention backend": ("--attention-backend",),
    "memory layout": ("--hicache-mem-layout",),
}
_DEFAULTS = ("auto", "1")


def find_shared_caches(old_text: Object, new_text: Object) -> list[str]:
    """Return the names of the stores that both revisions use."""
    return sorted({name for name, _ in _list_stores(old_text) & _list_stores(new_text)})


def describe_cache_conflict(old_text: Object, new_text: Object) -> str:
    """Describe the differences between two revisions that share a store; empty if there is no conflict."""
    shared = find_shared_caches(old_text, new_text)
    if not shared:
        return ""
    changed = ["weights"] if list_weights(old_text) != list_weights(new_text) else []
    for subject, flags in _FORMAT_FLAGS.items():
        if _read_values(old_text, flags) != _read_values(new_text, flags):
            changed.append(subject)
    if not changed:
        return ""
    return (
        f"both revisions name the same {' and '.join(shared)}, but differ in {', '.join(changed)}. Entries "
        "of one can corrupt the other's answers, even without traffic and after an abort. Give the new "
        "revision its own store or directory, unless the store's keys tell them apart"
    )


def _read_values(spec_text: Object, flags: tuple[str, ...]) -> set[str]:
    values = {word for program in list_programs(spec_text) for word in program.values(*flags)[:1]}
    return values.difference(_DEFAULTS)


def _list_stores(spec_text: Object) -> set[tuple[str, str]]:
    """Return each store with its place. A graph's variables may be outside the container that reads them."""
    variables = [
        f"{text(at(entry, 'name'))} : {text(at(entry, 'value')) or at(entry, 'valueFrom')}"
        for entry in _list_entries(spec_text, "env", "envs")
    ]
    line = " ".join([*(word for program in list_programs(spec_text) for word in program.words), *variables])
    found: set[tuple[str, str]] = set()
    for store in _STORES:
        if not re.search(store.switch, line):
            continue
        if (addresses := _read_settings(line, store.addresses)) or store.is_always_remote:
            found.add((store.name, " ".join(addresses)))
        directories = (path.removeprefix("file://") for path in _read_settings(line, store.directories))
        found.update((store.name, path) for path in directories if _outlasts_pod(spec_text, path))
    return found


def _read_settings(line: str, names: tuple[str, ...]) -> list[str]:
    patterns = (rf"\b{re.escape(name)}[\s\\]*[:=][\s\\]*([^\s,\\]+)" for name in names)
    return sorted({value for pattern in patterns for value in re.findall(pattern, line)})


def _outlasts_pod(spec_text: Object, directory: str) -> bool:
    volumes = _list_entries(spec_text, "volumes")
    own = [
        at(volume, "name")
        for volume in volumes
        if at(volume, "emptyDir") is not None or at(volume, "ephemeral")
    ]
    return any(
        PurePosixPath(directory).is_relative_to(
            text(at(mount, "mountPath") or at(mount, "mountPoint")) or "?"
        )
        for mount in _list_entries(spec_text, "volumeMounts")
        if at(mount, "name") not in own
    )


def _list_entries(spec_text: Object, *fields: str) -> Iterator[Json]:
    for _, entries in find_fields(spec_text, set(fields)):
        yield from sequence(entries)

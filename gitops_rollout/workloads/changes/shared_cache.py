"""Find the external KV caches in which two revisions would read each other's entries.

A store may key its entries by the model's name and the tokens alone. Other weights or another format then
give wrong answers on both sides, even at 0% traffic and after an abort.

Any connector or store counts as shared, unless it is known to keep its entries in the pod, or the revisions
name different places. A direct transfer between prefill and decode, as through NIXL, stores nothing.
"""

import re
from collections.abc import Callable, Iterator
from itertools import product
from pathlib import PurePosixPath
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.workloads.changes.model_weights import list_programs, list_weights

KV_CACHE_SHARED = "KV_CACHE_SHARED"


class _Store(NamedTuple):
    """A kind of store. Its settings are variables, or keys of the JSON in a flag."""

    name: str
    switch: str
    """A pattern for the words that turn it on."""
    addresses: tuple[str, ...] = ()
    directories: tuple[str, ...] = ()
    """These count only on a volume that outlasts the pod."""
    stays_in_pod: Callable[[str], bool] = lambda _line: False
    """Whether a command line without an address is known to use no server."""


def _is_lmcache_in_process(line: str) -> bool:
    """Its server mode has a default address, and a file or a webhook may add any setting."""
    settings = re.findall(r"\bLMCACHE_\w+|\blmcache\.\w+|\benvFrom\b", line)
    is_in_process = re.search("LMCacheConnectorV1|--enable-lmcache|--connector lmcache", line)
    return bool(is_in_process) and all(map(_LOCAL_LMCACHE_SETTING.fullmatch, settings))


_LOCAL_LMCACHE_SETTING = re.compile(
    r"(?i)lmcache[._]((max_)?local_\w+|gds_path|chunk_size|log_level|use_\w+|save_\w+|track_usage)"
)


def _is_offloading_in_pod(line: str) -> bool:
    """VLLM's own offloading may have further tiers. Only memory and files are known, the latter by place."""
    specs = _read_settings(line, ("spec_name",))
    tiers = _read_settings(line, ("type",)) if "secondary_tiers" in line else []
    directories = _read_settings(line, _DIRECTORIES)
    has_directory = bool(directories) and all(path.startswith("/") for path in directories)
    stores_files = "secondary_tiers" in line or bool(set(specs) - {"CPUOffloadingSpec"})
    is_known = all(map(_LOCAL_OFFLOADING.fullmatch, (*specs, *tiers))) and "module_path" not in line
    is_plugin_for_files = specs == ["SharedStorageOffloadingSpec"] and not re.search(r"(?i)\bobj\b", line)
    return (is_known or is_plugin_for_files) and (has_directory or not stores_files)


def _is_kvbm_in_pod(line: str) -> bool:
    """A file, or a variable that is not shown, may add object storage."""
    return all(map(_LOCAL_KVBM_SETTING.fullmatch, re.findall(r"\b(?:DYN_)?KVBM_\w+|\benvFrom\b", line)))


_LOCAL_OFFLOADING = re.compile("(CPU|Tiering|FS)OffloadingSpec|fs")
_LOCAL_KVBM_SETTING = re.compile(r"DYN_KVBM_((CPU|DISK)_\w+|DISABLE_\w+|LEADER_\w+|METRICS\w*)")
_DIRECTORIES = ("shared_storage_path", "root_dir")
_MOONCAKE = ("MOONCAKE_MASTER", "master_server_address")
_STORES = (
    _Store(
        "LMCache store",
        r"(?i)lmcache(MP)?Connector|LMCACHE_|lmcache\.|/lmcache/|-lmcache|backend lmcache|connector lmcache",
        ("LMCACHE_REMOTE_URL", "lmcache.remote_url", "lmcache.mp.host", "lmcache.mp.server_urls"),
        ("LMCACHE_LOCAL_DISK", "LMCACHE_GDS_PATH"),
        _is_lmcache_in_process,
    ),
    _Store("Mooncake store", "MooncakeStoreConnector", _MOONCAKE),
    _Store("HiCache storage", "--hicache-storage-backend (?!file)", (*_MOONCAKE, "extra_backend_tag")),
    _Store(
        "offloading tier", "OffloadingConnector|backend[ =]native", ("bucket",), (), _is_offloading_in_pod
    ),
    _Store(
        "KVBM storage",
        "DynamoConnector|connector kvbm|KVBM_",
        ("DYN_KVBM_OBJECT_BUCKET",),
        (),
        _is_kvbm_in_pod,
    ),
    _Store(
        "KV cache directory",
        "--kv-transfer-config|--hicache-storage-backend file|DYN_KVBM_",
        directories=(
            *_DIRECTORIES,
            "SGLANG_HICACHE_FILE_BACKEND_STORAGE_DIR",
            "DYN_KVBM_DISK_CACHE_DIR",
        ),
        stays_in_pod=lambda _line: True,
    ),
)
_CONNECTOR = re.compile(r"(?:\bkv[_-]connector|--connector|--kv-offloading-backend)[\s\\:=]+([\w$-]+)")
_KNOWN_CONNECTOR = re.compile(
    r"(Nixl|P2pNccl|PyNccl|Mooncake|MooncakeLayerwise|MoRIIO|Multi|Pd|Dynamo|Offloading|SimpleCPUOffload"
    r"|Example|SharedStorage|MooncakeStore|LMCache(MP)?)Connector(V1)?(Dynamic)?"
    r"|nixl|kvbm|lmcache|native|none|null"
)
"""Direct transfers, caches in the pod's memory, wrappers of other connectors, and those of `_STORES`."""
_FORMAT_FLAGS = {
    "data type": ("--dtype",),
    "KV data type": ("--kv-cache-dtype",),
    "quantization": ("--quantization", "-q"),
    "block size": ("--block-size", "--page-size"),
    "tensor parallelism": ("--tensor-parallel-size", "--tp-size", "--tp", "-tp"),
    "pipeline parallelism": ("--pipeline-parallel-size", "--pp-size", "-pp"),
    "attention backend": ("--attention-backend", "--attention-config", "--attention-config.backend"),
    "memory layout": ("--hicache-mem-layout",),
}
_DEFAULTS = ("auto", "1")


def find_shared_caches(old_text: Object, new_text: Object) -> list[str]:
    """Return the names of the stores that both revisions use."""
    pairs = product(_list_stores(old_text), _list_stores(new_text))
    # An unknown place may be any.
    return sorted(
        {old[0] for old, new in pairs if old[0] == new[0] and (old == new or "" in (old[1], new[1]))}
    )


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
        f"both revisions may use the same {' and '.join(shared)}, but differ in {', '.join(changed)}. "
        "Entries of one can corrupt the other's answers, even without traffic and after an abort. Give the "
        "new revision its own store or directory, unless the store's keys tell them apart"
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
    words = [word for program in list_programs(spec_text) for word in program.words]
    keys = [key for _, found in find_fields(spec_text, {"labels", "annotations"}) for key in mapping(found)]
    unread = ["envFrom"] if any(find_fields(spec_text, {"envFrom", "envFromSecret"})) else []
    line = " ".join([*words, *variables, *keys, *unread]).replace("\n", " ")
    found: set[tuple[str, str]] = set()
    for store in _STORES:
        if not re.search(store.switch, line):
            continue
        if (addresses := _read_settings(line, store.addresses)) or not store.stays_in_pod(line):
            found.add((store.name, " ".join(addresses)))
        directories = (path.removeprefix("file://") for path in _read_settings(line, store.directories))
        found.update((store.name, path) for path in directories if _outlasts_pod(spec_text, path))
    connectors = _CONNECTOR.findall(line)
    is_unread = not connectors and not found and re.search("--kv[-_]transfer[-_]config", line)
    if is_unread or not all(map(_KNOWN_CONNECTOR.fullmatch, connectors)):
        found.add(("KV connector's store", ""))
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

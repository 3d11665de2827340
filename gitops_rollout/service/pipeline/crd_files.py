"""Read the workloads' CRDs from the files and folders that `crds` or `--crd` name."""

import hashlib
import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.documents.json_stream import load_json
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.crd_definition import CrdSchemas, extract_schemas
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.workloads.registry import KINDS

_LIMITS = Limits(file_bytes=128 * 2**20, depth=200, nodes=10_000_000, documents=10_000)
"""Enough for all CRDs of a large cluster in one file."""
_SUFFIXES = (".yaml", ".yml", ".json")
_CACHE_FORMAT = 1


@dataclass(frozen=True, slots=True)
class CrdFile:
    """The schemas of one kind, and the file that holds them."""

    path: str
    schemas: CrdSchemas


def read_crd_files(paths: Iterable[str], cache: Cache) -> dict[str, CrdFile]:
    """Return the CRD of each workload kind that these files and folders define, by kind.

    Raises BadSettings if a path cannot be read or holds no such CRD, or if two CRDs of one kind differ.
    """
    crds: dict[str, CrdFile] = {}
    for path in paths:
        try:
            found = list(_read_path(Path(path), cache))
        except OSError as error:
            raise BadSettings(f"{error.filename or path}: {error.strerror}") from None
        if not found:
            kinds = " or ".join(kind for _, kind in KINDS)
            names = " ".join(kind.observed.definition for kind in KINDS.values())
            raise BadSettings(
                f"{path}: it holds no CustomResourceDefinition of {kinds}. "
                f"To export them: kubectl get crd {names} --ignore-not-found -o yaml"
            )
        for kind, crd in found:
            first = crds.setdefault(kind, crd)
            if first.schemas.digest != crd.schemas.digest:
                raise BadSettings(
                    f"{crd.path}: its CRD of {kind} differs from that in {first.path}; keep one"
                )
    return crds


def _read_path(path: Path, cache: Cache) -> Iterator[tuple[str, CrdFile]]:
    is_folder = path.is_dir()
    for file in _list_files(path) if is_folder else [path]:
        with file.open("rb") as stream:
            raw = stream.read(_LIMITS.file_bytes + 1)
        # A folder may hold megabytes of other CRDs, and templates that are not YAML.
        if is_folder and not (b"openAPIV3Schema" in raw and any(kind.encode() in raw for _, kind in KINDS)):
            continue
        key = f"crd-{_CACHE_FORMAT}-{hashlib.sha256(raw).hexdigest()}"
        if (extracted := cache.get(key)) is None:
            extracted = json.dumps([(kind, found.compact) for kind, found in _parse(file, raw)]).encode()
            cache.put(key, extracted)
        for kind, compact in json.loads(extracted):
            yield kind, CrdFile(str(file), CrdSchemas(compact))


def _list_files(folder: Path) -> list[Path]:
    """List the manifests below a folder. Hidden ones are skipped: a mounted volume keeps copies there."""
    return sorted(
        file
        for file in folder.rglob("*")
        if file.suffix.lower() in _SUFFIXES
        and not any(part.startswith(".") for part in file.relative_to(folder).parts)
        and file.is_file()
    )


def _parse(file: Path, raw: bytes) -> Iterator[tuple[str, CrdSchemas]]:
    try:
        documents = (load_json if file.suffix.lower() == ".json" else load)(raw, _LIMITS)
    except Unreadable as error:
        raise BadSettings(f"{file}: {error.problem.message}") from None
    for value in _unpack_lists(document.value for document in documents):
        group, kind = text(at(value, "spec", "group")), text(at(value, "spec", "names", "kind"))
        if (group, kind) in KINDS:
            try:
                yield kind, extract_schemas(value)
            except ValueError as error:
                raise BadSettings(f"{file}: the CRD of {kind}: {error}") from None


def _unpack_lists(values: Iterable[Json]) -> Iterator[Object]:
    for value in map(mapping, values):
        if text(value.get("kind")).endswith("List"):
            yield from _unpack_lists(sequence(value.get("items")))
        else:
            yield value

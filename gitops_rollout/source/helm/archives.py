"""Hold a chart in memory, and unpack and pack chart archives (`.tgz`) within a size limit.

Archives are unpacked so that their templates can be inspected. They reach helm packed again, because it
applies the parent's `.helmignore` to a subchart in a folder, but not to one in an archive.
"""

import gzip
import io
import re
import tarfile
import zlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.source.helm.release import NotRendered

type Chart = Mapping[str, bytes | Chart]
"""The files of a chart by their paths within it. The archive of a subchart is itself a `Chart`."""

_MAX_BYTES = 64 * 2**20
_MAX_FILES = 10_000
_MAX_DEPTH = 10
_SUBCHART_ARCHIVE = re.compile(r"(charts/[^/]+/)*charts/[^/._][^/]*\.tgz")


@dataclass(slots=True)
class Budget:
    """The bytes and files that one chart, with all its dependencies, may still hold."""

    size: int = _MAX_BYTES
    files: int = _MAX_FILES

    def spend(self, size: int) -> None:
        """Account for one file. Raises NotRendered when the budget is used up."""
        self.size, self.files = self.size - size, self.files - 1
        if self.size < 0 or self.files < 0:
            message = f"a chart with its dependencies holds at most {_MAX_BYTES} bytes in {_MAX_FILES} files"
            raise NotRendered("LIMIT", message)


def check_depth(path: str, depth: int) -> None:
    """Raise NotRendered if dependencies are nested too deeply, as they are in a cycle."""
    if depth > _MAX_DEPTH:
        raise NotRendered("LIMIT", f"{path}: more than {_MAX_DEPTH} levels of dependencies, or a cycle")


def is_safe_path(path: str) -> bool:
    """Return whether a file of this name stays inside the folder that it is written to."""
    return path.isprintable() and not {"", ".", ".."} & set(path.split("/"))


def unpack_subcharts(files: Mapping[str, bytes], path: str, budget: Budget, depth: int) -> Chart:
    """Return the chart at `path` with the archives of its subcharts unpacked. Raises NotRendered."""
    return {
        name: unpack(raw, f"{path}/{name}", budget, depth + 1) if _SUBCHART_ARCHIVE.fullmatch(name) else raw
        for name, raw in files.items()
    }


def unpack(raw: bytes, path: str, budget: Budget, depth: int) -> Chart:
    """Unpack the archive at `path`, without its top folder. Raises NotRendered."""
    check_depth(path, depth)
    try:
        with gzip.GzipFile(fileobj=io.BytesIO(raw)) as compressed:
            plain = compressed.read(budget.size + 1)
        budget.spend(len(plain))
        with tarfile.open(fileobj=io.BytesIO(plain), mode="r:") as archive:
            files = dict(_read_members(archive, plain, path, budget))
    except OSError, EOFError, ValueError, RecursionError, zlib.error, tarfile.TarError:
        remedy = (
            "Check its repository" if "://" in path else "Commit the file that helm packed, without Git LFS"
        )
        message = f"{path} is not a chart archive. {remedy}"
        raise NotRendered("HELM_FAILED", message) from None
    return unpack_subcharts(files, path, budget, depth)


def _read_members(
    archive: tarfile.TarFile, plain: bytes, path: str, budget: Budget
) -> Iterator[tuple[str, bytes]]:
    for member in archive:
        budget.spend(0)
        if member.isdir():
            continue
        name = member.name.removeprefix("./").partition("/")[2]
        if not member.isreg() or member.issparse() or not is_safe_path(name):
            message = f"{path} holds a link or a file outside its chart; pack it with `helm package`"
            raise NotRendered("OUT_OF_BOUNDS", message)
        yield name, plain[member.offset_data : member.offset_data + member.size]


def pack_subcharts(chart: Chart) -> Iterator[tuple[str, bytes]]:
    """Yield the path and content of each file as helm reads it."""
    for name, content in chart.items():
        yield name, content if isinstance(content, bytes) else _pack(content)


def _pack(chart: Chart) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz", compresslevel=1) as archive:
        for name, raw in pack_subcharts(chart):
            member = tarfile.TarInfo(f"chart/{name}")
            member.size = len(raw)
            archive.addfile(member, io.BytesIO(raw))
    return packed.getvalue()


def iter_files(chart: Chart, prefix: str = "") -> Iterator[tuple[str, bytes]]:
    """Yield the path and content of every file, including those in archives."""
    for name, content in chart.items():
        if isinstance(content, bytes):
            yield f"{prefix}{name}", content
        else:
            yield from iter_files(content, f"{prefix}{name}/")


def rewrite_files(chart: Chart, rewrite: Callable[[str, bytes], bytes]) -> Chart:
    """Return a copy in which every file, including those in archives, is `rewrite(path, content)`."""
    return {
        name: rewrite(name, content) if isinstance(content, bytes) else rewrite_files(content, rewrite)
        for name, content in chart.items()
    }

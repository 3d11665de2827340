"""Find the files to read in a source commit: `*.yaml`, `*.yml` and `*.json` below the configured folders.

Extensions match in any case. Other files, and everything under a name that starts with a dot, are skipped
silently. Submodules and Helm charts are skipped with a warning; a chart is a folder with Chart.yaml beside
values.yaml, `templates` or `charts`, or with Chart.yaml alone. A folder with a kustomization is built, so
neither it nor anything below it is read file by file.

Problem codes:

- OUT_OF_BOUNDS: a symbolic link that may not be followed.
- NAME: a file name that cannot be printed.
- LIMIT: a file that is too large, which is checked before it is parsed.
- CHART_SKIPPED, SUBMODULE_SKIPPED: warnings.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.problems import Problem
from gitops_rollout.infra.ports import SUBMODULE, Entry, Trees
from gitops_rollout.source.lint.manifests.tool_files import check_tool_files
from gitops_rollout.source.symlinks import REGULAR, SYMLINK, OutOfBounds, resolve_symlink

KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")
_CHART, _CHART_PARTS = "Chart.yaml", {"values.yaml", "templates", "charts"}
_MANIFESTS = (".yaml", ".yml", ".json")


@dataclass(frozen=True, slots=True)
class SourceFile:
    """A file to read. `oid` is its Git blob id; for a symbolic link, that of the target."""

    path: str
    oid: str


@dataclass(frozen=True, slots=True)
class DiscoveredFiles:
    """The contents of the configured folders. Each problem means that some content could not be read."""

    files: tuple[SourceFile, ...]
    kustomizations: Mapping[str, Entry]
    """The kustomization file of each folder that has one."""
    problems: tuple[Problem, ...]
    warnings: tuple[Problem, ...]
    covered_files: Mapping[str, Entry] = field(default_factory=dict)
    """The files in and below the folders of the kustomizations, by path."""
    refused_files: Mapping[str, Entry] = field(default_factory=dict)
    """The files that are too large or badly named, by the path in their problem."""


def is_json(path: str) -> bool:
    """Return whether a file is parsed as JSON. Like kubectl, Argo CD and kustomize, this goes by the name."""
    return path.lower().endswith(".json")


def is_manifest(entry: Entry) -> bool:
    """Return whether a file is YAML or JSON, by its name."""
    return entry.path.lower().endswith(_MANIFESTS)


def discover_files(
    repository: Trees, commit: str, paths: Sequence[str], max_file_bytes: int, *, any_extension: bool = False
) -> DiscoveredFiles:
    """Find the files and kustomizations below `paths`. Raises BadSettings if one of the paths is empty.

    `any_extension` is for files that the user named explicitly, which are included whatever their name.
    """
    hidden: list[str] = []
    everything = [entry for path in paths for entry in _walk_visible(repository, commit, path, hidden)]
    entries = [entry for entry in everything if entry.path.isprintable()]
    charts = _find_charts(repository, entries)
    entries = [entry for entry in entries if not is_within(entry.path, charts)]
    kustomizations = {
        parent_folder(entry.path): entry
        for entry in entries
        if entry.mode in (*REGULAR, SYMLINK) and _base_name(entry.path) in KUSTOMIZATIONS
    }
    covered = {entry.path: entry for entry in entries if is_within(entry.path, kustomizations)}
    plain = [entry for entry in entries if entry.path not in covered]
    warnings = [_skipped_chart(chart) for chart in sorted(charts)]
    warnings += [_skipped_submodule(entry) for entry in plain if entry.mode == SUBMODULE]
    files, problems = _resolve_links(
        repository, commit, [entry for entry in plain if any_extension or is_manifest(entry)]
    )
    problems += [_unprintable_name(entry) for entry in everything if not entry.path.isprintable()]
    oversized = [entry for entry in files if (entry.size or 0) > max_file_bytes]
    problems += [_too_large(entry, max_file_bytes) for entry in oversized]
    readable = tuple(
        SourceFile(entry.path, entry.oid) for entry in files if (entry.size or 0) <= max_file_bytes
    )
    read = [entry.path for entry in (*files, *kustomizations.values())]
    warnings += check_tool_files(repository, commit, paths, hidden, read)
    misnamed = [entry for entry in everything if entry.mode in REGULAR and not entry.path.isprintable()]
    refused = {_unprintable_name(entry).file: entry for entry in misnamed}
    refused |= {entry.path: entry for entry in oversized}
    return DiscoveredFiles(readable, kustomizations, tuple(problems), tuple(warnings), covered, refused)


def _walk_visible(repository: Trees, commit: str, path: str, hidden: list[str]) -> Iterator[Entry]:
    """Yield the tree entries below a path, except hidden ones, whose paths are added to `hidden`."""
    has_entries = False
    skip = len(path) + 1 if path else 0
    for entry in repository.walk(commit, path):
        has_entries = True
        if "/." not in f"/{entry.path[skip:]}":
            yield entry
        else:
            hidden.append(entry.path)
    if not has_entries:
        message = f"there is nothing in folder {path or '.'} of the source at {commit[:12]}; see source.paths"
        raise BadSettings(message)


def _resolve_links(
    repository: Trees, commit: str, entries: Sequence[Entry]
) -> tuple[list[Entry], list[Problem]]:
    """Resolve symbolic links. A link to a file that is already included is dropped."""
    files = [entry for entry in entries if entry.mode in REGULAR]
    known = {entry.path for entry in files}
    problems: list[Problem] = []
    for link in (entry for entry in entries if entry.mode == SYMLINK):
        try:
            target = resolve_symlink(repository, commit, link)
        except OutOfBounds as error:
            problems.append(Problem(file=link.path, code="OUT_OF_BOUNDS", message=str(error)))
            continue
        if target.path not in known:
            known.add(target.path)
            files.append(Entry(link.path, target.mode, target.oid, _target_size(repository, commit, target)))
    return files, problems


def _target_size(repository: Trees, commit: str, target: Entry) -> int | None:
    """Look up the size of a link's target, which a single-level tree listing does not include."""
    listed = repository.walk(commit, parent_folder(target.path))
    return next((entry.size for entry in listed if entry.path == target.path), None)


def _find_charts(repository: Trees, entries: Sequence[Entry]) -> dict[str, None]:
    """Find the outermost folders with a Chart.yaml that have other chart parts, or no other manifests."""
    chart_files = {parent_folder(entry.path): entry for entry in entries if _base_name(entry.path) == _CHART}
    # For each folder with a Chart.yaml: the names directly in it that are manifests or contain some.
    # `chart/templates/a.yaml` adds `templates` to `chart`.
    children: dict[str, set[str]] = {folder: set() for folder in chart_files}
    for entry in entries if children else ():
        if is_manifest(entry) or _base_name(entry.path) in KUSTOMIZATIONS:
            for folder in _ancestors(entry.path):
                below = entry.path[len(folder) + 1 if folder else 0 :]
                children.get(folder, set()).add(below.partition("/")[0])
    alone = {folder for folder, names in children.items() if names <= {_CHART}}
    charts = {folder for folder, names in children.items() if names & _CHART_PARTS}
    charts |= {folder for folder in alone if not _is_object(repository, chart_files[folder])}
    # A dict without values, because `is_within` takes a mapping. Subcharts are dropped.
    return {folder: None for folder in charts if not is_within(folder, dict.fromkeys(charts))}


def is_within(path: str, folders: Mapping[str, object]) -> bool:
    """Return whether `path` is below one of `folders`."""
    if not folders:
        return False
    while path:
        path = parent_folder(path)
        if path in folders:
            return True
    return False


def _is_object(repository: Trees, entry: Entry) -> bool:
    """Return whether a file named Chart.yaml may be a Kubernetes object instead."""
    value = load_single_or_none(repository.blob(entry.oid), Limits()) if entry.mode in REGULAR else None
    return not isinstance(value, dict) or "kind" in value


def _ancestors(path: str) -> Iterator[str]:
    """Yield every ancestor folder of a path, including the root."""
    while path:
        path = parent_folder(path)
        yield path


def parent_folder(path: str) -> str:
    return path.rpartition("/")[0]


def _base_name(path: str) -> str:
    return path.rpartition("/")[2]


def _skipped_chart(folder: str) -> Problem:
    message = (
        "this Helm chart is not rendered. To render it, add a ChartRelease outside this folder that names it "
        "in spec.chart (docs/guides/helm.md)"
    )
    return Problem(file=folder or ".", code="CHART_SKIPPED", message=message)


def _skipped_submodule(entry: Entry) -> Problem:
    return Problem(file=entry.path, code="SUBMODULE_SKIPPED", message="a submodule is not read")


def _unprintable_name(entry: Entry) -> Problem:
    """Refuse a file name that cannot be printed, because it has control characters or is not UTF-8."""
    shown = "".join(letter if letter.isprintable() else "?" for letter in entry.path)
    message = "a name with control characters, or that is not UTF-8, is not read; rename it"
    return Problem(file=shown, code="NAME", message=message)


def _too_large(entry: Entry, limit: int) -> Problem:
    message = f"the file has {entry.size} bytes, more than {limit} (limits.fileBytes)"
    return Problem(file=entry.path, code="LIMIT", message=message)

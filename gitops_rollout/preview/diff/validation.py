"""Judge the arguments of `validate` together, and tell the problems of workloads from unrelated ones.

Files and folders on disk are read as one source, so that every relation between them is checked as in a pass.
Arguments that belong to different pipelines stay apart. Those, streams, charts and Git revisions share only
their RolloutPolicies.
"""

import os
import posixpath
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.git.local_trees import DiskTree, find_checkout
from gitops_rollout.infra.ports import Entry
from gitops_rollout.preview.diff.hand_over import warn_of_holds
from gitops_rollout.preview.diff.locations import Location, display_name
from gitops_rollout.preview.diff.read_side import SideReader
from gitops_rollout.preview.diff.workloads import Side, share_policies
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.workload_mentions import declares_workload, read_manifest_like
from gitops_rollout.workloads.routes.pickers.lint import POOL_UNSERVABLE

_OWN_API = b"gitops-rollout.io/"


@dataclass(frozen=True, slots=True)
class Validation:
    workloads: tuple[WorkloadKey, ...]
    problems: tuple[Problem, ...]
    warnings: tuple[Problem, ...]


@dataclass(frozen=True, slots=True)
class _Argument:
    """A file or folder on disk."""

    location: Location
    root: Path
    """The folder that the location's tree starts at."""

    @property
    def paths(self) -> list[Path]:
        """The absolute paths to read."""
        if self.location.is_single_file:
            return [self.root / entry.path for entry in self.location.tree.folder("")]
        return [self.root / path for path in self.location.paths]

    @property
    def folder(self) -> Path:
        """The folder that the user named, or that holds the named file."""
        return self.root / self.location.origin


class _TreeOfArguments(DiskTree):
    """A tree in which the path of a file can be read like that of a folder."""

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        entry = None if self._is_folder(path) else self._entry(path)
        return iter([entry]) if entry else super().walk(commit, path)


def join_validations(results: Sequence[Validation]) -> Validation:
    return Validation(
        tuple(key for result in results for key in result.workloads),
        tuple(dict.fromkeys(problem for result in results for problem in result.problems)),
        tuple(dict.fromkeys(warning for result in results for warning in result.warnings)),
    )


def validate_locations(
    reader: SideReader, locations: Sequence[Location], environment_of: Callable[[str], str]
) -> Validation:
    """Read the locations, together where they may be one source."""
    arguments = [_Argument(found, found.root) for found in locations if found.root and found.chart is None]
    apart = [location for location in locations if location.root is None or location.chart]
    groups = _group_arguments(reader, arguments, environment_of) if len(arguments) > 1 else [arguments]
    combined = [*(_combine(group) for group in groups if group), *apart]
    sides = share_policies(map(reader.read, combined))
    problems = [problem for side in sides for problem in (*side.problems, *side.policy_problems)]
    warnings = [warning for side in sides for warning in reader.audit(side, alone=len(sides) == 1)]
    for location, side in zip(combined, sides, strict=True):
        warnings += warn_of_holds(reader, location, side)
    problems += [warning for warning in warnings if warning.code == POOL_UNSERVABLE]
    warnings = [warning for warning in warnings if warning.code != POOL_UNSERVABLE]
    # An argument that several groups share has its workloads, and its RevisionRollouts, in each of them.
    workloads, applied = [], set()
    for side in sides:
        for key, spec in sorted(side.source.specs.items()):
            # A workload that is built from a base or a chart belongs to its side, not to a file.
            place = display_name(spec.file, side.prefix, side.origin) if spec.document else str(id(side))
            workloads.append((key, place))
            if (rollout := side.source.policies.revision_rollouts.get(key)) is not None:
                applied.add((display_name(rollout.file, side.prefix, side.origin), rollout.document))
    return Validation(
        tuple(key for key, _ in dict.fromkeys(workloads)),
        tuple(dict.fromkeys(problems)),
        tuple(
            warning
            for warning in dict.fromkeys(warnings)
            if (warning.code, warning.path) != ("POLICY_UNUSED", "spec.workload")
            or (warning.file, warning.document) not in applied
        ),
    )


def _group_arguments(
    reader: SideReader, arguments: Sequence[_Argument], environment_of: Callable[[str], str]
) -> list[list[_Argument]]:
    """Divide the arguments among the pipelines that they seem to belong to; the rest is in every group.

    Without settings, folders that are named after environments mean different pipelines. So do folders that
    define the same object, such as one overlay for each cluster.
    """
    common = Path(os.path.commonpath([argument.folder for argument in arguments]))
    defined = [
        set() if argument.location.is_single_file else _list_defined(reader.read(argument.location))
        for argument in arguments
    ]
    counts = Counter(key for keys in defined for key in keys)
    shared: list[_Argument] = []
    alone: list[list[_Argument]] = []
    groups: dict[Path | str, list[_Argument]] = {}
    for argument, keys in zip(arguments, defined, strict=True):
        environment = environment_of(argument.folder.relative_to(common).as_posix())
        if not argument.location.is_single_file and find_checkout(argument.folder) != find_checkout(common):
            alone.append([argument])  # its paths that start with a slash mean its own checkout
        elif any(counts[key] > 1 for key in keys):
            groups.setdefault(argument.folder, []).append(argument)
        elif environment and not reader.has_settings:
            groups.setdefault(environment, []).append(argument)
        else:
            shared.append(argument)
    return [*([*group, *shared] for group in groups.values() or [[]]), *alone]


def _list_defined(side: Side) -> set[object]:
    source = side.source
    return {*source.specs, *source.refused, *source.passthrough, *source.policies.rollout_policies}


def _combine(arguments: Sequence[_Argument]) -> Location:
    """Return one location that reads all these files and folders."""
    if len(arguments) == 1:
        return arguments[0].location
    origin = Path(os.path.commonpath([argument.folder for argument in arguments]))
    root = find_checkout(origin) or Path(os.path.commonpath([argument.root for argument in arguments]))

    def in_tree(path: Path) -> str:
        return "/".join(path.relative_to(root).parts)

    named = {
        in_tree(path): argument.location.is_single_file for argument in arguments for path in argument.paths
    }
    paths = tuple(sorted(path for path in named if not is_within(path, named)))
    shown = origin if os.path.isabs(arguments[0].location.prefix) else Path(os.path.relpath(origin))
    return Location(
        _TreeOfArguments(root),
        paths,
        f"{shown.as_posix().rstrip('/')}/",
        in_tree(origin),
        is_single_file=all(named[path] for path in paths),
        named_files=frozenset(path for path in paths if named[path]),
    )


def find_unrelated(
    reader: SideReader, locations: Iterable[Location], found: Iterable[Problem]
) -> set[Problem]:
    """Return the problems of files that are not in or above a folder with a workload or a policy."""
    limit = reader.settings.limits.file_bytes
    related: set[str] = set()
    for location in locations:
        for path in location.paths:
            for entry, content in read_manifest_like(location.tree, location.commit, path, limit):
                if declares_workload(content) or _OWN_API in content:
                    related.add(posixpath.dirname(display_name(entry.path, location.prefix, location.origin)))
    # A chart or a kustomization is reported under its folder.
    above = {
        str(parent)
        for folder in related
        for parent in (PurePosixPath(folder), *PurePosixPath(folder).parents)
    }
    return {
        problem
        for problem in found
        if problem.file and problem.file not in above and posixpath.dirname(problem.file) not in related
    }

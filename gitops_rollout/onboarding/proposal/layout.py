"""Group the folders of a repository into pipelines.

A unit is a folder that is read on its own: a kustomization that no other includes, or a folder of plain
files. Units whose paths name different environments, or that define the same workload, go into different
pipelines. Folders with unrelated manifests are left out, because a pipeline publishes all that it reads.
"""

import posixpath
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.settings.locations import folders_overlap
from gitops_rollout.api.workload import WorkloadKey

DEFAULT_PIPELINE = "default"
_ENVIRONMENTS = (
    ("dev", "development", "sandbox"),
    ("test", "testing", "qa", "integration"),
    ("staging", "stage", "stg", "preprod", "uat"),
    ("prod", "production", "prd"),
)
"""The usual names of environments, in the order in which a change passes through them."""


@dataclass(frozen=True, slots=True)
class Unit:
    """A folder that is read on its own."""

    folder: str
    workloads: frozenset[WorkloadKey] = frozenset()
    supports_workloads: bool = False
    """Whether it holds routes, policies or autoscalers, and no other application."""
    is_broken: bool = False
    """Whether it is a kustomization or a release that cannot be built, so that its content is unknown."""
    has_unreadable_spec: bool = False
    """Whether a file that cannot be read seems to hold a workload."""


@dataclass(frozen=True, slots=True)
class Environment:
    """One proposed pipeline."""

    name: str
    paths: tuple[str, ...]
    workloads: frozenset[WorkloadKey] = frozenset()
    after: tuple[str, ...] = ()


def environment_rank(name: str) -> int | None:
    """Return the position of an environment such as `prod-eu` on the way to production, if it has one."""
    words = re.split(r"[^a-z]+", name.lower().replace("pre-prod", "preprod"))
    return next((rank for rank, names in enumerate(_ENVIRONMENTS) if set(words) & set(names)), None)


def dns_label(name: str) -> str:
    """Turn the name of a folder into that of a pipeline or a release."""
    return re.sub(r"[^a-z0-9]+", "-", name.lower())[-50:].strip("-") or DEFAULT_PIPELINE


def environment_of(path: str) -> str:
    """Return the environment that a path names; empty if it names none."""
    named = [part for part in path.split("/") if environment_rank(part) is not None]
    return dns_label(named[-1]) if named else ""


def contains(folder: str, path: str) -> bool:
    """Return whether `path` is `folder` or lies below it."""
    return len(folder) <= len(path) and folders_overlap(folder, path)


def single_environment(units: Sequence[Unit], paths: Sequence[str]) -> Environment:
    """Return one pipeline for all units."""
    return Environment(
        DEFAULT_PIPELINE, tuple(paths), frozenset(key for unit in units for key in unit.workloads)
    )


def group_environments(units: Sequence[Unit], scope: Sequence[str]) -> list[Environment]:
    """Return the pipelines in rollout order. `scope` has the folders that the user chose, if any."""
    groups = _group_workload_units(units)
    if len(groups) <= 1 and scope:
        return [single_environment(units, scope)]
    environments = []
    for name, members in groups.items():
        others = [unit for other, rest in groups.items() if other != name for unit in rest]
        support = (
            unit
            for unit in units
            if unit.supports_workloads and not unit.workloads and (environment_of(unit.folder) in ("", name))
        )
        # A folder is read with all below it, so one that contains another pipeline's folder cannot be used.
        own = [
            unit
            for unit in (*members, *support)
            if not any(contains(unit.folder, other.folder) for other in others)
        ]
        if workloads_or_unknown := [unit for unit in own if unit in members]:
            foreign = [unit.folder for unit in units if unit not in own]
            paths = _outermost(_widen(unit.folder, foreign, scope) for unit in own)
            workloads = frozenset(key for unit in workloads_or_unknown for key in unit.workloads)
            environments.append(Environment(name, paths, workloads))
    if len(environments) == 1:
        return [replace(environments[0], name=DEFAULT_PIPELINE)]
    return list(_in_rollout_order(environments))


def _group_workload_units(units: Sequence[Unit]) -> dict[str, list[Unit]]:
    # A broken overlay beside working ones most likely holds workloads too.
    parents = {posixpath.dirname(unit.folder) for unit in units if unit.workloads}
    by_environment: dict[str, list[Unit]] = {}
    for unit in units:
        is_overlay = posixpath.dirname(unit.folder) in parents and environment_of(unit.folder)
        if unit.workloads or unit.has_unreadable_spec or (unit.is_broken and (is_overlay or not parents)):
            by_environment.setdefault(environment_of(unit.folder), []).append(unit)
    groups: dict[str, list[Unit]] = {}
    for environment, members in by_environment.items():
        if not share_workloads(members):
            groups[environment or DEFAULT_PIPELINE] = members
            continue
        # The same workload twice, as in one overlay per cluster: the folders' names tell them apart.
        names = [posixpath.basename(unit.folder) for unit in members]
        if any(
            share_workloads(unit for unit in members if posixpath.basename(unit.folder) == name)
            for name in names
        ):
            common = posixpath.commonpath([unit.folder for unit in members])
            names = [unit.folder.removeprefix(common) for unit in members]
        for name, unit in zip(names, members, strict=True):
            groups.setdefault(dns_label(name if environment in name else f"{environment}-{name}"), []).append(
                unit
            )
    return groups


def share_workloads(units: Iterable[Unit]) -> bool:
    """Return whether two of these units define the same workload."""
    keys = [key for unit in units for key in unit.workloads]
    return len(set(keys)) < len(keys)


def _widen(folder: str, foreign: Collection[str], scope: Sequence[str]) -> str:
    """Return the highest folder above that adds nothing foreign, so that later workloads are found too."""
    while folder not in scope and environment_rank(posixpath.basename(folder)) is None:
        parent = posixpath.dirname(folder)
        if not parent or any(contains(parent, other) for other in foreign):
            break
        folder = parent
    return folder


def _outermost(folders: Iterable[str]) -> tuple[str, ...]:
    unique = sorted(set(folders))
    return tuple(
        path for path in unique if not any(contains(other, path) for other in unique if other != path)
    )


def _in_rollout_order(environments: Sequence[Environment]) -> Iterator[Environment]:
    """Sort the environments, and let each wait for those of the stage before it."""
    ranks = {environment.name: environment_rank(environment.name) for environment in environments}
    for environment in sorted(environments, key=lambda found: (ranks[found.name] or 0, found.name)):
        earlier = [
            rank for rank in ranks.values() if rank is not None and rank < (ranks[environment.name] or 0)
        ]
        after = sorted(name for name, rank in ranks.items() if earlier and rank == max(earlier))
        yield replace(environment, after=tuple(after))

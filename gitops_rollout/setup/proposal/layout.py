"""Group the folders of a repository into pipelines.

A unit is a folder that is read on its own: a kustomization that no other includes, or a folder of plain
files. Units whose paths name different environments, or that define the same workload, go into different
pipelines. A pipeline publishes all that it reads, so it gets only the units with its workloads and those
that their references lead to. What lies beside those folders has no effect on the result.
"""

import posixpath
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.survey.relations import Relations, find_relations
from gitops_rollout.source.survey.units import (
    DEFAULT_PIPELINE,
    Unit,
    contains,
    dns_label,
    environment_of,
    environment_rank,
    sample_rank,
)

_APPLICATION_KINDS = frozenset({"Deployment", "StatefulSet", "DaemonSet"})
SAMPLE_REASON = "its folder seems to hold retired files, examples or tests; to take it, use --path"


@dataclass(frozen=True, slots=True)
class Environment:
    """One proposed pipeline."""

    name: str
    paths: tuple[str, ...]
    workloads: frozenset[WorkloadKey] = frozenset()
    after: tuple[str, ...] = ()
    evidence: Mapping[str, str] = field(default_factory=dict)
    """The reason for each folder that it reads."""
    namespace: str = ""
    """Its default namespace, if sync objects show it."""
    specs: tuple[Spec, ...] = ()
    origins: Mapping[WorkloadKey, str] = field(default_factory=dict)


@dataclass(slots=True)
class Layout:
    """The pipelines in rollout order, and what remains outside them."""

    environments: list[Environment] = field(default_factory=list)
    skipped: dict[str, str] = field(default_factory=dict)
    """The reason for each unit with workloads that is in no pipeline."""
    doubts: list[str] = field(default_factory=list)
    """Sentences about objects that are published, or not, and that the user should check."""


def single_environment(units: Sequence[Unit], paths: Sequence[str]) -> Environment:
    """Return one pipeline for all units."""
    return Environment(
        name=DEFAULT_PIPELINE,
        paths=tuple(paths),
        workloads=_workloads_of(units),
        evidence=_describe_workload_folders(units),
        namespace=_namespace_of(units),
    )


def plan_layout(units: Sequence[Unit], scope: Sequence[str]) -> Layout:
    """Choose the units with workloads, divide them among pipelines, and add the units that they need."""
    chosen, skipped = _choose_workload_units(units, scope)
    groups = _split_by_namespace(_group_by_environment(chosen))
    if scope and len(groups) <= 1 and not skipped:
        return Layout([single_environment(units, scope)])  # the user's folders fit into one pipeline

    environments = []
    doubts = []
    for name, members in groups.items():
        environment, its_doubts = _build_environment(name, members, units, scope)
        environments.append(environment)
        doubts.extend(its_doubts)
    if len(environments) == 1:
        environments = [replace(environments[0], name=DEFAULT_PIPELINE)]
    return Layout(_in_rollout_order(environments), skipped, doubts)


def _choose_workload_units(units: Sequence[Unit], scope: Sequence[str]) -> tuple[list[Unit], dict[str, str]]:
    """Return the outermost units to take, with the workloads below them, and why others are skipped."""
    holders = sorted((unit for unit in units if unit.may_hold_workloads), key=lambda unit: unit.folder)
    best_rank = _best_sample_rank(holders)
    working_parents = set()
    for unit in holders:
        if unit.contents.specs and sample_rank(unit.folder) == best_rank:
            working_parents.add(posixpath.dirname(unit.folder))
    units_within = _index_by_ancestor(units)

    chosen: dict[str, Unit] = {}
    skipped = {}
    for unit in holders:
        folder = unit.folder
        if is_within(folder, chosen):
            continue
        nested_holders = [nested for nested in units_within[folder] if nested.may_hold_workloads]
        # Only the duplicates are a reason to skip a folder that the user has chosen.
        if not scope and sample_rank(folder) > best_rank:
            skipped[folder] = SAMPLE_REASON
        elif not scope and _is_broken_stray(unit, working_parents):
            skipped[folder] = f"it is refused: {unit.refusal}"
        elif share_workloads(nested_holders):
            subfolders = [nested.folder for nested in nested_holders[1:]]
            skipped[folder] = (
                f"{folder or '.'} would be read with {first_few(subfolders)}, "
                "where a workload is defined again; move its files into a folder of their own"
            )
        elif not scope and (foreign := _find_foreign_subfolders(folder, units_within[folder])):
            skipped[folder] = (
                f"a pipeline would also publish {first_few(foreign)}; move the workload into a folder of its "
                f"own, or accept that with --path {folder or '.'}"
            )
        else:
            chosen[folder] = replace(unit, workloads=_workloads_of(nested_holders))
    return list(chosen.values()), skipped


def _best_sample_rank(holders: Sequence[Unit]) -> int:
    """Return the rank of the folders to take: examples and tests only if there is nothing better."""
    # A file that cannot be read only seems to hold a workload, so it does not count as something better.
    identified = [unit for unit in holders if unit.workloads or unit.is_broken]
    return min((sample_rank(unit.folder) for unit in identified or holders), default=0)


def _is_broken_stray(unit: Unit, working_parents: Collection[str]) -> bool:
    """Return whether a unit has no valid workload, and lies apart from the units that have one.

    A broken folder beside working ones most likely is meant to be rolled out too.
    """
    if unit.contents.specs or not working_parents:
        return False
    parent = posixpath.dirname(unit.folder)
    if parent not in working_parents:
        return True
    # Folders at the top of a repository are unrelated, unless they are named after environments.
    return not parent and not environment_of(unit.folder)


def _find_foreign_subfolders(folder: str, units: Sequence[Unit]) -> list[str]:
    """Return the subfolders that run other applications; below the root, those with any foreign object."""
    subfolders = [unit.folder for unit in units if unit.folder != folder and not unit.may_hold_workloads]
    if not subfolders:
        return []
    foreign_objects = _relate(units, ()).foreign
    is_root = not folder
    found = []
    for subfolder in subfolders:
        if any(is_root or key.kind in _APPLICATION_KINDS for key in foreign_objects[subfolder]):
            found.append(subfolder)
    return found


def _relate(own: Sequence[Unit], others: Iterable[Unit]) -> Relations:
    """Find how the folders of all these units relate to the workloads of `own`."""
    contents = {unit.folder: unit.contents for unit in (*own, *others)}
    return find_relations(_specs_of(own), contents)


def _specs_of(units: Iterable[Unit]) -> list[Spec]:
    return [spec for unit in units for spec in unit.contents.specs]


def _workloads_of(units: Iterable[Unit]) -> frozenset[WorkloadKey]:
    return frozenset(key for unit in units for key in unit.workloads)


def _build_environment(
    name: str, members: Sequence[Unit], units: Sequence[Unit], scope: Sequence[str]
) -> tuple[Environment, list[str]]:
    """Return the pipeline that reads `members` and the units that they need, and the doubts about it."""
    units_within = _index_by_ancestor(units)
    own = []
    for member in members:
        own.extend(units_within[member.folder])
    taken = {unit.folder for unit in own}
    outside = [unit for unit in units if unit.folder not in taken]
    supporting = _find_supporting_units(name, members[0].folder, outside)
    relations = _relate(own, supporting)

    evidence = _describe_workload_folders(own)
    namespace = _namespace_of(own)
    doubts = _warn_of_foreign_objects(own, relations)
    for unit in supporting:
        reason = relations.evidence.get(unit.folder)
        if not reason:
            continue
        # A pipeline reads a folder with everything below it.
        added = [nested for nested in units_within[unit.folder] if nested.folder not in taken]
        if obstacle := _find_obstacle(added, relations):
            doubts.append(
                f"{unit.folder or '.'} is not taken, although {reason}: it also holds {obstacle}. Move "
                "the workload's objects beside it and run init again, or name the folder with --path."
            )
            continue
        evidence[unit.folder] = reason
        namespace = namespace or unit.namespace
        taken.update(nested.folder for nested in added)

    paths = list(evidence)
    if scope:
        left_out = [unit.folder for unit in units if unit.folder not in taken]
        paths = [_widen(path, left_out, scope) for path in paths]
    environment = Environment(
        name,
        _outermost(paths),
        _workloads_of(members),
        evidence=evidence,
        namespace=namespace,
        specs=tuple(_specs_of(own)),
        origins={key: unit.origins.get(key, "") for unit in own for key in unit.workloads},
    )
    return environment, doubts


def _find_supporting_units(pipeline: str, workload_folder: str, units: Iterable[Unit]) -> list[Unit]:
    """Return the units whose objects a pipeline's workloads may need, the nearest first."""
    allowed_environments = ("", pipeline, environment_of(workload_folder))
    found = []
    for unit in units:
        if not unit.supports_workloads or unit.may_hold_workloads:
            continue
        is_sample = sample_rank(unit.folder) > sample_rank(workload_folder)
        if environment_of(unit.folder) in allowed_environments and not is_sample:
            found.append(unit)

    def nearness(unit: Unit) -> int:
        return len(posixpath.commonpath([unit.folder, workload_folder]))

    # Of several copies of an object, only the first counts.
    return sorted(found, key=nearness, reverse=True)


def _warn_of_foreign_objects(units: Iterable[Unit], relations: Relations) -> list[str]:
    """Return a doubt for each unit that also holds objects of another application."""
    doubts = []
    for unit in units:
        if foreign := relations.foreign[unit.folder]:
            doubts.append(
                f"Passes also publish {_name_objects(foreign)} from {unit.folder or '.'}, without a gate. "
                "Move whatever is not to be applied with the workloads."
            )
    return doubts


def _find_obstacle(units: Iterable[Unit], relations: Relations) -> str:
    """Name the first thing in these units that a pipeline must not take along; empty if there is nothing."""
    for unit in units:
        if foreign := relations.foreign.get(unit.folder):
            return _name_objects(foreign)
        # A folder that was not judged has other workloads, or belongs to another environment.
        is_judged = unit.folder in relations.foreign
        if not is_judged and (unit.may_hold_workloads or unit.supports_workloads):
            return unit.folder
    return ""


def _name_objects(keys: Iterable[ObjectKey]) -> str:
    return first_few([f"{key.kind}/{key.name}" for key in keys])


def _describe_workload_folders(units: Iterable[Unit]) -> dict[str, str]:
    """Return the reason to read each folder that may hold a workload."""
    evidence = {}
    for unit in units:
        if unit.workloads:
            names = [f"{key.kind} {key.name}" for key in sorted(unit.workloads)]
            evidence[unit.folder] = f"it has {first_few(names)}"
        elif unit.may_hold_workloads:
            evidence[unit.folder] = "it seems to have a workload, but cannot be read"
    return evidence


def _index_by_ancestor(units: Iterable[Unit]) -> dict[str, list[Unit]]:
    """Map each folder to the units in and below it."""
    index: dict[str, list[Unit]] = {}
    for unit in units:
        parts = unit.folder.split("/") if unit.folder else []
        for depth in range(len(parts) + 1):
            ancestor = "/".join(parts[:depth])
            index.setdefault(ancestor, []).append(unit)
    return index


def _group_by_environment(units: Sequence[Unit]) -> dict[str, list[Unit]]:
    """Return the units of each pipeline, by its name."""
    by_environment: dict[str, list[Unit]] = {}
    for unit in units:
        by_environment.setdefault(environment_of(unit.folder), []).append(unit)
    groups: dict[str, list[Unit]] = {}
    for environment, members in by_environment.items():
        if not share_workloads(members):
            groups[environment or DEFAULT_PIPELINE] = members
            continue
        # The same workload twice, as in one overlay per cluster: the folders' names tell them apart.
        for unit, name in zip(members, _distinguishing_names(members), strict=True):
            full_name = name if environment in name else f"{environment}-{name}"
            groups.setdefault(dns_label(full_name), []).append(unit)
    return groups


def _distinguishing_names(units: Sequence[Unit]) -> list[str]:
    """Name each unit after its folder, or after its path if two copies of a workload would get one name."""
    by_name: dict[str, list[Unit]] = {}
    for unit in units:
        by_name.setdefault(posixpath.basename(unit.folder), []).append(unit)
    if not any(share_workloads(namesakes) for namesakes in by_name.values()):
        return [posixpath.basename(unit.folder) for unit in units]
    common_path = posixpath.commonpath([unit.folder for unit in units])
    return [unit.folder.removeprefix(common_path) for unit in units]


def _split_by_namespace(groups: Mapping[str, list[Unit]]) -> dict[str, list[Unit]]:
    """Divide the groups whose units need different default namespaces, because a pipeline has only one."""
    is_only_default = list(groups) == [DEFAULT_PIPELINE]
    divided = {}
    for name, members in groups.items():
        if len(_needed_namespaces(members)) <= 1:
            divided[name] = members
            continue
        by_namespace: dict[str, list[Unit]] = {}
        for unit in members:
            by_namespace.setdefault(unit.namespace or "default", []).append(unit)
        for namespace in sorted(by_namespace):
            full_name = namespace if is_only_default else f"{name}-{namespace}"
            divided[dns_label(full_name)] = by_namespace[namespace]
    return divided


def _needed_namespaces(units: Iterable[Unit]) -> set[str]:
    return {unit.namespace for unit in units if unit.namespace}


def _namespace_of(units: Iterable[Unit]) -> str:
    """Return the default namespace that the units need; empty if they need none, or several."""
    namespaces = _needed_namespaces(units)
    return namespaces.pop() if len(namespaces) == 1 else ""


def share_workloads(units: Iterable[Unit]) -> bool:
    """Return whether two of these units define the same workload."""
    keys = [key for unit in units for key in unit.workloads]
    return len(set(keys)) < len(keys)


def _widen(folder: str, foreign: Collection[str], scope: Sequence[str]) -> str:
    """Return the highest folder in `scope` that adds nothing foreign, so that later workloads are found."""
    while folder not in scope and environment_rank(posixpath.basename(folder)) is None:
        parent = posixpath.dirname(folder)
        if not parent or any(contains(parent, other) for other in foreign):
            break
        folder = parent
    return folder


def _outermost(folders: Iterable[str]) -> tuple[str, ...]:
    unique = dict.fromkeys(sorted(folders))
    return tuple(path for path in unique if not is_within(path, unique))


def _in_rollout_order(environments: Sequence[Environment]) -> list[Environment]:
    """Sort the environments, and let each wait for the stage before it. `order` divides production."""
    names_by_rank: dict[int, list[str]] = {}
    for environment in environments:
        rank = environment_rank(environment.name)
        if rank is not None:
            names_by_rank.setdefault(rank, []).append(environment.name)

    def position(environment: Environment) -> int:
        # One with an unusual name comes first, and neither waits nor is waited for.
        return environment_rank(environment.name) or 0

    ordered = []
    for environment in sorted(environments, key=lambda found: (position(found), found.name)):
        earlier_ranks = [rank for rank in names_by_rank if rank < position(environment)]
        after = names_by_rank[max(earlier_ranks)] if earlier_ranks else []
        ordered.append(replace(environment, after=tuple(sorted(after))))
    return ordered

"""Validation of the rollout settings that Kthena v1.1 adds or limits, copied from its webhook.

Error codes:

    RANGE           a limit, partition or eviction budget above the replicas; a bad maxSkew or grace period
    REQUIRED        an eviction strategy without its budget, or coordination without two roles
    INT_OR_PERCENT  a budget that is neither a count nor a percentage
    UNKNOWN_ROLE    a budget or the coordination names a role that does not exist or take part
    STRATEGY        coordination without RoleRollingUpdate, circular dependencies, unequal partitions, or
                    two eviction budgets
"""

from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.modelserving.int_or_percent import is_int_or_percent, parse_percent
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name
from gitops_rollout.workloads.modelserving.revision.coordination import (
    COORDINATION_PATH,
    common_share,
    coordinated_roles,
    coordination_in,
    dependencies_of,
)
from gitops_rollout.workloads.modelserving.schema import DEFAULT_REPLICAS, ROLE_BUDGETS, ROLE_ROLLING_UPDATE
from gitops_rollout.workloads.modelserving.validation.spec_settings import (
    ROLLING_CONFIG_PATH,
    int_or_percent_problem,
    unknown_role_message,
)
from gitops_rollout.workloads.validation.upstream import webhook_rule
from gitops_rollout.workloads.values import problem, read_count

EVICTION_PATH = "spec.rolloutStrategy.evictionStrategy"


@webhook_rule({Kthena.V1_1})
def check_strategy_options(manifest: ServingManifest) -> Iterator[Problem]:
    """Run all rules of this module."""
    yield from _check_within_replicas(manifest)
    yield from _check_eviction_budget(manifest)
    if (coordination := coordination_in(manifest.spec)) is not None:
        yield from _check_coordination(manifest, coordination)
    if read_count(manifest.template.get("restartGracePeriodSeconds"), 0) < -1:
        message = "write a number of seconds, or -1 to leave failed pods alone"
        yield problem("spec.template.restartGracePeriodSeconds", "RANGE", message)


def _written_groups(manifest: ServingManifest) -> int | None:
    """Return the number of groups, or None if the spec leaves it out, as it does for an autoscaler."""
    return None if manifest.spec.get("replicas") is None else manifest.replicas


def _role_replicas(manifest: ServingManifest) -> dict[str, int]:
    return {
        role_name(role): read_count(role.get("replicas"), DEFAULT_REPLICAS) for _, role in manifest.roles()
    }


def _check_within_replicas(manifest: ServingManifest) -> Iterator[Problem]:
    if manifest.by_role:
        replicas = _role_replicas(manifest)
        for path, role in manifest.roles():
            count = replicas[role_name(role)]
            yield from _check_at_most(f"{path}.partition", role.get("partition"), count or None)
        return
    rolling, groups = mapping(manifest.strategy.get("rollingUpdateConfiguration")), _written_groups(manifest)
    for field in ("maxUnavailable", "partition"):
        yield from _check_at_most(f"{ROLLING_CONFIG_PATH}.{field}", rolling.get(field), groups or None)


def _check_at_most(path: str, value: Json, replicas: int | None) -> Iterator[Problem]:
    if replicas is not None and 0 <= replicas < read_count(value, 0):
        message = f"{value} is more than the {replicas} replicas; lower it, or write a percentage"
        yield problem(path, "RANGE", message)


def _check_eviction_budget(manifest: ServingManifest) -> Iterator[Problem]:
    eviction = manifest.strategy.get("evictionStrategy")
    if not isinstance(eviction, dict):
        return
    level = eviction.get("protectionLevel") or "ServingGroup"
    fields = ROLE_BUDGETS if level == "Role" else ("minAvailable", "maxUnavailable")
    written = [field for field in fields if eviction.get(field) not in (None, {})]
    field = next(iter(written), fields[0])
    path, budget = f"{EVICTION_PATH}.{field}", eviction.get(field)
    is_minimum = field == fields[0]  # only that is known to be limited by the replicas
    if not written:
        yield problem(path, "REQUIRED", f"protectionLevel {level} requires this field")
    elif len(written) > 1:
        yield problem(path, "STRATEGY", f"write either this field or {fields[1]}")
    elif level != "Role":
        yield from _check_budget(path, budget, _written_groups(manifest) if is_minimum else None)
    else:
        replicas = _role_replicas(manifest)
        for name, count in mapping(budget).items():
            if name in replicas:
                yield from _check_budget(f"{path}.{name}", count, replicas[name] if is_minimum else None)
            else:
                yield problem(f"{path}.{name}", "UNKNOWN_ROLE", unknown_role_message(name, manifest))


def _check_budget(path: str, minimum: Json, replicas: int | None) -> Iterator[Problem]:
    if is_int_or_percent(minimum):
        yield from _check_at_most(path, minimum, replicas)
    elif isinstance(minimum, str | int):
        yield int_or_percent_problem(path, minimum)


def _check_coordination(manifest: ServingManifest, coordination: Object) -> Iterator[Problem]:
    if not manifest.by_role:
        yield problem(COORDINATION_PATH, "STRATEGY", f"it needs type: {ROLE_ROLLING_UPDATE}")
    skew = coordination.get("maxSkew")
    if skew is not None and not (is_int_or_percent(skew) and parse_percent(skew)):
        yield problem(f"{COORDINATION_PATH}.maxSkew", "RANGE", f"{skew}: write a percentage from 1% to 100%")
    replicas = _role_replicas(manifest)
    selected = coordinated_roles(coordination, replicas)
    unknown = [name for name in map(text, sequence(coordination.get("roles"))) if name not in replicas]
    for name in unknown:
        yield problem(f"{COORDINATION_PATH}.roles", "UNKNOWN_ROLE", unknown_role_message(name, manifest))
    if len(selected) < 2 and not unknown:
        yield problem(f"{COORDINATION_PATH}.roles", "REQUIRED", "at least two roles must take part")
    yield from _check_dependencies(coordination, selected)
    partitions = {role_name(role): role.get("partition") for _, role in manifest.roles()}
    if common_share(partitions, {name: replicas[name] for name in selected}) is None:
        message = (
            f"the partitions of {', '.join(selected)} must be the same proportion of their replicas; write "
            "the same percentage on each"
        )
        yield problem(COORDINATION_PATH, "STRATEGY", message)


def _check_dependencies(coordination: Object, selected: list[str]) -> Iterator[Problem]:
    path, dependencies = f"{COORDINATION_PATH}.dependencies", dependencies_of(coordination)
    named = {name for role, needed in dependencies.items() for name in (role, *needed) if name}
    for name in sorted(named.difference(selected)):
        message = f'"{name}" is not among the coordinated roles, which are {", ".join(selected)}'
        yield problem(path, "UNKNOWN_ROLE", message)
    try:
        TopologicalSorter(dependencies).prepare()
    except CycleError as cycle:
        yield problem(path, "STRATEGY", f"the roles wait for each other: {' -> '.join(cycle.args[1])}")

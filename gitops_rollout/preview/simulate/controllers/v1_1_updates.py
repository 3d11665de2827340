"""Simulate the surge of Kthena v1.1, and its webhook's rules on changes and partitions.

They are written independently of the validation and rendering code, which they check. An update in place is
simulated as a replacement at the same ordinal, which costs the same availability.
"""

from collections.abc import Iterator, Mapping
from fractions import Fraction

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.modelserving.int_or_percent import resolve_up
from gitops_rollout.workloads.values import read_count

_COORDINATION = ("spec", "rolloutStrategy", "roleCoordination")


def surge_of(manifest: Object, limits: Json, replicas: int, max_unavailable: int) -> int:
    """Return how many extra replicas run during an update. There are none where pods are updated in place."""
    plugins = {text(at(plugin, "name")) for plugin in sequence(at(manifest, "spec", "plugins"))}
    in_place = at(manifest, "spec", "rolloutStrategy", "updateMethod") == "InPlace"
    if in_place and max_unavailable and plugins <= {"lws-standard-labels"}:
        return 0
    return resolve_up(at(limits, "maxSurge"), replicas)


def update_refusals(before: Object | None, new: Object) -> Iterator[str]:
    """Yield the webhook's errors about immutable fields, partitions and the budgets of roles."""
    roles = _roles(new)
    if before is not None:
        if sequence(at(before, "spec", "plugins")) != sequence(at(new, "spec", "plugins")):
            yield "spec.plugins: field is immutable"
        if _roles(before).keys() != roles.keys():
            yield "spec.template.roles: the role names are immutable"
        if at(before, *_COORDINATION) != at(new, *_COORDINATION):
            yield "spec.rolloutStrategy.roleCoordination: field is immutable"
    strategy = at(new, "spec", "rolloutStrategy")
    for name in mapping(at(strategy, "evictionStrategy", "roleMinAvailable")).keys() - roles.keys():
        yield f"spec.rolloutStrategy.evictionStrategy.roleMinAvailable: there is no role {name}"
    limited = [(role.get("partition"), role.get("replicas", 1)) for role in roles.values()]
    limited.append((at(strategy, "rollingUpdateConfiguration", "partition"), at(new, "spec", "replicas")))
    if any(0 < read_count(replicas, 0) < read_count(partition, 0) for partition, replicas in limited):
        yield "partition cannot be greater than replicas"
    if at(new, *_COORDINATION) is not None and not _are_proportional(new):
        yield "the partitions of coordinated roles must have one proportion"


def _roles(manifest: Object) -> dict[str, Object]:
    listed = sequence(at(manifest, "spec", "template", "roles"))
    return {text(at(role, "name")): mapping(role) for role in listed}


def _are_proportional(manifest: Object) -> bool:
    """Return whether some share rounds up to the partition of every coordinated role."""
    selected = sequence(at(manifest, *_COORDINATION, "roles"))
    sizes = [
        (resolve_up(role.get("partition"), count), count)
        for name, role in _roles(manifest).items()
        if (not selected or name in selected) and (count := read_count(role.get("replicas"), 1))
    ]
    return all(
        Fraction(partition - 1, count) < Fraction(other_partition, other_count)
        for partition, count in sizes
        for other_partition, other_count in sizes
    )


def count_after_update(replicas: int, max_surge: int, current: int, marked: int) -> int:
    """Return the replicas to keep once none is outdated. The surge stays until it is retired."""
    is_scaled_down = current - marked > replicas
    return replicas if is_scaled_down else min(replicas + marked, max(replicas + max_surge, current))


def list_retired[Position](marked: Mapping[Position, bool], spare_ready: int) -> Iterator[Position]:
    """Yield the surge replicas to delete, given their readiness and how many ready replicas can be spared."""
    ready = [position for position, is_ready in marked.items() if is_ready]
    yield from (position for position in marked if position not in ready)
    yield from ready[::-1][: max(0, spare_ready)]

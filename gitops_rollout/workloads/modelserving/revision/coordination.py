"""Role coordination, with which Kthena v1.1 keeps the updates of several roles in step.

`rolloutStrategy.roleCoordination` is fixed when an object is created. It is therefore recorded with each
revision, so that parallel objects can differ in it. It is also among the controls, because it limits the
partitions that may be published: those of the coordinated roles must all be the same share of their replicas.
"""

from collections.abc import Collection, Mapping
from fractions import Fraction
from math import ceil

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.modelserving.int_or_percent import parse_percent
from gitops_rollout.workloads.values import read_count, without

COORDINATION_FIELD = "roleCoordination"
COORDINATION_PATH = f"spec.rolloutStrategy.{COORDINATION_FIELD}"


def coordination_in(spec_or_controls: Json) -> Object | None:
    """Return the role coordination as written, or None if there is none."""
    written = at(spec_or_controls, "rolloutStrategy", COORDINATION_FIELD)
    return written if isinstance(written, dict) else None


def without_coordination(controls: Object) -> Object:
    """Return the controls without the coordination, so that each revision's own is published."""
    if coordination_in(controls) is None:
        return controls
    return {
        **controls,
        "rolloutStrategy": without(mapping(controls["rolloutStrategy"]), (COORDINATION_FIELD,)),
    }


def coordinated_roles(coordination: Object, all_roles: Collection[str]) -> list[str]:
    """Return the existing roles that take part. An empty list selects all of them."""
    selected = sequence(coordination.get("roles"))
    return [name for name in all_roles if not selected or name in selected]


def dependencies_of(coordination: Object) -> dict[str, list[str]]:
    """Map each role to the roles that it waits for."""
    return {
        text(at(entry, "role")): [text(name) for name in sequence(at(entry, "dependsOn"))]
        for entry in sequence(coordination.get("dependencies"))
    }


def coordination_form(coordination: Object | None) -> Json:
    """Return the canonical form, in which the order of roles and dependencies does not count."""
    if coordination is None:
        return None
    return {
        **coordination,
        "roles": [*sorted(map(text, sequence(coordination.get("roles"))))],
        "dependencies": {name: [*sorted(names)] for name, names in dependencies_of(coordination).items()},
    }


def common_share(partitions: Mapping[str, Json], replicas: Mapping[str, int]) -> Fraction | None:
    """Return the largest share from which every role's partition follows by rounding up, or None.

    Partitions of 1 out of 2 and 3 out of 8 share 3/8. An absent partition is 0, and a percentage is exact.
    """
    written = {name: partitions.get(name) for name, count in replicas.items() if count > 0}
    share = min((_largest_share(part, replicas[name]) for name, part in written.items()), default=Fraction(0))
    fits = all(
        share == _largest_share(part, replicas[name])
        if isinstance(part, str)
        else ceil(share * replicas[name]) == read_count(part, 0)
        for name, part in written.items()
    )
    return share if fits else None


def _largest_share(partition: Json, replicas: int) -> Fraction:
    percent = parse_percent(partition)
    return Fraction(read_count(partition, 0), replicas) if percent is None else Fraction(percent, 100)


def with_idle_roles(partitions: Object, controls: Object, replicas: Mapping[str, int]) -> Object:
    """Add matching partitions for the coordinated roles that a rollout leaves alone. They restart nothing."""
    coordination = coordination_in(controls)
    if coordination is None:
        return partitions
    roles = coordinated_roles(coordination, replicas)
    share = common_share(partitions, {name: replicas[name] for name in roles if name in partitions})
    return {**{name: ceil(share * replicas[name]) for name in roles}, **partitions} if share else partitions

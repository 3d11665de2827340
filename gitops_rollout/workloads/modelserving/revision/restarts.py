"""Count the pods and GPUs of a ModelServing that an update restarts, adds or removes.

The module also predicts needless restarts. Kthena v0.4 and v1.0 hash the roles as Go prints them, so
the hash changes with the spelling of a quantity, an empty list or map in place of an absent one, and the
order of roles. Plugins are not hashed. This was verified against v1.0.0; the source of v0.4 and main has the
same function.

An instance of a role is one entry pod with its worker pods.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.impact import ComponentImpact, Verdict
from gitops_rollout.api.json_values import Json, Object, mapping, sequence
from gitops_rollout.api.semantics.go_types import TypeRef
from gitops_rollout.api.workload import WHOLE, DeviceClaims, Spec
from gitops_rollout.workloads.changes.diff import changed_keys
from gitops_rollout.workloads.modelserving.revision.canonical_form import (
    projections,
    role_name,
    role_names,
    roles_of,
    worker_count,
)
from gitops_rollout.workloads.modelserving.revision.controls import (
    group_count,
    resolve_floors,
    role_replicas,
    rolls_by_role,
)
from gitops_rollout.workloads.modelserving.schema import ROLE, ROLE_CONTROLS, type_table
from gitops_rollout.workloads.values import count_pod_gpus, without


def changed_roles(old: Object, new: Object) -> frozenset[str]:
    """Return the roles whose canonical form differs between two texts, or that only one has."""
    return changed_keys(projections(old), projections(new))


def restarted_roles(old: Spec, new: Spec, changed: Collection[str]) -> Iterator[ComponentImpact]:
    """Yield the roles that restart, appear or disappear because the roles in `changed` differ.

    Pods are counted with the new replicas and the user's own partition. By default whole groups above the
    partition are replaced. Under RoleRollingUpdate only changed roles are, in every group, above each role's
    partition. Roles without replicas restart nothing.
    """
    if not changed:
        return
    old_roles = role_names(old.text)
    for role in roles_of(new.text):
        name = role_name(role)
        if rolls_by_role(new.controls) and name not in changed:
            continue
        verdict = Verdict.RESTART if name in old_roles else Verdict.TOPOLOGY
        if role_replicas(new.controls, name) > 0:
            yield _role_impact(role, verdict, _unprotected_instances(new.controls, name), new.claims)
    for name in sorted(old_roles - role_names(new.text)):
        yield ComponentImpact(name, Verdict.TOPOLOGY)


def _unprotected_instances(controls: Object, role: str) -> int:
    """Count a role's instances that the user's partition does not protect, across all groups."""
    floor, replicas = resolve_floors(controls), role_replicas(controls, role)
    if rolls_by_role(controls):
        return group_count(controls) * max(0, replicas - floor.get(role, 0))
    return max(0, group_count(controls) - floor[WHOLE]) * replicas


def _role_impact(role: Object, verdict: Verdict, instances: int, claims: DeviceClaims) -> ComponentImpact:
    workers = worker_count(role)
    entry, worker = (count_pod_gpus(role.get(field), claims) for field in ("entryTemplate", "workerTemplate"))
    return ComponentImpact(
        role_name(role),
        verdict,
        pods=instances * (1 + workers),
        gpus=instances * (entry + workers * worker),
        part="entry and worker" if workers else "entry",
    )


def footprint(spec: Spec, verdict: Verdict) -> Iterator[ComponentImpact]:
    """Yield the pods and GPUs that a spec requests, per role."""
    for role in roles_of(spec.text):
        yield _role_impact(role, verdict, _total_instances(spec.controls, role_name(role)), spec.claims)


def _total_instances(controls: Object, role: str) -> int:
    """Count a role's instances across all groups."""
    return group_count(controls) * role_replicas(controls, role)


def scaled_roles(old: Spec, new: Spec) -> Iterator[ComponentImpact]:
    """Yield the existing roles whose pod count changes. Pod and GPU counts are negative for a scale-down."""
    old_roles = role_names(old.text)
    regrouped = group_count(old.controls) != group_count(new.controls)
    for role in roles_of(new.text):
        name = role_name(role)
        before, after = (role_replicas(side.controls, name) for side in (old, new))
        if name in old_roles and (before != after or (regrouped and after > 0)):
            added = _total_instances(new.controls, name) - _total_instances(old.controls, name)
            yield replace(_role_impact(role, Verdict.SCALE_ONLY, added, new.claims), part="")


def restarts_from_respelling(old: Spec, new: Spec) -> Iterator[ComponentImpact]:
    """Yield the pods that would restart if `new`, which means the same as `old`, were applied as written."""
    before, after = (
        {
            role_name(role): _go_printed_form(without(role, ROLE_CONTROLS), ROLE)
            for role in roles_of(side.text)
        }
        for side in (old, new)
    )
    changed = {name for name, form in after.items() if before.get(name) != form}
    if not changed and not rolls_by_role(new.controls) and [*before] != [*after]:
        # Only the order of the roles differs, which changes the hash of the whole group.
        changed = {*after}
    return restarted_roles(old, new, changed)


def _go_printed_form(value: Json, type_: TypeRef) -> Json:
    """Normalise a value so that two results are equal exactly if Go prints them alike. None means absent."""
    if value is None:
        return None
    # A type is a scalar's name ("q" is a quantity) or a pair: pointer ("*"), list ("[]"), map or struct.
    if isinstance(type_, str):
        return str(value) if type_ == "q" else value or None
    kind, element = type_
    if kind == "*":
        # The wrapping list keeps a pointer to a zero value, [None], distinct from a nil pointer.
        return [_go_printed_form(value, element)]
    if kind == "[]":
        return [_go_printed_form(member, element) for member in sequence(value)]
    if kind == "map":
        return {name: _go_printed_form(member, element) for name, member in mapping(value).items()}
    # A struct. Go drops unknown fields, and prints a zero value and an absent field alike.
    fields = type_table()[str(element)]
    members = {
        name: _go_printed_form(member, fields[name])
        for name, member in mapping(value).items()
        if name in fields
    }
    return {name: member for name, member in members.items() if member is not None} or None

"""Reject changes that the API server or Kthena does not allow on an existing ModelServing.

The new spec is compared with the last one that passed validation, so that the error appears before anything
reaches the output branch. A spec's text is the part that defines its revision; its controls are the rest.

Error codes:

    IMMUTABLE  a change of the effective schedulerName or the gang policy's minimums, or the policy's removal;
               under Kthena v1.1 also a change of the plugins, the role names or the role coordination
    ROLE_SET   a role added, removed or renamed under RoleRollingUpdate, which deletes removed roles at once
    RANGE      a coordinated role that has no room for an old and a new instance, in the update or its abort
"""

from collections.abc import Iterator

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.modelserving.manifest import ROLES_PATH
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_names, scheduler_of
from gitops_rollout.workloads.modelserving.revision.controls import (
    resolve_floors,
    role_replicas,
    rolls_by_role,
)
from gitops_rollout.workloads.modelserving.revision.coordination import (
    COORDINATION_PATH,
    coordination_form,
    coordination_in,
    dependencies_of,
)
from gitops_rollout.workloads.modelserving.revision.diff import diff_plugins
from gitops_rollout.workloads.modelserving.revision.restarts import changed_roles
from gitops_rollout.workloads.modelserving.schema import ROLE_ROLLING_UPDATE
from gitops_rollout.workloads.validation.upstream import webhook_rule
from gitops_rollout.workloads.values import problem

_GANG_POLICY_PATH = "spec.template.gangPolicy"
_NEW_OBJECT = "Write `strategy: Parallel` in its policy, which gives each revision a new object"


def check_update(old_text: Object, old_controls: Object, new: Spec) -> tuple[Problem, ...]:
    """Return the forbidden changes in `new`, compared with the last accepted text and controls."""
    return (
        *_check_scheduler(old_text, new),
        *_check_gang_policy(old_controls, new),
        *_check_role_set(old_text, new),
    )


def check_controls_update(old_controls: Object, new: Spec) -> tuple[Problem, ...]:
    """Check only the controls, for strategy Parallel, where they also apply to the existing objects."""
    return tuple(_check_gang_policy(old_controls, new))


def _check_scheduler(old_text: Object, new: Spec) -> Iterator[Problem]:
    before, after = scheduler_of(old_text), scheduler_of(new.text)
    if before != after:
        message = (
            f"immutable: {before} -> {after} would split a group between two schedulers; "
            "create a new object under another name instead"
        )
        yield problem("spec.schedulerName", "IMMUTABLE", message)


@webhook_rule()
def _check_gang_policy(old_controls: Object, new: Spec) -> Iterator[Problem]:
    before, after = (at(part, "template", "gangPolicy") for part in (old_controls, new.controls))
    if before is not None and after is None:
        yield problem(
            _GANG_POLICY_PATH, "IMMUTABLE", "immutable: a gang policy cannot be removed once it is set"
        )
        return
    # The CRD compares the minimums only if both sides have them.
    old, new_minimums = (at(side, "minRoleReplicas") for side in (before, after))
    if old and new_minimums and old != new_minimums:
        message = "immutable: create a new object under another name to change it"
        yield problem(f"{_GANG_POLICY_PATH}.minRoleReplicas", "IMMUTABLE", message)


def _check_role_set(old_text: Object, new: Spec) -> Iterator[Problem]:
    before, after = role_names(old_text), role_names(new.text)
    if before != after and rolls_by_role(new.controls):
        message = (
            f"roles {', '.join(sorted(before))} -> {', '.join(sorted(after))}: "
            f"{ROLE_ROLLING_UPDATE} deletes the pods "
            "of a removed role at once; use `strategy: Parallel` or, before Kthena v1.1, "
            "ServingGroupRollingUpdate"
        )
        yield problem(ROLES_PATH, "ROLE_SET", message)


@webhook_rule({Kthena.V1_1})
def check_v1_1_update(old_text: Object, new: Spec) -> Iterator[Problem]:
    """Yield the further changes that the webhook of Kthena v1.1 forbids."""
    if any(diff_plugins(old_text, new.text)):
        yield problem("spec.plugins", "IMMUTABLE", f"immutable since Kthena v1.1. {_NEW_OBJECT}")
    before, after = role_names(old_text), role_names(new.text)
    if before != after:
        message = (
            f"roles {', '.join(sorted(before))} -> {', '.join(sorted(after))}: role names are immutable "
            f"since Kthena v1.1. {_NEW_OBJECT}"
        )
        yield problem(ROLES_PATH, "IMMUTABLE", message)
    recorded, wanted = (coordination_form(coordination_in(side.get("spec"))) for side in (old_text, new.text))
    if recorded != wanted:
        message = f"immutable: it cannot be added, changed or removed. {_NEW_OBJECT}"
        yield problem(COORDINATION_PATH, "IMMUTABLE", message)
    yield from _check_dependency_capacity(old_text, new)


def _check_dependency_capacity(old_text: Object, new: Spec) -> Iterator[Problem]:
    """Check that a role which changes together with one that depends on it can run both revisions."""
    dependencies = dependencies_of(coordination_in(new.controls) or {})
    changed = changed_roles(old_text, new.text) if dependencies else frozenset()
    for caller in sorted(changed & dependencies.keys()):
        for name in sorted(changed.intersection(dependencies[caller])):
            if not _has_room_for_both(new.controls, name):
                message = (
                    f"{caller} depends on {name} and both change, so {name} must keep an old instance while "
                    "it starts a new one. Give it more replicas than 1 and than its partition, or write "
                    "`strategy: Parallel`"
                )
                yield problem(f"{COORDINATION_PATH}.dependencies", "RANGE", message)


@webhook_rule({Kthena.V1_1})
def check_abort(old_controls: Object, new: Spec) -> Iterator[Problem]:
    """Check that Kthena would accept an abort which restores the counts of `old_controls` in mid-update."""
    dependencies = dependencies_of(coordination_in(new.controls) or {})
    for name in sorted({name for needed in dependencies.values() for name in needed}):
        count = role_replicas(old_controls, name)
        if count != role_replicas(new.controls, name) and not _has_room_for_both(old_controls, name):
            message = (
                f"this rollout could not be aborted: other roles depend on {name}, so Kthena would refuse "
                f"its return to {plural(count, 'instance')}. First raise its replicas in a commit of their "
                "own, or write `strategy: Parallel`"
            )
            yield problem(f"{COORDINATION_PATH}.dependencies", "RANGE", message)


def _has_room_for_both(controls: Object, role: str) -> bool:
    return role_replicas(controls, role) > max(1, resolve_floors(controls).get(role, 0))

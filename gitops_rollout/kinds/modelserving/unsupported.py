"""What a ModelServing asks for that the Kthena that runs does not do.

Refusals
    STRATEGY             partitions of roles, where its CRD has none
    POLICY_INVALID       a route, where no ordinal can be kept for the requests

Warnings
    PARTITION_RESTARTS   a partition that restarts what it is to protect
"""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object, at
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.kinds.modelserving.controllers import Controller
from gitops_rollout.kinds.modelserving.controls import controls_of, floors
from gitops_rollout.kinds.modelserving.manifest import Manifest
from gitops_rollout.kinds.modelserving.promises import named
from gitops_rollout.kinds.modelserving.strategy import CONFIG
from gitops_rollout.kinds.protocol import Checked
from gitops_rollout.kinds.written import problem


def judged(checked: Checked, value: Object, controller: Controller, *, assumed: bool) -> Checked:
    """Give what became of a document under the Kthena that runs."""
    manifest = Manifest(value)
    refused = tuple(_role_partitions(manifest, controller, assumed=assumed))
    if refused:
        return replace(checked, spec=None, problems=(*checked.problems, *refused))
    if checked.spec is None:
        return checked
    warnings = (*checked.warnings, *_restarting(manifest, controller, assumed=assumed))
    return replace(checked, spec=replace(checked.spec, warnings=warnings), warnings=warnings)


def routes(policy: Policy, controller: Controller, *, assumed: bool) -> Iterator[Problem]:
    """Refuse to share out requests where stable's last ordinal cannot be kept until they have moved."""
    if policy.gateway is None or controller.ordinals_stay:
        return
    message = (
        "a route needs a partition to keep one group of stable serving, but under Kthena "
        f"{controller.version} a partition restarts groups. Write strategy: Parallel, or leave the route "
        f"out. {named(controller, assumed=assumed)}"
    )
    yield problem("route" if policy.gateway.replaces else "gateway", "POLICY_INVALID", message)


def _role_partitions(manifest: Manifest, controller: Controller, *, assumed: bool) -> Iterator[Problem]:
    if controller.role_partitions or not manifest.by_role:
        return
    for path, role in manifest.roles():
        if role.get("partition") is not None:
            message = (
                f"Kthena {controller.version} has no roles[].partition. Server-side apply refuses it; if it "
                "is dropped instead, all instances of the role restart. Remove it. "
                f"{named(controller, assumed=assumed)}"
            )
            yield problem(f"{path}.partition", "STRATEGY", message)


def _restarting(manifest: Manifest, controller: Controller, *, assumed: bool) -> Iterator[Problem]:
    partition = at(manifest.strategy, "rollingUpdateConfiguration", "partition")
    if controller.ordinals_stay or manifest.by_role or partition is None:
        return
    floor = floors(controls_of(manifest.value)).get(WHOLE, 0)
    if floor:
        message = (
            f"Kthena {controller.version} gives replaced groups new, higher ordinals. After a rollout it "
            f"re-creates the ordinals below {floor} and deletes other groups, so this partition restarts "
            f"groups (observed: 4 of 4). {named(controller, assumed=assumed)}"
        )
        yield problem(f"{CONFIG}.partition", "PARTITION_RESTARTS", message)

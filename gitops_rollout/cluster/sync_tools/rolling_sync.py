"""Find the Applications that stop syncing when another member of their ApplicationSet is skipped.

A RollingSync never gets past the step of a skipped member. From Argo CD 3.6 on, it syncs no member at all,
because it waits until each has been reconciled after the latest change.
"""

from gitops_rollout.api.json_values import at
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.sync_tools.owners import find_parent, is_skipped
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION, APPLICATION_SET, SyncTools
from gitops_rollout.output.object_names import ObjectName


def list_waiting_members(member: ObjectName, tools: SyncTools) -> list[str]:
    """Return the other active members of an Application's RollingSync, in whichever step they are."""
    parent = find_parent(member, tools) if member.kind == APPLICATION else None
    if parent is None or parent.kind != APPLICATION_SET:
        return []
    if at(tools.objects.get(parent), "spec", "strategy", "type") != "RollingSync":
        return []
    return [
        name.name
        for name, live in tools.objects.items()
        if name.kind == APPLICATION
        and name != member
        and find_parent(name, tools) == parent
        and not is_skipped(live)
    ]


def describe_wait(member: ObjectName, waiting: list[str]) -> str:
    return (
        f"while {member.name} is skipped, the RollingSync of its ApplicationSet syncs no later step, and "
        f"from Argo CD 3.6 on no step at all. That concerns {first_few(waiting)}. Set its strategy to "
        "AllAtOnce, under which each member syncs as the template says"
    )

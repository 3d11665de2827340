"""Convert the partition of an autoscaled workload, which is a percentage, to whole groups.

Kthena rounds it up, so a step of 50% updates one of three groups, and one of 25% none of two. The planner
still counts in percent, so that no step's gate depends on the autoscaler. `Published.groups` corrects the
two things that need whole groups: the traffic that a step can carry, and a step that would update nothing.
"""

from math import ceil

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.protocol import Kind

UNCOUNTED = 100
"""The groups that a new step assumes, with which its percentage is exact."""


def assume_groups(kind: Kind, state: State) -> int:
    """Return the groups to record with a new step; 0 unless its partition is a percentage."""
    scopes = kind.ordinal_scopes(state.accepted.controls).values()
    return UNCOUNTED if any(scope.in_percent for scope in scopes) else 0


def count_groups(state: State) -> int:
    """Return the recorded number of groups, or 0 if the rollout does not follow it."""
    return state.published.groups


def rounds_up(state: State) -> bool:
    """Return whether an empty step gets a group. Under Manual proof it stays empty, without traffic."""
    return bool(count_groups(state)) and state.accepted.parsed_policy.proof is Proof.CLUSTER


def is_step_empty(state: State) -> bool:
    """Return whether the published step is known to lack replicas, so that it waits for none."""
    return bool(state.published.vacated) or (rounds_up(state) and not updated_share(state))


def updated_share(state: State) -> int:
    """Return the percentage of the groups that the partition updates; 100 if they are not followed."""
    groups = count_groups(state)
    return 100 * (groups - ceil(_partition(state) * groups / 100)) // groups if groups else 100


def max_weight(state: State) -> int:
    """Return the highest weight that the updated groups can carry.

    The last step keeps 1% on stable, which is updated after all traffic has left it.
    """
    share = updated_share(state)
    return 100 if share and _partition(state) <= 1 else share


def partition_for_one_group(state: State) -> Thresholds:
    """Return the partition that gives an empty step one group, if that leaves stable another. Else {}."""
    groups = count_groups(state)
    needs_group = rounds_up(state) and groups > 1 and not updated_share(state)
    return {WHOLE: 100 * (groups - 1) // groups} if needs_group else {}


def _partition(state: State) -> int:
    return (state.partition or {}).get(WHOLE, 0)

"""The rolling update of a simulated Deployment, which runs one component of a Dynamo graph.

Each strategy is a pure function that takes the desired state and the current pods, and returns the pods to
delete and the number to create in one reconciliation. The arithmetic is that of Dynamo's managed rolling
update, which follows Kubernetes: at most desired + maxSurge pods exist, and at least desired - maxUnavailable
are ready.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from gitops_rollout.preview.simulate.controllers.protocol import DeathCause, count_down


@dataclass(frozen=True, slots=True)
class Replica:
    """One pod. `made_from` identifies its template. It is ready once `ticks_to_ready` is 0."""

    uid: int
    made_from: str
    ticks_to_ready: int


@dataclass(frozen=True, slots=True)
class DeploymentSpec:
    """The desired state of a Deployment: replica count, pod template (`made_from`) and update strategy."""

    replicas: int
    made_from: str
    max_surge: int = 1
    max_unavailable: int = 0
    recreate: bool = False


@dataclass(frozen=True, slots=True)
class PodChanges:
    """The result of one reconciliation."""

    to_delete: tuple[tuple[Replica, DeathCause], ...]
    """The pods to delete, each with the cause."""
    create_new: int
    """The number of pods to create from the new template."""
    create_previous: int = 0
    """The number of pods to create from the previous template, to fill a partition."""


def age_replicas(replicas: Sequence[Replica]) -> tuple[Replica, ...]:
    """Return the pods one tick later."""
    return tuple(replace(pod, ticks_to_ready=count_down(pod.ticks_to_ready)) for pod in replicas)


def plan_update(spec: DeploymentSpec, replicas: Sequence[Replica]) -> PodChanges:
    """Plan one reconciliation of a rolling or Recreate update. Without outdated pods it only scales."""
    old = [pod for pod in replicas if pod.made_from != spec.made_from]
    new = [pod for pod in replicas if pod.made_from == spec.made_from]
    if spec.recreate:
        return _plan_recreate(spec, old, new)
    desired = spec.replicas
    # Surge applies only while outdated pods exist. New pods fill the room that is left below it.
    max_pods = desired + (spec.max_surge if old else 0)
    target_new = min(desired, max(len(new) + max(0, max_pods - len(old) - len(new)), 0))
    rolled = _pick_for_deletion(old, len(old) - _old_pods_to_keep(spec, old, new))
    scaled = _pick_for_deletion(new, len(new) - target_new)
    to_delete = (*((pod, DeathCause.ROLLED) for pod in rolled), *((pod, DeathCause.SCALED) for pod in scaled))
    return PodChanges(to_delete, max(0, target_new - len(new)))


def plan_partitioned_update(
    spec: DeploymentSpec, previous_template: str, partition: int, replicas: Sequence[Replica]
) -> PodChanges:
    """Plan one reconciliation that keeps `partition` pods on the previous template and updates the rest.

    Raising the partition moves pods back. Pods of any third template, left over from a revision that was
    superseded in mid-rollout, are deleted first.
    """
    old = [pod for pod in replicas if pod.made_from == previous_template]
    new = [pod for pod in replicas if pod.made_from == spec.made_from]
    superseded = [pod for pod in replicas if pod.made_from not in (previous_template, spec.made_from)]
    target_new = spec.replicas - partition
    # The room below replicas + maxSurge goes first to refilling the partition, then to new pods.
    room = max(0, spec.replicas + spec.max_surge - len(replicas))
    restored = min(room, max(0, partition - len(old)))
    created = min(room - restored, max(0, target_new - len(new)))
    surplus = [
        *((pod, DeathCause.ROLLED) for pod in _pick_for_deletion(superseded, len(superseded))),
        *((pod, DeathCause.ROLLED) for pod in _pick_for_deletion(old, len(old) - partition)),
        *((pod, DeathCause.SCALED) for pod in _pick_for_deletion(new, len(new) - target_new)),
    ]
    # The number of ready pods that maxUnavailable lets go. Deleting an unready pod costs nothing.
    budget = sum(pod.ticks_to_ready == 0 for pod in replicas) - spec.replicas + spec.max_unavailable
    to_delete: list[tuple[Replica, DeathCause]] = []
    for pod, why in surplus:
        if pod.ticks_to_ready > 0 or budget > 0:
            to_delete.append((pod, why))
            budget -= pod.ticks_to_ready == 0
    return PodChanges(tuple(to_delete), created, restored)


def plan_replace_all(spec: DeploymentSpec, replicas: Sequence[Replica]) -> PodChanges:
    """Plan one reconciliation that deletes all outdated pods and creates all new ones at the same time."""
    old = [pod for pod in replicas if pod.made_from != spec.made_from]
    changes = plan_update(spec, [pod for pod in replicas if pod not in old])
    return PodChanges((*((pod, DeathCause.GIVEN_UP) for pod in old), *changes.to_delete), changes.create_new)


def plan_keeping_old_pods(spec: DeploymentSpec, replicas: Sequence[Replica]) -> PodChanges:
    """Plan one reconciliation that scales the new template and leaves outdated pods running."""
    return plan_update(spec, [pod for pod in replicas if pod.made_from == spec.made_from])


def _plan_recreate(spec: DeploymentSpec, old: Sequence[Replica], new: Sequence[Replica]) -> PodChanges:
    """Delete all outdated pods first, and create new ones only when none is left."""
    if old:
        return PodChanges(tuple((pod, DeathCause.ROLLED) for pod in old), 0)
    to_delete = _pick_for_deletion(new, len(new) - spec.replicas)
    return PodChanges(tuple((pod, DeathCause.SCALED) for pod in to_delete), max(0, spec.replicas - len(new)))


def _old_pods_to_keep(spec: DeploymentSpec, old: Sequence[Replica], new: Sequence[Replica]) -> int:
    """Return how many outdated pods stay. Unready ones go first, the rest as new pods become ready."""
    min_ready = spec.replicas - spec.max_unavailable
    unready = sum(pod.ticks_to_ready > 0 for pod in new)
    # Two limits apply. New pods that are still starting do not count towards `min_ready`, and ready old pods
    # go only as far as more than `min_ready` pods are ready.
    removable = max(0, len(old) + len(new) - min_ready - unready)
    ready = sum(pod.ticks_to_ready == 0 for pod in (*old, *new))
    unready_old = sum(pod.ticks_to_ready > 0 for pod in old)
    return max(0, len(old) - min(removable, unready_old + max(0, ready - min_ready)))


def _pick_for_deletion(replicas: Sequence[Replica], count: int) -> list[Replica]:
    """Choose the pods to delete: unready ones first, then the newest."""
    ordered = sorted(replicas, key=lambda pod: (pod.ticks_to_ready > 0, pod.uid))
    return ordered[::-1][: max(0, count)]

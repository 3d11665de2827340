"""Whether the simulated pool has room for a rollout, worked out from its pods and its policy."""

from dataclasses import replace
from math import ceil

from gitops_rollout.api.policy.strategy import is_parallel


def lacks_room(member, fleet):
    """Return whether its next round would not fit, even if the pipeline's other rollouts gave way."""
    scheduler = member.world.scheduler
    if any(replica.fits_no_node for replica in scheduler.pending.values()):
        return True
    if fleet.pool.node_delay is not None and not _grows_in_place(member):
        return False
    others = [other for other in fleet.members if other is not member]
    yielding = [other for other in others if scheduler.takes_turns and _must_give_way(other)]
    outsiders = tuple(other.world.scheduler for other in others if other not in yielding)
    lent = sum(max(0, other.world.scheduler.surplus) for other in yielding)
    freed, started = _find_round(member)
    pool = replace(fleet.pool, free=fleet.pool.free + lent + scheduler.surplus + freed, schedulers=outsiders)
    return pool.free_for(fleet.now) < max(started, freed + member.peak_surplus)


def _grows_in_place(member):
    """Larger replicas in place order no node before they have stopped a pod, so they must fit without one."""
    is_larger = member.new_replicas < member.rounds.former_replicas
    return is_larger and member.kind != "graph" and not is_parallel(member.rounds.policy.strategy)


def _must_give_way(member):
    """Manual proof takes no turns, a failed check may hold for good, and aborts and updates in place lead."""
    state = member.world.snapshot.state
    leads = state.candidate and (state.offered is None or not is_parallel(state.strategy))
    return member.world.scheduler.takes_turns and not (member.has_ended or member.world.faults or leads)


def _find_round(member):
    """Return the GPUs that the policy's smallest round frees first, and those that its new pods need."""
    rounds = member.rounds
    size = member.world.scheduler.size
    old = size // rounds.former_replicas
    new = size // member.new_replicas
    is_in_place = not is_parallel(rounds.policy.strategy)
    if is_in_place and member.kind == "graph":
        return 0, new  # Dynamo's operator surges
    if rounds.policy.capacity.keep_stable:
        return 0, size  # no round frees anything, so the last one decides
    freed = old if rounds.missing else 0
    if not is_in_place and rounds.policy.capacity.forbids_surge:
        freed *= ceil(new / old)  # a larger replica needs the room of several
    started = max(1, ceil(freed / new)) * new
    if member.keeps_count:
        started = max(started, freed + rounds.replicas * (new - old))
    elif is_in_place:
        started = max(started, freed + (rounds.replicas - rounds.former_replicas) * new)
    return freed, started

"""Run random policies, fleets and faults, and compare the lost minutes with those that the policies need.

python -m tests.preview.simulate.outage_goal --runs 1000 --first-seed 6000000 --jobs 2
python -m tests.preview.simulate.outage_goal --runs 1 --first-seed 7 --trace
"""

import argparse
import gc
import json
import sys
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import nullcontext
from copy import replace
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from math import lcm
from random import Random
from unittest.mock import patch

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.actors.observer import observe_world
from gitops_rollout.preview.simulate.cluster.nodes import UNMATCHED_LABEL
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.mistakes import Mistake
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD
from gitops_rollout.reconcile import publisher
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.support import derived_policies
from tests.preview.simulate.support.fault_groups import FAULT_GROUPS
from tests.preview.simulate.support.fleet import Fleet, Member
from tests.preview.simulate.support.needed_minutes import Need, Rounds
from tests.preview.simulate.support.needed_room import lacks_room
from tests.preview.simulate.support.random_policies import build_source, draw_policy, with_service_route
from tests.written_policies import nothing_derived

FIRST_WIDE_SEED = 100_000
"""Lower seeds draw no Deployment, Service route or everyday event, so pinned ones keep their scenarios."""
FIRST_RESIZED_SEED = 1_000_000
"""From here on, each commit also changes the GPUs of a replica and the count."""
FIRST_RESIZED_AUTOSCALED_SEED = 2_000_000
"""From here on, that also goes for the workloads whose count an autoscaler owns."""
FIRST_HALF_RESIZED_SEED = 3_000_000
"""From here on, half of the runs are resized."""
FIRST_DERIVED_SEED = 5_000_000
"""From here on, each workload has no policy, or the shortest. Lower seeds run without any derived field."""
FIRST_MIXED_SEED = 6_000_000
"""From here on, half of the workloads have a written policy again. Use these seeds for new runs."""
_RESIZINGS = ((4, 1), (4, 2), (2, 1), (6, 2), (3, 2), (1, 2), (1, 4), (2, 4), (2, 6), (2, 3))
"""The replicas before and after. Both revisions need the same GPUs in all."""
_MINUTE = timedelta(minutes=1)
_HOURS = 60
"""Short windows and slow reviews together let one gate take eight hours."""
_NOT_COUNTED = (
    Excuse.AWAITS_MERGE,
    Excuse.HEADER_STEP,
    Excuse.SYNC_BEHIND,
    Excuse.MAKING_ROOM,
    Excuse.ROOM_TAKEN,
)
"""These waits do not depend on the workload's rounds. `capacity-is-kept` limits each of them."""
_STARVATION = timedelta(hours=3)
_UNWATCHED = timedelta(hours=8)
"""A run fails if capacity is missing for this long while a Manual rollout's pods are pending."""
_FAULTS = Faults.parse(f"{FAULT_GROUPS['holds']},{FAULT_GROUPS['nodes']}")
_FLEET_FAULTS = Faults.parse(f"{FAULT_GROUPS['holds']},node-drains")
"""The faults of the further workloads. Those of the pool are drawn once."""


@dataclass
class Outcome:
    seed: int
    failures: list[str] = field(default_factory=list)
    totals: Counter = field(default_factory=Counter)


def _is_resized(seed, policy):
    if seed >= FIRST_HALF_RESIZED_SEED:
        return Random(f"resized {seed}").random() < 0.5
    return seed >= (FIRST_RESIZED_AUTOSCALED_SEED if "replicasFrom" in policy else FIRST_RESIZED_SEED)


def _is_derived(seed, name):
    if seed >= FIRST_MIXED_SEED:
        return Random(f"derived {seed} {name}").random() < 0.5
    return seed >= FIRST_DERIVED_SEED


def _draw_sizes(rng, policy, *, is_divided, is_resized):
    """Return the replicas, and how the commit changes them and their GPUs."""
    replicas = rng.choice((1, 1, 2, 2, 3, 4))
    if "downtime" in policy.get("capacity", ()) and rng.random() < 0.6:
        replicas = 1
    if not is_resized:
        return max(replicas, 1 + is_divided), {}
    needs_two = is_divided or policy.get("capacity", {}).keys() == {"maxSurge", "maxUnavailable"}
    replicas, new = rng.choice([pair for pair in _RESIZINGS if min(pair) > needs_two])
    total = lcm(replicas, new)
    return replicas, {"gpus": (total // replicas, total // new), "new_replicas": new}


def draw_member(rng, name, pool, faults, load_minutes, *, seed):
    """Return a workload whose source has just changed, and the rounds that its policy needs."""
    is_wide = seed >= FIRST_WIDE_SEED
    kind = rng.choice(("serving", "serving", "serving", "serving", "multi-node", "graph"))
    if is_wide and rng.random() < 0.4:
        kind = "deployment"
    setup = derived_policies.draw_setup(rng, kind) if _is_derived(seed, name) else None
    policy = {} if setup else draw_policy(rng, kind, load_minutes)
    if is_wide and {"strategy", "gateway"} <= policy.keys() and rng.random() < 0.5:
        policy = with_service_route(policy, kind)
    is_resized = _is_resized(seed, policy)
    # One object needs two replicas to divide traffic.
    is_divided = "adopt" in policy or (kind == "graph" and not setup and "strategy" not in policy)
    replicas, resizing = _draw_sizes(rng, policy, is_divided=is_divided, is_resized=is_resized)
    if setup:
        source = derived_policies.build_source(name, kind, replicas, setup, **resizing)
    else:
        source = build_source(name, kind, replicas, policy, **resizing)
    member = Member(source, pool, faults, rng.getrandbits(32), load_minutes * _MINUTE)
    member.review_time = rng.choice((0, 0, 0, 10, 120)) * _MINUTE
    shown = {name: name in ("gateway", "adopt", "releaseGroups") or value for name, value in policy.items()}
    member.summary = f"{name}: {kind}, {replicas} replicas, review {member.review_time}, "
    member.summary += str(setup or json.dumps(shown))
    member.summary += f", {resizing}" if resizing else ""
    member.kind = kind
    member.is_derived = setup is not None
    member.is_resized = is_resized
    member.new_replicas = resizing.get("new_replicas", replicas)
    drains = 2 if kind == "graph" else 1
    # An autoscaler keeps the count of a shared object, whatever the size of its replicas.
    member.keeps_count = "replicasFrom" in policy and "strategy" not in policy
    count = replicas if member.keeps_count else member.new_replicas
    member.rounds = Rounds(member.world.written_policy, count, load_minutes, drains, replicas)
    _draw_user_actions(rng, member, 3 * load_minutes + 20)
    member.is_aborted = False
    member.burst = []
    if is_wide:
        _draw_everyday_events(rng, member, 3 * load_minutes + 20)
    return member


def _commit(member, state):
    """The source names a commit after its content, but one after an abort must be seen to be later."""
    world = member.world
    world.source_state = replace(state, commit=f"{state.commit}-later") if member.is_aborted else state
    return f"changes to {state}"


def _draw_user_actions(rng, member, horizon):
    world = member.world
    schedule = member.simulation.disruptions.schedule

    def commit(name=None, mistake=None):
        state = world.source_state
        return _commit(member, world.source.state(name or state.name, state.replicas, mistake))

    def fail(faults):
        world.faults = faults
        return "the candidate's checks begin to fail"

    if rng.random() < 0.2:
        schedule(rng.randrange(horizon) * _MINUTE, "source", partial(commit, THIRD))
    if rng.random() < 0.1:
        start = rng.randrange(horizon) * _MINUTE
        mistake = rng.choice((Mistake.REFUSED_SPEC, Mistake.BROKEN_POLICY))
        schedule(start, "source", partial(commit, mistake=mistake))
        schedule(start + 90 * _MINUTE, "source", commit)
    if rng.random() < 0.15:
        faults = rng.choice((Faults(bad_answers=1), Faults(failing_requests=1)))
        schedule(rng.randrange(horizon) * _MINUTE, "outside", partial(fail, faults))


def _draw_everyday_events(rng, member, horizon):
    world = member.world
    schedule = member.simulation.disruptions.schedule

    def commit(**changes):
        state = replace(world.source_state, **changes)
        return _commit(member, world.source.state(state.name, state.replicas, state.mistake))

    def abort():
        description = member.simulation.actors._ordered(Command.ABORT)
        member.is_aborted = bool(description)
        return description

    def stall(agent, length):
        agent.stall(world.now + length)
        return f"the sync of {agent.folder} stalls"

    if rng.random() < 0.15:
        start = rng.choice((0, rng.randrange(horizon))) * _MINUTE
        schedule(start, "source", partial(commit, replicas=0))
        schedule(start + rng.randint(5, 180) * _MINUTE, "source", partial(commit, replicas=None))
    if rng.random() < 0.15:
        start = timedelta()
        for name in (THIRD, rng.choice((BEFORE, AFTER)), THIRD, AFTER)[: rng.randint(2, 4)]:
            start += rng.randint(1, 20) * _MINUTE
            schedule(start, "source", partial(commit, name=name))
            member.burst.append(world.now + start)
    if rng.random() < 0.15:
        schedule(rng.randrange(horizon) * _MINUTE, "command", abort)
    if rng.random() < 0.15:
        act = partial(stall, rng.choice(world.sync_agents), rng.randint(1, 60) * _MINUTE)
        schedule(rng.randrange(horizon) * _MINUTE, "outside", act)


def draw_fleet(seed):
    rng = Random(f"goal {seed}")
    pool = GpuPool(rng.choice((0, 0, 1, 2, 2, 4, 8)))
    load_minutes = rng.choice((5, 20, 40))
    members = [
        draw_member(rng, f"m{index}", pool, _FLEET_FAULTS if index else _FAULTS, load_minutes, seed=seed)
        for index in range(rng.choice((1, 1, 1, 2, 2, 3)))
    ]
    return Fleet((), pool, members, is_eager=rng.random() < 0.2)


def _list_tries(member):
    """Return the replicas that each try reached, the tries that completed, and those that got all traffic."""
    reached = Counter()
    completed = set()
    drained = set()
    candidate = start = None
    for snapshot in member.snapshots:
        if snapshot.state.stable == candidate:
            completed.add(start)
        if snapshot.state.candidate != candidate:
            candidate = snapshot.state.candidate
            start = (candidate, sum(time <= snapshot.now for time in member.burst))
        if snapshot.state.published.weight == 100:
            drained.add(start)
        parts = snapshot.component_counts.get(candidate, {})
        reached |= Counter({start: max((count.existing for count in parts.values()), default=0)})
        if reached[start] and not snapshot.pods and not any(snapshot.desired_replicas.values()):
            # After a scale to zero, the replicas return on stable and are updated again.
            lost = (candidate, snapshot.now)
            reached[lost] = reached.pop(start)
            if start in drained:
                drained.add(lost)
    return reached, completed, drained


def _find_rounds(member, revision):
    """Return the rounds of a revision. Only the first stable has the former size."""
    first = member.snapshots[0].state.stable
    states = (snapshot.state for snapshot in member.snapshots)
    stable = next(state.stable for state in states if state.candidate == revision)
    old, new = (
        member.rounds.former_replicas if name == first else member.rounds.replicas
        for name in (stable, revision)
    )
    return replace(member.rounds, policy=_find_policy(member, revision), former_replicas=old, replicas=new)


def _find_policy(member, revision=None):
    """Return the policy of a revision's rollout, or of the last. A derived one depends on the free GPUs."""
    states = (snapshot.state for snapshot in reversed(member.snapshots) if member.is_derived)
    found = (
        state.accepted.parsed_policy
        for state in states
        if state.offered and revision in (None, state.offered)
    )
    return next(found, member.rounds.policy)


def _follow_derived_policies(fleet):
    for member in fleet.members:
        member.rounds = replace(member.rounds, policy=_find_policy(member))


def find_need(member):
    """Add up the need of each started revision. A second try needs nothing, unless a commit asks for it."""
    world = member.world
    reached, completed, drained = _list_tries(member)
    need = member.rounds.to_replace(world.evictions)
    if (
        Excuse.ROOM_TAKEN in world.monitor.shortfall.excused
    ):  # a round that has lost its room is undone and repeated
        tries = {
            snapshot.state.attempt
            for snapshot in member.snapshots
            if snapshot.state.is_postponed and snapshot.state.candidate
        }
        for _ in tries:
            need += member.rounds.to_return(member.rounds.missing, has_failed=False)
    for start, replicas in reached.items():
        revision, _ = start
        if UNMATCHED_LABEL in repr(world.monitor.revision_specs[revision]) and world.scheduler.takes_turns:
            continue
        rounds = _find_rounds(member, revision)
        need += rounds.to_reach(replicas)
        if start in drained and replicas < rounds.replicas and rounds.missing:
            need += Need(short=world.written_policy.timeouts.drain / 60)  # its last round had begun
        if start not in completed:
            need += rounds.to_return(replicas, has_failed=bool(world.faults) or member.is_aborted)
    return need


def _judge_minutes(member, totals):
    """Compare the lost minutes with the need, and return the failures."""
    world = member.world
    meter, excused = world.meter, world.monitor.shortfall.excused
    need = find_need(member)
    waits = {name: excused.get(name, timedelta()) / _MINUTE for name in _NOT_COUNTED}
    waited = sum(waits.values())
    outage = meter.outage / _MINUTE
    short = outage + meter.reduced / _MINUTE
    failures = []
    for name, minutes, needed in (("outage", outage, need.outage), ("shortfall", short, need.short)):
        if minutes - waited > need.allow(needed):
            allowed = f"{need.allow(needed):.0f} are allowed for {need}"
            failures.append(f"{minutes - waited:.0f} minutes of {name}; {allowed}")
    is_good = not (world.faults or world.evictions or member.is_aborted)
    least = 1 - member.rounds.missing_share
    if Excuse.ROOM_TAKEN in excused and is_good and meter.lowest < least:
        failures.append(f"capacity fell to {meter.lowest}, but one round leaves {least}")
    totals.update({f"minutes not counted, {name}": minutes for name, minutes in waits.items()})
    totals["minutes of outage"] += outage
    totals["minutes of outage or reduced capacity"] += short - waited
    totals["minutes needed"] += need.short
    if world.written_policy.proof == "Manual" and member.review_time:
        totals["workloads with slow reviews under Manual proof"] += 1
        totals["minutes that those reviews add to a rolling update"] += waits[Excuse.AWAITS_MERGE]
    return failures


def judge(member, fleet, outcome):
    world = member.world
    failures = [
        f"{found.invariant.id} at tick {found.tick}: {found.description}"
        for found in world.monitor.violations
    ]
    failures += _judge_minutes(member, outcome.totals)
    outcome.totals["workloads"] += 1
    outcome.totals["workloads with a derived policy"] += member.is_derived
    outcome.totals["workloads resized"] += member.is_resized
    rejections = [snapshot.state.rejected for snapshot in member.snapshots if snapshot.state.rejected]
    if member.is_aborted:
        rejections = [rejection for rejection in rejections if rejection.unhealthy]
    if rejections and not world.faults:
        failures.append(f"a good revision is rejected: {rejections[0]}")
    outcome.totals["workloads updated"] += member.is_updated
    # Under `parking`, Kthena may never have recorded stable's revision. The status names the remedy.
    is_held = world.faults or observe_world(world).stable_history_lost or _is_refused(world.written_policy)
    is_held = is_held or _would_overload_small_pods(member) or _asks_for_aborted_revision(member)
    stranded = [] if fleet.violations else _list_stranded(fleet)
    if member in stranded:
        failures.append("capacity stays missing, and only a person's abort would restore it")
    elif not (member.has_ended or is_held or fleet.violations or stranded or lacks_room(member, fleet)):
        failures.append(f"the rollout does not end: {member.simulation._unfinished()}")
    proof = world.written_policy.proof
    outcome.totals[f"workloads under {proof} proof"] += 1
    outcome.totals[f"workloads under {proof} proof that failed"] += bool(failures)
    outcome.failures += [f"{member.key.name} ({proof} proof): {failure}" for failure in failures]


def _is_refused(policy):
    """Return whether it routes autoscaled steps without a cluster, so that its first gate never opens."""
    return policy.proof == "Manual" and policy.replicas_from == "Cluster" and policy.gateway is not None


def _asks_for_aborted_revision(member):
    """Return whether the source is back at a revision that a person has aborted, and nobody has retried."""
    aborted = {
        snapshot.state.rejected.revision
        for snapshot in member.snapshots
        if snapshot.state.rejected and not snapshot.state.rejected.unhealthy
    }
    state = member.world.snapshot.state
    return member.is_aborted and state.candidate is None and state.offered in aborted


def _would_overload_small_pods(member):
    """Return whether it has never started, because a Service cannot load both sizes alike in rounds."""
    policy = member.world.written_policy
    counts = sorted((member.rounds.replicas, member.rounds.former_replicas))
    has_rounds = policy.capacity.max_surge is not None and not policy.capacity.max_unavailable.number
    is_service = policy.gateway is not None and bool(policy.gateway.services)
    has_started = any(snapshot.state.candidate for snapshot in member.snapshots)
    return is_service and has_rounds and counts[1] >= 2 * counts[0] and not has_started


def _is_starved(fleet):
    """Return whether whole workloads have for hours only taken turns at a pool that is too small."""
    if fleet.pool.foreign_pods or fleet.now - fleet.loaded_at < _STARVATION:
        return False
    _follow_derived_policies(fleet)
    unfinished = [member for member in fleet.members if not member.has_ended]
    if not unfinished or not all(lacks_room(member, fleet) for member in unfinished):
        return False
    return not any(
        member.world.meter.capacity < 1 or member.simulation.disruptions.events for member in fleet.members
    )


def _list_stranded(fleet):
    """Return the Manual rollouts whose pods are pending while capacity is missing."""
    if all(member.world.meter.capacity >= 1 for member in fleet.members):
        return []
    manual = [member for member in fleet.members if not member.world.scheduler.takes_turns]
    return [member for member in manual if member.world.scheduler.pending]


def _is_over(fleet):
    # After a long wait for windows, the first pod is also pending until stable's has stopped.
    is_stopping = any(member.world.scheduler.terminating for member in fleet.members)
    is_stranded = fleet.now - fleet.loaded_at > _UNWATCHED and not is_stopping and _list_stranded(fleet)
    return fleet.violations or is_stranded or _is_starved(fleet)


def run_seed(seed, *, trace=False):
    outcome = Outcome(seed)
    started = time.process_time()
    # The description of a change in reports and pull requests would take a third of the time.
    with (
        patch.object(publisher, "offered_impact", lambda *_: None),
        nothing_derived() if seed < FIRST_DERIVED_SEED else nullcontext(),
    ):
        fleet = draw_fleet(seed)
        spare = fleet.pool.free
        fleet.run(_HOURS, until=partial(_is_over, fleet))
        _follow_derived_policies(fleet)
        for member in fleet.members:
            judge(member, fleet, outcome)
    outcome.totals["CPU seconds"] = time.process_time() - started
    if trace:
        print(f"{spare} spare GPUs; node autoscaler: {fleet.pool.node_delay}")
        print_trace(fleet)
    return outcome


def print_trace(fleet):
    rows = []
    for member in fleet.members:
        print(member.summary, member.world.source.edits, f"load {member.rounds.load_minutes}m")
        for derived in dict.fromkeys(repr(each.state.accepted.derived) for each in member.snapshots):
            print(" ", derived)
        rows += [(snapshot.now, member.key.name, snapshot.tick, snapshot) for snapshot in member.snapshots]
    for now, name, tick, snapshot in sorted(rows, key=lambda row: row[:3]):
        if snapshot.description in ("decides", "answers", "is applied", "closes a gate"):
            continue
        pods = " ".join(f"{key[:4]}={count.ready}/{count.existing}" for key, count in snapshot.counts.items())
        shares = " ".join(f"{key[:4]}={share * 100}%" for key, share in snapshot.traffic_split.plain.items())
        pending = f"{len(snapshot.pending_gpus)} pending" if snapshot.pending_gpus else ""
        print(f"{now:%d %H:%M:%S} {name} {tick} {snapshot.description} | {pods} {pending} | {shares}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--runs", type=int, default=20)
    parser.add_argument("--first-seed", type=int, default=FIRST_MIXED_SEED)
    parser.add_argument("--jobs", type=int, default=1, help="processes")
    parser.add_argument("--trace", action="store_true", help="print the policies and the timeline")
    args = parser.parse_args()
    gc.freeze()
    gc.set_threshold(100_000)
    totals = Counter()
    seeds = range(args.first_seed, args.first_seed + args.runs)
    with ProcessPoolExecutor(args.jobs) as executor:
        for outcome in (executor.map if args.jobs > 1 else map)(partial(run_seed, trace=args.trace), seeds):
            totals.update(outcome.totals, runs=1)
            totals["failed runs"] += bool(outcome.failures)
            for failure in outcome.failures:
                print(f"seed {outcome.seed}: {failure}", flush=True)
    for name, total in sorted(totals.items()):
        print(f"{name}: {total:.0f}")
    return int(totals["failed runs"] > 0)


if __name__ == "__main__":
    sys.exit(main())

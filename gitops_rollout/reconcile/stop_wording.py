"""Describe an emergency stop to the user: its cause, the resulting traffic split, and the next action."""

from fractions import Fraction

from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.ready_replicas import ready_units
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.reconcile.guards.live_changes import Effect, Limit, LiveChanges
from gitops_rollout.reconcile.guards.outage import Watch
from gitops_rollout.workloads.revisions.describe import list_images
from gitops_rollout.workloads.revisions.record import Revision

_ROLLBACK_LIMITS = {
    Limit.LOADING: "The rollback's pods are not ready yet",
    Limit.NO_ROOM: "The rollback's pods have no room, and no pod stops without Git. Free or add GPUs",
    Limit.NEXT_COMMIT: "The rollback's next replicas start only when Git is back",
}
_ABORT_LIMITS = {
    Limit.NO_ROOM: "Stable has no room to grow, and no pod stops without Git",
    Limit.NEXT_COMMIT: "Stable can grow only by replacing the candidate's pods, which needs Git",
}


def describe_cause(stop: EmergencyStop, state: State) -> str:
    reason = stop.reason.rstrip(".")
    if stop.why == "aborted":
        return f"a person has asked to abort {stop.revision}" + (f" ({reason})" if reason else "")
    if stop.rejects:
        return (
            f"{stop.revision} failed check {reason}" if stop.why == "failed" else f"{stop.revision} {reason}"
        )
    if stop.is_rollback:
        return f"the rollback from {state.stable} to {stop.revision} is unfinished"
    if state.offered is None:
        return f"the abort of {stop.revision} is unfinished"
    return f"{stop.revision} has lost pods"


def advise(watch: Watch, state: State, found: LiveChanges, *, by_hand: bool) -> str:
    """Describe the traffic after the changes, and the next action. With `by_hand`, a person makes them."""
    if found.obstacle:
        return f"No traffic can move: {found.obstacle}"
    if state.candidate is None:
        return "It has no pods yet. Do not merge its gate"
    is_pending = by_hand and bool(found.having(Effect.TRAFFIC))
    safe, leaving = ("The rollback", state.stable) if watch.is_rollback else ("Stable", "the candidate")
    if not found.weight:
        text = f"{safe} can carry all traffic" if is_pending else f"{safe} has all traffic"
        return (
            f"{text}, but open connections stay on {leaving}" if route_of(state).keeps_connections else text
        )
    share = f"{leaving} {'will keep' if is_pending else 'keeps'} {found.weight}%"
    if watch.is_rollback:
        sentences = [_ROLLBACK_LIMITS[found.limit], f"Meanwhile {share}"]
        if found.limit is not Limit.NEXT_COMMIT:
            sentences.append(_say_when("rollback", "those pods are ready", by_hand=by_hand))
        return ". ".join(sentences)
    sentences = [f"Stable's ready pods cannot carry all traffic, so {share}"]
    force = f"only `gitops-rollout abort --force` helps: {_describe_overload(watch, state)}"
    if found.limit is not Limit.LOADING:
        return ". ".join((*sentences, f"{_ABORT_LIMITS[found.limit]}, so {force}"))
    if found.having(Effect.GROWTH) or state.offered is None:
        sentences.append(_say_when("abort", "stable has grown", by_hand=by_hand))
    if found.having(Effect.GROWTH):
        sentences.append(f"If its new pods find no room, {force}")
    return ". ".join(sentences)


def _say_when(command: str, condition: str, *, by_hand: bool) -> str:
    if by_hand:
        return f"When {condition}, run `gitops-rollout {command}` for the next commands"
    return f"When {condition}, the service or `gitops-rollout {command}` moves the traffic"


def _describe_overload(watch: Watch, state: State) -> str:
    kind = watch.kind.under(state.strategy)
    ready = ready_units(kind, state.accepted.controls, watch.seen, state.stable)
    wanted = {name: count for name, count in stable_counts(kind, state).items() if count and name in ready}
    if not wanted:
        return "stable's ready pods then carry all traffic"
    name = min(wanted, key=lambda name: Fraction(ready[name], wanted[name]))
    replicas = plural(wanted[name], "replica" if name == WHOLE else f"{name} replica")
    return f"all traffic then goes to {ready[name]} of stable's {replicas}"


def advise_without_pods(target: Revision, state: State) -> str:
    """Advise on a rollback that has not begun."""
    if state.runs_candidate:
        return f"To take the traffic from {state.candidate} meanwhile, run `gitops-rollout abort`"
    images = first_few(list_images(target.text))
    return (
        "Repeat the command when Git is back. Until then, only an edit of the live workload helps, which "
        f"restarts its pods and lasts until the next sync. {target.id} ran {images}"
    )

"""Who owns the replicas: what the source says, and what stays written until people name another owner (R8).

Server-side apply takes a value away with the field, where whoever applies the output is its only owner, and
the default 1 comes in. So a count that was written leaves by one way only, the gate `replicas`.
"""

from dataclasses import replace

from gitops_rollout.api.policy import Policy, ReplicasFrom
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object
from gitops_rollout.api.verdict import Impact, Verdict
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.kinds.owners import DEFAULT
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.draft import Draft
from gitops_rollout.rollout.state.gate import REPLICAS, Gate
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.strategies import sides


def coming(kind: Kind, policy: Policy, controls: Object, before: Object) -> Object:
    """Give the controls of the source, with the counts of `before` that only people may take away.

    Of a policy that leaves replicas to the cluster those are all, else those that the source no longer
    writes: a line that goes is no order to scale down. A count that is the default already goes by itself,
    but for one that a scaling adapter owns.
    """
    counts = kind.written_counts(before)
    if policy.replicas_from is ReplicasFrom.CLUSTER:
        stays = {name: count for name, count in counts.items() if count != DEFAULT}
        return kind.with_counts(kind.without_replicas(controls), stays)
    return kind.with_counts(controls, unsaid(kind, controls, counts))


def unsaid(kind: Kind, controls: Object, counts: Thresholds) -> dict[str, int]:
    """Give what of `counts` these controls no longer write, and what stays written all the same."""
    gone, adapted = counts.keys() - kind.written_counts(controls).keys(), kind.adapted(controls)
    return {name: counts[name] for name in sorted(gone) if name in adapted or counts[name] != DEFAULT}


def kept(kind: Kind, policy: Policy, controls: Object, before: Object) -> str:
    """Say which counts stay written although the source writes them no more; empty: none does."""
    counts = kind.written_counts(coming(kind, policy, controls, before))
    theirs = kind.written_counts(controls).keys() | kind.adapted(controls)
    stays = {name: count for name, count in counts.items() if name not in theirs}
    if policy.replicas_from is ReplicasFrom.CLUSTER or not stays:
        return ""
    return (
        f"the source no longer sets a count: {_listed(stays)} stays published. To scale to the default "
        f"write {DEFAULT}; if an autoscaler owns it, write `replicasFrom: Cluster` into its policy"
    )


def as_written(kind: Kind, policy: Policy, controls: Object, before: Object) -> Object:
    """Give controls that count as a pass would leave them written: for comparisons of what runs."""
    kept = kind.written_counts(coming(kind, policy, controls, before))
    if policy.replicas_from is not ReplicasFrom.CLUSTER:
        return kind.with_counts(controls, kept)
    return kind.with_counts(kind.without_counts(controls, kind.written_counts(controls).keys()), kept)


def warn_of_unknown_count(kind: Kind, policy: Policy, controls: Object, impact: Impact) -> Impact:
    """Say where pods that restart are counted of a number that is written nowhere: the cluster owns it."""
    written = kind.written_counts(controls)
    restart = {one.name for one in impact.components if one.verdict is Verdict.RESTART}
    names = sorted((kind.adapted(controls) - written.keys()) & restart)
    alone = policy.replicas_from is ReplicasFrom.CLUSTER and not written
    if not restart or not (names or alone):
        return impact
    which = "" if alone else f" of {', '.join(names)}"
    message = (
        f"the cluster owns the replicas{which}, and their number is unknown here. Pods and GPUs are counted "
        "for 1 replica: multiply them by the number that runs"
    )
    return replace(impact, warnings=(*impact.warnings, Problem(code="COUNT_UNKNOWN", message=message)))


def asked_about(counts: Thresholds) -> str:
    """Say which counts stay written, and what asks about them."""
    falling = ", ".join(f"{path(name)} {falls(count)}" for name, count in sorted(counts.items()))
    return f"no pod moves yet: the gate `{REPLICAS}` first confirms the new owner ({falling})"


def pending(kind: Kind, state: State) -> dict[str, int]:
    """Give the counts that are written although somebody else is to own them."""
    controls = state.accepted.controls
    counts = kind.written_counts(controls)
    if _clusters(state):
        return dict(counts)
    open_ = {name for name in kind.adapted(controls) if name not in _released(state, name)}
    return {name: count for name, count in counts.items() if name in open_}


def _clusters(state: State) -> bool:
    return state.accepted.policy.get("replicasFrom") == ReplicasFrom.CLUSTER


def _released(state: State, component: str) -> tuple[str, ...]:
    """Give what is released of the object of stable that a component is in."""
    if not state.graphs:
        return state.released
    holder = sides.holder(state, state.stable, component)
    return next((one.released for one in state.graphs if one.name == holder), ())


def due(kind: Kind, history: History, state: State) -> Gate | None:
    """Give the gate that asks who owns the counts that are written; None where there is nothing to ask."""
    counts = pending(kind, state)
    if not counts:
        return None
    revision = history[state.stable]
    said: Object = {path(name): falls(count) for name, count in sorted(counts.items())}
    return Gate(REPLICAS, state.attempt, revision.id, revision.digest, said, None, counts)


def path(component: str) -> str:
    """Give the path of a count below the spec."""
    return "replicas" if component == WHOLE else f"{component}/replicas"


def falls(count: int) -> str:
    """Say what becomes of a count that is no longer written."""
    return f"{count} → {DEFAULT}, the default, unless another manager owns it"


def released(kind: Kind, draft: Draft) -> Draft:
    """Write the counts no more that somebody else owns."""
    state = draft.state
    gone = pending(kind, state)
    adapted = kind.adapted(state.accepted.controls) & gone.keys()
    if _clusters(state):
        controls = kind.without_replicas(state.accepted.controls)
        draft = draft.with_state(accepted=replace(state.accepted, controls=controls))
    if not state.graphs:
        return draft.with_state(released=_joined(state.released, adapted))
    holders = {name: sides.holder(state, state.stable, name) for name in adapted}
    graphs = [
        replace(one, released=_joined(one.released, {name for name in adapted if holders[name] == one.name}))
        for one in state.graphs
    ]
    return draft.with_state(graphs=tuple(graphs))


def _joined(before: tuple[str, ...], more: frozenset[str] | set[str]) -> tuple[str, ...]:
    return tuple(sorted({*before, *more}))


def settled(kind: Kind, draft: Draft) -> Draft:
    """Forget what was released of components that have no scaling adapter any more."""
    adapted, state = kind.adapted(draft.state.accepted.controls), draft.state
    if not state.released and not any(one.released for one in state.graphs):
        return draft
    graphs = tuple(
        replace(one, released=tuple(name for name in one.released if name in adapted)) for one in state.graphs
    )
    still = tuple(name for name in state.released if name in adapted)
    return draft.with_state(released=still, graphs=graphs)


def note_new_owner(kind: Kind, draft: Draft) -> Draft:
    """Say what becomes of counts whose owner has changed in this pass."""
    previous = draft.previous or draft.state
    was, now = _clusters(previous), _clusters(draft.state)
    if was != now:
        return _left(kind, draft) if now else _taken_back(kind, draft)
    return draft if now else _defaulted(kind, draft, previous)


def first(kind: Kind, draft: Draft) -> Draft:
    """Say of a first publication who owns its replicas."""
    return _left(kind, draft) if _clusters(draft.state) else draft


def _left(kind: Kind, draft: Draft) -> Draft:
    counts = pending(kind, draft.state)
    written = _listed(counts)
    stays = (
        f"{written} stays published until you confirm its new owner in the gate `{REPLICAS}`"
        if counts
        else f"no count is written: without an autoscaler the API server's default is {DEFAULT}"
    )
    draft = draft.note("REPLICAS_UNSEEN", f"its policy leaves the replicas to the cluster: {stays}")
    roles = kind.always_written(draft.state.accepted.controls)
    fixed = {name: count for name, count in roles.items() if count != DEFAULT}
    if not fixed:
        return draft
    said = (
        f"{_listed(fixed)}: Git still owns the replicas of roles, so a sync reverts any other scaling of a "
        "role"
    )
    return draft.note("ROLE_REPLICAS_WRITTEN", said)


def _taken_back(kind: Kind, draft: Draft) -> Draft:
    counts = kind.written_counts(draft.state.accepted.controls)
    if not counts:
        return draft
    said = f"its policy says Source again: {_listed(counts)} replaces the count of any autoscaler"
    return draft.note("REPLICAS_WRITTEN", said)


def _defaulted(kind: Kind, draft: Draft, previous: State) -> Draft:
    before, after = (
        {**kind.written_counts(one.accepted.controls), **kind.always_written(one.accepted.controls)}
        for one in (previous, draft.state)
    )
    gone = {name: count for name, count in before.items() if name not in after and count != DEFAULT}
    if not gone:
        return draft
    known = kind.components(draft.history[draft.state.stable].text).keys() | {WHOLE}
    gone = {name: count for name, count in gone.items() if name in known}
    if not gone:
        return draft
    falls_to = ", ".join(f"{path(name)} {count} → {DEFAULT}" for name, count in sorted(gone.items()))
    owned = gone.keys() & kind.written_counts(previous.accepted.controls).keys()
    hint = ". If an autoscaler owns it, write `replicasFrom: Cluster` into its policy" if owned else ""
    said = f"the source no longer sets a count: {falls_to} (the default){hint}"
    return draft.note("REPLICAS_DEFAULTED", said)


def _listed(counts: Thresholds) -> str:
    return ", ".join(f"{path(name)} {count}" for name, count in sorted(counts.items()))

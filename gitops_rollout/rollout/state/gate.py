"""Gates: questions to people, each asked as one commit on the output branch's head (DESIGN 2)."""

import hashlib
from dataclasses import dataclass, replace

from gitops_rollout.api.gateway import Traffic
from gitops_rollout.api.policy import ALL, Step
from gitops_rollout.api.policy import Gate as Asks
from gitops_rollout.api.steps import Share
from gitops_rollout.api.values import Json, Object
from gitops_rollout.api.workload import Thresholds, WorkloadKey
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.capacity import Ground, Stage, stages
from gitops_rollout.rollout.state.record import Approval, State
from gitops_rollout.semantics.canonical import canonical_bytes

COMPLETE, DELETE, UNPROTECTED = "complete", "delete", "unprotected"
DRAINED, ATTACH, DETACH = "drained", "attach", "detach"
REPLICAS = "replicas"
"""Asks whether somebody else owns the replicas, so that they are written no more."""
TRAFFIC = "-traffic"
"""Ends the names of gates that move requests: `tenth-traffic`, `attach-traffic`, `stable-traffic`."""
TAKE_OVER, BACK = f"attach{TRAFFIC}", f"stable{TRAFFIC}"
POLICY = "-policy"
"""Ends the names of changes of what routers are told; they follow by themselves and are asked of nobody."""
BIND_STABLE, RESTORE, BIND = f"stable{POLICY}", f"restore{POLICY}", f"candidate{POLICY}"
PROMOTE, UNBIND = f"default{POLICY}", f"unbind{POLICY}"
POLICY_CHANGES = frozenset({BIND_STABLE, RESTORE, BIND, PROMOTE, UNBIND})
FIRST_BACK = Step("first", Share(1, percent=True))
"""One replica of a revision that was stable long ago: whether it still starts, before all follow."""
PREFIX = "refs/heads/gitops-rollout/gate"
GROUPS = f"{PREFIX}/_group"
"""Where questions about many workloads stand; no namespace is called so."""


@dataclass(frozen=True, slots=True)
class Gate:
    """One question: may `revision` take this step, in this attempt?

    `partition` is what the merge publishes; None where the merge changes no workload file. `header`
    and `weight` are the requests that follow in a commit of ours, `route` the digest of a route's terms.
    """

    step: str
    attempt: int
    revision: str
    digest: str
    allows: Object
    partition: Thresholds | None
    counts: Thresholds
    header: bool | None = None
    weight: int | None = None
    route: str = ""
    stable: Thresholds | None = None
    """What stable keeps after it, where revisions stand beside each other; it follows in a commit of ours."""

    @property
    def base_step(self) -> str:
        """Name the step of the policy that it is about, whatever of it is asked."""
        return self.step.removesuffix(TRAFFIC)

    @property
    def effect(self) -> str:
        """Give the digest of everything that the approval allows, without fence or commit (R15)."""
        effect: Object = {
            "header": self.header,
            "partition": _json(self.partition),
            "replicas": _json(self.counts),
            "step": self.step,
            "weight": self.weight,
        }
        if self.route:
            effect["route"] = self.route
        if self.stable is not None:
            effect["stable"] = _json(self.stable)
        return hashlib.sha256(canonical_bytes(effect)).hexdigest()[:32]

    def approval(self, base: str) -> Approval:
        """Give what a merge says: `base` is the fence that the gate stands on."""
        return Approval(
            self.attempt, base, self.revision, self.digest, self.step, dict(self.allows), self.effect
        )

    def same(self, approval: Approval) -> bool:
        """Say whether an approval is for exactly this gate, whatever it was based on."""
        return replace(approval, base="") == self.approval("")


def _json(thresholds: Thresholds | None) -> Json:
    return thresholds if thresholds is None else {name: thresholds[name] for name in sorted(thresholds)}


def folder_ref(key: WorkloadKey, short: str) -> str:
    """Give the ref below which a workload's gates stand."""
    return f"{PREFIX}/{key.namespace}/{short}-{key.name}"


def ref_name(key: WorkloadKey, short: str, gate: Gate) -> str:
    """Give the full name of a gate's branch: attempt, step, and 8 hex of the effect."""
    return f"{folder_ref(key, short)}/{gate.attempt}-{gate.step}-{gate.effect[:8]}"


def remaining(kind: Kind, state: State, counts: Thresholds) -> tuple[Stage, ...]:
    """Give the stages after the step in force. Scaling changes counts, never the step."""
    steps = steps_of(kind, state)
    names = [step.name for step in steps]
    done = names.index(state.published.step) if state.published.step in names else -1
    return tuple(stage for stage in stages(steps, counts) if names.index(stage.step.name) > done)


def step_in_force(kind: Kind, state: State) -> Step | None:
    """Give the step of this rollout that is in force; on the way back through the window it has no soak."""
    return next((step for step in steps_of(kind, state) if step.name == state.published.step), None)


def merged_steps(state: State, last: Approval | None) -> frozenset[str]:
    """Name the steps that people have approved of what they are asked for now: the one that is in force, and
    one that `capacity` had room for in part only.
    """
    begun = last.step.removesuffix(TRAFFIC) if last is not None and last.attempt == state.attempt else None
    return frozenset(one for one in (state.published.step, begun) if one is not None)


def everything_approved(kind: Kind, state: State) -> bool:
    """Say whether the step in force is the last one: from here on the floor decides."""
    return state.published.step is not None and state.published.step == steps_of(kind, state)[-1].name


def steps_of(kind: Kind, state: State) -> tuple[Step, ...]:
    """Give the steps of the rollout that is on.

    A revision that was stable comes back without steps and soak: through one gate within the policy's
    `rollbackWindow`, and beyond it through one more that lets a single replica go first. Where the controller
    lets no revision in by parts, every one comes through one gate.
    """
    policy = state.accepted.terms
    moves = None if policy.gateway is None else Traffic(weight=100)
    if returning(state):
        recent = (state.offered or state.candidate) in state.stables[: policy.rollback_window]
        apart = not recent and not kind.promises(state.accepted.controls).whole
        return (*((FIRST_BACK,) if apart else ()), replace(ALL, traffic=moves))
    if unkept(kind, state):
        return (replace(policy.steps[-1], name=ALL.name, replicas=ALL.replicas, traffic=moves),)
    return policy.steps


def returning(state: State) -> bool:
    """Say whether what is let in was stable before: that is a way down, which nothing holds."""
    return (state.offered or state.candidate) in state.stables


def comes_back(kind: Kind, state: State, gate: "Gate") -> bool:
    """Say whether a gate lets a former stable take a step, or its requests, or the last of its replicas."""
    names = {step.name for step in steps_of(kind, state)} | {DRAINED}
    return returning(state) and gate.revision == state.offered and gate.base_step in names


def unconfirmed(kind: Kind, state: State) -> str:
    """Name the candidate that is published as a whole, and that another revision takes over from before
    anybody said that everything runs it; empty: there is none.
    """
    taken = state.candidate is not None and state.offered not in (None, state.candidate)
    return state.candidate or "" if taken and not kind.splits else ""


def unkept(kind: Kind, state: State) -> str:
    """Say why the steps of the policy in force are not kept by the controller that runs; empty when they are,
    or there is only one.
    """
    several = len(state.accepted.terms.steps) > 1
    return kind.promises(state.accepted.controls).whole if several else ""


def automatic(kind: Kind, state: State, gate: Gate) -> bool:
    """Say whether a gate is of a step that nobody is asked about.

    Equal steps are one gate, and so are all where the controller keeps none: people are asked when they were
    to be asked about any of them.
    """
    names = [step.name for step in steps_of(kind, state)]
    if gate.base_step not in names or returning(state):
        return False
    steps = state.accepted.terms.steps
    first = names.index(state.published.step) + 1 if state.published.step in names else 0
    last = names.index(gate.base_step) if len(names) == len(steps) else len(steps) - 1
    return all(step.gate is Asks.AUTOMATIC for step in steps[min(first, last) : last + 1])


def of_step(history: History, state: State, step: Step, partition: Thresholds, land: Ground) -> Gate:
    """Give the gate that asks whether the offered revision may take a step, down to `partition`."""
    revision = history[state.offered or ""]
    allows: Object = {"replicas": step.replicas.written}
    return Gate(step.name, state.attempt, revision.id, revision.digest, allows, partition, land.counts)


def plain(kind: Kind, history: History, state: State, step: str) -> Gate:
    """A gate whose merge holds only fence and approval."""
    revision = history[state.offered or state.stable]
    counts = dict(kind.counts(state.accepted.controls)) if step == COMPLETE else {}
    return Gate(step, state.attempt, revision.id, revision.digest, {}, None, counts)

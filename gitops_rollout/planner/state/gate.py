"""Gates, their names, and the steps of the current rollout.

A gate is a proposed change that needs approval. It is one commit on top of the output branch, usually shown
as a pull request, and merging it is the approval. A gate is named after a step of the policy, or has one of
the reserved names below. The planner also uses `Gate` for transitions that it takes by itself.

"Rollback" here means rolling out a former stable revision again.
"""

import copy
import hashlib
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.gateway import Traffic
from gitops_rollout.api.policy.policy import STEP_ALL, GateMode, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import Thresholds, WorkloadKey
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX, Approval
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds, Stage, build_stages
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.workloads.own_counts import read_own_counts, revision_controls
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History

COMPLETE, DELETE, UNPROTECTED = "complete", "delete", "unprotected"
"""Gates that end something.

- `complete` ends a rollout or an abort.
- `delete` lifts the prune protection of a workload that was removed from the source.
- `unprotected` then deletes the workload. It also deletes a route after `detach`.
"""
DRAINED, ATTACH, DETACH = "drained", "attach", "detach"
"""`drained` removes replicas that get no more traffic. `attach` and `detach` add and remove the route."""
REPLICAS = "replicas"
"""The gate that confirms that an autoscaler owns the replica counts, so that the output can omit them."""
TAKE_OVER, TRAFFIC_TO_STABLE = f"attach{TRAFFIC_SUFFIX}", f"stable{TRAFFIC_SUFFIX}"
"""Traffic gates that belong to no step.

- `TAKE_OVER` lets the generated route take over from the user's own, after `attach`.
- `TRAFFIC_TO_STABLE` returns the candidate's traffic to stable.
"""
POLICY_SUFFIX = "-policy"
"""The suffix of router policy changes. They are made automatically and never opened for approval."""
BIND_STABLE, RESTORE, BIND = f"stable{POLICY_SUFFIX}", f"restore{POLICY_SUFFIX}", f"candidate{POLICY_SUFFIX}"
"""Changes that add a revision to the router policy.

- `BIND_STABLE` writes a policy that names only stable: the first one, or an update between rollouts.
- `RESTORE` adds stable again when it is needed after `PROMOTE`, as in a late abort.
- `BIND` adds the candidate, before it gets traffic.
"""
PROMOTE, UNBIND = f"default{POLICY_SUFFIX}", f"unbind{POLICY_SUFFIX}"
"""Changes that remove a revision from the router policy.

- `PROMOTE` removes stable and makes the candidate the default, once the candidate has all traffic.
- `UNBIND` removes an abandoned candidate, once its traffic is gone.
"""
POLICY_CHANGES = frozenset({BIND_STABLE, RESTORE, BIND, PROMOTE, UNBIND})
ROLLBACK_CANARY_STEP = Step(name="first", replicas=Share(1, percent=True))
"""The first step of a rollback beyond `rollbackWindow`: 1%, rounded up, to check that it still starts."""
GATE_REF_PREFIX = "refs/heads/gitops-rollout/gate"
GROUP_GATE_REF_PREFIX = f"{GATE_REF_PREFIX}/_group"
"""The ref prefix of gates that cover several workloads. `_group` cannot be a namespace's name."""


@dataclass(frozen=True, slots=True)
class Gate:
    """A request to approve one step of `revision` in one attempt."""

    step: str
    attempt: int
    revision: str
    digest: str
    """The digest of the revision's content."""
    allows: Object
    """A summary of the change, stored in the approval for reviewers to read."""
    partition: Thresholds | None
    """The partition that the merge publishes, or None if the merge changes no workload file."""
    counts: Thresholds
    """The desired replica counts that the gate was computed for."""
    header: bool | None = None
    """Whether the canary header is routed. Like `weight`, the service applies it after the merge."""
    weight: int | None = None
    route_digest: str = ""
    """The digest of the route configuration, for gates that attach or detach a route."""
    stable_replicas: Thresholds | None = None
    """The replicas that stable keeps under the parallel strategy. The service scales it after the merge."""
    renumbered: Thresholds = field(default_factory=dict)
    """The replicas of stable that restart too, because the live ordinals have gaps. Not part of `effect`."""
    goal: Thresholds | None = None
    """The step's own partition, if this is a round in place and others follow. Not part of `effect`."""
    starts: str = ""
    """The offered revision, if this gate attaches stable's route and its merge approves the rollout too."""

    @property
    def approved_revision(self) -> str:
        """Return the revision that a reviewer approves, and names in `--revision`."""
        return self.starts or self.revision

    @property
    def undivided(self) -> Gate:
        """Return the gate that takes all rounds of the step at once."""
        return self if self.goal is None else replace(self, partition=self.goal, goal=None)

    @property
    def base_step(self) -> str:
        """Return the name of the policy's step, without the `-traffic` suffix."""
        return self.step.removesuffix(TRAFFIC_SUFFIX)

    @property
    def approves_rest(self) -> bool:
        """Return whether the merge also approves the later steps that have `gate: Once`."""
        return "policy" in self.allows

    @property
    def effect(self) -> str:
        """Return a digest of everything that the gate changes.

        An approval is valid only for this effect. For example, scaling from 4 to 8 replicas changes `counts`,
        so the step needs a new gate. The fence and the commit are excluded, so a gate that is rebuilt on a
        newer head keeps its identity.
        """
        effect: Object = {
            "header": self.header,
            "partition": _sorted_json(self.partition),
            "replicas": _sorted_json(self.counts),
            "step": self.step,
            "weight": self.weight,
        }
        if self.route_digest:
            effect["route"] = self.route_digest
        if self.stable_replicas is not None:
            effect["stable"] = _sorted_json(self.stable_replicas)
        if self.approves_rest:  # another policy gets another pull request, without the earlier reviews
            effect["policy"] = self.allows["policy"]
        return hashlib.sha256(canonical_bytes(effect)).hexdigest()[:32]

    def approval(self, base: str) -> Approval:
        """Build the approval that merging this gate records.

        `base` is the `Fence` (the version of the workload's folder) that the gate is based on.
        """
        return Approval(
            self.attempt, base, self.revision, self.digest, self.step, dict(self.allows), self.effect
        )

    def matches_approval(self, approval: Approval) -> bool:
        """Return whether an approval is for exactly this gate, ignoring the fence that it was based on."""
        return replace(approval, base="") == self.approval("")


def _sorted_json(thresholds: Thresholds | None) -> Json:
    return thresholds if thresholds is None else {name: thresholds[name] for name in sorted(thresholds)}


def gate_ref_prefix(key: WorkloadKey, kind_abbreviation: str) -> str:
    """Return the ref prefix of a workload's gate branches."""
    return f"{GATE_REF_PREFIX}/{key.namespace}/{kind_abbreviation}-{key.name}"


def gate_ref_name(key: WorkloadKey, kind_abbreviation: str, gate: Gate) -> str:
    """Return the full ref of a gate's branch, which ends in the attempt, the step and the effect."""
    return f"{gate_ref_prefix(key, kind_abbreviation)}/{gate.attempt}-{gate.step}-{gate.effect[:8]}"


def remaining_stages(
    kind: Kind, state: State, counts: Thresholds, *, with_current: bool = False
) -> tuple[Stage, ...]:
    """Return the stages (steps with their partitions) after the published step.

    Scaling changes their partitions, but not which step is published. `with_current` includes that step,
    which may be only partly reached.
    """
    steps = rollout_steps(kind, state)
    names = [step.name for step in steps]
    first = 0
    if state.published.step in names:
        first = names.index(state.published.step) + (0 if with_current else 1)
    return tuple(stage for stage in build_stages(steps, counts) if names.index(stage.step.name) >= first)


def step_partitions(kind: Kind, state: State, bounds: ReplicaBounds) -> dict[str, Thresholds]:
    """Return the partition of every step by name, within the bounds."""
    stages = build_stages(rollout_steps(kind, state), bounds.counts)
    return {stage.step.name: bounds.clamp(stage.partition) for stage in stages}


def current_step(kind: Kind, state: State) -> Step | None:
    """Return the published step, as `rollout_steps` defines it, or None."""
    return next((step for step in rollout_steps(kind, state) if step.name == state.published.step), None)


def everything_approved(kind: Kind, state: State) -> bool:
    """Return whether the last step is published, so that only the source's partition limits the rollout."""
    return state.published.step is not None and state.published.step == rollout_steps(kind, state)[-1].name


def rollout_steps(kind: Kind, state: State) -> tuple[Step, ...]:
    """Return the steps of the current rollout, which may differ from the policy's.

    A former stable revision skips the policy's steps and soaks. Within the `rollbackWindow` it needs one
    gate. Beyond it, an additional gate starts a single replica first. If the controller cannot update a
    workload partially, every revision gets a single step. If stable is lost, the last step comes next.
    """
    policy = state.accepted.parsed_policy
    traffic = None if policy.gateway is None else Traffic(weight=100)
    if targets_former_stable(state):
        recent = (state.offered or state.candidate) in state.stables[: policy.rollback_window]
        canary_first = not recent and not _single_step_reason(kind, state)
        return (*((ROLLBACK_CANARY_STEP,) if canary_first else ()), copy.replace(STEP_ALL, traffic=traffic))
    if why_steps_collapse(kind, state):
        return (
            copy.replace(policy.steps[-1], name=STEP_ALL.name, replicas=STEP_ALL.replicas, traffic=traffic),
        )
    if state.lostStable:
        *earlier, last = policy.steps
        names = [step.name for step in earlier]
        taken = names.index(state.published.step) + 1 if state.published.step in names else 0
        return (*earlier[:taken], last)
    return policy.steps


def targets_former_stable(state: State) -> bool:
    """Return whether the revision being rolled out was stable before, which makes this a rollback."""
    return (state.offered or state.candidate) in state.stables


def runs_rollback(state: State) -> bool:
    """Return whether a rollback has published pods, so that the candidate is the safe revision."""
    return state.phase is RolloutPhase.ROLLING_OUT and targets_former_stable(state)


def advances_former_stable(kind: Kind, state: State, gate: Gate) -> bool:
    """Return whether a gate gives replicas or traffic to a former stable revision."""
    names = {step.name for step in rollout_steps(kind, state)} | {DRAINED}
    return targets_former_stable(state) and gate.revision == state.offered and gate.base_step in names


def unconfirmed_candidate(kind: Kind, state: State) -> str:
    """Return the candidate of an all-at-once update that is being replaced before its completion, or "".

    For example, the user merged the single gate of revision B, and pushed revision C before `complete`. The
    cluster may be anywhere between stable and B, so the gate of C shows the diff from B and a warning.
    `kind.splits` is false for a workload that can only be updated all at once.
    """
    replaced = state.phase is RolloutPhase.REPLACING
    return (state.candidate or "") if replaced and not kind.splits else ""


def why_steps_collapse(kind: Kind, state: State) -> str:
    """Explain why the controller cannot follow the policy's steps. Empty if it can, or there is only one."""
    several = len(state.accepted.parsed_policy.steps) > 1
    return _single_step_reason(kind, state) if several else ""


def _single_step_reason(kind: Kind, state: State) -> str:
    if state.is_waking:
        return "stable is scaled to zero, and stays so"
    if state.strategy is Strategy.RECREATE:
        return "Recreate stops stable before the candidate starts"
    if state.stops_stable_first:
        return "a worker has no replica to give up, so stable stops before the candidate starts"
    if not is_parallel(state.strategy) and _changes_size_and_count(kind, state):
        return "the new replicas have another size and count, and one object has only one count"
    return kind.guarantees(state.accepted.controls).single_step_reason


def _changes_size_and_count(kind: Kind, state: State) -> bool:
    if any(kept.limits and kept.limits.size and kept.revision == state.stable for kept in state.kept):
        return True
    if not changes_counts(kind, state, state.stable):
        return False
    by_revision = read_own_counts(state.accepted.controls)
    revisions = (state.stable, state.offered or state.candidate)
    return any(own.size for revision, own in by_revision.items() if revision in revisions)


def changes_counts(kind: Kind, state: State, running: str) -> bool:
    """Return whether the revision that is being rolled out has other counts than `running`."""
    old, new = (
        revision_controls(kind, state.accepted.controls, revision)
        for revision in (running, state.offered or state.candidate or running)
    )
    return old is not new and kind.counts(old) != kind.counts(new)


def is_automatic(kind: Kind, state: State, gate: Gate) -> bool:
    """Return whether a gate needs no approval because its step has `gate: Automatic`."""
    return state.approvals.loss_before_end is None and gate_mode(kind, state, gate) is GateMode.AUTOMATIC


def is_preapproved(kind: Kind, state: State, gate: Gate) -> bool:
    """Return whether this gate was approved earlier, through `gate: Once` or before a postponement."""
    if state.stops_stable_first and state.candidate is None and state.postponed is not None:
        return False  # no earlier gate has stated this downtime
    if gate.base_step in state.approvals.carried_steps and not gate.renumbered:
        return True
    return state.approvals.once and gate_mode(kind, state, gate) is GateMode.ONCE


def bind_to_policy(kind: Kind, state: State, gate: Gate) -> Gate:
    """Add the policy's digest to a gate whose merge would approve all steps with `gate: Once`."""
    if state.approvals.once or gate_mode(kind, state, gate) is not GateMode.ONCE:
        return gate
    return replace(gate, allows={**gate.allows, "policy": state.accepted.policy_digest})


def is_cleanup(state: State, gate: Gate) -> bool:
    """Return whether `cleanup: Deadline` covers a gate. A candidate's drain has a deadline anyway."""
    has_traffic = state.phase is RolloutPhase.ROLLING_OUT and bool(state.published.weight)
    return state.cleans_up_at_deadline and (gate.step == COMPLETE or (gate.step == DRAINED and has_traffic))


def gate_mode(kind: Kind, state: State, gate: Gate) -> GateMode:
    """Return how a gate is approved.

    One gate can cover several steps that collapsed into one. The strictest of their modes applies. A step
    that would restart replicas of stable, beyond `maxUnavailable`, is left to a person.
    """
    names = [step.name for step in rollout_steps(kind, state)]
    if gate.base_step not in names or targets_former_stable(state) or gate.renumbered:
        return GateMode.MERGE
    steps = state.accepted.parsed_policy.steps
    # The gate covers the policy's steps from the one after the published step up to its own, or up to the
    # last if they collapsed into `all`. For the published step's traffic gate, min() selects just that step.
    first = names.index(state.published.step) + 1 if state.published.step in names else 0
    last = names.index(gate.base_step) if len(names) == len(steps) else len(steps) - 1
    return max((step.gate for step in steps[min(first, last) : last + 1]), key=lambda mode: mode.strictness)


def build_step_gate(
    history: History, state: State, step: Step, partition: Thresholds, bounds: ReplicaBounds
) -> Gate:
    """Build the gate that lowers the offered revision's partition to `partition` for a step."""
    revision = history[state.offered or ""]
    allows: Object = {"replicas": step.replicas.yaml_value}
    return Gate(step.name, state.attempt, revision.id, revision.digest, allows, partition, bounds.counts)


def build_approval_gate(kind: Kind, history: History, state: State, step: str) -> Gate:
    """Build a gate whose commit changes only the fence and the approval."""
    revision = history[state.offered or state.stable]
    counts = dict(kind.counts(state.accepted.controls)) if step == COMPLETE else {}
    return Gate(step, state.attempt, revision.id, revision.digest, {}, None, counts)

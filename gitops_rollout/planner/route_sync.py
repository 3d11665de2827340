"""Under Manual proof, open the gate `drained` only once the route has had time to take effect.

Nothing confirms that the cluster has the route that takes the last traffic from a revision. If the gate
opened with that commit, a prompt merge would stop pods that still get requests. The gate opens late, instead
of taking effect late, because under `InPlace` the merge itself restarts the pods.

No deadline is delayed: the wait is at most `timeouts.drain`, and no gate passes by itself before that.
"""

from collections.abc import Callable, Collection
from dataclasses import replace
from datetime import datetime

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.abort.shutdown_order import stopped_senders
from gitops_rollout.planner.controller_profile import is_gate_open
from gitops_rollout.planner.plan import Plan, needs_commit
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.time_limits import SYNC_TIME
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.transitions import required_facts
from gitops_rollout.workloads.protocol import Kind


def hold_drained_gate(
    kind: Kind,
    planned: Plan,
    published: PublishedState,
    now: datetime,
    list_open_gates: Callable[[], Collection[str]],
) -> Plan:
    """Hold back a new gate that stops a revision whose traffic has only just left. An open one stays open."""
    gate = planned.gate_to_open
    state = planned.state
    if gate is None or state.accepted.parsed_policy.proof is Proof.CLUSTER:
        return planned
    drained = next((fact for fact in required_facts(state, gate) if fact.type is FactType.DRAINED), None)
    # The second gate of a graph follows the end of its first pods, and no change of the route.
    if drained is None or stopped_senders(
        kind.under(state.strategy), planned.history, state, drained.subject
    ):
        return planned
    began = _find_route_change(planned, published, now)
    wait = min(SYNC_TIME, state.limits.drain)
    # A start that lies far ahead means that the clock was set back.
    if abs(now - began) >= wait or is_gate_open(gate, list_open_gates()):
        return planned
    hold = Hold(HoldKind.SYNC, f"the route without {drained.subject} to take effect", until=began + wait)
    return replace(planned, gate_from=hold.until, closed=hold.message, hold=hold, waits_since=began)


def _find_route_change(planned: Plan, published: PublishedState, now: datetime) -> datetime:
    """Return the latest time at which the route may have changed. Only an abort records the exact one."""
    state = planned.state
    if state.abort.since is not None:
        return state.abort.since
    # A plan gets its time only when it is committed.
    if state.since.progress is None and needs_commit(planned, published):
        return now
    return parse_timestamp(state.since.last_progress)

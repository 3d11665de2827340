"""The events that suspend an invariant because the service cannot prevent their effect, and when each ends.

The `Judge` records the cause in the `Ledger`. `expire_excuses` removes it once the cluster has got
over it. A check returns an excuse itself if only it can tell that the excuse applies. Either way, the catalog
lists the excuses that each invariant accepts, and the coverage counts them.
"""

from dataclasses import replace
from datetime import timedelta
from enum import StrEnum

from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from tests.preview.simulate.judge.commit_checks import CommitChange
from tests.preview.simulate.judge.ledger import Ledger
from tests.preview.simulate.judge.snapshot import JudgedSnapshot

LONGEST_ABSENCE = timedelta(minutes=1440)
"""The limit of a wait that only a person or another team can end."""


class Excuse(StrEnum):
    """A reason not to judge a tick. The README above has the cause and duration of each."""

    CARELESS_USER = "careless-user"
    SCALED_TO_ZERO = "scaled-to-zero"
    ROLLBACK_DEADLINE = "rollback-deadline"
    BLIND_ROLLBACK = "blind-rollback"
    BLIND_DRAIN = "blind-drain"
    CANDIDATE_LOST_PODS = "candidate-lost-pods"
    SYNC_BEHIND = "sync-behind"
    REWOUND = "rewound"
    EDITED = "edited"
    OUTDATED_STATE = "outdated-state"
    ACCEPTED_DOWNTIME = "accepted-downtime"
    FAILING_CANDIDATE = "failing-candidate"
    NO_ROOM = "no-room"
    STABLE_DOWN = "stable-down"
    ROOM_TAKEN = "room-taken"
    ABORT = "abort"
    POD_FAULT = "pod-fault"
    AWAITS_MERGE = "awaits-merge"
    HEADER_STEP = "header-step"
    MAKING_ROOM = "making-room"
    STABLE_LOST = "stable-lost"
    NOTHING_SERVES = "nothing-serves"
    LAST_FRONTEND = "last-frontend"
    REGISTERING = "registering"
    ROLLBACK = "rollback"
    SKIPPED_STEP = "skipped-step"
    SCALING = "scaling"


def excuses_of_step(snapshot: JudgedSnapshot) -> set[Excuse]:
    ledger = snapshot.ledger
    causes = {
        Excuse.CARELESS_USER: ledger.careless_user,
        Excuse.SCALED_TO_ZERO: ledger.scaled_to_zero,
        Excuse.ROLLBACK_DEADLINE: ledger.forced_by_deadline,
        Excuse.BLIND_ROLLBACK: ledger.forced_blindly,
        Excuse.BLIND_DRAIN: ledger.drained_blindly,
        Excuse.CANDIDATE_LOST_PODS: ledger.candidate_lost_pods,
        Excuse.ACCEPTED_DOWNTIME: ledger.downtime,
        Excuse.FAILING_CANDIDATE: ledger.candidate_fails,
        Excuse.NO_ROOM: ledger.stable_lacks_room,
        Excuse.STABLE_DOWN: ledger.stable_down,
        Excuse.SYNC_BEHIND: not snapshot.is_workload_applied,
    }
    return {excuse for excuse, applies in causes.items() if applies}


def excuses_of_commit(change: CommitChange) -> set[Excuse]:
    causes = {
        Excuse.CARELESS_USER: change.ledger.careless_user,
        Excuse.SCALED_TO_ZERO: change.ledger.scaled_to_zero,
        Excuse.FAILING_CANDIDATE: change.ledger.candidate_fails,
        Excuse.NO_ROOM: change.ledger.stable_lacks_room,
        Excuse.ROLLBACK: change.context.orders_rollback,
        Excuse.REWOUND: change.ledger.rewound,
        Excuse.EDITED: change.ledger.careless_user and not change.before.intact,
        Excuse.OUTDATED_STATE: change.states is None,
    }
    return {excuse for excuse, applies in causes.items() if applies}


def expire_excuses(snapshot: JudgedSnapshot, *, is_controller_current: bool, is_service_idle: bool) -> Ledger:
    """Return the snapshot's ledger without the deadlines and scalings that the cluster has got over."""
    state = snapshot.state
    if state is None:
        return snapshot.ledger
    ledger = _track_dead_stable(snapshot, state)
    if ledger.drained_blindly and snapshot.is_route_applied and not _has_unrouted_requests(snapshot):
        ledger = replace(ledger, drained_blindly=False)
    # A later sync that scales to zero again renews the excuse, so its end need not wait for the sync.
    if ledger.scaled_to_zero and is_controller_current and _serves_again(snapshot):
        ledger = replace(ledger, scaled_to_zero=False)
    if not (snapshot.is_workload_applied and is_controller_current):
        return ledger
    target = state.candidate if state.candidate and state.phase is RolloutPhase.ROLLING_OUT else state.stable
    if ledger.forced_blindly and snapshot.can_serve(target):
        ledger = replace(ledger, forced_blindly=False)
    if not snapshot.is_route_applied:
        return ledger
    if (
        ledger.downtime
        and snapshot.are_pods_ready
        and all(map(snapshot.can_serve, {target, *snapshot.traffic_split.revisions}))
    ):
        ledger = replace(ledger, downtime=False)
    return (
        _expire_overload(ledger, state, is_service_idle=is_service_idle)
        if snapshot.are_pods_ready
        else ledger
    )


def _serves_again(snapshot: JudgedSnapshot) -> bool:
    can_serve = all(map(snapshot.can_serve, snapshot.traffic_split.revisions))
    return can_serve and snapshot.is_route_applied and any(pod.ready for pod in snapshot.pods)


def _track_dead_stable(snapshot: JudgedSnapshot, state: State) -> Ledger:
    ledger = snapshot.ledger
    if state.published.diverted and snapshot.is_recovering(state.stable):
        return replace(ledger, stable_down=True)
    has_returned = snapshot.is_route_applied and state.published.weight != 100
    return replace(ledger, stable_down=False) if ledger.stable_down and has_returned else ledger


def _expire_overload(ledger: Ledger, state: State, *, is_service_idle: bool) -> Ledger:
    """Remove the excuses for too few replicas, now that all published ones are ready."""
    if ledger.forced_by_deadline:
        ledger = replace(ledger, forced_by_deadline=False)
    if (ledger.candidate_fails or ledger.stable_lacks_room) and not state.phase.abandons_candidate:
        ledger = replace(ledger, candidate_fails=False, stable_lacks_room=False)
    # The service may need further commits to match the traffic to the replicas.
    if is_service_idle and ledger.replicas_changed:
        ledger = replace(ledger, replicas_changed=False, fewest_replicas=None)
    if ledger.candidate_lost_pods and not (state.health and state.health.loweredFrom):
        ledger = replace(ledger, candidate_lost_pods=False)
    return ledger


def _has_unrouted_requests(snapshot: JudgedSnapshot) -> bool:
    return bool(snapshot.draining - snapshot.traffic_split.revisions)

"""Reconstruct the timeline of a workload's current or most recent rollout from the output branch.

Each commit becomes a row with the published pods and traffic weights of each revision. The dashboard draws
the result.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from fractions import Fraction

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.controller_profile import select_profile
from gitops_rollout.planner.state.model import RolloutFile, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies.candidate_size import component_sizes
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.planner.timeline.rows import ReplicaCount, Timeline, TimelineRow
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import published_share
from gitops_rollout.reconcile.report.outline import build_outline
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.revision_rows import build_revision_rows
from gitops_rollout.service.history.output_history import OutputHistory, read_recorded_workload
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History

IDLE = "stable"
"""The action of a row in which no candidate is published."""
ReplicasByRevision = Mapping[str, Mapping[str, int]]
"""Replicas by revision and component."""


def read_rollout_timeline(history: OutputHistory, key: WorkloadKey) -> Timeline:
    """Return the timeline of the current or most recent rollout, one row per commit, oldest first.

    The cluster is not consulted, so every published pod is counted as ready. A row's `replicas` are pods,
    because the replicas of different components cannot be added up.
    """
    location, published = history.location_of(key), read_recorded_workload(history, key)
    if location is None or published is None:
        return Timeline((), ())
    files = _latest_rollout(version.file for version in location.versions(history.head) if version.file)
    kind = select_profile(location.kind, published)
    rows = [_row(kind, published.history, tick, file) for tick, file in enumerate(reversed(files))]
    # Repeat the last row one tick later; otherwise the current state would have no width in the chart.
    closing_row = [replace(rows[-1], tick=len(rows), actor="", action="")] if rows else []
    return Timeline(tuple(rows), (*rows, *closing_row))


def _latest_rollout(versions: Iterable[RolloutFile]) -> list[RolloutFile]:
    """Return the versions of the most recent rollout, newest first, down to the idle one that preceded it."""
    selected: list[RolloutFile] = []
    in_rollout = False
    for version in versions:
        state = version.state
        is_idle = state.phase is RolloutPhase.IDLE
        if is_idle and not in_rollout:
            selected = [version]  # of the idle versions after the rollout, keep only the oldest
            continue
        selected.append(version)
        if is_idle:
            break
        in_rollout = True
    return selected


def _row(kind: Kind, history: History, tick: int, file: RolloutFile) -> TimelineRow:
    state = file.state
    # A gate sets the sequence number in `fence` ahead of the state's, so this version is a merged gate.
    merged = file.approved if file.fence.seq != state.seq else None
    outline = build_outline(kind, file.key, history, (state, None), lambda _commit: ("", ""))
    revisions = build_revision_rows(WorkloadReport(file.key, state, outline=outline), state)
    replicas = published_replicas(kind.under(state.strategy), state)
    ordinary_shares, header_shares = _traffic_shares(state)
    return TimelineRow(
        tick,
        parse_timestamp(state.since.changed),
        "people" if merged else "service",
        f"merges {merged.step}" if merged else _phase(state, [step.name for step in outline.steps]),
        {row.id: ReplicaCount(row.pods, row.pods) for row in revisions if row.pods is not None},
        {
            name: {component: ReplicaCount(count, count) for component, count in counts.items()}
            for name, counts in replicas.items()
        },
        ordinary_shares,
        header_shares,
    )


def _phase(state: State, step_names: list[str]) -> str:
    """Name the part of the rollout that a state belongs to, such as `step 2`."""
    if state.candidate is None:
        return IDLE
    if state.phase is RolloutPhase.ROLLING_BACK:
        return "abort"
    step = state.published.step
    return f"step {step_names.index(step) + 1}" if step in step_names else "rollout"


def published_replicas(kind: Kind, state: State) -> ReplicasByRevision:
    """Return the published replica counts of stable and of the candidate, the revision being rolled out."""
    if state.candidate is None:
        return {state.stable: dict(stable_counts(kind, state))}
    splits = component_sizes(kind, state)
    return {
        state.stable: {name: split.stable for name, split in splits.items()},
        state.candidate: {name: split.candidate for name, split in splits.items()},
    }


def _traffic_shares(state: State) -> tuple[Mapping[str, Fraction], Mapping[str, Fraction]]:
    """Return each revision's share of ordinary requests and of those with the canary header.

    Both are empty if the workload has no generated route.
    """
    if routing.published_route(state) is None:
        return {}, {}
    weight = Fraction(published_share(state), 100)
    shares = ((state.stable, 1 - weight), (state.candidate, weight))
    ordinary_shares = {name: share for name, share in shares if name is not None and share}
    canary = state.candidate if state.published.header else None
    return ordinary_shares, {canary: Fraction(1)} if canary is not None else ordinary_shares

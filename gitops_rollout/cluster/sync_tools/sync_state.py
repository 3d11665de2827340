"""Add the sync status from Flux or Argo CD to the input from which a workload's next step is planned."""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.cluster.sync_tools.syncers import OutputSyncers
from gitops_rollout.planner.state.clocks import last_progress
from gitops_rollout.planner.state.facts import SyncState
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.traffic.route_kinds import route_of


def add_sync_state(inputs: PlanInput, state: State, read_syncers: Callable[[], OutputSyncers]) -> PlanInput:
    """The tools' objects are many, so they are read only for a missed deadline or a delayed abort."""
    observation = inputs.observation
    key = inputs.key
    if state.candidate is None or inputs.applies_to_cluster:
        return inputs
    began = (state.health and state.health.notServingSince) or last_progress(state)
    if observation.unapplied and inputs.now - parse_timestamp(began) >= state.limits.load:
        sync = read_syncers().state_of(f"{key.namespace}/{key.name}/capacity")
        observation = replace(observation, capacity_sync=sync)
    live = observation.live_traffic
    if state.phase.abandons_candidate and route_of(state).selects_pods and live and not live.is_current:
        syncers = read_syncers()
        states = map(syncers.state_of, syncers.folders_of_services(key.namespace, state.followed_services))
        observation = replace(observation, service_sync=max(states, default=SyncState.UNKNOWN))
    return inputs if observation is inputs.observation else replace(inputs, observation=observation)

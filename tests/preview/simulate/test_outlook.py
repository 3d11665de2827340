"""After a merge, a simulated rollout gets exactly as far as its gate has predicted."""

from random import Random

import pytest

from gitops_rollout.planner.phases.outlook import predict_outlook
from gitops_rollout.planner.state.gate import COMPLETE, is_automatic
from gitops_rollout.planner.strategies.candidate_size import component_sizes
from gitops_rollout.preview.simulate.actors.service import SimulatedService
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.faults import Faults
from tests.drawn import LONG
from tests.preview.simulate.outage_goal import FIRST_MIXED_SEED, draw_member
from tests.preview.simulate.support.fleet import Fleet

pytestmark = [pytest.mark.slow, pytest.mark.derived]


def describe(kind, state, gate):
    if gate.step == COMPLETE:
        return COMPLETE
    return gate.step, component_sizes(kind, state), state.published.traffic_percent


@pytest.mark.parametrize("seed", range(FIRST_MIXED_SEED, FIRST_MIXED_SEED + (200 if LONG else 12)))
def test_each_merge_leads_to_the_predicted_replicas_and_traffic(seed, monkeypatch):
    predictions, stops, publish = {}, {}, SimulatedService._publish

    def record(service, rendered, inputs):
        plan, state = rendered.plan, rendered.state
        kind, gate = inputs.kind.under(state.strategy), plan.gate_to_open
        if (
            gate
            and state.offered
            and not plan.follows
            and not plan.passes_at
            and not is_automatic(kind, state, gate)
        ):
            stops[gate.effect] = describe(kind, state, gate)
            outlook = predict_outlook(inputs.key, kind, plan.pruned_history, state, gate)
            predictions[gate.effect] = outlook and describe(kind, outlook.state, outlook.last_gate)
        publish(service, rendered, inputs)

    monkeypatch.setattr(SimulatedService, "_publish", record)
    pool = GpuPool(100)
    member = draw_member(Random(seed), "chat", pool, Faults(), 5, seed=seed)
    member.simulation.disruptions.events.clear()
    Fleet((), pool, [member]).run(60)
    reached = [*stops.values(), COMPLETE][1:]
    assert member.is_updated or not stops  # some drawn policies are refused
    for effect, actual in zip(stops, reached, strict=False):
        if stops[effect] != COMPLETE:
            assert predictions[effect] == actual, member.summary

"""Every object that a rollout derives passes the webhook that accepted the source."""

from copy import replace

import pytest
from hypothesis import assume, example, given
from hypothesis import strategies as st

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.strategy import Capacity, Strategy
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.controllers.webhooks import graph_refusals, model_serving_refusals
from gitops_rollout.workloads.autoscalers.counts import with_observed_counts
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.modelserving.revision.controls import controls_of, defer_role_scaling
from gitops_rollout.workloads.rendering.injection import Injection
from tests.drawn import drawn
from tests.planner.support import graphs
from tests.planner.support.stage import groups, roles
from tests.preview.simulate.support.pickers import picker_graph

LIMITS = st.sampled_from([None, 0, 1, 2, 3, "25%", "50%", "100%"])
VERSIONS = st.sampled_from([Kthena.V1_0, Kthena.V1_1])


def without_none(**fields):
    return {name: value for name, value in fields.items() if value is not None}


def render(kind, manifest, controls):
    return kind.render(manifest, controls, Injection({}), None)


@drawn(200)
@given(VERSIONS, st.integers(1, 8), LIMITS, LIMITS, LIMITS)
@example(Kthena.V1_0, 1, 2, None, None)
def test_model_serving_passes_at_every_number_of_groups(version, replicas, unavailable, surge, budget):
    is_new = version is Kthena.V1_1
    manifest = groups(
        "e:1", replicas, **without_none(maxUnavailable=unavailable, maxSurge=surge if is_new else None)
    )
    if is_new and budget is not None:
        manifest["spec"].setdefault("rolloutStrategy", {})["evictionStrategy"] = {"minAvailable": budget}
    assume(not any(model_serving_refusals(manifest, version)))
    kind = ModelServingKind(CONTROLLERS[version], version_assumed=False).under(Strategy.PARALLEL)
    controls = controls_of(manifest)
    for count in range(replicas + 1):
        scaled = render(kind, manifest, kind.parallel.with_replicas(controls, {WHOLE: count}))
        assert list(model_serving_refusals(scaled, version)) == []
        assert list(model_serving_refusals(kind.parallel.scale_to_zero(scaled), version)) == []
        assert scaled["spec"]["template"] == render(kind, manifest, controls)["spec"]["template"]
    assert controls_of(render(kind, manifest, controls)) == controls


@drawn(200)
@given(VERSIONS, st.lists(st.tuples(st.integers(1, 4), LIMITS), min_size=2, max_size=2))
def test_role_limits_pass_while_part_of_a_change_is_deferred(version, settings):
    old, new = (
        roles({"decode": {"image": "e:1", **without_none(replicas=replicas, maxUnavailable=limit)}})
        for replicas, limit in settings
    )
    assume(not any(error for manifest in (old, new) for error in model_serving_refusals(manifest, version)))
    for strategy in (None, Strategy.PARALLEL):
        kind = ModelServingKind(CONTROLLERS[version]).under(strategy)
        rendered = render(kind, old, kind.hold_loosening(controls_of(old), controls_of(new)))
        assert list(model_serving_refusals(rendered, version)) == []


def test_autoscaled_object_passes_at_every_count_that_it_may_be_scaled_to():
    manifest = groups("e:1", 8, maxUnavailable="25%")
    manifest["spec"]["rolloutStrategy"]["evictionStrategy"] = {"minAvailable": 6}
    kind = ModelServingKind(CONTROLLERS[Kthena.V1_1]).under(Strategy.PARALLEL)
    controls = with_observed_counts(kind.without_replicas(controls_of(manifest)), {WHOLE: 8})
    spec = render(kind, manifest, controls)["spec"]
    assert spec["rolloutStrategy"]["evictionStrategy"] == {"minAvailable": "75%"}
    for count in range(9):
        assert list(model_serving_refusals({"spec": {**spec, "replicas": count}}, Kthena.V1_1)) == []


def test_stable_gets_no_gang_minimum_for_a_role_that_it_lacks():
    old = roles({"decode": {"image": "e:1"}}, by_role=False)
    new = roles({"decode": {"image": "e:1"}, "prefill": {"image": "e:1"}}, by_role=False)
    new["spec"]["template"]["gangPolicy"] = {"minRoleReplicas": {"decode": 1, "prefill": 1}}
    rendered = render(ModelServingKind().under(Strategy.PARALLEL), old, controls_of(new))
    assert rendered["spec"]["template"]["gangPolicy"] == {"minRoleReplicas": {"decode": 1}}


def test_minimums_for_a_deferred_role_scale_up_do_not_block_the_object():
    old = roles({"decode": {"image": "e:1", "replicas": 2}}, by_role=False)
    new = roles({"decode": {"image": "e:1", "replicas": 4}, "prefill": {"image": "e:1"}}, by_role=False)
    new["spec"]["template"]["gangPolicy"] = {"minRoleReplicas": {"decode": 3}}
    budgets = {"protectionLevel": "Role", "roleMinAvailable": {"decode": 3, "prefill": 1}}
    new["spec"]["rolloutStrategy"] = {"evictionStrategy": budgets}
    kind = ModelServingKind(CONTROLLERS[Kthena.V1_1]).under(Strategy.PARALLEL)
    rendered = render(kind, old, defer_role_scaling(controls_of(old), controls_of(new)))
    assert list(model_serving_refusals(rendered, Kthena.V1_1)) == []
    assert rendered["spec"]["rolloutStrategy"]["evictionStrategy"]["roleMinAvailable"] == {"decode": 2}
    assert render(kind, new, controls_of(new))["spec"]["template"]["gangPolicy"] == {
        "minRoleReplicas": {"decode": 3}
    }


def test_stand_in_refuses_a_percentage_that_rounds_to_zero():
    refused = [
        n
        for n in range(5)
        if any(model_serving_refusals(groups("e:1", n, maxUnavailable="25%"), Kthena.V1_0))
    ]
    assert refused == [0, 1, 2, 3]


class AdmittedStage(graphs.GraphStage):
    """Asks the webhook about every graph after each pass."""

    def run_pass(self, command=None):
        rendered = super().run_pass(command)
        assert [error for graph in self.graphs.values() for error in graph_refusals(graph)] == []
        return rendered


def merge_gates(stage, count=30):
    for _ in range(count):
        if stage.gate is not None:
            stage.merge()
    return stage


@pytest.mark.slow
@pytest.mark.parametrize("surge", [None, Amount(1)])
@pytest.mark.parametrize("aborts", [False, True])
def test_graph_keeps_min_available_and_its_endpoint_picker(surge, aborts):
    stage = AdmittedStage(picker_graph("e:1"), replace(graphs.policy(), capacity=Capacity(max_surge=surge)))
    merge_gates(stage.settle()).source(picker_graph("e:2")).settle().merge()
    assert stage.sizes["e:2"] == {"Frontend": 1, "Decode": 3, "Epp": 1}
    merge_gates(stage, 4).source(picker_graph("e:2", decode=4)).settle()
    if aborts:
        stage.run_command(Command.ABORT)
    assert merge_gates(stage).sizes == {"e:1" if aborts else "e:2": {"Frontend": 2, "Decode": 4, "Epp": 1}}
    assert not stage.all_codes & {"EDIT_PUT_BACK", "STEP_SKIPPED", "GATE_STALE", "ORPHAN_RETIRED"}

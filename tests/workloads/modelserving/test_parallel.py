"""The Parallel (blue/green) strategy, with one ModelServing per revision: names, counts and policy rules."""

from collections.abc import Mapping

import pytest

from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING, ModelServingKind
from gitops_rollout.workloads.revisions.record import NO_INJECTION
from tests.planner.support.routed import routed_policy
from tests.workloads.modelserving.manifests import BY_ROLE, V1_0, accepted, role, rolling, serving

PARALLEL = MODEL_SERVING.under(Strategy.PARALLEL)
ACCEPTED = Policy(strategy=Strategy.PARALLEL, renames=True)


def faults(policy: Policy, name: str = "chat") -> list[str]:
    value: Object = {**serving(), "metadata": {"name": name, "namespace": "serving"}}
    return [problem.path for problem in MODEL_SERVING.check_policy(accepted(value), policy)]


@pytest.mark.parametrize("strategy", [Strategy.PARALLEL, Strategy.NEW_GRAPH])
def test_parallel_and_new_graph_both_mean_one_object_per_revision(strategy: Strategy) -> None:
    assert MODEL_SERVING.under(strategy).parallel is not None


def test_policy_need_not_accept_the_rename() -> None:
    assert faults(Policy(strategy=Strategy.PARALLEL)) == []
    assert faults(ACCEPTED) == []


def test_the_longer_name_has_to_fit() -> None:
    assert faults(ACCEPTED, "chat-with-a-rather-long-name-for-a-model") == ["strategy"]


def test_replicas_from_the_cluster_are_refused() -> None:
    policy = Policy(strategy=Strategy.PARALLEL, renames=True, replicas_from=ReplicasFrom.CLUSTER)
    assert faults(policy) == ["replicasFrom"]


@pytest.mark.parametrize("controller", CONTROLLERS.values(), ids=list(CONTROLLERS))
def test_traffic_splitting_is_accepted_for_every_kthena_version(controller: object) -> None:
    kind = ModelServingKind(controller)  # type: ignore[arg-type]
    policy = routed_policy(strategy=Strategy.PARALLEL, renames=True)
    assert not [*kind.check_policy(accepted(serving()), policy)]


@pytest.mark.parametrize("controller", CONTROLLERS.values(), ids=list(CONTROLLERS))
def test_steps_are_guaranteed_for_every_kthena_version(controller: object) -> None:
    kind = ModelServingKind(controller).under(Strategy.PARALLEL)  # type: ignore[arg-type]
    assert kind.guarantees(accepted(serving()).controls).single_step_reason == ""


@pytest.mark.parametrize(
    ("spec", "floor"),
    [
        ({}, 0),
        ({"rolloutStrategy": rolling(partition=3)}, 3),
        ({"rolloutStrategy": rolling(partition="100%")}, 3),
        ({"rolloutStrategy": BY_ROLE}, 0),
    ],
)
def test_partition_sets_the_floor_but_leaves_one_group_for_the_candidate(
    spec: Mapping[str, Json], floor: int
) -> None:
    controls = accepted(serving(**spec)).controls
    assert (PARALLEL.counts(controls), PARALLEL.floors(controls)) == ({WHOLE: 4}, {WHOLE: floor})


def test_no_partition_is_published() -> None:
    spec = accepted(serving(rolloutStrategy=rolling(partition=3)))
    value = PARALLEL.render(spec.text, spec.controls, NO_INJECTION, {WHOLE: 2})
    assert at(value, "spec", "rolloutStrategy", "rollingUpdateConfiguration", "partition") is None


def test_a_revision_may_have_another_scheduler_and_other_roles() -> None:
    old = accepted(serving(rolloutStrategy=BY_ROLE))
    new = accepted(serving(role("prefill"), rolloutStrategy=BY_ROLE, schedulerName="default-scheduler"))
    assert [problem.code for problem in V1_0.kind.check_update(old.text, old.controls, new)] == [
        "IMMUTABLE",
        "ROLE_SET",
    ]
    assert PARALLEL.check_update(old.text, old.controls, new) == ()
    assert PARALLEL.impact(old, new).rejections == ()

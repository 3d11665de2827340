"""Which rollout policies a ModelServing supports. Fields that only apply to graphs are refused."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, Policy
from gitops_rollout.api.policy.router_settings import RouterMode, RouterSettings
from gitops_rollout.api.policy.strategy import Capacity, Contract, ReleaseGroup, Strategy
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING, ModelServingKind
from tests.planner.support.routed import routed_policy
from tests.workloads.modelserving.manifests import accepted, serving

REFUSED = [
    (Policy(strategy=Strategy.WHOLE), "strategy"),
    (Policy(strategy=Strategy.NEW_GRAPH), "strategy"),
    (Policy(capacity=Capacity(max_surge=Amount(1))), "capacity"),
    (Policy(release_groups=(ReleaseGroup(name="g", components=("decode",)),)), "releaseGroups"),
    (Policy(contracts=(Contract.between("router", "worker", "x/1"),)), "compatibility"),
    (Policy(retire_delay=60), "retireDelay"),
    (Policy(router_policy=RouterSettings(mode=RouterMode.MANAGEMENT_API, port=9090)), "routerPolicy"),
]


@pytest.mark.parametrize(("policy", "path"), REFUSED, ids=[path for _, path in REFUSED])
def test_graph_only_policy_fields_are_refused(policy: Policy, path: str) -> None:
    (problem,) = MODEL_SERVING.check_policy(accepted(serving()), policy)
    assert (problem.path, problem.code) == (path, "POLICY_INVALID")
    assert policy.uses_optional_features


@pytest.mark.parametrize("policy", [BUILT_IN_POLICY, Policy(strategy=Strategy.IN_PLACE)])
def test_default_and_in_place_strategies_are_accepted(policy: Policy) -> None:
    assert not [*MODEL_SERVING.check_policy(accepted(serving()), policy)]


RELEASES = [(Kthena.V1_0, True), (Kthena.V0_4, True), (Kthena.V1_1, False)]


@pytest.mark.parametrize(("version", "refused"), RELEASES)
def test_route_is_refused_for_kthena_versions_without_stable_ordinals(version: Kthena, refused: bool) -> None:
    kind = ModelServingKind(CONTROLLERS[version], version_assumed=False)
    problems = [*kind.check_policy(accepted(serving()), routed_policy())]
    assert [problem.path for problem in problems] == (["gateway"] if refused else [])

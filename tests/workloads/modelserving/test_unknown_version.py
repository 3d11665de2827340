"""Without a known Kthena version, only what both v1.0 and v1.1 accept is published."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.revisions.record import NO_INJECTION
from tests.workloads.checker import KindChecker
from tests.workloads.modelserving.manifests import role, rolling, serving, warning_codes

UNKNOWN = ModelServingKind()
V1_0, V1_1 = (
    ModelServingKind(CONTROLLERS[version], version_assumed=False) for version in (Kthena.V1_0, Kthena.V1_1)
)
TWEAKS = [{"name": "demo-pod-tweaks", "type": "BuiltIn"}]


@pytest.mark.parametrize("strategy", [Strategy.PARALLEL, None])
@pytest.mark.parametrize("limits", [{"maxUnavailable": 2}, {"partition": 3}])
def test_an_object_with_fewer_groups_than_its_limits_is_valid_on_both(strategy, limits):
    spec = KindChecker(UNKNOWN).accepted(serving(rolloutStrategy=rolling(**limits)))
    rendered = UNKNOWN.under(strategy).render(spec.text, {**spec.controls, "replicas": 1}, NO_INJECTION, None)
    for kind in (V1_0, V1_1):
        assert KindChecker(kind).checked({**rendered, "metadata": {"name": "chat"}}).problems == ()


@pytest.mark.parametrize("value", [serving(plugins=TWEAKS), serving(role("other"))], ids=["plugin", "role"])
def test_a_change_that_v1_1_forbids_waits_for_the_version_or_for_parallel(value):
    old, new = (KindChecker(UNKNOWN).accepted(side) for side in (serving(), value))
    (error,) = UNKNOWN.check_update(old.text, old.controls, new)
    assert error.code == "IMMUTABLE"
    assert all(remedy in error.message for remedy in ("`kthena:`", "strategy: Parallel"))
    for kind in (V1_0, UNKNOWN.under(Strategy.PARALLEL)):
        assert kind.check_update(old.text, old.controls, new) == ()
        assert "IMMUTABLE" not in warning_codes(kind.impact(old, new))


def test_diff_only_warns_because_the_service_may_know_the_version():
    impact = KindChecker(UNKNOWN).update(serving(), serving(plugins=TWEAKS))
    assert impact.verdict is Verdict.RESTART
    assert "IMMUTABLE" in warning_codes(impact)

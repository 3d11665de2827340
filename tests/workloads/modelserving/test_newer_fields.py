"""Eviction budgets, and a field that Kthena has added since v1.1, in a cluster whose CRD has it."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import with_at
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.revisions.record import NO_INJECTION
from tests.workloads.checker import KindChecker
from tests.workloads.modelserving.manifests import role, serving

BOOTSTRAP = "bootstrapAccelerateStrategy"
EVICTION = "spec.rolloutStrategy.evictionStrategy"
FIELDS = (f"spec.{BOOTSTRAP}",)
KIND = ModelServingKind(CONTROLLERS[Kthena.V1_1], known_fields=FIELDS)
CHECKER = KindChecker(KIND)
ROLES = (role("prefill"), role("decode"))
BOTH = {"roles": [{"name": "prefill"}, {"name": "decode"}]}


def evicting(**budget):
    return serving(*ROLES, rolloutStrategy={"evictionStrategy": budget})


def publish(revision, newest):
    """Return the spec of a revision under the controls of the newest one."""
    text, controls = CHECKER.accepted(revision).text, CHECKER.accepted(newest).controls
    return KIND.render(text, controls, NO_INJECTION, None)["spec"]


@pytest.mark.parametrize(
    "value",
    [
        evicting(protectionLevel="ServingGroup", maxUnavailable=1),
        evicting(protectionLevel="Role", roleMaxUnavailable={"decode": "25%"}),
        serving(*ROLES, **{BOOTSTRAP: BOTH}),
    ],
    ids=["groups", "roles", "bootstrap"],
)
def test_a_newer_field_is_published_without_a_restart(value):
    assert CHECKER.update(serving(*ROLES), value).verdict is Verdict.CONTROL_ONLY
    published = publish(serving(*ROLES), value)
    assert published.get(BOOTSTRAP) == value["spec"].get(BOOTSTRAP)
    assert published.get("rolloutStrategy") == value["spec"].get("rolloutStrategy")


def test_a_field_that_v1_1_lacks_must_be_declared():
    value = serving(*ROLES, **{BOOTSTRAP: BOTH})
    refused = KindChecker(ModelServingKind(CONTROLLERS[Kthena.V1_1])).refused(value)
    assert [code for _, code in refused] == ["UNKNOWN_FIELD"]


def test_two_eviction_budgets_are_refused():
    assert CHECKER.refused(evicting(minAvailable=1, maxUnavailable=1)) == [
        (f"{EVICTION}.minAvailable", "STRATEGY")
    ]


def test_stable_gets_the_bootstrap_strategy_only_as_far_as_it_fits():
    assert publish(serving(ROLES[1]), serving(*ROLES, **{BOOTSTRAP: BOTH}))[BOOTSTRAP] == {
        "roles": [{"name": "decode"}]
    }
    renamed = {**BOTH, "modelExpress": {"engineContainers": ["another-name"]}}
    assert BOOTSTRAP not in publish(serving(*ROLES), serving(*ROLES, **{BOOTSTRAP: renamed}))


def test_a_revision_that_was_recorded_with_the_bootstrap_strategy_stays_the_same():
    spec = CHECKER.accepted(serving(*ROLES))
    recorded = with_at(spec.text, ("spec", BOOTSTRAP), BOTH)
    assert KIND.canonical(recorded) == KIND.canonical(spec.text)
    assert BOOTSTRAP not in KIND.render(recorded, spec.controls, NO_INJECTION, None)["spec"]

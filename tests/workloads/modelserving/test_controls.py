"""A ModelServing's controls (fields that restart nothing, such as replicas and partition).

Covers their normalization and rendering, and the changes that are held back during a rollout.
"""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.injection import Injection
from tests.workloads.modelserving.manifests import BY_ROLE, accepted, role, rolling, serving

KIND: Kind = ModelServingKind(CONTROLLERS[Kthena.V1_1], version_assumed=False)
PLAIN = Injection({})


def controls(*roles: Object, **spec: Json) -> Object:
    return accepted(serving(*roles, **spec)).controls


def test_defaults_are_omitted_but_explicit_replicas_are_kept() -> None:
    written = controls(
        role(replicas=1, maxUnavailable=1),
        replicas=1,
        rolloutStrategy=rolling(maxUnavailable=1, maxSurge="0%", partition=0),
        recoveryPolicy="RoleRecreate",
        revisionHistoryLimit=10,
    )
    strategy = {"type": "ServingGroupRollingUpdate"}  # Kthena v0.4 does not default the type
    assert written == {"replicas": 1, "rolloutStrategy": strategy, "roles": {"decode": {"replicas": 1}}}
    assert controls(replicas=None) == {"roles": {"decode": {}}}


def test_tool_managed_metadata_is_not_a_control() -> None:
    annotations: Object = {
        "team": "a",
        "argocd.argoproj.io/tracking-id": "x",
        "argocd.argoproj.io/sync-options": "Prune=false",
        "kubectl.kubernetes.io/last-applied-configuration": "{}",
        "gitops-rollout.io/policy": "standard",
    }
    labels: Object = {"kustomize.toolkit.fluxcd.io/name": "x", "kustomize.toolkit.fluxcd.io/namespace": "y"}
    metadata: Object = {"name": "chat", "uid": "1", "annotations": annotations, "labels": labels}
    kept = accepted({**serving(), "metadata": metadata}).controls["metadata"]
    assert kept == {"annotations": {"team": "a", "argocd.argoproj.io/sync-options": "Prune=false"}}


def test_empty_gang_and_topology_policies_are_kept() -> None:
    template: Object = {
        "roles": [role()],
        "gangPolicy": {},
        "networkTopology": {"rolePolicy": {"mode": "hard"}},
    }
    assert controls(template=template)["template"] == {
        "gangPolicy": {},
        "networkTopology": {"rolePolicy": {}},
    }


PAIR = (role("prefill", replicas=2), role("decode", replicas=4, partition="50%"))


@pytest.mark.parametrize(
    ("written", "counts", "floors"),
    [
        (controls(rolloutStrategy=rolling(partition=3)), {WHOLE: 4}, {WHOLE: 3}),
        (controls(rolloutStrategy=rolling(partition=4)), {WHOLE: 4}, {WHOLE: 4}),
        (controls(rolloutStrategy=rolling(partition="26%")), {WHOLE: 4}, {WHOLE: 2}),
        (controls(replicas=None), {WHOLE: 1}, {WHOLE: 0}),
        (controls(*PAIR, rolloutStrategy=BY_ROLE), {"prefill": 2, "decode": 4}, {"prefill": 0, "decode": 2}),
    ],
)
def test_counts_and_floors_are_resolved_for_groups_or_roles(
    written: Object, counts: Thresholds, floors: Thresholds
) -> None:
    assert KIND.counts(written) == counts
    assert KIND.floors(written) == floors


def test_floors_keep_their_spelling_in_the_controls() -> None:
    assert controls(rolloutStrategy=rolling(partition="05%"))["floor"] == "5%"
    assert controls(*PAIR, rolloutStrategy=BY_ROLE)["floor"] == {"decode": "50%"}


def test_requested_partition_is_rendered_even_when_zero() -> None:
    spec = accepted(serving(rolloutStrategy=rolling(partition="50%", maxSurge=1)))
    rendered = KIND.render(spec.text, spec.controls, PLAIN, {WHOLE: 0})
    config = at(rendered, "spec", "rolloutStrategy", "rollingUpdateConfiguration")
    assert config == {"maxSurge": 1, "partition": 0}


def test_a_partition_by_role_is_written_on_the_roles() -> None:
    spec = accepted(serving(*PAIR, rolloutStrategy=BY_ROLE))
    rendered = KIND.render(spec.text, spec.controls, PLAIN, {"prefill": 1, "decode": 3})
    assert KIND.read_partition(rendered, spec.controls) == {"prefill": 1, "decode": 3}
    assert at(rendered, "spec", "rolloutStrategy") == BY_ROLE


def test_a_role_that_only_history_has_is_rendered_without_controls() -> None:
    old = accepted(serving(role("prefill", replicas=3), role("decode")))
    new = accepted(serving(role("decode", replicas=2)))
    rendered = KIND.render(old.text, new.controls, PLAIN, None)
    assert at(rendered, "spec", "template", "roles") == [role("prefill"), {**role("decode"), "replicas": 2}]


def test_labels_of_one_role_stay_in_that_role() -> None:
    spec = accepted(serving(role("prefill"), role("decode")))
    rendered = KIND.render(spec.text, spec.controls, Injection({"decode": {"revision": "r1"}}), None)
    prefill, decode = at(rendered, "spec", "template", "roles"), {"labels": {"revision": "r1"}}
    assert isinstance(prefill, list)
    assert prefill[0] == role("prefill")
    assert at(prefill[1], "entryTemplate", "metadata") == decode


@pytest.mark.parametrize(
    ("old", "new", "held"),
    [
        (
            controls(rolloutStrategy=rolling(partition=3)),
            controls(role(partition=1), rolloutStrategy=BY_ROLE),
            controls(rolloutStrategy=rolling(partition=3)),
        ),
        (
            controls(rolloutStrategy=rolling(maxUnavailable=2)),
            controls(replicas=8, rolloutStrategy=rolling(maxUnavailable=3, partition=1)),
            controls(replicas=8, rolloutStrategy=rolling(maxUnavailable=2, partition=1)),
        ),
        (
            controls(rolloutStrategy=rolling(maxUnavailable=3)),
            controls(rolloutStrategy=rolling(maxUnavailable="25%")),
            controls(rolloutStrategy=rolling(maxUnavailable="25%")),
        ),
        (
            controls(),
            controls(rolloutStrategy=rolling(maxUnavailable=2)),
            controls(rolloutStrategy=rolling()),
        ),
        (controls(), controls(recoveryPolicy="ServingGroupRecreate"), controls()),
        (controls(recoveryPolicy="None"), controls(), controls(recoveryPolicy="None")),
        (
            controls(role(replicas=4), rolloutStrategy=BY_ROLE),
            controls(role(replicas=6, maxUnavailable="50%"), rolloutStrategy=BY_ROLE),
            controls(role(replicas=6), rolloutStrategy=BY_ROLE),
        ),
        (
            controls(role(replicas=4, maxUnavailable=2), rolloutStrategy=BY_ROLE),
            controls(role(replicas=6), replicas=5),
            controls(role(replicas=6, maxUnavailable=2), rolloutStrategy=BY_ROLE),
        ),
    ],
)
def test_changes_that_loosen_protection_are_held_back(old: Object, new: Object, held: Object) -> None:
    assert KIND.hold_loosening(old, new) == held


@pytest.mark.parametrize(
    ("old", "new", "held"), [("25%", "75%", "25%"), (2, "50%", 2), ("75%", "25%", "25%")]
)
def test_a_looser_limit_is_held_back_when_an_autoscaler_owns_the_replicas(old, new, held):
    def autoscaled(limit):
        written = controls(rolloutStrategy=rolling(maxUnavailable=limit))
        return {name: value for name, value in written.items() if name != "replicas"}

    assert KIND.hold_loosening(autoscaled(old), autoscaled(new)) == autoscaled(held)


def test_controls_of_a_removed_role_can_be_retained() -> None:
    old = controls(*PAIR, rolloutStrategy=BY_ROLE)
    new = controls(role("prefill"), rolloutStrategy=BY_ROLE)
    kept = KIND.retain(old, new, {"decode", "prefill"})
    assert KIND.floors(kept) == {"prefill": 0, "decode": 2}
    assert KIND.retain(old, new, {"prefill"}) == new

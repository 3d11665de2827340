"""A Deployment that KEDA has scaled to zero gets a new revision."""

import pytest

from tests.reconcile.support import clients
from tests.reconcile.support.deployments import dump, list_pods
from tests.reconcile.support.single_replica import open_owner
from tests.takeover.team import manifest

SCALERS = {
    "ScaledObject": ("keda.sh/v1alpha1", {"minReplicaCount": 0, "maxReplicaCount": 1}),
    "HTTPScaledObject": ("http.keda.sh/v1alpha1", {"replicas": {"min": 0, "max": 1}}),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tag", "woken", "kind"),
    [
        pytest.param("new", "new", "ScaledObject", id="new-new"),
        pytest.param("garbage", "old", "ScaledObject", id="garbage-old"),
        pytest.param("locked", "old", "ScaledObject", id="untested-old"),
        pytest.param("new", "new", "HTTPScaledObject", id="http"),
    ],
)
def test_autoscaler_wakes_the_last_revision_that_was_approved_and_sound(
    tmp_path, monkeypatch, tag, woken, kind
):
    counts = {"chat": 0}

    def list_scaled_pods(value):
        value["spec"].setdefault("replicas", counts.get(value["metadata"]["name"], 1))
        return list_pods(value)

    def target():
        return owner.cluster().listed("", kind, "", {})[0]["spec"]["scaleTargetRef"]["name"]

    monkeypatch.setattr(clients, "list_pods", list_scaled_pods)
    version, limits = SCALERS[kind]
    scaler = {"scaleTargetRef": {"name": "chat"}, **limits}
    with open_owner(tmp_path, monkeypatch) as owner:
        owner.commit({"specs/keda.yaml": dump(manifest(version, kind, "chat", scaler))})
        owner.adopt(None, replicasFrom="Cluster", steps=["100%"])
        owner.write(tag, None)
        owner.run_until(owner.gates)
        assert (owner.started, target()) == ([], "chat")

        owner.run_until(lambda: owner.started)
        owner.turn(seconds=600)
        owner.wait(4)
        if woken == "old":  # the probe has no verdict, so a person has to decide
            owner.run_until(owner.gates, merging=False)
            assert "not fully tested" in owner.gate_text()
            assert tag not in owner.answered
        else:
            owner.run_until(lambda: len(owner.cluster().deployments) == 1)
        assert (owner.started, owner.merges) == ([tag], 1)

        counts[target()] = 1
        owner.applied = (None, None)  # the cluster changes without a commit
        owner.run_until(lambda: owner.served == woken, merging=False)

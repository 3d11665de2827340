"""Versioned ConfigMaps of a workload whose route selects pods by their labels."""

import pytest

from gitops_rollout.api.documents.emit import emit
from tests.config_maps.support import chat, config_map, reading, rollback
from tests.workloads.modelserving.manifests import role, serving

pytestmark = pytest.mark.slow

ROLLOUT = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ms/chat
  steps: [{replicas: 50%, traffic: {weight: 50}}, 100%]
  gateway:
    parentRefs: [{name: gateway}]
    component: decode
    backend: Service
    targetPort: 8000
  adopt: {revisionLabel: {key: modelserving.volcano.sh/revision, value: 6d8f9b7c5}}
"""
GROUPS = serving(role("decode", reading()), replicas=2) | {
    "metadata": {"name": "chat", "namespace": "serving"}
}


@pytest.mark.parametrize("workload", [emit(GROUPS), chat()], ids=["groups", "roles"])
def test_rollback_to_an_adopted_revision_routes_to_its_new_pods(world, workload):
    """The copy's name changes Kthena's hash of the template, so `adopt.revisionLabel` no longer fits."""
    world.push(chat=workload, engine=config_map("one"), rollout=ROLLOUT)
    world.settle()
    world.finish()
    first, before = world.state()["stable"], world.roles()
    world.push(engine=config_map("two"))
    world.finish()
    world.poll(rollback(first))
    world.finish()

    assert (world.state()["stable"], world.reads()) == (first, {"copy one"})
    (pool,) = world.state()["routed"]["pools"]
    after = world.roles()
    labels = after["decode"].get("metadata", {}).get("labels", {})
    assert labels
    assert labels.items() <= pool["selector"].items()
    assert "modelserving.volcano.sh/revision" not in pool["selector"]
    assert after.get("prefill") == before.get("prefill")

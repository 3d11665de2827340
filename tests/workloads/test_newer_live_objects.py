"""Test that objects in the cluster stay readable if its CRD and webhook allow more than our copies."""

import pytest
import yaml

from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving

GRAPH = (ROOT / "examples/06-graph-by-requests/specs/assist.yaml").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("kind", "manifest"),
    [
        (MODEL_SERVING, serving(extra="  fancy: fast\n")),
        (MODEL_SERVING, serving(extra="  recoveryPolicy: PodRecreate\n")),
        (MODEL_SERVING, serving().replace("name: decode", "name: 1decode")),
        (DYNAMO_GRAPH, GRAPH.replace("type: decode", "type: decode\n    fancy: fast")),
        (DYNAMO_GRAPH, GRAPH.replace("type: decode", "type: decode\n    frontendSidecar: injected")),
    ],
    ids=["field", "enum", "webhook", "graph-field", "graph-webhook"],
)
def test_live_object_is_read_although_the_source_would_be_refused(kind, manifest):
    live = yaml.safe_load(manifest)
    assert kind.check(live, "").spec is None
    assert kind.observed.read(live).key.name == live["metadata"]["name"]


def test_snapshot_takes_a_new_field_of_a_role_from_the_current_spec():
    current = MODEL_SERVING.observed.read(yaml.safe_load(serving())).text
    (role,) = current["spec"]["template"]["roles"]
    snapshot = {"data": [dict(role)]}
    role["fancy"] = "fast"
    assert MODEL_SERVING.restore_text(snapshot, current) == current

"""Under `proof: Manual`, a user merges the gate `replicas` and forgets its command."""

import json
import re

import pytest
import yaml

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.autoscaling.scenario import COUNTED_WORKLOAD, WORKLOAD
from tests.cluster.support.applying import create_applying_pipeline
from tests.cluster.support.stage import Stage

pytestmark = [pytest.mark.real, pytest.mark.slow]
POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec: {workload: ModelServing/chat, proof: Manual, replicasFrom: %s}
"""


def leave_count_to_cluster(server, folder, *, applies, cluster):
    pipeline = create_applying_pipeline(server, folder)
    settings = yaml.safe_load(pipeline.settings().read_text())
    (fields,) = settings["pipelines"]
    fields["apply"] = applies
    fields["cluster"]["observe"] = cluster == "observed"
    if cluster == "none":
        del fields["cluster"]
    stage = Stage(pipeline.team, server, pipeline.namespace, settings)
    sync = (lambda: None) if applies else stage.sync
    for workload, owner in ((COUNTED_WORKLOAD, "Source"), (WORKLOAD, "Cluster")):
        pipeline.commit({"chat.yaml": workload, "policy.yaml": POLICY % owner})
        stage.once()
        sync()
    return stage, sync


def merge_any_gate(stage, sync):
    if stage.gates():
        stage.merge()
    stage.once()
    sync()
    return stage.live("ModelServing", "chat")["spec"]["replicas"]


def test_gate_waits_for_the_command_if_the_cluster_is_observed(server, tmp_path):
    stage, sync = leave_count_to_cluster(server, tmp_path, applies=False, cluster="observed")
    assert merge_any_gate(stage, sync) == 3
    (manifest,) = re.findall("echo '(.*?)'", status_of(stage.stands()).message)

    assert server.apply(json.loads(manifest), "modelservings", manager="handover").status == 200
    stage.once()

    assert (merge_any_gate(stage, sync), stage.merged) == (3, ["replicas"])


def test_service_that_applies_keeps_the_count_itself(server, tmp_path):
    stage, sync = leave_count_to_cluster(server, tmp_path, applies=True, cluster="unobserved")
    assert (merge_any_gate(stage, sync), stage.merged) == (3, ["replicas"])
    assert merge_any_gate(stage, sync) == 3


@pytest.mark.xfail(strict=True, reason="without a cluster, nothing shows whether the command was run")
def test_count_survives_without_a_cluster(server, tmp_path):
    assert merge_any_gate(*leave_count_to_cluster(server, tmp_path, applies=False, cluster="none")) == 3

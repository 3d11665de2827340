"""Deployments on a real API server: its defaults are no change, and opting in or out touches no pod."""

import pytest
import yaml

from gitops_rollout.api.impact import Verdict
from gitops_rollout.workloads.deployment.kind import DEPLOYMENT
from gitops_rollout.workloads.rendering.injection import Injection
from tests.cluster.support.service_route import new_stage
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import rollout, service
from tests.shared import shared

PROBE = {"httpGet": {"port": 8000}}
VOLUMES = [
    {"name": "bare"},
    {"name": "config", "configMap": {"name": "engine"}},
    {"name": "host", "hostPath": {"path": "/models"}},
    {"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}},
    {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": {
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}}},
]  # fmt: skip
ENV = [
    {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
    {"name": "CPUS", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu"}}},
]


def assert_stored_as_written(server, value):
    value = value | {"metadata": value["metadata"] | {"namespace": "default"}}
    written = DEPLOYMENT.check(value, "default")
    assert written.spec is not None, written.problems
    text, controls = written.spec.text, written.spec.controls
    successor = DEPLOYMENT.render(
        text, controls, Injection({"*": {"gitops-rollout.io/revision": "r1"}}), None
    )
    successor = DEPLOYMENT.parallel.with_name(successor, "chat-r0123456789")
    successor["metadata"] = {**successor.get("metadata", {}), **value["metadata"]}

    for manifest in (value, successor):
        stored = server.apply(manifest, "deployments", dry=True)
        assert stored.status == 201, stored.message
        impact = DEPLOYMENT.impact(written.spec, DEPLOYMENT.observed.read(stored.body))
        assert (impact.verdict, impact.changes) == (Verdict.NO_CHANGE, ())


@pytest.mark.parametrize(
    "image", ["engine", "engine:latest", "host:5000/engine", "engine:1", "engine@sha256:" + "0" * 64]
)
def test_the_defaults_of_the_api_server_are_no_change(server, image):
    value = deployment(image, env=ENV, readinessProbe=PROBE, livenessProbe={"grpc": {"port": 9000}})
    value["spec"]["template"]["spec"] |= {"volumes": VOLUMES, "serviceAccountName": "engine"}

    assert_stored_as_written(server, value)


def test_real_manifests_are_accepted_and_stored_as_written(server):
    files = sorted(shared("data", "servers").glob("*/*.yaml"))
    values = (value for file in files for value in yaml.load_all(file.read_text(), yaml.CSafeLoader))
    deployments = [value for value in values if value and value["kind"] == "Deployment"]

    assert len(deployments) > 20
    for value in deployments:
        assert_stored_as_written(server, value)


def test_opting_in_and_out_keeps_the_object_and_its_template(server, tmp_path):
    stage = new_stage(server, tmp_path, "Deployment", apply=True)
    stage.players = []

    def settle(files):
        stage.team.commit(
            {name: text and text.replace("serving", stage.namespace) for name, text in files.items()}
        )
        for _ in range(4):
            report = stage.once()
        assert not (report.apply_result and report.apply_result.problems)
        path = f"/apis/apps/v1/namespaces/{stage.namespace}/deployments/chat"
        live = server.ask("GET", path).body
        is_workload = "gitops-rollout.io/seq" in live["metadata"]["annotations"]
        return live["metadata"]["uid"], live["spec"], is_workload

    uid, spec, _ = settle({"chat.yaml": dump(deployment()), "service.yaml": service({"app": "chat"})})

    for _ in range(2):
        assert settle({"rollout.yaml": rollout("Deployment", "Service/chat")}) == (uid, spec, True)
        assert settle({"rollout.yaml": None}) == (uid, spec, False)
        records = f"/apis/apps/v1/namespaces/{stage.namespace}/controllerrevisions"
        assert not server.ask("GET", records).body["items"]

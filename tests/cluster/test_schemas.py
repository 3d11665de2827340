"""Test the cluster's CRD as the schema, and the server-side dry run, on a real API server."""

import shutil
from contextlib import contextmanager

import pytest
import yaml

from gitops_rollout.cluster.client.reader import KubernetesDryRun
from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.cluster.support.installation import OURS
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.servers.api_server import wait_until

CRD = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/modelservings.workload.serving.volcano.sh"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
JSON_PATCH = "application/json-patch+json"


def try_apply(server, namespace, image, *, dry=True, extra=""):
    value = yaml.safe_load(serving("probe", image, extra=extra))
    value["metadata"]["namespace"] = namespace
    return server.apply(value, "modelservings", dry=dry).status


@contextmanager
def crd_with_fancy(stage):
    path = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/fancy"
    added = [{"op": "add", "path": path, "value": {"type": "string"}}]
    assert stage.server.ask("PATCH", CRD, added, JSON_PATCH).status == 200
    try:
        wait_until(lambda: try_apply(stage.server, stage.namespace, "a", extra="  fancy: fast\n") == 201)
        yield
    finally:
        assert stage.server.ask("PATCH", CRD, [{"op": "remove", "path": path}], JSON_PATCH).status == 200


@contextmanager
def installed(server, *objects):
    """Create admission policies and their bindings for a while."""
    plurals = ("validatingadmissionpolicies", "validatingadmissionpolicybindings")
    for plural, value in zip(plurals, objects, strict=True):
        assert server.ask("POST", f"{ADMISSION}/{plural}", value).status == 201
    try:
        yield
    finally:
        for plural, value in zip(plurals, objects, strict=True):
            server.ask("DELETE", f"{ADMISSION}/{plural}/{value['metadata']['name']}")


@contextmanager
def refusing(stage, condition):
    """Make the API server refuse the namespace's ModelServings that meet a CEL condition."""
    rule = {
        "apiGroups": ["workload.serving.volcano.sh"],
        "apiVersions": ["*"],
        "operations": ["CREATE", "UPDATE"],
        "resources": ["modelservings"],
    }
    refused = f"request.namespace == '{stage.namespace}' && (object.metadata.name == 'probe' || {condition})"
    validation = {"expression": f"!({refused})", "message": "not in this cluster"}
    name = {"metadata": {"name": stage.namespace}}
    policy = {**name, "spec": {"matchConstraints": {"resourceRules": [rule]}, "validations": [validation]}}
    binding = {**name, "spec": {"policyName": stage.namespace, "validationActions": ["Deny"]}}
    with installed(stage.server, policy, binding):
        wait_until(lambda: try_apply(stage.server, stage.namespace, "a") == 422)
        yield
    wait_until(lambda: try_apply(stage.server, stage.namespace, "a") == 201)


CONTAINER = "object.spec.template.roles[0].entryTemplate.spec.containers[0]"
NEW_IMAGE = f"{CONTAINER}.image.endsWith('0.11.0')"


@pytest.fixture
def dry_runs(monkeypatch):
    """Collect the manifests that are sent in dry runs."""
    sent, send = [], KubernetesDryRun.find_refusal

    def record(self, manifest, previous):
        sent.append(manifest)
        return send(self, manifest, previous)

    monkeypatch.setattr(KubernetesDryRun, "find_refusal", record)
    return sent


def codes(problems):
    return [problem.code for problem in problems]


def doctor(stage, name):
    checks = stage.typed("doctor", "-o", "json").json["checks"]
    return next((check["fine"], check["what"]) for check in checks if check["check"] == name)


def test_validation_follows_the_clusters_crd_and_survives_an_outage(groups):
    groups.until("Stable")
    groups.change("\nspec:\n", "\nspec:\n  fancy: fast\n")
    assert [groups.once().refused, groups.once().refused] == [True, True]
    with crd_with_fancy(groups):
        groups.until("WaitingForGate", merges=0)
        assert doctor(groups, "schema: ModelServing") == ("yes", "the cluster's CRD")
        groups.merge()
        groups.until("WaitingForGate", merges=0)

        groups.as_shipped()
        assert not groups.once().refused
        assert "as it was last read" in doctor(groups, "schema: ModelServing")[1]
        groups.unplug()
        assert not groups.once().refused
        shutil.rmtree(groups.settings["cache"])
        assert not groups.once().refused
        assert status_of(groups.run_command("abort")).reason == "RollingBack"


def test_spec_with_a_field_of_a_newer_crd_rolls_out_to_the_end(groups):
    groups.change("\nspec:\n", "\nspec:\n  fancy: fast\n")
    with crd_with_fancy(groups):
        groups.until("Stable")
        groups.change("0.10.1", "0.11.0")
        groups.until("WaitingForGate", merges=0)
        groups.until("Stable")
    assert groups.images() == {"registry.example.com/vllm:0.11.0": 4}


def test_typo_is_refused_while_the_cluster_is_unreachable(groups):
    groups.until("Stable")
    groups.unplug()
    shutil.rmtree(groups.settings["cache"])
    groups.change("\nspec:\n", "\nspec:\n  fancy: fast\n")
    assert codes(groups.once().problems) == ["UNKNOWN_FIELD"]


def test_crd_change_alone_writes_nothing(groups):
    groups.until("Stable")
    groups.change("0.10.1", "0.11.0")
    groups.until("WaitingForGate", merges=0)
    before = gitrepo.git(groups.team.output, "show-ref")
    with crd_with_fancy(groups):
        groups.once()
    groups.once()
    assert gitrepo.git(groups.team.output, "show-ref") == before


def test_refused_gate_stays_closed_until_the_server_accepts_it(groups, dry_runs):
    groups.pace = 1
    groups.until("Stable")
    with refusing(groups, NEW_IMAGE):
        groups.change("0.10.1", "0.11.0")
        report = groups.until("Closed")
        assert (codes(report.problems), groups.gates()) == (["DRY_RUN_REFUSED"], [])
        assert all(groups.once().refused for _ in range(3))
        assert len(dry_runs) == 1
        ran = groups.typed("status")
        assert "not in this cluster" in ran.out + ran.err
    groups.pace = 15
    groups.until("WaitingForGate", merges=0)
    sent = len(dry_runs)
    groups.pace = 7200
    assert (groups.once().refused, len(groups.gates()), len(dry_runs)) == (False, 1, sent)


def test_refusal_holds_an_automatic_step_but_not_the_abort(groups, dry_runs):
    groups.change("\nspec:\n", "\nspec:\n  proof: Cluster\n  gate: Automatic\n", "policy.yaml")
    groups.until("Stable")
    rolling = "object.spec.rolloutStrategy.rollingUpdateConfiguration"
    with refusing(groups, f"{NEW_IMAGE} && {rolling}.partition < 3"):
        groups.change("0.10.1", "0.11.0")
        assert codes(groups.until("Closed").problems) == ["DRY_RUN_REFUSED"]
        assert sorted(groups.images().values()) == [1, 3]
        dry_runs.clear()
        groups.run_command("abort")
        groups.until("Aborted")
    assert (list(groups.images().values()), dry_runs) == ([4], [])


def test_open_gate_is_kept_and_rollback_is_not_checked(groups, dry_runs):
    groups.until("Stable")
    groups.change("0.10.1", "0.11.0")
    groups.until("WaitingForGate", merges=0)
    gates = groups.gates()
    with refusing(groups, NEW_IMAGE):
        shutil.rmtree(groups.settings["cache"])
        assert (codes(groups.turn().problems), groups.gates()) == (["DRY_RUN_REFUSED"], gates)
    groups.until("Stable", merges=None)
    dry_runs.clear()
    groups.run_command("rollback")
    groups.until("WaitingForGate", merges=0)
    assert dry_runs == []


@pytest.mark.parametrize("applied", ["on the server", "on the client"])
def test_dry_run_drops_the_fields_that_the_real_apply_drops(groups, applied):
    groups.change("\nspec:\n", "\nspec:\n  fancy: fast\n")
    with crd_with_fancy(groups):
        groups.until("Stable")
        if applied == "on the client":
            path = (
                f"/apis/workload.serving.volcano.sh/v1alpha1/namespaces/{groups.namespace}/modelservings/chat"
            )
            patch = [{"op": "replace", "path": "/metadata/managedFields", "value": [{}]}]
            assert groups.server.ask("PATCH", path, patch, JSON_PATCH).status == 200
        with refusing(groups, f"{NEW_IMAGE} && has(dyn(object.spec).fancy)"):
            groups.change("  fancy: fast\n", "")
            groups.change("0.10.1", "0.11.0")
            report = groups.until("WaitingForGate", merges=0)
    assert (report.problems, report.notes) == ((), ())


def test_dry_run_keeps_the_label_that_the_sync_tool_adds(groups):
    groups.until("Stable")
    manifest = groups.live("ModelServing", "chat")
    del manifest["metadata"]["managedFields"], manifest["metadata"]["resourceVersion"]
    manifest["metadata"].setdefault("labels", {})["synced"] = "yes"
    assert groups.server.apply(manifest, "modelservings").status == 200
    with refusing(groups, "!has(object.metadata.labels.synced)"):
        groups.change("0.10.1", "0.11.0")
        report = groups.until("WaitingForGate", merges=0)
    assert (report.problems, report.notes) == ((), ())


def test_gate_opens_with_a_warning_without_the_permission_or_the_server(groups):
    groups.change("\nspec:\n", "\nspec:\n  proof: Manual\n", "policy.yaml")
    groups.until("Stable")
    groups.as_shipped("gitops-rollout-observe")
    groups.change("0.10.1", "0.11.0")
    (note,) = groups.until("WaitingForGate", merges=0).notes
    assert (note.code, "cannot patch" in note.message) == ("DRY_RUN_SKIPPED", True)
    assert doctor(groups, "rights: dry run")[0] == "unknown"

    groups.as_shipped("gitops-rollout-dry-run")
    groups.merge()
    assert groups.until("WaitingForGate", merges=0).notes == ()

    groups.unplug()
    groups.merge()
    assert codes(groups.until("WaitingForGate", merges=0).notes) == ["DRY_RUN_SKIPPED"]
    groups.settings["pipelines"][0]["cluster"]["dryRun"] = False
    assert groups.turn().notes == ()


def test_shipped_component_permits_dry_runs_and_no_writes(groups):
    server, rbac = groups.server, "/apis/rbac.authorization.k8s.io/v1"
    policy, binding, role_binding = yaml.safe_load_all(
        (ROOT / "deploy/components/dry-run/rights.yaml").read_text()
    )
    role = yaml.safe_load((ROOT / "manifests/rbac/dry-run/roles.yaml").read_text())
    assert server.ask("POST", f"{rbac}/clusterroles", role).status == 201
    assert server.ask("POST", f"{rbac}/clusterrolebindings", role_binding).status == 201
    service = server.passing_for(f"system:serviceaccount:{OURS}:{OURS}")
    try:
        wait_until(lambda: try_apply(service, groups.namespace, "a") == 201)
        with installed(server, policy, binding):
            wait_until(lambda: try_apply(service, groups.namespace, "a", dry=False) == 403)
            assert try_apply(service, groups.namespace, "b") in (200, 201)
        wait_until(lambda: try_apply(service, groups.namespace, "a", dry=False) != 403)
    finally:
        server.ask("DELETE", f"{rbac}/clusterrolebindings/{role['metadata']['name']}")

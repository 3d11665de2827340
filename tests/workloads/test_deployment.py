"""The revisions, names and diffs of a Deployment."""

import re

import pytest

from gitops_rollout import sdk
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import with_at
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.sync_tools.edits import release
from gitops_rollout.workloads.deployment import check, manifest
from gitops_rollout.workloads.deployment.kind import DEPLOYMENT
from gitops_rollout.workloads.observation.owner_label import OWNER_LABEL, with_derived_labels
from tests.cli.shell import run
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import rollout

POD = ("spec", "template", "spec")
CONTAINER = (*POD, "containers", 0)


def spec_of(value):
    return DEPLOYMENT.check(value, "default").spec


@pytest.mark.parametrize(
    ("path", "value", "verdict"),
    [
        ((*CONTAINER, "imagePullPolicy"), "IfNotPresent", Verdict.NO_CHANGE),
        ((*CONTAINER, "resources", "limits", "nvidia.com/gpu"), "1000m", Verdict.NO_CHANGE),
        ((*POD, "securityContext"), {"runAsUser": None, "sysctls": []}, Verdict.NO_CHANGE),
        ((*POD, "securityContext"), {"runAsUser": 0}, Verdict.RESTART),
        ((*POD, "fieldOfNextYear"), True, Verdict.RESTART),
        ((*CONTAINER, "resourcesPolicy"), "New", Verdict.RESTART),
        (("spec", "strategy"), {"type": "RollingUpdate"}, Verdict.NO_CHANGE),
        (("spec", "strategy"), {"type": "Recreate"}, Verdict.CONTROL_ONLY),
        (("metadata", "annotations"), {"team": "chat"}, Verdict.CONTROL_ONLY),
        (("spec", "replicas"), 3, Verdict.SCALE_ONLY),
        ((*CONTAINER, "imagePullPolicy"), "Always", Verdict.RESTART),
        ((*POD, "terminationGracePeriodSeconds"), 0, Verdict.RESTART),
        (("spec", "template", "metadata", "annotations"), {"checksum": "1"}, Verdict.RESTART),
        (("spec", "selector", "matchExpressions"), [{"key": "app", "operator": "Exists"}], Verdict.RESTART),
    ],
)
def test_only_a_change_in_meaning_is_a_revision(path, value, verdict):
    old, new = spec_of(deployment()), spec_of(with_at(deployment(), path, value))

    assert DEPLOYMENT.impact(old, new).verdict is verdict
    is_same = DEPLOYMENT.canonical(old.text) == DEPLOYMENT.canonical(new.text)
    assert is_same == (verdict is not Verdict.RESTART)


@pytest.mark.parametrize(
    ("path", "value", "code"),
    [
        (("spec", "selector"), None, "REQUIRED"),
        (("spec", "suspended"), True, "UNKNOWN_FIELD"),
        (("spec", "pasued"), True, "UNKNOWN_FIELD"),
        ((*CONTAINER, "readynessProbe"), {}, "UNKNOWN_FIELD"),
        (("spec", "minReadySeconds"), 600, "RANGE"),
        (("spec", "strategy", "rollingUpdate"), {"maxSurge": 0, "maxUnavailable": "0%"}, "RANGE"),
        (("spec", "strategy", "rollingUpdate"), {"maxSurge": "1"}, "FORMAT"),
        (("spec", "selector", "matchLabels", "app"), "other", "SELECTOR_MISMATCH"),
        (("spec", "replicas"), "two", "TYPE"),
        (("spec", "replicas"), -1, "RANGE"),
        ((*POD, "restartPolicy"), "Never", "ENUM"),
        ((*POD, "containers"), [], "REQUIRED"),
        (("spec",), "text", "TYPE"),
    ],
)
def test_an_object_that_the_api_server_refuses_is_refused(path, value, code):
    problems = DEPLOYMENT.check(with_at(deployment(), path, value), "default").problems

    assert code in [problem.code for problem in problems]


@pytest.mark.parametrize("length", [4, 46, 47, 52, 57, 58, 63])
def test_metrics_tell_the_revisions_apart_by_pod_names_that_are_cut(length):
    name = "c" * length
    successor = DEPLOYMENT.parallel.name(WorkloadKey("serving", "Deployment", name), "digest", ())
    pods = {each: f"{each}-5d8f7b9c64-"[:58] + "x2k4z" for each in (name, successor)}

    assert re.fullmatch("c+-r[0-9a-f]{10}", successor)
    for each in pods:
        ((_, exporter),) = DEPLOYMENT.exporters(spec_of(deployment()).text, each)
        assert [owner for owner, pod in pods.items() if re.fullmatch(exporter.pod_pattern, pod)] == [each]


def test_a_pod_belongs_to_its_owner_whatever_its_labels_say():
    labels = {"pod-template-hash": "5d8f", OWNER_LABEL: "copied"}
    pod = {
        "metadata": {"labels": labels, "ownerReferences": [{"kind": "ReplicaSet", "name": "chat-8b-5d8f"}]}
    }

    assert with_derived_labels(pod)["metadata"]["labels"][OWNER_LABEL] == "chat-8b"


@pytest.mark.parametrize(
    ("image", "verdict"), [("engine:1", Verdict.CONTROL_ONLY), ("engine:2", Verdict.RESTART)]
)
def test_a_diff_shows_opting_in_or_out_as_neither_new_nor_deleted(tmp_path, image, verdict):
    plain, named = tmp_path / "plain.yaml", tmp_path / "named.yaml"
    plain.write_text(dump(deployment()))
    named.write_text(f"{dump(deployment(image))}---\n{rollout('Deployment', None)}")

    for old, new in ((plain, named), (named, plain)):
        (impact,) = sdk.diff(sdk.load_specs(old), sdk.load_specs(new)).values()
        assert (impact.verdict, impact.warnings[0].code) == (verdict, "OPT_IN_CHANGED")


@pytest.mark.parametrize("empty", [{"medium": ""}, {"sizeLimit": None}])
def test_empty_value_in_a_volume_is_no_revision(empty):
    plain, written = (
        with_at(deployment(), (*POD, "volumes"), [{"name": "cache", "emptyDir": each}])
        for each in ({}, empty)
    )
    assert DEPLOYMENT.canonical(spec_of(plain).text) == DEPLOYMENT.canonical(spec_of(written).text)


def test_marks_of_a_restart_are_not_adopted():
    live = deployment(env=[{"name": "STAKATER_HUB_SECRET", "value": "1"}])
    marks = {"kubectl.kubernetes.io/restartedAt": "1", "reloader.stakater.com/last-reloaded-from": "1"}
    live["spec"]["template"]["metadata"]["annotations"] = marks
    assert DEPLOYMENT.observed.read(live).text == spec_of(deployment()).text


def test_hand_over_keeps_a_restart_from_being_undone_by_flux():
    fields = {
        "f:spec": {
            "f:template": {"f:metadata": {"f:annotations": {"f:kubectl.kubernetes.io/restartedAt": {}}}}
        }
    }
    live = with_at(
        deployment(), ("metadata", "managedFields"), [{"manager": "kubectl-rollout", "fieldsV1": fields}]
    )
    live["metadata"] |= release([], live)["metadata"]
    ours = live["metadata"]["managedFields"][-1]
    assert (ours["manager"], ours["fieldsV1"]["f:spec"]) == ("gitops-rollout-adopt", fields["f:spec"])
    assert release([], live) == {}


@pytest.mark.parametrize(
    ("field", "is_refused"),
    [
        *((name, True) for name in ("nodeselector", "toleration", "tolerrations", "affinety", "volumse")),
        *((name, False) for name in ("nodeSelection", "schedulingGang", "schedulerMode")),
    ],
)
def test_only_one_slip_makes_a_misspelling(tmp_path, field, is_refused):
    written = dump(with_at(deployment(), (*POD, field), "new"))
    (tmp_path / "chat.yaml").write_text(f"{written}---\n{rollout('Deployment', None)}")

    assert ("unknown field; write" in run("validate", tmp_path, "-o", "json").out) == is_refused


def test_no_known_field_would_be_a_misspelling_if_it_were_new():
    for fields in manifest.type_table().values():
        assert not [name for name in fields if check._find_intended(name, fields.keys() - {name})]


def with_gang(**gang):
    value = with_at(deployment(), ("spec", "strategy"), {"type": "Recreate"})
    return with_at(value, ("spec", "scheduling"), {"schedulingPolicy": {"gang": gang}})


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ((*POD, "volumes"), [{"name": "scratch", "emptyDir": {"mode": 0o700}}]),
        ((*POD, "volumes"), [{"name": "keys", "secret": {"secretName": "keys", "defaultUser": 0}}]),
        ((*POD, "evictionResponders"), [{"name": "example.com/drain", "priority": 1000}]),
        ((*POD, "podNetwork"), "Default"),
        ((*CONTAINER, "livenessProbe"), {"grpc": {"port": 9000, "mode": "TLS"}}),
        ((*CONTAINER, "hostCgroupNamespace"), False),
        ((*CONTAINER, "securityContext"), {"cgroupOptions": {"mountMode": "Writable"}}),
        (("spec", "scheduling"), {"schedulingPolicy": {"basic": {}}, "disruptionMode": {"single": {}}}),
    ],
)
def test_fields_of_kubernetes_1_37_and_1_38_are_known_and_make_a_revision(path, value):
    spec = spec_of(with_at(deployment(), path, value))
    assert spec.warnings == spec_of(deployment()).warnings
    assert DEPLOYMENT.impact(spec_of(deployment()), spec).verdict is Verdict.RESTART


@pytest.mark.parametrize(("old", "paths"), [(deployment(), ["spec.scheduling"]), (with_gang(minCount=1), [])])
def test_only_the_size_of_a_gang_changes_in_place(old, paths):
    before, after = spec_of(old), spec_of(with_gang(minCount=2))
    problems = DEPLOYMENT.under(Strategy.RECREATE).check_update(before.text, before.controls, after)
    assert [problem.path for problem in problems] == paths


@pytest.mark.parametrize(("gang", "is_refused"), [({"minCount": 2}, True), ({}, False)])
def test_a_gang_of_a_fixed_size_cannot_be_scaled_in_steps(tmp_path, gang, is_refused):
    (tmp_path / "chat.yaml").write_text(f"{dump(with_gang(**gang))}---\n{rollout('Deployment', None)}")

    assert ("gang's minCount" in run("validate", tmp_path, "-o", "json").out) == is_refused

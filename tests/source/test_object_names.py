"""The name of a pass-through object is judged by its kind's rule, and survives the way to the cluster."""

import subprocess

import pytest
import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.deletion_confirmations import entry_names, match_confirmations
from tests.cluster.conftest import stage_example
from tests.programs import program
from tests.reconcile.support.world import World, codes
from tests.workloads.routes.kthena.source import read_source

RBAC = "rbac.authorization.k8s.io/v1"
ROLES = ["reader", "Reader", "reader?all", "reader#2", "Team A: (dev|ops)", "jo_e+1@example.com", "läser\\*"]
NAMES = [*ROLES, "a.b", "a/b", "a%b", "..", *("a" * length for length in (52, 53, 63, 64, 253, 254))]
POD = {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "job"}]}}
LABELS = {"app": "a"}
SET = {"metadata": {"labels": LABELS}, "spec": {**POD["spec"], "restartPolicy": "Always"}}


@pytest.mark.parametrize(
    ("version", "kind", "spec"),
    [
        (RBAC, "Role", None),
        ("policy/v1", "PodDisruptionBudget", None),
        ("v1", "ServiceAccount", None),
        ("v1", "Namespace", None),
        ("v1", "Service", {"ports": [{"port": 80}]}),
        ("apps/v1", "StatefulSet", {"selector": {"matchLabels": LABELS}, "template": SET}),
        ("batch/v1", "Job", {"template": POD}),
        ("batch/v1", "CronJob", {"schedule": "@daily", "jobTemplate": {"spec": {"template": POD}}}),
    ],
)
def test_names_are_judged_as_by_the_api_server(server, version, kind, spec):
    scope = "" if kind == "Namespace" else "/namespaces/default"
    path = f"/{'api' if version == 'v1' else 'apis'}/{version}{scope}/{kind.lower()}s?dryRun=All"
    for name in NAMES:
        value = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}
        is_created = server.ask("POST", path, value).status == 201
        assert bool(read_source({"a.yaml": emit(value)}).passthrough) == is_created, name


def roles(names, **metadata):
    return "---\n".join(
        emit({"apiVersion": RBAC, "kind": "Role", "metadata": {"name": name, **metadata}}) for name in names
    )


def test_each_name_gets_a_portable_file_and_its_namespace(tmp_path):
    world = World(tmp_path)
    world.commit({"specs/roles.yaml": roles(ROLES[1:])})
    world.poll()
    world.commit({"specs/roles.yaml": roles(ROLES)})
    assert codes(world.poll()) == []
    assert all(path.isascii() and path.islower() for path in world.tree())
    built = subprocess.check_output(
        [program("kustomize"), "build", world.checkout(tmp_path / "out") / "rollouts"]
    )
    namespaces = {
        role["metadata"]["name"]: role["metadata"]["namespace"] for role in yaml.safe_load_all(built)
    }
    assert namespaces == dict.fromkeys(ROLES, "default")


def test_each_name_is_applied_and_pruned_as_itself(server, tmp_path):
    stage = stage_example(server, tmp_path, "14-in-place", apply=True)
    stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
    for names in (ROLES, [name for name in ROLES if name != "reader?all"]):
        stage.team.commit({"roles.yaml": roles(names, namespace=stage.namespace)})
        assert stage.typed("once").code == 0
        live = server.ask("GET", f"/apis/{RBAC}/namespaces/{stage.namespace}/roles").body["items"]
        assert {role["metadata"]["name"] for role in live} == set(names)


def test_printed_entries_confirm_the_deletion_of_each_name():
    paths = {ObjectKey("serving", RBAC.partition("/")[0], "Role", name): "file" for name in ROLES}
    assert match_confirmations(list(entry_names(paths).values()), paths, paths).keys == set(paths)

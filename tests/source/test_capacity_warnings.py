"""`validate` names the limits of `capacity`, and the obstacles to running two revisions side by side."""

import pytest
import yaml

from tests.cli.shell import run
from tests.source.capacity_specs import (
    ENGINE,
    HOSTNAME,
    KINDS,
    METADATA,
    NO_SURGE,
    REQUIRED,
    on_nodes,
    workload,
)

DOWNTIME = {**NO_SURGE, "downtime": "Accepted"}


@pytest.fixture(params=KINDS)
def warnings(request, tmp_path):
    def validate(replicas, capacity, first="10%", **pod):
        policy = {
            "workload": f"{request.param}/chat",
            "strategy": "Parallel",
            "renames": "Accepted",
            "capacity": capacity,
            "gateway": {"parentRefs": [{"name": "edge"}], "backend": "Service"},
            "steps": [{"replicas": first, "traffic": {"weight": 10}}, {"replicas": "100%"}],
        }
        claim = {"accessModes": ["ReadWriteOnce"]}
        documents = [
            workload(request.param, replicas, **pod),
            {"apiVersion": "gitops-rollout.io/v1alpha1", "kind": "RevisionRollout", "spec": policy},
            {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": claim},
        ]
        (tmp_path / "chat.yaml").write_text(
            yaml.dump_all({**value, "metadata": METADATA} for value in documents)
        )
        result = run("validate", str(tmp_path), "-o", "json")
        assert result.code == 0, result.out
        codes = ("SECOND_OBJECT", "FIELD_INEFFECTIVE", "STEPS_NOT_KEPT", "STEPS_CAPPED")
        return "\n".join(found["message"] for found in result.json["warnings"] if found["code"] in codes)

    return validate


def repelling(app):
    term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": app}}}
    return {"affinity": {"podAntiAffinity": {REQUIRED: [term]}}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pod", "words"),
    [
        ({"volumes": [{"name": "cache", "persistentVolumeClaim": {"claimName": "chat"}}]}, "ReadWriteOnce"),
        ({"containers": [{**ENGINE, "ports": [{"containerPort": 8000, "hostPort": 80}]}]}, "hostPort 80"),
        ({"hostNetwork": True}, "hostNetwork"),
        ({"nodeName": "gpu-1"}, "node gpu-1"),
        ({"nodeSelector": {HOSTNAME: "gpu-1"}}, "node gpu-1"),
        (on_nodes("In"), "node gpu-1"),
        (repelling("chat"), "anti-affinity"),
    ],
)
def test_obstacle_is_named_unless_stable_makes_way(warnings, pod, words):
    assert words in warnings(2, {}, **pod)
    assert words in warnings(1, NO_SURGE, **pod)
    assert words not in warnings(1, DOWNTIME, **pod)
    assert (words in warnings(2, NO_SURGE, **pod)) == ("volumes" in pod)


@pytest.mark.parametrize("pod", [repelling("database"), on_nodes("NotIn"), {"hostNetwork": False}])
def test_harmless_placement_is_not_named(warnings, pod):
    assert warnings(2, {}, **pod) == ""


@pytest.mark.parametrize(
    ("replicas", "capacity", "first", "words"),
    [
        (1, NO_SURGE, "10%", "still surges by 1"),
        (1, DOWNTIME, "10%", "become one gate"),
        (4, DOWNTIME, "10%", "only if a worker has a single replica"),
        (1, {"keepStable": True}, "10%", "stays whole until the end anyway"),
        (8, NO_SURGE, "50%", "stays at 1 of its 4 replicas"),
        (8, {"maxSurge": 2}, "50%", "stays at 2 of its 4 replicas"),
        (8, {"maxSurge": 0, "maxUnavailable": "50%"}, "50%", ""),
        (4, {"maxSurge": "0%", "maxUnavailable": "10%"}, "25%", ""),
        (4, {"keepStable": True}, "50%", ""),
    ],
)
def test_capacity_that_does_not_work_as_written_is_named(warnings, replicas, capacity, first, words):
    found = warnings(replicas, capacity, first)
    assert words in found
    assert len(found.splitlines()) == bool(words)

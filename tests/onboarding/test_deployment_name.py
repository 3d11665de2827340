"""What `init` and `validate` say about a Deployment's name under each strategy."""

import pytest

from tests.cli.shell import run
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import rollout, service
from tests.takeover.team import manifest

RECREATE = {"strategy": "Recreate", "renames": None}


def job(*command):
    pod = {"containers": [{"name": "job", "image": "kubectl:1", "command": list(command)}]}
    return manifest("batch/v1", "CronJob", "nightly", {"jobTemplate": {"spec": {"template": {"spec": pod}}}})


def role(resource):
    rules = [{"resources": [resource], "resourceNames": ["chat"]}, {"resources": ["deployments"]}]
    return manifest("rbac.authorization.k8s.io/v1", "Role", "restart", {}) | {"rules": rules}


def scaler(**target):
    reference = {"kind": "Deployment", "name": "chat", **target}
    return manifest("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", "size", {"targetRef": reference})


def validate(folder, *objects, replicas=1, **policy):
    documents = dump(deployment(replicas=replicas), *objects), service({"app": "chat"})
    written = rollout("Deployment", "Service/chat", ["100%"], **policy)
    (folder / "chat.yaml").write_text("---\n".join((*documents, written)))
    result = run("validate", folder, "-o", "json").json
    return [problem["code"] for problem in (*result["errors"], *result["warnings"])]


@pytest.mark.parametrize(
    ("other", "warnings"),
    [
        (job("kubectl", "rollout", "restart", "deploy/chat"), 1),
        (job("kubectl", "scale", "deployment", "chat", "--replicas=0"), 1),
        (job("sh", "-c", "kubectl logs deployments.apps/chat | tail"), 1),
        (job("kubectl", "logs", "deploy/chat-ui"), 0),
        (job("curl", "http://chat/deployment"), 0),
        (role("deployments/scale"), 1),
        (role("configmaps"), 0),
        (scaler(), 1),
        (scaler(namespace="other"), 0),
    ],
)
def test_only_parallel_warns_of_an_object_that_names_the_deployment(tmp_path, other, warnings):
    assert validate(tmp_path, other).count("GRAPH_RENAMED") == warnings
    assert "GRAPH_RENAMED" not in validate(tmp_path, other, **RECREATE)


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"replicas": 2}, "NONE_READY"),
        ({"capacity": {"maxSurge": 1}}, "FIELD_INEFFECTIVE"),
        ({"renames": "Accepted"}, "FIELD_INEFFECTIVE"),
        ({"replicasFrom": "Cluster", "proof": "Cluster"}, "POLICY_INVALID"),
    ],
)
def test_recreate_ignores_nothing_silently(tmp_path, fields, code):
    assert code not in validate(tmp_path, **RECREATE)
    assert code in validate(tmp_path, **RECREATE | fields)


def test_init_keeps_the_name_where_the_only_replica_stops_first(user):
    user.has({"specs/chat.yaml": dump(deployment("vllm/vllm-openai:v0.11.0"), scaler())})
    (proposed,) = user.init("--spare-gpus", "1")["workloads"]
    assert "VerticalPodAutoscaler/size names this Deployment" in str(proposed["notes"])

    (proposed,) = user.init("--accept-downtime", "--spare-gpus", "0")["workloads"]
    policy = user.policy(proposed)
    assert (policy["strategy"], policy.keys() & {"renames", "capacity"}) == ("Recreate", set())
    assert "VerticalPodAutoscaler" not in str(proposed["notes"])

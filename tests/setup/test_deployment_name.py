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


def scaler(kind="Sizer", **target):
    return manifest("example.com/v1", kind, "size", {"sizeTargetRef": {"name": "chat", **target}})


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
        (scaler() | {"spec": {"targetRefs": [{"kind": "Deployment", "name": "chat"}]}}, 1),
        (scaler() | {"spec": {"targetRefs": [{"kind": "Service", "name": "chat"}]}}, 0),
        *(
            (scaler() | {"spec": {"targetRef": {"kind": spelling, "name": "chat"}}}, 1)
            for spelling in ("deployment", "Deployments", "deploy", "apps/v1/Deployment")
        ),
        (scaler() | {"spec": {"target": {"resource": "deployments.v1.apps", "name": "chat"}}}, 1),
        (scaler() | {"spec": {"scaleTarget": "Deployment/chat"}}, 1),
        (scaler() | {"spec": {"workload": {"type": "deployment", "name": "chat"}}}, 1),
        (scaler() | {"spec": {"deploymentName": "chat"}}, 1),
        (scaler() | {"spec": {"target": {"name": "chat"}}}, 0),
        (scaler(resource="services"), 0),
        (scaler("HTTPScaledObject"), 0),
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
    ],
)
def test_recreate_ignores_nothing_silently(tmp_path, fields, code):
    assert code not in validate(tmp_path, **RECREATE)
    assert code in validate(tmp_path, **RECREATE | fields)


def test_init_keeps_the_name_where_the_only_replica_stops_first(user):
    user.has(
        {
            "specs/chat.yaml": dump(
                deployment("vllm/vllm-openai:v0.11.0"), job("kubectl", "logs", "deploy/chat")
            )
        }
    )
    (proposed,) = user.init("--spare-gpus", "1")["workloads"]
    assert "CronJob/nightly names this Deployment" in str(proposed["notes"])

    (proposed,) = user.init("--accept-downtime", "--spare-gpus", "0")["workloads"]
    policy = user.policy(proposed)
    assert (policy["strategy"], policy.keys() & {"renames", "capacity"}) == ("Recreate", set())
    assert "CronJob" not in str(proposed["notes"])


def conflicting(case, replicas=1):
    chat = deployment("vllm/vllm-openai:v0.11.0", replicas=replicas)
    pod = chat["spec"]["template"]["spec"]
    if case == "strategy":
        chat["spec"]["strategy"] = {"type": "Recreate"}
    elif case == "port":
        pod["hostNetwork"] = True
    elif case == "claim":
        pod["volumes"] = [{"name": "weights", "persistentVolumeClaim": {"claimName": "weights"}}]
    claim = manifest("v1", "PersistentVolumeClaim", "weights", {"accessModes": ["ReadWriteOnce"]})
    return {"specs/chat.yaml": dump(chat, scaler() if case == "target" else claim)}


@pytest.mark.slow
@pytest.mark.parametrize("case", ["strategy", "port", "claim", "target"])
def test_init_proposes_recreate_where_two_revisions_cannot_run_together(user, case):
    user.has(conflicting(case))
    (proposed,) = user.init()["workloads"]
    assert user.policy(proposed)["strategy"] == "Recreate"
    codes = {warning["code"] for warning in user("validate", "specs", "-o", "json").json["warnings"]}
    assert not codes & {"SECOND_OBJECT", "GRAPH_RENAMED"}


@pytest.mark.slow
def test_init_proposes_no_downtime_that_was_refused(user):
    user.has(conflicting("claim"))
    (proposed,) = user.init("--no-accept-downtime")["workloads"]
    assert user.policy(proposed)["strategy"] == "Parallel"


@pytest.mark.slow
def test_init_proposes_no_surge_where_each_replica_needs_a_node_of_its_own(user):
    user.has(conflicting("port", replicas=4))
    (proposed,) = user.init()["workloads"]
    assert user.policy(proposed)["capacity"] == {"maxSurge": 0, "maxUnavailable": 1}

"""Test that the proposed policy fits the controller, the route, the engine and the size of a workload."""

import re

import pytest

from tests.reconcile.support.services import SERVING, rollout
from tests.reconcile.support.specs import policy, routed
from tests.setup.proposals import propose
from tests.setup.specs import AUTOSCALER, GRAPH, MODEL_ROUTE, MODEL_SERVER, http_route, serving
from tests.workloads.routes import shared_specs

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("replicas", "steps", "surge"),
    [
        (1, ["100%"], 0),  # like Kthena, it stops the only replica first
        (2, ["50%", "100%"], 1),
        (4, ["25%", "50%", "100%"], 2),
        (20, ["10%", "50%", "100%"], 10),
    ],
)
def test_steps_fit_the_replicas(user, replicas, steps, surge):
    workload = propose(user, serving(replicas=replicas))
    assert user.policy(workload)["strategy"] == "Parallel"
    assert ([step["replicas"] for step in workload["steps"]], workload["surgeGpus"]) == (steps, surge)


def test_kthena_with_partitions_needs_no_extra_gpus(user):
    workload = propose(user, serving(), options=["--kthena", "v1.1"])
    assert (workload["canary"], workload["surgeGpus"], user.policy(workload).get("strategy")) == (
        True,
        0,
        None,
    )


@pytest.mark.parametrize(("label", "strategy"), [("group-name: group-0", "Parallel"), ("name: chat", None)])
def test_template_with_a_label_of_kthena_gets_a_policy_that_works(user, label, strategy):
    metadata = f"entryTemplate:\n        metadata: {{labels: {{modelserving.volcano.sh/{label}}}}}\n"
    workload = propose(user, serving().replace("entryTemplate:\n", metadata), options=["--kthena", "v1.1"])
    assert user.policy(workload).get("strategy") == strategy


def test_init_and_validate_name_the_missing_graceful_stop(user):
    workload = propose(user, serving(), MODEL_ROUTE, MODEL_SERVER)
    assert "terminationGracePeriodSeconds: 90" in str(workload)
    assert "STOPS_ABRUPTLY" in user("validate", "specs").err


def test_init_and_validate_name_the_missing_readiness_probe(user):
    assert "have no readiness probe" in str(propose(user, serving(), MODEL_ROUTE, MODEL_SERVER))
    assert "NO_READINESS_PROBE" in user("validate", "specs").err


def test_validate_says_that_tensorrt_llm_counts_no_failures(user):
    checked = rollout(SERVING, None, checks=["errors"])
    user.write({"specs/all.yaml": serving(image="tensorrt-llm:1"), "specs/policy.yaml": checked})
    assert "TensorRT-LLM counts only malformed requests" in user("validate", "specs").err


def test_model_server_names_the_route_and_the_engine(user, with_metrics):
    workload = propose(user, serving(image="custom:1"), MODEL_ROUTE, MODEL_SERVER, options=with_metrics)
    written = user.policy(workload)
    assert written["route"] == "ModelRoute/chat"
    assert {check["engine"] for check in written["checks"]} == {"VLLM"}


def test_selector_that_a_rename_would_strand_prevents_a_canary(user):
    workload = propose(user, serving(), MODEL_SERVER)
    assert not workload["canary"]
    assert "ModelServer chat" in workload["notes"][0]


def test_unknown_engine_gets_no_checks(user, with_metrics):
    workload = propose(user, serving(image="nginx:1"), options=with_metrics)
    assert (workload["engine"], "checks" in user.policy(workload)) == (None, False)
    assert "No checks" in workload["notes"][0]


def test_engine_without_metrics_gets_no_checks_that_would_lack_data(user, with_metrics):
    workload = propose(user, serving(image="sglang:1"), options=with_metrics)
    assert "--enable-metrics" in workload["notes"][0]
    assert "checks" not in user.policy(workload)


def test_autoscaler_keeps_the_replica_count(user):
    workload = propose(user, serving(), AUTOSCALER, options=["--kthena", "v1.1"])
    assert (workload["canary"], user.policy(workload)["replicasFrom"]) == (True, "Cluster")


def test_graph_takes_over_its_own_route(user):
    written = user.policy(propose(user, GRAPH, http_route("chat-frontend")))
    assert (written["route"], written["gateway"]["backend"]) == ("HTTPRoute/front", "Service")


def test_shared_route_is_proposed_with_the_other_routes(user):
    public = http_route("chat-frontend").replace("name: front,", "name: public,")
    written = user.policy(propose(user, GRAPH, http_route("chat-frontend", "web"), public))
    assert written["route"] == ["HTTPRoute/front", "HTTPRoute/public"]


def test_route_to_another_namespace_is_not_taken_over(user):
    elsewhere = shared_specs.route(shared_specs.rule("a", "chat-frontend, namespace: other"))
    assert "route" not in user.policy(propose(user, GRAPH, elsewhere))


def test_way_past_the_proposed_route_is_named(user):
    exposed = (
        "apiVersion: v1\nkind: Service\nmetadata: {name: direct, namespace: serving}\n"
        "spec: {type: NodePort, ports: [{port: 8000}], selector: {nvidia.com/dynamo-component: Frontend}}\n"
    )
    assert "Service direct takes requests" in str(propose(user, GRAPH, http_route("chat-frontend"), exposed))


def test_port_of_a_service_in_the_source_is_not_pinned(user):
    written = user.policy(propose(user, *shared_specs.files(policy="").values()))
    assert (written["route"], "targetPort" in written["gateway"]) == ("HTTPRoute/models", False)


@pytest.mark.parametrize(("gateway", "timeouts"), [("envoy-gateway", {"request": "1h"}), ("traefik", None)])
def test_new_route_gets_a_timeout_and_no_fixed_port(user, gateway, timeouts):
    graph = re.sub(r"(name: main)(,|\n *)", r"\1\2ports: [{containerPort: 9090}]\2", GRAPH, count=1)
    options = ["--gateway", "edge", "--gateway-implementation", gateway]
    written = user.policy(propose(user, graph, options=options))["gateway"]
    assert (written.get("timeouts"), written.get("targetPort")) == (timeouts, None)


def test_new_route_does_not_capture_the_requests_of_another(user):
    written = user.policy(propose(user, GRAPH, http_route("web")))
    assert "route" not in written
    assert written["gateway"]["parentRefs"] == [{"name": "edge", "namespace": "serving"}]
    assert written["gateway"]["matches"][0]["headers"] == [{"name": "x-workload", "value": "serving/chat"}]


def test_each_graph_gets_its_hostname(user):
    user.write({"specs/all.yaml": f"{GRAPH}---\n{GRAPH.replace('name: chat', 'name: embed')}"})
    workloads = user.init("--gateway", "gateways/edge", "--hostname", "{name}.example.com")["workloads"]
    hostnames = [user.policy(workload)["gateway"]["hostnames"] for workload in workloads]
    assert hostnames == [["chat.example.com"], ["embed.example.com"]]


@pytest.mark.parametrize("options", [[], ["--dynamo", "grove"]])
def test_graph_keeps_its_service_as_the_route_beside_several_gateways(user, with_metrics, options):
    routes = (http_route("web").replace("edge", name).replace("front", name) for name in ("east", "west"))
    workload = propose(user, GRAPH, *routes, options=[*options, *with_metrics])
    assert (workload["canary"], workload["engine"]) == (True, "DYNAMO")
    assert user.policy(workload)["route"] == "Service/chat-frontend"


def test_existing_policies_and_bad_specs_stop_nothing(user):
    user.write(
        {
            "specs/good.yaml": serving("good"),
            "specs/bad.yaml": serving("bad", replicas=-1),
            "specs/broken.yaml": "a: [",
            "specs/own.yaml": serving("own").replace(
                "metadata:", "metadata:\n  annotations: {gitops-rollout.io/policy: steps}"
            ),
            "specs/policy.yaml": policy(),
        }
    )
    proposal = user.init("--spare-gpus", "0")
    assert list(proposal["files"]) == ["specs/good-rollout.yaml"]
    assert [problem.partition(".")[0] for problem in proposal["refused"]] == ["specs/bad", "specs/broken"]


def test_name_that_yaml_would_misread_is_quoted(user):
    assert propose(user, serving('"no"'))["canary"]


def test_parallel_canary_of_one_replica_announces_no_downtime(user):
    user.has({"specs/chat.yaml": serving(replicas=1)})
    user("init", "--commit")
    user("once")
    user.change_image("specs/chat.yaml")
    user.push_changes()
    result = user("once")
    assert list(user.gates()) == ["all"]
    assert "NONE_READY" not in result.out + result.err


def test_init_proposes_no_second_policy_beside_a_broken_one(user):
    files = {"specs/chat.yaml": serving(), "specs/values.yaml": "retention: 7d\n"}
    user.write(files | {"specs/own.yaml": routed() + "oops: ["})
    result = user("init")
    assert "POLICY_UNKNOWN" in result.out + result.err
    assert "chat-rollout.yaml" not in result.out

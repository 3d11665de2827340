"""Without a Gateway, `init` makes a Service the route, and the gates of its rollouts say what that does."""

import json
import re

import pytest
import yaml

from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.service.pipeline.settings_file import load_settings
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import SourceFiles
from tests import gitrepo
from tests.cli.shell import run
from tests.drawn import LONG
from tests.reconcile.support.deployments import deployment
from tests.reconcile.support.services import GRAPH, SERVING, graph, model_serving, rollout, service
from tests.setup.proposals import propose
from tests.setup.specs import model_server
from tests.setup.unobserved import Unobserved
from tests.shared import shared

pytestmark = pytest.mark.slow

OBSERVED = ("--context", "test", "--prometheus", "http://127.0.0.1:9")
GATEWAY = ("--gateway", "gateways/edge", "--gateway-implementation", "istio")
BY_NAME = {"modelserving.volcano.sh/name": "chat"}
INGRESS = """\
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: chat, namespace: serving}
spec: {defaultBackend: {service: {name: inner, port: {number: 80}}}}
"""


@pytest.fixture
def empty_cluster(monkeypatch):
    monkeypatch.setattr("gitops_rollout.setup.init.proposing.read_cluster", lambda _settings: ClusterFacts())


def with_gpus(manifest):
    value = yaml.safe_load(manifest)
    parts = value["spec"].get("components") or value["spec"]["template"]["roles"]
    template = parts[-1].get("podTemplate") or parts[-1]["entryTemplate"]
    template["spec"]["containers"][0]["resources"] = {"limits": {"nvidia.com/gpu": 1}}
    return yaml.safe_dump(value)


def list_warnings(user, *manifests):
    user.write({"specs/all.yaml": "---\n".join(manifests)})
    warnings = user("validate", "specs", "-o", "json").json["warnings"]
    return {warning["code"]: warning["message"] for warning in warnings}


def roll_out(user, spec, others=()):
    """Merge all gates of one rollout under the proposed policy. Return the summary, and the gates' texts."""
    user.has({"specs/chat.yaml": spec, **dict(others)})
    summary = " ".join(user("init").out.split())
    user.push()
    pipeline = Unobserved(user)
    pipeline.run_pass()
    user.has({"specs/chat.yaml": spec.replace("engine:1", "engine:2")})
    gates = []
    for _ in range(40):
        pipeline.run_pass()
        if pipeline.report.gate is None:
            break
        if branch := pipeline.report.gate_branch:
            gates.append(
                (pipeline.report.gate.step, gitrepo.git(user.origin, "log", "-1", "--format=%B", branch))
            )
            gitrepo.merge(user.origin, "rollouts", branch)
    return summary, gates


@pytest.mark.parametrize(
    ("frontends", "workers", "steps"),
    [
        (1, 1, ["50%"]),
        (1, 8, ["50%"]),
        (2, 8, ["30%", "50%"]),
        (4, 8, ["25%", "50%"]),
        (10, 10, ["10%", "50%"]),
    ],
)
def test_graph_gets_steps_that_its_workers_can_carry(user, frontends, workers, steps):
    workload = propose(user, graph(frontends=frontends, workers=workers))
    policy = user.policy(workload)
    assert (policy["route"], "gateway" in policy) == ("Service/chat-frontend", False)
    assert [step["replicas"] for step in policy["steps"]] == [*steps, "100%"]


def test_all_services_of_the_serving_port_are_the_route(user):
    services = (
        service(BY_NAME, "public", type="LoadBalancer"),
        service({"app": "chat"}, "node", type="NodePort"),
        service({"app": "chat"}, "inner"),
        service({"app": "chat"}, "peers", clusterIP="None"),
        service({"app": "chat"}, "metrics", ports=[{"port": 9090}]),
        service({"app": "web"}, "web"),
    )
    workload = propose(user, model_serving(app="chat"), INGRESS, *services)
    assert user.policy(workload)["route"] == ["Service/inner", "Service/node", "Service/public"]
    assert not any("clients" in note for note in workload["notes"])


@pytest.mark.usefixtures("empty_cluster")
def test_written_service_has_a_free_name_and_outlasts_a_gateway(user):
    user.has({"specs/chat.yaml": model_server(), "specs/web.yaml": service({"app": "web"})})
    (workload,) = user.init("--context", "test")["workloads"]
    assert user.policy(workload)["route"] == "Service/chat-2"
    file = user.checkout / "specs/chat-service.yaml"
    written = file.read_text(encoding="utf-8")
    assert yaml.safe_load(written)["spec"]["selector"] == {"app": "chat"}

    (workload,) = user.init(*GATEWAY)["workloads"]
    assert user.policy(workload)["gateway"]["parentRefs"] == [{"name": "edge", "namespace": "gateways"}]
    assert file.read_text(encoding="utf-8") == written


@pytest.mark.parametrize(
    ("spec", "route"),
    [
        (model_serving(), "Service/chat"),
        (graph(frontends=4, workers=4), "Service/chat-frontend"),
        (graph(frontends=1, workers=4), None),  # behind its Service, it would wait for room
    ],
    ids=["groups", "four frontends", "one frontend"],
)
def test_full_cluster_gets_a_capacity_that_is_accepted(user, spec, route):
    workload = propose(user, with_gpus(spec), service(BY_NAME), options=("--spare-gpus", "0"))
    policy = user.policy(workload)
    assert policy.get("route") == route
    assert policy.get("capacity") == ({"maxSurge": 0, "maxUnavailable": 1} if route else None)
    assert (workload["canary"], bool(workload["lacksRoom"])) == (bool(route), False)


def test_rounds_are_not_proposed_behind_a_service_that_cannot_select_both_revisions(user):
    specs = (with_gpus(model_serving(name=name)) for name in ("chat", "embed"))
    workload = propose(user, *specs, service(BY_NAME), options=("--spare-gpus", "0"))
    assert (workload["canary"], "route" in user.policy(workload)) == (False, False)
    assert "cannot select both revisions" in workload["notes"][0]


def test_gates_show_the_share_of_the_replicas_and_the_gap_of_the_address(user):
    summary, gates = roll_out(user, graph(frontends=4, workers=8))
    assert f"Merges: {len(gates) - 1} for each new revision, and one more for the first" in summary
    texts = dict(gates)
    assert "1/3: 20% of traffic" in texts["canary-traffic"]
    assert "`kubectl get service chat-frontend -n serving -o wide`" in texts["canary-traffic"]
    assert "as soon as they are ready, so this merge approves their traffic: 40% in all" in texts["half"]
    assert "It returns at your sync tool's next run, with a new cluster IP" in texts["complete"]
    assert (
        """chat-frontend -n serving --type merge -p '{"metadata":{"ownerReferences":null}}'"""
        in texts["complete"]
    )
    assert "-chat-frontend.serving has no gap" in texts["complete"]
    for text in texts.values():
        assert not any(word in text for word in ("HTTPRoute", "Gateway", "header", "weight"))


def test_gate_says_that_traffic_cannot_be_divided(user):
    other = {"specs/aside.yaml": model_serving("engine:0", "aside"), "specs/service.yaml": service(BY_NAME)}
    summary, gates = roll_out(user, model_serving(replicas=2), other)
    assert "At first, traffic moves only in the last step" in summary
    assert [step for step, _ in gates] == ["half", "all", "all-traffic", "drained", "complete"]
    assert "traffic cannot be divided" in gates[0][1]


def test_status_shows_the_share_of_the_replicas(user):
    user.has({"specs/chat.yaml": model_serving(), "specs/service.yaml": service(BY_NAME)})
    user("init", "--commit")
    user.git("push", "origin", "HEAD")
    pipeline = Unobserved(user)
    pipeline.run_pass()
    user.has({"specs/chat.yaml": model_serving("engine:2")})
    pipeline.merge_until("canary-traffic")
    printed = user("status", "chat").out
    assert re.findall(r"(\d+)%$", printed, re.MULTILINE) == ["80", "20"]
    assert "Service chat: traffic follows the ready replicas" in printed
    user.git("fetch", "origin")
    assert "20 % of the requests to" in user.git("log", "--format=%B", "origin/rollouts")


def test_step_with_too_few_workers_is_a_warning(user):
    policy = rollout(GRAPH, "Service/chat-frontend", ("25%", "50%", "100%"))
    warnings = list_warnings(user, graph(workers=8), policy)
    assert "50 % of the requests for 25 % of the workers, so it gets no traffic" in warnings["STEPS_NOT_KEPT"]
    assert "preStop" in warnings["STOPS_ABRUPTLY"]
    assert "STEPS_NOT_KEPT" not in list_warnings(user, graph(frontends=4, workers=8), policy)


@pytest.mark.parametrize(("second", "is_refused"), [("embed", False), ("chat", True)])
def test_two_workloads_cannot_name_one_service(user, second, is_refused):
    manifests = [rollout(SERVING, "Service/chat"), rollout(SERVING, f"Service/{second}")]
    manifests[1] = manifests[1].replace("name: chat", "name: embed").replace("Serving/chat", "Serving/embed")
    for name in ("chat", "embed"):
        manifests += [model_serving(name=name, app=name), service({"app": name}, name)]
    user.write({"specs/all.yaml": "---\n".join(manifests)})
    result = run("validate", "specs")
    assert ("ROUTE_NOT_OWNED" in result.out + result.err, result.code != 0) == (is_refused, is_refused)


@pytest.mark.usefixtures("tools")
def test_route_follows_the_name_prefix_and_suffix_of_an_overlay(user):
    manifests = (graph(app="chat"), service({"app": "chat"}, "public"))
    policy = rollout(GRAPH, ["Service/chat-frontend", "Service/public"])
    listing = "resources: [all.yaml]\nnamePrefix: prod-\nnameSuffix: -eu\n"
    user.has({"specs/all.yaml": "---\n".join((*manifests, policy)), "specs/kustomization.yaml": listing})
    user("init")
    explained = " ".join(user("plan", "--explain-policy").out.split())
    assert "Service/prod-chat-eu-frontend, Service/prod-public-eu" in explained


def read_real_files():
    """Yield the workloads of each file of the outside data, with the Services and routes beside them."""
    for file in sorted(
        (*shared("data", "kthena").rglob("*.yaml"), *shared("data", "dynamo/dgd").rglob("*.yaml"))
    ):
        content = file.read_bytes()
        if (
            b"kind: ModelServing\n" in content or b"kind: DynamoGraphDeployment\n" in content
        ) and "crds" not in file.parts:
            kinds = (GRAPH, SERVING, "Service", "Ingress", "ModelRoute", "ModelServer")
            values = yaml.load_all(content, yaml.CSafeLoader)
            wanted = [value for value in values if isinstance(value, dict) and value.get("kind") in kinds]
            # In one template, even the metadata is a variable.
            yield file.name, [value for value in wanted if isinstance(value.get("metadata"), dict)]


@pytest.mark.usefixtures("empty_cluster")
def test_real_workloads_get_a_probed_canary_without_a_gateway(user):
    files = {}
    for number, (name, values) in enumerate(read_real_files()):
        if LONG or number % 25 == 0 or "policy-lifecycle" in name or name.endswith("gaie__agg.yaml"):
            for value in values:
                value["metadata"]["namespace"] = f"n{number}"
            files[f"specs/n{number}.yaml"] = "\n---\n".join(map(json.dumps, values))
    user.has(files)

    def list_probed(*options):
        proposal = user.init(*OBSERVED, "--dry-run", *options)
        return {
            (workload["namespace"], workload["name"]): (
                workload["canary"] and "probe" in str(workload["derived"].get("checks"))
            )
            or workload["notes"]
            for workload in proposal["workloads"]
        }

    plain = list_probed()
    wanted = [key for key, outcome in list_probed(*GATEWAY).items() if outcome is True]
    assert len(wanted) >= (158 if LONG else 8)
    for key in wanted:
        assert plain[key] is True or "its endpoint picker is called by a Gateway" in plain[key][0]


def propose_beside_proxy(user, place, *services):
    chat = deployment("vllm/vllm-openai:v0.11.0")
    proxy = {"name": "proxy", "image": "proxy:1", "ports": [{"name": "front", "containerPort": 4180}]}
    proxy |= {"restartPolicy": "Always"} if place == "initContainers" else {}
    chat["spec"]["template"]["spec"].setdefault(place, []).append(proxy)
    user.has({"specs/all.yaml": "---\n".join([yaml.safe_dump(chat), *services])})
    (workload,) = user.init(*OBSERVED)["workloads"]
    texts = "".join(file.read_text() for file in user.checkout.glob("specs/*.yaml"))
    assert texts.count("kind: Service\n") == 1
    return user.policy(workload)


@pytest.mark.usefixtures("empty_cluster")
@pytest.mark.parametrize(
    ("place", "target", "address"),
    [
        ("containers", 4180, {}),
        ("initContainers", "front", {}),
        ("initContainers", 4180, {"clusterIP": "None"}),
    ],
)
def test_service_to_a_proxy_is_the_route_and_nothing_leads_past_it(user, place, target, address):
    ports = [{"name": "http", "port": 80, "targetPort": target}, {"name": "metrics", "port": 8000}]
    policy = propose_beside_proxy(user, place, service({"app": "chat"}, "front", ports=ports, **address))
    assert (policy["route"], policy["gateway"]["targetPort"]) == ("Service/front", 4180)


@pytest.mark.usefixtures("empty_cluster")
def test_added_service_leads_to_the_proxy(user):
    assert propose_beside_proxy(user, "containers")["route"] == "Service/chat"
    added = yaml.safe_load((user.checkout / "specs/chat-service.yaml").read_bytes())
    assert added["spec"]["ports"] == [{"name": "http", "port": 4180}]
    (pipeline,) = load_settings(user.checkout / "gitops-rollout.yaml").pipelines
    source = SourceFiles(DiskTree(user.checkout), "").read(pipeline)
    (key,) = source.specs
    assert source.policy(key).policy.gateway.port == 4180

"""The monitors of `init --deploy` scrape each engine on its port, unless the user's monitors do."""

import re

import pytest
import yaml

from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.setup.deploy.installation import build_installation
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import SourceFiles
from tests.project.checkout import build_kustomization
from tests.reconcile.support.deployments import deployment
from tests.reconcile.support.services import rollout, service
from tests.reconcile.support.specs import policy
from tests.setup.specs import GRAPH, serving

pytestmark = pytest.mark.slow

PIPELINE = {
    "source": {"url": "https://git.test/specs", "paths": ["specs"]},
    "output": {"url": "https://git.test/output"},
    "cluster": {"context": "production"},
    "metrics": {"url": "http://prometheus.obs:9090"},
}
SERVED = frozenset({"PodMonitor", "PrometheusRule", "ModelServing", "DynamoGraphDeployment"})
NAME = "modelserving.volcano.sh/name"
ROUTER = {"app.kubernetes.io/component": "kthena-router"}
HTTP = {"ports": [{"name": "http", "containerPort": 8000}]}


def engine(name, **container):
    value = yaml.safe_load(serving(name))
    (role,) = value["spec"]["template"]["roles"]
    role["name"] = "server"
    role["entryTemplate"]["spec"]["containers"] = [{"name": "main", "image": "vllm:1", **container}]
    return value


def own(kind, **spec):
    version = "v1" if kind == "Service" else "monitoring.coreos.com/v1"
    return {
        "apiVersion": version,
        "kind": kind,
        "metadata": {"name": "own", "namespace": "serving"},
        "spec": spec,
    }


def pod_monitor(selector, **endpoint):
    return own("PodMonitor", selector=selector, podMetricsEndpoints=[{"port": "http", **endpoint}])


def service_monitor(pods):
    front = own("Service", selector=pods, ports=[{"name": "web", "port": 80, "targetPort": 8000}])
    return [front, own("ServiceMonitor", selector={}, endpoints=[{"port": "web"}])]


def write(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content)


def install(folder, workloads, objects=(), place="cluster"):
    write(folder, {"specs/workloads.yaml": yaml.safe_dump_all(workloads)})
    write(folder, {} if place == "cluster" else {f"{place}/own.yaml": yaml.safe_dump_all(objects)})
    cluster = ClusterFacts(tuple(objects) if place == "cluster" else (), served=SERVED)
    source = SourceFiles(DiskTree(folder), "")
    installation = build_installation({"pipelines": [PIPELINE]}, None, None, cluster, source=source)
    write(folder, installation.files)
    built = build_kustomization(folder / "monitoring")
    return {
        value["metadata"]["name"].removeprefix("rollout-checks-"): value for value in built
    }, installation.notes


def scraped_port(monitor, pod):
    """Relabel a pod as Prometheus does. Return None if it is dropped."""
    labels = {
        "__meta_kubernetes_namespace": "serving",
        "__meta_kubernetes_pod_ip": "10.0.0.1",
        "__address__": "10.0.0.1:80",
    }
    for name, value in {"modelserving.volcano.sh/role": "server", **pod}.items():
        labels["__meta_kubernetes_pod_label_" + re.sub(r"\W", "_", name)] = value
    for rule in monitor["spec"]["podMetricsEndpoints"][0].get("relabelings", ()):
        joined = ";".join(labels.get(name, "") for name in rule.get("sourceLabels", ()))
        if match := re.fullmatch(rule["regex"], joined):
            if rule.get("action") == "drop":
                return None
            labels[rule["targetLabel"]] = match.expand(rule["replacement"].replace("$", "\\"))
    return int(labels["__address__"].removeprefix("10.0.0.1:"))


@pytest.mark.parametrize(
    ("objects", "place", "skipped"),
    [
        ([pod_monitor({"matchLabels": {NAME: "chat"}})], "cluster", {"chat"}),
        ([pod_monitor({})], "specs", {"chat", "coder", "r0123456789-chat"}),
        (service_monitor({NAME: "chat"}), "platform", {"chat"}),
        (
            [
                pod_monitor(
                    {"matchExpressions": [{"key": NAME, "operator": "NotIn", "values": ["coder", "bare"]}]}
                )
            ],
            "cluster",
            {"chat", "r0123456789-chat"},
        ),
        ([pod_monitor({}, path="/stats/prometheus")], "cluster", set()),
        (
            [pod_monitor({}), own("Prometheus", podMonitorSelector={"matchLabels": {"a": "b"}})],
            "cluster",
            set(),
        ),
    ],
)
def test_each_engine_is_scraped_once(tmp_path, objects, place, skipped):
    workloads = [engine("chat", **HTTP), engine("coder", **HTTP), engine("bare")]
    monitors, notes = install(tmp_path, workloads, objects, place)
    names = ("chat", "coder", "bare", "r0123456789-chat")
    assert {name for name in names if not scraped_port(monitors["kthena"], {NAME: name})} == skipped
    assert any("Monitor serving/own" in line for line in notes.found) == bool(skipped)


def opted_in(**container):
    terms = yaml.safe_load(rollout("Deployment", "Service/chat"))
    return [deployment(**container), terms, yaml.safe_load(service({"app": "chat"}))]


@pytest.mark.parametrize(
    ("container", "port"), [({}, 8000), ({"args": ["--port", "8080"], "ports": []}, 8080)]
)
def test_a_deployment_gets_a_monitor_for_all_its_revisions(tmp_path, container, port):
    monitors, _ = install(tmp_path, [*opted_in(**container), deployment(name="shop")])
    (name,) = (name for name in monitors if name.endswith(".serving"))
    spec = monitors[name]["spec"]
    assert (name, spec["selector"]) == ("chat.serving", {"matchLabels": {"app": "chat"}})
    assert spec["namespaceSelector"] == {"matchNames": ["serving"]}
    assert scraped_port(monitors[name], {"app": "chat"}) == port

    # Once it is installed, it is not taken for one of the user's.
    assert install(tmp_path, opted_in(**container), [monitors[name]])[0][name] == monitors[name]


def test_a_deployment_that_the_user_scrapes_gets_no_monitor(tmp_path):
    monitors, notes = install(tmp_path, opted_in(), [pod_monitor({"matchLabels": {"app": "chat"}})])
    assert "chat.serving" not in monitors
    assert not any("revision labels" in line for line in notes.to_do)


def label_map(regex):
    return {"relabelings": [{"action": "labelmap", "regex": regex}]}


@pytest.mark.parametrize(
    ("terms", "endpoint", "is_advised"),
    [
        ("checks: [errors], strategy: InPlace", {}, True),
        ("checks: [errors], strategy: InPlace", label_map("__meta_kubernetes_pod_label_(.+)"), False),
        ("checks: [errors], strategy: InPlace", label_map("__meta_kubernetes_pod_label_(app.*)"), True),
        ("checks: [], strategy: InPlace", {}, False),
        ("strategy: InPlace", {}, True),
        ("checks: [errors], strategy: Parallel, renames: Accepted", {}, False),
    ],
)
def test_the_labels_are_advised_only_if_checks_lack_them(tmp_path, terms, endpoint, is_advised):
    workload = engine("chat", **HTTP)
    workload["metadata"]["annotations"] = {"gitops-rollout.io/policy": "steps"}
    documents = [workload, yaml.safe_load(policy(spec=f"{{{terms}}}"))]
    _, notes = install(tmp_path, documents, [pod_monitor({}, **endpoint)])
    assert any("kubectl -n serving patch podmonitor own" in task for task in notes.to_do) == is_advised


def test_router_and_frontends_are_scraped_once(tmp_path):
    label = "nvidia.com/dynamo-component-type"
    objects = [
        *service_monitor(ROUTER),
        pod_monitor(
            {"matchExpressions": [{"key": label, "operator": "In", "values": ["frontend", "worker"]}]}
        ),
    ]
    monitors, _ = install(tmp_path, list(yaml.safe_load_all(GRAPH)), objects)
    assert not scraped_port(monitors["kthena-router"], ROUTER)
    assert not scraped_port(monitors["dynamo"], {label: "frontend"})
    assert scraped_port(monitors["dynamo"], {label: "worker"})


def test_each_engine_is_scraped_on_its_port_in_every_revision(tmp_path):
    containers = {
        8000: {},
        8100: {"args": ["--port=8100"], **HTTP},
        8200: {"args": ["--port", "$(PORT)"], "env": [{"name": "PORT", "value": "8200"}]},
        8300: {"ports": [{"containerPort": 5557}, {"name": "http", "containerPort": 8300}]},
        30000: {"image": "sglang:1"},
    }
    monitors, _ = install(tmp_path, [engine(f"m-{port}", **fields) for port, fields in containers.items()])
    for prefix in ("m", "r0123456789-m"):
        assert [scraped_port(monitors["kthena"], {NAME: f"{prefix}-{port}"}) for port in containers] == [
            *containers
        ]

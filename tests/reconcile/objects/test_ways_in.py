"""Routes that the service does not own: they hold a rollout, keep a revision, or bypass the steps."""

import json

import pytest
import yaml

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.cluster_status.mirror import build_rollout_status
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.reconcile.report.workload_view import view_of
from gitops_rollout.setup.doctor.effect_checks import check_effects
from tests import gitrepo
from tests.cli.shell import run
from tests.reconcile.support.observed import ObservedWorld
from tests.takeover.team import (
    GATEWAY_API,
    files,
    manifest,
    merge_all,
    model,
    published,
    rollout,
    route,
    rule,
    service,
)

pytestmark = pytest.mark.slow

HELD = "LAST_PODS_SELECTED"
BYPASSED = "ROUTE_BYPASSED"
GATEWAY = {"parentRefs": [{"name": "edge"}], "backend": "Service"}


def graph(version):
    pod = {"mainContainer": {"image": f"engine:{version}"}}
    services = {
        name: {"componentType": name.lower(), "replicas": 2, "extraPodSpec": pod}
        for name in ("Frontend", "Worker")
    }
    return manifest("nvidia.com/v1alpha1", "DynamoGraphDeployment", "chat", {"services": services})


def parallel(workload="dgd/chat", **fields):
    spec = {"workload": workload, "strategy": "Parallel", "renames": "Accepted", "proof": "Manual"}
    spec |= {"steps": ["50%", "100%"], **fields}
    return manifest("gitops-rollout.io/v1alpha1", "RevisionRollout", "chat", spec)


def far_route(weights, kind="HTTPRoute", namespace="serving"):
    refs = [{"name": name, "namespace": namespace, "port": 8000, "weight": weights[name]} for name in weights]
    spec = {"parentRefs": [{"name": "edge"}], "rules": [{"backendRefs": refs}]}
    return manifest(f"{GATEWAY_API}/v1", kind, "public", spec, namespace="gateways")


def push(world, *values, merges=20):
    world.commit(files(*values))
    (report,) = merge_all(world, merges).workloads
    return report


def messages(report, code):
    return " ".join(note.message for note in report.notes if note.code == code)


def sizes(world):
    """Return the published replicas of the first revision and of the second; None without an object."""
    found = {}
    for path in world.tree():
        if "/chat/capacity/" in path and "spec" in (value := yaml.safe_load(world.read(path))):
            counted = value["spec"].get("services", {}).get("Worker", value["spec"])
            found[value["metadata"]["name"] == "chat"] = counted["replicas"]
    return found.get(True), found.get(False)


def gate_text(world):
    return " ".join(gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate()).split())


def check(folder, *values, command=("validate",)):
    folder.mkdir(exist_ok=True)
    for name, content in files(*values, folder="").items():
        (folder / name).write_text(content, encoding="utf-8")
    result = run(*command, folder)
    return " ".join((result.out + result.err).split())


@pytest.fixture
def observed(tmp_path):
    world = ObservedWorld(tmp_path)
    world.workload = WorkloadKey("serving", "DynamoGraphDeployment", "chat")
    return world


def test_route_in_another_namespace_holds_in_the_source_and_in_the_cluster(observed):
    push(observed, graph(1), parallel(gateway=GATEWAY))
    push(observed, graph(2), merges=0)
    assert observed.gates()
    report = push(observed, far_route({"chat-worker": 1}))
    assert "HTTPRoute gateways/public, which sends requests to Service chat-worker" in report.closed
    observed.cluster.write("grpcroutes", far_route({"chat-worker": 1}, "GRPCRoute"))
    report = push(observed, far_route({"chat-worker": 1}, namespace="other"))
    assert messages(report, HELD).startswith("GRPCRoute gateways/public in the cluster")
    assert sizes(observed) == (2, None)


def test_validate_and_diff_follow_namespaces_route_lists_and_shared_routes(tmp_path):
    policy = parallel(route=["a", "b"], gateway={"backend": "Service"})
    routes = [route(rule("chat-frontend", f"/{name}"), name=name) for name in "ab"]
    text = check(tmp_path / "old", graph(1), policy, *routes)
    assert not any(word in text for word in (HELD, BYPASSED, "error"))
    routes[1]["spec"]["rules"].append(rule("chat-worker", "/metrics"))
    for command in (["validate"], ["diff", tmp_path / "old"]):
        text = check(
            tmp_path / "new", graph(2), policy, *routes, far_route({"chat-frontend": 1}), command=command
        )
        assert "Service chat-frontend, which is deleted" not in text
        assert "HTTPRoute gateways/public sends requests to Service chat-frontend, past the" in text
        assert "HTTPRoute b sends requests to Service chat-worker, which is deleted" in text


def test_validate_warns_of_a_parallel_graph_without_any_route(tmp_path):
    assert "commit your own route" in check(tmp_path, graph(1), parallel())
    assert HELD not in check(tmp_path, far_route({"chat-frontend": 1}))


def caller(url):
    pod = {"containers": [{"name": "ui", "image": "ui:1", "env": [{"name": "URL", "value": url}]}]}
    return manifest("apps/v1", "Deployment", "ui", {"template": {"spec": pod}}, namespace="web")


def virtual_service(**http):
    return manifest("networking.istio.io/v1", "VirtualService", "mesh", {"http": [http]}, namespace="web")


MIRROR = {"type": "RequestMirror", "requestMirror": {"backendRef": {"name": "chat", "port": 80}}}
INGRESS = manifest(
    "networking.k8s.io/v1", "Ingress", "old", {"defaultBackend": {"service": {"name": "chat"}}}
)
ROUTED = (model("chat"), service("chat"), route(rule("chat")), rollout("chat", proof="Manual"))


@pytest.mark.parametrize(
    ("other", "expected"),
    [
        (route(rule("chat", "/v2"), name="second"), "Add second to `route`"),
        (route(rule("chat"), rule("other", "/o", filters=[MIRROR])), "HTTPRoute models mirrors"),
        (far_route({"chat": 1}, "GRPCRoute"), "GRPCRoute gateways/public sends"),
        (INGRESS, "Ingress old sends"),
        (virtual_service(route=[{"destination": {"host": "chat.serving"}}]), "VirtualService web/mesh sends"),
        (virtual_service(mirror={"host": "chat.serving.svc"}), "VirtualService web/mesh mirrors"),
        (
            manifest("v1", "Service", "lb", {**service("chat")["spec"], "type": "NodePort"}),
            "Service lb takes",
        ),
        (caller("http://chat.serving/v1"), "Deployment web/ui calls Service chat"),
        (caller("http://chat/v1"), ""),
        (far_route({"chat": 0, "other": 1}), ""),
    ],
)
def test_validate_names_each_way_past_the_steps(tmp_path, other, expected):
    text = check(tmp_path, *ROUTED, other)
    assert (BYPASSED in text) == bool(expected)
    assert expected in text


def test_cluster_is_searched_for_bypasses_only_by_rollouts_and_doctor(observed):
    selector = {"selector": {"matchLabels": {"model": "chat"}}}
    observed.cluster.write(
        "servicemonitors", manifest("monitoring.coreos.com/v1", "ServiceMonitor", "all", selector)
    )
    observed.cluster.write("grpcroutes", far_route({"chat": 1}, "GRPCRoute"))
    observed.commit(files(*ROUTED))
    merge_all(observed)
    observed.cluster.requests.clear()
    observed.commit(files(caller("http://chat.serving")))
    report = observed.poll()
    assert "Deployment web/ui" in messages(report.workloads[0], BYPASSED)
    assert report.workloads[0].is_skippable
    assert "GRPCRoute" not in observed.cluster.requests
    with observed.open() as runner:
        findings = str(list(check_effects(runner, report, observed.now)))
    assert findings.count("[SCRAPED_TWICE]") == 1
    push(observed, model("chat", 2), merges=0)
    for name in (
        "Deployment web/ui",
        "GRPCRoute gateways/public in the cluster",
        "ServiceMonitor serving/all",
    ):
        assert (findings.count(name), gate_text(observed).count(name)) == (1, 1)


def test_graph_rolls_out_as_the_user_moves_their_route(observed):
    observed.commit(files(graph(1), parallel()))
    observed.settle()
    assert "Commit your route to {kind: Service, name: chat-frontend" in push(observed, graph(2)).closed
    report = push(observed, far_route({"chat-frontend": 1}), merges=0)
    new = f"{report.state.graph(report.state.offered).name}-frontend"
    targets = build_rollout_status(report)["targets"]
    assert [target["backendRefs"] for target in targets] == [
        [{"group": "", "kind": "Service", "name": name, "port": 8000}] for name in ("chat-frontend", new)
    ]
    shown = f"candidate: {{kind: Service, name: {new}, port: 8000}}"
    assert shown in gate_text(observed)
    status = ("status", "dgd/chat", "-n", "serving", "--source", observed.source, "--output", observed.output)
    status += ("--pipeline", "test")
    assert shown in run(*status).out
    assert json.loads(run(*status, "-o", "json").out)["workloads"][0]["targets"] == targets

    (report,) = merge_all(observed).workloads
    assert sizes(observed) == (2, 1)
    assert "Give at least 50% of the weight" in report.closed
    half = far_route({"chat-frontend": 1, new: 1})
    observed.cluster.write("httproutes", half)
    push(observed, half)
    report = push(observed, far_route({new: 1}))
    assert sizes(observed) == (1, 2)
    assert "gateways/public in the cluster" in report.closed
    observed.cluster.write("httproutes", far_route({"chat-frontend": 0, new: 1}))
    merge_all(observed)
    assert sizes(observed) == (None, 2)


@pytest.mark.parametrize("fields", [{}, {"gateway": GATEWAY}])
def test_aborted_candidate_serves_until_the_route_has_left_it(observed, fields):
    observed.cluster.write("httproutes", far_route({} if fields else {"chat-frontend": 1}))
    observed.commit(files(graph(1), parallel(**fields)))
    merge_all(observed)
    old, new = (target.backend_refs[0]["name"] for target in push(observed, graph(2), merges=1).targets)
    observed.cluster.write("httproutes", far_route({old: 1, new: 1}))
    observed.poll(Command.ABORT)
    observed.later(hours=2)
    (report,) = merge_all(observed).workloads
    view = view_of(report, observed.now)
    assert view.health is Health.FAILED
    edit = f"Replace spec.rules[0].backendRefs[1] with {{kind: Service, name: {old}, port: 8000}}"
    assert edit in view.cause
    assert edit in str(view.status.waiting)
    assert report.targets[1].backend_refs[0]["name"] == new
    observed.cluster.reachable = False
    (report,) = merge_all(observed).workloads
    assert bool(messages(report, "ROUTES_UNCHECKED")) == (not fields)
    observed.cluster.reachable = True
    observed.cluster.write("httproutes", far_route({old: 1}))
    observed.settle()
    assert sizes(observed) == (2, 1)  # it drains first
    merge_all(observed)
    assert sizes(observed) == (2, None)


def pinned(name, selector):
    return manifest("v1", "Service", name, {"selector": dict(selector), "ports": [{"port": 8000}]})


def test_automatic_steps_wait_for_the_route_without_failing(observed):
    def run_for_hours(*values):
        observed.commit(files(*values))
        for _ in range(5):
            report = observed.settle()
            observed.sync()
            observed.later(minutes=30)
        return report

    blue = pinned("blue", {"modelserving.volcano.sh/name": "chat"})
    run_for_hours(model("chat"), parallel("ms/chat", proof="Cluster", gate="Automatic"), blue)
    observed.cluster.write("httproutes", far_route({"blue": 1}))
    green = pinned("green", push(observed, model("chat", 2)).targets[1].selector)
    (report,) = run_for_hours(green).workloads
    assert (sizes(observed), report.state.rejected) == ((2, 1), None)
    observed.cluster.write("httproutes", far_route({"blue": 0, "green": 1}))
    run_for_hours()
    assert sizes(observed) == (None, 2)


def test_model_serving_rolls_out_once_its_candidate_has_a_service(world):
    blue = pinned("blue", {"modelserving.volcano.sh/name": "chat"})
    world.commit(files(model("chat"), parallel("ms/chat"), blue, far_route({"blue": 1})))
    world.settle()
    report = push(world, model("chat", 2))
    assert sizes(world) == (2, None)
    push(world, pinned("green", report.targets[1].selector))
    assert sizes(world) == (2, 1)
    push(world, far_route({"blue": 1, "green": 1}))
    assert sizes(world) == (1, 2)
    world.keep()
    assert "gateways/public sends requests to Service green" in messages(
        world.poll(Command.ABORT).workloads[0], HELD
    )
    merge_all(world)
    assert sizes(world) == (2, 2)
    world.back()
    world.commit({**files(far_route({"green": 1})), "specs/Service-blue.yaml": None})
    merge_all(world)
    assert sizes(world) == (None, 2)


@pytest.mark.parametrize("is_lost", [True, False], ids=["deleted by an earlier release", "kept"])
def test_a_route_is_not_handed_back_while_it_names_a_deleted_service(observed, monkeypatch, is_lost):
    if is_lost:
        monkeypatch.setattr(
            "gitops_rollout.reconcile.guards.service_discovery._ServiceFinder.find", lambda _: ()
        )

    def routes():
        return [
            value["metadata"]["name"]
            for value in published(observed).values()
            if value["kind"] == "HTTPRoute"
        ]

    push(
        observed,
        graph(1),
        route(rule("chat-frontend")),
        parallel(route="models", gateway={"backend": "Service"}),
    )
    (running,) = push(observed, graph(2)).state.graphs
    problems = push(observed, parallel()).problems
    if is_lost:
        (problem,) = problems
        assert (problem.code, routes()) == ("DETACH_BLOCKED", ["chat-rollout"])
        assert f"Write {running.name}-frontend" in problem.message
        push(observed, route(rule(f"{running.name}-frontend")))
    assert routes() == ["models"]

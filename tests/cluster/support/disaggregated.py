"""A fleet of prefill/decode groups behind one InferencePool, from `init` to a commit that resizes them."""

import json
from collections import Counter

import yaml

from tests import gitrepo
from tests.cli.shell import run
from tests.cluster.support.installation import OURS, install, service_account_token
from tests.cluster.support.stage import Stage
from tests.project.checkout import build_kustomization
from tests.servers.gateways import GATEWAY, POOLS
from tests.workloads.routes.pickers.fleet import KTHENA, role, serving
from tests.written_policies import write_out

CONTROLLER = "istio.io/gateway-controller"
SIDECAR = {
    "name": "proxy",
    "image": "registry.example.com/llm-d-routing-sidecar:1",
    "args": ["--secure-proxy=false"],
    "restartPolicy": "Always",
    "ports": [{"containerPort": 8000}],
}


def fleet(version, groups=4, workers=1):
    """Decode takes requests through a sidecar. Workers serve nothing."""
    roles = [role("prefill", version), role("decode", version, ports=(8200,))]
    for part in roles:
        engine = {**part["entryTemplate"]["spec"]["containers"][0], "ports": []}
        part["workerReplicas"] = workers
        part["workerTemplate"] = {"spec": {"containers": [engine]}}
    roles[1]["entryTemplate"]["spec"]["initContainers"] = [SIDECAR]
    return json.dumps(yaml.safe_load(serving(*roles, groups=groups)))


def follow_init(team, server, namespace, monkeypatch, kthena):
    """Commit the policy that `init` writes, and return a stage that applies with the account it generates."""
    checkout, kubeconfig = team.folder / "init", team.folder / "kubeconfig"
    kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    gitrepo.git(team.folder, "clone", "--quiet", str(team.source), str(checkout))
    # Only the pod's settings get this address. Nothing connects to it.
    gitrepo.git(checkout, "remote", "set-url", "origin", "https://127.0.0.1:1/team/specs.git")
    monkeypatch.chdir(checkout)
    cluster = ("--kubeconfig", kubeconfig, "--context", "test", "--kthena", kthena)
    deploy = ("--apply", "--deploy", "install", "--image", "registry.example.com/rollout:1")
    result = run("init", *cluster, *deploy, "--spare-gpus", "64", "-o", "json")
    assert result.code == 0, result.out + result.err
    (workload,) = result.json["proposal"]["workloads"]
    written = (checkout / workload["file"]).read_text() if workload["file"] else None
    team.commit({"chat-rollout.yaml": write_out(workload, written, gate="Merge")})
    objects = build_kustomization(checkout / "install")
    install(server, [value for value in objects if value["kind"] != "Deployment"], team.folder)
    account = server.kubeconfig(service_account_token(server, OURS, OURS))
    kubeconfig.write_text(json.dumps(account), encoding="utf-8")
    pipeline = {
        "source": {"url": str(team.source)},
        "output": {"url": str(team.output)},
        "kthena": kthena,
        "cluster": {"context": "test", "kubeconfig": str(kubeconfig), "namespace": OURS},
        "apply": True,
    }
    settings = {"cache": str(team.folder / "cache"), "timeout": "60s", "pipelines": [pipeline]}
    return Stage(team, server, namespace, settings, pace=300)


def list_objects(server, api, namespace, plural):
    return server.ask("GET", f"{api}/namespaces/{namespace}/{plural}").body["items"]


def weigh_pools(server, namespace):
    """Return the pools that get a request without the canary header, with their weights."""
    routes = list_objects(server, GATEWAY, namespace, "httproutes")
    oldest = min(
        routes, key=lambda route: (route["metadata"]["creationTimestamp"], route["metadata"]["name"])
    )
    pools = {
        pool["metadata"]["name"]: pool for pool in list_objects(server, POOLS, namespace, "inferencepools")
    }
    references = oldest["spec"]["rules"][-1]["backendRefs"]
    return [
        (pools[reference["name"]], reference["weight"]) for reference in references if reference["weight"]
    ]


def list_ready_pods(server, namespace, selector):
    return [
        pod
        for pod in list_objects(server, "/api/v1", namespace, "pods")
        if selector.items() <= pod["metadata"].get("labels", {}).items()
        and "deletionTimestamp" not in pod["metadata"]
        and any(
            each["type"] == "Ready" and each["status"] == "True"
            for each in pod["status"].get("conditions", ())
        )
    ]


def count_groups(stage):
    """Count the groups with a ready decode pod, by the last digit of their version."""
    pods = list_ready_pods(
        stage.server, stage.namespace, {f"{KTHENA}/role": "decode", f"{KTHENA}/entry": "true"}
    )
    return Counter(int(pod["spec"]["containers"][0]["image"][-1]) for pod in pods)


def take_over(stage):
    stage.once()
    adopted = stage.typed("adopt", "--take")
    assert adopted.code == 0, adopted.out + adopted.err
    stage.until("Stable")
    assert stage.routes() == ["chat-rollout"]


def commit(stage, text):
    stage.team.commit({"chat.yaml": text.replace('"serving"', f'"{stage.namespace}"')})


def merge_to_half(stage):
    while stage.until("WaitingForGate", merges=0).state.published.traffic_percent < 50:
        stage.merge()
    assert [weight for _, weight in weigh_pools(stage.server, stage.namespace)] == [50, 50]


def roll_out(stage):
    commit(stage, fleet(2))
    merge_to_half(stage)
    stage.until("Stable")
    assert count_groups(stage) == {2: 4}


def abort_at_half(stage, stable):
    commit(stage, fleet(3))
    merge_to_half(stage)
    stage.run_command("abort")
    stage.until("Aborted")
    assert count_groups(stage) == {stable: 4}


def double_the_size_and_halve_the_count(stage, stable):
    commit(stage, fleet(4, groups=2, workers=3))
    stage.until("WaitingForGate", merges=0)
    assert count_groups(stage) == {stable: 4}
    merge_to_half(stage)
    assert count_groups(stage) == {stable: 2, 4: 2}  # the step has 75% of the new groups
    stage.until("Stable")
    assert count_groups(stage) == {4: 2}

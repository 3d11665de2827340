"""Canaries whose pipeline depends on a server that hangs or refuses."""

import json

import yaml

from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.first_step import NEW, OLD
from tests.prepared import committed_once
from tests.reconcile.support.specs import policy, serving
from tests.servers.api_server import wait_until
from tests.servers.kthena import MERGE

SYSTEMS = ("prometheus", "source", "forge", "receiver")
STABLE, CANDIDATE = "engine:1", "engine:2"


def checked_policy(name, query, limit):
    check = f"{{name: own, query: '{query}', max: {limit}, warmup: 0s, onFailure: Rollback}}"
    return policy(name, f"{{steps: [1, 100%], soak: 1h, checks: [{check}]}}")


@committed_once
def start_canaries(world):
    """Queries for `busy` hang, the check of `chat` passes, and that of `wrong` fails."""
    checks = {"busy": ("slow", 2), "chat": ("vector(1)", 2), "wrong": ("vector(1)", 0.5)}
    world.commit(
        {f"specs/{name}-policy.yaml": checked_policy(name, *check) for name, check in checks.items()}
    )
    for tag in (STABLE, CANDIDATE):
        world.commit({f"specs/{name}.yaml": serving(name, tag, policy=name) for name in checks})
        world.poll()
    for name in checks:
        world.merge(world.gate(name))
    world.settle()


def settings_of(world):
    pipeline = {"name": "test", "source": {"url": str(world.source)}, "output": {"url": str(world.output)}}
    return {"cache": str(world.cache), "pipelines": [pipeline | {"kthena": "v1.1"}]}


def depend_on(settings, system, url, folder):
    """Point the first pipeline at a server, with a timeout that no test outlasts. Return the settings."""
    pipeline = settings["pipelines"][0]
    (folder / "token").write_text("token")
    forge = {"type": "gitea", "url": url, "repository": "team/output", "tokenFile": str(folder / "token")}
    if system == "receiver":
        settings["notify"] = [{"name": "hub", "url": url}]
    else:
        fields = {"prometheus": {"metrics": {"url": url}}, "source": {"source": {"url": f"{url}/source.git"}}}
        pipeline |= fields.get(system, {"forge": forge})
    settings["timeout"] = "10m"
    (folder / "settings.json").write_text(json.dumps(settings))
    return folder / "settings.json"


def start_soak(server, folder, check="{preset: errors, warmup: 0s, onFailure: Rollback}"):
    """Return a stage at the first step of an observed rollout, on the real clock."""
    stage = stage_example(server, folder, "14-in-place")
    stage.pace = 0
    terms = f"[1, 100%]\n  proof: Cluster\n  soak: 1h\n  checks: [{check}]"
    stage.change("[1, 50%, 100%]", terms, "policy.yaml")
    stage.until("Stable")
    stage.change(OLD, NEW)
    stage.until("WaitingForGate", merges=0)
    stage.merge()
    wait_until(lambda: stage.turn() and state_of(stage).get("health", {}).get("readyPods"))
    return stage


def state_of(stage):
    path = f"rollouts/{stage.namespace}/chat/rollout.yaml"
    return yaml.safe_load(gitrepo.read(stage.team.output, "main", path))["state"]


def has_failed(stage):
    return state_of(stage).get("rejected", {}).get("why") == "failed"


def crash_candidate(stage):
    path = f"/api/v1/namespaces/{stage.namespace}/pods"
    pods = stage.server.ask("GET", path).body["items"]
    (pod,) = (pod for pod in pods if pod["spec"]["containers"][0]["image"] == NEW)
    crash = {"ready": False, "restartCount": 9, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    status = {
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [pod["status"]["containerStatuses"][0] | crash],
    }
    answer = stage.server.ask("PATCH", f"{path}/{pod['metadata']['name']}/status", {"status": status}, MERGE)
    assert answer.status == 200, answer.message

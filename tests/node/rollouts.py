"""The built image rolls out a revision of many workloads at once, with the real Kthena and its router.

All runs in real time, and the service gives a missing image or Secret 10 to 20 minutes.
"""

import json
import re
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from threading import Event

import pytest
import requests
import yaml

from gitops_rollout.cluster.observe.replicas.from_pods import is_ready
from tests.e2e.cluster import list_objects
from tests.e2e.stack import report
from tests.node.faults import FAULTS, TERMINATION_MESSAGE, Fault, mentions, pod_spec
from tests.node.service import Service, install_service
from tests.node.watch import watching
from tests.servers.api_server import wait_until
from tests.upstream.kthena import Kthena, Release
from tests.upstream.model_routes import ROUTING

pytestmark = pytest.mark.timeout(3000)

CRASHING = ("crash", "oom", "init-crash", "startup-probe", "eviction")
BLOCKED = ("missing-image", "missing-secret-key", "missing-config-volume", "missing-claim")
OUTAGE = "registry-503"
BAD = {
    **{name: FAULTS[name] for name in (*CRASHING, *BLOCKED, "eviction-clean-exit")},
    "damaged": Fault(pod_spec({"args": ["--fault=damaged"]}), "repeating answers"),
    "flapping": Fault(pod_spec({"args": ["--fault=flapping"]}), "lost readiness 3 times"),
}
SOUND = {"good": pod_spec({"args": ["--max-model-len", "8192"]}), OUTAGE: FAULTS[OUTAGE].spec}
REVISIONS = SOUND | {name: fault.spec for name, fault in BAD.items()}
FORGE = "/repos/root/rollouts"


def specs(name, pod):
    role = {"name": "server", "replicas": 1, "workerReplicas": 0, "entryTemplate": {"spec": pod}}
    workload = {
        "apiVersion": "workload.serving.volcano.sh/v1alpha1",
        "kind": "ModelServing",
        "spec": {"replicas": 2, "schedulerName": "default-scheduler", "template": {"roles": [role]}},
    }
    canary = {"name": "canary", "replicas": 1, "traffic": {"weight": 50}}
    policy = {
        "apiVersion": "gitops-rollout.io/v1alpha1",
        "kind": "RevisionRollout",
        "spec": {
            "workload": f"ModelServing/{name}",
            "strategy": "Parallel",
            "renames": "Accepted",
            "route": f"ModelRoute/{name}",
            "proof": "Cluster",
            "gate": "Once",
            "soak": "10m" if name == "flapping" else "10s",
            "steps": [canary, {"name": "all", "replicas": "100%"}],
            "checks": [] if name == "flapping" else [{"preset": "probe", "onFailure": "Rollback"}],
            "timeouts": {"drain": "10s", "settle": "3s"},
        },
    }
    routing = ROUTING.replace("chat", name).replace("  inferenceEngine", "  model: chat\n  inferenceEngine")
    metadata = {"metadata": {"name": name, "namespace": "serving"}}
    return {f"{name}.yaml": f"{routing}---\n{yaml.safe_dump_all([workload | metadata, policy | metadata])}"}


def every_spec(pods):
    return {file: text for name, pod in pods.items() for file, text in specs(name, pod).items()}


@dataclass
class Run:
    service: Service
    pods: list
    """Every change of a workload's pod."""
    stable: set = field(default_factory=set)
    """The UIDs of the first revisions' pods."""
    answers: dict = field(default_factory=lambda: defaultdict(Counter))
    """By workload, the pods that answered the clients, and the statuses of failed requests."""
    states: dict = field(default_factory=dict)
    warned_after: dict = field(default_factory=dict)
    """By workload, the age of its blocked pod when a notification and the pull request had the cause."""
    early: dict = field(default_factory=dict)
    """By workload, its messages while that pod exists."""
    final: dict = field(default_factory=dict)

    def wait_for(self, is_reached, seconds):
        """Act as the reviewer until a condition holds, or the time is up."""
        deadline = time.monotonic() + seconds
        while not is_reached() and time.monotonic() < deadline:
            time.sleep(5)
            for row in self.service.get("/api/v1/rollouts")["rollouts"]:
                if self.states.get(row["name"]) != row["state"]:
                    report(f"{row['name']}: {row['state']}: {row['cause']}")
                self.states[row["name"]] = row["state"]
            for pull in self._ask("GET", "/pulls?state=open"):
                if pull["mergeable"]:
                    self._merge(pull)

    def messages(self, name):
        """Return what a person reads about a workload in each place."""
        return {
            "status": self.service.command("status", name),
            "dashboard": json.dumps(self.service.get(f"/api/v1/rollouts/default/serving/ms/{name}")),
            "pull request": self.commented(name),
            "notification": self.notified(name),
        }

    def has_warned(self):
        for name in {*BLOCKED, OUTAGE} - self.warned_after.keys():
            if all(mentions(read(name), FAULTS[name].cause) for read in (self.notified, self.commented)):
                self.warned_after[name] = time.time() - self.changes_of(name, candidate=True)[0]["at"]
        return len(self.warned_after) == len(BLOCKED) + 1

    def is_serving(self):
        pods = list_objects(self.service.node.server, "/api/v1/namespaces/serving/pods")
        return sum(map(is_ready, pods)) == 2 * len(REVISIONS)

    def pull_requests(self, name):
        pulls = self._ask("GET", "/pulls?state=all&limit=50")
        return [pull for pull in pulls if f"/ms-{name}/" in pull["head"]["label"]]

    def commented(self, name):
        paths = [f"/issues/{pull['number']}/comments" for pull in self.pull_requests(name)]
        return "\n".join(comment["body"] for path in paths for comment in self._ask("GET", path))

    def notified(self, name):
        rows = [event["data"] for event in self.service.notifications]
        return "\n".join(row["cause"] for row in rows if row.get("name") == name)

    def changes_of(self, name, *, candidate):
        return [
            change
            for change in self.pods
            for metadata in [change["object"]["metadata"]]
            if re.match(rf"(r\w{{10}}-)?{name}-\d", metadata["name"])
            and (metadata["uid"] not in self.stable) == candidate
        ]

    def pod_names(self, name, *, candidate):
        return {change["object"]["metadata"]["name"] for change in self.changes_of(name, candidate=candidate)}

    def _ask(self, method, path, body=None):
        return self.service.forge.gitea.ask("root", method, FORGE + path, body)

    def _merge(self, pull):
        with suppress(AssertionError):  # Gitea refuses while it checks for conflicts, after each push
            self._ask("POST", f"/pulls/{pull['number']}/merge", {"Do": "merge"})
            report(f"merged: {pull['title']}")


@contextmanager
def constant_requests(router_url, answers):
    stopped = Event()

    def send():
        while not stopped.wait(0.5):
            for name in REVISIONS:
                body = {"model": name, "messages": [{"role": "user", "content": "Hello"}]}
                response = requests.post(f"{router_url}/v1/chat/completions", json=body, timeout=60)
                answers[name][response.json()["id"] if response.ok else response.status_code] += 1

    with ThreadPoolExecutor() as pool:
        sending = pool.submit(send)
        try:
            yield
        finally:
            stopped.set()
            sending.result()


@pytest.fixture(scope="module")
def run(node, tmp_path_factory):
    folder = tmp_path_factory.mktemp("rollouts")
    kthena, release = Kthena(node.server, folder), Release.from_environment()
    node.create_namespace("serving")
    with ExitStack() as stack:
        stack.callback(kthena.stop)
        # Kthena's programs run beside the tests, so its Deployments need no pods.
        kthena.install(
            release, {"workload.controllerManager.replicas": "0", "networking.kthenaRouter.replicas": "0"}
        )
        first = every_spec(dict.fromkeys(REVISIONS, pod_spec()))
        service = stack.enter_context(install_service(node, folder, first, interval="10s"))
        role, account = "gitops-rollout-read-logs", "--serviceaccount=gitops-rollout:gitops-rollout"
        node.kubectl("create", "clusterrolebinding", role, f"--clusterrole={role}", account)
        wait_until(lambda: service.pod() and is_ready(service.pod()))
        run = Run(service, stack.enter_context(watching(node.server, "serving", "pods")))
        run.wait_for(lambda: run.states == dict.fromkeys(REVISIONS, "Stable") and run.is_serving(), 300)
        assert run.is_serving(), run.states
        run.stable = {change["object"]["metadata"]["uid"] for change in run.pods}
        with constant_requests(kthena.router_url, run.answers):
            service.forge.push_specs(every_spec(REVISIONS))
            run.wait_for(run.has_warned, 420)
            run.early = {name: run.messages(name) for name in (*BLOCKED, OUTAGE)}
            del node.registry.refusals["unavailable"]
            run.wait_for(
                lambda: run.states == dict.fromkeys(SOUND, "Stable") | dict.fromkeys(BAD, "Failed"), 1380
            )
        run.final = {name: run.messages(name) for name in REVISIONS}
        messages = [run.warned_after, run.early, run.final]
        (folder / "messages.json").write_text(json.dumps(messages, indent=1), encoding="utf-8")
        yield run


def lacking(messages, cause):
    return {place: text for place, text in messages.items() if not mentions(text, cause)}


@pytest.mark.parametrize("name", SOUND)
def test_sound_revision_becomes_stable_even_if_its_registry_was_down(run, name):
    assert run.states[name] == "Stable"
    assert run.answers[name].keys() & run.pod_names(name, candidate=True)


def test_title_names_the_changed_flag(run):
    titles = [pull["title"] for pull in run.pull_requests("good")]
    assert any("--max-model-len" in title and "8192" in title for title in titles), titles


@pytest.mark.parametrize("name", [*BLOCKED, OUTAGE])
def test_pod_that_cannot_start_is_reported_within_minutes(run, name):
    assert lacking(run.early[name], FAULTS[name].cause) == {}
    assert run.warned_after[name] < 150


@pytest.mark.parametrize("name", BAD)
def test_rollback_names_the_true_cause(run, name):
    assert run.states[name] == "Failed"
    assert lacking(run.final[name], BAD[name].public_cause) == {}
    assert not any("exited with code 0" in text for text in run.final[name].values())


@pytest.mark.parametrize("name", ["crash", "init-crash"])
def test_text_of_a_container_stays_in_the_cluster(run, name):
    assert lacking(run.final[name], TERMINATION_MESSAGE).keys() == {"pull request", "notification"}
    assert lacking(run.final[name], "the repository is gated").keys() == {"pull request", "notification"}
    assert not mentions("".join(run.service.forge.output_commits()), TERMINATION_MESSAGE)


@pytest.mark.parametrize("name", CRASHING)
def test_no_more_replacements_are_counted_than_happened(run, name):
    pods = {it["object"]["metadata"]["uid"] for it in run.changes_of(name, candidate=True)}
    counted = re.search(r"replaced at least (\d+) times", run.final[name]["dashboard"])
    assert 3 <= int(counted[1]) < len(pods)


@pytest.mark.parametrize("name", BAD)
def test_pods_of_stable_are_untouched(run, name):
    pods = [change["object"] for change in run.changes_of(name, candidate=False)]
    assert len({pod["metadata"]["uid"] for pod in pods}) == 2
    assert not any(it["restartCount"] for pod in pods for it in pod["status"].get("containerStatuses", ()))
    if name != "flapping":  # it has had traffic, so stable may have shrunk
        assert not any("deletionTimestamp" in pod["metadata"] for pod in pods)
        assert set() < run.answers[name].keys() <= run.pod_names(name, candidate=False)


def test_no_request_fails_during_a_sound_rollout(run):
    assert [answer for name in SOUND for answer in run.answers[name] if isinstance(answer, int)] == []

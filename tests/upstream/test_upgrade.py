"""The last release begins a rollout on the real Kthena, and this version finishes it under requests."""

import json
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from datetime import timedelta
from itertools import count
from math import inf
from threading import Event

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.support.service_route import commit_objects, new_stage
from tests.reconcile.support.services import SERVING, model_serving, service
from tests.servers.api_server import wait_until
from tests.servers.engine import PORT, Engine, serve_engine
from tests.upgrade.unpacking import start_passes, unpack_release
from tests.upstream.clients import IMAGE
from tests.upstream.kthena import RealController, Release, serve_kthena
from tests.upstream.kube_proxy import serve_kube_proxy
from tests.upstream.kubelet import Kubelet, running
from tests.upstream.service_clients import calling, only
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD, disaggregated, with_spec

RELEASE = "ac81f745"
POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ms/chat
  strategy: Parallel
  renames: Accepted
  proof: Cluster
  gate: Once
  steps: [25%, 50%, 100%]
  soak: 10m
"""


def run_engine(pod, address):
    version = pod["spec"]["containers"][0]["image"].rpartition(":")[2]
    return serve_engine(Engine(deltas=({"content": f"This is {version}"},), keeps_alive=True), address, PORT)


@pytest.fixture(params=[True, False], ids=["direct apply", "synced"])
def stage(request, tmp_path_factory):
    folder, release = tmp_path_factory.mktemp("upgrade"), Release.from_environment()
    with ExitStack() as stack:
        server = stack.enter_context(serve_kthena(folder, release, "endpointslice")).server
        stack.enter_context(serve_kube_proxy(server, folder))
        stage = new_stage(server, folder, SERVING, apply=request.param, kthena=release.version)
        kubelet = Kubelet(server, stage.namespace, run_engine, shutdown_seconds=6)
        stage.players = [RealController(server, stage.namespace, stack.enter_context(running(kubelet)))]
        yield stage


def list_pods(stage, version, image="engine:"):
    """Return the UIDs of the pods of one version that are not being deleted."""
    pods = stage.server.ask("GET", f"/api/v1/namespaces/{stage.namespace}/pods").body["items"]
    return {
        pod["metadata"]["uid"]
        for pod in pods
        if pod["spec"]["containers"][0]["image"] == image + version
        and "deletionTimestamp" not in pod["metadata"]
    }


def run_old_until(stage, old, is_reached, merges=inf):
    """Run passes of the old release, and merge the gates that it opens, at most `merges` in all."""
    for _ in range(40):
        if not stage.settings["pipelines"][0]["apply"]:
            stage.sync()
        stage.players[0].tick()
        if is_reached():
            return
        stage.now += timedelta(seconds=stage.pace)
        request = {"settings": stage.settings, "now": stage.now.isoformat(), "abort": False}
        print(json.dumps(request), file=old.stdin, flush=True)
        if not json.loads(old.stdout.readline())["wrote"] and stage.gates() and len(stage.merged) < merges:
            stage.merge()
    raise AssertionError(f"the old release did not get there: {stage.images()} {status_of(stage.stands())}")


@pytest.mark.slow
def test_a_rollout_of_the_last_release_finishes_without_a_restart_or_a_second_approval(stage, tmp_path):
    specs = {"chat": model_serving("engine:v1", app="chat"), "service": service({"app": "chat"})}
    commit_objects(stage, **specs, rollout=POLICY)
    with start_passes(unpack_release(RELEASE, tmp_path)) as old:
        run_old_until(stage, old, lambda: len(list_pods(stage, "v1")) == 4)
        stable = list_pods(stage, "v1")
        with calling(stage, "chat", "chat") as clients:
            stage.change("engine:v1", "engine:v2")
            run_old_until(stage, old, lambda: len(list_pods(stage, "v2")) == 2)
            assert len(stage.merged) == 1
            candidate = list_pods(stage, "v2")

            for _ in range(60):
                stage.turn()
                assert not stage.gates()
                assert list_pods(stage, "v1") <= stable
                assert list_pods(stage, "v2") >= candidate
                candidate = list_pods(stage, "v2")
                if not list_pods(stage, "v1"):
                    break
            stage.until("Stable", merges=0)
            assert clients.sample() == only("v2")
    assert (list_pods(stage, "v2"), len(candidate)) == (candidate, 4)


SHORT_POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec: {workload: ms/chat, proof: Cluster, steps: [25%, 100%]}
"""


@pytest.mark.slow
@pytest.mark.derived
def test_a_short_policy_keeps_its_open_gate_and_gets_the_new_defaults_with_its_next_revision(stage, tmp_path):
    with_gpu = "name: main\n            resources: {limits: {nvidia.com/gpu: 1}}"
    chat = model_serving("engine:v1", app="chat").replace("name: main", with_gpu)
    commit_objects(stage, chat=chat, service=service({"app": "chat"}), rollout=SHORT_POLICY)
    with start_passes(unpack_release(RELEASE, tmp_path)) as old:
        run_old_until(stage, old, lambda: len(list_pods(stage, "v1")) == 4)
        stage.change("engine:v1", "engine:v2")
        run_old_until(stage, old, lambda: "100pct" in str(stage.gates()), merges=1)
    gates, stable, candidate = stage.gates(), list_pods(stage, "v1"), list_pods(stage, "v2")
    assert (len(gates), len(stable), len(candidate)) == (1, 3, 1)

    with calling(stage, "chat", "chat") as clients:
        for _ in range(3):
            stage.turn()
        assert (stage.gates(), list_pods(stage, "v1"), list_pods(stage, "v2")) == (gates, stable, candidate)
        policy = stage.until("Stable", merges=1).state.accepted.parsed_policy
        assert clients.sample() == only("v2")
    finished = list_pods(stage, "v2")
    assert (len(finished), candidate <= finished) == (4, True)
    assert (policy.gateway, [check for step in policy.steps for check in step.checks]) == (None, [])

    stage.change("engine:v2", "engine:v3")
    for _ in range(3):
        stage.turn()
    policy = stage.stands().state.accepted.parsed_policy
    assert (policy.gateway.services, len(policy.steps)) == (("chat",), 2)
    assert any(check.probe for check in policy.steps[0].checks)
    assert (len(stage.gates()), list_pods(stage, "v2")) == (1, finished)


@contextmanager
def numbered_requests(kthena):
    """Send requests with distinct prompts through the router, and collect the answer to each prompt."""
    answers = {}
    stopped = Event()

    def send():
        for number in count():
            if stopped.wait(0.05):
                return
            answers[f"request {number}"] = kthena.complete("chat", prompt=f"request {number}")

    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(send)
        try:
            yield answers
        finally:
            stopped.set()
            sending.result()


def read_weights(stage):
    rules = stage.live("ModelRoute", "chat-rollout").get("spec", {}).get("rules", ())
    return [[target["weight"] for target in rule["targetModels"]] for rule in rules]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("capacity", "weights"),
    [(None, [50, 50]), ({"maxSurge": 1}, [75, 25]), ({"maxSurge": 0, "maxUnavailable": 1}, [50, 50])],
    ids=["spare GPUs", "one spare group", "no spare GPU"],
)
def test_prefill_and_decode_groups_finish_the_rollout_of_the_last_release(
    environment, tmp_path, capacity, weights
):
    stage = environment.stage
    stage.pace = 300
    policy = {"proof": "Cluster", "gate": "Once", "steps": ["50%", "100%"], "capacity": capacity}
    files = with_spec(disaggregated(EXAMPLE), "rollout.yaml", **policy)
    environment.commit(with_spec(files, "chat.yaml", replicas=4))
    with start_passes(unpack_release(RELEASE, tmp_path / "release")) as old:
        run_old_until(stage, old, lambda: read_weights(stage) and len(list_pods(stage, OLD, IMAGE)) == 8)
        wait_until(lambda: environment.kthena.complete("chat") == IMAGE + OLD)
        with numbered_requests(environment.kthena) as answers:
            merged = len(stage.merged)
            stage.change(OLD, NEW)
            run_old_until(stage, old, lambda: read_weights(stage) == [weights])
            assert len(stage.merged) == merged + 1

            stage.until("Stable", merges=0)
            environment.settle()

    started = [pod.image.removeprefix(IMAGE) for pod in environment.kubelet.started]
    assert (started, stage.images()) == ([OLD] * 8 + [NEW] * 8, {IMAGE + NEW: 8})
    assert set(answers.values()) == {IMAGE + OLD, IMAGE + NEW}
    pods = defaultdict(list)
    for served in environment.engines.served:
        pods[served.body["prompt"]].append(("-prefill-" in served.pod, served.image))
    assert all(pods[prompt] == [(True, image), (False, image)] for prompt, image in answers.items())

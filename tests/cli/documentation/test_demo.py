"""Run the demo, and compare its story with the repositories that it leaves."""

import os
import runpy
import signal
import socket
import subprocess
import sys
import time

import pytest
import requests
import yaml

from tests import gitrepo
from tests.manual.guide import missing_lines
from tests.project.checkout import ROOT

pytestmark = pytest.mark.slow

DEMO = [sys.executable, str(ROOT / "examples/demo.py")]
ENVIRONMENT = {**os.environ, "LC_ALL": "C.UTF-8", "COLUMNS": "80"}


@pytest.fixture(scope="module")
def demo(tmp_path_factory):
    folder = tmp_path_factory.mktemp("demo")
    done = subprocess.run(DEMO, cwd=folder, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return folder / "demo", done.stdout + done.stderr


def test_story_has_a_respelling_a_full_canary_and_an_abort(demo):
    story = [
        '2. Rewrite "gpu: 1" as "1000m": nothing restarts ○○○○ stable',
        "merge gate half-traffic ○○○○●●● 50% traffic",
        "merge gate all-traffic ○○●●●● 100% traffic",
        "the service removes unused pods ●●●● stable",
        "merge gate canary-traffic ●●●●◆ 10% traffic",
        "gitops-rollout abort chat ●●●●◆ 0% traffic",
        "the service removes unused pods ●●●● aborted",
    ]
    assert missing_lines(story, demo[1]) == []


def test_simulated_scene_rolls_back_without_a_merge(demo):
    story = [
        "5. Simulated: 0.11.0 fails 5% of its requests, and nobody is watching",
        "the service starts a canary ●●●●◆ 0% traffic",
        "the service shifts traffic ●●●●◆ 10% traffic",
        "errors: share of failed requests 5% (limit 1%), 510 requests in 4m15s",
        "the service rolls back ●●●●◆ 0% traffic",
        "the service removes unused pods ●●●● rolled back",
    ]
    assert missing_lines(story, demo[1]) == []


def test_last_scene_points_to_the_open_gate(demo):
    story = [
        "6. Revert the bad update. Update a Dynamo graph, and start a Deployment's canary",
        "● dgd/answers 1/2 needs approval: gate half; dynamo 1.1.0 → 1.1.1",
        "Start with dgd/answers.",
    ]
    assert missing_lines(story, demo[1]) == []


def test_the_probe_stops_wrong_answers_before_any_traffic(demo):
    scene = demo[1].partition("\n7. ")[2]
    story = [
        "failed: /v1/chat/completions of chat: the candidate gives wrong answers, unlike stable (7 of 7)",
        '"What is the capital of France?" content "The answer is Paris, as far as '
        'content "The answer is Sydney, as far as',
        "the service starts a canary ●●●●◆ 0% traffic",
        "the service removes unused pods ●●●● rolled back",
    ]
    assert (missing_lines(story, scene), "shifts traffic" in scene) == ([], False)


def test_a_deployment_is_left_in_its_canary(demo):
    assert missing_lines(["◐ deploy/coder 1/2 soaking, 60m left; vllm 0.10.1 → 0.10.2"], demo[1]) == []


def test_the_check_of_the_simulated_scene_passes_a_version_within_its_limit():
    simulate_update = runpy.run_path(ROOT / "examples/demo_rollback.py")["simulate_update"]
    before = (ROOT / "examples/05-canary-by-requests/specs/chat.yaml").read_text(encoding="utf-8")
    policy = (ROOT / "examples/demo-policy.yaml").read_text(encoding="utf-8")
    first, *_, last = simulate_update(before, before.replace("0.10.1", "0.10.2"), policy, 0.001)
    assert (last.state.rejected, last.state.candidate) == (None, None)
    assert last.state.stable != first.state.stable


def test_output_branch_ends_on_the_good_revision(demo):
    output = demo[0] / "output.git"
    paths = (path for path in gitrepo.paths(output) if "/chat/capacity/modelserving" in path)
    manifests = (gitrepo.read(output, "main", path) for path in paths)
    (workload,) = (manifest for manifest in manifests if yaml.safe_load(manifest)["spec"]["replicas"])
    route = gitrepo.read(output, "main", "rollouts/serving/chat/traffic/httproute.yaml")
    assert ("vllm:0.10.2" in workload, "replicas: 4" in workload, route.count("weight:")) == (True, True, 1)
    assert len([path for path in gitrepo.paths(output) if "/chat/capacity/revisions/" in path]) == 3


def test_options_show_every_command_and_serve_the_dashboard(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = [*DEMO, "--verbose", "--dashboard", "--port", str(port)]
    log = tmp_path / "log"
    with (
        log.open("w") as file,
        subprocess.Popen(command, cwd=tmp_path, env=ENVIRONMENT, stdout=file) as process,
    ):
        try:
            page = ""
            while "answers" not in page and process.poll() is None:
                time.sleep(0.5)
                try:
                    page = requests.get(f"http://127.0.0.1:{port}/", timeout=30).text
                except requests.ConnectionError:
                    continue
        finally:
            process.send_signal(signal.SIGTERM)
    assert ("chat" in page, "answers" in page, process.returncode) == (True, True, 0)
    assert ("serving/coder" in page, "Soaking" in page) == (True, True)
    shown = [
        "$ gitops-rollout once",
        "$ git -C output pull --quiet --no-ff --no-edit origin "
        "gitops-rollout/gate/serving/ms-chat/1-canary-7c99958a",
        "$ gitops-rollout abort chat",
    ]
    assert missing_lines(shown, log.read_text(encoding="utf-8")) == []

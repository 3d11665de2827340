"""The CI jobs of example 09 start for a waiting gate, and their verdict reaches the rollout."""

import os
import shutil
import subprocess
import sys

import pytest
import yaml

from gitops_rollout.forge.pull_requests.gate_status import GATE_STATUS_NAME
from gitops_rollout.planner.state.external_checks import verdict_of
from tests.forge.support.fake_testbeds import TOKEN, on_github
from tests.forge.support.team import create_team
from tests.forge.support.testbed import OUTPUT, STRANGER
from tests.programs import program
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.servers.canary_gateway import RIGHT_ANSWERS, serve_gateway

EXAMPLE = ROOT / "examples/09-external-evaluation"
ROLLOUT = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ModelServing/chat
  strategy: Parallel
  renames: Accepted
  gateway:
    parentRefs: [{name: edge}]
    canaryHeader: {name: x-chat-canary, value: "true"}
    backend: Service
    targetPort: 8000
  steps:
  - name: tenth
    replicas: 25%
    traffic: {weight: 10}
    checks: [{name: eval, external: true, beforeTraffic: true}]
  - 100%
"""


def load(name):
    return yaml.safe_load((EXAMPLE / "ci" / name).read_text(encoding="utf-8"))


def wait_for_check(ground, folder):
    """Return a team whose rollout of chat waits for its evaluation."""
    team = create_team(ground, folder)
    for tag in ("vllm:1", "vllm:2"):
        team.commit({"specs/rollout.yaml": ROLLOUT, "specs/chat.yaml": serving(image=tag)})
        team.settle()
        while team.gates() and not team.request().content.draft:
            team.merge()
            team.settle()
    return team


def run_job(ground, folder, gateway):
    """Run the job's commands with the variables that its forge documents."""
    shutil.copytree(EXAMPLE, folder / "evaluation", dirs_exist_ok=True)
    variables = {"PATH": os.environ["PATH"], "FORGE_TOKEN": TOKEN, "PYTHON": sys.executable}
    if ground.kind == "github":
        script = load("github.yml")["jobs"]["evaluate"]["steps"][-1]["run"]
        variables |= {
            "GITHUB_API_URL": f"{ground.server_url}/api/v3",
            "GITHUB_REPOSITORY": ground.repository,
            "GITHUB_SERVER_URL": "https://github.test",
            "GITHUB_RUN_ID": "7",
        }
    else:
        script = "\n".join(load("gitlab-ci.yml")["rollout-evaluation"]["script"])
        variables |= {
            "GITLAB_CI": "true",
            "CI_API_V4_URL": f"{ground.server_url}/api/v4",
            "CI_PROJECT_PATH": ground.repository,
            "CI_JOB_URL": "https://gitlab.test/jobs/7",
        }
    assert "${{" not in script
    script = script.replace("https://chat.example.com", gateway).replace("rollouts", OUTPUT)
    command = ["bash", "-ec", f'pip() {{ :; }}\npython() {{ "$PYTHON" "$@"; }}\n{script}']
    return subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)


@pytest.mark.slow
@pytest.mark.parametrize("ground", ["github", "gitlab"], indirect=True)
@pytest.mark.parametrize(
    ("candidate", "passed", "reason"),
    [(RIGHT_ANSWERS, True, "3 of 3 answers correct"), ((200, "42"), False, "1 of 3 answers correct")],
)
def test_the_job_reports_one_verdict_for_our_own_gate(ground, tmp_path, candidate, passed, reason):
    team = wait_for_check(ground, tmp_path)
    gate = team.request()
    copy = ground.hosted.requests[ground.propose(STRANGER, gate.branch, fork=True)]
    copy.body = gate.content.body
    copy.commit = ground.hosted.git("commit-tree", f"{OUTPUT}^{{tree}}", "-m", copy.body)
    with serve_gateway(candidate) as gateway:
        runs = [run_job(ground, tmp_path, gateway) for _ in range(2)]
    assert [(run.stdout, run.stderr) for run in runs] == [(f"{gate.commit}: {reason}\n", ""), ("", "")]
    verdict = verdict_of(team.poll().workloads[0].state, "eval")
    assert (verdict.passed, verdict.reason, verdict.link[-2:]) == (passed, reason, "/7")


@pytest.mark.slow
def test_the_service_sets_the_status_that_starts_the_github_workflow(tmp_path):
    with on_github(tmp_path) as ground:
        commit = wait_for_check(ground, tmp_path).request().commit
    condition = load("github.yml")["jobs"]["evaluate"]["if"]
    assert f"github.event.context == '{GATE_STATUS_NAME}'" in condition
    assert [status["context"] for status in ground.hosted.status_log[commit]] == [GATE_STATUS_NAME]
    assert "commit.message, 'eval=ready')" in condition
    assert "eval=ready" in ground.hosted.git("log", "-1", "--format=%B", commit)


@pytest.mark.real
def test_the_github_workflow_passes_actionlint():
    command = [program("actionlint"), EXAMPLE / "ci/github.yml"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (result.returncode, result.stdout) == (0, "")

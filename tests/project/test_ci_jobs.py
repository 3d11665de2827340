"""The CI examples are valid, and their commands work against local repositories."""

import json
import os
import subprocess
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest
import yaml

from gitops_rollout.api.settings.parsing import read_settings
from tests import gitrepo
from tests.cli.support.plain_servers import server
from tests.programs import program
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World

CI = ROOT / "deploy/ci"
FORGES = pytest.mark.parametrize("forge", ["github", "gitlab"])
PROGRAMS = {
    "gitops-rollout": f'PYTHONPATH="{ROOT}" exec "{sys.executable}" -m gitops_rollout "$@"',
    # Installing takes a minute and the network: only check that the files are where the job says.
    "pip": 'test -f "$4" && test -f "${5%\\[image\\]}/pyproject.toml"',
}


def load(path):
    return yaml.safe_load((CI / path).read_text(encoding="utf-8"))


def script(forge, job):
    """Return a job's commands, with the shell options that its runner sets."""
    if forge == "gitlab":
        file = load("gitlab/gitlab-ci.yml")
        name = {"rollout": "rollout", "diff": "rollout-diff"}[job]
        return "\n".join(["set -eo pipefail", *file["default"]["before_script"], *file[name]["script"]])
    workflow = load(f"github/{job}.yml")
    options = "-eo pipefail" if "defaults" in workflow else "-e"
    (steps,) = (definition["steps"] for definition in workflow["jobs"].values())
    commands = [step["run"] for step in steps if "run" in step and "if" not in step]
    return "\n".join([f"set {options}", *commands])


def run_job(world, forge, job, branch="main", **overrides):
    """Run a job in a fresh checkout, as deep as the job asks for, and without a cache."""
    runner = world.folder / f"runner-{len(list(world.folder.glob('runner-*')))}"
    (runner / "bin").mkdir(parents=True)
    for name, body in PROGRAMS.items():
        (runner / "bin" / name).write_text(f"#!/bin/sh\n{body}\n")
        (runner / "bin" / name).chmod(0o755)
    depth = ["--depth=2"] if forge == "github" else []
    gitrepo.git(runner, "clone", "--quiet", *depth, "--branch", branch, f"file://{world.source}", "specs")
    tool = {"TOOL_URL": str(world.folder / "tool.git"), "TOOL_COMMIT": "main"}
    variables = {
        **tool,
        **{f"ROLLOUT_{name}": value for name, value in tool.items()},
        **dict.fromkeys(("RUNNER_TEMP", "TMPDIR", "XDG_CACHE_HOME", "HOME"), str(runner)),
        "PATH": f"{runner / 'bin'}:{os.environ['PATH']}",
        "APP_KEY": "a key",
        "GITHUB_STEP_SUMMARY": str(runner / "summary"),
        "CI_MERGE_REQUEST_DIFF_BASE_SHA": gitrepo.head(world.source),
        **overrides,
    }
    command = ["bash", "-c", script(forge, job)]
    result = subprocess.run(
        command, cwd=runner / "specs", env=variables, capture_output=True, text=True, check=False
    )
    if (runner / "summary").exists():
        result.stdout += (runner / "summary").read_text()
    return result


@pytest.fixture
def world(tmp_path, forge):
    """The example's settings with local repositories, and so without a forge."""
    world, settings = World(tmp_path), load(f"{forge}/gitops-rollout.yaml")
    (pipeline,) = settings["pipelines"]
    del pipeline["forge"], pipeline["credentials"]
    pipeline["source"]["url"], pipeline["output"]["url"] = str(world.source), str(world.output)
    world.commit({"gitops-rollout.yaml": yaml.safe_dump(settings), "specs/chat.yaml": serving()})
    tool = {path: (ROOT / path).read_bytes() for path in ("pyproject.toml", ".ci/constraints.txt")}
    gitrepo.commit_files(gitrepo.make_bare(tmp_path / "tool.git"), "main", tool)
    return world


@pytest.mark.real
def test_the_github_workflows_pass_actionlint():
    workflows = sorted((CI / "github").glob("*.yml"))
    result = subprocess.run([program("actionlint"), *workflows], capture_output=True, text=True, check=False)
    assert (len(workflows), result.returncode, result.stdout) == (2, 0, "")


def test_the_gitlab_jobs_use_only_known_keywords():
    file = load("gitlab/gitlab-ci.yml")
    assert set(file.pop("default")) <= {"image", "before_script"}
    for job in file.values():
        assert set(job) <= {"rules", "resource_group", "interruptible", "timeout", "variables", "script"}
        assert [set(rule) for rule in job["rules"]] == [{"if"}]
        assert all(isinstance(line, str) for line in job["script"])


@FORGES
def test_the_settings_are_valid(forge):
    (pipeline,) = read_settings(load(f"{forge}/gitops-rollout.yaml")).pipelines
    assert pipeline.forge.kind == forge


@pytest.mark.slow
@FORGES
def test_the_scheduled_job_opens_a_gate(world, forge):
    for tag in (1, 2):
        world.commit({"specs/chat.yaml": serving(image=f"engine:{tag}")})
        result = run_job(world, forge, "rollout")
        assert result.returncode == 0, result.stderr
    assert len(world.gates()) == 1


@pytest.mark.slow
@FORGES
def test_the_check_shows_a_restart_and_fails_for_a_refused_spec(world, forge):
    results = []
    for branch, spec in (("good", serving(image="engine:2")), ("bad", serving(extra="  bad: 1\n"))):
        gitrepo.point(world.source, branch, gitrepo.head(world.source))
        gitrepo.commit_files(world.source, branch, {"specs/chat.yaml": spec})
        results.append(run_job(world, forge, "diff", branch))
    assert [result.returncode for result in results] == [0, 3], results
    assert "engine:1 → engine:2" in results[0].stdout
    assert "spec.bad" in results[1].stdout + results[1].stderr


@pytest.mark.slow
@pytest.mark.parametrize("forge", ["gitlab"])
def test_a_merged_results_pipeline_leaves_out_the_restarts_of_other_requests(world, forge):
    fork_point = gitrepo.head(world.source)
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    target = gitrepo.head(world.source)
    gitrepo.point(world.source, "merged", target)
    gitrepo.commit_files(world.source, "merged", {"README.md": "Our models"})
    bases = {"CI_MERGE_REQUEST_DIFF_BASE_SHA": fork_point, "CI_MERGE_REQUEST_TARGET_BRANCH_SHA": target}
    result = run_job(world, forge, "diff", "merged", **bases)
    assert (result.returncode, "NO_CHANGE" in result.stdout) == (0, True), result


@pytest.fixture
def comments():
    """GitHub's comments on pull request 7, and the API's address. Others' comments fill the first page."""
    stored = [{"id": n, "user": {"login": "eve"}, "body": "<!-- gitops-rollout diff -->"} for n in range(100)]

    class Handler(BaseHTTPRequestHandler):
        def answer(self):
            path, _, page = self.path.removeprefix("/repos/team/fleet/issues/").partition(
                "?per_page=100&page="
            )
            sent = json.loads(self.rfile.read(int(self.headers.get("Content-Length", "0"))) or "{}")
            assert self.headers["Authorization"] == "Bearer token"
            assert len(sent.get("body", "")) <= 65_536
            if (self.command, path) == ("POST", "7/comments"):
                stored.append({"id": len(stored), "user": {"login": "github-actions[bot]"}, **sent})
            elif self.command == "PATCH":
                stored[int(path.removeprefix("comments/"))].update(sent)
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(stored[(int(page) - 1) * 100 :][:100] if page else {}).encode())

        do_GET = do_POST = do_PATCH = answer  # noqa: N815

    with HTTPServer(("127.0.0.1", 0), Handler) as api:
        Thread(target=api.serve_forever, daemon=True).start()
        yield stored, f"http://127.0.0.1:{api.server_port}"
        api.shutdown()


@pytest.mark.slow
@pytest.mark.parametrize("forge", ["github"])
def test_the_workflow_keeps_one_comment_without_settings(world, forge, comments):
    stored, url = comments
    step = load("github/diff.yml")["jobs"]["diff"]["steps"][-1]
    variables = {
        "PATH": os.environ["PATH"],
        "TOKEN": "token",
        "NUMBER": "7",
        "GITHUB_API_URL": url,
        "GITHUB_REPOSITORY": "team/fleet",
    }

    def comment(folder):
        command = ["bash", "-eo", "pipefail", "-c", step["run"]]
        subprocess.run(command, env={**variables, "RUNNER_TEMP": str(folder)}, check=True)
        assert len(stored) <= 101
        return "".join(own["body"] for own in stored[100:])

    world.commit({"gitops-rollout.yaml": None, "specs/chat.yaml": None, "llm/chat.yaml": server()})
    bodies = []
    harmless = server() + "# no change\n"
    for index, spec in enumerate((harmless, server("v2"), harmless)):
        gitrepo.point(world.source, "edit", gitrepo.head(world.source))
        gitrepo.commit_files(world.source, "edit", {"llm/chat.yaml": spec})
        assert run_job(world, forge, "diff", "edit").returncode == 0
        bodies.append(comment(world.folder / f"runner-{index}"))
    assert bodies[0] == ""
    assert bodies[1].splitlines()[1].startswith("## `chat` restarts for a change of `image` (4 pods, 8 GPUs)")
    assert ("No model server restarts" in bodies[2], "RESTART" in bodies[2]) == (True, False)
    assert "The comparison failed" in comment(world.folder)
    (world.folder / "report.md").write_text("- `a → b`\n" * 9000)
    assert "- `a → b`\n\n**The rest is in the job summary.**" in comment(world.folder)

"""A command tunes its interpreter for the imports, and loads only the clients that its settings name."""

import json
import subprocess
import sys

import pytest

from tests.gitrepo import commit_files, make_bare
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow

SCRIPT = """
import atexit, gc, json, sys
from gitops_rollout.__main__ import main
atexit.register(lambda: print(json.dumps({"collects": gc.isenabled(), "modules": [*sys.modules]})))
main()
"""


def run_process(folder, *arguments):
    result = subprocess.run(
        [sys.executable, "-c", SCRIPT, *arguments], cwd=folder, capture_output=True, text=True, check=False
    )
    return result.returncode, json.loads(result.stdout.splitlines()[-1])


def test_an_idle_pass_loads_no_client_and_collects_garbage(tmp_path):
    source, output = make_bare(tmp_path / "source.git"), make_bare(tmp_path / "output.git")
    commit_files(source, "main", {"specs/chat.yaml": serving()})
    pipeline = {"source": {"url": str(source)}, "output": {"url": str(output)}}
    settings = {"cache": str(tmp_path / "cache"), "pipelines": [pipeline]}
    (tmp_path / "gitops-rollout.yaml").write_text(json.dumps(settings))

    code, process = [run_process(tmp_path, "once") for _ in range(3)][-1]

    assert (code, process["collects"]) == (0, True)
    unused = {"gitops_rollout.forge.sync", "kubernetes", "promql_parser", "requests", "urllib3"}
    if sys.version_info >= (3, 15):
        unused.add("gitops_rollout.reconcile.guards.decide")
    assert unused & {*process["modules"]} == set()


def test_the_service_loads_the_planner_at_its_start(tmp_path):
    (tmp_path / "gitops-rollout.yaml").write_text("pipelines: 1")

    code, process = run_process(tmp_path, "run")

    assert code == 2
    assert "gitops_rollout.reconcile.guards.decide" in process["modules"]

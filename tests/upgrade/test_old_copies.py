"""A copy of an earlier release that still runs leaves alone what this release has written."""

import json
import os
import subprocess
import sys

import pytest

from gitops_rollout.planner.state.format_version import FORMAT
from tests import gitrepo
from tests.cli.shell import create_team
from tests.reconcile.support.fleet import with_args
from tests.reconcile.support.specs import serving
from tests.upgrade.recordings import RELEASES
from tests.upgrade.unpacking import unpack_release

pytestmark = pytest.mark.slow
FORMATS = {
    "19c8bc9": 1,
    "f067b3e": 1,
    "8ccefc7": 1,
    "ec34d12": 2,
    "a3b91c9b": 3,
    "f2e99fd0": 4,
    "813d08dd": 5,
    "b703a9ee": 6,
    "ac81f745": 7,
}
POLICY = """
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec: {workload: ms/chat, steps: [1, 50%%, 100%%], %s}
"""


@pytest.fixture(scope="module", params=sorted(folder.name for folder in RELEASES.iterdir()))
def release(request):
    return request.param


@pytest.fixture(scope="module")
def run_old(release, tmp_path_factory):
    """Run a command of an earlier release, which is unpacked from this project's history."""
    folder = unpack_release(release, tmp_path_factory.mktemp(release))

    def run(team, *arguments):
        settings = team.settings
        if FORMATS[release] == 1:  # these releases do not know Kthena v1.1
            settings = team.folder / "old-settings.yaml"
            settings.write_text(team.settings.read_text().replace("v1.1", "main"))
        where = ["--config", str(settings), "--cache", str(team.folder / "old-cache")]
        command = [sys.executable, "-m", "gitops_rollout", *arguments, *where]
        environment = os.environ | {"PYTHONPATH": str(folder)}
        return subprocess.run(
            command, cwd=folder, env=environment, capture_output=True, text=True, check=False
        )

    return run


@pytest.mark.parametrize("policy", ["soak: 0s", "strategy: Parallel, renames: Accepted"])
def test_an_old_pass_undoes_no_step_and_no_abort_and_closes_no_gate(release, run_old, policy, tmp_path):
    team = create_team(tmp_path)
    team.configure("name: default")
    spec = serving(replicas=4)
    is_outdated = FORMATS[release] < FORMAT

    def assert_left_alone(*arguments):
        before = gitrepo.branches(team.output)
        result = run_old(team, *arguments)
        assert gitrepo.branches(team.output) | {"main": before["main"]} == before, result.stderr
        changed = gitrepo.git(team.output, "diff", "--name-only", before["main"], "main").split()
        assert changed in ([], ["rollouts/.gitattributes"])  # the first release has other attributes
        assert ("newer version" in " ".join((result.stdout + result.stderr).split())) == is_outdated
        assert is_outdated or result.returncode == 0, result.stderr
        return result.returncode

    team.commit({"chat.yaml": spec, "policy.yaml": POLICY % policy})
    team.settle()
    team.commit({"chat.yaml": spec.replace("image: ", "image: mirror.")})
    team.settle()
    gitrepo.merge(team.output, "main", *team.gates())
    team.settle()
    assert team.gates()
    assert_left_alone("once")
    if is_outdated:
        exit_code = assert_left_alone("abort", "ms/chat", "-n", "serving")
        assert exit_code != 0 or release in ("19c8bc9", "f067b3e")  # those only print the reason
        assert team("abort", "chat").code == 0
    else:
        assert run_old(team, "abort", "ms/chat", "-n", "serving").returncode == 0
        team.settle()
        assert team("status", "-o", "json").json["workloads"][0]["reason"] == "RollingBack"
    assert_left_alone("once")


@pytest.mark.parametrize("release", ["813d08dd"], indirect=True)
def test_a_resizing_that_an_old_release_began_keeps_its_gate(run_old, tmp_path):
    team = create_team(tmp_path)
    team.configure("name: default")
    small = serving(replicas=4)
    large = serving(replicas=2).replace("image: ", "args: [--tensor-parallel-size=2]\n            image: ")
    for spec in (small, large):
        team.commit({"chat.yaml": spec, "policy.yaml": POLICY % "strategy: Parallel, renames: Accepted"})
        run_old(team, "once")
    gitrepo.merge(team.output, "main", *team.gates())
    run_old(team, "once")
    before = gitrepo.branches(team.output)
    assert team.gates()
    team.settle()
    assert gitrepo.branches(team.output) == before


class Regions:
    """Staging, and two regions after it. `run` is the release that runs their commands."""

    NAMES = ("staging", "eu", "us")

    def __init__(self, team, run):
        self.team = team
        self.run = run
        pipelines = [
            {
                "name": name,
                "after": [] if name == "staging" else ["staging"],
                "source": {"url": str(team.source), "paths": [f"specs/{name}"]},
                "output": {"url": str(team.output), "root": name},
                "kthena": "v1.1",
            }
            for name in self.NAMES
        ]
        team.settings.write_text(json.dumps({"pipelines": pipelines}))
        team.commit({f"{name}/policy.yaml": POLICY % "onNewRevision: Wait" for name in self.NAMES})
        self.commit(serving(replicas=4, image="engine:1"))

    def upgrade(self):
        self.run = lambda team, *arguments: team(*arguments)
        self.run(self.team, "once")

    def commit(self, spec, *names):
        self.team.commit({f"{name}/chat.yaml": spec for name in names or self.NAMES})
        self.run(self.team, "once")

    def list_gates(self, name):
        output = self.team.output
        return [
            gate for gate in self.team.gates() if gitrepo.git(output, "diff", f"main...{gate}", "--", name)
        ]

    def step(self, name):
        gitrepo.merge(self.team.output, "main", *self.list_gates(name))
        self.run(self.team, "once")

    def finish(self, name):
        while self.list_gates(name):
            self.step(name)

    def read_spec(self, name):
        return gitrepo.read(self.team.output, "main", f"{name}/serving/chat/capacity/modelserving.yaml")


@pytest.mark.parametrize("release", ["b703a9ee"], indirect=True)
def test_an_abort_of_an_old_release_holds_the_commit_that_was_queued_behind_it(run_old, tmp_path):
    regions = Regions(create_team(tmp_path), run_old)
    bad = serving(replicas=4, image="engine:2")
    regions.commit(bad)
    regions.finish("staging")
    regions.step("eu")
    regions.commit(with_args("--log")(bad))
    assert run_old(regions.team, "abort", "chat", "--pipeline", "eu").returncode == 0
    regions.upgrade()
    for name in regions.NAMES:
        regions.finish(name)
    assert ["engine:2" in regions.read_spec(name) for name in regions.NAMES] == [True, False, False]
    regions.commit(serving(replicas=4, image="engine:3"))
    for name in regions.NAMES:
        regions.finish(name)
        assert "engine:3" in regions.read_spec(name)


@pytest.mark.parametrize("release", ["b703a9ee"], indirect=True)
def test_an_image_that_an_old_release_started_in_one_region_alone_keeps_its_gate(run_old, tmp_path):
    regions = Regions(create_team(tmp_path), run_old)
    regions.commit(serving(replicas=4, image="engine:2"), "eu")
    regions.step("eu")
    (gate,) = regions.list_gates("eu")
    regions.upgrade()
    assert regions.list_gates("eu") == [gate]
    regions.finish("eu")
    status = regions.team.json("status", "--pipeline", "eu")["workloads"][0]
    assert (status["reason"], "engine:2" in regions.read_spec("eu")) == ("Stable", True)


@pytest.mark.parametrize("release", ["b703a9ee"], indirect=True)
def test_after_a_rollback_of_an_old_release_its_image_returns_only_by_a_merge(run_old, tmp_path):
    team = create_team(tmp_path)
    team.configure("name: default")
    bad = serving(replicas=4, image="engine:2")

    def finish_with_old():
        while run_old(team, "once").returncode == 0 and team.gates():
            gitrepo.merge(team.output, "main", *team.gates())

    for spec in (serving(replicas=4, image="engine:1"), bad):
        team.commit({"chat.yaml": spec})
        finish_with_old()
    assert run_old(team, "rollback", "chat", "--now").returncode == 0
    finish_with_old()
    team.commit({"chat.yaml": with_args("--log")(bad)})
    team.settle()
    (workload,) = team.json("status")["workloads"]
    assert ("engine:2" in team.published(), workload["reason"]) == (False, "WaitingForGate")
    assert "VALUES_REJECTED" in [note["code"] for note in workload["notes"]]

"""Run the examples.

Each example is published, changed once and approved gate by gate until it completes.
"""

import os
import re
import subprocess
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from docs.generators.picture import PICTURE, render_picture
from gitops_rollout.cluster.observe.sync_status import SYNCED, compare_with_live
from gitops_rollout.planner import route_sync
from tests import programs
from tests.cli.shell import BIN, Team, create_team
from tests.cli.support.builds import build_every_commit
from tests.planner.support.graphs import ALL_GATES as GRAPH_GATES
from tests.planner.support.routed import ALL_GATES
from tests.project.checkout import ROOT
from tests.servers.api_server import Answer, ApiServer
from tests.servers.crds import DYNAMO, KTHENA, MODEL_ROUTES, PLURALS, ROUTES, install_crds

pytestmark = [pytest.mark.slow, pytest.mark.derived]


@dataclass(frozen=True)
class Example:
    """A folder of examples/, the edit that starts its rollout, and the steps expected to follow."""

    folder: str
    workload: str
    file: str
    old: str
    new: str
    steps: tuple[str, ...]


ROUTER_GATES = (
    *(
        "attach",
        "attach-traffic",
        "canary",
        "canary-traffic",
        "tenth-traffic",
        "half",
        "half-traffic",
        "drained",
    ),
    *("all", "all-traffic", "drained"),
)
EXAMPLES = [
    Example("01-first-rollout", "chat", "chat.yaml", "0.10.1", "0.10.2", ("1", "50pct", "100pct", "drained")),
    Example("14-in-place", "chat", "chat.yaml", "0.10.1", "0.10.2", ("1", "50pct", "100pct")),
    Example("02-role-by-role", "search", "search.yaml", "0.5.2", "0.5.3", ("1", "100pct")),
    Example("10-engine-config", "chat", "engine.yaml", "dtype: auto", "dtype: fp8", ("1", "100pct")),
    Example(
        "04-dynamo-graph",
        "answers",
        "answers.yaml",
        "1.1.0",
        "1.1.1",
        ("half", "half-traffic", "drained", "all", "all-traffic", "drained", "drained"),
    ),
    Example(
        "03-kustomize-overlay",
        "embed",
        "production/kustomization.yaml",
        "2.4.1",
        "2.5.0",
        ("canary", "half", "all"),
    ),
    Example("11-helm-chart", "chat", "production/values.yaml", "0.10.1", "0.10.2", ("1", "50pct", "100pct")),
    Example(
        "05-canary-by-requests",
        "chat",
        "chat.yaml",
        "0.10.1",
        "0.10.2",
        ("attach", "attach-traffic", *ALL_GATES[:-1]),
    ),
    Example(
        "07-parallel", "chat", "chat.yaml", "0.10.1", "0.10.2", ("1", "50pct", "100pct", "100pct", "drained")
    ),
    Example(
        "06-graph-by-requests",
        "assist",
        "assist.yaml",
        "1.1.0",
        "1.1.1",
        ("attach", *GRAPH_GATES[:-1]),
    ),
    Example(
        "12-kthena-router",
        "chat",
        "chat.yaml",
        "0.10.1",
        "0.10.2",
        ROUTER_GATES,
    ),
    Example("13-deployment", "coder", "coder.yaml", "0.10.1", "0.10.2", ("canary", "all", "drained")),
]


TESTED_ELSEWHERE = ("08-unattended-canary", "09-external-evaluation")
"""Examples that need more than approvals. tests/e2e and the tests of `check` roll them out."""


def require_programs(folder: str) -> None:
    """Skip the test if the example needs helm and there is none."""
    if "helm" in folder:
        programs.program("helm")


def test_every_example_is_run() -> None:
    folders = {
        path.name for path in (ROOT / "examples").iterdir() if path.is_dir() and path.name[0].isdigit()
    }
    assert folders == {example.folder for example in EXAMPLES} | set(TESTED_ELSEWHERE)


@pytest.mark.parametrize("folder", [*(example.folder for example in EXAMPLES), *TESTED_ELSEWHERE])
def test_the_commands_of_an_example_can_be_copied(folder: str, program: Path, tmp_path: Path) -> None:
    require_programs(folder)
    page = ROOT / "examples" / folder / "README.md"
    (block,) = re.findall(r"^```sh\n(.*?)^```$", page.read_text(encoding="utf-8"), re.S | re.M)
    environment = {**os.environ, "PATH": f"{program}:{BIN}:{os.environ['PATH']}"}
    command = ["bash", "-euc", block.replace("/tmp/", f"{tmp_path}/")]
    result = subprocess.run(
        command, cwd=page.parent, env=environment, capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stderr
    assert ("RESTART" in result.stdout) or ("Passed" in result.stdout)


@dataclass(frozen=True)
class CompletedExample:
    """A completed rollout of an example. `commits` holds the objects of each output commit, newest first."""

    example: Example
    team: Team
    steps: list[str]
    commits: list[list[dict[str, Any]]]


@pytest.fixture(
    scope="module",
    params=[pytest.param(example, id=example.folder) for example in EXAMPLES],
)
def played(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> CompletedExample:
    """Publish each example, change it and approve every gate."""
    example: Example = request.param
    require_programs(example.folder)
    team = create_team(tmp_path_factory.mktemp(example.folder))
    team.configure("configMaps: Versioned")
    specs = ROOT / "examples" / example.folder / "specs"
    team.copy(specs)
    # Ten minutes is too long to wait; a separate test covers the soak.
    text = (specs / example.file).read_text(encoding="utf-8").replace("soak: 10m", "soak: 0s")
    team.commit({example.file: text})
    assert team("once").code == 0
    team.commit({example.file: text.replace(example.old, example.new)})
    assert team("once").code == 0
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(route_sync, "SYNC_TIME", timedelta())  # so are two minutes, before `drained`
        steps = approve_all(team, example.workload)
    return CompletedExample(
        example, team, steps, build_every_commit(team.output, tmp_path_factory.mktemp("built"))
    )


def test_an_example_goes_from_one_revision_to_the_next(played: CompletedExample) -> None:
    team, example = played.team, played.example
    assert played.steps == [*example.steps, "complete"]
    (workload,) = team.json("status")["workloads"]
    assert (workload["reason"], workload["candidate"], team.gates()) == ("Stable", None, [])
    rendered = team("render", f"{kind_alias(team)}/{example.workload}", "-n", "serving")
    assert example.new in rendered.out
    assert len(played.commits) > len(example.steps)
    kinds = [{obj["kind"] for obj in objects} for objects in played.commits]
    assert all(workload["kind"] in commit_kinds for commit_kinds in kinds)


def test_api_server_accepts_every_commit_of_an_example(played: CompletedExample, server: ApiServer) -> None:
    install_crds(server, KTHENA, DYNAMO, *ROUTES, *MODEL_ROUTES)
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "serving"}})
    for objects in reversed(played.commits):
        answers = [server.apply(obj, PLURALS[obj["kind"]]) for obj in objects]
        assert [answer.body for answer in answers if answer.status not in (200, 201)] == []
        seen = [compare_with_live(obj, answer.body) for obj, answer in zip(objects, answers, strict=True)]
        assert [status.message for status in seen if status != SYNCED] == []
        again = [server.apply(obj, PLURALS[obj["kind"]]) for obj in objects]
        assert [resource_version(answer) for answer in again] == [
            resource_version(answer) for answer in answers
        ]


def resource_version(answer: Answer) -> str:
    return str(answer.body["metadata"]["resourceVersion"])


def kind_alias(team: Team) -> str:
    """Return the command-line alias of the only workload's kind."""
    (workload,) = team.json("status")["workloads"]
    return {"ModelServing": "ms", "DynamoGraphDeployment": "dgd", "Deployment": "deploy"}[workload["kind"]]


def approve_all(team: Team, workload: str) -> list[str]:
    """Approve gates until none is left and return their steps. A gate that is still soaking is retried."""
    steps: list[str] = []
    for _ in range(60):
        gate = team.json("once") and team.json("status")["workloads"][0]["gate"]
        if gate is None:
            return steps
        if (
            team(
                "gate", "approve", f"{kind_alias(team)}/{workload}", "-n", "serving", "--step", gate["step"]
            ).code
            == 0
        ):
            steps.append(gate["step"])
    raise AssertionError(f"no end after {steps}")


def test_the_picture_of_the_readme_is_a_run_of_the_first_example(tmp_path: Path) -> None:
    assert render_picture(tmp_path) == PICTURE.read_text(encoding="utf-8"), "make docs draws it again"


def test_approve_waits_for_the_route_instead_of_failing(team: Team, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(route_sync, "SYNC_TIME", timedelta(seconds=3))
    example = EXAMPLES[0]
    specs = ROOT / "examples" / example.folder / "specs"
    team.copy(specs)
    text = (specs / example.file).read_text(encoding="utf-8").replace("soak: 10m", "soak: 0s")
    for content in (text, text.replace(example.old, example.new)):
        team.commit({example.file: content})
        assert team("once").code == 0
    assert example.steps[-1] == "drained"
    for step in example.steps:
        assert team("gate", "approve", example.workload, "--step", step).code == 0


def test_soak_of_an_example_blocks_the_next_approval(team: Team) -> None:
    specs = ROOT / "examples/02-role-by-role/specs"
    team.copy(specs)
    team("once")
    text = (specs / "search.yaml").read_text(encoding="utf-8")
    team.commit({"search.yaml": text.replace("0.5.2", "0.5.3")})
    team("once")
    approve = ("gate", "approve", "ms/search", "-n", "serving")
    assert [team(*approve).code, team(*approve).code] == [0, 1]

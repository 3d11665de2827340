"""Test the `check` commands, which report external verdicts, and the script of example 09 against a local
gateway.
"""

import shlex
import shutil
import subprocess
import sys

import pytest

from tests import gitrepo
from tests.cli.shell import Team, create_team, run
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.servers.canary_gateway import RIGHT_ANSWERS, serve_gateway

pytestmark = [pytest.mark.slow, pytest.mark.derived]

EXAMPLE = ROOT / "examples/09-external-evaluation"
CHAT = ("ms/chat", "-n", "serving")
LINK = "https://ci.example.com/runs/" + "7" * 250


@pytest.fixture(scope="module")
def prepared(tmp_path_factory):
    team = create_team(tmp_path_factory.mktemp("evaluation"))
    team.copy(EXAMPLE / "specs")
    label = "  adopt: {revisionLabel: {key: modelserving.volcano.sh/revision, value: 6d8f9b7c5}}\n"
    team.commit({"rollout.yaml": (EXAMPLE / "specs/rollout.yaml").read_text() + label})  # it has no cluster
    team.settle()
    team.commit({"chat.yaml": (EXAMPLE / "specs/chat.yaml").read_text().replace("0.10.1", "0.10.2")})
    team.settle()
    while gates := team.gates():
        gitrepo.merge(team.output, "main", gates[0])
        team.settle()
    return team


@pytest.fixture
def waiting(prepared, tmp_path):
    """Example 09, with its gates merged up to the one that needs the external verdict."""
    for repository in (prepared.source, prepared.output):
        shutil.copytree(repository, tmp_path / repository.name)
    return Team(tmp_path)


def report_verdict(team, result, *options):
    (check,) = team.json("check", "list", *CHAT)
    binding = ("--name", "eval", "--revision", check["revision"], "--attempt", check["attempt"])
    return team("check", result, *CHAT, *binding, *options)


def test_the_printed_command_opens_the_gate_and_the_link_shows_everywhere(waiting):
    (chat,) = waiting.json("status")["workloads"]
    assert (chat["reason"], chat["waiting"]["for"]) == ("WaitingForCheck", "the verdict of check eval")
    assert (chat["requests"]["weight"], chat["checks"][0]["header"]["name"]) == (0, "x-chat-canary")
    assert "the verdict of check eval" in waiting("gate", "approve", *CHAT).err
    command = shlex.split(chat["waiting"]["command"])[1:]
    reason = "[/bold] \x1b[2J fixes #1\nRollout-Gate: Automatic"
    assert run(*command, "--cache", waiting.folder / "cache", "--link", LINK, "--reason", reason).code == 0
    gate = gitrepo.git(waiting.output, "log", "-2", "--format=%B", *waiting.gates())
    for text in (gate, waiting("status", *CHAT).out, waiting("history", *CHAT).out):
        assert LINK in text
        assert "[/bold]" in text
        assert "\x1b" not in text
        assert "\nRollout-Gate" not in text
    assert "fixes #1" not in gate


def test_mismatched_verdict_is_refused_and_writes_nothing(waiting):
    head = gitrepo.head(waiting.output)
    for option, value, code, message in (
        ("--attempt", "0", 1, "attempt 0 is not recorded"),
        ("--revision", "r0", 1, "the rollout is at"),
        ("--name", "evil", 1, "it has eval"),
        ("--link", "https://me:secret@ci.example.com", 2, "password"),
    ):
        result = report_verdict(waiting, "pass", option, value)
        assert (result.code, message in result.err, "secret" in result.err) == (code, True, False)
    assert gitrepo.head(waiting.output) == head


def test_a_failure_rolls_back_and_a_late_pass_is_refused(waiting):
    waiting.commit({"other.yaml": serving("other")})
    (chat,) = report_verdict(waiting, "fail", "--link", LINK, "-o", "json").json["workloads"]
    assert (chat["reason"], chat["requests"]["header"], chat["checks"][0]["link"]) == (
        "RollingBack",
        False,
        LINK,
    )
    assert report_verdict(waiting, "pass").code == 1
    assert LINK not in waiting("history", "ms/other", "-n", "serving").out


def test_wait_for_check_fails_when_no_check_is_pending(stable):
    assert stable("wait", *CHAT, "--for", "check").code == 1


def test_before_traffic_is_refused_on_a_gateway_without_header_routing(tmp_path):
    rollout = shutil.copytree(EXAMPLE / "specs", tmp_path / "specs") / "rollout.yaml"
    rollout.write_text(rollout.read_text().replace("backend: Service", "implementation: kthena-router"))
    result = run("validate", rollout.parent, "--kthena", "v1.1")
    assert (result.code, "beforeTraffic needs the canary header" in result.err) == (3, True)


@pytest.mark.parametrize(
    ("candidate", "expected"),
    [
        (RIGHT_ANSWERS, (0, "WaitingForGate", "3 of 3 answers correct")),
        ((200, "Paris"), (1, "RollingBack", "1 of 3 answers correct")),
        ((401, ""), (1, "WaitingForCheck", "")),
    ],
)
def test_the_example_script_evaluates_through_the_header(waiting, program, monkeypatch, candidate, expected):
    monkeypatch.setenv("PATH", str(program), prepend=":")
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with serve_gateway(candidate) as gateway:
        options = ["--url", gateway, "--model", "chat", "--link", LINK]
        command = [sys.executable, EXAMPLE / "evaluate.py", *options, "--", *CHAT, *waiting.where]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
    (chat,) = waiting.json("status")["workloads"]
    assert (result.returncode, chat["reason"], chat["checks"][0]["reason"]) == expected, result.stderr
    assert "Traceback" not in result.stderr

"""Test output on a terminal and in a pipe: its width, colours, encoding and progress."""

import os
import pty
import re
import subprocess
import sys

import pytest

from tests.cli.shell import Team, start_process
from tests.reconcile.support.specs import policy, serving

pytestmark = pytest.mark.slow

ESCAPES = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")


def run_on_terminal(columns: int, *arguments: str) -> str:
    """Run a command on a pseudo-terminal of this width and return its output."""
    reader, terminal = pty.openpty()
    environment = {**os.environ, "COLUMNS": str(columns), "TERM": "xterm-256color"}
    command = [sys.executable, "-m", "gitops_rollout", *arguments]
    with subprocess.Popen(command, stdin=terminal, stdout=terminal, stderr=terminal, env=environment):
        os.close(terminal)
        shown = b""
        while part := _read(reader):
            shown += part
    os.close(reader)
    return shown.decode().replace("\r\n", "\n")


def _read(terminal: int) -> bytes:
    try:
        return os.read(terminal, 65536)
    except OSError:  # the command closed its end, so everything has been read
        return b""


@pytest.fixture
def asked(stable: Team) -> Team:
    """A team with one workload that waits for a gate, one that soaks, and one that is refused."""
    stable.commit(
        {
            "policy2.yaml": policy("slow", "{steps: [1, 100%], soak: 30m}"),
            "slow.yaml": serving("a-rather-long-name", policy="slow"),
            "bad.yaml": serving("bad"),
        }
    )
    stable("once")
    stable.commit(
        {
            "chat.yaml": serving(image="engine:2", policy="steps"),
            "slow.yaml": serving("a-rather-long-name", "engine:2", policy="slow"),
            "bad.yaml": serving("bad", replicas=-1),
        }
    )
    stable("once")
    stable("gate", "approve", "ms/a-rather-long-name", "-n", "serving")
    return stable


@pytest.mark.parametrize("columns", [40, 80, 140])
def test_the_overview_fits_the_terminal(asked: Team, columns: int) -> None:
    shown = ESCAPES.sub("", run_on_terminal(columns, "status", *asked.where))
    rows = [line for line in shown.splitlines() if line[1:5] == " ms/"]
    assert [row[0] for row in rows] == ["✖", "●", "◐"]
    assert max(map(len, rows)) <= columns
    assert ("ms/a-rather-long-name" in shown) == (columns >= 80)


def test_a_narrow_overview_keeps_each_whole_cause(asked: Team) -> None:
    shown = ESCAPES.sub("", run_on_terminal(40, "status", *asked.where))
    assert "RANGE" in shown.partition("STATUS")[2].partition("●")[0]


@pytest.mark.parametrize("columns", [24, 40])
def test_a_narrow_overview_cuts_no_word_of_a_cause_or_a_hint(asked: Team, columns: int) -> None:
    shown = " ".join(ESCAPES.sub("", run_on_terminal(columns, "status", *asked.where)).split())
    assert "spec refused: RANGE" in shown
    assert "needs approval: gate 1" in shown
    assert "Pod health is unknown: no cluster is configured." in shown


def test_terminal_gets_colours_and_a_progress_message(asked: Team, monkeypatch) -> None:
    shown = run_on_terminal(80, "status", *asked.where)
    assert "\x1b[31mspec refused: RANGE\x1b[0m" in shown
    assert "Reading pipeline default" in shown
    monkeypatch.setenv("NO_COLOR", "1")
    assert re.findall(r"\x1b\[(?:\d;)?3\dm", run_on_terminal(80, "status", *asked.where)) == []


def test_a_pipe_gets_one_plain_line_per_workload_with_failures_first(asked: Team) -> None:
    long_name = "llama-3-1-405b-instruct-fp8-disagg-h100-" + "east"
    asked.commit(
        {
            "a.yaml": serving("a"),
            "long.yaml": serving(long_name).replace("namespace: serving", f"namespace: {'n' * 60}"),
        }
    )
    asked("once")
    result = asked("status")
    assert "\x1b" not in result.out + result.err
    assert [line[0] for line in result.out.splitlines()[3:8]] == ["✖", "●", "◐", "✔", "✔"]
    assert max(map(len, result.out.splitlines())) <= 80
    assert "h100-east" in result.out
    assert "[RANGE]" in result.err
    assert len(asked.json("status", "-n", "serving")["workloads"]) == 4


@pytest.mark.parametrize("variable", ["LC_ALL=C", "PYTHONIOENCODING=latin-1"])
def test_output_is_ascii_without_utf_8(asked: Team, variable: str) -> None:
    name, value = variable.split("=")
    with start_process("status", "-v", *asked.where, **{name: value}) as process:
        out, _ = process.communicate()
    assert out.isascii()
    assert "Change:  engine 1 -> 2" in out
    assert "\\u" not in out


def test_a_commit_subject_cannot_control_the_terminal(stable: Team, tmp_path) -> None:
    checkout = tmp_path / "checkout"
    subprocess.run(["git", "clone", "-q", "-b", "main", stable.source, checkout], check=True)
    (checkout / "specs/chat.yaml").write_text(serving(image="engine:2", policy="steps"))
    identity = ("-c", "user.name=Test", "-c", "user.email=test@example.com")
    subprocess.run(["git", *identity, "commit", "-qam", "[red]:fire: \x1b[2J"], cwd=checkout, check=True)
    subprocess.run(["git", "push", "-q"], cwd=checkout, check=True)
    stable("once")
    assert '"[red]:fire: ?[2J"' in stable("status", "chat").out


def test_status_shows_the_abort_command_for_a_soaking_workload(asked: Team) -> None:
    result = asked("status", "a-rather-long-name")
    _, health, following, _, command, *_ = result.out.splitlines()
    assert health == "Status:  ◐ Progressing. Soaking, 30m left"
    assert following.startswith("Next:")
    assert command.startswith("  gitops-rollout abort ms/a-rather-long-name -n serving --source ")
    assert command.endswith("--kthena v1.1")
    assert result.last == "State:   Soaking"


def test_the_overview_leads_with_the_health_and_names_the_next_action(asked: Team) -> None:
    shown = asked("status").out
    assert shown.startswith("✖ 1 failed  ● 1 needs approval  ◐ 1 progressing\n")
    assert "Start with ms/bad.\nNext:    Waiting for a valid spec" in shown
    asked.commit({"bad.yaml": serving("bad")})
    asked("once")
    assert "To approve:\n  gitops-rollout gate approve ms/chat -n serving " in asked("status").out


def test_long_list_is_shortened_on_a_terminal_but_not_in_a_pipe(team: Team) -> None:
    team.commit({f"w{number}.yaml": serving(f"w{number}") for number in range(40)})
    shown = ESCAPES.sub("", run_on_terminal(80, "plan", *team.where))
    assert shown.count(" publish r") == 30
    assert "… and 10 more; `status` lists all" in shown
    result = team("once")
    assert result.out.count(" publish r") == 40
    assert result.err.count("ADOPTED_UNSEEN") == 1


def test_only_a_terminal_gets_the_hint_to_run_explain(team: Team) -> None:
    team.commit({"chat.yaml": "a: [\n"})
    shown = ESCAPES.sub("", run_on_terminal(100, "once", *team.where))
    assert "gitops-rollout explain UNREADABLE" in shown
    assert "gitops-rollout explain" not in team("once").err


def test_warnings_wrap_on_a_terminal(team: Team) -> None:
    team.commit({"chat.yaml": serving()})
    shown = ESCAPES.sub("", run_on_terminal(60, "plan", *team.where))
    warning = shown[shown.index("warning ") :]
    assert "ADOPTED_UNSEEN" in warning
    assert max(map(len, warning.splitlines())) <= 60

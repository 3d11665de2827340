"""Test usage errors, settings files, help and interruption: each gives a clear message and exit code, and no
traceback.
"""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from gitops_rollout import __version__
from gitops_rollout.planner.state.format_version import FORMAT
from tests.cli.shell import BIN, Team, run, start_process
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    "words",
    [
        "once --bogus", "diff onlyone", "init onlyone", "validate", "nonsense", "gate", "",
        "history pod/chat --source a --output b", "once --source a", "once --source a --output a",
        "once --source a --output b --output-branch -x", "status --config nowhere.yaml", "run",
        "once -o yaml --source a --output b", "once --source https://u:p@example.com/x --output b",
    ],
)  # fmt: skip
def test_bad_usage_exits_2_and_says_why(words: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    result = run(*words.split())
    assert result.code == 2
    assert result.err or not words or words == "gate"
    assert list(tmp_path.iterdir()) == []


def test_missing_repository_exits_1_with_advice(team: Team, tmp_path: Path) -> None:
    team.commit({"chat.yaml": serving()})
    result = run("once", "--source", team.source, "--output", tmp_path / "none", "--cache", tmp_path / "c")
    assert result.code == 1
    assert "to do: check the URL" in result.err


def test_an_empty_source_is_never_read_as_deleted(team: Team) -> None:
    result = team("once")
    assert result.code == 1
    assert "has no branch main" in result.err


def test_init_makes_settings_that_work(team: Team, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    team.commit({"chat.yaml": serving()})
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "xdg"))
    assert run("init", "specs.git", "output.git").code == 0
    assert run("init", "specs.git", "output.git").code == 2
    assert [run(command).code for command in ("plan", "once", "status")] == [0, 0, 0]


def test_settings_may_be_used_from_another_folder(
    team: Team, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    team.commit({"chat.yaml": serving()})
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "xdg"))
    monkeypatch.chdir(tmp_path)
    run("init", "specs.git", "output.git")
    (tmp_path / "elsewhere").mkdir()
    monkeypatch.chdir(tmp_path / "elsewhere")
    assert run("once", "--config", "../gitops-rollout.yaml").code == 0


def test_suggested_command_works_verbatim(stable: Team) -> None:
    stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    stable("once")
    words = stable.json("status")["workloads"][0]["waiting"]["command"].split()
    assert words[0] == "gitops-rollout"
    assert run(*words[1:]).code == 0
    assert "partition: 3" in stable.published()


def test_other_branches_and_paths_can_be_named(team: Team) -> None:
    team.commit({"deep/chat.yaml": serving()})
    result = team("once", "--path", "specs/deep", "--output-branch", "rendered")
    assert result.code == 0
    assert "✔ 1 not observed" in team("status", "--output-branch", "rendered").out


def test_a_second_pass_has_nothing_to_do(stable: Team) -> None:
    assert stable("once").out.endswith(", nothing to write\n  1 unchanged\n")
    assert stable("once").out == "default: nothing new since the last pass\n"
    assert stable("sync").out == "default: nothing new since the last pass\n"


@pytest.mark.parametrize("command", [[BIN / "gitops-rollout"], [sys.executable, "-m", "gitops_rollout"]])
def test_console_script_and_python_m_both_start(command: list[object]) -> None:
    result = subprocess.run([*map(str, command), "--version"], capture_output=True, text=True, check=True)
    assert result.stdout == f"gitops-rollout {__version__}\n"
    assert result.stderr == f"output format {FORMAT}\n"


@pytest.mark.parametrize("encoding", ["ascii", "utf-8"])
def test_ascii_terminal_gets_no_traceback(tmp_path: Path, encoding: str) -> None:
    for name in ("a", "b"):
        (tmp_path / f"{name}.yaml").write_text(serving(image=f"engine:{name}"))
    command = [sys.executable, "-m", "gitops_rollout", "diff", "a.yaml", "b.yaml"]
    result = subprocess.run(
        command, capture_output=True, cwd=tmp_path, env={"PYTHONIOENCODING": encoding}, check=True
    )
    assert b"engine:a" in result.stdout
    assert result.stderr == b""


def test_unknown_output_format_lists_the_valid_ones() -> None:
    assert "yaml is not known; write text or json" in run("status", "-o", "yaml").err


def test_short_help_option_works_at_every_level() -> None:
    assert [run(*words, "-h").code for words in ((), ("status",), ("gate", "list"))] == [0, 0, 0]


def test_bash_completion_script_is_printed() -> None:
    # The shell is detected from the parent process; `; true` keeps bash from replacing itself with the
    # command.
    script = f"{BIN / 'gitops-rollout'} --show-completion; true"
    result = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True)
    assert "complete -o default" in result.stdout


def test_a_full_disk_is_one_clear_error(tmp_path: Path) -> None:
    (tmp_path / "chat.yaml").write_text(serving(), encoding="utf-8")
    with Path("/dev/full").open("w", encoding="utf-8") as full:
        command = [sys.executable, "-m", "gitops_rollout", "validate", str(tmp_path)]
        result = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert (result.returncode, result.stderr) == (
        1,
        "error: the output cannot be written: No space left on device\n",
    )


def test_ctrl_c_leaves_no_traceback(tmp_path: Path) -> None:
    settings = tmp_path / "settings"
    os.mkfifo(settings)
    process = start_process("status", "--config", str(settings))
    with settings.open("wb"):  # blocks until the command opens the FIFO for reading
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=30)
    assert (process.returncode, "Traceback" in errors) == (130, False)

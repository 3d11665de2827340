"""Test that a command prints its own result first and exits with 1 unless it took effect, and that an
unusable cache does not block an abort.
"""

import fcntl
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from gitops_rollout.cli import fallback_cache
from tests import gitrepo
from tests.abort.faults import fill_disk
from tests.cli.shell import Team
from tests.cli.support.rollouts import CHAT, _roll_out, commit_change
from tests.prepared import committed_once
from tests.reconcile.support.specs import policy, serving

pytestmark = pytest.mark.slow


@committed_once
def _start_canary(team: Team) -> None:
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps"), "a.yaml": serving("a")})
    team.settle()
    team.commit({"a.yaml": serving("a", "engine:2")})
    commit_change(team)
    team.settle()
    assert team("gate", "approve", *CHAT).code == 0


@pytest.fixture
def canary(team: Team) -> Team:
    """Chat runs engine:2 on one group. Workload `a`, which is listed before it, waits for a gate."""
    _start_canary(team)
    return team


def is_restored(team: Team) -> bool:
    return "engine:1" in team.published() and "engine:2" not in team.published()


def test_the_result_comes_before_other_workloads(canary: Team) -> None:
    result = canary("abort", *CHAT)
    assert (result.code, is_restored(canary)) == (0, True)
    assert result.out.startswith("Aborted ms/chat -n serving.\n")


def test_a_repeated_abort_writes_nothing_and_says_so(canary: Team) -> None:
    canary("abort", *CHAT)
    before = gitrepo.branches(canary.output)
    result = canary("abort", *CHAT)
    assert (result.code, gitrepo.branches(canary.output)) == (0, before)
    assert result.out.startswith("Already aborted ms/chat -n serving.\n")


@pytest.mark.parametrize("command", ["abort", "rollback", "gate decline", "gate approve", "promote --to 50%"])
def test_a_command_under_another_pipeline_name_fails_and_names_the_right_one(
    canary: Team, command: str
) -> None:
    before = gitrepo.branches(canary.output)
    result = canary(*command.split(), *CHAT, "--pipeline", "renamed")
    assert (result.code, result.out, gitrepo.branches(canary.output)) == (1, "", before)
    assert "--pipeline default" in result.err.splitlines()[0]


def test_pipeline_option_names_a_pipeline_given_by_urls(team: Team) -> None:
    for image in ("engine:1", "engine:2"):
        team.commit({"chat.yaml": serving(image=image)})
        team("once", "--pipeline", "prod")
    assert team("abort", *CHAT).code == 1
    assert team("abort", *CHAT, "--pipeline", "prod").out.startswith("Aborted ")


def test_a_refused_push_without_a_forge_names_the_command_to_run_in_the_pod(canary: Team) -> None:
    gitrepo.install_hook(canary.output, "pre-receive", "#!/bin/sh\necho protected >&2; exit 1\n")
    result = canary("abort", *CHAT, "--reason", "p99 is 9s")
    assert (result.code, result.out, "protected" in result.err.splitlines()[0]) == (1, "", True)
    assert "-n gitops-rollout -- gitops-rollout abort ms/chat -n serving --reason 'p99 is 9s'" in result.err
    assert "--cache" not in result.err


def test_a_rollback_after_completion_is_published_at_once(team: Team) -> None:
    _roll_out(team)
    result = team("rollback", *CHAT)
    assert (result.code, is_restored(team)) == (0, True)
    assert result.out.startswith("Rollback published for ms/chat")


def test_a_rollback_takes_a_history_number(team: Team) -> None:
    _roll_out(team)
    assert (team("rollback", *CHAT, "--to", "1", "--now").code, is_restored(team)) == (0, True)


def files_of(cache: Path) -> list[Path]:
    return [path for path in cache.rglob("*") if path.is_file()]


def overwrite(content: bytes) -> Callable[[Path], object]:
    def damage(cache: Path) -> None:
        for path in files_of(cache):
            path.chmod(0o600)
            path.write_bytes(content)

    return damage


def remove_pieces(cache: Path) -> None:
    for path in files_of(cache):
        if path.name == "HEAD" or path.suffix in (".lock", ".askpass", ".idx"):
            path.unlink()


def replace_by_file(cache: Path) -> None:
    shutil.rmtree(cache)
    cache.write_text("not a folder")


@pytest.mark.parametrize(
    "damage",
    [overwrite(b""), overwrite(b"\xff\x00garbage"), remove_pieces],
    ids=["empty", "garbage", "missing"],
)
def test_a_damaged_cache_heals_for_the_service_too(canary: Team, damage: Callable[[Path], None]) -> None:
    damage(canary.folder / "cache")
    assert canary("once").code == 0
    damage(canary.folder / "cache")
    result = canary("abort", *CHAT)
    assert (result.code, result.err, is_restored(canary)) == (0, "", True)


def test_unwritable_cache_falls_back_to_a_temporary_one(canary: Team) -> None:
    replace_by_file(canary.folder / "cache")
    result = canary("abort", *CHAT)
    assert (result.code, is_restored(canary), "a temporary cache was used" in result.err) == (0, True, True)


def test_foreign_repository_in_the_cache_is_not_deleted(canary: Team) -> None:
    (clone,) = (canary.folder / "cache").glob("*/output.git")
    shutil.rmtree(clone)
    clone.with_name("output.git.lock").unlink()
    commit = gitrepo.commit_files(gitrepo.make_bare(clone), "main", {"thesis": "years of work"})
    assert (canary("abort", *CHAT).code, is_restored(canary), gitrepo.head(clone)) == (0, True, commit)


def test_a_process_that_hangs_in_the_cache_blocks_no_abort(
    canary: Team, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(fallback_cache, "LOCK_SECONDS", 0)
    (lock,) = (canary.folder / "cache").glob("*/output.git.lock")
    with lock.open() as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        assert (canary("abort", *CHAT).code, is_restored(canary)) == (0, True)


def test_a_pass_that_holds_the_cache_blocks_no_reading_command(canary, monkeypatch):
    monkeypatch.setattr(fallback_cache, "LOCK_SECONDS", 0)
    (lock,) = (canary.folder / "cache").glob("*/output.git.lock")
    with lock.open() as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        for command in (["status"], ["history", *CHAT], ["gate", "list"], ["plan"]):
            result = canary(*command)
            assert (result.code, bool(result.out)) == (0, True), result
    assert list(lock.parent.glob("borrowed-*")) == []


def test_when_every_disk_is_full_the_error_names_the_disk(
    canary: Team, monkeypatch: pytest.MonkeyPatch
) -> None:
    fill_disk(monkeypatch, Path("/"), canary.folder / "bin")
    result = canary("abort", *CHAT)
    first = result.err.splitlines()[0]
    assert (result.code, is_restored(canary), str(canary.folder / "cache") in first) == (1, False, True)
    assert ("on the disk mounted at /" in first, "No space left on device" in first) == (True, True)


@pytest.mark.parametrize("size", ["4k", "40k"])
def test_a_disk_that_is_really_full_blocks_no_abort(canary: Team, size: str) -> None:
    private_mounts = ["unshare", "--map-root-user", "--mount"]
    if not shutil.which("unshare") or subprocess.run([*private_mounts, "true"], check=False).returncode:
        pytest.skip("this user cannot mount a small file system")
    mount = f"mount -t tmpfs -o size={size} none {canary.folder / 'cache'}"
    abort = shlex.join([sys.executable, "-m", "gitops_rollout", "abort", *CHAT, *canary.where])
    command = [*private_mounts, "sh", "-c", f"{mount} && {abort}"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (result.returncode, is_restored(canary)) == (0, True), result.stderr
    assert "a temporary cache was used" in result.stderr


def test_a_source_that_lists_refs_but_serves_no_objects_blocks_no_abort(canary: Team) -> None:
    canary.commit({"notes.yaml": "# new\n"})
    shutil.rmtree(canary.source / "objects")
    (canary.source / "objects").mkdir()
    result = canary("abort", *CHAT)
    assert (result.code, is_restored(canary), result.err) == (0, True, "")


def test_a_command_omits_the_notes_of_untouched_workloads(team):
    for image in ("engine:1", "engine:2"):
        specs = {f"{name}.yaml": serving(name, image, policy="steps") for name in ("chat", "search")}
        team.commit({**specs, "policy.yaml": policy()})
        team.settings.write_text(
            f"pipelines: [{{source: {{url: {team.source}}}, output: {{url: {team.output}}}}}]"
        )
        team("once")
    assert "ms/search -n serving: its steps" in team("status").err
    result = team("gate", "approve", "chat")
    assert (result.code, "ms/search -n serving: its steps" in result.err) == (0, False)

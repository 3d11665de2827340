"""Reading secrets, and keeping the Git password out of command lines, files and error messages."""

import threading
from contextlib import suppress
from pathlib import Path

import pytest

from gitops_rollout.api.errors import BadSettings, BranchProtected, CredentialsRefused, RemoteUnavailable
from gitops_rollout.infra.git.remote import Remote
from gitops_rollout.infra.net.secrets import SecretReader
from gitops_rollout.infra.ports import NewCommit, RefUpdate
from tests import gitrepo
from tests.infra.git.conftest import OpenRepository
from tests.infra.git.processes import find_processes
from tests.servers.git_http import Fault, GitServer


def everything_below(folder: Path) -> bytes:
    return b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())


def test_no_command_line_holds_the_password(
    opened: OpenRepository, over_http: Remote, http: GitServer
) -> None:
    http.fault = Fault.HANG
    repository = opened(over_http)

    def ask() -> None:
        with suppress(RemoteUnavailable):
            repository.refs()

    asking = threading.Thread(target=ask)
    asking.start()
    while not http.hangs.wait(0.001):
        assert find_processes(GitServer.password) == []
    assert find_processes(http.url("repo.git"))
    assert find_processes(GitServer.password) == []
    http.stopped.set()
    asking.join()


def test_no_file_of_ours_holds_the_password(
    opened: OpenRepository, over_http: Remote, bare: Path, tmp_path: Path
) -> None:
    gitrepo.commit_files(bare, "main", {"a": "1\n"})
    repository = opened(over_http)
    repository.fetch(repository.refs())
    repository.push([RefUpdate("refs/heads/gate", None, repository.refs()["refs/heads/main"])])
    ours = [path for path in tmp_path.iterdir() if path.name.startswith("clone")]
    assert {path.name for path in ours} == {"clone", "clone.lock", "clone.askpass"}
    held = everything_below(tmp_path / "clone") + b"".join(
        path.read_bytes() for path in ours if path.is_file()
    )
    assert GitServer.password.encode() not in held
    assert b"127.0.0.1" not in held


def test_password_echoed_by_the_server_is_redacted(
    opened: OpenRepository, over_http: Remote, bare: Path
) -> None:
    gitrepo.install_hook(bare, "pre-receive", f"echo 'you are {GitServer.password}!' >&2; exit 1")
    repository = opened(over_http)
    commit = repository.write(NewCommit((), {"a": b"1\n"}, "x", 1))
    with pytest.raises(BranchProtected, match=r"you are \*\*\*!") as caught:
        repository.push([RefUpdate("refs/heads/main", None, commit)])
    assert GitServer.password not in str(caught.value)


def test_long_server_message_is_truncated_to_one_line(
    opened: OpenRepository, over_http: Remote, bare: Path
) -> None:
    gitrepo.install_hook(bare, "pre-receive", "seq 1000 >&2; exit 1")
    repository = opened(over_http)
    commit = repository.write(NewCommit((), {"a": b"1\n"}, "x", 1))
    with pytest.raises(BranchProtected) as caught:
        repository.push([RefUpdate("refs/heads/main", None, commit)])
    assert "\n" not in str(caught.value)
    assert len(str(caught.value)) < 400


@pytest.mark.parametrize("content", ["", "\n", "two\nlines", "bell\a"])
def test_a_secret_is_one_printable_line(tmp_path: Path, content: str) -> None:
    (tmp_path / "secret").write_text(content)
    with pytest.raises(CredentialsRefused):
        SecretReader(file=tmp_path / "secret").read()


def test_missing_secret_error_names_the_file_or_variable(tmp_path: Path) -> None:
    with pytest.raises(CredentialsRefused, match="nowhere"):
        SecretReader(file=tmp_path / "nowhere").read()
    with pytest.raises(CredentialsRefused, match=r"\$NOT_SET_AT_ALL"):
        SecretReader(variable="NOT_SET_AT_ALL").read()


def test_secret_needs_exactly_one_of_file_and_variable() -> None:
    for arguments in ({}, {"file": Path("/x"), "variable": "X"}):
        with pytest.raises(BadSettings):
            SecretReader(**arguments)  # type: ignore[arg-type]

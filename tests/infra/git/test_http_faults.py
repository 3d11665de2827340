"""Git over HTTP against servers that refuse, fail, disconnect, hang or redirect."""

from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.errors import CredentialsRefused, RemoteUnavailable, RolloutError
from gitops_rollout.infra.git.process import GitCommand
from gitops_rollout.infra.git.remote import HttpCredentials, Remote
from gitops_rollout.infra.git.repository import GitRepository
from gitops_rollout.infra.net.secrets import SecretReader
from gitops_rollout.infra.ports import NewCommit, RefUpdate
from tests import gitrepo
from tests.infra.git.conftest import OpenRepository
from tests.infra.git.processes import find_processes
from tests.servers.git_http import Fault, GitServer, serve
from tests.servers.ports import reserve_port

MAIN = "refs/heads/main"
FAULTS = {
    Fault.UNAUTHORIZED: CredentialsRefused,
    Fault.FORBIDDEN: CredentialsRefused,
    Fault.NOT_FOUND: RemoteUnavailable,
    Fault.UNAVAILABLE: RemoteUnavailable,
    Fault.CUT: RemoteUnavailable,
    Fault.HANG: RemoteUnavailable,
}
every_fault = pytest.mark.parametrize(
    ("fault", "error"), FAULTS.items(), ids=lambda row: getattr(row, "name", "")
)


@pytest.fixture
def hasty(
    opened: OpenRepository, over_http: Remote, http: GitServer, bare: Path, monkeypatch: pytest.MonkeyPatch
) -> GitRepository:
    """The repository with one commit. Its remote's timeout is one second, but only while the server hangs."""
    finish = GitCommand.finish

    def finish_in_haste(command, *arguments):
        hangs = http.fault is Fault.HANG and command.timeout_seconds == over_http.timeout_seconds
        return finish(replace(command, timeout_seconds=1) if hangs else command, *arguments)

    monkeypatch.setattr(GitCommand, "finish", finish_in_haste)
    gitrepo.commit_files(bare, "main", {"a": "1\n"})
    return opened(over_http)


@every_fault
def test_listing_refs_raises_the_error_for_each_fault(
    hasty: GitRepository, http: GitServer, fault: Fault, error: type[RolloutError]
) -> None:
    http.fault = fault
    with pytest.raises(error):
        hasty.refs(MAIN)


@pytest.mark.slow
@every_fault
def test_failed_fetch_can_be_repeated(
    hasty: GitRepository, http: GitServer, fault: Fault, error: type[RolloutError]
) -> None:
    refs = hasty.refs(MAIN)
    http.fault = fault
    with pytest.raises(error):
        hasty.fetch(refs)
    http.fault = None
    hasty.fetch(refs)
    assert hasty.read(refs[MAIN], "a") == b"1\n"


@every_fault
def test_a_push_that_failed_moves_nothing_and_can_be_repeated(
    hasty: GitRepository, http: GitServer, bare: Path, fault: Fault, error: type[RolloutError]
) -> None:
    commit = hasty.write(NewCommit((), {"b": b"2\n"}, "gate", 1))
    http.fault, http.pushes_only = fault, True
    with pytest.raises(error):
        hasty.push([RefUpdate("refs/heads/gate", None, commit)])
    assert "gate" not in gitrepo.branches(bare)
    http.fault = None
    hasty.push([RefUpdate("refs/heads/gate", None, commit)])
    assert gitrepo.branches(bare)["gate"] == commit


def test_nothing_keeps_running_after_a_server_hung(
    opened: OpenRepository, over_http: Remote, http: GitServer
) -> None:
    http.fault = Fault.HANG
    with pytest.raises(RemoteUnavailable, match="in time"):
        opened(replace(over_http, timeout_seconds=1)).refs(MAIN)
    assert find_processes(http.url("repo.git")) == []


def test_a_server_that_is_not_there_is_unavailable(opened: OpenRepository, over_http: Remote) -> None:
    with reserve_port() as port:
        repository = opened(replace(over_http, url=f"http://127.0.0.1:{port}/repo.git"))
        with pytest.raises(RemoteUnavailable):
            repository.refs(MAIN)


@pytest.mark.parametrize("path", ["missing", "missing.git"])
def test_a_path_without_a_repository_is_unavailable(
    opened: OpenRepository, tmp_path: Path, path: str
) -> None:
    with pytest.raises(RemoteUnavailable):
        opened(Remote(str(tmp_path / path))).refs(MAIN)


def test_a_wrong_password_is_refused(opened: OpenRepository, over_http: Remote, password: Path) -> None:
    repository = opened(over_http)
    password.write_text("wrong")
    with pytest.raises(CredentialsRefused):
        repository.refs(MAIN)


def test_a_password_is_read_anew_for_every_command(
    opened: OpenRepository, over_http: Remote, password: Path
) -> None:
    right = password.read_text()
    password.write_text("expired")
    repository = opened(over_http)
    with pytest.raises(CredentialsRefused):
        repository.refs(MAIN)
    password.write_text(right)
    assert repository.refs(MAIN) == {}


def test_a_password_may_be_in_an_environment_variable(
    opened: OpenRepository, over_http: Remote, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FORGE_TOKEN", GitServer.password)
    credentials = HttpCredentials(SecretReader(variable="FORGE_TOKEN"), GitServer.username)
    assert opened(replace(over_http, credentials=credentials)).refs(MAIN) == {}


def test_without_credentials_a_server_that_asks_for_them_refuses(
    opened: OpenRepository, over_http: Remote
) -> None:
    with pytest.raises(CredentialsRefused):
        opened(replace(over_http, credentials=None)).refs(MAIN)


def test_password_is_not_sent_to_a_redirect_target(
    opened: OpenRepository, over_http: Remote, http: GitServer
) -> None:
    # The other server accepts the same password, so its refusal shows that none was sent.
    with serve(http.root) as other:
        http.fault, http.elsewhere = Fault.REDIRECT, other.url("").rstrip("/")
        with pytest.raises(CredentialsRefused):
            opened(over_http).refs(MAIN)

"""Fixtures for one bare repository, reachable by path, file URL, HTTP, HTTPS and SSH."""

import ssl
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import trustme

from gitops_rollout.infra.git.fast_import import CommitIdentity
from gitops_rollout.infra.git.remote import HttpCredentials, Remote, SshCredentials
from gitops_rollout.infra.git.repository import GitRepository, open_repository
from gitops_rollout.infra.net.secrets import SecretReader
from tests.gitrepo import make_bare
from tests.servers import git_http, git_ssh

BOT = CommitIdentity("rollout bot", "bot@example.test")


@pytest.fixture
def bare(tmp_path: Path) -> Path:
    """An empty repository on the server's side."""
    return make_bare(tmp_path / "served" / "repo.git")


@pytest.fixture
def http(bare: Path) -> Iterator[git_http.GitServer]:
    """A Git HTTP server for the folder that contains `bare`."""
    with git_http.serve(bare.parent) as server:
        yield server


@pytest.fixture
def https(bare: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[git_http.GitServer]:
    """A Git HTTPS server whose CA is trusted through SSL_CERT_FILE."""
    authority = trustme.CA()
    authority.cert_pem.write_to_path(str(tmp_path / "ca.pem"))
    monkeypatch.delenv("GIT_SSL_CAINFO", raising=False)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("127.0.0.1").configure_cert(context)
    with git_http.serve(bare.parent, context) as server:
        yield server


@pytest.fixture
def password(tmp_path: Path) -> Path:
    """The file that holds the right password."""
    file = tmp_path / "password"
    file.write_text(git_http.GitServer.password + "\n")
    return file


@pytest.fixture
def over_http(http: git_http.GitServer, password: Path) -> Remote:
    """The repository's HTTP remote, with valid credentials and a 20-second timeout."""
    return Remote(
        http.url("repo.git"), HttpCredentials(SecretReader(file=password), "bot"), timeout_seconds=20
    )


@pytest.fixture(params=["path", "file", "http", "https", "ssh"])
def remote(request: pytest.FixtureRequest, bare: Path, tmp_path: Path) -> Iterator[Remote]:
    """The repository's remote, for each of the five transports."""
    match request.param:
        case "path":
            yield Remote(str(bare))
        case "file":
            yield Remote(bare.as_uri())
        case "ssh":
            with git_ssh.serve(tmp_path) as server:
                yield Remote(server.url(bare), SshCredentials(server.known_hosts, server.key))
        case _:
            served: git_http.GitServer = request.getfixturevalue(request.param)
            secret = SecretReader(file=request.getfixturevalue("password"))
            yield Remote(served.url("repo.git"), HttpCredentials(secret, "bot"))


OpenRepository = Callable[[Remote], GitRepository]


@pytest.fixture
def opened(tmp_path: Path) -> Iterator[OpenRepository]:
    """A function that opens a remote, always with the same clone directory.

    Teardown closes what it opened.
    """
    with ExitStack() as stack:

        def open_it(remote: Remote) -> GitRepository:
            repository = open_repository(remote, tmp_path / "clone", BOT)
            stack.callback(repository.close)
            return repository

        yield open_it


@pytest.fixture
def repository(opened: OpenRepository, remote: Remote) -> GitRepository:
    """The repository, opened over each transport."""
    return opened(remote)


@pytest.fixture
def local(opened: OpenRepository, bare: Path) -> GitRepository:
    """The repository opened by path, for tests that do not depend on the transport."""
    return opened(Remote(str(bare)))

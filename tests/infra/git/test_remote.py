"""Validation of remote URLs and credentials. Error messages must not reveal secrets."""

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.infra.git.fast_import import CommitIdentity
from gitops_rollout.infra.git.remote import HttpCredentials, Remote, SshCredentials
from gitops_rollout.infra.net.secrets import SecretReader

ACCEPTED = {
    "/srv/git/specs.git": "file",
    "./specs.git": "file",
    "specs.git": "file",
    "/srv/with space/ä:b.git": "file",
    "file:///srv/git/specs.git": "file",
    "http://forge.example.test/team/specs": "http",
    "https://forge.example.test:8443/team/specs.git": "https",
    "https://[::1]:8443/team/specs.git": "https",
    "ssh://git@forge.example.test/team/specs.git": "ssh",
    "ssh://forge.example.test:2222/team/specs.git": "ssh",
    "git@forge.example.test:team/specs.git": "ssh",
    "forge.example.test:team/specs.git": "ssh",
}
REFUSED = [
    "",
    "-u/srv/git",
    "--upload-pack=touch /tmp/x",
    "ext::sh -c touch% /tmp/x",
    "fd::3",
    "https://a\nb/c",
    "https://forge.example.test/\x1b[2J",
    "ftp://forge.example.test/specs",
    "git://forge.example.test/specs",
    "HTTPS://forge.example.test/specs",
    "file://host/srv/git",
    "https:///specs",
    "ssh://-oProxyCommand=touch/specs",
    "ssh://git@-oProxyCommand=touch/specs",
    "-oProxyCommand=touch:specs",
    "ssh://git:secret@forge.example.test/specs",
    "https://user@forge.example.test/specs",
    "https://forge.example.test:port/specs",
    "https://forge.example.test:80@evil.example.test/specs",
]


@pytest.mark.parametrize(("url", "protocol"), ACCEPTED.items())
def test_protocol_is_derived_from_the_url(url: str, protocol: str) -> None:
    assert Remote(url).protocol == protocol


@pytest.mark.parametrize("url", REFUSED)
def test_ambiguous_or_unsafe_url_is_refused(url: str) -> None:
    with pytest.raises(BadSettings):
        Remote(url)


@pytest.mark.parametrize("scheme", ["http://", "https://", "ssh://", "file://", "ftp://", ""])
@given(
    user=st.text(max_size=8),
    secret=st.text(min_size=1),
    rest=st.text(max_size=8).filter(lambda path: "Zq" not in path),
)
def test_secret_in_a_url_is_never_displayed(scheme: str, user: str, secret: str, rest: str) -> None:
    assert "Zq" not in displayed_text(f"{scheme}{user}:Zq{secret}Zq@forge.example.test/{rest}")


def displayed_text(url: str) -> str:
    """Return the remote's string form or its error message.

    Some URLs are accepted as paths because of a slash.
    """
    try:
        return str(Remote(url))
    except BadSettings as error:
        return str(error)


def test_relative_path_is_resolved_against_the_working_directory() -> None:
    assert Remote("specs.git").address == str(Path.cwd() / "specs.git")


@pytest.mark.parametrize("url", ["/srv/specs.git", "ssh://git@forge.example.test/specs"])
def test_password_is_refused_for_non_http_remotes(url: str) -> None:
    with pytest.raises(BadSettings):
        Remote(url, HttpCredentials(SecretReader(variable="X")))


@pytest.mark.parametrize("name", ["", "a:b", "a\nb"])
def test_user_name_must_be_valid_for_basic_auth(name: str) -> None:
    with pytest.raises(BadSettings):
        HttpCredentials(SecretReader(variable="X"), name)


@pytest.mark.parametrize("path", ["known_hosts", "/a b/known_hosts", "/a'b", "/%h"])
def test_ssh_files_are_plain_absolute_paths(path: str) -> None:
    with pytest.raises(BadSettings):
        Remote("ssh://git@forge.example.test/specs", SshCredentials(Path(path)))


def test_password_is_absent_from_str_repr_and_errors(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FORGE_TOKEN", "t0k3n")
    remote = Remote("https://forge.example.test/specs", HttpCredentials(SecretReader(variable="FORGE_TOKEN")))
    assert "t0k3n" not in f"{remote} {remote!r}"
    assert "t0k3n" not in str(
        remote.error_from_stderr("fatal: https://bot:t0k3n@forge.example.test says t0k3n")
    )


@pytest.mark.parametrize("name", ["", " ", "a\nb", "a <b>", " a"])
def test_identity_that_git_would_alter_is_refused(name: str) -> None:
    with pytest.raises(BadSettings):
        CommitIdentity(name, "bot@example.test")

"""Test the signing of output commits and the verification of source commits, with real SSH and GPG keys."""

import json
import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests import gitrepo
from tests.cli.shell import CommandResult, Team, run
from tests.keys import PHRASE, allowed_signers_line, gpg_key, ssh_key
from tests.reconcile.support.specs import policy, serving

pytestmark = pytest.mark.slow

CHAT = ("ms/chat", "-n", "serving")


@pytest.fixture(params=["ssh", "gpg"])
def signing(request: pytest.FixtureRequest, tmp_path: Path) -> dict[str, str]:
    """The `signing` settings for an SSH key or a GPG key."""
    if request.param == "ssh":
        return {"sshKeyFile": str(ssh_key(tmp_path / "key"))}
    (tmp_path / "phrase").write_text(f"{PHRASE}\n", encoding="utf-8")
    return {"gpgKeyFile": str(gpg_key(tmp_path / "key")), "gpgPassphraseFile": str(tmp_path / "phrase")}


def run_with_settings(team: Team, settings: dict[str, object], *words: object) -> CommandResult:
    """Run a command with these top-level settings. The `source` entry is added to the pipeline's source."""
    source = {"url": str(team.source), **dict(settings.pop("source", {}))}  # type: ignore[call-overload]
    pipeline = {"source": source, "output": {"url": str(team.output)}, "kthena": "v1.1"}
    document = {"cache": str(team.folder / "cache"), "pipelines": [pipeline], **settings}
    (team.folder / "settings.yaml").write_text(json.dumps(document), encoding="utf-8")
    return run(*words, "--config", team.folder / "settings.yaml")


def unsigned_commits(team: Team, key: Path) -> list[str]:
    """Return the commits, on any output branch, that `git verify-commit` does not accept as signed
    by `key`.
    """
    public = key.with_name(f"{key.name}.pub")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home:
        signers = Path(home) / "signers"
        if "PGP" in public.read_text(encoding="ascii"):
            subprocess.run(["gpg", "--homedir", home, "--import", public], check=True, capture_output=True)
        else:
            signers.write_text(allowed_signers_line(key), encoding="ascii")
        verify = [
            "git",
            "-C",
            str(team.output),
            "-c",
            f"gpg.ssh.allowedSignersFile={signers}",
            "verify-commit",
        ]
        environment = os.environ | {"GNUPGHOME": home}
        commits = gitrepo.git(team.output, "rev-list", "--branches").split()
        return [
            commit
            for commit in commits
            if subprocess.run([*verify, commit], env=environment, capture_output=True, check=False).returncode
        ]


def test_every_commit_of_a_rollout_is_signed(team: Team, signing: dict[str, str], tmp_path: Path) -> None:
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps")})
    assert run_with_settings(team, {"signing": signing}, "once").code == 0
    team.commit({"chat.yaml": serving(policy="steps", image="engine:2")})
    assert run_with_settings(team, {"signing": signing}, "once").code == 0
    assert run_with_settings(team, {"signing": signing}, "gate", "approve", *CHAT).code == 0
    assert len(team.gates()) == 1
    assert unsigned_commits(team, tmp_path / "key") == []


def test_unusable_signing_key_is_an_error_and_nothing_is_pushed(
    team: Team, signing: dict[str, str], tmp_path: Path
) -> None:
    team.commit({"chat.yaml": serving()})
    (tmp_path / "key").write_text("no key", encoding="utf-8")
    result = run_with_settings(team, {"signing": signing}, "once")
    assert (result.code, result.out) == (1, "")
    assert f"{tmp_path / 'key'} cannot sign, so nothing is pushed" in result.err
    assert PHRASE not in result.err
    assert gitrepo.branches(team.output) == {}
    assert (
        run_with_settings(team, {"signing": signing}, "plan").code == 0
    )  # plan pushes nothing, so it needs no key


def test_source_commit_without_a_trusted_signature_is_ignored(team: Team, tmp_path: Path) -> None:
    key, other = ssh_key(tmp_path / "ada"), ssh_key(tmp_path / "eve")
    (tmp_path / "signers").write_text(allowed_signers_line(key), encoding="ascii")
    verification = {"signatures": {"allowedSignersFile": str(tmp_path / "signers")}}
    team.commit({"chat.yaml": serving(), "more.yaml": serving("more")})
    add_signed_commit(team, key)
    assert run_with_settings(team, {"source": verification}, "once").code == 0
    published = gitrepo.head(team.output)

    # An unsigned commit, or one signed by an unknown key, is ignored, and so is its deletion of a spec.
    team.commit({"more.yaml": None, "chat.yaml": serving(image="engine:2")})
    for signed in (False, True):
        if signed:
            add_signed_commit(team, other)
        result = run_with_settings(team, {"source": verification}, "once")
        assert f"{str(gitrepo.head(team.source))[:10]} by Ada <ada@example.test> is not signed" in result.err
        assert (gitrepo.head(team.output), team.gates()) == (published, [])

    add_signed_commit(team, key)
    assert "is not signed" not in run_with_settings(team, {"source": verification}, "once").err
    assert team.gates()


def add_signed_commit(team: Team, key: Path) -> None:
    """Add a commit signed with `key` to the source."""
    head = str(gitrepo.head(team.source))
    options = ("-c", "gpg.format=ssh", "-c", f"user.signingkey={key}")
    commit = gitrepo.git(
        team.source, *options, "commit-tree", "-S", f"{head}^{{tree}}", "-p", head, "-m", "Sign"
    )
    gitrepo.point(team.source, "main", commit)

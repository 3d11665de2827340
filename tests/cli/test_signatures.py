"""Signed commits, ours and those of the source, with real keys and git's own eye on them."""

import json
import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests import gitrepo
from tests.cli.shell import Ran, Team, run
from tests.keys import PHRASE, allowed, gpg_key, ssh_key
from tests.passes.specs import policy, serving

CHAT = ("ms/chat", "-n", "serving")


@pytest.fixture(params=["ssh", "gpg"])
def signing(request: pytest.FixtureRequest, tmp_path: Path) -> dict[str, str]:
    """The settings of a key of each kind."""
    if request.param == "ssh":
        return {"sshKeyFile": str(ssh_key(tmp_path / "key"))}
    (tmp_path / "phrase").write_text(f"{PHRASE}\n", encoding="utf-8")
    return {"gpgKeyFile": str(gpg_key(tmp_path / "key")), "gpgPassphraseFile": str(tmp_path / "phrase")}


def on(team: Team, settings: dict[str, object], *words: object) -> Ran:
    """Run a command with settings for the installation and, below `source`, for the source."""
    source = {"url": str(team.source), **dict(settings.pop("source", {}))}  # type: ignore[call-overload]
    pipeline = {"source": source, "output": {"url": str(team.output)}, "kthena": "main"}
    told = {"cache": str(team.folder / "cache"), "pipelines": [pipeline], **settings}
    (team.folder / "settings.yaml").write_text(json.dumps(told), encoding="utf-8")
    return run(*words, "--config", team.folder / "settings.yaml")


def unsigned(team: Team, key: Path) -> list[str]:
    """Name the commits of all branches that git does not find signed by `key`."""
    public = key.with_name(f"{key.name}.pub")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home:
        signers = Path(home) / "signers"
        if "PGP" in public.read_text(encoding="ascii"):
            subprocess.run(["gpg", "--homedir", home, "--import", public], check=True, capture_output=True)
        else:
            signers.write_text(allowed(key), encoding="ascii")
        look = ["git", "-C", str(team.output), "-c", f"gpg.ssh.allowedSignersFile={signers}", "verify-commit"]
        told = os.environ | {"GNUPGHOME": home}
        every = gitrepo.git(team.output, "rev-list", "--branches").split()
        return [
            one
            for one in every
            if subprocess.run([*look, one], env=told, capture_output=True, check=False).returncode
        ]


def test_every_commit_of_a_rollout_is_signed(team: Team, signing: dict[str, str], tmp_path: Path) -> None:
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps")})
    assert on(team, {"signing": signing}, "once").code == 0
    team.commit({"chat.yaml": serving(policy="steps", image="engine:2")})
    assert on(team, {"signing": signing}, "once").code == 0
    assert on(team, {"signing": signing}, "gate", "approve", *CHAT).code == 0
    assert len(team.gates()) == 1
    assert unsigned(team, tmp_path / "key") == []


def test_a_key_that_does_not_sign_is_one_error_and_nothing_is_pushed(
    team: Team, signing: dict[str, str], tmp_path: Path
) -> None:
    team.commit({"chat.yaml": serving()})
    (tmp_path / "key").write_text("no key", encoding="utf-8")
    ran = on(team, {"signing": signing}, "once")
    assert (ran.code, ran.out) == (1, "")
    assert f"{tmp_path / 'key'} cannot sign, so nothing is pushed" in ran.err
    assert PHRASE not in ran.err
    assert gitrepo.branches(team.output) == {}
    assert on(team, {"signing": signing}, "plan").code == 0  # who publishes nothing needs no key


def test_a_commit_of_the_source_that_nobody_known_signed_is_not_followed(team: Team, tmp_path: Path) -> None:
    key, other = ssh_key(tmp_path / "ada"), ssh_key(tmp_path / "eve")
    (tmp_path / "signers").write_text(allowed(key), encoding="ascii")
    terms = {"signatures": {"allowedSignersFile": str(tmp_path / "signers")}}
    team.commit({"chat.yaml": serving(), "more.yaml": serving("more")})
    sign(team, key)
    assert on(team, {"source": terms}, "once").code == 0
    published = gitrepo.head(team.output)

    # Neither signed, nor signed by somebody else: what vanishes with it is no deletion.
    team.commit({"more.yaml": None, "chat.yaml": serving(image="engine:2")})
    for signed in (False, True):
        if signed:
            sign(team, other)
        ran = on(team, {"source": terms}, "once")
        assert f"{str(gitrepo.head(team.source))[:10]} by Ada <ada@example.test> is not signed" in ran.err
        assert (gitrepo.head(team.output), team.gates()) == (published, [])

    sign(team, key)
    assert "is not signed" not in on(team, {"source": terms}, "once").err
    assert team.gates()


def sign(team: Team, key: Path) -> None:
    """Put a signed commit on top of the source, as git makes it."""
    head = str(gitrepo.head(team.source))
    options = ("-c", "gpg.format=ssh", "-c", f"user.signingkey={key}")
    made = gitrepo.git(
        team.source, *options, "commit-tree", "-S", f"{head}^{{tree}}", "-p", head, "-m", "Sign"
    )
    gitrepo.point(team.source, "main", made)

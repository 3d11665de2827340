"""A real Gitea shows the service's signed commits as verified once it knows the key."""

import re
import subprocess
from copy import replace
from pathlib import Path

import pytest
from requests import Session

from gitops_rollout.api.settings.credentials import Signing
from gitops_rollout.api.settings.settings import Identity
from tests import gitrepo
from tests.forge.support import gitea_testbed
from tests.forge.support.team import Team, create_team
from tests.keys import PHRASE, gpg_key, ssh_key
from tests.servers.gitea import PASSWORD, GiteaServer

BOT = gitea_testbed.BOT
pytestmark = pytest.mark.slow


@pytest.fixture
def asking(populated: GiteaServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Team:
    """A team whose service commits with the email address of its Gitea account."""
    monkeypatch.setenv("GIT_SSL_CAINFO", str(populated.authority))
    created = create_team(gitea_testbed.create_testbed(populated, tmp_path), tmp_path)
    created.settings = replace(
        created.settings, identity=Identity(name="rollouts", mail=f"{BOT}@example.test")
    )
    return created


def test_commits_that_a_gpg_key_signs_are_verified(asking: Team, populated: GiteaServer) -> None:
    key, phrase = gpg_key(asking.folder / "key", f"{BOT}@example.test"), asking.folder / "phrase"
    phrase.write_text(PHRASE, encoding="utf-8")
    public = {"armored_public_key": key.with_name("key.pub").read_text(encoding="ascii")}
    populated.ask(BOT, "POST", "/user/gpg_keys", public)
    asking.settings = replace(
        asking.settings, signing=Signing(gpg_key_file=str(key), gpg_passphrase_file=str(phrase))
    )
    assert verified_after_an_offer(asking, populated) == [True, True]


def test_commits_that_an_ssh_key_signs_are_verified(asking: Team, populated: GiteaServer) -> None:
    key = ssh_key(asking.folder / "key")
    register_ssh_key(populated, key)
    asking.settings = replace(asking.settings, signing=Signing(ssh_key_file=str(key)))
    assert verified_after_an_offer(asking, populated) == [True, True]


def verified_after_an_offer(asking: Team, server: GiteaServer) -> list[bool]:
    """Offer a new image, and return whether Gitea shows the output's and the gate's head as verified."""
    asking.offer("vllm:2")
    place = f"/repos/{asking.pipeline.forge.repository if asking.pipeline.forge else ''}/git/commits"
    commits = [gitrepo.head(asking.output, name) for name in ("main", asking.gate())]
    return [
        server.ask(BOT, "GET", f"{place}/{commit}")["commit"]["verification"]["verified"]
        for commit in commits
    ]


def register_ssh_key(server: GiteaServer, key: Path) -> None:
    """Register an SSH key, and prove its ownership through Gitea's web form."""
    public = key.with_name(f"{key.name}.pub").read_text(encoding="ascii")
    registered = server.ask(BOT, "POST", "/user/keys", {"title": "signs", "key": public})
    with Session() as browser:
        browser.trust_env, browser.verify = False, str(server.authority)
        browser.post(f"{server.url}/user/login", {"user_name": BOT, "password": PASSWORD}, timeout=60)
        page, fingerprint = f"{server.url}/user/settings/keys", registered["fingerprint"]
        html = browser.get(page, params={"verify_ssh": fingerprint}, timeout=60).text
        (token,) = set(re.findall(r"[0-9a-f]{64}", html))
        command = ["ssh-keygen", "-Y", "sign", "-n", "gitea", "-f", str(key)]
        proof = subprocess.run(command, input=token.encode(), capture_output=True, check=True).stdout.decode()
        form = {
            "_csrf": browser.cookies["_csrf"],
            "type": "verify_ssh",
            "title": "none",
            "content": public,
            "fingerprint": fingerprint,
        }
        done = browser.post(page, form | {"signature": proof}, timeout=60)
        assert done.ok, done.text

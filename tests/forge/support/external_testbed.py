"""The ForgeTestbed for an existing server, configured through environment variables.

- GITOPS_ROLLOUT_FORGE: github, gitlab, gitea or forgejo. The other variables add a suffix to this name.
- _URL, _REPOSITORY and _TOKEN: the server, the repository and the service's token.
- _PERSON and _PERSON_TOKEN: a second user with write access.
- _CA: the CA file for the server's certificate.

Each test uses its own branch in place of `main`, and deletes it afterwards.
"""

import base64
import os
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from copy import replace
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

import pytest

from gitops_rollout.api.pull_request import PullRequest, PullRequestContent
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.providers.factory import open_forge
from gitops_rollout.infra.ports import Forge
from tests.forge.support.testbed import OUTPUT

_NAME = "GITOPS_ROLLOUT_FORGE"
EXTERNAL_FORGE_CONFIGURED = _NAME in os.environ


@dataclass
class ExternalTestbed:
    """An existing repository. The branch `base` serves as the output branch."""

    terms: ForgeSettings
    folder: Path
    base: str
    pushed: set[str] = field(default_factory=set)

    @cached_property
    def forge(self) -> Forge:
        return open_forge(self.terms, self.base, 60)

    @cached_property
    def person(self) -> Forge:
        """A client for the same repository, authenticated as the second user."""
        return open_forge(replace(self.terms, token=Secret(env=f"{_NAME}_PERSON_TOKEN")), self.base, 60)

    @property
    def url(self) -> str:
        return f"{self.terms.url}/{self.terms.repository}.git"

    @property
    def bare(self) -> Path:
        pytest.skip("nobody sees the disk of a real server")

    def push(self, branch: str, text: str = "a line\n", *, on: str = OUTPUT, who: str = "") -> str:
        if who:
            pytest.skip("the addresses of real people are not known")
        if on == OUTPUT and self.base not in self.pushed:
            self._commit(self.base, "a first line\n", "HEAD")
        return self._commit(branch, text, self.base if on == OUTPUT else on)

    def remove(self, branch: str, who: str = "") -> None:
        self._git("push", "--quiet", self.url, f":refs/heads/{branch}")

    def head(self, branch: str = OUTPUT) -> str:
        name = self.base if branch == OUTPUT else branch
        return self._git("ls-remote", self.url, f"refs/heads/{name}").partition("\t")[0]

    def require(self, status: str) -> None:
        pytest.skip("the rules of a real repository are its owners'")

    def comment(self, who: str, number: int, words: str) -> None:
        self.person.comment(self._one(number), words)

    def edit_comment(self, who: str, number: int, words: str) -> None:
        request = self._one(number)
        self.person.comment(request, words, [own for own in self.person.comments(request) if own.ours][-1])

    def require_approvals(self, count: int) -> None:
        pytest.skip("the rules of a real repository are its owners'")

    def require_up_to_date(self) -> None:
        pytest.skip("the rules of a real repository are its owners'")

    def allow_only(self, how: str) -> None:
        pytest.skip("the rules of a real repository are its owners'")

    def approve(self, who: str, number: int) -> None:
        pytest.skip("the adapters write no reviews")

    def request_changes(self, who: str, number: int, words: str = "No.", inline: str = "") -> None:
        pytest.skip("the adapters write no reviews")

    def update(self, who: str, number: int, how: str) -> None:
        self.person.update_branch(self._one(number))

    def shut(self, who: str, number: int) -> None:
        self.person.withdraw(self._one(number))

    def merge(self, who: str, number: int, how: str = "merge") -> None:
        if how != "merge":
            pytest.skip("a real repository is merged as its owners want")
        assert self.person.merge(self._one(number)) == ""

    def edit(self, who: str, number: int, title: str, body: str) -> None:
        request = self._one(number)
        self.person.revise(request, replace(request.content, title=title, body=body))

    def label(self, who: str, number: int, name: str) -> None:
        request = self._one(number)
        self.person.revise(request, replace(request.content, labels=request.content.labels | {name}))

    def propose(self, who: str, branch: str, into: str = OUTPUT, *, fork: bool = False) -> int:
        if fork or into != OUTPUT:
            pytest.skip("no forks are made on a real server")
        return self.person.propose(branch, PullRequestContent("By hand", "")).number

    def clean(self) -> None:
        """Delete the pushed branches, which also closes their pull requests."""
        for branch in self.pushed:
            with suppress(AssertionError):
                self.remove(branch)

    def _one(self, number: int) -> PullRequest:
        return next(request for request in self.forge.latest() if request.number == number)

    def _commit(self, branch: str, text: str, on: str) -> str:
        self._git("fetch", "--quiet", self.url, on)
        self._git("checkout", "--quiet", "--detach", "FETCH_HEAD")
        (self.folder / "file").write_text(text, encoding="utf-8")
        self._git("add", "file")
        who = ("-c", "user.name=trial", "-c", "user.email=trial@example.test")
        self._git(*who, "commit", "--quiet", "--allow-empty", "-m", "Try it")
        self._git("push", "--quiet", "--force", self.url, f"HEAD:refs/heads/{branch}")
        self.pushed.add(branch)
        return self._git("rev-parse", "HEAD")

    def _git(self, *command: str) -> str:
        token = f"x-access-token:{os.environ[f'{_NAME}_TOKEN']}"
        header = f"Authorization: Basic {base64.b64encode(token.encode()).decode()}"
        auth_env = {
            "GIT_CONFIG_COUNT": "1",
            "GIT_CONFIG_KEY_0": "http.extraHeader",
            "GIT_CONFIG_VALUE_0": header,
        }
        ca_env = {"GIT_SSL_CAINFO": self.terms.ca_file} if self.terms.ca_file else {}
        ran = subprocess.run(
            ["git", *command],
            cwd=self.folder,
            env=os.environ | auth_env | ca_env,
            capture_output=True,
            text=True,
            check=False,
        )
        assert ran.returncode == 0, ran.stderr
        return ran.stdout.strip()


@contextmanager
def on_external_forge(folder: Path) -> Iterator[ExternalTestbed]:
    """Yield a testbed on the server that the environment names."""
    values = {name: os.environ.get(f"{_NAME}_{name}", "") for name in ("URL", "REPOSITORY", "CA")}
    kind, token = ForgeKind(os.environ[_NAME]), Secret(env=f"{_NAME}_TOKEN")
    terms = ForgeSettings(
        url=values["URL"],
        repository=values["REPOSITORY"],
        token=token,
        ca_file=values["CA"] or None,
        kind=kind,
        labels=(),
        remind_after=0,
    )
    place = folder / "clone"
    subprocess.run(["git", "init", "--quiet", place], check=True)
    testbed = ExternalTestbed(terms, place, f"trial-{uuid.uuid4().hex[:10]}")
    try:
        yield testbed
    finally:
        testbed.clean()
        testbed.person.close()

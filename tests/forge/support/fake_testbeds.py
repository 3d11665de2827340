"""The ForgeTestbed for the GitHub and GitLab fakes. The real servers cannot run in tests."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.providers.factory import open_forge
from gitops_rollout.infra.ports import Forge
from tests.forge.support.fakes import github, gitlab
from tests.forge.support.fakes.github import FakeGitHub
from tests.forge.support.fakes.gitlab import FakeGitLab
from tests.forge.support.fakes.http_server import FakeApi, serve_api
from tests.forge.support.fakes.repository import FakeRepository, Note, Review
from tests.forge.support.testbed import MEL, OUTPUT, STRANGER

BOT = "gitops-rollout[bot]"
TOKEN = "a-token"


@dataclass
class FakeTestbed:
    """A repository on a fake forge, writable by the service's account."""

    server_url: str
    hosted: FakeRepository
    speaker: FakeApi
    folder: Path
    kind: ForgeKind
    repository: str

    @cached_property
    def token(self) -> Path:
        """The file that holds the service's token."""
        file = self.folder / "token-of-the-bot"
        file.write_text(f"{TOKEN}\n", encoding="utf-8")
        return file

    @property
    def terms(self) -> ForgeSettings:
        return ForgeSettings(
            url=self.server_url,
            repository=self.repository,
            token=Secret(str(self.token)),
            kind=self.kind,
            labels=(),
            remind_after=0,
        )

    @cached_property
    def forge(self) -> Forge:
        return open_forge(self.terms, OUTPUT, 30)

    @property
    def url(self) -> str:
        return str(self.hosted.git_dir)

    @property
    def bare(self) -> Path:
        return self.hosted.git_dir

    def push(self, branch: str, text: str = "a line\n", *, on: str = OUTPUT, who: str = "") -> str:
        return self.hosted.push(branch, text, on, who or "somebody")

    def remove(self, branch: str, who: str = "") -> None:
        self.hosted.remove(branch, who)

    def head(self, branch: str = OUTPUT) -> str:
        return self.hosted.head(branch)

    def require(self, status: str) -> None:
        self.hosted.required.add(status)

    def comment(self, who: str, number: int, words: str) -> None:
        request = self.hosted.requests[number]
        request.notes.append(Note(self.hosted.next(), who, words))
        self.hosted.touch(request)

    def edit_comment(self, who: str, number: int, words: str) -> None:
        request = self.hosted.requests[number]
        next(note for note in reversed(request.notes) if note.author == who).body = words
        self.hosted.touch(request)

    def require_approvals(self, count: int) -> None:
        self.hosted.required_approvals, self.hosted.dismiss_stale = count, True

    def require_up_to_date(self) -> None:
        self.hosted.up_to_date = True

    def approve(self, who: str, number: int) -> None:
        self._review(who, number, "APPROVED")

    def request_changes(self, who: str, number: int, words: str = "No.", inline: str = "") -> None:
        review = self._review(who, number, "CHANGES_REQUESTED")
        review.body = words
        review.inline = [Note(self.hosted.next(), who, inline)] if inline else []

    def update(self, who: str, number: int, how: str) -> None:
        self.hosted.refresh()
        self.hosted.update(self.hosted.requests[number], how)

    def _review(self, who: str, number: int, state: str) -> Review:
        self.hosted.refresh()
        request = self.hosted.requests[number]
        request.reviews.append(Review(self.hosted.next(), who, state, request.commit))
        if self.kind is ForgeKind.GITHUB:  # a member's review also answers the request to a team
            request.asked = [name for name in request.asked if name != who and "/" not in name]
        self.hosted.touch(request)
        return request.reviews[-1]

    def shut(self, who: str, number: int) -> None:
        self.hosted.shut(self.hosted.requests[number], who)

    def merge(self, who: str, number: int, how: str = "merge") -> None:
        self.hosted.refresh()
        self.hosted.merge(self.hosted.requests[number], how, who)

    def edit(self, who: str, number: int, title: str, body: str) -> None:
        request = self.hosted.requests[number]
        request.title, request.body = title, body
        self.hosted.touch(request)

    def label(self, who: str, number: int, name: str) -> None:
        self.hosted.requests[number].labels.append(name)

    def propose(self, who: str, branch: str, into: str = OUTPUT, *, fork: bool = False) -> int:
        request = self.hosted.propose(who, branch, into, who if fork else "")
        request.title = "By hand"
        assert self.hosted.open(request) is None
        return request.number


@dataclass
class GitHubTestbed(FakeTestbed):
    """An organization's repository. The service's account is a GitHub App."""

    server: FakeGitHub

    def allow_only(self, how: str) -> None:
        self.server.rules.allowed = (how,)


@dataclass
class GitLabTestbed(FakeTestbed):
    """A project in a subgroup. The service's account is the bot user of a project access token."""

    server: FakeGitLab

    def allow_only(self, how: str) -> None:
        # A project has one merge method, which GitLab applies by itself; only squashing must be asked for.
        self.server.squash_option = "always" if how == "squash" else "never"


def _create_repository(folder: Path) -> FakeRepository:
    hosted = FakeRepository(folder / "hosted.git", {MEL: "write", STRANGER: "read", BOT: "write"}, BOT)
    hosted.push(OUTPUT, "a line\n", None)
    return hosted


@contextmanager
def on_github(folder: Path) -> Iterator[GitHubTestbed]:
    """Serve a fake GitHub with one repository."""
    server = FakeGitHub(_create_repository(folder), {TOKEN: BOT})
    speaker, name = server.speaker(), f"{github.OWNER}/{github.NAME}"
    with serve_api(speaker) as url:
        yield GitHubTestbed(url, server.hosted, speaker, folder, ForgeKind.GITHUB, name, server)


@contextmanager
def on_gitlab(folder: Path) -> Iterator[GitLabTestbed]:
    """Serve a fake GitLab with one project."""
    server = FakeGitLab(_create_repository(folder), {TOKEN: BOT}, robots={BOT})
    speaker = server.speaker()
    with serve_api(speaker) as url:
        yield GitLabTestbed(url, server.hosted, speaker, folder, ForgeKind.GITLAB, gitlab.PROJECT, server)

"""The ForgeTestbed for a real Gitea server that the tests start."""

import itertools
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.providers.factory import open_forge
from gitops_rollout.infra.ports import Forge
from tests.forge.support.testbed import MEL, OUTPUT, STRANGER, eventually
from tests.servers.gitea import GiteaServer

OWNER, BOT = "platform", "rollout-bot"
SCOPES = ("write:repository", "write:issue", "read:user")
_NUMBERS = itertools.count(1)


@dataclass(frozen=True)
class GiteaTestbed:
    """An organization's repository, administered by the service's account."""

    server: GiteaServer
    folder: Path
    name: str

    @cached_property
    def token(self) -> Path:
        """The file that holds the service's token."""
        file = self.folder / "token-of-the-bot"
        file.write_text(self.server.token(BOT, *SCOPES), encoding="utf-8")
        return file

    @property
    def terms(self) -> ForgeSettings:
        return ForgeSettings(
            url=self.server.url,
            repository=self.repository,
            token=Secret(str(self.token)),
            ca_file=str(self.server.authority),
            kind=ForgeKind.GITEA,
            labels=(),
            remind_after=0,
        )

    @cached_property
    def forge(self) -> Forge:
        return open_forge(self.terms, OUTPUT, 60)

    @property
    def repository(self) -> str:
        return f"{OWNER}/{self.name}"

    @property
    def bare(self) -> Path:
        """The path where the server stores the repository."""
        return self.server.authority.parent / "data" / "gitea-repositories" / f"{self.repository}.git"

    @property
    def url(self) -> str:
        return f"{self.server.url}/{OWNER}/{self.name}.git"

    def push(self, branch: str, text: str = "a line\n", *, on: str = OUTPUT, who: str = "") -> str:
        who = who or BOT
        self._git("fetch", "--quiet", self.url, on, who=who)
        self._git("checkout", "--quiet", "--detach", "FETCH_HEAD")
        (self.folder / "clone" / "file").write_text(text, encoding="utf-8")
        self._git("add", "file")
        self._git(
            "commit",
            "--quiet",
            "--allow-empty",
            f"--author={who} <{who}@example.test>",
            "-m",
            f"Change it: {text[:20]!r}",
        )
        self._git("push", "--quiet", "--force", self.url, f"HEAD:refs/heads/{branch}", who=who)
        return self._git("rev-parse", "HEAD")

    def remove(self, branch: str, who: str = "") -> None:
        self._git("push", "--quiet", self.url, f":refs/heads/{branch}", who=who or BOT)

    def head(self, branch: str = OUTPUT) -> str:
        return self._git("ls-remote", self.url, f"refs/heads/{branch}").partition("\t")[0]

    def require(self, status: str) -> None:
        self.protect(enable_status_check=True, status_check_contexts=[status])

    def protect(self, **settings: object) -> None:
        """Change the protection rule of `main`, which at first lets every writer push."""
        if not self._ask("root", "GET", "branch_protections"):
            self._ask("root", "POST", "branch_protections", {"rule_name": OUTPUT, "enable_push": True})
        self._ask("root", "PATCH", f"branch_protections/{OUTPUT}", settings)

    def require_approvals(self, count: int) -> None:
        self.protect(required_approvals=count, dismiss_stale_approvals=True)

    def require_up_to_date(self) -> None:
        self.protect(block_on_outdated_branch=True)

    def allow_only(self, how: str) -> None:
        styles = ("merge_commits", "squash_merge", "rebase", "rebase_explicit", "fast_forward_only_merge")
        allowed = {f"allow_{style}": style.removesuffix("_merge") == how for style in styles}
        settings = {"has_pull_requests": True, "default_merge_style": how, **allowed}
        self.server.ask("root", "PATCH", f"/repos/{self.repository}", settings)

    def edit_comment(self, who: str, number: int, words: str) -> None:
        comments = self._ask(who, "GET", f"issues/{number}/comments")
        last = max(comment["id"] for comment in comments if comment["user"]["login"] == who)
        self._ask(who, "PATCH", f"issues/comments/{last}", {"body": words})

    def request_changes(self, who: str, number: int, words: str = "No.", inline: str = "") -> None:
        review: dict[str, object] = {"event": "REQUEST_CHANGES", "body": words}
        if inline:
            path = self._ask(who, "GET", f"pulls/{number}/files")[0]["filename"]
            review["comments"] = [{"path": path, "body": inline, "new_position": 1}]
        self._ask(who, "POST", f"pulls/{number}/reviews", review)

    def update(self, who: str, number: int, how: str) -> None:
        self._ask(who, "POST", f"pulls/{number}/update?style={how}")

    def comment(self, who: str, number: int, words: str) -> None:
        self._ask(who, "POST", f"issues/{number}/comments", {"body": words})

    def shut(self, who: str, number: int) -> None:
        self._ask(who, "PATCH", f"pulls/{number}", {"state": "closed"})

    def merge(self, who: str, number: int, how: str = "merge") -> None:
        # Gitea processes pushes asynchronously, and responds "try again later" until it is done.
        def merged() -> bool:
            if not self._ask(who, "GET", f"pulls/{number}")["mergeable"]:
                return False
            try:
                self._ask(who, "POST", f"pulls/{number}/merge", {"Do": how})
            except AssertionError as refused:
                if "try again later" not in str(refused):
                    raise
                return False
            return True

        eventually(merged)

    def approve(self, who: str, number: int) -> None:
        """Approve a pull request as a person."""
        self._ask(who, "POST", f"pulls/{number}/reviews", {"event": "APPROVED"})

    def edit(self, who: str, number: int, title: str, body: str) -> None:
        self._ask(who, "PATCH", f"pulls/{number}", {"title": title, "body": body})

    def label(self, who: str, number: int, name: str) -> None:
        label = self._ask(who, "POST", "labels", {"name": name, "color": "#ff0000"})
        self._ask(who, "POST", f"issues/{number}/labels", {"labels": [label["id"]]})

    def propose(self, who: str, branch: str, into: str = OUTPUT, *, fork: bool = False) -> int:
        head = branch
        if fork:
            copy = f"{self.name}-{who}"
            self._ask(who, "POST", "forks", {"name": copy})
            url = f"{self.server.url}/{who}/{copy}.git"
            self._git("push", "--quiet", "--force", url, f"HEAD:refs/heads/{branch}", who=who)
            head = f"{who}:{branch}"
        body = {"title": "By hand", "head": head, "base": into}
        created = []

        def is_created() -> bool:
            try:
                created.append(self._ask(who, "POST", "pulls", body))
            except AssertionError as error:
                if ": 404 " not in str(error):  # a busy Gitea may not have processed the push yet
                    raise
            return bool(created)

        eventually(is_created)
        return int(created[0]["number"])

    def _ask(self, who: str, method: str, path: str, body: object = None) -> Any:
        return self.server.ask(who, method, f"/repos/{OWNER}/{self.name}/{path}", body)

    def _git(self, *command: str, who: str = BOT) -> str:
        return self.server.git(self.folder / "clone", who, *command)


def populate(server: GiteaServer) -> None:
    """Create the accounts and the organization that all tests share."""
    for name in (BOT, MEL, STRANGER):
        server.account(name)
    server.ask("root", "POST", "/orgs", {"username": OWNER})


def create_testbed(server: GiteaServer, folder: Path) -> GiteaTestbed:
    """Create a repository, and a local clone to push from."""
    name = f"rollouts-{next(_NUMBERS)}"
    body = {"name": name, "auto_init": True, "default_branch": OUTPUT}
    server.ask("root", "POST", f"/orgs/{OWNER}/repos", body)
    for who, permission in ((BOT, "admin"), (MEL, "write")):
        server.ask("root", "PUT", f"/repos/{OWNER}/{name}/collaborators/{who}", {"permission": permission})
    testbed = GiteaTestbed(server, folder, name)
    (folder / "clone").mkdir()
    server.git(folder / "clone", BOT, "init", "--quiet")
    for key, value in (("name", BOT), ("email", f"{BOT}@example.test")):
        server.git(folder / "clone", BOT, "config", f"user.{key}", value)
    return testbed

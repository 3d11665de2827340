"""The state of a fake forge: a real bare Git repository, plus users, pull requests and statuses in memory.
FakeGitHub and FakeGitLab each serve it through their own API.
"""

import itertools
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import RLock

from tests import gitrepo

_EPOCH = datetime(2026, 1, 1, tzinfo=UTC)
_COMMITTER = "Somebody <somebody@example.test> 1767225600 +0000"


@dataclass
class Note:
    """A comment."""

    number: int
    author: str
    body: str
    written: str = field(default_factory=lambda: f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}")


@dataclass
class Review:
    """A review; `state` is APPROVED, CHANGES_REQUESTED, COMMENTED or DISMISSED."""

    number: int
    author: str
    state: str
    commit: str
    body: str = ""
    inline: list[Note] = field(default_factory=list)


@dataclass
class FakePullRequest:
    """A pull request. `home` is the owner of the fork that holds its branch, or "" for the
    repository itself.
    """

    number: int
    author: str
    branch: str
    base: str
    commit: str
    home: str = ""
    title: str = ""
    body: str = ""
    draft: bool = False
    state: str = "open"
    """open, closed or merged"""
    closer: str = ""
    labels: list[str] = field(default_factory=list)
    asked: list[str] = field(default_factory=list)
    """The requested reviewers."""
    notes: list[Note] = field(default_factory=list)
    touched: int = 0
    """The logical time of the last update."""
    reviews: list[Review] = field(default_factory=list)
    merger: str = ""
    merge_commit: str = ""
    locked: bool = False

    @property
    def approvers(self) -> list[str]:
        verdicts = {review.author: review.state for review in self.reviews if review.state != "COMMENTED"}
        return [name for name, state in verdicts.items() if state == "APPROVED"]


@dataclass
class FakeRepository:
    """One repository. `people` maps logins to admin, write or read; `us` is the service's login."""

    git_dir: Path
    people: dict[str, str]
    us: str
    requests: dict[int, FakePullRequest] = field(default_factory=dict)
    statuses: dict[tuple[str, str], tuple[str, str]] = field(default_factory=dict)
    """The latest state and description, by commit and status name."""
    status_log: dict[str, list[dict[str, object]]] = field(default_factory=dict)
    """Every status of each commit as the forge lists it, the oldest first."""
    required: set[str] = field(default_factory=set)
    """The statuses that the rules of `main` require."""
    required_approvals: int = 0
    up_to_date: bool = False
    """Only a branch that contains its base may be merged."""
    dismiss_stale: bool = False
    queue: dict[int, str] = field(default_factory=dict)
    """The commit of each pull request in GitHub's merge queue."""
    lock: RLock = field(default_factory=RLock)
    _numbers: Iterator[int] = field(default_factory=lambda: itertools.count(1))

    def __post_init__(self) -> None:
        subprocess.run(["git", "init", "--quiet", "--bare", self.git_dir], check=True)

    def log_status(self, commit: str, fields: dict[str, object]) -> None:
        now = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"
        log = self.status_log.setdefault(commit, [])
        log.append({"id": len(log) + 1, "created_at": now, **fields})

    def next(self) -> int:
        """Return an unused number, for IDs and logical times."""
        return next(self._numbers)

    def propose(self, author: str, branch: str, base: str, home: str = "") -> FakePullRequest:
        """Build a pull request. Pass it to `open` to register it."""
        return FakePullRequest(len(self.requests) + 1, author, branch, base, self.head(branch), home)

    def git(self, *command: str, stdin: str | None = None) -> str:
        """Run git in the repository and return its output. A failure raises."""
        prefix = (
            "git",
            "--git-dir",
            str(self.git_dir),
            "-c",
            "user.name=a",
            "-c",
            "user.email=a@example.test",
        )
        return subprocess.run(
            [*prefix, *command], input=stdin, text=True, capture_output=True, check=True
        ).stdout.strip()

    def head(self, branch: str) -> str:
        """Return the head commit of a branch, or "" if it does not exist."""
        return gitrepo.head(self.git_dir, branch) or ""

    def push(self, branch: str, text: str, on: str | None, who: str = "somebody") -> str:
        """Point a branch to a new commit on top of `on`."""
        base = f"from {self.head(on)}\n" if on else ""
        author = _COMMITTER.replace("somebody@", f"{who}@")
        head = (
            f"commit refs/heads/{branch}\nauthor {author}\ncommitter {_COMMITTER}\ndata 9\nChange it\n{base}"
        )
        file = f"M 100644 inline file\ndata {len(text.encode())}\n{text}\n"
        self.git("fast-import", "--quiet", "--force", stdin=f"{head}{file}")
        return self.head(branch)

    def remove(self, branch: str, who: str = "") -> None:
        """Delete a branch. That closes its pull request in the name of `who`."""
        self.refresh()
        self.git("update-ref", "-d", f"refs/heads/{branch}")
        self.refresh(who)

    def enqueue(self, request: FakePullRequest) -> None:
        """Add a pull request to the merge queue, which builds a commit of its own and locks the branch."""
        base = self.head(request.base)
        tree = self.git("merge-tree", "--write-tree", base, request.commit)
        commit = self.git("commit-tree", tree, "-p", base, "-p", request.commit, "-m", "Queued")
        self.git(
            "update-ref", f"refs/heads/gh-readonly-queue/{request.base}/pr-{request.number}-{base}", commit
        )
        self.queue[request.number] = commit
        self._lock_queued_branches()

    def dequeue(self, request: FakePullRequest) -> None:
        if commit := self.queue.pop(request.number, ""):
            self.git(
                "update-ref", "-d", self.git("for-each-ref", "--format=%(refname)", "--points-at", commit)
            )
            self._lock_queued_branches()

    def _lock_queued_branches(self) -> None:
        refusal = "echo 'GH006: Branches that are queued for merging cannot be updated' >&2; exit 1"
        lines = [
            f'if [ "$1" = refs/heads/{self.requests[number].branch} ]; then {refusal}; fi'
            for number in self.queue
        ]
        hook = self.git_dir / "hooks" / "update"
        hook.parent.mkdir(exist_ok=True)
        hook.write_text("\n".join(["#!/bin/sh", *lines, ""]), encoding="utf-8")
        hook.chmod(0o755)

    def refresh(self, who: str = "") -> None:
        """Move open pull requests to the heads of their branches, and close those whose branch is gone."""
        heads = gitrepo.branches(self.git_dir)
        for request in [
            request for request in self.requests.values() if request.state == "open" and not request.home
        ]:
            if request.branch not in heads:
                self.shut(request, who or self.us)
            elif heads[request.branch] != request.commit:
                request.commit = heads[request.branch]
                for review in request.reviews:
                    if self.dismiss_stale and review.state == "APPROVED":
                        review.state = "DISMISSED"
                self.touch(request)

    def touch(self, request: FakePullRequest) -> None:
        """Mark a pull request as updated, and point its Git refs to its head."""
        request.touched = self.next()
        refs = [f"refs/{place}/{request.number}/head" for place in ("pull", "merge-requests")]
        self.git("update-ref", "--stdin", stdin="".join(f"update {ref} {request.commit}\n" for ref in refs))

    def moment(self, request: FakePullRequest) -> str:
        """Return the time of the last update as a timestamp."""
        return (_EPOCH + timedelta(seconds=request.touched)).isoformat().replace("+00:00", "Z")

    def open(self, request: FakePullRequest) -> FakePullRequest | None:
        """Open a pull request. If its branch already has an open one, return that instead."""
        same = (request.branch, request.base, request.home)
        for other in self.requests.values():
            if other.state == "open" and (other.branch, other.base, other.home) == same:
                return other
        self.requests[request.number] = request
        self.touch(request)
        return None

    def shut(self, request: FakePullRequest, who: str) -> None:
        """Close a pull request without merging it."""
        request.state, request.closer = "closed", who
        self.dequeue(request)
        self.touch(request)

    def failing(self, request: FakePullRequest) -> list[str]:
        """Return the required statuses that have not succeeded."""
        return sorted(
            name for name in self.required if self.statuses.get((request.commit, name), ("",))[0] != "success"
        )

    def lacks_approvals(self, request: FakePullRequest) -> bool:
        writers = [name for name in request.approvers if self.people[name] != "read"]
        return len(writers) < self.required_approvals

    def is_outdated(self, request: FakePullRequest) -> bool:
        base = self.head(request.base)
        return self.up_to_date and self.git("merge-base", base, request.commit) != base

    def update(self, request: FakePullRequest, how: str) -> None:
        """Bring a branch up to date by merge or by rebase; its approvals stay."""
        base = self.head(request.base)
        tree = self.git("merge-tree", "--write-tree", base, request.commit)
        if how == "merge":
            commit = self.git(
                "commit-tree", tree, "-p", request.commit, "-p", base, "-m", "Update the branch"
            )
        else:
            headers, _, message = self.git("cat-file", "commit", request.commit).partition("\n\n")
            author = next(line for line in headers.splitlines() if line.startswith("author "))
            raw = f"tree {tree}\nparent {base}\n{author}\ncommitter {_COMMITTER}\n\n{message}\n"
            commit = self.git("hash-object", "-t", "commit", "-w", "--stdin", stdin=raw)
        self.git("update-ref", f"refs/heads/{request.branch}", commit)
        request.commit = commit
        self.touch(request)

    def author_of(self, commit: str) -> str | None:
        """Return the account whose address, `LOGIN@example.test`, authored a commit."""
        name = self.git("log", "-1", "--format=%ae", commit).removesuffix("@example.test")
        return name if name in self.people else None

    def merge(self, request: FakePullRequest, how: str, who: str = "") -> None:
        """Merge a pull request. `how` is merge, squash or rebase."""
        base = self.head(request.base)
        tree = self.git("merge-tree", "--write-tree", base, request.commit)
        parents = ("-p", base, "-p", request.commit) if how == "merge" else ("-p", base)
        commit = self.git("commit-tree", tree, *parents, "-m", request.title or "Merge it")
        self.git("update-ref", f"refs/heads/{request.base}", commit)
        request.state, request.merger, request.merge_commit = "merged", who or self.us, commit
        self.dequeue(request)
        self.touch(request)

"""Pull requests, reviews, comments and commit statuses, in one form for every forge (GitHub,
GitLab, Gitea).
"""

from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from fnmatch import fnmatchcase


class PullRequestState(StrEnum):
    """The state of a pull request."""

    OPEN = "open"
    MERGED = "merged"
    CLOSED = "closed"
    """Closed without being merged."""


@dataclass(frozen=True, slots=True)
class PullRequestContent:
    """The editable parts of a pull request."""

    title: str
    body: str
    """Markdown."""
    draft: bool = False
    labels: frozenset[str] = frozenset()
    reviewers: frozenset[str] = frozenset()
    """Logins that were asked for a review, whether or not they have reviewed."""

    def missing_labels(self, wanted: frozenset[str]) -> frozenset[str]:
        """Return the wanted labels that it lacks. A forge may use an existing label in another case."""
        present = {name.casefold() for name in self.labels}
        return frozenset(name for name in wanted if name.casefold() not in present)


@dataclass(frozen=True, slots=True)
class PullRequest:
    """A pull request as it was read from the forge. Most are gates: merging one approves a rollout step."""

    number: int
    url: str
    """The address of its web page."""
    branch: str
    """Its head branch, such as `gitops-rollout/gate/…`."""
    commit: str
    """The head commit that would be merged; empty if the branch was deleted."""
    state: PullRequestState
    content: PullRequestContent
    """Its title, body, draft flag, labels and reviewers."""
    updated: str = ""
    """When it had its last comment, edit or event (RFC 3339)."""
    author: str = ""
    locked: bool = False
    """Its conversation is locked, so the forge may refuse our comments."""


@dataclass(frozen=True, slots=True)
class ReviewApproval:
    """An approving review that still counts."""

    login: str
    commit: str
    """The head commit that was approved; empty if the forge does not report it."""


class CommentKind(StrEnum):
    """Where a comment was written. A forge numbers each kind separately."""

    CONVERSATION = "comment"
    REVIEW = "review"
    INLINE = "inline"


@dataclass(frozen=True, slots=True)
class Comment:
    """A comment on a pull request."""

    number: int
    author: str
    body: str
    ours: bool = False
    """Whether the service's own account wrote it."""
    kind: CommentKind = CommentKind.CONVERSATION
    updated: str = ""
    """When it was written or last edited (RFC 3339)."""


class CommitState(StrEnum):
    """The state of a commit status."""

    PENDING = "pending"
    SUCCESS = "success"
    FAILURE = "failure"


@dataclass(frozen=True, slots=True)
class CommitStatus:
    """A status on a commit, as it was read. Its texts are untrusted."""

    name: str
    outcome: CommitState
    at: datetime
    description: str = ""
    link: str = ""
    author: str = ""


@dataclass(frozen=True, slots=True)
class BranchRules:
    """The protection of a branch, as far as the service's account can read it."""

    protected: bool = False
    writers_may_push: bool = False
    """It is known that every writer may push to it, although it is protected."""
    requires_review: bool | None = False
    """None if the forge hides it."""
    required_statuses: frozenset[str] = frozenset()
    """Names of commit statuses. On Gitea they may be glob patterns."""
    requires_pipeline: bool = False
    """A merge needs at least one status, and all must pass. GitLab cannot require one by name."""
    has_queue: bool = False
    """Merges go through a merge queue or train."""
    other_checks: frozenset[str] = frozenset()
    """The kinds of required results that are no commit statuses, such as "workflows"."""

    def requires_status(self, name: str) -> bool:
        return any(fnmatchcase(name, pattern) for pattern in self.required_statuses)


@dataclass(frozen=True, slots=True)
class MissingPermission:
    """A permission, scope or role that the service's account lacks, named as the forge names it."""

    name: str
    purpose: str
    """The purpose of the permission, such as "to open gates"."""
    essential: bool = True
    """False if gates can be opened, checked and merged without it."""


def parse_time(timestamp: str) -> datetime | None:
    """Parse a forge's timestamp; None if it is missing, malformed or has no time zone."""
    try:
        moment = datetime.fromisoformat(timestamp)
    except ValueError:
        return None
    return moment if moment.tzinfo is not None else None

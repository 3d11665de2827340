"""The interfaces to external systems: Git, the cluster, Prometheus, the forge and routers.

The forge hosts pull requests (GitHub, GitLab, Gitea), and routers are the frontends of a
DynamoGraphDeployment. Reconciliation depends only on these Protocols. `infra.git`, `cluster`, `checks`,
`forge` and `router` implement them for real systems, and `preview.simulate` provides in-memory versions. The
dataclasses here are the values that cross those interfaces.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from datetime import datetime
from typing import Protocol, runtime_checkable

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.pull_request import (
    BranchRules,
    Comment,
    CommitState,
    CommitStatus,
    MissingPermission,
    PullRequest,
    PullRequestContent,
    ReviewApproval,
)
from gitops_rollout.api.router.calls import RouterCall, RouterResponse

FOLDER, SUBMODULE = "040000", "160000"
"""Git's file modes for a tree and for a submodule."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One entry of a commit's tree; `path` is relative to the repository, `oid` is its object id."""

    path: str
    mode: str
    """"100644", "100755", "120000" (symlink), "040000" (folder), "160000" (submodule)."""
    oid: str
    size: int | None = None
    """The size of a blob in bytes; None unless the listing includes sizes."""

    @property
    def is_folder(self) -> bool:
        """Return whether this is a tree. Other entries are not always files: they may be submodules."""
        return self.mode == FOLDER


@dataclass(frozen=True, slots=True)
class CommitInfo:
    """The metadata of a commit."""

    commit: str
    parents: tuple[str, ...]
    tree: str
    author: str
    """`Name <mail>`"""
    committer: str
    committed: int
    """Unix seconds. Rollout decisions never depend on it, because any committer can set any date."""
    message: str


@dataclass(frozen=True, slots=True)
class StoredBlob:
    """A reference to a blob in the local object store, so that its bytes need not be held in memory."""

    oid: str


Content = bytes | StoredBlob


@dataclass(frozen=True, slots=True)
class NewCommit:
    """A commit to write: the first parent's tree with `changes` applied. A None value removes the file.

    The author and committer are the repository's configured identity, and both dates are `date`.
    """

    parents: tuple[str, ...]
    changes: Mapping[str, Content | None]
    message: str
    date: int


@dataclass(frozen=True, slots=True)
class RefUpdate:
    """A compare-and-swap of one ref. `old` is None to create the ref, and `new` is None to delete it."""

    ref: str
    old: str | None
    new: str | None
    fast_forward: bool = True
    """False only for the branches of our own pull requests, which are rebuilt and force-pushed with
    a lease.
    """


class Trees(Protocol):
    """Read access to the files of locally available commits. A directory on disk can act as one commit."""

    def tree(self, commit: str, path: str = "") -> str | None:
        """Return the object id of the folder or file at `path`; None if it does not exist."""
        ...

    def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
        """List the direct entries of a folder; empty if it does not exist."""
        ...

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        """List everything below `path` that is not a folder, with sizes, sorted by path."""
        ...

    def blob(self, oid: str) -> bytes: ...

    def read(self, commit: str, path: str) -> bytes | None:
        """Return a file's bytes; None if there is no file at `path`."""
        ...


@runtime_checkable
class ReadsAhead(Protocol):
    """An optional ability of `Trees`."""

    def read_ahead(self, oids: Sequence[str]) -> None:
        """Start to load the blobs that will be read next, in this order."""
        ...


class Repository(Trees, Protocol):
    """One remote repository, read and written without a work tree.

    Any method may raise RemoteUnavailable, CredentialsRefused or CloneDamaged. A failed call leaves no state
    behind that could break the next pass.
    """

    def refs(self, *patterns: str) -> Mapping[str, str]:
        """Return the commit id of each matching remote ref by its full name, in one round trip."""
        ...

    def fetch(self, refs: Mapping[str, str]) -> None:
        """Fetch the commits of these refs. A ref that has moved in the meantime is not an error."""
        ...

    def info(self, commit: str) -> CommitInfo: ...

    def changed_on_first_parent(self, head: str, path: str, most: int) -> tuple[str, ...]:
        """Return up to `most` commits of the first-parent history that change `path`, newest first."""
        ...

    def removed_on_first_parent(self, head: str, path: str, name: str) -> Mapping[str, str]:
        """Find the files called `name` below `path` that were removed in the first-parent history.

        Returns the path of each, mapped to the newest commit that removed it.
        """
        ...

    def has(self, commit: str) -> bool:
        """Return whether a commit is available locally, without contacting the remote."""
        ...

    def is_ancestor(self, old: str, new: str) -> bool: ...

    def store(self, content: bytes) -> Content:
        """Add a blob to the local object store. It becomes readable once a later commit is written."""
        ...

    def write(self, commit: NewCommit) -> str:
        """Write a commit locally and return its id. Nothing is pushed."""
        ...

    def write_each(self, commits: Sequence[NewCommit]) -> tuple[str, ...]:
        """Write several commits in one batch and return their ids. None may be the parent of another."""
        ...

    def push(self, updates: Sequence[RefUpdate]) -> None:
        """Update remote refs atomically, provided that each still points to its `old` commit.

        Raises PushRejected if a ref has moved, and BranchProtected if the server does not allow the push.
        """
        ...

    def close(self) -> None: ...


class SourceRepository(Repository, Protocol):
    """The source repository, which also supports trial merges for previewing pull requests."""

    def merged(self, ours: str, theirs: str) -> str | None:
        """Merge `theirs` into `ours` locally and return the id of the merge commit. Nothing is pushed.

        Returns None if they conflict, or if git cannot compute the merge.
        """
        ...


class Cluster(Protocol):
    """Read-only access to the API server of one cluster.

    Methods raise ClusterUnavailable if the answer is unknown, or its subclass NotReadable if only one kind is
    affected. Callers must not take either as proof that an object is present or absent.
    """

    def live(self, api_version: str, kind: str, namespace: str, name: str) -> Object | None:
        """Return the current state of an object; None if the server reports that it does not exist."""
        ...

    def listed(
        self, api_version: str, kind: str, namespace: str, labels: Mapping[str, str]
    ) -> tuple[Object, ...]:
        """Return the current state of all objects of a kind that have these labels.

        An empty namespace means all namespaces. A label with an empty value matches any value.
        """
        ...

    def said(self, pod: Object, port: int, path: str) -> Json:
        """Send a GET to a pod and return its JSON response; None for 404.

        Any failure raises NotReadable, because other pods may still answer.
        """
        ...

    def close(self) -> None: ...


class Admission(Protocol):
    """Server-side dry runs on the API server of one cluster."""

    def find_refusal(self, manifest: Object, previous: Object) -> str:
        """Return why the server would refuse `manifest` after `previous`; empty if it accepts it.

        Raises NotReadable if our account may not ask, and ClusterUnavailable if there is no answer.
        """
        ...


@dataclass(frozen=True, slots=True)
class Series:
    """One time series of a query result: its labels, and (Unix seconds, value) samples in time order."""

    labels: Mapping[str, str]
    samples: tuple[tuple[float, float], ...]


class Metrics(Protocol):
    """A Prometheus-compatible server.

    Methods raise MetricsUnavailable if the server cannot be queried, or its subclass NoAnswer if one query
    fails or is answered only partially. Neither may ever count as a passed check.
    """

    def at(self, query: str, moments: Sequence[datetime]) -> tuple[Series, ...]:
        """Evaluate a query at each of these evenly spaced moments."""
        ...

    def samples(self, selector: str, at: datetime) -> tuple[Series, ...]:
        """Return the raw scraped samples that a range selector such as `up[5m]` matches."""
        ...

    def close(self) -> None: ...


class Forge(Protocol):
    """The pull requests into one branch of one repository, on GitHub, GitLab, Gitea or Forgejo.

    Pull requests into other branches are never returned, and those from forks only if the client was set up
    to include them. Methods raise ForgeUnavailable if a later retry can help, ForgeRefused if a person must
    act, and ForgeChanged if something has changed since it was read.
    """

    def latest(self) -> Sequence[PullRequest]:
        """Return all open pull requests by any author, and the most recently updated closed or
        merged ones.
        """
        ...

    def all_requests(self) -> Iterator[PullRequest]:
        """Yield the pull requests in every state, the last updated first. Pages are read on demand."""
        ...

    def merged_request(self, commit: str) -> PullRequest | None:
        """Find the pull request whose merge put a commit on the branch, by any merge style."""
        ...

    def find(self, branch: str) -> PullRequest | None:
        """Find a branch's pull request in any state: the open one, or else the newest."""
        ...

    def propose(self, branch: str, says: PullRequestContent) -> PullRequest:
        """Open a pull request with the content `says` for a branch, or update its open one.

        A second one is never opened.
        """
        ...

    def revise(self, request: PullRequest, says: PullRequestContent) -> PullRequest:
        """Update an open or closed pull request to the content `says`, sending only the differences.

        Labels and reviewers that others added are kept.
        """
        ...

    def withdraw(self, request: PullRequest) -> None:
        """Close a pull request without merging it. It is not an error if it is closed already."""
        ...

    def reopen(self, request: PullRequest) -> bool:
        """Reopen a closed pull request. Returns False if the forge no longer allows that for this one."""
        ...

    def closed_by(self, request: PullRequest) -> str | None:
        """Return the login of the person who closed it; None if `withdraw` or a bot did, or if unknown.

        It is also None where the forge shows that deleting the branch closed it.
        """
        ...

    def comments(self, request: PullRequest) -> Sequence[Comment]:
        """Return the comments of a pull request, oldest first."""
        ...

    def review_comments(self, request: PullRequest) -> Sequence[Comment]:
        """Return the texts of submitted reviews and their inline comments, unless `comments` has them."""
        ...

    def commented_since(self, requests: Sequence[PullRequest], since: datetime) -> frozenset[int]:
        """Return the numbers of the pull requests whose comments may have changed although
        `updated` did not.
        """
        ...

    def comment(self, request: PullRequest, body: str, instead: Comment | None = None) -> Comment:
        """Post a comment, or replace the body of our own comment `instead`."""
        ...

    def request_reviews(self, request: PullRequest, reviewers: frozenset[str]) -> Mapping[str, str]:
        """Request reviews from those users and teams (`org/team`) that have no request or valid review yet.

        Returns the reviewers that the forge rejects, each with the reason. The others are still requested.
        """
        ...

    def approvals(self, request: PullRequest) -> Sequence[ReviewApproval]:
        """Return the approvals that count: by a writer, not dismissed, not replaced by a later verdict."""
        ...

    def dismissed_approvers(self, request: PullRequest) -> frozenset[str]:
        """Return the logins whose approval of an earlier head was dismissed and not requested again."""
        ...

    def requires_review(self, request: PullRequest) -> bool:
        """Check whether the rules of the branch require an approval, given or not."""
        ...

    def merged_by(self, request: PullRequest) -> str | None:
        """Return the login that merged it, which may be our own."""
        ...

    def commit_authors(self, commit: str) -> frozenset[str]:
        """Return the logins that the forge links to a commit's author; empty where it knows none."""
        ...

    def needs_update(self, request: PullRequest) -> bool:
        """Check whether a pull request that is behind the branch must be updated before it can merge."""
        ...

    def update_branch(self, request: PullRequest) -> None:
        """Have the forge bring it up to date, as its "Update branch" button does."""
        ...

    def own_login(self) -> str:
        """Return the login of the account that the token belongs to, spelled as authors are."""
        ...

    def urgently(self) -> AbstractContextManager[None]:
        """Let the requests in this block use the part of the rate budget that is reserved for aborts."""
        ...

    def set_status(self, commit: str, name: str, outcome: CommitState, words: str, link: str = "") -> None:
        """Set a commit status with the description `words`. Branch protection can require it by its name."""
        ...

    def statuses(self, commit: str) -> Sequence[CommitStatus]:
        """Return the statuses of a commit, the oldest first; one name may occur several times."""
        ...

    def merge(self, request: PullRequest) -> str:
        """Merge exactly `request.commit`, without bypassing branch protection.

        Returns "" on success, or else the requirement that is still unmet, such as a check or a review.
        That is a `MergeWait` if it needs no repair. Raises ForgeChanged if the head has moved.
        """
        ...

    def ref(self, request: PullRequest) -> str:
        """Return the Git ref of a pull request's head. It also works for a pull request from a fork."""
        ...

    def may_write(self, login: str) -> bool:
        """Return whether a user may push to the repository; False if that cannot be determined."""
        ...

    def may_publish(self) -> bool | None:
        """Return whether we may push directly to the branch despite its protection; None if unknown."""
        ...

    def missing_permissions(
        self, labels: Sequence[str], reviewers: Sequence[str]
    ) -> Sequence[MissingPermission] | None:
        """Return the permissions that we lack for gates with these labels and reviewers, changing nothing.

        Returns None if the forge does not reveal them.
        """
        ...

    def forbids_deletion(self) -> bool:
        """Return whether a rule is known to keep us from deleting the branch, which need not exist."""
        ...

    def token_expiry(self) -> datetime | None:
        """Return when our token expires; None if it does not, is renewed for us, or the forge hides it."""
        ...

    def branch_rules(self) -> BranchRules:
        """Read the rules that apply to the branch, or that will once it exists."""
        ...

    def close(self) -> None: ...


class Routers(Protocol):
    """The management APIs of routers (docs/experimental/router-api.md)."""

    def send(self, calls: Sequence[RouterCall]) -> tuple[RouterResponse, ...]:
        """Send all calls concurrently, and return one response per call, in the same order.

        This never raises, and takes no longer than the timeout for a single router. A router that does not
        answer gets the outcome SILENT and delays no other.
        """
        ...

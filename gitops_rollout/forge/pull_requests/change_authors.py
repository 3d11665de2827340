"""Find the forge logins of the authors of the source change that a gate would approve.

A change consists of the commits that moved the workload away from stable. They are found by comparing the
parsed workload at each commit rather than by file path: a commit to a kustomize base counts, and a commit to
another workload in the same file does not.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.infra.ports import Forge, Repository
from gitops_rollout.source.parsed_source import DryCommit, Source

MAX_SEARCHED_COMMITS = 500
_CO_AUTHOR = re.compile(r"^Co-authored-by: *(.*<.+>)\s*$", re.IGNORECASE | re.MULTILINE)
_GITHUB_NOREPLY = re.compile(r"(?:\d+\+)?(.+)@users\.noreply\.github\.com")


@dataclass(frozen=True, slots=True)
class SourceChange:
    """A change of one aspect of a workload, such as its spec or its route, up to `last_commit` of
    the source.
    """

    extract_aspect: Callable[[Source], object]
    """Extracts the value whose changes matter, such as a hash of the spec, from a parsed source."""
    last_commit: str
    value_before: object = None
    """The aspect's value before the change. If None, it is unknown and only the last commit counts."""
    rolled_out_commit: str = ""
    """A commit that is known to be rolled out, so the search stops at it and its ancestors."""
    value_after: object = None
    """The aspect's value after the change, if known. It shows whether rewritten history still has it."""


@dataclass(frozen=True, slots=True)
class Authors:
    """The authors' lower-case logins, and the mail addresses that match no account on the forge."""

    logins: frozenset[str] = frozenset()
    unknown_addresses: frozenset[str] = frozenset()

    def __or__(self, other: Authors) -> Authors:
        return Authors(self.logins | other.logins, self.unknown_addresses | other.unknown_addresses)


@dataclass
class _Commits:
    """The commits of a change, and the merges that brought them to the branch."""

    authored: list[str] = field(default_factory=list)
    merges: list[str] = field(default_factory=list)
    complete: bool = True
    """False if the search stopped at MAX_SEARCHED_COMMITS, or at the end of a shallow history."""


@dataclass
class ChangeAuthors:
    """Finds the authors of changes in one source repository.

    `forge` is None if the source is not on the reviewers' forge, so that logins cannot be compared.
    """

    source: Repository
    branch: str
    read_source: Callable[[str], Source]
    forge: Forge | None

    def find(self, change: SourceChange) -> Authors:
        """Return everyone who authored or co-authored a commit of the change, or opened its pull request."""
        start = self._start_commit(change.last_commit)
        commits = self._walk(change, start)
        proposers = set()
        complete = commits.complete and bool(commits.authored)
        if complete and start != change.last_commit and change.value_after is not None:
            source = self._read(start)
            complete = source is not None and change.extract_aspect(source) == change.value_after
        for proposer, head in self._pull_requests([*commits.authored, *commits.merges]):
            proposers.add(proposer.lower())
            # A squash names one author; the pull request still has the original commits.
            original = self._walk(change, head)
            commits.authored += original.authored
            complete = complete and original.complete
        authors = self._logins(dict.fromkeys(commits.authored))
        # An incomplete or empty search counts as one more unknown author, which requires one more approval.
        return authors | Authors(
            frozenset(proposers), frozenset(() if complete else ["the authors of earlier commits"])
        )

    def _start_commit(self, commit: str) -> str:
        """Return a commit, or the branch's head if a force-push has removed it."""
        if commit and self.source.has(commit):
            return commit
        head = self._fetch(f"refs/heads/{self.branch}")
        return commit if commit and self.source.has(commit) else head

    def _fetch(self, ref: str) -> str:
        refs = self.source.refs(ref)
        self.source.fetch(refs)
        return refs.get(ref, "")

    def _pull_requests(self, commits: Iterable[str]) -> Iterator[tuple[str, str]]:
        """Yield the author and the head of each pull request that brought one of these commits."""
        if self.forge is None:
            return
        requests = {request.number: request for request in map(self.forge.merged_request, commits) if request}
        for request in requests.values():
            yield request.author, self._fetch(self.forge.ref(request))

    def _walk(self, change: SourceChange, start: str) -> _Commits:
        """Collect a change's commits, going back from `start`.

        This follows history as `git log -- PATH` does, with the aspect in place of the path.
        """
        aspects: dict[str, object] = {}

        def aspect(commit: str) -> object:
            if commit not in aspects:
                source = self._read(commit)
                aspects[commit] = change.extract_aspect(source) if source is not None else ""
            return aspects[commit]

        commits, pending, visited = _Commits(), [start] if start else [], set[str]()
        while pending and len(visited) < MAX_SEARCHED_COMMITS:
            commit = pending.pop()
            if commit in visited or (commits.authored and self._precedes(commit, change)):
                continue
            visited.add(commit)
            # The change had not begun at this commit, so its ancestors do not matter.
            if aspect(commit) == change.value_before:
                continue
            parents = self.source.info(commit).parents
            if not all(map(self.source.has, parents)):
                commits.authored.append(commit)
                commits.complete = False
                continue
            unchanged_parent = next((parent for parent in parents if aspect(parent) == aspect(commit)), None)
            # A commit that differs from all its parents changed the aspect itself. One that matches only a
            # later parent merged the change from a branch. Follow just the matching parent, if there is one.
            if unchanged_parent is None:
                commits.authored.append(commit)
            elif unchanged_parent != parents[0]:
                commits.merges.append(commit)
            pending += parents if unchanged_parent is None else [unchanged_parent]
        commits.complete = commits.complete and not pending
        return commits

    def _precedes(self, commit: str, change: SourceChange) -> bool:
        """Check whether a commit is older than the change, once one of the change's commits has
        been found.
        """
        # The start of the change is unknown, so only the one commit already found counts.
        if change.value_before is None:
            return True
        return (
            bool(change.rolled_out_commit)
            and self.source.has(change.rolled_out_commit)
            and self.source.is_ancestor(commit, change.rolled_out_commit)
        )

    def _read(self, commit: str) -> Source | None:
        try:
            return self.read_source(commit)
        except BadSettings:  # the source's paths did not exist yet
            return None

    def _logins(self, commits: Iterable[str]) -> Authors:
        by_address: dict[str, frozenset[str]] = {}
        for commit in commits:
            info, source = self.source.info(commit), self._read(commit)
            # If the source branch holds rendered manifests, use the author of the commit they came from.
            original = (
                source.dry_commit
                if source is not None and source.dry_commit
                else DryCommit(commit, info.author)
            )
            address = _address(original.author or original.commit)
            # Ask the forge until one of the address's commits yields an account.
            if not by_address.get(address):
                by_address[address] = (
                    self.forge.commit_authors(original.commit) if self.forge else frozenset()
                )
            # A co-author has no commit to look up, but a GitHub noreply address contains the login.
            for co_author in map(_address, _CO_AUTHOR.findall(info.message)):
                noreply = _GITHUB_NOREPLY.fullmatch(co_author) if self.forge else None
                by_address.setdefault(co_author, frozenset([noreply[1]] if noreply else ()))
        logins = frozenset(login.lower() for accounts in by_address.values() for login in accounts)
        return Authors(logins, frozenset(address for address, accounts in by_address.items() if not accounts))


def _address(identity: str) -> str:
    """Return the address of `Name <address>`, or the name if it has none."""
    name, _, address = identity.rstrip(">").partition("<")
    return (address or name).strip().lower()

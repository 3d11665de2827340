"""The Repository implementation, built on git plumbing commands in a bare clone.

Crash safety: there is no work tree or index, so a pass that dies leaves only unreachable objects, which git
collects. Local refs are named after a hash of the remote ref, so their names cannot conflict. They only
protect objects from garbage collection; decisions are always based on the remote's refs.

Repair: the clone is disposable. If a read fails, the clone is emptied, everything is fetched again, and the
read is retried once. CloneDamaged is raised only if that cannot help: commits that were written but not
pushed are lost with the clone, and the pass must start over.

Network access: `refs` always contacts the remote, and `fetch` only for missing commits. `push` moves a ref
only if it still points to the commit that the caller read.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from hashlib import sha256
from pathlib import Path
from typing import TypeVar

from gitops_rollout.api.errors import CloneDamaged, PushRejected, Refused, RemoteUnavailable
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.infra.git.clone import CacheUnwritable, Clone
from gitops_rollout.infra.git.fast_import import CommitIdentity, FastImporter
from gitops_rollout.infra.git.history_index import HistoryIndex
from gitops_rollout.infra.git.objects import ObjectReader, run_in_clone
from gitops_rollout.infra.git.process import GitCommand
from gitops_rollout.infra.git.ref_names import checked_oid, checked_pattern, checked_ref
from gitops_rollout.infra.git.rehearsal_ref import REHEARSAL_REF
from gitops_rollout.infra.git.remote import Remote
from gitops_rollout.infra.git.transport import Transport
from gitops_rollout.infra.net.secrets import install_askpass
from gitops_rollout.infra.ports import CommitInfo, Content, Entry, NewCommit, RefUpdate

T = TypeVar("T")

_LOCAL_TIMEOUT_SECONDS = 300.0  # a local command that takes longer is assumed to hang
_NEAR_COMMITS = 10


def open_repository(remote: Remote, clone_path: Path, identity: CommitIdentity) -> GitRepository:
    """Open `remote`, using `clone_path` as its cache and creating or repairing it as needed.

    The directory is locked until `close`; the lock file and the ASKPASS script are next to it. Raises
    CloneBusy if another process holds the lock for longer than the remote's timeout.
    """
    clone = Clone(clone_path, remote.timeout_seconds)
    try:
        install_askpass(clone.sibling("askpass"))
    except OSError as error:
        clone.close()
        raise CacheUnwritable(clone.path, error.strerror) from error
    return GitRepository(remote, clone, identity)


def read_last_head(clone_path: Path) -> str:
    """Return the commit at which a clone last fetched or pushed its indexed branch; empty if unknown."""
    commit = (_head_file(clone_path).load() or {}).get("commit", "")
    return commit if re.fullmatch("[0-9a-f]{40}", commit) else ""


def _head_file(clone_path: Path) -> CacheFile[dict[str, str]]:
    return CacheFile(clone_path.with_name(f"{clone_path.name}.head.json"), dict[str, str])


class GitRepository:
    """A remote repository with a local clone. The Repository protocol documents the methods."""

    def __init__(self, remote: Remote, clone: Clone, identity: CommitIdentity) -> None:
        self._clone = clone
        self._transport = Transport(remote, str(clone.path), clone.sibling("askpass"))
        self._local = GitCommand(str(clone.path), _LOCAL_TIMEOUT_SECONDS)
        self._objects = ObjectReader(self._local)
        self._importer = FastImporter(self._local, identity)
        self._fetched: dict[str, str] = {}  # the refs that callers fetched, to fetch again after a repair
        self._local_refs: dict[str, str] | None = None  # the clone's own refs; None until they are listed
        self._indexed_ref = ""
        self._history = HistoryIndex(self._local, clone.sibling("history"), "")

    def index_history(self, ref: str, root: str) -> None:
        """Keep an index of the changes below `root` on a branch, from its next fetch on."""
        self._indexed_ref = ref
        self._history = HistoryIndex(self._local, self._clone.sibling("history"), root)

    def close(self) -> None:
        self._importer.close()
        self._objects.close()
        self._clone.close()

    # Operations on the remote.

    def refs(self, *patterns: str) -> Mapping[str, str]:
        for pattern in patterns:
            checked_pattern(pattern)
        refs = dict(self._transport.refs(*patterns))
        if REHEARSAL_REF not in patterns:  # it may be gone before a pass has fetched it
            refs.pop(REHEARSAL_REF, None)
        return refs

    def default_branch(self) -> str:
        """Return the remote's default branch; empty if it has none."""
        return self._transport.default_branch()

    def fetch(self, refs: Mapping[str, str]) -> None:
        self._fetched |= {checked_ref(ref): checked_oid(commit) for ref, commit in refs.items()}
        try:
            gone = self._fetch_missing(refs)
        except CacheUnwritable:
            raise
        except CloneDamaged:
            self._rebuild()
            gone = [ref for ref, commit in refs.items() if not self._objects.has(commit)]
        if gone:
            raise RemoteUnavailable(f"{', '.join(gone)} moved while it was read, and its commit is gone")
        self._remember_head(refs.get(self._indexed_ref))

    def _remember_head(self, commit: str | None) -> None:
        if commit and commit != read_last_head(self._clone.path):
            _head_file(self._clone.path).save({"commit": commit})

    def push(self, updates: Sequence[RefUpdate]) -> None:
        """Move refs on the remote atomically, each only if it is still at `old` (or already at `new`).

        A server without atomic pushes gets one push per ref, in the given order, until the first refusal. A
        hook that refuses a push because of a race is indistinguishable from branch protection: both raise
        BranchProtected, so a caller may read again and retry a few times.
        """
        self._with_repair(self._clone.check_unmodified)
        for update in updates:
            self._check_update(update)
        try:
            if updates:
                self._objects.close()  # packing is the peak of a pass's memory; the next read starts it again
                self._transport.push(updates)
        except RemoteUnavailable:
            # A push from a damaged clone fails like one to an unreachable remote, so tell them apart.
            if not self._has_lost_objects(updates):
                raise
            self._rebuild()
            raise CloneDamaged("the commits to push were lost with the clone") from None
        for update in updates:
            if update.new is None:
                self._fetched.pop(update.ref, None)
            elif update.ref == self._indexed_ref:
                self._remember_head(update.new)

    # Operations on the clone.

    def info(self, commit: str) -> CommitInfo:
        return self._with_repair(lambda: self._objects.commit(checked_oid(commit)))

    def tree(self, commit: str, path: str = "") -> str | None:
        entry = self._with_repair(lambda: self._objects.entry(checked_oid(commit), path))
        return entry.oid if entry else None

    def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
        return self._with_repair(lambda: self._objects.folder(checked_oid(commit), path))

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        return self._with_repair(lambda: self._objects.walk(checked_oid(commit), path))

    def blob(self, oid: str) -> bytes:
        return self._with_repair(lambda: self._objects.blob(checked_oid(oid)))

    def read_ahead(self, oids: Sequence[str]) -> None:
        self._objects.read_ahead([checked_oid(oid) for oid in oids])

    def read(self, commit: str, path: str) -> bytes | None:
        return self._with_repair(lambda: self._objects.read(checked_oid(commit), path))

    def changed_on_first_parent(self, head: str, path: str, most: int) -> tuple[str, ...]:
        return self._with_repair(lambda: self._history.commits_changing(checked_oid(head), path, most))

    def removed_on_first_parent(self, head: str, path: str, name: str) -> Mapping[str, str]:
        return self._with_repair(lambda: self._history.deleted_files(checked_oid(head), path, name))

    def has(self, commit: str) -> bool:
        return self._objects.has(checked_oid(commit))

    def is_ancestor(self, old: str, new: str) -> bool:
        if checked_oid(old) == checked_oid(new):
            return True
        # Usually `old` is near. Git would still visit every commit since the base of a merged gate.
        commit = new
        for _ in range(_NEAR_COMMITS):
            parents = self.info(commit).parents
            if old in parents:
                return True
            if not parents:
                break
            commit = parents[0]
        arguments = ("merge-base", "--is-ancestor", old, new)
        return self._with_repair(
            lambda: run_in_clone(self._local, *arguments, ok_statuses=(0, 1)).status == 0
        )

    def merged(self, ours: str, theirs: str) -> str | None:
        sides = checked_oid(ours), checked_oid(theirs)
        try:
            # `theirs` may come from anyone's pull request, so a timeout does not mean that the clone is
            # damaged.
            result = self._local.run("merge-tree", "--write-tree", "--no-messages", *sides)
        except TimeoutError:
            return None
        if result.status:
            return None
        tree, signature = result.output.split()[0].decode("ascii"), "nobody <> 0 +0000"
        lines = (f"tree {tree}", *(f"parent {parent}" for parent in sides), f"author {signature}")
        text = "\n".join((*lines, f"committer {signature}", "", "What a merge would make\n")).encode()
        return self._run("hash-object", "-t", "commit", "-w", "--stdin", stdin=text).decode("ascii").strip()

    def store(self, content: bytes) -> Content:
        """Store a file for the next `write`. If the clone is lost in between, that write raises."""
        return self._importer.store(content)

    def write(self, commit: NewCommit) -> str:
        """Write a commit to the clone and return its ID, without pushing it.

        The same input produces the same ID. Files get mode 100644. Raises Refused if a file's path is taken
        by a directory or the reverse, and ValueError for an unsafe path. A commit that is not pushed within
        an hour may be garbage-collected.
        """
        (commit_id,) = self.write_each([commit])
        return commit_id

    def write_each(self, commits: Sequence[NewCommit]) -> tuple[str, ...]:
        """Write commits like `write`, through one fast-import."""
        for commit in commits:
            for parent in commit.parents:
                checked_oid(parent)

        def write_all() -> tuple[str, ...]:
            for commit in commits:
                self._check_path_conflicts(commit)
            return self._importer.finish(commits)

        try:
            return self._with_repair(write_all) if commits else ()
        finally:
            self._importer.close()

    # Internals.

    def _with_repair(self, action: Callable[[], T]) -> T:
        """Run `action`. If the clone is damaged, rebuild it and retry once."""
        try:
            return action()
        except CacheUnwritable:
            raise  # the clone is intact, and a full disk might not take it again
        except CloneDamaged:
            self._rebuild()
            return action()

    def _check_path_conflicts(self, commit: NewCommit) -> None:
        # fast-import would silently replace a whole directory with a file, even a user's directory.
        for path, content in commit.changes.items() if commit.parents else ():
            entry = self._objects.entry(commit.parents[0], path)
            if entry is not None and entry.is_folder:
                raise Refused(f"{path} is a folder, and no file can be written or removed there")
            parent = path
            # No folder on a written file's path may be a file, unless this commit deletes that file.
            while content is not None and "/" in parent:
                parent = parent.rpartition("/")[0]
                entry = self._objects.entry(commit.parents[0], parent)
                if entry is not None and not entry.is_folder and commit.changes.get(parent, b"") is not None:
                    raise Refused(f"{parent} is a file, and {path} cannot be written below it")

    def _fetch_missing(self, refs: Mapping[str, str]) -> list[str]:
        """Fetch missing commits and point local refs at them.

        Return the refs whose commits did not arrive.
        """
        absent = {ref: commit for ref, commit in refs.items() if not self._objects.has(commit)}
        if absent:
            self._download_all(absent)
        gone = [ref for ref, commit in absent.items() if not self._objects.has(commit)]
        if self._local_refs is None:
            listed = self._run("for-each-ref", "--format=%(refname) %(objectname)").decode()
            self._local_refs = dict(line.split(" ", 1) for line in listed.splitlines())
        # A commit that was already in the clone needs a local ref too, or garbage collection may drop it.
        wanted = {_local_ref(ref): commit for ref, commit in refs.items() if ref not in gone}
        outdated = {
            local_ref: commit
            for local_ref, commit in wanted.items()
            if self._local_refs.get(local_ref) != commit
        }
        if outdated:
            lines = "".join(f"update {local_ref} {commit}\n" for local_ref, commit in outdated.items())
            self._run("update-ref", "--stdin", stdin=lines.encode())
            self._local_refs |= outdated
        if (absent or outdated) and self._clone.has_many_packs():
            self._collect_garbage()
        has_moved = self._indexed_ref in absent or _local_ref(self._indexed_ref) in outdated
        if has_moved and not gone:
            self._history.update(refs[self._indexed_ref])
        return gone

    def _download_all(self, absent: Mapping[str, str]) -> None:
        # Fetch by commit ID, which is immune to refs moving meanwhile. Old servers refuse that, so fall back
        # to fetching by name.
        if self._download([(commit, ref) for ref, commit in absent.items()]):
            self._local_refs = None
            return
        # Listing refs does not use the clone. If that works and fetching still fails, blame the clone.
        remote_refs = self._transport.refs(*absent)
        if remote_refs and not self._download([(ref, ref) for ref in remote_refs]):
            raise CloneDamaged(f"nothing can be fetched into {self._clone.path}")

    def _download(self, sources: Sequence[tuple[str, str]]) -> bool:
        """Fetch each (commit or ref, remote ref) pair into that ref's local ref; return whether all
        arrived.
        """
        self._clone.check_unmodified()
        return self._transport.fetch([f"+{source}:{_local_ref(ref)}" for source, ref in sources])

    def _rebuild(self) -> None:
        self._importer.close()
        self._objects.reset()
        self._local_refs = None
        self._clone.reset()
        try:
            self._fetch_missing(self._fetched)
        except CacheUnwritable:
            raise
        except CloneDamaged as error:
            raise RemoteUnavailable(f"{self._transport.remote} returned no usable data") from error

    def _collect_garbage(self) -> None:
        self._objects.close()  # it has pack files open that gc will delete
        # Drop the refs that were not fetched since the clone was opened, such as those of closed pull
        # requests.
        in_use = set(map(_local_ref, self._fetched))
        unused = [local_ref for local_ref in self._local_refs or {} if local_ref not in in_use]
        self._run(
            "update-ref", "--stdin", stdin="".join(f"delete {local_ref}\n" for local_ref in unused).encode()
        )
        self._local_refs = None
        if self._clone.is_mostly_one_pack():
            # gc visits the whole history, so it waits until the clone has grown in proportion.
            self._run("repack", "--quiet", "-d", "-n", "--geometric=2", "--no-write-bitmap-index")
        else:
            self._run("gc", "--quiet", "--prune=1.hour.ago")

    def _check_update(self, update: RefUpdate) -> None:
        checked_ref(update.ref)
        for oid in filter(None, (update.old, update.new)):
            checked_oid(oid)
        if update.new is None:
            return
        if not self._objects.has(update.new):
            raise CloneDamaged(f"the commit {update.new} was lost with the clone before it was pushed")
        if update.fast_forward and update.old and not self.is_ancestor(update.old, update.new):
            raise PushRejected(
                f"{update.new} does not descend from {update.old}: {update.ref} would lose commits"
            )

    def _has_lost_objects(self, updates: Sequence[RefUpdate]) -> bool:
        """Check whether objects that the push needs are missing or corrupt in the clone."""
        new = [update.new for update in updates if update.new]
        old = [f"^{update.old}" for update in updates if update.old]
        check = ("rev-list", "--verify-objects", "--quiet", *new, *old)
        return bool(new) and run_in_clone(self._local, *check, ok_statuses=range(256)).status != 0

    def _run(self, *arguments: str, stdin: bytes = b"") -> bytes:
        return run_in_clone(self._local, *arguments, stdin=stdin).output


def _local_ref(ref: str) -> str:
    return f"refs/remote/{sha256(ref.encode()).hexdigest()[:20]}"

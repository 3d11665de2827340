"""Hold a pipeline's stops until the log and each receiver have them.

The stops are read from the output branch, so it does not matter who pushed them, or what has happened since.
Each reader has a *bookmark* in the output repository: a ref to an empty commit, whose message names the
commit up to which it has every stop. The bookmark moves only after the delivery, so a crash or a lost cache
can repeat a message, but not lose one.
"""

import hashlib
import re
from collections import deque
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from threading import Lock

from gitops_rollout.api.errors import BranchProtected, CredentialsRefused, NotSigned, PushRejected
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.infra.ports import NewCommit, RefUpdate, Repository
from gitops_rollout.service.history.stops import RecordedStop, list_commits_after, read_stops

LOG = "log"
"""The reader that stands for the service's log. A receiver is `receiver_reader(name)`."""
_MAX_LAG = 100
"""A bookmark also moves after this many commits without a stop, so that a restart has few to read."""
_TRAILER = "Reported-Up-To: "
_POSITION = re.compile(rf"(?m)^{_TRAILER}([0-9a-f]{{40}})$")


def receiver_reader(name: str) -> str:
    return f"receiver-{name}"


@dataclass(slots=True)
class _Queue:
    """The stops that one reader lacks."""

    head: str | None
    """The commit up to which the branch has been read."""
    stops: deque[RecordedStop] = field(default_factory=deque)
    lag: int = 0
    """The commits that were read since the bookmark was written."""
    is_bookmark_due: bool = False

    @property
    def position(self) -> str | None:
        oldest = next(iter(self.stops.copy()), None)
        return oldest.commit.parents[0] if oldest else self.head


@dataclass(slots=True)
class StopOutbox:
    """Passes fill it, while the thread of each reader takes from it."""

    settings: OutputSettings
    _queues: dict[str, _Queue] = field(default_factory=dict)
    lock: Lock = field(default_factory=Lock)
    """Held by the caller of `update`."""

    def take(self, reader: str) -> Iterator[RecordedStop]:
        """Yield a reader's stops, oldest first. One counts as delivered when the next is asked for."""
        queue = self._queues.get(reader)
        while queue is not None and queue.stops:
            yield queue.stops[0]
            queue.stops.popleft()
            queue.is_bookmark_due = True

    def update(self, output: Repository, known_head: str, readers: Collection[str], now: datetime) -> None:
        """Queue the new stops for the readers that this replica serves, and move their bookmarks.

        It sends no request while there is nothing to do. Raises the errors of the repository.
        """
        self._queues = {reader: queue for reader, queue in self._queues.items() if reader in readers}
        queues = [self._queues.get(reader) for reader in readers]
        if any(queue is None or queue.head != known_head or queue.is_bookmark_due for queue in queues):
            self._read_and_record(output, readers, now)

    def _read_and_record(self, output: Repository, readers: Collection[str], now: datetime) -> None:
        branch = f"refs/heads/{self.settings.branch}"
        refs = output.refs(branch, *(ref for reader in readers for ref in self._bookmark_refs(reader)))
        if (head := refs.get(branch)) is None:
            return
        output.fetch(refs)
        for reader in readers:
            if reader not in self._queues:
                position = self._read_bookmark(output, refs, reader)
                self._queues[reader] = _Queue(position, is_bookmark_due=position is None)
            queue = self._queues[reader]
            commits = list_commits_after(output, queue.head, head, now)
            stops = [*read_stops(output, self.settings.root, commits)]
            queue.stops.extend(stops)
            queue.head, queue.lag = head, queue.lag + len(commits)
        for reader, queue in self._queues.items():
            if queue.is_bookmark_due or queue.lag >= _MAX_LAG:
                self._write_bookmark(output, refs, reader, now)

    def _bookmark_refs(self, reader: str) -> tuple[str, str]:
        """Return a hidden ref, and a branch for servers that refuse that."""
        output = hashlib.sha256(self.settings.branch_and_root.encode()).hexdigest()[:12]
        name = f"gitops-rollout/reported/{output}/{reader}"
        return f"refs/{name}", f"refs/heads/{name}"

    def _read_bookmark(self, output: Repository, refs: Mapping[str, str], reader: str) -> str | None:
        commit = next((refs[ref] for ref in self._bookmark_refs(reader) if ref in refs), None)
        found = _POSITION.search(output.info(commit).message) if commit else None
        return found[1] if found else None

    def _write_bookmark(
        self, output: Repository, refs: Mapping[str, str], reader: str, now: datetime
    ) -> None:
        queue, names = self._queues[reader], self._bookmark_refs(reader)
        position = queue.position
        message = f"Record the reported stops of {self.settings.branch_and_root}\n\n{_TRAILER}{position}\n"
        # A refused bookmark is tried again with the next stop. A restart meanwhile repeats some messages.
        with suppress(CredentialsRefused, NotSigned):
            commit = output.write(NewCommit((), {}, message, int(now.timestamp())))
            for ref in [name for name in names if name in refs][:1] or names:
                with suppress(BranchProtected, PushRejected):
                    output.push([RefUpdate(ref, refs.get(ref), commit, fast_forward=False)])
                    break
        queue.lag, queue.is_bookmark_due = 0, queue.position != position

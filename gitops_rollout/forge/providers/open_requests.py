"""Keep the list of open pull requests current by reading only the page of the latest updates."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, at, text
from gitops_rollout.api.pull_request import PullRequest, PullRequestState, parse_time

QUIET_SECONDS = 180
"""For this long after its update time, a pull request may change without getting a new one.

GitLab records at most one comment or approval a minute as an update, and the clocks may differ.
"""
_RELIST_SECONDS = 3600
"""A pull request that is deleted, or moved to another base branch, shows only in a full list."""


@dataclass(frozen=True, slots=True)
class OpenRequests:
    """The open pull requests into one branch. Times are Unix times."""

    requests: Sequence[PullRequest] = ()
    newest_update: float = 0.0
    """The forge's time of the last update that the list includes."""
    read_at: float = 0.0
    fully_listed_at: float = 0.0

    def refresh(
        self,
        page: Sequence[Json],
        parsed: Sequence[PullRequest],
        list_open: Callable[[], Iterable[PullRequest]],
        now: float,
    ) -> OpenRequests:
        """Apply the page of the last updated pull requests, or list all if it may leave out an update."""
        moments = (parse_time(text(at(item, "updated_at"))) for item in page)
        updates = [moment.timestamp() for moment in moments if moment is not None] or [now]
        shows_all_updates = min(updates) < min(self.newest_update, self.read_at - QUIET_SECONDS)
        if not shows_all_updates or not 0 <= now - self.fully_listed_at < _RELIST_SECONDS:
            return OpenRequests(tuple(list_open()), max(updates), now, now)
        by_number = {request.number: request for request in (*self.requests, *parsed)}
        still_open = (request for request in by_number.values() if request.state is PullRequestState.OPEN)
        return OpenRequests(tuple(still_open), max(updates), now, self.fully_listed_at)

"""Rate-limit budget and response cache for one forge credential.

All pipelines that use a credential share its budget. Requests are ranked by Urgency: aborts may use the
budget to the last request, and less urgent requests stop earlier to leave a reserve. Responses with an ETag
are cached for conditional requests. The state is kept in memory only; a restart merely costs a few extra
requests.
"""

import re
import time
from collections import OrderedDict, deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from enum import IntEnum
from threading import Lock

from gitops_rollout.api.errors import ForgeUnavailable
from gitops_rollout.api.json_values import Json, parse_natural
from gitops_rollout.forge.providers.open_requests import OpenRequests


class Urgency(IntEnum):
    """The priority of a request, as the percentage of a budget that it must leave for more urgent ones.

    For example, comments stop when 25% of the budget remains.
    """

    ABORT = 0
    """Finding an abort, checking its author and replying to it."""
    MERGE = 2
    GATE = 5
    """All other reads, and opening, updating and closing pull requests."""
    STATUS = 15
    COMMENT = 25


_WRITE_URGENCIES = (
    (re.compile(r"/(merge|merge_trains/merge_requests/\d+)$"), Urgency.MERGE),
    (re.compile(r"/statuses/\w+$"), Urgency.STATUS),
    (re.compile(r"/(comments|notes|labels)(/\d+)?$"), Urgency.COMMENT),
)
"""The urgency of a write, by the end of its path."""


def urgency(method: str, path: str) -> Urgency:
    if method == "GET":
        return Urgency.GATE
    return next((urgency for ending, urgency in _WRITE_URGENCIES if ending.search(path)), Urgency.GATE)


@dataclass(frozen=True, slots=True)
class ForgeResponse:
    """A forge's HTTP response. `value` is the parsed JSON body, or None if there was no body."""

    status: int
    value: Json
    headers: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Budget:
    """A rate limit in requests, as the forge reported it. `resets_at` is a Unix time."""

    limit: int
    remaining: int
    resets_at: float


MAX_CACHED_RESPONSES = 2048


@dataclass
class ForgeAccount:
    """The rate-limit state and response cache of one credential on one forge. Thread-safe."""

    write_limits: tuple[tuple[int, int], ...] = ()
    """Write limits that the forge enforces but does not report, as (window in seconds, maximum writes)."""
    clock: Callable[[], float] = time.time
    budgets: dict[str, Budget] = field(default_factory=dict)
    _lock: Lock = field(default_factory=Lock)
    _paused_until: float = 0.0
    """The forge asked for no requests before this time."""
    _writes: deque[float] = field(default_factory=deque)
    _responses: OrderedDict[str, ForgeResponse] = field(default_factory=OrderedDict)
    open_requests: dict[tuple[str, str, bool], OpenRequests] = field(default_factory=dict, init=False)
    """By the API path, the base branch, and whether forks are included."""
    login: tuple[str, str] = field(default=("", ""), init=False, repr=False)
    """The last token whose login was looked up, and that login."""
    expiry: tuple[str, float, datetime | None] = field(default=("", 0.0, None), init=False, repr=False)
    """The last token whose expiry was looked up, the time of that lookup, and the expiry."""
    merge_blockers: dict[str, tuple[str, str]] = field(default_factory=dict, init=False)
    """For each pull request that a branch rule blocked, by API path: its update time, and the reason."""

    def admit(self, method: str, path: str, *, urgent: bool = False) -> None:
        """Allow a request, or raise ForgeUnavailable with the number of seconds to wait.

        Callers pass "GET" for every read, including GraphQL queries sent by POST.
        """
        now, reserved_percent = self.clock(), Urgency.ABORT if urgent else urgency(method, path)
        with self._lock:
            if now < self._paused_until:
                raise _retry_later("it asked us to wait", self._paused_until - now)
            budget = self.budgets.get(_budget_name(path))
            if (
                budget is not None
                and now < budget.resets_at
                and budget.remaining * 100 <= budget.limit * reserved_percent
            ):
                raise _retry_later("our rate limit is nearly used up", budget.resets_at - now)
            if method != "GET":
                self._admit_write(reserved_percent, now)

    def record_response(self, path: str, headers: Mapping[str, str], wait: float | None) -> None:
        """Record a response's rate-limit headers. `wait` is how many seconds the forge wants no requests."""
        limits = [_rate_limit_header(headers, name) for name in ("Limit", "Remaining", "Reset")]
        with self._lock:
            if None not in limits:
                limit, remaining, resets_at = (number or 0 for number in limits)
                self.budgets[_budget_name(path)] = Budget(limit, remaining, resets_at)
            if wait is not None:
                self._paused_until = max(self._paused_until, self.clock() + wait)

    def cached_response(self, url: str) -> ForgeResponse | None:
        """Return the cached response for a URL, whose ETag can be sent in a conditional request."""
        with self._lock:
            if url in self._responses:
                self._responses.move_to_end(url)
            return self._responses.get(url)

    def cache_response(self, url: str, response: ForgeResponse) -> None:
        """Cache a response that has an ETag, evicting the least recently used one if the cache is full."""
        with self._lock:
            self._responses[url] = response
            self._responses.move_to_end(url)
            while len(self._responses) > MAX_CACHED_RESPONSES:
                self._responses.popitem(last=False)

    def _admit_write(self, reserved_percent: Urgency, now: float) -> None:
        """Count a write against `write_limits`, or raise ForgeUnavailable if one of them is reached."""
        longest = max((seconds for seconds, _ in self.write_limits), default=0)
        while self._writes and self._writes[0] <= now - longest:
            self._writes.popleft()
        for seconds, limit in self.write_limits:
            recent = [moment for moment in self._writes if moment > now - seconds]
            if len(recent) * 100 >= limit * (100 - reserved_percent):
                raise _retry_later("our write limit is used up", recent[0] + seconds - now)
        if self.write_limits:
            self._writes.append(now)


def _budget_name(path: str) -> str:
    """Return the budget that a request counts against. GitHub has a separate one for GraphQL."""
    return "graphql" if path.endswith("/graphql") else "core"


def _retry_later(why: str, seconds: float) -> ForgeUnavailable:
    return ForgeUnavailable(f"{why}; the next pass continues", max(0.0, seconds))


def _rate_limit_header(headers: Mapping[str, str], name: str) -> int | None:
    """Read a rate limit header as GitHub and Gitea (`X-RateLimit-`) or GitLab (`RateLimit-`) write it."""
    header = headers.get(f"X-RateLimit-{name}") or headers.get(f"RateLimit-{name}") or ""
    return parse_natural(header)

"""On-disk cache of what the last passes read from and wrote to the forge.

It saves API requests, supplies pull request links for reports, and holds replies that could not be posted
yet. Nothing in it can authorize an action, so it is safe to lose.
"""

from dataclasses import dataclass, field, replace
from pathlib import Path
from secrets import token_hex

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.pull_request import PullRequest, parse_time
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.forge.commands.comments import Reply, ReplyResult
from gitops_rollout.forge.merge_refusals import MergeAttempts
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport

_SETTLE_SECONDS = 2.0
"""Update times have one-second resolution, so a later comment in the same second does not change them.

Only a read that starts this long after an update time was first seen is sure to be complete.
"""
CLOCK_SKEW = 60.0
"""The assumed maximum difference between the forge's clock and the local one, in seconds."""


@dataclass(frozen=True)
class WatchedRollout:
    """One workload's attempt on one merged or closed gate, which may get its result comment."""

    key: WorkloadKey
    attempt: int
    number: int
    branch: str
    is_merged: bool
    pipeline: str
    attaches: bool = False
    """Whether the gate is `attach`, which starts the rollout that takes a derived route over."""
    tree: str = ""
    """The workload's folder when `text` was derived."""
    obstacle: str = ""
    text: str = ""
    """The posted line; empty if there is none."""
    is_final: bool = False

    @property
    def name(self) -> str:
        return f"{self.number} {self.key.namespace}/{self.key.name}"


@dataclass(frozen=True)
class _Stored:
    seen: dict[int, tuple[str, float, float]]
    pages: dict[str, str]
    reminded: list[int]
    scanned: float = 0.0
    unposted: dict[str, tuple[ReplyResult, str]] = field(default_factory=dict)
    locked: list[int] = field(default_factory=list)
    refused: dict[str, tuple[float, str]] = field(default_factory=dict)
    rollouts: dict[str, WatchedRollout] = field(default_factory=dict)
    idle: dict[int, tuple[str, float]] = field(default_factory=dict)
    merges: dict[str, MergeAttempts] = field(default_factory=dict)


@dataclass
class ForgeCache:
    """The cached state of one pipeline's gate pull requests."""

    path: Path
    reads: dict[int, tuple[str, float, float]] = field(default_factory=dict)
    """By pull request number: its update time, and the first and last times it was read with that value."""
    urls_by_branch: dict[str, str] = field(default_factory=dict)
    """The pull request URL of each gate branch."""
    reminded: set[int] = field(default_factory=set)
    """The pull requests that already have a reminder comment."""
    last_scan_time: float = 0.0
    """When the last complete scan for commands began (Unix time); 0 if there was none."""
    unposted_replies: dict[str, Reply] = field(default_factory=dict)
    """Final replies that have not been posted yet, by the key of their command."""
    locked: set[int] = field(default_factory=set)
    """The locked pull requests on which the forge refused a reply."""
    refused_writes: dict[str, tuple[float, str]] = field(default_factory=dict)
    """The paused cosmetic writes by name, each with the time (Unix) and the message of its refusal."""
    rollouts: dict[str, WatchedRollout] = field(default_factory=dict)
    idle: dict[int, tuple[str, float]] = field(default_factory=dict)
    """By pull request number: the version at which its gate became idle, or "", and its last poll (Unix)."""
    merges: dict[str, MergeAttempts] = field(default_factory=dict)
    """By the branch of each automatic gate that could not be merged yet."""
    salt: str = field(default_factory=token_hex, init=False, compare=False)
    """Varies the order of the gates that were never polled. A CI job starts each run with an empty cache."""

    @classmethod
    def read(cls, path: Path) -> ForgeCache:
        """Read the cache file. A missing or damaged file is treated as empty."""
        stored = CacheFile(path, _Stored).load() or _Stored({}, {}, [])
        unposted = {key: Reply(*reply) for key, reply in stored.unposted.items()}
        reminded, locked = set(stored.reminded), set(stored.locked)
        return cls(
            path,
            stored.seen,
            stored.pages,
            reminded,
            stored.scanned,
            unposted,
            locked,
            stored.refused,
            stored.rollouts,
            stored.idle,
            stored.merges,
        )

    def is_up_to_date(self, request: PullRequest) -> bool:
        """Check whether the pull request's update time rules out new comments since it was last read."""
        cached_update, first_read_at, last_read_at = self.reads.get(request.number, ("", 0.0, 0.0))
        # An unchanged update time is trusted only if the last read began after that second was over. Either
        # the read was well after the update even allowing for clock skew, or two reads far enough apart saw
        # the same value.
        updated = parse_time(cached_update)
        long_ago = updated is not None and last_read_at - updated.timestamp() > CLOCK_SKEW
        return cached_update == request.updated and (
            last_read_at - first_read_at >= _SETTLE_SECONDS or long_ago
        )

    def last_read(self, request: PullRequest) -> float:
        """Return the start time of the last read that found no unanswered command; 0 if there was none."""
        _, _, last_read_at = self.reads.get(request.number, ("", 0.0, 0.0))
        return last_read_at

    def mark_read(self, request: PullRequest, began: float) -> None:
        """Record a read that started at `began` (Unix time) and found no unanswered command."""
        cached_update, first_read_at, _ = self.reads.get(request.number, ("", began, began))
        self.reads[request.number] = (
            request.updated,
            first_read_at if cached_update == request.updated else began,
            began,
        )

    def add_links(self, report: Report) -> Report:
        """Return the report with the pull request URL of each open gate, and any refusal to merge."""
        return replace(report, workloads=tuple(map(self._with_pull_request, report.workloads)))

    def _with_pull_request(self, workload: WorkloadReport) -> WorkloadReport:
        url = self.urls_by_branch.get(workload.gate_branch, "")
        notes = workload.notes
        if (attempts := self.merges.get(workload.gate_branch)) and attempts.refusal:
            message = f"the forge refuses to merge {url}: {attempts.refusal}"
            notes += (Problem(code="MERGE_REFUSED", message=message),)
        return replace(workload, pull_request_url=url, has_forge=True, notes=notes)

    def write(self) -> None:
        """Write the cache file. A failure is ignored: the next pass then reads from the forge again."""
        stored = _Stored(
            seen=self.reads,
            pages=self.urls_by_branch,
            reminded=sorted(self.reminded),
            scanned=self.last_scan_time,
            unposted={key: (reply.result, reply.message) for key, reply in self.unposted_replies.items()},
            locked=sorted(self.locked),
            refused=self.refused_writes,
            rollouts=self.rollouts,
            idle=self.idle,
            merges=self.merges,
        )
        CacheFile(self.path, _Stored).save(stored)

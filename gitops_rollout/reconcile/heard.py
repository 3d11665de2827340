"""What is known of pull requests: kept to ask a forge less and to show links, never to permit something."""

import json
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from gitops_rollout.api.pull_request import PullRequest
from gitops_rollout.reconcile.memory import keep
from gitops_rollout.reconcile.report import Report

_ENOUGH = 2
"""Read so often at one and the same time of change: a forge tells that time by the second, and somebody may
comment within it."""


@dataclass
class Heard:
    """Number of a pull request → when it was changed last, and how often it was read since."""

    path: Path
    seen: dict[int, tuple[str, int]] = field(default_factory=dict)
    pages: dict[str, str] = field(default_factory=dict)
    """Where a browser opens the pull request of a gate's branch."""
    reminded: set[int] = field(default_factory=set)
    """The open ones that have had their reminder."""

    @classmethod
    def read(cls, path: Path) -> "Heard":
        """Read what was kept; what is damaged is nothing."""
        with suppress(OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError):
            kept = json.loads(path.read_text(encoding="utf-8"))
            seen = {int(one): (str(when), int(count)) for one, (when, count) in kept["seen"].items()}
            pages = {str(branch): str(url) for branch, url in kept["pages"].items()}
            return cls(path, seen, pages, {int(one) for one in kept["reminded"]})
        return cls(path)

    def knows(self, request: PullRequest) -> bool:
        """Say whether nothing can have been said since it was read."""
        when, count = self.seen.get(request.number, ("", 0))
        return when == request.updated and count >= _ENOUGH

    def took(self, request: PullRequest) -> None:
        """Note that it was read."""
        when, count = self.seen.get(request.number, ("", 0))
        self.seen[request.number] = (request.updated, count + 1 if when == request.updated else 1)

    def linked(self, report: Report) -> Report:
        """Say where the pull request of each open gate is."""
        known = (replace(one, request=self.pages.get(one.branch, "")) for one in report.workloads)
        return replace(report, workloads=tuple(known))

    def write(self) -> None:
        """Keep it; where that fails, the next pass asks once more."""
        with suppress(OSError):
            keep(self.path, {"seen": self.seen, "pages": self.pages, "reminded": sorted(self.reminded)})

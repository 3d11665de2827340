"""What is known of pull requests: kept to ask a forge less and to show links, never to permit something."""

import json
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from gitops_rollout.api.pull_request import PullRequest
from gitops_rollout.reconcile.memory import keep
from gitops_rollout.reconcile.report import Report

_SETTLED = 2.0
"""A forge tells the time of a change by the second, and somebody may comment within that second. Only a read
that begins so many seconds after we first saw that time has everything."""


@dataclass
class ForgeCache:
    """Number of a pull request → when it was changed last, and when we first and last read it since."""

    path: Path
    seen: dict[int, tuple[str, float, float]] = field(default_factory=dict)
    pages: dict[str, str] = field(default_factory=dict)
    """Where a browser opens the pull request of a gate's branch."""
    reminded: set[int] = field(default_factory=set)
    """The open ones that have had their reminder."""

    @classmethod
    def read(cls, path: Path) -> "ForgeCache":
        """Read what was kept; what is damaged is nothing."""
        with suppress(OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError):
            kept = json.loads(path.read_text(encoding="utf-8"))
            seen = {
                int(one): (str(when), float(first), float(last))
                for one, (when, first, last) in kept["seen"].items()
            }
            pages = {str(branch): str(url) for branch, url in kept["pages"].items()}
            return cls(path, seen, pages, {int(one) for one in kept["reminded"]})
        return cls(path)

    def knows(self, request: PullRequest) -> bool:
        """Say whether nothing can have been said since it was read."""
        when, first, last = self.seen.get(request.number, ("", 0.0, 0.0))
        return when == request.updated and last - first >= _SETTLED

    def took(self, request: PullRequest, began: float) -> None:
        """Note a read that began at this instant, in seconds."""
        when, first, _ = self.seen.get(request.number, ("", began, began))
        self.seen[request.number] = (request.updated, first if when == request.updated else began, began)

    def linked(self, report: Report) -> Report:
        """Say where the pull request of each open gate is."""
        known = (replace(one, request=self.pages.get(one.branch, "")) for one in report.workloads)
        return replace(report, workloads=tuple(known))

    def write(self) -> None:
        """Keep it; where that fails, the next pass asks once more."""
        with suppress(OSError):
            keep(self.path, {"seen": self.seen, "pages": self.pages, "reminded": sorted(self.reminded)})

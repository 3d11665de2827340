"""Count, filter and order the rows of the dashboard's front page. No I/O."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from urllib.parse import urlencode

from gitops_rollout.api.json_values import parse_natural
from gitops_rollout.report.reasons import Health
from gitops_rollout.service.dashboard.rows import Row

PAGE_SIZE = 100


@dataclass(frozen=True, slots=True)
class Filter:
    """The query parameters of the front page. An empty one selects everything."""

    q: str = ""
    """Words that must all occur in a row."""
    health: str = ""
    pipeline: str = ""
    namespace: str = ""
    page: str = ""

    @classmethod
    def from_query(cls, query: Mapping[str, str]) -> "Filter":
        """Read the filter from a URL's query, ignoring other parameters."""
        return cls(**{name: query.get(name, "") for name in asdict(cls())})

    def url(self, **changes: str) -> str:
        """Return the URL of this filter with some parameters changed; by default that of its first page."""
        parameters = asdict(replace(self, **{"page": "", **changes}))
        query = urlencode({name: value for name, value in parameters.items() if value})
        return f"/?{query}" if query else "/"

    def selects(self, row: Row) -> bool:
        """Return whether a row matches everything but `health`, which the counts ignore."""
        if self.pipeline not in ("", row.pipeline) or self.namespace not in ("", row.namespace):
            return False
        if not self.q:
            return True
        objects = (text for revision in row.published for text in (revision.object, *revision.images))
        texts = (row.place, row.typed, row.state, row.health, row.cause, row.stable, row.candidate, *objects)
        haystack = " ".join(texts).lower()
        return all(word in haystack for word in self.q.lower().split())


@dataclass(frozen=True, slots=True)
class Overview:
    """One page of the rows that a filter selects."""

    filter: Filter
    rows: Sequence[Row]
    counts: Mapping[Health, int]
    page: int
    pages: int
    pipelines: Sequence[str]
    namespaces: Sequence[str]
    """Like `pipelines`, those of all rows; empty if there is no workload."""


def build_overview(rows: Sequence[Row], wanted: Filter) -> Overview:
    """Select the rows to show, the worst health first. Within one health, they keep their order."""
    selected = [row for row in rows if wanted.selects(row)]
    counts = Counter(row.health for row in selected)
    listed = [
        row for health in Health if wanted.health in ("", health) for row in selected if row.health is health
    ]
    pages = max(1, -(-len(listed) // PAGE_SIZE))
    page = min(pages, parse_natural(wanted.page) or 1)
    return Overview(
        wanted,
        listed[(page - 1) * PAGE_SIZE : page * PAGE_SIZE],
        {health: counts[health] for health in Health},
        page,
        pages,
        sorted({row.pipeline for row in rows}),
        sorted({row.namespace for row in rows}),
    )

"""Count, filter and order the rows of the dashboard's front page. No I/O."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from urllib.parse import urlencode

from gitops_rollout.api.json_values import parse_natural
from gitops_rollout.api.pipeline_graph import After
from gitops_rollout.api.problems import Problem
from gitops_rollout.reconcile.report.pass_report import ROUTINE_NOTES
from gitops_rollout.reconcile.report.pipeline_groups import group_places
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.reconcile.report.revision_rows import RevisionRow
from gitops_rollout.service.dashboard.rows import NOT_OBSERVED, Row
from gitops_rollout.service.dashboard.wording import describe_decision, describe_open_gate

PAGE_SIZE = 100
_TILES = {
    **{health.value: (health.value, "") for health in Health if health is not Health.HEALTHY},
    NOT_OBSERVED: (Health.HEALTHY.value, "no"),
    Health.HEALTHY.value: (Health.HEALTHY.value, "yes"),
}
"""For each `Row.shown_health`, worst first, the parameters `health` and `observed` that select it."""


@dataclass(frozen=True, slots=True)
class Filter:
    """The query parameters of the front page. An empty one selects everything."""

    q: str = ""
    """Words that must all occur in a row."""
    health: str = ""
    pipeline: str = ""
    namespace: str = ""
    page: str = ""
    observed: str = ""
    """`yes` or `no`: whether a row's pods were read."""

    @classmethod
    def from_query(cls, query: Mapping[str, str]) -> Filter:
        """Read the filter from a URL's query, ignoring other parameters."""
        return cls(**{name: query.get(name, "") for name in asdict(cls())})

    def url(self, **changes: str) -> str:
        """Return the URL of this filter with some parameters changed; by default that of its first page."""
        parameters = asdict(replace(self, **{"page": "", **changes}))
        query = urlencode({name: value for name, value in parameters.items() if value})
        return f"/?{query}" if query else "/"

    def tile_url(self, tile: str) -> str:
        """Return the URL that selects the rows which a tile counts."""
        health, observed = _TILES[tile]
        return self.url(health=health, observed=observed)

    def selects_tile(self, tile: str) -> bool:
        health, observed = _TILES[tile]
        return self.health == health and self.observed in ("", observed)

    def selects_health(self, row: Row) -> bool:
        observed = "no" if row.pods is None else "yes"
        return self.health in ("", row.health) and self.observed in ("", observed)

    def selects(self, row: Row) -> bool:
        """Return whether a row matches everything but `health` and `observed`, which the counts ignore."""
        if self.pipeline not in ("", row.pipeline) or self.namespace not in ("", row.namespace):
            return False
        if not self.q:
            return True
        objects = (text for revision in row.published for text in (revision.object, *revision.images))
        problems = map(str, (*row.problem_details, *row.warning_details))
        texts = (
            *(row.place, row.typed, f"{row.namespace}/{row.name}", row.key.kind, row.state, row.health),
            *(row.shown_health.replace("-", " "), row.cause, describe_decision(row), describe_open_gate(row)),
            *(row.stable, row.candidate, row.change.summary if row.change else ""),
            f"step {row.position}" if row.position else "",
            "pull request" if row.link else "",
            *(_describe_size(revision) for revision in row.published),
            *objects,
            *problems,
        )
        haystack = " ".join(texts).lower()
        return all(word in haystack for word in self.q.lower().split())


def _describe_size(revision: RevisionRow) -> str:
    ready = "published" if revision.ready_pods is None else f"{revision.ready_pods}/{revision.pods} ready"
    traffic = "no route" if revision.traffic is None else f"{revision.traffic}% of traffic"
    pods = "autoscaled" if revision.pods is None else f"{revision.pods} {ready}"
    return f"{pods} {traffic}" if revision.role == "candidate" else pods


@dataclass(frozen=True, slots=True)
class Overview:
    """One page of the rows that a filter selects."""

    filter: Filter
    rows: Sequence[Row]
    counts: Mapping[str, int]
    """By `Row.shown_health`."""
    page: int
    pages: int
    pipelines: Sequence[str]
    namespaces: Sequence[str]
    """Like `pipelines`, those of all rows; empty if there is no workload."""
    followers: frozenset[str] = frozenset()
    """The places of the rows that continue the workload above them, in a later pipeline."""
    warnings: Mapping[Problem, Sequence[Row]] = field(default_factory=dict)
    """Each warning of the selected rows, on any page, with the rows that have it."""


def group_rows(rows: Sequence[Row], after: After) -> dict[str, list[Row]]:
    """Return, by `Row.place`, the rows of the same workload in all connected pipelines, in rollout order."""
    if not any(after.values()):
        return {row.place: [row] for row in rows}
    by_place = {(row.pipeline, row.key): row for row in rows}
    groups = group_places(after, {place: row.counterparts for place, row in by_place.items()})
    return {row.place: [by_place[member] for member in groups[place]] for place, row in by_place.items()}


def build_overview(rows: Sequence[Row], wanted: Filter, after: After | None = None) -> Overview:
    """Select the rows to show, in the order of `status`: the worst health first, and then by name.

    A workload's rows in the pipelines that `after` connects stay together, at the place of the worst.
    """
    selected = [row for row in rows if wanted.selects(row)]
    counts = Counter(row.shown_health for row in selected)
    matching = [*filter(wanted.selects_health, selected)]
    groups = group_rows(matching, after or {})

    def position(row: Row) -> tuple[int, str, str, str, int]:
        group = groups[row.place]
        worst = min(member.health.rank for member in group)
        index = [member.place for member in group].index(row.place)
        return worst, group[0].namespace, group[0].name, group[0].pipeline, index

    listed = sorted(matching, key=position)
    warnings: dict[Problem, list[Row]] = {}
    for row in listed:
        for warning in row.warning_details:
            if warning.code not in ROUTINE_NOTES:
                warnings.setdefault(warning, []).append(row)
    pages = max(1, -(-len(listed) // PAGE_SIZE))
    page = min(pages, parse_natural(wanted.page) or 1)
    return Overview(
        wanted,
        listed[(page - 1) * PAGE_SIZE : page * PAGE_SIZE],
        {tile: counts[tile] for tile in _TILES},
        page,
        pages,
        sorted({row.pipeline for row in rows}),
        sorted({row.namespace for row in rows}),
        frozenset(member.place for group in groups.values() for member in group[1:]),
        warnings,
    )

"""Find out whether Prometheus lacks a workload altogether, which says nothing about its candidate."""

from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source, pod_matchers
from gitops_rollout.api.metrics.presets import CounterRole, Preset
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.checks.metrics.lost_requests import read_requests
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid, slice_ends

UNSCRAPED = "Prometheus has no metrics of stable's pods; let it scrape them, as `gitops-rollout doctor` says"
_LOOKBACK = 1800
_SLICES = 30


def is_unscraped(check: Check, stable: QuerySubject, since: int, now: int, query: Query) -> bool:
    """Return whether stable has had no metrics since some time before `since`. Raises what `query` raises."""
    if check.preset is None:
        return False  # a query may read another source, such as the gateway
    start = since - _LOOKBACK
    grid = TimeGrid.between(start, now, (now - start) // _SLICES)
    if find_metric_source(stable, Preset.ERRORS, check.engine) is None:
        serving = [exporter for exporter in stable.exporters if exporter.serves_requests]
        return not query(f"count(up{{{pod_matchers(stable, serving)}}})", slice_ends(grid))
    counts = read_requests(check, stable, grid, query)
    return not any(counts.scraped) and not any(counts.growth_of(CounterRole.SAMPLED))

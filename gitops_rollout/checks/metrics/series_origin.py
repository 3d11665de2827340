"""Detect series that may come from another cluster, whose pods have the same names and revisions as ours.

Such series say nothing about a revision, good or bad. They show in one of three ways:

- Prometheus pools several clusters. That takes proof, so that a single cluster is never held.
- A pipeline of another cluster has the same workload and the same Prometheus. Then it takes proof that the
  series are ours: the address, UID or node of a pod that the cluster shows.
- Prometheus still scrapes a pod that the cluster does not show, whatever its labels are.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from ipaddress import ip_address
from itertools import combinations

from gitops_rollout.api.metrics.pod_selectors import (
    QuerySubject,
    escape_label_value,
    find_metric_source,
    pod_matchers,
)
from gitops_rollout.api.metrics.scoping import is_label_in_every_selector
from gitops_rollout.api.policy.checks import Check, build_check_query
from gitops_rollout.checks.metrics.exported_engines import list_signs
from gitops_rollout.checks.metrics.preset_queries import Query
from gitops_rollout.infra.ports import Series

OwnPods = Mapping[str, tuple[str, ...]]
"""An observation's `pod_identifiers`. It is empty if the cluster is not observed."""

_CLUSTER_LABELS = (
    *("cluster", "cluster_name", "cluster_id", "k8s_cluster", "k8s_cluster_name", "kube_cluster"),
    *("kubernetes_cluster", "region"),
)
"""Each has one value in a cluster."""
_ORIGIN_LABELS = (
    *_CLUSTER_LABELS,
    "prometheus",
    "datacenter",
    "location",
    "project_id",
    "environment",
    "env",
    *("site", "tenant_id", "__tenant_id__", "vm_account_id"),
)
"""The further ones may also differ within a cluster, as when two servers scrape it."""
_UID_LABELS = ("uid", "pod_uid", "k8s_pod_uid")
_NODE_LABELS = ("node", "node_name", "k8s_node_name", "kubernetes_node")
_SLICE_SECONDS = 60
_MIN_SPAN = 300
_MAX_SPAN = 24 * 3600
_MAX_SLICES = 120
_MAX_VALUE_LENGTH = 100


@dataclass(frozen=True, slots=True)
class Doubt:
    """The reason why a revision's series may not all be this cluster's."""

    cause: str
    label: str = ""
    """The label that tells the clusters apart, if it is known."""
    own_value: str | None = None
    """This cluster's value of that label, if it is known."""
    may_pass: bool = False
    """Whether a pod that was deleted within the last time slice would explain it too."""

    def __str__(self) -> str:
        value = "<value>" if self.own_value is None else f'"{_printable(self.own_value)}"'
        other_remedy = "" if self.label else ", or this cluster's own metrics.url"
        return (
            f"its series may be another cluster's: {self.cause}. Give this pipeline "
            f"`metrics.matchLabels: {{{self.label or '<label>'}: {value}}}`{other_remedy}"
        )

    def affects(self, check: Check, subject: QuerySubject) -> bool:
        """Return False for a custom query that selects a cluster by itself."""
        if check.query is None:
            return True
        query = build_check_query(check, subject, _MIN_SPAN)
        labels = (self.label,) if self.label else _ORIGIN_LABELS
        return not any(is_label_in_every_selector(query, label) for label in labels)


def read_targets(subject: QuerySubject, since: datetime, now: datetime, query: Query) -> Sequence[Series]:
    """Return the scraped pods of a revision and of stable, with a sample in each slice that has a scrape."""
    span = min(max(int((now - since).total_seconds()), _MIN_SPAN), _MAX_SPAN)
    step = max(_SLICE_SECONDS, span // _MAX_SLICES)
    terms = []
    for side in filter(None, (subject, subject.stable)):
        source = find_metric_source(side, None)
        matchers = source.matchers if source else pod_matchers(side)
        terms.append(f"max_over_time(up{{{matchers}}}[{step}s]) > 0")
        # A remote write may keep only the engine's metrics.
        names = list_signs(source.engine) if source else ()
        terms += [f"count_over_time({name}{{{matchers}}}[{step}s])" for name in names]
    moments = [now - timedelta(seconds=step * back) for back in reversed(range(span // step))]
    return query(" or on (job, instance, pod) ".join(dict.fromkeys(terms)), moments)


def find_doubt(
    targets: Sequence[Series], pods: OwnPods, now: datetime, find_rival: Callable[[], str]
) -> Doubt | None:
    """Judge the result of `read_targets`. `find_rival` is asked only if the series are not proven ours.

    It names a pipeline of another cluster that has this workload and this Prometheus, or returns "".
    """
    proven = [target for target in targets if is_proven(target, pods)]
    # A second job may scrape the same pod, and store nothing about it but its name.
    names = {target.labels.get("pod") for target in proven}
    own = proven + [
        target for target in targets if target.labels.get("pod") in names and not _identifier(target)
    ]
    strangers = [target for target in targets if target not in own]
    origins = set(map(_origin, own))
    foreign = ((own[0], target) for target in strangers if own and _origin(target) not in origins)
    if pair := next(_find_clashes(targets), None) or next(foreign, None):
        return _describe_pair(*pair, proven)
    # The series of a pod that was deleted or recreated cannot be proven, but they end.
    is_unproven = not own or any(_is_scraped(target, now) for target in strangers)
    if is_unproven and (rival := find_rival()):
        return Doubt(f"pipeline {rival} has the same workload and the same Prometheus")
    for target in strangers if pods else ():
        name = target.labels.get("pod", "")
        if name and name not in pods and _is_scraped(target, now):
            cause = f"Prometheus scrapes a pod {_printable(name)}, which this cluster does not show"
            return Doubt(cause, may_pass=True)
    return None


def is_proven(series: Series, pods: OwnPods) -> bool:
    """Return whether a series comes from a pod that this pipeline's cluster shows."""
    name = series.labels.get("pod")
    known = {value for own in pods.values() for value in own} if name is None else pods.get(name, ())
    return name in known or _identifier(series) in known


def keep_proven(result: Sequence[Series], pods: OwnPods) -> list[Series]:
    """Return the series of this cluster's pods; none if the pods of two clusters even share an address."""
    proven = [series for series in result if is_proven(series, pods)]
    is_ambiguous = any(len(_values_of(label, proven) - {""}) > 1 for label in _CLUSTER_LABELS)
    return [] if is_ambiguous else proven


def _find_clashes(targets: Sequence[Series]) -> Iterator[tuple[Series, Series]]:
    """Yield pairs that one cluster cannot have at the same time."""
    for label in _CLUSTER_LABELS:
        yield from _find_concurrent([(target.labels.get(label, ""), target) for target in targets])
    by_pod: dict[tuple[str, str, bool], list[tuple[str, Series]]] = {}
    for target in targets:
        identifier = _identifier(target)
        if name := target.labels.get("pod"):
            # Each job labels a pod in its own way, and a pod may have an address of both IP versions.
            group = (name, target.labels.get("job", ""), ":" in identifier)
            by_pod.setdefault(group, []).append((identifier or str(_origin(target)), target))
    for namesakes in by_pod.values():
        yield from _find_concurrent(namesakes)


def _find_concurrent(targets: Sequence[tuple[str, Series]]) -> Iterator[tuple[Series, Series]]:
    """Yield an example for each two values that coexist. A successor shares one time slice at most."""
    examples: dict[str, Series] = {}
    times: dict[str, set[float]] = {}
    for value, target in targets:
        if value:
            examples.setdefault(value, target)
            times.setdefault(value, set()).update(time for time, _ in target.samples)
    for first, second in combinations(sorted(times), 2):
        if len(times[first] & times[second]) > 1:
            yield examples[first], examples[second]


def _describe_pair(first: Series, second: Series, proven: Sequence[Series]) -> Doubt:
    for label in _ORIGIN_LABELS:
        values = sorted(_values_of(label, (first, second)))
        if len(values) > 1:
            own = _values_of(label, proven)
            both = " and ".join(f'{label}="{_printable(value)}"' for value in values)
            return Doubt(f"Prometheus has its pods with {both}", label, own.pop() if len(own) == 1 else None)
    both = " and ".join(_printable(_identifier(target)) for target in (first, second))
    return Doubt(f"Prometheus has two pods named {_printable(first.labels['pod'])}, {both}")


def _identifier(series: Series) -> str:
    """Return the best thing that a series tells about its pod besides the name, or ""."""
    labels = series.labels
    instance = labels.get("instance", "")
    address = ""
    for host in (instance, instance.rpartition(":")[0].strip("[]")):
        with suppress(ValueError):
            address = str(ip_address(host))
    return next(filter(None, (*map(labels.get, _UID_LABELS), address, *map(labels.get, _NODE_LABELS))), "")


def _origin(series: Series) -> tuple[str, ...]:
    return tuple(series.labels.get(label, "") for label in _ORIGIN_LABELS)


def _values_of(label: str, result: Sequence[Series]) -> set[str]:
    return {series.labels.get(label, "") for series in result}


def _is_scraped(target: Series, now: datetime) -> bool:
    return any(time > now.timestamp() - _SLICE_SECONDS for time, _ in target.samples)


def _printable(value: str) -> str:
    return escape_label_value(value[:_MAX_VALUE_LENGTH]).replace(r"\x3a", ":")

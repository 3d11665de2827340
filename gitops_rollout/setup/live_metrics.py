"""Ask Prometheus which engines and clusters its series come from, before `init` proposes checks."""

import json
import os
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from urllib.parse import urlsplit

from gitops_rollout.api.errors import MetricsUnavailable
from gitops_rollout.api.json_values import at
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, pod_matchers
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.exported_engines import find_exported_engines
from gitops_rollout.checks.metrics.in_flight_query import IN_FLIGHT_GAUGES
from gitops_rollout.service.pipeline.connections import open_metrics
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.registry import list_exporters

_TIMEOUT = 5
_REVISION_PREFIX = "(r[0-9a-f]{10}-)?"


def ask_prometheus(
    settings: MetricsSettings | None, source: Source, cluster: ClusterFacts, keys: Sequence[WorkloadKey]
) -> dict[WorkloadKey, list[Engine]]:
    """Return the engines of each workload. Leave out one about which Prometheus can say nothing."""
    found: dict[WorkloadKey, list[Engine]] = {}
    if settings is None or not keys or _is_out_of_reach(settings.url):
        return found
    with suppress(MetricsUnavailable), open_metrics(settings, _TIMEOUT) as metrics:
        for key in keys:
            exporters = tuple(
                replace(exporter, pod_pattern=f"{_REVISION_PREFIX}{exporter.pod_pattern}")
                for _, exporter in list_exporters(source.kinds[key.kind], source.specs[key].text, key.name)
            )
            running = at(cluster.workloads.get(key), "spec")
            changes_engine = running is not None and infer_engine(running) is not infer_engine(
                source.specs[key].text
            )
            if metrics is None or not exporters or changes_engine:
                continue
            matchers = pod_matchers(
                QuerySubject(key.namespace, key.name, "", exporters=exporters, by_name=True)
            )
            engines = find_exported_engines(metrics.at, matchers, datetime.now(UTC))
            # A workload that does not run yet has no metrics, whatever its engine.
            if (
                engines
                or key in cluster.workloads
                or metrics.at(f"count(up{{{matchers}}})", [datetime.now(UTC)])
            ):
                found[key] = engines
    return found


def list_series(
    settings: MetricsSettings, namespaces: Collection[str], names: Sequence[str]
) -> list[Mapping[str, str]] | None:
    """Return the labels of the pods in these namespaces, and `names` of all targets; None on failure."""
    if _is_out_of_reach(settings.url):
        return None
    gauges = dict.fromkeys(("up", "kube_pod_info", *(known[0] for known in IN_FLIGHT_GAUGES.values())))
    terms = [f"{gauge}{{namespace=~{json.dumps('|'.join(sorted(namespaces)))}}}" for gauge in gauges]
    query = " or ".join((*terms, f"group by ({', '.join(names)}) (up)"))
    with suppress(MetricsUnavailable), open_metrics(settings, _TIMEOUT) as metrics:
        return [series.labels for series in metrics.at(query, [datetime.now(UTC)])] if metrics else None
    return None


def is_service_address(url: str) -> bool:
    return (urlsplit(url).hostname or "").endswith((".svc", ".svc.cluster.local"))


def _is_out_of_reach(url: str) -> bool:
    """A Service's name has no meaning outside its cluster."""
    return is_service_address(url) and "KUBERNETES_SERVICE_HOST" not in os.environ

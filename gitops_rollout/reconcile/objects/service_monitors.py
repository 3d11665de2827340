"""Keep the user's ServiceMonitors from scraping a pod a second time, through a generated Service.

That Service copies the labels and the port name of the user's, which stays and reaches the same pods.
"""

from collections.abc import Collection, Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, with_at
from gitops_rollout.documents.emit import emit
from gitops_rollout.kinds.autoscalers.targets import with_source_spec
from gitops_rollout.kinds.observation.pod_labels import PodLabels
from gitops_rollout.revision.history import REVISION_LABEL
from gitops_rollout.semantics.sops import is_encrypted
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.traffic.metadata import copy_metadata
from gitops_rollout.traffic.objects import route_backends

_MONITOR_KINDS = ("ServiceMonitor", "VMServiceScrape")
_EXPRESSIONS = ("spec", "selector", "matchExpressions")
_NO_POOL: Object = {"key": REVISION_LABEL, "operator": "DoesNotExist"}


def exclude_pools(source: Source, routes: Collection[ObjectKey]) -> Iterator[tuple[ObjectKey, bytes]]:
    """Yield each monitor that would select a copy of these routes' Services, with a narrower selector."""
    monitors = [key for key in source.passthrough if key.kind in _MONITOR_KINDS] if routes else []
    services = list(_list_copied_labels(source, routes)) if monitors else []
    for key in monitors:
        monitor = source.passthrough[key].value
        scope = mapping(at(monitor, "spec", "namespaceSelector"))
        namespaces: list[Json] = sequence(scope.get("matchNames")) or [key.namespace]
        selector = mapping(at(monitor, "spec", "selector"))
        watched = (labels for namespace, labels in services if scope.get("any") or namespace in namespaces)
        expressions = sequence(at(monitor, *_EXPRESSIONS))
        if (
            _NO_POOL not in expressions
            and not is_encrypted(monitor)
            and any(labels.may_match(selector) for labels in watched)
        ):
            narrowed = with_at(monitor, _EXPRESSIONS, [*expressions, _NO_POOL])
            yield key, emit(with_source_spec(narrowed, monitor)).encode()


def _list_copied_labels(source: Source, routes: Collection[ObjectKey]) -> Iterator[tuple[str, PodLabels]]:
    for route in routes:
        neighbours = source.passthrough.neighbours(route.namespace)
        for kind, name in route_backends(neighbours.get(route.kind, route.name)):
            labels = mapping(copy_metadata(neighbours.get(kind, name), is_backend=True).get("labels"))
            if kind == "Service" and labels:
                yield route.namespace, PodLabels(labels)

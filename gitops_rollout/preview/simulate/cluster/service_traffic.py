"""The Services that follow a rollout: those of the source as they are published, and their traffic."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from fractions import Fraction

from gitops_rollout.api.json_values import Object, with_at
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic.selected_revisions import list_route_services, published_selectors
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.workloads.routes.neighbours import Neighbours


def render_users_services(state: State, written: Neighbours) -> Iterator[Object]:
    """Yield the source's Services that concern a rollout. The simulator syncs them with `traffic/`."""
    selectors = published_selectors(state)
    for name in sorted({*selectors, *list_route_services(state)}):
        if service := written.get("Service", name):
            yield (
                with_at(service, ("spec", "selector"), dict(selectors[name]))
                if name in selectors
                else service
            )


def share_by_endpoints(
    service: Manifest, pods: Iterable[tuple[str, Mapping[str, object], bool]]
) -> dict[str, Fraction]:
    """Divide a Service's traffic. Each pod is given as its revision, its labels, and whether it is ready.

    If none of the selected pods is ready, they share the requests that fail.
    """
    selector = service.selector.items()
    selected = [(revision, is_ready) for revision, labels, is_ready in pods if selector <= labels.items()]
    counts = Counter(revision for revision, is_ready in selected if is_ready)
    counts = counts or Counter(revision for revision, _ in selected)
    return {revision: Fraction(count, counts.total()) for revision, count in counts.items()}

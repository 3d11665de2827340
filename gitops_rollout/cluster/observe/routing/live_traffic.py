"""Read from the live route where requests go now, which may differ from the published route."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.cluster.observe.read_results import Live
from gitops_rollout.cluster.observe.routing.route_acceptance import is_outdated_at_gateway
from gitops_rollout.cluster.observe.sync_status import is_unapplied
from gitops_rollout.planner.state.facts import LiveTraffic
from gitops_rollout.planner.state.model import Routed
from gitops_rollout.workloads.routes.kthena.objects import rules_of, server_name, targets_of, weight_of


def read_live_traffic(published: Object, live: Live, routed: Routed) -> LiveTraffic | None:
    """Describe the live route; None if it is missing or unreadable."""
    if not isinstance(live, dict) or routed.route is None:
        return None
    revisions = {pool.name: pool.revision for pool in (*routed.retiring, *routed.pools)}
    header_name = routed.route.header.name
    split = _read_split(live, revisions, header_name)
    is_applied = not is_unapplied(published, live) and split == _read_split(published, revisions, header_name)
    weights, header = split
    return LiveTraffic(
        weights, header, is_applied and not is_outdated_at_gateway(live), last_spec_write(live)
    )


def combine_live_traffic(routes: Sequence[tuple[Object, Live]], routed: Routed) -> LiveTraffic | None:
    """Describe the live routes by one that lags behind, if any does, with the latest write of all."""
    known = [traffic for pair in routes if (traffic := read_live_traffic(*pair, routed))]
    slowest = min(known, key=lambda traffic: traffic.is_current, default=None)
    if slowest is None or (slowest.is_current and len(known) < len(routes)):
        return None
    return replace(slowest, changed_at=max(traffic.changed_at for traffic in known))


def last_spec_write(live: Object) -> str:
    """Return when an object's spec was last written according to its `managedFields`; empty if unknown."""
    managers = sequence(at(live, "metadata", "managedFields"))
    times = (text(at(entry, "time")) for entry in managers if "f:spec" in mapping(at(entry, "fieldsV1")))
    return max(times, default="")


def _read_split(route: Object, revisions: Mapping[str, str], header_name: str) -> tuple[dict[str, int], str]:
    """Return the percentage of each revision, and the revision that gets requests with the canary header."""
    percentages: dict[str, int] = {}
    header_revision = ""
    for rule in rules_of(route):
        weights = {
            revisions[name]: weight for name, weight in _backends(rule) if name in revisions and weight
        }
        if weights and header_name in _matched_headers(rule):
            header_revision = next(iter(weights))
        elif weights:
            total = sum(weights.values())
            percentages = {revision: round(100 * weight / total) for revision, weight in weights.items()}
    return percentages, header_revision


def _backends(rule: Object) -> Iterator[tuple[str, int]]:
    """Yield the name and weight of each backend of an HTTPRoute's or a ModelRoute's rule."""
    for target in targets_of(rule):
        yield server_name(target), weight_of(target)
    for backend in sequence(rule.get("backendRefs")):
        weight = at(backend, "weight")
        yield text(at(backend, "name")), weight if isinstance(weight, int) else 1


def _matched_headers(rule: Object) -> set[str]:
    # Only the first match counts: on a shared route, a default rule repeats some with the canary header.
    headers = sequence(at(next(iter(sequence(rule.get("matches"))), None), "headers"))
    return {text(at(header, "name")) for header in headers} | set(mapping(at(rule, "modelMatch", "headers")))

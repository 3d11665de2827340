"""Render a workload's ModelRoute, and the ModelServer of each revision.

The route is a copy of the user's. Each target that names the user's ModelServer is divided between those of
stable and the candidate, and everything else stays. A revision without traffic is left out, because the
router fails a request if it chooses a ModelServer without Ready pods.

If a rule has 70 for the workload and 30 for another target, a weight of 25 gives 21 : 7 : 12. Ratios are
rounded to weights of at most 100, and never to 0.
"""

from collections.abc import Iterator, Sequence
from math import gcd

from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.api.policy.gateway import MODEL_ROUTE, Gateway, Header
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.routes.kthena.objects import (
    API_VERSION,
    MAX_WEIGHT,
    MODEL_SERVER,
    has_target,
    routing_of,
    server_name,
    targets_of,
    weight_of,
)
from gitops_rollout.workloads.routes.metadata import with_copied
from gitops_rollout.workloads.routes.pools import Pool, TrafficSplit, owner_labels, pool_metadata


def render_model_route(key: WorkloadKey, gateway: Gateway, split: TrafficSplit) -> Object:
    routing = routing_of(gateway)
    spec: Object = {**routing.route_fields, "rules": [*_rules(gateway, routing.server_name, split)]}
    if gateway.parents:
        spec["parentRefs"] = [*gateway.parents]
    metadata: Object = {"name": gateway.name, "namespace": key.namespace, "labels": owner_labels(key)}
    metadata = with_copied(metadata, gateway.metadata)
    return {"apiVersion": API_VERSION, "kind": MODEL_ROUTE, "metadata": metadata, "spec": spec}


def _rules(gateway: Gateway, template: str, split: TrafficSplit) -> Iterator[Json]:
    for rule in gateway.rules:
        if not has_target(rule, template):
            yield rule
            continue
        # The first matching rule wins, so the canary rule stays behind the user's earlier rules.
        has_share = any(weight_of(target) for target in targets_of(rule) if server_name(target) == template)
        if split.candidate is not None and split.header and has_share:
            yield _canary_rule(rule, gateway.header, split.candidate)
        yield {**rule, "targetModels": _divide_targets(targets_of(rule), template, split)}


def _canary_rule(rule: Object, header: Header, candidate: Pool) -> Object:
    match = mapping(rule.get("modelMatch"))
    headers: Object = {**mapping(match.get("headers")), header.name: {"exact": header.value}}
    return {
        **rule,
        "name": f"{text(rule.get('name'))}-canary".removeprefix("-"),
        "modelMatch": {**match, "headers": headers},
        "targetModels": [{"modelServerName": candidate.name, "weight": MAX_WEIGHT}],
    }


def _divide_targets(targets: Sequence[Object], template: str, split: TrafficSplit) -> list[Json]:
    """Divide the workload's share of a rule between its revisions. The other targets keep their shares."""
    divided: list[tuple[Object, int]] = []  # each target with a hundred times its weight
    for target in targets:
        if server_name(target) == template:
            divided += [
                ({**target, "modelServerName": pool.name}, weight_of(target) * percent)
                for pool, percent in split.weighted_pools
            ]
        else:
            divided.append((target, weight_of(target) * 100))
    weights = _fit_weights([weight for _, weight in divided])
    return [{**target, "weight": weight} for (target, _), weight in zip(divided, weights, strict=True)]


def _fit_weights(hundredths: Sequence[int]) -> list[int]:
    """Scale weights to whole numbers up to `MAX_WEIGHT`: exactly if possible, and never down to 0."""
    for divisor in (100, gcd(*hundredths)):
        if max(hundredths) <= MAX_WEIGHT * divisor and not any(weight % divisor for weight in hundredths):
            return [weight // divisor for weight in hundredths]
    return [weight and max(1, round(weight * MAX_WEIGHT / max(hundredths))) for weight in hundredths]


def render_model_server(
    key: WorkloadKey, pool: Pool, template: Object, gateway: Gateway | None = None
) -> Object:
    selector: Object = {**mapping(template.get("workloadSelector")), "matchLabels": dict(pool.selector)}
    spec: Object = {**template, "workloadSelector": selector}
    metadata = pool_metadata(key, pool, gateway)
    return {"apiVersion": API_VERSION, "kind": MODEL_SERVER, "metadata": metadata, "spec": spec}

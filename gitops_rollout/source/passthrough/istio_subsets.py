"""Read the subsets of Istio's DestinationRules. One that a route uses is a selector behind a Service."""

from collections.abc import Iterator
from typing import NamedTuple

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import Reference, host_ref
from gitops_rollout.workloads.routes.neighbours import backend_selector

DESTINATION_RULE = "DestinationRule"


class Subset(NamedTuple):
    name: str
    labels: Object
    service_labels: Object


def list_used_subsets(index: ReferenceIndex, rule: ObjectKey, namespace: str) -> Iterator[Subset]:
    """Yield a rule's subsets that get requests, if its host is a Service in `namespace`."""
    spec = at(index.objects.get(rule), "spec")
    host = host_ref(text(at(spec, "host")), rule.namespace)
    service = backend_selector(index.objects.get(ObjectKey(namespace, "", "Service", host.name), {}))
    if host.namespace != namespace or not service:
        return
    routes = [reference for reference in index.to(host) if reference.origin.kind == "VirtualService"]
    used = [at(route.entry, "destination", "subset") for route in routes if _has_weight(index, route)]
    for subset in sequence(at(spec, "subsets")):
        if at(subset, "name") in used:
            yield Subset(text(at(subset, "name")), mapping(at(subset, "labels")), service)


def _has_weight(index: ReferenceIndex, route: Reference) -> bool:
    """Istio ignores the weight of a single destination."""
    _, protocol, number, *_ = route.path
    rules = sequence(at(index.objects[route.origin], "spec", str(protocol)))
    is_alone = isinstance(number, int) and len(sequence(at(rules[number], "route"))) == 1
    return is_alone or bool(at(route.entry, "weight"))

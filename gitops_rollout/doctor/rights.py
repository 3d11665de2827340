"""The rights that a pipeline takes, for just the kinds and namespaces that it publishes."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cache
from itertools import groupby

from gitops_rollout.api.access import Right
from gitops_rollout.api.policy_document import GROUP
from gitops_rollout.api.settings import Pipeline, Settings
from gitops_rollout.api.values import at, text
from gitops_rollout.doctor.fleet import Fleet
from gitops_rollout.kinds.protocol import ROUTER
from gitops_rollout.kinds.registry import kind_named, kind_of
from gitops_rollout.observe.accepted import Parent
from gitops_rollout.reconcile.observed import FOR_REQUESTS
from gitops_rollout.rollout.state.facts import Answer, Finding
from gitops_rollout.traffic.explicit import GATEWAY_GROUP

Plural = Callable[[str, str], str]
"""Names the resource of an API version and kind; empty: it is not served."""


def needed(
    settings: Settings, pipeline: Pipeline, fleet: Fleet, plural: Plural
) -> Iterator[tuple[str, set[Right]]]:
    """Give the rights by what they are for, as the roles that we ship are called."""
    place, shared = pipeline.cluster, settings.replicas
    if place is None:
        return
    yield "observe", {*_observing(fleet, plural)}
    if pipeline.apply:
        yield "apply", {*_applying(fleet, plural, place.namespace)}
    if place.status:
        yield "status", {*_showing(fleet)}
    if shared is not None and (shared.context, shared.kubeconfig) == (place.context, place.kubeconfig):
        yield (
            "replicas",
            {*_each("list create patch delete", "coordination.k8s.io", "leases", shared.namespace)},
        )


def granted(rights: Iterable[Right], may: Callable[[Right], bool]) -> Finding:
    """Name the rights that are missing. What holds in the whole cluster is not asked for each namespace."""
    asked = cache(may)
    missing = sorted(one for one in rights if not asked(replace(one, namespace="")) and not asked(one))
    if not missing:
        return Finding(Answer.YES)
    lines = (
        f"{', '.join(one.verb for one in some)} {resource} in {namespace or 'the whole cluster'}"
        for (resource, namespace), some in groupby(missing, lambda one: (one.resource, one.namespace))
    )
    return Finding(Answer.NO, f"our account may not {'; '.join(lines)}. The roles are in deploy/components")


def _observing(fleet: Fleet, plural: Plural) -> Iterator[Right]:
    yield from _each("get", "apiextensions.k8s.io", "customresourcedefinitions", "")
    related = (("v1", "Pod"), ("apps/v1", "ControllerRevision"), *FOR_REQUESTS)
    for version, kind, namespace in (one for one in fleet.kinds() if kind_named(one[1])):
        for one in ((version, kind), *related):
            yield from _each("get list", one[0].rpartition("/")[0], plural(*one), namespace)
    for value in fleet.objects:
        if (known := kind_of(value)) is not None and ROUTER in known.roles(value).values():
            yield from _each("get", "", "pods/proxy", text(at(value, "metadata", "namespace")))
    for key, _, gateway in fleet.routed():
        yield from _each("list", GATEWAY_GROUP, "httproutes", "")
        yield from _each("get", GATEWAY_GROUP, "gatewayclasses", "")
        for parent in gateway.parents:
            yield from _each("get", GATEWAY_GROUP, "gateways", Parent.read(parent, key.namespace).namespace)


def _applying(fleet: Fleet, plural: Plural, ours: str) -> Iterator[Right]:
    yield from _each("list create update delete", "", "configmaps", ours)
    for version, kind, namespace in fleet.kinds():
        group = version.rpartition("/")[0]
        yield from _each("get list create patch delete", group, plural(version, kind), namespace)


def _showing(fleet: Fleet) -> Iterator[Right]:
    yield from _each("list", GROUP, "revisionrollouts", "")
    for namespace in {one.key.namespace for one in fleet.report.workloads}:
        yield from _each("create delete", GROUP, "revisionrollouts", namespace)
        yield from _each("update", GROUP, "revisionrollouts/status", namespace)
        yield from _each("create", "", "events", namespace)


def _each(verbs: str, group: str, resource: str, namespace: str) -> list[Right]:
    return [Right(group, resource, namespace, verb) for verb in verbs.split() if resource]

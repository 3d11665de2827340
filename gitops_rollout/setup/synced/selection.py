"""Choose the objects of a shared build that go with its model servers."""

import re
from collections.abc import Mapping, Set
from dataclasses import dataclass

from gitops_rollout.api.policy.parsing import GROUP
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.dependencies import Dependencies
from gitops_rollout.source.passthrough.references import read_references
from gitops_rollout.source.passthrough.sync_review import APPLICATION_KINDS
from gitops_rollout.source.passthrough.workload_needs import summarize_needs
from gitops_rollout.source.survey.builds import Built
from gitops_rollout.workloads.registry import known_kinds
from gitops_rollout.workloads.revisions.record import NO_INJECTION

_OTHER_APPLICATIONS = APPLICATION_KINDS | {
    "Application",
    "ApplicationSet",
    "InferenceService",
    "Kustomization",
    "Rollout",
}
_STAYING_KINDS = re.compile(r"Gateway|Namespace|Secret|\w*(Class|Issuer|SecretStore)|(Helm|Git)Repository")
"""Other builds may use these too, and a pipeline publishes no plain Secret."""


@dataclass(frozen=True, slots=True)
class Selection:
    needed: Set[ObjectKey]
    """The servers, and the objects that only they use."""
    applications: Set[ObjectKey]
    """The other applications."""


def select_objects(objects: Mapping[ObjectKey, Built], servers: Set[ObjectKey]) -> Selection:
    others = {key: built.value for key, built in objects.items() if key not in servers}
    graph = Dependencies(others, leaving=others)

    def list_used(key: ObjectKey) -> set[ObjectKey]:
        names = {reference.target for reference in read_references(key, objects[key].value)}
        names |= graph.links[key].uses if key in others else set()
        return {provider for name in names for provider in graph.providers[name]}

    needed = {key for key in others if key.group == GROUP}
    request_path: set[ObjectKey] = set()
    for key in servers:
        needed |= list_used(key)
        if (key.group, key.kind) in known_kinds():
            workload = WorkloadKey(key.namespace, key.kind, key.name)
            needs = summarize_needs(workload, {"": (objects[key].value, NO_INJECTION)}, None)
            needed.update(graph.needed_by(workload, needs, departing=True))
            request_path.update(graph.request_path(workload, needs))
    applications = {
        key
        for key in others.keys() - needed
        if key.kind in _OTHER_APPLICATIONS or (key.group, key.kind) in known_kinds()
    }

    for key in sorted(needed):
        links = graph.links[key]
        backends = {provider for backend in links.backends for provider in graph.providers[backend]}
        if _STAYING_KINDS.fullmatch(key.kind) or links.target_selector == {} or backends - needed:
            needed.discard(key)
    # An object that another application uses stays with it, except for the way to a server.
    staying = others.keys() - needed
    while staying := {used for key in staying for used in list_used(key)} & (needed - request_path):
        needed -= staying
    return Selection(needed | set(servers), applications)

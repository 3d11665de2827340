"""Predict which roles of a ModelServing a ModelServer selects.

The user's ModelServer is the template for those of all revisions. `as_template` removes the name of the
ModelServing from it, because under the Parallel strategy each revision has a different one.
"""

import re
from collections.abc import Mapping

from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.modelserving.observation.pod_labels import LABEL_DOMAIN, REVISION_LABELS
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import REVISION_LABEL, ROLE_LABEL
from gitops_rollout.workloads.routes.kthena.objects import (
    NamespacedName,
    RouterObjects,
    match_labels,
    pd_group,
)
from gitops_rollout.workloads.values import without

NAME_LABEL, ROLE_NAME_LABEL = f"{LABEL_DOMAIN}/name", f"{LABEL_DOMAIN}/role"
ENTRY_LABEL, ROLE_HASH_LABEL = f"{LABEL_DOMAIN}/entry", f"{LABEL_DOMAIN}/role-template-hash"
PER_POD_LABELS = frozenset(
    {f"{LABEL_DOMAIN}/group-name", f"{LABEL_DOMAIN}/role-id", *REVISION_LABELS, REVISION_LABEL, ROLE_LABEL}
)
"""The labels whose values differ between the pods of one role."""
PD_FIELDS = ("prefillLabels", "decodeLabels")


def role_endpoints(kind: Kind, spec_text: Object, object_name: str) -> dict[str, Endpoint]:
    """Describe the entry pods of every role."""
    endpoints = {role: kind.endpoint(spec_text, object_name, role) for role in kind.components(spec_text)}
    return {role: endpoint for role, endpoint in endpoints.items() if endpoint is not None}


def matching_roles(labels: Mapping[str, Json], endpoints: Mapping[str, Endpoint]) -> list[str]:
    """Return the roles of which some entry pods may carry all of these labels."""
    fixed = {label: value for label, value in labels.items() if label not in PER_POD_LABELS}
    return [
        role
        for role, endpoint in endpoints.items()
        if fixed.items() <= {**endpoint.template_labels, **endpoint.labels}.items()
    ]


def serving_roles(server: Object, endpoints: Mapping[str, Endpoint]) -> list[str]:
    """Return the roles that get requests from a ModelServer. With a `pdGroup`, decode comes first."""
    labels, pairing = match_labels(server), pd_group(server)
    selected = {role: endpoints[role] for role in matching_roles(labels, endpoints)}
    if not pairing:
        return list(selected)
    sides = (matching_roles(mapping(pairing.get(side)), selected) for side in reversed(PD_FIELDS))
    return list(dict.fromkeys(role for roles in sides for role in roles))


def needs_prefill_partner(server: Object) -> bool:
    """Return whether a ModelServer's decode pods answer only requests that a router has paired."""
    return bool(pd_group(server)) and text(server.get("inferenceEngine")).lower() != "vllm"


def why_unservable(server: Object, endpoints: Mapping[str, Endpoint]) -> str:
    """Explain why a ModelServer could not serve requests from these pods alone; empty if it can."""
    pairing = pd_group(server)
    selected = {role: endpoints[role] for role in matching_roles(match_labels(server), endpoints)}
    if not selected:
        return "its matchLabels select no entry pod"
    for side in PD_FIELDS if pairing else ():
        labels = mapping(pairing.get(side))
        if not labels or not matching_roles(labels, selected):
            return (
                f"its pdGroup.{side} select no role of this ModelServing. Prefill and decode must be roles "
                "of one ModelServing, or a request would pass through two revisions"
            )
    key = text(pairing.get("groupKey"))
    for role in serving_roles(server, endpoints) if pairing else ():
        if key not in {*PER_POD_LABELS, *selected[role].labels, *selected[role].template_labels}:
            return (
                f"the pods of {role} lack the label {key!r} of its pdGroup.groupKey; write "
                f"{LABEL_DOMAIN}/group-name"
            )
    return ""


def is_object_of(workload: str, object_name: str) -> bool:
    """Return whether a ModelServing of this name is the workload's own, or that of one of its revisions."""
    return re.fullmatch(rf"(r[0-9a-f]{{10}}-)?{re.escape(workload)}", object_name) is not None


def as_template(server: Object, workload: str) -> Object:
    """Return a ModelServer's spec without the labels that name this workload, or an object of a revision."""

    def drop_own_name(labels: Json) -> Object:
        found = mapping(labels)
        return without(found, (NAME_LABEL,)) if is_object_of(workload, text(found.get(NAME_LABEL))) else found

    selector = {**mapping(server.get("workloadSelector")), "matchLabels": drop_own_name(match_labels(server))}
    if pairing := pd_group(server):
        selector["pdGroup"] = {**pairing, **{side: drop_own_name(pairing.get(side)) for side in PD_FIELDS}}
    return {**server, "workloadSelector": selector}


def selects_workload(server: Object, workload: str, endpoints: Mapping[str, Endpoint]) -> bool:
    """Return whether a ModelServer's spec selects entry pods of any object of a workload."""
    # A label such as a revision hash may belong to any workload, so it identifies none by itself.
    identifies = bool(match_labels(server).keys() - PER_POD_LABELS)
    return identifies and bool(matching_roles(match_labels(as_template(server, workload)), endpoints))


def servers_of(
    objects: RouterObjects, key: WorkloadKey, endpoints: Mapping[str, Endpoint]
) -> list[NamespacedName]:
    """Return the ModelServers that select entry pods of a workload."""
    return [
        name
        for name, server in objects.servers.items()
        if name[0] == key.namespace and selects_workload(mapping(server.get("spec")), key.name, endpoints)
    ]

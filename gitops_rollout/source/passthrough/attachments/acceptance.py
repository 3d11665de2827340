"""Read from a policy's status whether its gateway applies it to a generated route or pool.

Gateways write conditions in three places: for each Gateway in `status.ancestors` (Envoy Gateway, kgateway,
agentgateway), for each route there (NGINX), or in `status.conditions` (Kuadrant, Istio). Only the second
tells the targets of one policy apart. Many kinds have no conditions at all.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, ROUTE_GROUPS
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.attachments.gaps import has_same_effect, is_attachment, is_single_pool
from gitops_rollout.source.passthrough.attachments.successors import Successor
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import Ref, Reference

_CONDITIONS = ("Accepted", "Attached", "Enforced", "WaypointAccepted")
_UNDECIDED_REASONS = ("Pending", "TargetNotFound")
"""A policy also has targets that do not exist yet, or no longer, so the second may be about another one."""
_MAX_ANCESTORS = 16


@dataclass(frozen=True, slots=True)
class _Condition:
    """One condition of one policy."""

    policy: ObjectKey
    ancestor: Json
    value: Object
    is_current: bool

    @property
    def is_true(self) -> bool:
        return self.value.get("status") == "True"

    @property
    def refusal(self) -> str:
        """The gateway's words if it refuses the policy as it is now, or else ""."""
        reason = text(self.value.get("reason"))
        if not self.is_current or self.value.get("status") != "False" or reason in _UNDECIDED_REASONS:
            return ""
        message = " ".join(text(self.value.get("message")).split())[:200].rstrip(".")
        return ": ".join(filter(None, (reason or "no reason given", message)))


@dataclass(frozen=True, slots=True)
class Unaccepted:
    """A policy that targets a successor, but is not known to be in force there."""

    reference: Reference
    """Its reference to the replaced object."""
    successor: Successor
    refusal: str = ""
    """Empty if the gateway has not answered."""


def find_unaccepted(live: ReferenceIndex, successors: Iterable[Successor]) -> Iterator[Unaccepted]:
    """Yield the policies that may be in force on a replaced object, but not on its successor."""
    for successor, reference, policies, routes in _pair_policies(live, successors):
        before = _read_conditions(live, reference.origin, successor.old, routes)
        after = [_read_conditions(live, policy, successor.new, routes) for policy in policies]
        created = min(text(at(route, "metadata", "creationTimestamp")) for route in routes)
        for subject, old in before.items():
            answers = [conditions[subject] for conditions in after if subject in conditions]
            # A condition that both targets share may have been true until the generated route appeared.
            has_turned = old in answers and text(old.value.get("lastTransitionTime")) >= created
            if not old.is_true and not has_turned:
                continue
            refusal = next((answer.refusal for answer in answers if answer.refusal), "")
            if refusal or not any(answer.is_true and answer.is_current for answer in answers):
                yield Unaccepted(reference, successor, refusal)
        ancestors = sequence(at(live.objects[reference.origin], "status", "ancestors"))
        if not before and not any(after) and len(ancestors) >= _MAX_ANCESTORS:
            yield Unaccepted(reference, successor)


def find_unrouted(live: ReferenceIndex, successors: Iterable[Successor]) -> Iterator[Unaccepted]:
    """Yield the policies with a status, on whose successor the gateway cannot have reported yet."""
    for successor in successors:
        if not successor.is_picker and not _find_routes(live, successor):
            for reference in filter(is_attachment, live.to(successor.old, successor.old_labels)):
                if live.objects[reference.origin].get("status") and not is_single_pool(reference):
                    yield Unaccepted(reference, successor)


def find_refused(live: ReferenceIndex, successors: Iterable[Successor]) -> Iterator[Unaccepted]:
    """Yield the policies that a gateway refuses on a successor. The replaced object may be gone."""
    for successor, reference, policies, routes in _pair_policies(live, successors):
        for policy in policies:
            for (_, name), condition in _read_conditions(live, policy, successor.new, routes).items():
                # The other conditions are also false for a policy that another one overrides on purpose.
                if name == "Accepted" and condition.refusal:
                    yield Unaccepted(reference, successor, condition.refusal)


def _pair_policies(
    live: ReferenceIndex, successors: Iterable[Successor]
) -> Iterator[tuple[Successor, Reference, list[ObjectKey], list[Object]]]:
    """Yield each attachment with the policies that stand for it on the successor, and the successor's routes.

    A gateway reports nothing about an object until a route leads to it.
    """
    for successor in successors:
        reaching = live.to(successor.new, successor.new_labels)
        routes = _find_routes(live, successor)
        for reference in filter(is_attachment, live.to(successor.old, successor.old_labels)):
            policies = [
                other.origin for other in reaching if has_same_effect(live, reference.origin, other.origin)
            ]
            if routes and policies:
                yield successor, reference, policies, routes


def _find_routes(live: ReferenceIndex, successor: Successor) -> list[Object]:
    new = successor.new
    keys = [reference.origin for reference in live.to(new) if reference.origin.kind == HTTP_ROUTE]
    if new.kind == HTTP_ROUTE:
        keys = [ObjectKey(new.namespace, ROUTE_GROUPS[HTTP_ROUTE], HTTP_ROUTE, new.name)]
    return [live.objects[key] for key in keys if key in live.objects]


def _read_conditions(
    live: ReferenceIndex, key: ObjectKey, target: Ref, routes: Sequence[Object]
) -> dict[tuple[str, str], _Condition]:
    """Return the conditions that concern a target, by Gateway listener and type. "" stands for no Gateway."""
    policy = live.objects[key]
    status = mapping(policy.get("status"))
    generation = str(at(policy, "metadata", "generation"))
    conditions = {}
    for entry in (status, *sequence(status.get("ancestors"))):
        ancestor = at(entry, "ancestorRef")
        if ancestor is None or (at(ancestor, "kind"), at(ancestor, "name")) == (target.kind, target.name):
            gateway = ""
        elif any(_is_parent(ancestor, route) for route in routes):
            gateway = "/".join(text(at(ancestor, field)) for field in ("namespace", "name", "sectionName"))
        else:
            continue
        for value in map(mapping, sequence(at(entry, "conditions"))):
            # Istio writes a string, and Kuadrant one number for all conditions.
            observed = value.get("observedGeneration") or status.get("observedGeneration") or generation
            if (name := text(value.get("type"))) in _CONDITIONS:
                conditions[gateway, name] = _Condition(key, ancestor, value, str(observed) == generation)
    return conditions


def _is_parent(ancestor: Json, route: Object) -> bool:
    for parent in sequence(at(route, "spec", "parentRefs")):
        namespace = at(parent, "namespace") or at(route, "metadata", "namespace")
        if (
            (at(ancestor, "kind") or "Gateway") == (at(parent, "kind") or "Gateway")
            and at(ancestor, "name") == at(parent, "name")
            and at(ancestor, "namespace") in (None, namespace)
        ):
            return True
    return False

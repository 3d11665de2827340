"""Find the references that reach a replaced object, but not its successor."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.attachments.successors import Successor
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import OBJECTIVE, Reference, Relation
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.values import without

COPY_OF = f"{LABEL_DOMAIN}/copy-of-policy"
"""The annotation in which a generated copy names the user's policy."""
TARGET_FIELDS = ("targetRef", "targetRefs", "targetSelector", "targetSelectors", "poolRef", "targetReference")
POOL_REF = ("spec", "poolRef")


@dataclass(frozen=True, slots=True)
class Gap:
    """A reference that does not reach a successor, or one of its rules or ports."""

    reference: Reference
    successor: Successor
    old_section: str
    new_section: str
    obstacle: str
    """Why the service cannot close it, with the remedy; empty if it can."""


def find_gaps(index: ReferenceIndex, successors: Iterable[Successor]) -> Iterator[Gap]:
    for successor in successors:
        reaching = index.to(successor.new, successor.new_labels)
        for reference in index.to(successor.old, successor.old_labels):
            if _is_irrelevant(reference, successor):
                continue
            equivalent = [
                other for other in reaching if has_same_effect(index, reference.origin, other.origin)
            ]
            obstacle = _find_obstacle(reference, index.objects[reference.origin], successor)
            for old in reference.sections or ("",):
                for new in successor.sections.get(old, ()) if old else ("",):
                    if not any(not other.sections or new in other.sections for other in equivalent):
                        yield Gap(reference, successor, old, new, obstacle)


def is_attachment(reference: Reference) -> bool:
    """Return whether a reference attaches its object to the target, in a way that the service knows."""
    return reference.relation is Relation.TARGET or reference.path[-1] == "poolRef"


def is_single_pool(reference: Reference) -> bool:
    """Return whether this is an objective's only pool, which is replaced instead of being added to."""
    return reference.origin.kind == OBJECTIVE and reference.path == POOL_REF


def original_name(policy: Object) -> str:
    """Return the name of a policy, or of the policy that it is a generated copy of."""
    return text(at(policy, "metadata", "annotations", COPY_OF) or at(policy, "metadata", "name"))


def has_same_effect(index: ReferenceIndex, key: ObjectKey, other: ObjectKey) -> bool:
    """Return whether two policies differ only in their targets."""
    if (key.namespace, key.group, key.kind) != (other.namespace, other.group, other.kind):
        return False
    if key.kind == OBJECTIVE:  # requests choose it by name
        return key == other
    first = index.objects[key]
    second = index.objects[other]
    return original_name(first) == original_name(second) or _settings(first) == _settings(second)


def _settings(policy: Object) -> Json:
    targets = ("host",) if policy.get("kind") == "DestinationRule" else TARGET_FIELDS
    return without(mapping(policy.get("spec")), targets)


def _is_irrelevant(reference: Reference, successor: Successor) -> bool:
    kind = reference.origin.kind
    if successor.is_picker and kind == "DestinationRule":
        return True  # it is a part of the picker's template
    if is_attachment(reference) or successor.old.kind == HTTP_ROUTE:
        return False
    # The user's backend stays, so the objects that only call or watch it lose nothing.
    return reference.relation is not Relation.OTHER or not kind.endswith("Policy")


def _find_obstacle(reference: Reference, policy: Object, successor: Successor) -> str:
    old = successor.old
    new = successor.new
    remedy = f"Let it refer to {new.kind} {new.name} too"
    if new.kind != HTTP_ROUTE:
        remedy = "Attach it to the route or the Gateway"
    cases = (
        (old.kind != new.kind, f"Write `gateway.backend: {old.kind}` in the RevisionRollout"),
        (not is_attachment(reference), f"The service does not know what that field means. {remedy}"),
        (is_encrypted(policy), f"It is encrypted, so the service cannot edit it. {remedy}"),
        (
            reference.selector is not None and not reference.selects(new, successor.new_labels),
            "It selects by a label that the generated object lacks. Select by another, or by name",
        ),
    )
    return next((obstacle for applies, obstacle in cases if applies), "")

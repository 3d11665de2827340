"""Report the policies that would not apply to a workload's generated objects.

The pass, `doctor`, `validate` and `init` all call `check_attachments`, with or without a cluster's objects.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.policy.gateway import HTTP_ROUTE, Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.attachments.gaps import (
    Gap,
    find_gaps,
    has_same_effect,
    is_attachment,
    is_single_pool,
    original_name,
)
from gitops_rollout.source.passthrough.attachments.successors import Successor, SuccessorFinder
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import Reference

POLICY_NOT_ATTACHED = "POLICY_NOT_ATTACHED"
_SYNC = "A pass publishes the fix, which then has to sync"


@dataclass(frozen=True, slots=True)
class LivePolicies:
    """The objects of a cluster that can attach to a route or a backend."""

    index: ReferenceIndex
    listed: Collection[tuple[str, str]] = ()
    """The API groups and kinds that were listed."""
    unreadable: tuple[str, ...] = ()
    """The resources that could not be."""
    resources: tuple[str, ...] = ()
    """The resources of all policy kinds that the CRDs define, such as `authpolicies.kuadrant.io`."""


@dataclass(frozen=True, slots=True)
class Unattached:
    """A policy that does not apply to a successor."""

    reference: Reference
    successor: Successor
    remedy: str
    awaits_sync: bool = False
    refusal: str = ""
    """The gateway's reason, if the policy does target the successor."""

    @property
    def cause(self) -> str:
        old = self.successor.old
        new = self.successor.new
        missed = "its rule for the canary header" if old == new else f"{new.kind} {new.name}"
        policy = name_policy(self.reference.origin)
        if self.refusal:
            return f"the gateway refuses {policy} on {missed} ({self.refusal})"
        return f"{policy} refers to {old.kind} {old.name} in {self.reference.place}, but not to {missed}"

    def problem(self, source: Source, effect: str) -> Problem:
        origin = self.reference.origin
        file = source.passthrough.file(origin) if origin in source.passthrough else ""
        return Problem(file=file, code=POLICY_NOT_ATTACHED, message=f"{self.cause}. {effect}. {self.remedy}")


@dataclass(frozen=True, slots=True)
class Attachments:
    """The result of a check."""

    unattached: Mapping[ObjectKey, Unattached] = field(default_factory=dict)
    unconfirmed: tuple[ObjectKey, ...] = ()
    """The source's policies that the output extends, but whose live version is unknown."""


def check_attachments(
    successors: Sequence[Successor], written: ReferenceIndex, live: LivePolicies | None
) -> Attachments:
    """Judge the source and the cluster separately, because a published policy is not an applied one."""
    unattached: dict[ObjectKey, Unattached] = {}
    extended: set[ObjectKey] = set()
    for gap in find_gaps(written, successors):
        if is_single_pool(gap.reference) and not gap.obstacle:
            continue  # it follows the traffic, so there is nothing to wait for
        if obstacle := gap.obstacle or _find_other_backend(written, gap, successors) or _find_overlap(gap):
            unattached.setdefault(gap.reference.origin, Unattached(gap.reference, gap.successor, obstacle))
        else:
            extended.add(gap.reference.origin)
    if live is None:
        return Attachments(unattached, tuple(sorted(extended)))
    for found in _find_unapplied(successors, written, live):
        unattached.setdefault(found.reference.origin, found)
    for gap in find_gaps(live.index, successors):
        key = replace(gap.reference.origin, name=original_name(live.index.objects[gap.reference.origin]))
        is_written = key in written.objects
        if is_written and is_single_pool(gap.reference):
            continue
        remedy = _SYNC if is_written else gap.obstacle or _suggest_commit(gap)
        unattached.setdefault(key, Unattached(gap.reference, gap.successor, remedy, awaits_sync=is_written))
    unlisted = (key for key in extended if (key.group, key.kind) not in live.listed)
    return Attachments(unattached, tuple(sorted(unlisted)))


def forecast_attachments(
    source: Source,
    key: WorkloadKey,
    gateway: Gateway | None,
    written: ReferenceIndex,
    live: LivePolicies | None = None,
) -> tuple[list[Problem], tuple[ObjectKey, ...]]:
    """Return the problems that will hold a take-over, and the policies that the output will extend."""
    successors = SuccessorFinder(key, source.passthrough.neighbours(key.namespace)).forecast(gateway)
    problems = [
        found.problem(source, "The generated route cannot take over")
        for found in check_attachments(successors, written, live).unattached.values()
        if not found.awaits_sync
    ]
    return problems, check_attachments(successors, written, None).unconfirmed


def name_policy(key: ObjectKey) -> str:
    return f"{key.kind} {key.namespace}/{key.name}" if key.namespace else f"{key.kind} {key.name}"


def _find_unapplied(
    successors: Sequence[Successor], written: ReferenceIndex, live: LivePolicies
) -> Iterator[Unattached]:
    """Yield the source's policies that do not even reach the old object in the cluster yet."""
    for successor in successors:
        applied = live.index.to(successor.old, successor.old_labels)
        for reference in filter(is_attachment, written.to(successor.old, successor.old_labels)):
            if is_single_pool(reference):
                continue
            key = reference.origin
            reached = {name for other in applied if other.origin == key for name in other.sections or ("",)}
            needed = successor.sections.keys() & reference.sections if reference.sections else {""}
            if needed - reached and "" not in reached and (key.group, key.kind) in live.listed:
                yield Unattached(reference, successor, _SYNC, awaits_sync=True)


def _find_other_backend(written: ReferenceIndex, gap: Gap, successors: Sequence[Successor]) -> str:
    """Object if one pool replaces several backends, and the policy is meant for only some of them."""
    for other in successors:
        if other.new == gap.successor.new and other.new.kind != HTTP_ROUTE:
            policies = (reference.origin for reference in written.to(other.old, other.old_labels))
            if not any(has_same_effect(written, gap.reference.origin, policy) for policy in policies):
                return (
                    f"That also replaces {other.old.kind} {other.old.name}, which does not have this policy. "
                    "Attach it to both, or to the route"
                )
    return ""


def _find_overlap(gap: Gap) -> str:
    """Object before the route is published, because NGINX would then refuse the user's own policy too."""
    reference = gap.reference
    needs_copy = reference.path[-1] == "targetRef"
    if reference.origin.group != "gateway.nginx.org" or not needs_copy or not gap.successor.shares_path:
        return ""
    return (
        "NGINX would refuse a copy, because another rule of the route has the same path. "
        "Attach it to the Gateway, or give each backend its own path"
    )


def _suggest_commit(gap: Gap) -> str:
    remedy = "It is only in the cluster: move it into the source"
    successor = gap.successor
    if successor.new.kind != HTTP_ROUTE:
        return f"{remedy}, where it follows each revision"
    rules = (
        f" with sectionName {' and '.join(successor.sections[gap.old_section])}" if gap.old_section else ""
    )
    return f"{remedy}, or add {successor.new.name}{rules} to its targets"

"""Add the generated objects to the targets of a published policy.

A list of targets is extended, so that the policy keeps its age, by which gateways resolve conflicts. A policy
that has only one target, or a full list, gets a copy for each further target. An objective's only pool is
replaced, because no request would name a copy.
"""

import hashlib
import json
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cache

from pydantic import JsonValue, TypeAdapter

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.source.passthrough.attachments.gaps import COPY_OF, POOL_REF, TARGET_FIELDS, Gap
from gitops_rollout.source.passthrough.references import OBJECTIVE, Ref
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.values import without

ADDED_TARGETS = f"{LABEL_DOMAIN}/added-targets"
"""The annotation that records the `AddedTarget`s, which must outlast the state that they came from."""
_MAX_TARGETS = 10
"""Most kinds allow 16 targets, and some only 10."""


@dataclass(frozen=True, kw_only=True)
class AddedTarget:
    """One target that the service adds to a policy."""

    workload: str
    old: Ref
    old_section: str = ""
    new: str
    new_section: str = ""
    path: tuple[str | int, ...]
    """The field that holds the target, or the list of targets."""
    entry: JsonValue
    ports: dict[str, int] = field(default_factory=dict)
    """The new number of each port that a DestinationRule may name."""


def close_gap(gap: Gap) -> AddedTarget:
    """Return the target that closes a gap without an obstacle."""
    reference = gap.reference
    successor = gap.successor
    entry = reference.entry
    ports = {}
    if isinstance(entry, str):
        entry = entry.replace(successor.old.name, successor.new.name, 1)
        ports = {old: int(new[0]) for old, new in successor.sections.items() if new[0].isdigit()}
    else:
        edits: Object = {"name": successor.new.name} if reference.selector is None else {}
        if gap.new_section:
            is_list = "sectionNames" in mapping(entry)
            edits |= {"sectionNames": [gap.new_section]} if is_list else {"sectionName": gap.new_section}
        entry = {**mapping(entry), **edits}
    return AddedTarget(
        workload=successor.workload.name,
        old=successor.old,
        old_section=gap.old_section,
        new=successor.new.name,
        new_section=gap.new_section,
        path=reference.path[:-1] if isinstance(reference.path[-1], int) else reference.path,
        entry=entry,
        ports=ports,
    )


def extend_policy(policy: Object, targets: Iterable[AddedTarget]) -> list[Object]:
    """Return the policy with these targets, followed by its copies."""
    by_record = {canonical_bytes(_to_json(target)): target for target in targets}
    ordered = [by_record[record] for record in sorted(by_record)]
    extended = policy
    copies: dict[str, Object] = {}
    recorded = []
    has_limit = policy.get("kind") != OBJECTIVE  # no request would name a copy of one
    for target in ordered:
        written = _value_at(policy, target.path)
        if not written or target.entry in (written, *sequence(written)):
            continue
        recorded.append(_to_json(target))
        entries = sequence(_value_at(extended, target.path))
        if target.entry in entries:
            continue
        if replaces_pool(policy, target):
            extended = with_at(extended, target.path, target.entry)
        elif entries and (len(entries) < _MAX_TARGETS or not has_limit):
            extended = with_at(extended, target.path, [*entries, target.entry])
        else:
            copy = _copy_policy(policy, target, [target.entry] if entries else target.entry)
            copies[text(at(copy, "metadata", "name"))] = copy
    if recorded:
        extended = _annotate(extended, ADDED_TARGETS, json.dumps(recorded, sort_keys=True))
    return [extended, *copies.values()]


def replaces_pool(policy: Object, target: AddedTarget) -> bool:
    """Return whether a target takes the place of the one that the author wrote."""
    return policy.get("kind") == OBJECTIVE and target.path == POOL_REF


def is_moved(published: Object) -> bool:
    """Return whether the service has replaced an objective's pool."""
    return any(replaces_pool(published, target) for target in read_added_targets(published))


def read_added_targets(published: Object) -> list[AddedTarget]:
    try:
        records = json.loads(text(at(published, "metadata", "annotations", ADDED_TARGETS)) or "[]")
        return [_adapter().validate_python(record) for record in sequence(records)]
    except ValueError, RecursionError:
        return []


def restore_policy(published: Object) -> Object:
    """Return a published policy with only the targets that its author wrote."""
    policy = published
    for target in read_added_targets(published):
        if replaces_pool(policy, target) and _value_at(policy, target.path) == target.entry:
            policy = with_at(policy, (*target.path, "name"), target.old.name)
        elif entries := sequence(_value_at(policy, target.path)):
            policy = with_at(policy, target.path, [entry for entry in entries if entry != target.entry])
        annotations = without(mapping(at(policy, "metadata", "annotations")), (ADDED_TARGETS,))
        policy = with_at(policy, ("metadata", "annotations"), annotations)
    return policy


def _copy_policy(policy: Object, target: AddedTarget, value: Json) -> Object:
    name = text(at(policy, "metadata", "name"))
    digest = hashlib.sha256(canonical_bytes([name, [*target.path], target.entry])).hexdigest()[:8]
    copy = with_at(policy, target.path, value)
    copy = with_at(copy, ("metadata", "name"), f"{name[:46].rstrip('.-')}-rollout-{digest}")
    if target.path[:-1] == ("spec",):
        other_targets = tuple(name for name in TARGET_FIELDS if name != target.path[-1])
        copy["spec"] = without(mapping(copy["spec"]), other_targets)
    path = ("spec", "trafficPolicy", "portLevelSettings")
    for index, settings in enumerate(sequence(at(copy, *path))):
        if number := target.ports.get(str(at(settings, "port", "number"))):
            copy = with_at(copy, (*path, index, "port", "number"), number)
    return _annotate(copy, COPY_OF, name)


def _annotate(value: Object, name: str, content: str) -> Object:
    annotations = {**mapping(at(value, "metadata", "annotations")), name: content}
    return with_at(value, ("metadata", "annotations"), annotations)


def _value_at(value: Json, path: Iterable[str | int]) -> Json:
    for step in path:
        value = at(value, step) if isinstance(step, str) else dict(enumerate(sequence(value))).get(step)
    return value


def _to_json(target: AddedTarget) -> Json:
    return mapping(_adapter().dump_python(target, mode="json", exclude_defaults=True))


@cache
def _adapter() -> TypeAdapter[AddedTarget]:
    return TypeAdapter(AddedTarget)

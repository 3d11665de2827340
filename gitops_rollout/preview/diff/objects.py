"""Compare the pass-through objects (ConfigMaps, Services and so on) in two versions of the source.

Objects are compared by meaning, so reformatting is not a change. The result is shown in terminals and pull
request comments, so the values of Secrets and other credentials are masked.
"""

import copy
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.api.semantics.alignment import align, join_item, note_option
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.semantics.paths import join_change_path
from gitops_rollout.api.text.changed_lines import common_length
from gitops_rollout.api.text.markdown import code_span
from gitops_rollout.api.text.masking import MASK, mask_pair
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.diff_text import change_line
from gitops_rollout.preview.diff.workloads import WorkloadComparison
from gitops_rollout.source.config_maps import config_map_key
from gitops_rollout.source.lint.manifests.unmanaged import is_unmanaged_workload
from gitops_rollout.source.model_servers import runs_model
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.dependencies import Dependencies
from gitops_rollout.source.passthrough.display_names import object_name
from gitops_rollout.source.passthrough.edits.finder import key_of_kept
from gitops_rollout.source.passthrough.edits.forecast import EditForecast
from gitops_rollout.source.passthrough.normalization import normalize, normalize_quantities
from gitops_rollout.source.passthrough.workload_needs import summarize_needs
from gitops_rollout.workloads.changes.diff import merged_keys
from gitops_rollout.workloads.config_map_diff import pair_changed_config_maps
from gitops_rollout.workloads.deployment.manifest import revision_form, source_text
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.rendering.prune_protection import NEVER_PRUNED_KINDS
from gitops_rollout.workloads.revisions.record import NO_INJECTION

_MAX_FIELDS = 10
"""The maximum number of changed fields that the Markdown lists for one object."""
_CONTEXT = 40
"""Characters of a long text that are shown on each side of its changed part."""


class Action(StrEnum):
    """The kind of change to an object."""

    ADDED = "ADDED"
    CHANGED = "CHANGED"
    REMOVED = "REMOVED"


@dataclass(frozen=True, slots=True)
class ObjectChange:
    """One pass-through object that differs. `note` warns of a held removal or of an effect on traffic."""

    key: ObjectKey
    action: Action
    fields: tuple[FieldChange, ...] = ()
    note: str = ""
    is_gated: bool = False
    """It is a versioned ConfigMap, whose whole change is shown with the workloads that use it."""
    may_restart: bool = False
    """It runs pods but is of an unmanaged kind, so the edit may restart all of them at once."""
    site: str = ""
    """The sync object or folder that deploys it, if no pipeline does."""
    values: tuple[Object, Object] | None = None
    """With `site`: both versions, unless they may hold the values of a Secret."""
    concerns_model: bool = False
    """A model server without a policy uses it, or gets requests through it."""

    @property
    def title(self) -> str:
        """Return a heading such as `Service/chat -n serving: REMOVED`."""
        site = f" ({self.site})" if self.site else ""
        return f"{object_name(self.key)}{site}: {self.action}" + (f" ({self.note})" if self.note else "")

    def to_json(self) -> Object:
        """Return the entry of `objects` in `diff -o json`."""
        key = self.key
        return {
            "group": key.group,
            "kind": key.kind,
            "namespace": key.namespace,
            "name": key.name,
            "change": self.action.value,
            "changes": [
                {"path": field.path, "old": field.old, "new": field.new, "note": field.note}
                for field in self.fields
            ],
            "note": self.note,
            **({"deployedBy": self.site} if self.site else {}),
        }


@dataclass(frozen=True, slots=True)
class _Note:
    message: str
    cuts_off: bool = False
    """Whether a workload stops getting the object's requests."""

    def add_to(self, change: ObjectChange) -> ObjectChange:
        return replace(change, note=self.message, may_restart=self.cuts_off, concerns_model=self.cuts_off)


def compare_objects(before: Source, after: Source) -> list[ObjectChange]:
    """List the added, changed and removed objects.

    An object that is refused, or may be in an unreadable file, counts as neither added nor removed.
    """
    if not after.publishes_passthrough:
        return []
    changes = []
    for key in sorted({*before.passthrough, *after.passthrough}):
        workload = WorkloadKey(key.namespace, key.kind, key.name)
        kind = after.kinds.get(key.kind)
        if (
            kind
            and kind.needs_opt_in
            and any(workload in side.specs or workload in side.refused for side in (before, after))
        ):
            continue  # it is compared as a workload
        if key not in after.passthrough:
            if not after.partly_unreadable and key not in after.refused_objects:
                changes.append(ObjectChange(key, Action.REMOVED))
        elif key not in before.passthrough:
            if not before.partly_unreadable and key not in before.refused_objects:
                changes.append(ObjectChange(key, Action.ADDED))
        elif before.passthrough.digest(key) != after.passthrough.digest(key):
            fields = list_changed_fields(key, before.passthrough[key].value, after.passthrough[key].value)
            changes += [ObjectChange(key, Action.CHANGED, fields)] if fields else []
    notes = _notes(before, after, changes)
    noted = (notes.get(change.key, _Note("")).add_to(change) for change in changes)
    return [_note_unmanaged(change, before, after) for change in noted]


def _note_unmanaged(change: ObjectChange, before: Source, after: Source) -> ObjectChange:
    """Mark an edit of a ModelBooster, or of another object whose pods restart without a gate."""
    if change.action is not Action.CHANGED:
        return change
    old, new = (side.passthrough[change.key].value for side in (before, after))
    is_deployment = (change.key.group, change.key.kind) == ("apps", "Deployment")
    if shapes_pods(change, old, new) or (not is_deployment and is_unmanaged_workload(new, after.kinds)):
        return replace(change, note="NOT GATED: all its pods may restart at once", may_restart=True)
    return change


def shapes_pods(change: ObjectChange, old: Object, new: Object) -> bool:
    """Return whether an edit may replace the pods of a Deployment, or of a model server of any kind."""
    key = change.key
    if (key.group, key.kind) == ("apps", "Deployment"):
        was, now = (at(side, "spec", "template", "metadata", "labels") for side in (old, new))
        return was != now or revision_form(source_text(old)) != revision_form(source_text(new))
    is_server = any(runs_model(key, side) for side in (old, new))
    return is_server and any(
        field.path.startswith("spec") and not field.path.lower().endswith("replicas")
        for field in change.fields
    )


def note_versioned(
    changes: Sequence[ObjectChange], workloads: Sequence[WorkloadComparison]
) -> list[ObjectChange]:
    """Name the workloads with which each versioned ConfigMap rolls out, in place of its changed data."""
    users: dict[ObjectKey, list[str]] = {}
    for workload in workloads:
        pairs = pair_changed_config_maps(workload.old, workload.new) if workload.old and workload.new else ()
        for name in sorted({version.name for pair in pairs for version in pair}):
            users.setdefault(config_map_key(workload.key.namespace, name), []).append(
                workload_ref(workload.key)
            )

    def note(change: ObjectChange) -> ObjectChange:
        fields = tuple(field for field in change.fields if not field.path.startswith(("data", "binaryData")))
        rolls_out = f"rolls out with {first_few(users[change.key])}"
        return replace(change, fields=fields, note=rolls_out, is_gated=not fields)

    return [note(change) if change.key in users else change for change in changes]


def _notes(before: Source, after: Source, changes: Sequence[ObjectChange]) -> dict[ObjectKey, _Note]:
    """Predict the removals that a pass will hold, and the edits that cut off a workload's traffic."""
    removed = {change.key for change in changes if change.action is Action.REMOVED}
    edited = {change.key for change in changes if change.action is Action.CHANGED}
    if not removed and not edited:
        return {}
    old = {key: other.value for key, other in before.passthrough.items()}
    new = {key: other.value for key, other in after.passthrough.items()}
    old_dependencies, new_dependencies = Dependencies(old), Dependencies({**old, **new}, removed)
    forecast = EditForecast(before, after)
    notes = {}
    for key in sorted(before.specs):
        route = before.policy(key).policy.gateway
        needs = summarize_needs(key, {"stable": (before.specs[key].text, NO_INJECTION)}, route)
        departing = key not in after.specs and key not in after.refused
        for held in new_dependencies.needed_by(key, needs, departing=departing):
            notes[held] = _Note(f"stays published while {workload_ref(key)} needs it")
        edited_on_path = edited.intersection(old_dependencies.request_path(key, needs))
        for disconnected in (
            edited_on_path.difference(new_dependencies.request_path(key, needs)) if edited_on_path else ()
        ):
            message = f"stops sending requests to {workload_ref(key)} at once, without a gate"
            notes[disconnected] = _Note(message, cuts_off=True)
        for kept in forecast.find(key, copy.replace(BUILT_IN_POLICY, gateway=route)):
            notes[key_of_kept(key.namespace, kept)] = _Note(f"in part rolls out with {workload_ref(key)}")
    return notes | {
        key: _Note("stays published: its kind holds data")
        for key in removed
        if key.kind in NEVER_PRUNED_KINDS
    }


def holds_secrets(key: ObjectKey) -> bool:
    """Return whether all values of an object are hidden: those of a Secret, or of an encrypted form of it."""
    return key.kind.endswith("Secret")


def markdown_lines(changes: Sequence[ObjectChange], limit: int | None = None) -> list[str]:
    """Render the changes as a Markdown list of at most `limit` objects. Users' values are in code spans."""
    lines = []
    for change in changes[:limit]:
        note = f" ({change.note})" if change.note else ""
        site = f" ({code_span(change.site)})" if change.site else ""
        lines.append(f"- {change.action.lower()}: {code_span(object_name(change.key), 400)}{site}{note}")
        lines += [f"  - {code_span(field_line(field), 400)}" for field in change.fields[:_MAX_FIELDS]]
        if len(change.fields) > _MAX_FIELDS:
            lines.append(f"  - and {len(change.fields) - _MAX_FIELDS} more fields")
    if limit is not None and len(changes) > limit:
        lines.append(f"- and {len(changes) - limit} more objects")
    return lines


def field_line(change: FieldChange) -> str:
    """Format a change as `path: old → new`.

    A long text, such as a file in a ConfigMap, is cut to its changed part.
    """
    old, new = change.old, change.new
    if not (isinstance(old, str) and isinstance(new, str)) or old == new:
        return change_line(change)
    head = max(0, common_length(old, new) - _CONTEXT)
    tail = max(0, common_length(old[head:][::-1], new[head:][::-1]) - _CONTEXT)
    old, new = ("…" * bool(head) + side[head : len(side) - tail] + "…" * bool(tail) for side in (old, new))
    return change_line(FieldChange(change.path, old, new, change.note))


def list_changed_fields(key: ObjectKey, old: Object, new: Object) -> tuple[FieldChange, ...]:
    normalized = normalize(old), normalize(new)
    # Masking needs the whole object: an argument is recognised by the flag before it.
    masked = mask_pair(*normalized)
    sides = [
        _MaskedValue(normalize_quantities(value), shown)
        for value, shown in zip(normalized, masked, strict=True)
    ]
    fields = tuple(_differences(sides[0], sides[1], ""))
    if holds_secrets(key):
        return tuple(map(hide_values, fields))
    return fields


def hide_values(change: FieldChange) -> FieldChange:
    return FieldChange(change.path, _hidden(change.old), _hidden(change.new))


def _hidden(value: Json) -> Json:
    return None if value is None else MASK


@dataclass(frozen=True, slots=True)
class _MaskedValue:
    """A value in the form that is compared, and in the masked form that is shown. Both have one shape."""

    compared: Json = None
    shown: Json = None

    def members(self) -> dict[str, _MaskedValue]:
        shown = mapping(self.shown)
        return {key: _MaskedValue(member, shown.get(key)) for key, member in mapping(self.compared).items()}

    def elements(self) -> list[_MaskedValue]:
        return [
            _MaskedValue(*pair) for pair in zip(sequence(self.compared), sequence(self.shown), strict=False)
        ]


def _differences(old: _MaskedValue, new: _MaskedValue, path: str) -> Iterator[FieldChange]:
    if forms_equal(old.compared, new.compared):
        return
    children = _children(old, new, path)
    if children is None:
        nested = [*_align_elements(old.elements(), new.elements(), path)]
    else:
        before, after = children
        nested = []
        for child in merged_keys(before, after):
            nested += _differences(before.get(child, _MaskedValue()), after.get(child, _MaskedValue()), child)
    yield from nested or [FieldChange(path, old.shown, new.shown)]


def _children(old: _MaskedValue, new: _MaskedValue, path: str) -> list[dict[str, _MaskedValue]] | None:
    """Key the parts of both values by path; None unless they are mappings, or lists with unique names."""
    if all(isinstance(side.compared, dict | None) for side in (old, new)):
        return [
            {join_change_path(path, key): member for key, member in side.members().items()}
            for side in (old, new)
        ]
    lists = old.elements(), new.elements()
    names = [[text(at(element.shown, "name")) for element in side] for side in lists]
    if not all(side and all(side) and len(set(side)) == len(side) for side in names):
        return None
    return [
        {f"{path}[{name}]": element for name, element in zip(keys, side, strict=True)}
        for keys, side in zip(names, lists, strict=True)
    ]


def _align_elements(old: list[_MaskedValue], new: list[_MaskedValue], path: str) -> Iterator[FieldChange]:
    if not old or not new:
        return
    before, after = ([element.shown for element in side] for side in (old, new))
    for was, now in align([element.compared for element in old], [element.compared for element in new]):
        if not now:
            yield FieldChange(f"{path}[{was.start}]", join_item(before[was.start : was.stop]), None)
        elif not was:
            yield FieldChange(f"{path}[{now.start}]", None, join_item(after[now.start : now.stop]))
        else:
            for change in _differences(old[was.start], new[now.start], f"{path}[{now.start}]"):
                yield replace(change, note=note_option(before[: was.start], after[: now.start]))

"""Describe what differs between the versioned ConfigMaps of two revisions.

To a workload kind, a changed ConfigMap is a renamed reference, which yields the pods that restart but tells a
reviewer nothing. `compare_specs` puts the changed lines in its place. They go into pull requests and commit
messages, so credentials are masked and the size is bounded.
"""

import base64
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import lru_cache

from gitops_rollout.api.config_maps import GENERATOR_SUFFIX, ConfigMapContent, ConfigMapVersion
from gitops_rollout.api.impact import FieldChange, Impact
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.changed_lines import ADDED, REMOVED, list_changed_lines
from gitops_rollout.api.text.masking import mask_pair
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.changes.client_changes import predict_client_changes
from gitops_rollout.workloads.changes.references import find_config_maps, find_readable_keys
from gitops_rollout.workloads.protocol import Kind

_MAX_KEYS = 20
_MAX_LINES_PER_KEY = 60
_MAX_LINES = 150
"""The lines shown for all ConfigMaps of one workload."""


def compare_specs(kind: Kind, old: Spec, new: Spec) -> Impact:
    """Return the kind's semantic diff, with its effect on clients and the changed lines of ConfigMaps."""
    impact = kind.impact(old, new)
    if impact.changes and (predicted := predict_client_changes(old.text, new.text)):
        warnings = (Problem(code=change.code, message=change.description) for change in predicted)
        impact = replace(impact, warnings=(*warnings, *impact.warnings))
    pairs = pair_changed_config_maps(old, new)
    added = _pair_added_config_maps(old, new, replacing={after.name for _, after in pairs})
    if not pairs and not added:
        return impact
    renames = [(_name_in_use(before), _name_in_use(after)) for before, after in pairs]
    others = (change for change in impact.changes if (change.old, change.new) not in renames)
    readable = [(_readable_part(was, old), _readable_part(now, new)) for was, now in (*pairs, *added)]
    return replace(impact, changes=(*others, *_describe(readable)))


def _readable_part(version: ConfigMapVersion, spec: Spec) -> ConfigMapVersion:
    keys = find_readable_keys(spec.text, spec.key.namespace, _name_in_use(version))
    return replace(version, content=version.content.only(keys))


def pair_changed_config_maps(old: Spec, new: Spec) -> list[tuple[ConfigMapVersion, ConfigMapVersion]]:
    """Return the old and new version of each ConfigMap whose content differs.

    A ConfigMap under a new name is paired with the one it replaces: the one with the same name but for a
    generator's hash, or else the only one that is no longer used.
    """
    before, after = ({version.name: version for version in spec.config_maps} for spec in (old, new))
    dropped, added = sorted(before.keys() - after.keys()), sorted(after.keys() - before.keys())
    by_stem = {GENERATOR_SUFFIX.sub("", name): name for name in dropped}
    only_dropped = dropped[0] if len(dropped) == len(added) == 1 else ""
    replaced = {name: by_stem.get(GENERATOR_SUFFIX.sub("", name), only_dropped) for name in added}
    pairs = ((before.get(replaced.get(name, name)), version) for name, version in sorted(after.items()))
    return [(was, now) for was, now in pairs if was is not None and was.content != now.content]


def _pair_added_config_maps(
    old: Spec, new: Spec, replacing: set[str]
) -> list[tuple[ConfigMapVersion, ConfigMapVersion]]:
    """Pair each ConfigMap that pods start to use with an empty one, so that its lines are shown as added."""
    if not new.config_maps:
        return []
    known = {
        *replacing,
        *find_config_maps(old.text, old.key.namespace),
        *(was.name for was in old.config_maps),
    }
    return [
        (replace(now, content=ConfigMapContent()), now)
        for now in new.config_maps
        if now.name not in known and all(was.content != now.content for was in old.config_maps)
    ]


def _name_in_use(version: ConfigMapVersion) -> str:
    return version.copy_name if version.uses_copy else version.name


def _describe(pairs: Sequence[tuple[ConfigMapVersion, ConfigMapVersion]]) -> Iterator[FieldChange]:
    changed = [(was, now, key) for was, now in pairs for key in _changed_keys(was.content, now.content)]
    room = _MAX_LINES
    for was, now, key in changed[:_MAX_KEYS]:
        path = f"ConfigMap[{now.name}]/{key}"
        if key in was.content.binary_data or key in now.content.binary_data:
            yield FieldChange(path, _size(was.content, key), _size(now.content, key), "binary data")
            continue
        texts = was.content.data.get(key), now.content.data.get(key)
        change = _describe_text(path, key, *texts, min(room, _MAX_LINES_PER_KEY))
        room -= len(change.lines)
        yield change
    if rest := changed[_MAX_KEYS:]:
        names = ", ".join(dict.fromkeys(now.name for _, now, _ in rest))
        yield FieldChange(f"ConfigMap[{names}]/…", "…", "…", f"{plural(len(rest), 'more key')} changed")


def _changed_keys(old: ConfigMapContent, new: ConfigMapContent) -> list[str]:
    differing = (old.data.items() ^ new.data.items()) | (old.binary_data.items() ^ new.binary_data.items())
    return sorted({key for key, _ in differing})


def _size(content: ConfigMapContent, key: str) -> str | None:
    if key in content.binary_data:
        return plural(len(base64.b64decode(content.binary_data[key])), "byte")
    return plural(len(content.data[key].encode()), "byte") if key in content.data else None


@lru_cache(maxsize=32)  # every pass asks again, and for each workload that shares the ConfigMap
def _describe_text(path: str, key: str, old: str | None, new: str | None, max_lines: int) -> FieldChange:
    """Describe one value's change. The result's `old` and `new` hold only the lines that are shown."""
    # Mask the whole texts: a credential may be known by a name on an earlier line.
    before, after = (None if side is None else str(side) for side in mask_pair(old, new, key))
    lines = list(list_changed_lines(before, after))
    if not any("\n" in side for side in (old, new) if side) and before != after:
        return FieldChange(path, _text_of(lines, REMOVED, before), _text_of(lines, ADDED, after))
    shown = lines[:max_lines]
    removed, added = (sum(line.startswith(prefix) for line in lines) for prefix in (REMOVED, ADDED))
    hidden = sum(line.startswith((REMOVED, ADDED)) for line in lines[max_lines:])
    note = f"{plural(removed, 'line')} removed, {added} added" if lines else "only credentials differ"
    note += f"; {hidden} not shown" if hidden else ""
    if not shown:
        return FieldChange(path, old and "…", new and "…", note)
    return FieldChange(
        path, _text_of(shown, REMOVED, before), _text_of(shown, ADDED, after), note, tuple(shown)
    )


def _text_of(lines: Sequence[str], prefix: str, whole: str | None) -> str | None:
    """Join the lines of one side; None if that side has no such key."""
    selected = (line.removeprefix(prefix) for line in lines if line.startswith(prefix))
    return None if whole is None else "\n".join(selected)

"""List the differences between two effective policies.

A field's display text is a summary that omits most limits, so the values inside it are compared too.
"""

from collections.abc import Iterator, Mapping, Sequence

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.merge import MergedPolicy
from gitops_rollout.api.policy.policy import POLICY_FIELDS, Policy
from gitops_rollout.api.policy.short_form import SHORT_POLICY
from gitops_rollout.api.policy.soak import AUTO
from gitops_rollout.api.policy.strategy import is_parallel

_SHOWN_IN_FULL = ("timeouts", "capacity", "windows", "releaseGroups", "compatibility")
_PARALLEL_ONLY = ("capacity", "renames", "cleanup")
_STORED_AS_SECONDS = (".warmup", ".probe.timeout")


def compare_policies(old: MergedPolicy, new: MergedPolicy) -> Iterator[FieldChange]:
    """Yield each changed value once, with its old and new form. An unknown policy has no values."""
    if new.problems:
        return
    if old.problems:
        written = (origin for origin in new.origins if origin.origin != "built-in" or origin.field == "steps")
        yield from (FieldChange(f"policy/{origin.field}", "(unknown)", origin.value) for origin in written)
        return
    was = {origin.field: origin.value for origin in old.origins}
    now = {origin.field: origin.value for origin in new.origins}
    unused = _list_unused(new)
    unset = _list_unused(old) & {"capacity"}  # its default reads as an unlimited surge
    changes = [
        FieldChange(f"policy/{name}", None if name in unset else was[name], now[name])
        for name in sorted((was.keys() & now.keys()) - unused)
        if was[name] != now[name]
    ]
    yield from changes
    if old.policy == new.policy:
        return
    summarized = {change.path for change in changes}
    for change in _compare_steps(old.policy, new.policy):
        if change not in changes and change.path.rpartition(".")[0] not in summarized:
            yield change
    if (old.policy.gateway is None) != (new.policy.gateway is None):
        old_route, new_route = (
            side.policy.gateway.name if side.policy.gateway else None for side in (old, new)
        )
        yield FieldChange("policy/gateway", old_route, new_route)
    for attribute, field in POLICY_FIELDS.items():
        before = getattr(old.policy, attribute)
        after = getattr(new.policy, attribute)
        if before is None or after is None or field.key in ("steps", *_SHOWN_IN_FULL, *unused):
            continue
        old_values = dict(_flatten(field.key, field.codec.dump(before)))
        new_values = dict(_flatten(field.key, field.codec.dump(after)))
        yield from (
            change for change in _compare("", old_values, new_values) if change.path not in summarized
        )


def _list_unused(merged: MergedPolicy) -> set[str]:
    """Return the fields that nobody has written and the strategy ignores. Their defaults would mislead."""
    ignored = () if is_parallel(merged.policy.strategy) else _PARALLEL_ONLY
    return {POLICY_FIELDS[name].key for name in ignored if not merged.policy.is_written(name)}


def _compare_steps(old: Policy, new: Policy) -> Iterator[FieldChange]:
    """Compare the steps' soaks, gates, traffic and checks. A value that all steps share is shown once."""
    was = _flatten_steps(old)
    now = _flatten_steps(new)
    shared = [
        path
        for path in dict.fromkeys(path for step in (*was.values(), *now.values()) for path in step)
        if not path.startswith("traffic") and _is_shared(path, was) and _is_shared(path, now)
    ]
    old_values = {path: was[old.steps[0].name].get(path) for path in shared}
    new_values = {path: now[new.steps[0].name].get(path) for path in shared}
    yield from _compare("", old_values, new_values)
    # An unnamed step is named after its size, so a new name usually stands for a step that has gone.
    gone = (step for name, step in was.items() if name not in now)
    for name, step in now.items():
        yield from _compare(f"steps[{name}].", was.get(name) or next(gone, {}), step, shared)


def _is_shared(path: str, steps: Mapping[str, Object]) -> bool:
    first, *others = steps.values()
    return all(step.get(path) == first.get(path) for step in others)


def _flatten_steps(policy: Policy) -> dict[str, Object]:
    steps = {}
    for step in map(mapping, sequence(SHORT_POLICY.shorten(policy.to_json())["steps"])):
        settings = {key: value for key, value in step.items() if key not in ("name", "replicas")}
        if settings.pop("autoSoak", None):
            settings["soak"] = AUTO
        steps[text(step["name"])] = dict(_flatten("", settings))
    return steps


def _flatten(path: str, value: Json) -> Iterator[tuple[str, Json]]:
    """Yield each value with its path. Entries of a list are keyed by their names, if they have any."""
    if isinstance(value, dict) and (value or path == "traffic"):
        for key, member in value.items():
            if key != "name" or not path.endswith(f"[{member}]") or len(value) == 1:
                yield from _flatten(f"{path}.{key}" if path else key, member)
    elif isinstance(value, list) and all(isinstance(entry, dict) for entry in value):
        names = [text(at(entry, "name")) for entry in value]
        is_named = all(names) and len(set(names)) == len(names)
        for index, entry in enumerate(value):
            yield from _flatten(f"{path}[{names[index] if is_named else index}]", entry)
    elif isinstance(value, int) and path.endswith(_STORED_AS_SECONDS):
        yield path, format_duration(value)
    else:
        yield path, value


def _compare(prefix: str, old: Object, new: Object, skip: Sequence[str] = ()) -> Iterator[FieldChange]:
    for path in old | new:
        if path not in skip and old.get(path) != new.get(path):
            yield FieldChange(f"policy/{prefix}{path}", old.get(path), new.get(path))

"""Judge a model server's release by its values, if its chart cannot be rendered. No I/O.

It restarts if a pod's field changes beside an engine's image or a GPU. After any other change it may restart,
unless that change is known to be harmless.
"""

import re
from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.impact import FieldChange, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.preview.diff.objects import hide_values, list_changed_fields
from gitops_rollout.preview.diff.without_policy.pod_sets import POD_FIELD, Downtime
from gitops_rollout.preview.diff.workloads import WorkloadComparison
from gitops_rollout.source.model_servers import is_engine_image, shows_server
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.values import without

RELEASE_KIND = "Release"
"""Of the object that stands for an unrendered release. It has `values`, and its other inputs in `chart`."""
_PUBLIC_SCALAR = re.compile(r"/(image|tag|version|targetRevision|repository|replicas|replicaCount|enabled)$")
_PUBLIC_FIELD = re.compile(r"^values.*/((extraA|a)rgs\[|resources/(limits|requests)|nodeSelector)")
_COUNTS = ("replicas", "replicaCount")
_HARMLESS = (
    *_COUNTS,
    "ingress",
    "route",
    "httpRoute",
    "serviceMonitor",
    "podMonitor",
    "strategy",
    "routerSpec",
)


def compare_releases(key: ObjectKey, old: Object | None, new: Object | None) -> WorkloadComparison:
    result = WorkloadComparison(
        WorkloadKey(key.namespace, key.kind, key.name), Impact(Verdict.NO_CHANGE), None, None
    )
    if old is None or new is None:
        return replace(result, impact=Impact(Verdict.NEW if new else Verdict.DELETED))
    changes = tuple(map(_hide_unless_public, list_changed_fields(key, old, new)))
    if not changes:
        return result
    # An engine's own chart has the server's fields at the top.
    is_engine = is_engine_image(text(at(new, "chart", "name")))
    blocks = [*_pair_blocks(old["values"], new["values"])]
    servers = [pair for pair in blocks if _is_server(*pair) or (is_engine and pair is blocks[0])]
    # Some charts have the count one level up, beside `containers`.
    owners = [*servers, *(pair for pair in blocks if any(map(_is_server, _list_containers(pair[1]))))]
    counts = [(_read_count(was), _read_count(now)) for was, now in owners]
    if any(was != 0 and now == 0 for was, now in counts):
        return replace(result, impact=Impact(Verdict.SCALE_ONLY, changes=changes), downtime=Downtime.STOPPED)
    if not list_changed_fields(key, *(mapping(_drop_harmless(side)) for side in (old, new))):
        verdict = Verdict.SCALE_ONLY if any(was != now for was, now in counts) else Verdict.CONTROL_ONLY
        return replace(result, impact=Impact(verdict, changes=changes))
    parked = [block for was, _ in owners if _read_count(was) == 0 for block in (was, *_list_containers(was))]
    is_certain = any(
        was not in parked and list_changed_fields(key, _select_pod_fields(was), _select_pod_fields(now))
        for was, now in servers
    )
    is_recreated = any(
        "Recreate" in (strategy, at(strategy, "type"))
        for _, strategy in find_fields(new["values"], ("strategy", "updateStrategy"))
    )
    return replace(
        result,
        impact=Impact(Verdict.RESTART, changes=changes),
        downtime=Downtime.DURING_UPDATE if is_recreated else Downtime.UNKNOWN,
        is_certain=is_certain,
    )


def _hide_unless_public(change: FieldChange) -> FieldChange:
    """A chart may put any other value into a Secret, whatever its name."""
    is_scalar = not any(isinstance(side, dict | list) for side in (change.old, change.new))
    is_public = _PUBLIC_FIELD.search(change.path) or (is_scalar and _PUBLIC_SCALAR.search(change.path))
    is_secret = change.path.startswith("chart/") and re.search(r"/(data|stringData)\b", change.path)
    return change if is_public and not is_secret else hide_values(change)


def _pair_blocks(old: Json, new: Json) -> Iterator[tuple[Object, Object]]:
    """Yield the mappings that both sides have at the same place, unless one side disables them."""
    if (
        isinstance(old, dict)
        and isinstance(new, dict)
        and False not in (old.get("enabled"), new.get("enabled"))
    ):
        yield old, new
        for name in old:
            yield from _pair_blocks(old[name], new.get(name))
    for was in sequence(old):
        for now in sequence(new):
            if at(was, "name") and at(was, "name") == at(now, "name"):
                yield from _pair_blocks(was, now)


def _list_containers(block: Object) -> list[Object]:
    containers = block.get("containers")
    return [mapping(container) for container in (*mapping(containers).values(), *sequence(containers))]


def _select_pod_fields(block: Object) -> Object:
    return {name: value for name, value in block.items() if POD_FIELD.fullmatch(name)}


def _is_server(*versions: Object) -> bool:
    return any(shows_server(emit(fields).encode()) for fields in map(_select_pod_fields, versions) if fields)


def _read_count(block: Object) -> Json:
    return next((block[name] for name in _COUNTS if name in block), 1)


def _drop_harmless(value: Json) -> Json:
    if isinstance(value, dict):
        kept = without(value, _HARMLESS)
        return {name: _drop_harmless(member) for name, member in kept.items()} | _select_pod_fields(kept)
    return [*map(_drop_harmless, value)] if isinstance(value, list) else value

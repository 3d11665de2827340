"""A Hypothesis strategy that rewrites a graph without changing its meaning or API version.

It shuffles keys and components, changes units, writes out defaults and adds server-set metadata.
"""

from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.semantics.go_types import TypeRef
from gitops_rollout.workloads.dynamograph.schema import COMPONENT, OBJECTS, crd_schema, type_table
from tests.workloads.crd_defaults import with_random_defaults

_DEFAULTS: dict[str, dict[str, Json]] = {
    "dynamo.Component": {"sharedMemorySize": "8192Mi", "experimental": {}},
    "dynamo.KvTransferPolicy": {"enforcement": "required"},
    "dynamo.Service": {
        "dynamoNamespace": "old",
        "autoscaling": {"enabled": True},
        "scalingAdapter": {"enabled": False},
        "failover": {"enabled": False},
        "sharedMemory": {"size": "8Gi"},
        "serviceName": "other",
    },
    "dynamo.AlphaSpec": {"pvcs": [{"name": "models"}]},
}
_ZEROS: dict[str, Json] = {"s": "", "b": False, "i32": 0, "i64": 0, "[]": [], "map": {}}
_ADDED_ZEROS = ("core.Container", "core.PodSpec", "core.EnvVar", "core.Probe")
_AMOUNTS: dict[str, tuple[Json, ...]] = {
    "500m": ("0.5", "500000u"),
    "1": ("1000m", "1.0"),
    "2": ("2000m", "0.002k"),
    "1Gi": ("1024Mi", "1073741824"),
    "8Gi": ("8192Mi",),
}
_ADDED: dict[str, Json] = {
    "uid": "6f1d",
    "resourceVersion": "77",
    "managedFields": [{"manager": "argocd", "operation": "Apply"}],
    "annotations": {
        "argocd.argoproj.io/tracking-id": "app:chat",
        "nvidia.com/current-worker-hash-v2": "0123abcd",
    },
}


@st.composite
def respelled(draw: st.DrawFn, value: Object) -> Object:
    """Draw an equivalent manifest that shares no mutable value with `value`."""
    written = _respell_value(draw, value, OBJECTS[str(value["apiVersion"])])
    assert isinstance(written, dict)
    written["spec"] = with_random_defaults(draw, written["spec"], crd_schema(str(value["apiVersion"])))
    if draw(st.booleans()):
        written["status"] = {"state": "successful"}
    metadata = mapping(written["metadata"])
    for field in draw(st.lists(st.sampled_from(sorted(_ADDED)), max_size=2, unique=True)):
        added, known = _ADDED[field], metadata.get(field)
        metadata[field] = {**added, **known} if isinstance(added, dict) and isinstance(known, dict) else added
    return written


def _respell_value(draw: st.DrawFn, value: Json, type_: TypeRef) -> Json:
    if isinstance(type_, str):
        return _respell_scalar(draw, value)
    kind, of = type_
    if kind == "*" and value is not None:
        return _respell_value(draw, value, of)
    if isinstance(value, list):
        items: list[Json] = [_respell_value(draw, item, of) for item in value]
        return draw(st.permutations(items)) if of == COMPONENT else items
    if not isinstance(value, dict):
        return value
    if kind == "struct":
        return _respell_struct(draw, value, str(of))
    return _shuffled(draw, {key: _respell_value(draw, part, of) for key, part in value.items()})


def _respell_struct(draw: st.DrawFn, value: Object, name: str) -> Object:
    fields = type_table()[name]
    written: Object = {
        key: _respell_value(draw, part, fields[key]) if key in fields else part for key, part in value.items()
    }
    absent = sorted(field for field in fields if field not in value and _may_add(name, field))
    for field in draw(st.lists(st.sampled_from(absent), max_size=2, unique=True)) if absent else ():
        for spelling in _spellings_of_absence(name, field):
            written[field] = spelling
    return _shuffled(draw, written)


def _may_add(struct: str, field: str) -> bool:
    return not struct.startswith("meta.") and field not in ("apiVersion", "kind", "metadata", "replicas")


def _spellings_of_absence(struct: str, field: str) -> tuple[Json, ...]:
    if field in _DEFAULTS.get(struct, {}):
        return (_DEFAULTS[struct][field],)
    type_ = type_table()[struct][field]
    kind = type_ if isinstance(type_, str) else str(type_[0])
    return (_ZEROS[kind],) if struct in _ADDED_ZEROS and kind in _ZEROS and field != "image" else ()


def _respell_scalar(draw: st.DrawFn, value: Json) -> Json:
    if isinstance(value, str) and value in _AMOUNTS:
        return draw(st.sampled_from((value, *_AMOUNTS[value])))
    return value


def _shuffled(draw: st.DrawFn, value: Object) -> Object:
    return {key: value[key] for key in draw(st.permutations(list(value)))}

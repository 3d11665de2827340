"""Hypothesis strategies for valid ModelServings."""

from typing import Any

from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object
from tests.workloads.modelserving.manifests import API

ROLES = ("prefill", "decode", "router")
_AMOUNTS = {"cpu": ("500m", "1", "2"), "memory": ("1Gi", "1G"), "nvidia.com/gpu": ("1", "2")}
_WORD = st.sampled_from(("a", "b", "yes", "017", "été"))
_ANY_JSON: st.SearchStrategy[Json] = st.recursive(
    st.none() | st.booleans() | st.integers(0, 3) | _WORD,
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(_WORD, inner, max_size=2),
    max_leaves=4,
)


def _optional_fields(**fields: st.SearchStrategy[Any]) -> st.SearchStrategy[Object]:
    """Generate mappings in which any of the fields may be missing."""
    return st.fixed_dictionaries({}, optional=fields)


def _fields(
    always: dict[str, st.SearchStrategy[Any]], **fields: st.SearchStrategy[Any]
) -> st.SearchStrategy[Object]:
    """Generate mappings with all fields of `always` and any subset of the others."""
    return st.fixed_dictionaries(always, optional=fields)


_ENV = st.lists(
    _fields({"name": st.sampled_from(("HOST", "PORT"))}, value=_WORD),
    max_size=2,
    unique_by=lambda entry: str(entry["name"]),
)
_RESOURCES = _optional_fields(
    limits=_optional_fields(**{name: st.sampled_from(amounts) for name, amounts in _AMOUNTS.items()}),
) | _optional_fields(requests=_optional_fields(cpu=st.sampled_from(("500m", "1"))))
_PROBE = st.builds(lambda port: {"httpGet": {"port": port}}, st.sampled_from((8000, "http")))
_PORTS = st.just([{"containerPort": 8000, "name": "http"}])
_CONTAINER = _fields(
    {"name": st.just("main"), "image": st.sampled_from(("engine:1", "engine:2"))},
    args=st.lists(_WORD, max_size=2),
    env=_ENV,
    ports=_PORTS,
    resources=_RESOURCES,
    readinessProbe=_PROBE,
    securityContext=_optional_fields(runAsUser=st.integers(0, 1)),
)
_POD_SPEC = _fields(
    {"containers": st.lists(_CONTAINER, min_size=1, max_size=1)},
    nodeSelector=st.dictionaries(_WORD, _WORD, max_size=1),
    terminationGracePeriodSeconds=st.integers(0, 30),
    volumes=st.just([{"name": "cache", "emptyDir": {}}]),
)
TEMPLATES = _fields(
    {"spec": _POD_SPEC},
    metadata=_optional_fields(labels=st.dictionaries(st.sampled_from(("app", "tier")), st.just("x"))),
)


@st.composite
def roles(draw: st.DrawFn, name: str) -> Object:
    workers = draw(st.integers(0, 2))
    role: Object = {"name": name, "entryTemplate": draw(TEMPLATES), "workerReplicas": workers}
    if workers or draw(st.booleans()):
        role["workerTemplate"] = draw(TEMPLATES)
    if draw(st.booleans()):
        role["replicas"] = draw(st.integers(1, 3))
    return role


_PLUGIN = _fields(
    {"name": st.sampled_from(("labels", "tweaks"))},
    config=_ANY_JSON,
    scope=_optional_fields(
        roles=st.just(["prefill"]), target=st.sampled_from(("", "All", "Entry", "Worker"))
    ),
)


def _partitions(owner: Object) -> st.SearchStrategy:
    return st.integers(0, owner.get("replicas", 1)) | st.sampled_from(("0%", "25%", "50%", "100%"))


@st.composite
def servings(draw: st.DrawFn) -> Object:
    """Draw a valid ModelServing. It always has a role named `prefill`."""
    names = ["prefill", *draw(st.lists(st.sampled_from(ROLES[1:]), max_size=2, unique=True))]
    written = [draw(roles(name)) for name in names]
    template: Object = {"roles": [*written]}
    spec: Object = {
        "template": template,
        **draw(
            _optional_fields(
                replicas=st.integers(0, 5), plugins=st.lists(_PLUGIN, unique_by=lambda plugin: plugin["name"])
            )
        ),
    }
    if draw(st.booleans()):
        template["networkTopology"] = {"groupPolicy": {"highestTierAllowed": 1}}
    if draw(st.booleans()):
        template["gangPolicy"] = {"minRoleReplicas": {"prefill": 1}}
    if draw(st.booleans()):
        spec["rolloutStrategy"] = {"type": "RoleRollingUpdate"}
        for role in written:
            role.update(draw(_optional_fields(partition=_partitions(role))))
    elif draw(st.booleans()):
        config = draw(_optional_fields(partition=_partitions(spec), maxSurge=st.sampled_from((0, 1, "50%"))))
        spec["rolloutStrategy"] = {"rollingUpdateConfiguration": config}
    return {
        "apiVersion": API,
        "kind": "ModelServing",
        "metadata": {"name": "chat", "annotations": {"team": "a"}},
        "spec": spec,
    }

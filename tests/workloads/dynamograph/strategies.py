"""Hypothesis strategies for graphs in both API versions.

Each graph is drawn in a version-neutral form and then written as v1beta1 and as v1alpha1. The two writers do
not use the conversion under test, so their results are equivalent by construction.
"""

from dataclasses import dataclass, field, replace
from functools import partial

from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object
from tests.workloads.dynamograph.manifests import ALPHA, BETA

NAMES = ("Frontend", "decode", "Prefill-1", "router")
_TYPES = ("frontend", "worker", "prefill", "decode", "planner", None)
_WORD = st.sampled_from(("a", "b", "yes", "017", "été"))
_AMOUNT = st.sampled_from(("500m", "1", "2", "1Gi"))
_VARIABLES = st.dictionaries(st.sampled_from(("HOST", "PORT", "A")), _WORD, max_size=3)
_LABELS = st.dictionaries(st.sampled_from(("app", "tier")), st.just("x"), max_size=2)


@dataclass(frozen=True)
class ComponentDescription:
    """A component, independent of the API version. Fields that are None or empty are omitted."""

    name: str
    type: str | None = None
    replicas: int | None = None
    image: str = "engine:1.4.0"
    args: list[str] = field(default_factory=list)
    env: dict[str, str] = field(default_factory=dict)
    secret: str | None = None
    limits: dict[str, str] = field(default_factory=dict)
    mounts: list[str] = field(default_factory=list)
    cache: str | None = None
    probe: int | None = None
    labels: dict[str, str] = field(default_factory=dict)
    annotations: dict[str, str] = field(default_factory=dict)
    selector: dict[str, str] = field(default_factory=dict)
    sidecar: str | None = None
    memory: str | None = None
    nodes: int | None = None
    adapter: bool = False
    service: bool = False


def _env(variables: dict[str, str]) -> list[Json]:
    return [{"name": name, "value": value} for name, value in variables.items()]


def _non_empty(**fields: Json) -> Object:
    return {key: part for key, part in fields.items() if part not in (None, [], {}, "")}


def _secret(name: str | None) -> list[Json]:
    return [{"secretRef": {"name": name}}] if name else []


def _mounts(plan: ComponentDescription) -> list[Json]:
    named = [*plan.mounts, *([plan.cache] if plan.cache else [])]
    return [{"name": name, "mountPath": f"/{name}"} for name in named]


def _volumes(plan: ComponentDescription) -> list[Json]:
    return [{"name": name, "emptyDir": {}} for name in plan.mounts]


def _probe(plan: ComponentDescription) -> Json:
    return None if plan.probe is None else {"httpGet": {"port": plan.probe}}


def _pod_fields(plan: ComponentDescription) -> Object:
    return _non_empty(nodeSelector={**plan.selector}, volumes=_volumes(plan))


def as_component(plan: ComponentDescription) -> Object:
    """Build the v1beta1 component."""
    main = {
        "name": "main",
        "image": plan.image,
        **_non_empty(
            args=[*plan.args],
            env=_env(plan.env),
            envFrom=_secret(plan.secret),
            volumeMounts=_mounts(plan),
            readinessProbe=_probe(plan),
            resources=_non_empty(limits={**plan.limits}),
        ),
    }
    sidecar: list[Json] = [{"name": "sidecar-frontend", "image": plan.sidecar}] if plan.sidecar else []
    template: Object = {"spec": {"containers": [main, *sidecar], **_pod_fields(plan)}}
    if metadata := _non_empty(labels={**plan.labels}, annotations={**plan.annotations}):
        template["metadata"] = metadata
    return {
        "name": plan.name,
        "podTemplate": template,
        **_non_empty(
            type=plan.type,
            frontendSidecar="sidecar-frontend" if plan.sidecar else None,
            sharedMemorySize=plan.memory,
            compilationCache={"pvcName": plan.cache, "mountPath": f"/{plan.cache}"} if plan.cache else None,
            multinode={"nodeCount": plan.nodes} if plan.nodes else None,
            experimental={"gpuMemoryService": {"mode": "IntraPod"}} if plan.service else None,
        ),
        **({} if plan.replicas is None else {"replicas": plan.replicas}),
        **({"scalingAdapter": {}} if plan.adapter else {}),
    }


def as_service(plan: ComponentDescription) -> Object:
    """Build the v1alpha1 service, using the dedicated v1alpha1 fields where they exist."""
    part = plan.type if plan.type in ("prefill", "decode") else None
    flat: list[Json] = [{"name": name, "mountPoint": f"/{name}"} for name in plan.mounts]
    if plan.cache:
        flat.append({"name": plan.cache, "mountPoint": f"/{plan.cache}", "useAsCompilationCache": True})
    main = {"image": plan.image, **_non_empty(args=[*plan.args])}
    return {
        "extraPodSpec": {"mainContainer": main, **_pod_fields(plan)},
        **_non_empty(
            componentType="worker" if part else plan.type,
            subComponentType=part,
            envs=_env(plan.env),
            envFromSecret=plan.secret,
            readinessProbe=_probe(plan),
            volumeMounts=flat,
            resources=_non_empty(limits=_alpha_limits(plan.limits)),
            extraPodMetadata=_non_empty(labels={**plan.labels}, annotations={**plan.annotations}),
            sharedMemory={"size": plan.memory} if plan.memory else None,
            frontendSidecar={"image": plan.sidecar} if plan.sidecar else None,
            multinode={"nodeCount": plan.nodes} if plan.nodes else None,
            gpuMemoryService={"enabled": True, "mode": "intraPod"} if plan.service else None,
            scalingAdapter={"enabled": True} if plan.adapter else None,
        ),
        **({} if plan.replicas is None else {"replicas": plan.replicas}),
    }


def _alpha_limits(limits: dict[str, str]) -> Object:
    known = {"cpu": "cpu", "memory": "memory", "nvidia.com/gpu": "gpu"}
    custom: Object = {name: amount for name, amount in limits.items() if name not in known}
    own: Object = {known[name]: amount for name, amount in limits.items() if name in known}
    return {**own, **_non_empty(custom=custom)}


@st.composite
def component_descriptions(draw: st.DrawFn, name: str) -> ComponentDescription:
    service = draw(st.booleans())
    limits = draw(st.dictionaries(st.sampled_from(("cpu", "memory")), _AMOUNT, max_size=2))
    limits |= draw(st.sampled_from(({}, {"example.com/nic": "1"}, {"example.com/nic": "2"})))
    return ComponentDescription(
        name,
        type="worker" if service else draw(st.sampled_from(_TYPES)),
        replicas=draw(st.none() | st.integers(0, 3)),
        image=draw(st.sampled_from(("engine:1.4.0", "engine:1.5.0"))),
        args=draw(st.lists(_WORD, max_size=2)),
        env=draw(_VARIABLES),
        secret=draw(st.none() | st.just("token")),
        limits={**limits, **({"nvidia.com/gpu": "2"} if service else {})},
        mounts=draw(st.lists(st.sampled_from(("models", "data")), max_size=2, unique=True)),
        cache=draw(st.none() | st.just("compiled")),
        probe=draw(st.none() | st.just(8000)),
        labels=draw(_LABELS),
        annotations=draw(_LABELS),
        selector=draw(_LABELS),
        sidecar=draw(st.none() | st.just("router:1.4.0")),
        memory=draw(st.none() | st.sampled_from(("1Gi", "8Gi"))),
        nodes=draw(st.none() | st.integers(2, 3)),
        adapter=draw(st.booleans()),
        service=service,
    )


def build_both_versions(
    plans_: list[ComponentDescription], variables: dict[str, str], wide: Object, packed: bool
) -> tuple[Object, Object]:
    """Build the same graph in v1beta1 and in v1alpha1.

    `wide` holds graph-wide spec fields, and `packed` adds a topology constraint.
    """
    metadata: Object = {"name": "chat", "annotations": {"team": "a"}}
    head: Object = {"kind": "DynamoGraphDeployment", "metadata": metadata}
    beta: Object = {
        "components": [as_component(plan) for plan in plans_],
        **wide,
        **_non_empty(env=_env(variables)),
        **({"topologyConstraint": {"clusterTopologyName": "t", "packDomain": "rack"}} if packed else {}),
    }
    alpha: Object = {
        "services": {plan.name: as_service(plan) for plan in plans_},
        **wide,
        **_non_empty(envs=_env(variables)),
        **({"topologyConstraint": {"topologyProfile": "t", "packDomain": "rack"}} if packed else {}),
    }
    return {**head, "apiVersion": BETA, "spec": beta}, {**head, "apiVersion": ALPHA, "spec": alpha}


_FEW_NAMES = st.lists(st.sampled_from([name for name in NAMES if name != "decode"]), max_size=2, unique=True)


@st.composite
def version_twins(draw: st.DrawFn) -> tuple[Object, Object]:
    """Draw one graph as a (v1beta1, v1alpha1) pair."""
    components = [draw(component_descriptions(name)) for name in ("decode", *draw(_FEW_NAMES))]
    wide = _non_empty(
        labels={**draw(_LABELS)},
        annotations={**draw(_LABELS)},
        backendFramework=draw(st.sampled_from(("", "vllm"))),
    )
    if draw(st.booleans()):
        wide["experimental"] = {"kvTransferPolicy": {"labelKey": "rack", "domain": "rack"}}
    return build_both_versions(components, draw(_VARIABLES), wide, draw(st.booleans()))


@st.composite
def valid_updates(draw: st.DrawFn) -> tuple[Object, Object]:
    """Draw an old and a new graph, each in either API version, such that the update is allowed."""
    names = ("decode", *draw(_FEW_NAMES))
    before = [replace(draw(component_descriptions(name)), adapter=False) for name in names]
    after = [
        draw(
            st.just(original)
            | component_descriptions(original.name).map(partial(_with_fixed_fields, original.nodes))
        )
        for original in before
    ]
    variables = draw(_VARIABLES)
    edited = draw(st.just(variables) | _VARIABLES)
    old = build_both_versions(before, variables, {}, packed=False)
    new = build_both_versions(after, edited, _non_empty(labels={**draw(_LABELS)}), packed=False)
    return draw(st.sampled_from(old)), draw(st.sampled_from(new))


def _with_fixed_fields(nodes: int | None, plan: ComponentDescription) -> ComponentDescription:
    """Keep the node count and drop the scaling adapter, so that the update is not refused."""
    return replace(plan, nodes=nodes, adapter=False)


graphs: st.SearchStrategy[Object] = st.tuples(version_twins(), st.integers(0, 1)).map(
    lambda pair: pair[0][pair[1]]
)
"""Graphs in either API version."""

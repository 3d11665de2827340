"""DynamoGraphDeployment manifests and policies for simulations.

The graph has a frontend, prefill and decode, and changes from engine:a to engine:b.
"""

from collections.abc import Callable, Mapping

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource

SIZES = {"Frontend": 2, "Prefill": 4, "Decode": 4}
_TYPES = {"Frontend": "frontend", "Prefill": "prefill", "Decode": "decode"}
_HEAD = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: DynamoGraphDeployment/chat
"""
WHOLE = f"{_HEAD}  strategy: Whole\n"
_GROUP = """\
  releaseGroups: [{name: serving, components: [Frontend, Prefill, Decode], revisionAffinity: required}]
"""
_GROUP_WITHOUT_AFFINITY = _GROUP.replace(", revisionAffinity: required", "")
_ROUTE = """\
  gateway:
    parentRefs: [{name: inference, namespace: gateways}]
    hostnames: [chat.example.com]
    matches: [{path: {type: PathPrefix, value: /v1}}]
    component: Frontend
    backend: Service
"""
_STEPS = """\
  steps:
  - {name: canary, replicas: 1, traffic: {header: true}}
  - {name: half, replicas: 50%, traffic: {weight: 50}, soak: 10m}
  - {name: all, replicas: 100%, traffic: {weight: 100}}
"""
_PARALLEL = f"""{_HEAD}\
  strategy: NewGraph
  renamesGraph: Accepted
{_GROUP}"""
NEW_GRAPH = f"{_PARALLEL}{_ROUTE}{_STEPS}"
QUICK = f"""{_PARALLEL}{_ROUTE}\
  steps:
  - {{name: canary, replicas: 1, traffic: {{weight: 30}}}}
  - {{name: all, replicas: 100%, traffic: {{weight: 100}}}}
"""
CLUSTER = "  proof: Cluster\n"
CONTRACT = "  compatibility: [{edge: [router, worker], contract: kv-events/2}]\n"
MANAGED_ROUTERS = """\
  routerPolicy:
    mode: ManagementAPI
    port: 9090
    path: /v1/control/revision-routing-policy
    auth: {tokenFile: chat}
"""
"""Policy lines for managed routers, which get their routing policy through the management API."""
IN_PLACE = f"""{_HEAD}\
  strategy: InPlace
  proof: Cluster
{_GROUP_WITHOUT_AFFINITY}  steps:
  - {{name: canary, replicas: 1}}
  - {{name: half, replicas: 50%, soak: 10m}}
  - {{name: all, replicas: 100%}}
"""
_ADOPTED = "  adopt: {revisionLabel: {key: release, value: a}}\n"
_IN_PLACE = f"{_HEAD}  strategy: InPlace\n{_GROUP}{_ROUTE}{_STEPS}{CLUSTER}{MANAGED_ROUTERS}{_ADOPTED}"
POLICIES = {
    "whole": WHOLE,
    "new-graph": NEW_GRAPH,
    "whole-observed": WHOLE + CLUSTER,
    "new-graph-observed": NEW_GRAPH + CLUSTER,
    "routers": NEW_GRAPH + CONTRACT,
    "routers-observed": NEW_GRAPH + CONTRACT + CLUSTER,
    "routers-told": NEW_GRAPH + CONTRACT + CLUSTER + MANAGED_ROUTERS,
    "told": NEW_GRAPH + CLUSTER + MANAGED_ROUTERS,
    "in-place": IN_PLACE,
    "in-place-told": _IN_PLACE,
    "in-place-routers": _IN_PLACE + CONTRACT,
}
ROUTERS = ("routers", "routers-observed", "routers-told")
"""Policies with a router-worker contract, under which a router-only change gets a graph without workers."""

ADOPTED = tuple(name for name, policy in POLICIES.items() if _ADOPTED in policy)
"""Policies that adopt running pods by a label which only the first manifest's pods carry."""


def beta(image: str, sizes: Mapping[str, int] = SIZES) -> bytes:
    """Build the graph's v1beta1 manifest."""
    components = "".join(
        f"""\
  - name: {name}
    type: {_TYPES[name]}
    replicas: {count}
    podTemplate: {{spec: {{containers: [{{name: main, image: "engine:{image}"}}]}}}}
"""
        for name, count in sizes.items()
    )
    return f"""\
apiVersion: nvidia.com/v1beta1
kind: DynamoGraphDeployment
metadata: {{name: chat, namespace: serving}}
spec:
  backendFramework: vllm
  components:
{components}""".encode()


def alpha(image: str, sizes: Mapping[str, int] = SIZES) -> bytes:
    """Build the graph's v1alpha1 manifest."""
    types = {
        name: f"componentType: worker\n      subComponentType: {kind}"
        if kind != "frontend"
        else f"componentType: {kind}"
        for name, kind in _TYPES.items()
    }
    services = "".join(
        f"""\
    {name}:
      {types[name]}
      replicas: {count}
      extraPodSpec: {{mainContainer: {{image: "engine:{image}"}}}}
"""
        for name, count in sizes.items()
    )
    return f"""\
apiVersion: nvidia.com/v1alpha1
kind: DynamoGraphDeployment
metadata: {{name: chat, namespace: serving}}
spec:
  backendFramework: vllm
  services:
{services}""".encode()


def labelled_graph(image: str, sizes: Mapping[str, int] = SIZES) -> bytes:
    """Build the graph with a `release` label on its pods."""
    label = f"podTemplate: {{metadata: {{labels: {{release: {image}}}}}, spec:".encode()
    return beta(image, sizes).replace(b"podTemplate: {spec:", label)


def with_new_frontend(graph: bytes) -> bytes:
    """Change the image and release label of the frontend only."""
    head, name, rest = graph.partition(b"Frontend")
    rest = rest.replace(b"release: a", b"release: b", 1)
    return head + name + rest.replace(b"engine:a", b"engine:b", 1)


def graph_source(
    policy: str, write: Callable[..., bytes] = beta, sizes: Mapping[str, int] = SIZES
) -> SimulatedSource:
    """Build a source that goes from engine:a to engine:b. `policy` is a key of `POLICIES`, or YAML."""
    write = labelled_graph if policy in ADOPTED else write
    after = (
        with_new_frontend(write("a", sizes))
        if policy in (*ROUTERS, "in-place-routers")
        else write("b", sizes)
    )
    manifests = {BEFORE: write("a", sizes), AFTER: after}
    names = {BEFORE: "before.yaml", AFTER: "after.yaml"}
    return SimulatedSource(
        manifests, names, {"policy.yaml": POLICIES.get(policy, policy).encode()}, Kthena.V1_1
    )

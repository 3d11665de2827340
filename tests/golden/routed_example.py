"""Support for the traffic example: `chat` sits behind a team's HTTPRoute, and steps move replicas and
traffic.
"""

from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from tests.golden.worked_example import FOLDER, IMAGES, OBJECT, read_document
from tests.planner.support.routed import ALL_GATES
from tests.reconcile.support.world import World

ROUTE = f"{FOLDER}/traffic/httproute.yaml"
TEAM_ROUTE = "rollouts/serving/_others/httproute.gateway.networking.k8s.io-chat.yaml"
ROLLOUT = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ModelServing/chat
  route: chat
  steps:
  - {name: canary, replicas: 1, traffic: {header: true}}
  - {name: tenth, replicas: 25%, traffic: {header: true, weight: 10}}
  - {name: half, replicas: 50%, traffic: {weight: 50}}
  - {name: all, replicas: 100%}
  gateway:
    canaryHeader: {name: x-chat-canary, value: "true"}
    endpointPicker: {name: "{revision}-picker", port: 9002}
    implementation: istio
  adopt:
    revisionLabel: {key: modelserving.volcano.sh/revision, value: 6d8f9b7c5}
"""
SPEC = """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata: {name: chat, namespace: serving}
spec:
  replicas: 4
  template:
    roles:
    - name: server
      replicas: 1
      workerReplicas: 0
      entryTemplate:
        spec:
          containers:
          - {name: main, image: "%s", ports: [{containerPort: 8000}]}
"""
TEAM_ROUTE_YAML = """\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: chat, namespace: serving}
spec:
  parentRefs: [{name: inference-gateway, namespace: gateways}]
  hostnames: [chat.example.com]
  rules:
  - matches:
    - path: {value: /v1}
    - path: {value: /v2}
      headers: [{name: x-tenant, value: beta}]
    filters:
    - type: RequestMirror
      requestMirror: {backendRef: {name: recorder, namespace: lab, port: 80}, percent: 5}
    timeouts: {request: 300s}
    backendRefs: [{name: chat, port: 8000}]
"""
ROLLOUT_GATES = ("attach", "attach-traffic", *ALL_GATES)


@dataclass(frozen=True)
class Checkpoint:
    """A summary of the published workload and traffic, with revisions named rA, rB and rC."""

    pods: str
    """The published revision, followed by the partition if there is one."""
    marked: str
    """The backends and weights for requests with the canary header."""
    others: str
    """The backends and weights for all other requests."""
    pools: str
    """The revision of each InferencePool; in parentheses if it is not prune-protected."""


def commit_revision(world: World, revision: str) -> None:
    """Commit this revision to the source."""
    world.commit(
        {
            "specs/chat.yaml": SPEC % IMAGES[revision],
            "specs/rollout.yaml": ROLLOUT,
            "specs/route.yaml": TEAM_ROUTE_YAML,
        }
    )


def start_example(folder: Path) -> World:
    """Return a world in which rA is published and the `attach` gate is open."""
    world = World(folder)
    commit_revision(world, "rA")
    world.settle()
    return world


def merge_steps(world: World, *steps: str) -> None:
    """Merge the gates of these steps in order, checking that each is the open one."""
    for step in steps:
        if step == "drained":
            world.settle()  # it opens only after a wait
        assert open_step(world) == step
        world.merge()
        world.settle()


def open_step(world: World) -> str:
    """Return the step of the open gate. Its branch name ends in <attempt>-<step>-<8 hex>."""
    return world.gate().rpartition("/")[2].partition("-")[2].rpartition("-")[0]


def read_checkpoint(world: World) -> Checkpoint:
    """Summarize the current output branch."""
    shown = read_document(world, OBJECT)
    partition = at(shown, "spec", "rolloutStrategy", "rollingUpdateConfiguration", "partition")
    image = _role_alias(sequence(at(shown, "spec", "template", "roles")))
    return Checkpoint(
        pods=f"{image} {partition}" if partition is not None else image,
        marked=_describe_backends(world, "canary"),
        others=_describe_backends(world, "default"),
        pools=" ".join(
            name if protected else f"({name})" for name, protected in sorted(_pools(world).values())
        ),
    )


def _pools(world: World) -> dict[str, tuple[str, bool]]:
    """Return each published pool's revision and whether it is prune-protected, by pool name."""
    paths = [path for path in world.tree() if path.startswith(f"{FOLDER}/traffic/pool-")]
    pools = [mapping(read_document(world, path)["metadata"]) for path in paths]
    return {
        str(metadata["name"]): (_revision_alias(world, metadata), _is_protected(metadata))
        for metadata in pools
    }


def _describe_backends(world: World, rule: str) -> str:
    if ROUTE not in world.tree():
        return ""
    rules = [mapping(entry) for entry in sequence(at(read_document(world, ROUTE), "spec", "rules"))]
    refs = [
        mapping(ref)
        for entry in rules
        if str(entry["name"]).startswith(rule)
        for ref in sequence(entry["backendRefs"])
    ]
    pools = _pools(world)
    return ", ".join(f"{pools[str(ref['name'])][0]} {ref['weight']}" for ref in refs)


def _revision_alias(world: World, metadata: Object) -> str:
    revision = text(at(metadata, "labels", "gitops-rollout.io/revision"))
    recorded = read_document(world, f"{FOLDER}/capacity/revisions/chat-{revision}.yaml")
    return _role_alias(sequence(at(recorded, "data", "spec", "template", "roles")))


def _is_protected(metadata: Object) -> bool:
    return at(metadata, "annotations", "kustomize.toolkit.fluxcd.io/prune") == "disabled"


def _role_alias(roles: list[Json]) -> str:
    image = at(sequence(at(roles[0], "entryTemplate", "spec", "containers"))[0], "image")
    return next(name for name, known_image in IMAGES.items() if known_image == image)

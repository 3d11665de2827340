"""Support for the basic example: `chat` rolls four replicas from rA to rB in steps [1, 50%, 100%]."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from tests import gitrepo
from tests.prepared import committed_once
from tests.reconcile.support.world import World

FOLDER = "rollouts/serving/chat"
OBJECT = f"{FOLDER}/capacity/modelserving.yaml"
POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RolloutPolicy
metadata: {name: standard}
spec: {steps: [1, 50%, 100%]}
"""
SPEC = """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata:
  name: chat
  namespace: serving
  annotations: {gitops-rollout.io/policy: standard}
spec:
  replicas: %d
  template:
    roles:
    - name: decode
      replicas: 1
      workerReplicas: 0
      entryTemplate:
        spec:
          containers:
          - {name: main, image: "%s", resources: {limits: {cpu: "%s"}}}
"""
IMAGES = {"rA": "vllm:0.10.1", "rB": "vllm:0.10.2", "rC": "vllm:0.10.3"}


@dataclass(frozen=True)
class Row:
    """A summary of the output branch, with revisions named rA, rB and rC. `fence` is the fence's number."""

    fence: int
    seq: int
    stable: str
    candidate: str
    offered: str
    attempt: int
    partition: Json
    lowest: Json
    shown: str
    """The published object: its revision, whether its pods are labelled, and its partition."""


def commit_revision(world: World, revision: str, replicas: int = 4, cpu: str = "1") -> None:
    """Commit this revision to the source."""
    world.commit({"specs/policy.yaml": POLICY, "specs/chat.yaml": SPEC % (replicas, IMAGES[revision], cpu)})


def start_example(folder: Path) -> World:
    """Return a world in which rA is published and the first gate of rB is open."""
    world = World(folder)
    _offer(world)
    return world


@committed_once
def _offer(world: World) -> None:
    for revision in ("rA", "rB"):
        commit_revision(world, revision)
        world.settle()


def read_document(world: World, path: str) -> Object:
    (only,) = load(world.read(path).encode(), Limits())
    return mapping(only.value)


def output_tree(world: World) -> Mapping[str, bytes]:
    """Return the content of every output file."""
    return {path: world.read(path).encode() for path in gitrepo.paths(world.output)}


def read_row(world: World) -> Row:
    """Summarize the current rollout file and workload object."""
    file, shown = read_document(world, f"{FOLDER}/rollout.yaml"), read_document(world, OBJECT)
    state = mapping(file["state"])
    (role,) = sequence(at(shown, "spec", "template", "roles"))
    written = at(shown, "spec", "rolloutStrategy", "rollingUpdateConfiguration", "partition")
    label = "labelled" if at(role, "entryTemplate", "metadata", "labels") else "plain"
    return Row(
        fence=int(text(file["fence"]).partition("-")[0]),
        seq=int(str(state["seq"])),
        stable=_revision_alias(world, state["stable"]),
        candidate=_revision_alias(world, state.get("candidate")),
        offered=_revision_alias(world, state.get("offered")),
        attempt=int(str(state.get("attempt", 0))),
        partition=at(state, "published", "partition"),
        lowest=at(state, "published", "lowest"),
        shown=f"{_role_alias(role)} {label} {written}",
    )


def _revision_alias(world: World, revision: Json) -> str:
    if revision is None:
        return ""
    recorded = read_document(world, f"{FOLDER}/capacity/revisions/chat-{revision}.yaml")
    return _role_alias(sequence(at(recorded, "data", "spec", "template", "roles"))[0])


def _role_alias(role: Json) -> str:
    image = at(sequence(at(role, "entryTemplate", "spec", "containers"))[0], "image")
    return next(name for name, known_image in IMAGES.items() if known_image == image)

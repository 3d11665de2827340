"""Support for examples/06-graph-by-requests: a second graph runs in parallel, and traffic shifts to it."""

from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.workload import WorkloadKey
from tests.golden.worked_example import read_document
from tests.planner.support.graphs import ALL_GATES
from tests.project.checkout import ROOT
from tests.reconcile.support.world import World

FOLDER = "rollouts/serving/assist"
ROUTE = f"{FOLDER}/traffic/httproute.yaml"
SPECS = ROOT / "examples/06-graph-by-requests/specs"
KEY = WorkloadKey("serving", "DynamoGraphDeployment", "assist")
VERSIONS = {"rA": "1.1.0", "rB": "1.1.1", "rC": "1.1.2"}
ROLLOUT_GATES = ("attach", *ALL_GATES)


@dataclass(frozen=True)
class Checkpoint:
    """A summary of the published graphs and traffic, with revisions named rA, rB and rC."""

    graphs: str
    """Each graph's Frontend, Prefill and Decode replicas; in parentheses if not prune-protected."""
    marked: str
    """The backends and weights for requests with the canary header."""
    others: str
    """The backends and weights for all other requests."""


def commit_revision(world: World, revision: str) -> None:
    """Commit this revision to the source."""
    files = {f"specs/{path.name}": path.read_text(encoding="utf-8") for path in SPECS.iterdir()}
    graph = files["specs/assist.yaml"].replace(VERSIONS["rA"], VERSIONS[revision])
    world.commit({**files, "specs/assist.yaml": graph})


def start_example(folder: Path) -> World:
    """Return a world in which rA is published and the `attach` gate is open."""
    world = World(folder, workload=KEY)
    commit_revision(world, "rA")
    world.settle()
    return world


def read_checkpoint(world: World) -> Checkpoint:
    """Summarize the current output branch."""
    shown = [_describe_graph(graph) for graph in _graphs(world).values()]
    return Checkpoint(
        ", ".join(sorted(shown)), _describe_backends(world, "canary"), _describe_backends(world, "default")
    )


def path_of(world: World, revision: str) -> str:
    """Return the path of a revision's published graph."""
    return next(path for path in _paths(world) if _revision_alias(read_document(world, path)) == revision)


def _paths(world: World) -> list[str]:
    return [path for path in world.tree() if path.startswith(f"{FOLDER}/capacity/dgd")]


def _graphs(world: World) -> dict[str, Object]:
    graphs = [read_document(world, path) for path in _paths(world)]
    return {text(at(graph, "metadata", "name")): graph for graph in graphs}


def _describe_graph(graph: Object) -> str:
    components = {
        text(at(component, "name")): component for component in sequence(at(graph, "spec", "components"))
    }
    sizes = [str(at(components[name], "replicas")) for name in ("Frontend", "Prefill", "Decode")]
    description = f"{_revision_alias(graph)} {' '.join(sizes)}"
    protected = at(graph, "metadata", "annotations", "kustomize.toolkit.fluxcd.io/prune") == "disabled"
    return description if protected else f"({description})"


def _revision_alias(graph: Object) -> str:
    first, *_ = sequence(at(graph, "spec", "components"))
    (container,) = sequence(at(first, "podTemplate", "spec", "containers"))
    version = text(at(container, "image")).rpartition(":")[2]
    return next(name for name, known_version in VERSIONS.items() if known_version == version)


def _describe_backends(world: World, rule: str) -> str:
    """Describe the revisions and weights of a route rule. Each backend Service selects one graph."""
    if ROUTE not in world.tree():
        return ""
    graphs, services = _graphs(world), _services(world)
    rules = [mapping(entry) for entry in sequence(at(read_document(world, ROUTE), "spec", "rules"))]
    refs = [
        mapping(ref)
        for entry in rules
        if str(entry["name"]).startswith(rule)
        for ref in sequence(entry["backendRefs"])
    ]
    return ", ".join(f"{_revision_alias(graphs[services[str(ref['name'])]])} {ref['weight']}" for ref in refs)


def _services(world: World) -> dict[str, str]:
    """Return the name of the graph that each Service selects."""
    paths = [path for path in world.tree() if path.startswith(f"{FOLDER}/traffic/service-")]
    services = [read_document(world, path) for path in paths]
    graph = "nvidia.com/dynamo-graph-deployment-name"
    return {
        text(at(service, "metadata", "name")): text(at(service, "spec", "selector", graph))
        for service in services
    }

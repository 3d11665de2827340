"""Check the output branch as other tools read it: kubectl builds it, the CRDs accept it, and an API server
adds no defaults. Also check that every commit of a long history is safe to apply.
"""

from collections.abc import Iterator
from copy import deepcopy
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

import jsonschema
import pytest
import yaml

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.workloads.routes.gateway_api.lint import lint_route
from tests import gitrepo
from tests.golden.routed_example import ROLLOUT_GATES, commit_revision, merge_steps, start_example
from tests.project.checkout import ROOT, build_kustomization, read_yaml_documents
from tests.reconcile.support.world import World
from tests.shared import shared
from tests.workloads.routes.gateway_api.objects import CHECKS, CRDS

pytestmark = pytest.mark.slow

type Objects = dict[tuple[str, str, str], Any]
"""Objects by kind, namespace and name."""
PARTS: dict[tuple[tuple[Path, bytes], ...], Objects] = {}

EXAMPLES = ("worked-example", "routed-example")
SNAPSHOTS = [stop for name in EXAMPLES for stop in sorted((ROOT / "tests/golden" / name).iterdir())]
"""The golden snapshots of the output branch, one folder each."""
ROUTED = [stop for stop in SNAPSHOTS if stop.parent.name == "routed-example"]
PRUNE = "kustomize.toolkit.fluxcd.io/prune"


def snapshot_id(stop: Path) -> str:
    return f"{stop.parent.name}/{stop.name}"


def by_name(objects: list[Any]) -> Objects:
    """Index objects by kind, namespace and name, and assert that none is duplicated."""
    indexed = {(o["kind"], o["metadata"].get("namespace", ""), o["metadata"]["name"]): o for o in objects}
    assert len(indexed) == len(objects)
    return indexed


@cache
def build_indexed(folder: Path) -> Objects:
    return by_name(build_kustomization(folder))


def build_part(folder: Path) -> Objects:
    """Build one folder, cached by its contents because most folders repeat from one snapshot to the next."""
    files = tuple((path.relative_to(folder), path.read_bytes()) for path in sorted(folder.rglob("*.yaml")))
    if files not in PARTS:
        PARTS[files] = build_indexed(folder)
    return PARTS[files]


def parts(root: Path, half: str = "*") -> list[Path]:
    """Return the folders that can be applied alone: each workload's `capacity` and `traffic`, and
    `_others`.
    """
    alone = [*root.glob(f"*/*/{half}/kustomization.yaml"), *root.glob("*/_others/kustomization.yaml")]
    return [path.parent for path in alone]


def managed_objects(objects: Objects) -> list[Any]:
    labels = [(obj, obj["metadata"].get("labels", {})) for obj in objects.values()]
    return [
        obj
        for obj, obj_labels in labels
        if obj_labels.get("app.kubernetes.io/managed-by") == "gitops-rollout"
    ]


@cache
def schema(kind: str, version: str) -> Any:
    (crd,) = read_yaml_documents(shared("data/gateway/crds", CRDS[kind]))
    (matching,) = [
        entry for entry in crd["spec"]["versions"] if f"{crd['spec']['group']}/{entry['name']}" == version
    ]
    return matching["schema"]["openAPIV3Schema"]


def schema_of(value: Any) -> Any:
    return schema(value["kind"], value["apiVersion"])


def with_defaults(shape: Any, value: Any) -> Any:
    """Fill in the schema's defaults at every depth, as the API server does."""
    match value:
        case dict():
            fields = shape.get("properties", {})
            missing = {k: deepcopy(part["default"]) for k, part in fields.items() if "default" in part}
            whole, other = {**missing, **value}, shape.get("additionalProperties") or {}
            return {name: with_defaults(fields.get(name, other), child) for name, child in whole.items()}
        case list():
            return [with_defaults(shape.get("items", {}), child) for child in value]
        case _:
            return value


@pytest.mark.parametrize("stop", SNAPSHOTS, ids=snapshot_id)
def test_kubectl_builds_every_part_alone_and_the_root_is_all_of_them(stop: Path) -> None:
    alone = [obj for path in parts(stop / "rollouts") for obj in build_part(path).values()]
    assert build_indexed(stop / "rollouts") == by_name(alone)


@pytest.mark.parametrize("half", ["capacity", "traffic"])
@pytest.mark.parametrize("stop", SNAPSHOTS, ids=snapshot_id)
def test_aggregate_contains_the_capacity_or_traffic_of_every_workload(stop: Path, half: str) -> None:
    halves = [obj for path in (stop / "rollouts").glob(f"*/*/{half}") for obj in build_part(path).values()]
    aggregate = stop / "rollouts" / f"_{half}"
    assert aggregate.exists() == bool(halves) == (half == "capacity" or stop in ROUTED)
    assert not halves or build_indexed(aggregate) == by_name(halves)


@pytest.mark.parametrize("stop", ROUTED, ids=snapshot_id)
def test_rendered_objects_pass_the_crd_schemas_and_our_validation(stop: Path) -> None:
    checked = [obj for obj in build_indexed(stop / "rollouts").values() if obj["kind"] in CRDS]
    assert checked
    for obj in checked:
        assert list(jsonschema.Draft7Validator(schema_of(obj)).iter_errors(obj)) == []
        assert CHECKS[obj["kind"]](obj) == ()
        assert obj["kind"] != "HTTPRoute" or lint_route(obj) == ()


@pytest.mark.parametrize("stop", ROUTED, ids=snapshot_id)
def test_the_api_server_adds_nothing_to_what_is_rendered(stop: Path) -> None:
    rendered = managed_objects(build_indexed(stop / "rollouts"))
    assert rendered
    assert [with_defaults(schema_of(obj), obj) for obj in rendered] == rendered


def test_fixtures_cover_every_kind_and_defaulting_fills_missing_fields() -> None:
    attached = build_indexed(ROOT / "tests/golden/routed-example/01-attach/rollouts")
    team_route = attached["HTTPRoute", "serving", "chat"]
    assert {obj["kind"] for obj in managed_objects(attached)} == set(CRDS)
    assert (
        with_defaults(schema_of(team_route), team_route)["spec"]["rules"][0]["backendRefs"][0]["weight"] == 1
    )


class Commit(NamedTuple):
    """The output branch at one commit. `by_us` is False for the merge of a gate."""

    workload: Any
    traffic: Objects
    everything: Objects
    by_us: bool


@pytest.fixture(scope="module")
def line(tmp_path_factory: pytest.TempPathFactory) -> list[Commit]:
    """Every commit of this history: attach, abort a rollout of rB halfway, complete rC, then start
    rB again.
    """
    world = start_example(tmp_path_factory.mktemp("line"))
    attach, up = ROLLOUT_GATES[:2], ROLLOUT_GATES[2:]
    merge_steps(world, *attach)
    commit_revision(world, "rB")
    world.settle()
    merge_steps(world, *up[:5])
    world.poll(Command.ABORT)
    merge_steps(world, "drained", "complete")
    for revision, steps in (("rC", up), ("rB", up[:2])):
        commit_revision(world, revision)
        world.settle()
        if revision == "rB":
            world.poll(Command.RETRY)  # the abort has rejected it
        merge_steps(world, *steps)
    return list(commits(world))


def commits(world: World) -> Iterator[Commit]:
    blobs: dict[str, Any] = {}
    log = gitrepo.git(world.output, "log", "--first-parent", "--reverse", "--format=%H %an", "main")
    for oid, _, author in (entry.partition(" ") for entry in log.splitlines()):
        files = {path: blob for path, blob in world.tree(oid).items() if not path.endswith(".gitattributes")}
        for blob in files.values():
            blobs[blob] = blobs.get(blob) or yaml.load(
                gitrepo.git(world.output, "cat-file", "-p", blob), yaml.CSafeLoader
            )
        read = {path: blobs[blob] for path, blob in files.items()}
        objects = {path: obj for path, obj in read.items() if "metadata" in obj and "seal" not in obj}
        (workload,) = [obj for obj in objects.values() if obj["kind"] == "ModelServing"]
        traffic = [obj for path, obj in objects.items() if "/traffic/" in path]
        yield Commit(workload, by_name(traffic), by_name([*objects.values()]), author != "Ada")


def backend_refs(traffic: Objects) -> set[tuple[str, str]]:
    """Return the kind and name of every backend that the routes refer to."""
    rules = [rule for obj in traffic.values() for rule in obj["spec"].get("rules", [])]
    return {(ref["kind"], ref["name"]) for rule in rules for ref in rule["backendRefs"]}


def test_pool_is_published_before_a_route_refers_to_it(line: list[Commit]) -> None:
    new = [(a, backend_refs(b.traffic) - backend_refs(a.traffic)) for a, b in pairwise(line)]
    assert sum(len(refs) for _, refs in new) == 4
    for before, refs in new:
        assert refs <= {(kind, name) for kind, _, name in before.traffic}


def test_referenced_or_prune_protected_objects_are_never_deleted(line: list[Commit]) -> None:
    gone = [(a, b, key) for a, b in pairwise(line) for key in a.everything.keys() - b.everything.keys()]
    assert [key[0] for _, _, key in gone] == ["HTTPRoute", "InferencePool", "InferencePool"]
    for before, after, (kind, namespace, name) in gone:
        annotations = before.everything[kind, namespace, name]["metadata"].get("annotations", {})
        assert annotations.get(PRUNE) == ("enabled" if kind == "InferencePool" else None)
        assert (kind, name) not in backend_refs(before.traffic) | backend_refs(after.traffic)


def test_service_never_changes_pods_and_traffic_in_one_commit(line: list[Commit]) -> None:
    for before, after in pairwise(line):
        pods = before.workload["spec"] != after.workload["spec"]
        requests = [specs(before.traffic), specs(after.traffic)]
        assert not (after.by_us and pods and requests[0] != requests[1])


def test_no_merge_of_a_gate_touches_traffic(line: list[Commit]) -> None:
    merges = [(a, b) for a, b in pairwise(line) if not b.by_us]
    assert len(merges) == 20
    assert all(before.traffic == after.traffic for before, after in merges)


def specs(objects: Objects) -> dict[tuple[str, str, str], Any]:
    return {key: obj["spec"] for key, obj in objects.items()}

"""Invariants that every commit of a rollout with a router policy must satisfy."""

import json
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from tests.planner.support.managed_routers import POLICY_FILE, ManagedStage, workers_for_routers
from tests.planner.support.stage import FILE, HOME
from tests.planner.support.traffic_simulation import parse_yaml

FENCED = {FILE, POLICY_FILE}
"""The only files that a commit which changes the router policy may touch."""


def body_of(files: Mapping[str, bytes]) -> Object:
    return mapping(json.loads(files[POLICY_FILE])) if POLICY_FILE in files else {}


def is_in_policy(files: Mapping[str, bytes], revision: Json) -> bool:
    """Check that the router policy assigns workers to the routers of a revision."""
    return isinstance(revision, str) and bool(workers_for_routers(body_of(files), revision))


def state_of(files: Mapping[str, bytes]) -> Object:
    return mapping(parse_yaml(files.get(FILE)).get("state"))


def serving_revisions(body: Object) -> Iterator[tuple[Json, Json, Json]]:
    """Yield the revisions of router, prefill and decode that may serve one request together."""
    routers = [at(binding, "routerRevision") for binding in sequence(body.get("routerRevisionBindings"))]
    for router in {at(body, "default", "workerRevision"), *routers}:
        workers = workers_for_routers(body, str(router))
        worker = workers.get("workerRevision")
        yield router, workers.get("prefillRevision", worker), workers.get("decodeRevision", worker)


def routerless_revisions(files: Mapping[str, bytes]) -> list[str]:
    """Return the revisions whose graph is being removed or has no routers left."""
    graphs = map(mapping, sequence(state_of(files).get("graphs")))
    return [
        str(graph["revision"])
        for graph in graphs
        if graph["stage"] == "leaving"
        or (graph["stage"] == "serving" and at(graph, "replicas", "Frontend") == 0)
    ]


def assert_router_invariants(stage: ManagedStage, *, late: bool = False) -> None:
    """Check the invariants on every commit.

    Pass `late` if a deadline has expired: stable may then get traffic before the policy lists its routers.
    """
    versions = [files for files in stage.line.versions if FILE in files]
    for before, after in pairwise(versions):
        changed = {path for path in {*before, *after} if before.get(path) != after.get(path)}
        assert POLICY_FILE not in changed or changed <= FENCED, changed
    for files in versions:
        _assert_traffic_targets_bound(files, late=late)
        if body_of(files):
            assert all(len(set(triple)) == 1 for triple in serving_revisions(body_of(files)))
            assert not [revision for revision in routerless_revisions(files) if is_in_policy(files, revision)]
    assert_versions_grow(stage.bodies())
    assert f"{HOME}/traffic/kustomization.yaml" in stage.line.files
    assert b"router-policy" not in stage.line.files[f"{HOME}/traffic/kustomization.yaml"]


def _assert_traffic_targets_bound(files: Mapping[str, bytes], *, late: bool) -> None:
    state = state_of(files)
    header, weight = at(state, "published", "header"), at(state, "published", "weight")
    if header or weight:
        assert is_in_policy(files, state.get("candidate"))
    if weight != 100 and body_of(files) and not late:
        assert is_in_policy(files, state.get("stable"))


def assert_versions_grow(bodies: Sequence[Object]) -> None:
    numbers = [int(str(body["policyVersion"])) for body in bodies]
    assert numbers == sorted(set(numbers))

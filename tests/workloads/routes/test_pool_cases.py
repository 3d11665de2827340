"""The target port and the selector of each revision's InferencePool.

Test names start with the number of a case in the outside data, and of its item.
"""

from copy import replace

import pytest
import yaml

from gitops_rollout.api.json_values import Json, Object, at, sequence
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.routes.gateway_api.schema.inferencepool import pool_problems
from gitops_rollout.workloads.routes.pools import NoPool, build_pool
from tests.planner.support.routed import GATEWAY as TERMS
from tests.planner.support.routed import RoutedStage, mid_rollout, routed_policy
from tests.workloads.modelserving.manifests import case_manifest, pod, role, serving
from tests.workloads.routes.route_specs import (
    GATEWAY,
    KEY,
    build_revision,
    documents_of,
    labelled_revision,
    parse_rollout_spec,
    resolved_gateway,
)

KTHENA = "modelserving.volcano.sh"


def test_53_1_undeclared_port_is_reported_with_the_declared_one() -> None:
    (note,) = undeclared_port_notes(listening("engine:a", [8000]), 8300)
    assert "8300" in note
    assert "declares 8000" in note


def test_53_2_each_revision_has_its_own_port() -> None:
    before, after = (port_of_router(name) for name in ("before", "after"))
    revisions = [
        labelled_revision(serving(role(entry=listen("engine:1", [port])))) for port in (before, after)
    ]
    ports = [
        build_pool(MODEL_SERVING, KEY, revision, resolved_gateway(GATEWAY)).port for revision in revisions
    ]
    assert ports == [8000, 8300]


@pytest.mark.parametrize("ports", [[], [{"number": 8000}] * 2, [{"number": 0}], [{"number": 65536}]])
def test_53_3_pool_ports_must_be_present_unique_and_in_range(ports: list[Json]) -> None:
    (value,) = documents_of("53-inferencepool-target-port", "bad-pool.yaml")
    value["spec"]["targetPorts"] = ports
    assert [problem.path.startswith("spec.targetPorts") for problem in pool_problems(value)] == [True]


def test_53_4_port_declared_only_by_a_sidecar_is_reported() -> None:
    sidecar: Json = {"name": "proxy", "image": "proxy:1", "ports": [{"containerPort": 8300}]}
    (note,) = undeclared_port_notes(listening("engine:a", [8000], sidecar), 8300)
    assert "only a sidecar declares it" in note


def port_of_router(file: str) -> int:
    """Read the router's port from a graph in the outside data."""
    router, *_ = sequence(at(case_manifest("53", file), "spec", "components"))
    (container,) = sequence(at(router, "podTemplate", "spec", "containers"))
    return int(str(at(sequence(at(container, "ports"))[0], "containerPort")))


def listen(image: str, ports: list[int]) -> Object:
    return pod(image, ports=[{"containerPort": port} for port in ports])


def listening(image: str, ports: list[int], *sidecars: Json) -> Object:
    entry = listen(image, ports)
    containers: list[Json] = [*sequence(at(entry, "spec", "containers")), *sidecars]
    return serving(role(entry={"spec": {"containers": containers}}))


def undeclared_port_notes(value: Object, port: int) -> list[str]:
    """Return the PORT_UNDECLARED notes that appear when a route is first configured."""
    stage = RoutedStage(value, routed_policy(terms=replace(TERMS, port=port)))
    messages: list[str] = []
    for _ in range(4):
        notes = stage.run_pass().plan.notes
        messages += [
            str(note) for note in notes if note.code == "PORT_UNDECLARED" and str(note) not in messages
        ]
    return messages


def as_kthena(labels: dict[str, str]) -> dict[str, str]:
    """Translate the labels of a case's pod to Kthena's, treating the router as its role's entry pod."""
    entry = {f"{KTHENA}/entry": "true"} if labels["component"] == "router" else {}
    identity = {f"{KTHENA}/name": "chat", f"{KTHENA}/role": "decode"}
    return {**identity, "gitops-rollout.io/revision": labels["nvidia.com/dgd-revision"], **entry}


def test_54_1_54_2_two_pools_cover_all_entry_pods_and_share_none() -> None:
    pods = {
        value["metadata"]["name"]: as_kthena(value["metadata"]["labels"])
        for value in documents_of("54-inferencepool-selector-overlap", "pods.yaml")
    }
    stable = build_pool(MODEL_SERVING, KEY, labelled_revision(serving()), TERMS)
    selectors = [{**stable.selector, "gitops-rollout.io/revision": revision} for revision in ("r-a", "r-b")]
    chosen = [
        {name for name, labels in pods.items() if selector.items() <= labels.items()}
        for selector in selectors
    ]
    assert chosen == [{"rt-r-a-0", "rt-r-a-1"}, {"rt-r-b-0", "rt-r-b-1"}]


def test_54_3_a_selector_cannot_be_written_at_all() -> None:
    for file in ("bad-empty.yaml", "bad-no-revision.yaml"):
        (value,) = documents_of("54-inferencepool-selector-overlap", file)
        own = yaml.safe_dump({"gateway": {"selector": value["spec"]["selector"]}})
        _, (problem,) = parse_rollout_spec(own)
        assert (problem.path, problem.code) == ("spec.gateway.selector", "UNKNOWN_FIELD")


def test_54_3_a_label_that_no_pod_of_this_workload_has_adopts_nothing() -> None:
    gateway = replace(TERMS, adopt=("app", "birch-graph"))
    with pytest.raises(NoPool, match="app=birch-graph"):
        build_pool(MODEL_SERVING, KEY, build_revision(serving()), gateway)


def test_54_4_pool_gets_no_traffic_until_its_pods_are_confirmed_serving() -> None:
    stage = mid_rollout()
    assert stage.traffic == ([], [("engine:a", 100)])
    stage.through("canary")
    assert stage.traffic == ([], [("engine:a", 100)])
    assert len([name for name in stage.files if name.startswith("pool-")]) == 2


def test_54_5_a_label_value_that_is_too_long_is_refused() -> None:
    label = f"{{key: {KTHENA}/revision, value: {'a' * 64}}}"
    _, (problem,) = parse_rollout_spec(f"{GATEWAY}\nadopt: {{revisionLabel: {label}}}")
    assert problem.path == "spec.adopt.revisionLabel.value"

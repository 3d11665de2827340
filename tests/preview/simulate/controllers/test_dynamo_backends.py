"""The simulated Dynamo operator reproduces the real one with managed updates, LeaderWorkerSets and Grove. See
docs/reference/compatibility.md.
"""

from collections import Counter
from collections.abc import Mapping

import pytest

from gitops_rollout.api.controllers import Dynamo as Way
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from gitops_rollout.workloads.dynamograph.controllers import CONTROLLERS, in_releases
from tests.preview.simulate.support.graph_runs import beta

EIGHT = {"Frontend": 1, "Decode": 8}


def graph(image: str, sizes: Mapping[str, int] = EIGHT, restart: str = "") -> Manifest:
    raw = beta(image, sizes).replace(b"spec:\n", f"spec:\n  restart: {{id: {restart}}}\n".encode(), 1)
    raw = raw if restart else beta(image, sizes)
    (document,) = load(raw, Limits())
    assert isinstance(document.value, dict)
    return Manifest(raw, document.value)


def settled(way: Way, live: Manifest, start: int = 4, release: str = "v1.4") -> DynamoOperator:
    (behavior,) = in_releases(CONTROLLERS[way], release)
    dynamo = DynamoOperator(version=behavior, startup_ticks=start)
    while dynamo.tick([live]):
        pass
    return dynamo


def ready(dynamo: DynamoOperator, component: str = "Decode") -> int:
    return sum(pod.ready for pod in dynamo.pods if pod.component == component)


def generation_sizes(dynamo: DynamoOperator, component: str = "Decode") -> list[int]:
    """Count the pods of each generation, the largest first."""
    counts = Counter(pod.made_from for pod in dynamo.pods if pod.component == component)
    return sorted(counts.values(), reverse=True)


def half_way(way: Way, left: int) -> DynamoOperator:
    """Return an operator in mid-update, with `left` pods of the old generation remaining."""
    dynamo = settled(way, graph("a"))
    old = {pod.uid for pod in dynamo.pods if pod.component == "Decode"}
    while sum(pod.uid in old for pod in dynamo.pods) > left:
        dynamo.tick([graph("b")])
        assert ready(dynamo) >= 6
    return dynamo


@pytest.mark.parametrize("left", [4, 2, 0])
def test_rollback_in_mid_update_removes_the_new_workers_at_once(left: int) -> None:
    dynamo = half_way(Way.MANAGED, left)
    dynamo.tick([graph("a")])
    assert (ready(dynamo), generation_sizes(dynamo)) == (left, [8])


def test_rollback_after_a_finished_update_is_gradual() -> None:
    dynamo = settled(Way.MANAGED, graph("a"))
    while dynamo.tick([graph("b")]):
        pass
    while dynamo.tick([graph("a")]):
        assert ready(dynamo) >= 6


def test_manifest_with_a_new_restart_id_is_refused_in_mid_update() -> None:
    first, broken, back = graph("a", restart="r1"), graph("b", restart="r1"), graph("a", restart="r9")
    dynamo = settled(Way.MANAGED, first)
    dynamo.tick([broken])
    assert "cannot be changed while a rolling update is InProgress" in dynamo.refusal(broken, back)
    assert dynamo.refusal(broken, first) == ""
    while dynamo.tick([broken]):
        pass
    assert dynamo.refusal(broken, back) == ""


def test_lws_keeps_both_generations_serving_after_update_and_rollback() -> None:
    dynamo = settled(Way.LWS, graph("a"))
    for image in ("b", "a"):
        while dynamo.tick([graph(image)]):
            pass
        assert generation_sizes(dynamo) == [8, 8]
        assert [len(reach.worker_sets) for reach in dynamo.reach] == [2]
    assert dynamo.tidy()
    assert generation_sizes(dynamo) == [8]


@pytest.mark.parametrize("way", [Way.MANAGED, Way.LWS])
def test_from_1_5_on_update_and_rollback_stop_a_quarter_of_the_workers(way: Way) -> None:
    dynamo, fewest = settled(way, graph("a"), release="v1.5"), 8
    for image in ["b"] * 7 + ["a"] * 30:
        dynamo.tick([graph(image)])
        fewest = min(fewest, ready(dynamo))
    assert (fewest, generation_sizes(dynamo), dynamo.tidy()) == (6, [8], False)


def test_grove_updates_without_surge() -> None:
    dynamo = settled(Way.GROVE, graph("a"))
    while dynamo.tick([graph("b")]):
        assert (sum(generation_sizes(dynamo)) <= 8, ready(dynamo) >= 7) == (True, True)
    assert generation_sizes(dynamo) == [8]

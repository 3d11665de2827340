"""Candidates that wait for a node, a quota or another rollout, on the real Kthena under streamed requests."""

import pytest

from tests.servers.api_server import wait_until
from tests.upstream.full_cluster.journey import DOWNTIME, LOAD_TIME, NO_SPARE, ONE_SPARE
from tests.upstream.full_cluster.serving import source_files
from tests.workloads.routes.kthena.files import NEW, OLD

pytestmark = pytest.mark.timeout(1200)


@pytest.mark.parametrize(
    ("capacity", "replicas", "spare"), [(ONE_SPARE, 2, 1), (None, 4, 3)], ids=["one-spare", "unlimited"]
)
def test_two_workloads_with_room_for_one_canary_both_finish(journey, capacity, replicas, spare):
    files = source_files(capacity, replicas) | source_files(capacity, replicas, "code")
    journey.deploy(files, gpus=2 * replicas + spare)
    with journey.streams("chat") as chat, journey.streams("code") as code:
        journey.update()
        journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 2 * replicas}
    assert journey.fewest_ready("app", "chat") == journey.fewest_ready("app", "code") == replicas
    assert len(journey.stage.merged) == 2
    assert set(chat) == set(code) == {"whole"}, (chat, code)


@pytest.mark.parametrize("limit", ["nodes", "quota"])
def test_candidate_waits_for_room_and_then_finishes(journey, limit):
    namespace = journey.stage.namespace
    journey.deploy(source_files(ONE_SPARE, replicas=1), gpus=1 if limit == "nodes" else 2)
    journey.nodes.set_quota(namespace, 1 if limit == "quota" else 2)
    with journey.streams() as ended:
        journey.update()
        journey.wait(hours=2)
        status = journey.status()
        assert {"nodes": "1 Insufficient nvidia.com/gpu", "quota": "exceeded quota: gpus"}[limit] in status
        assert {"nodes": "short of 1 GPU", "quota": "held by its queue or quota"}[limit] in status
        assert journey.state.rejected is None

        journey.nodes.add(1)
        journey.nodes.set_quota(namespace, 2)
        wait_until(journey.started)  # Kthena retries a refused pod after a backoff, in real time
        journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 1}
    assert len(journey.stage.merged) == 1
    assert set(ended) == {"whole"}, ended


def test_rollout_without_surge_fits_a_full_quota(journey):
    journey.nodes.set_quota(journey.stage.namespace, 2)
    journey.deploy(source_files(NO_SPARE, replicas=2), gpus=4)
    with journey.streams() as ended:
        journey.update()
        journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 2}
    assert set(ended) == {"whole"}, ended


def test_no_pod_stops_while_a_foreign_pod_would_take_its_gpu(journey):
    journey.deploy(source_files(NO_SPARE, replicas=2), gpus=2)
    journey.nodes.queue_foreign_pod()
    with journey.streams() as ended:
        journey.update()
        journey.wait(hours=2)
        assert "default/training-" in journey.status()
        assert journey.state.rejected is None
        assert (journey.ready(), journey.started()) == ({OLD: 2}, {})

        journey.nodes.delete_foreign_pods()
        journey.until_all("Stable")
    assert journey.ready() == {NEW: 2}
    assert journey.fewest_ready("app", "chat") == 1
    assert set(ended) == {"whole"}, ended


@pytest.mark.parametrize(
    ("capacity", "replicas"), [(NO_SPARE, 2), (DOWNTIME, 1)], ids=["no-spare", "downtime"]
)
def test_no_pod_stops_for_a_candidate_that_fits_no_node(journey, capacity, replicas):
    journey.deploy(source_files(capacity, replicas), gpus=replicas)
    journey.stage.change("nvidia.com/gpu: 1", "nvidia.com/gpu: 2", "chat/chat.yaml")
    with journey.streams() as ended:
        journey.wait(hours=1)
    assert "a pod needs 2 nvidia.com/gpu" in journey.status()
    assert (journey.ready(), journey.started()) == ({OLD: replicas}, {})
    assert set(ended) == {"whole"}, ended


def test_load_may_take_as_long_as_the_startup_probe_allows(journey):
    probe = {"httpGet": {"path": "/health", "port": 8000}, "periodSeconds": 10, "failureThreshold": 720}
    journey.deploy(source_files(ONE_SPARE, replicas=1, startupProbe=probe), gpus=2)
    journey.kubelet.load_time = 2.5 * LOAD_TIME
    journey.update()
    journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 1}

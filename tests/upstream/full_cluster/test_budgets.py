"""Good and bad revisions with at most one spare GPU, on the real Kthena under streamed requests."""

from datetime import timedelta

import pytest
import yaml

from tests.upstream.clients import IMAGE
from tests.upstream.full_cluster.journey import DOWNTIME, LOAD_TIME, NO_SPARE, ONE_SPARE
from tests.upstream.full_cluster.serving import source_files
from tests.workloads.routes.kthena.files import NEW, OLD

pytestmark = pytest.mark.timeout(900)
budgets = pytest.mark.parametrize(
    ("capacity", "spare"), [(NO_SPARE, 0), (ONE_SPARE, 1)], ids=["no-spare", "one-spare"]
)


@budgets
def test_good_revision_finishes_without_a_failed_stream(journey, capacity, spare):
    journey.deploy(source_files(capacity), gpus=4 + spare)
    with journey.streams() as ended:
        journey.update()
        journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 4}
    assert journey.fewest_ready("app", "chat") == 3 + spare
    assert len(journey.stage.merged) == 1
    assert set(ended) == {"whole"}, ended


@budgets
@pytest.mark.parametrize("weight", [50, 100])
def test_abort_keeps_every_ready_stable_pod_busy(journey, capacity, spare, weight):
    journey.deploy(source_files(capacity), gpus=4 + spare)

    def has_all_traffic():
        carried = min(100, 100 * journey.ready()[OLD] // (3 + spare))
        if journey.weights()[OLD] < carried:
            journey.turn()  # the pod may have become Ready after the last pass
        assert journey.weights()[OLD] in (carried, carried + 1)
        return carried == 100

    with journey.streams() as ended:
        journey.update()
        journey.until(lambda: journey.weights()[NEW] == weight)
        journey.break_candidate("flaky")
        journey.until(lambda: journey.state.rejected)
        kept = journey.ready()[OLD]
        if not has_all_traffic():
            journey.until(has_all_traffic)
        journey.until(lambda: journey.state.candidate is None and journey.ready() == {OLD: 4})
    assert journey.started()[OLD] == 4 - kept
    assert journey.fewest_ready("app", "chat") == 3 + spare
    assert set(ended) == {"whole", "faulty"}, ended


@budgets
def test_candidate_that_fails_every_request_loses_its_traffic_at_once(journey, capacity, spare):
    journey.deploy(source_files(capacity), gpus=4 + spare)
    with journey.streams() as ended:
        journey.update()
        journey.until(lambda: journey.weights()[NEW] == 50)
        journey.break_candidate("failing")
        journey.until(lambda: journey.state.rejected)
        assert journey.weights() == {OLD: 100}
        journey.until(lambda: journey.ready() == {OLD: 4}, hours=1.25)
    assert set(ended) == {"whole", "faulty"}, ended


def test_late_abort_restores_groups_of_two_pods_without_a_gang_scheduler(journey):
    journey.deploy(source_files(NO_SPARE, replicas=3, workers=1), gpus=6)
    with journey.streams() as ended:
        journey.update()
        journey.until(lambda: journey.ready() == {NEW: 6})
        journey.stage.run_command("abort")
        journey.until_all("Aborted")
    assert journey.ready() == {OLD: 6}
    assert journey.started() == {NEW: 6, OLD: 6}
    assert journey.fewest_ready("app", "chat") == 4
    assert set(ended) == {"whole"}, ended


def test_candidate_that_never_loads_returns_its_gpu(journey):
    journey.deploy(source_files(NO_SPARE, replicas=2), gpus=2)
    journey.kubelet.never_ready.add(IMAGE + NEW)
    with journey.streams() as ended:
        journey.update()
        journey.until_all("Failed")
    assert journey.ready() == {OLD: 2}
    assert journey.started() == {NEW: 1, OLD: 1}
    assert set(ended) == {"whole"}, ended


def test_single_replica_is_down_for_one_load(journey):
    journey.deploy(source_files(DOWNTIME, replicas=1), gpus=1)
    with journey.streams() as ended:
        journey.update()
        journey.until(journey.stage.gates)
        assert "downtime" in journey.status().lower()
        assert "refused" not in ended
        merged = journey.stage.now
        journey.until(lambda: journey.weights() == {NEW: 100})
        assert journey.stage.now - merged < LOAD_TIME + timedelta(minutes=25)
    assert set(ended) == {"whole", "refused"}, ended
    with journey.streams() as ended:
        journey.until_all("Stable")
    assert set(ended) == {"whole"}, ended
    assert journey.ready() == journey.started() == {NEW: 1}


@pytest.mark.parametrize("check", ["probe", "errors"])
def test_bad_single_replica_returns_to_stable_unaided(journey, check):
    journey.deploy(source_files(DOWNTIME, replicas=1), gpus=1)
    with journey.streams() as ended:
        journey.update()
        if check == "errors":
            journey.until(lambda: journey.weights() == {NEW: 100})
        journey.break_candidate("failing" if check == "probe" else "flaky")
        journey.until(lambda: journey.state.rejected)
        assert check in journey.status()
        journey.until(lambda: journey.weights() == {OLD: 100}, hours=1.25)
    assert ("faulty" in ended) is (check == "errors"), ended
    assert "cut" not in ended
    with journey.streams() as ended:
        journey.until(lambda: journey.state.candidate is None)
    assert set(ended) == {"whole"}, ended
    assert journey.started() == {NEW: 1, OLD: 1}
    assert len(journey.stage.merged) == 1


def test_abort_in_place_returns_from_larger_groups_without_a_spare_gpu(journey):
    policy = {"workload": "ModelServing/chat", "proof": "Cluster", "soak": "10h"}

    def in_place(files):
        document = yaml.safe_load(files["chat/rollout.yaml"])
        return files | {"chat/rollout.yaml": yaml.safe_dump(document | {"spec": policy})}

    journey.deploy(in_place(source_files(NO_SPARE)), gpus=4)
    larger = in_place(source_files(NO_SPARE, replicas=2, workers=1))
    journey.environment.commit({name: text.replace(OLD, NEW) for name, text in larger.items()})
    journey.until(lambda: journey.ready() == {NEW: 4})
    del journey.kubelet.ready_history[:-1]
    journey.stage.run_command("abort")
    journey.until_all("Aborted")
    assert journey.ready() == {OLD: 4}
    assert journey.fewest_ready("app", "chat") == 2

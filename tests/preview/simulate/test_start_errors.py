"""A pod that cannot start ends its rollout early, unless the error may pass or has passed."""

from datetime import timedelta

import pytest

from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from tests.preview.simulate.support.full_cluster import NO_SURGE, SURGE_ONE, gpu_source, prepare

pytestmark = pytest.mark.slow

MISSING = 'failed to resolve reference "registry.test/engine:b": registry.test/engine:b: not found'
DOWN = 'failed to do request: Head "https://registry.test/v2/": dial tcp 10.0.0.1:443: connection refused'
SECOND = timedelta(seconds=1)
NO_MAP = 'MountVolume.SetUp failed for volume "settings" : configmap "chat" not found'


def waiting(reason, message=""):
    container = {"name": "main", "state": {"waiting": {"reason": reason, "message": message}}}
    return {"phase": "Pending", "containerStatuses": [container]}


def roll_out(monkeypatch, status, *, minutes=None, events=(), kind="serving", capacity=SURGE_ONE):
    """Give the candidate's pods a status for their first minutes, and events as (minute, reason, message).

    Return the cause of the rollback, or None, and the minutes from the first such pod to the verdict.
    """
    simulation = prepare(gpu_source(kind, capacity, replicas=2), 0 if capacity == NO_SURGE else 4)
    world, listed, began, uids = simulation.world, ApiView.listed, [], set()

    def age():
        return (world.now - began[0]) / timedelta(minutes=1)

    def with_fault(self, version, name, namespace, labels):
        if name == "Event" and began:
            return tuple(
                {
                    "involvedObject": {"uid": uid},
                    "reason": reason,
                    "message": message,
                    "lastTimestamp": format_timestamp(began[0] + timedelta(minutes=minute)),
                }
                for uid in uids
                for minute, reason, message in events
                if minute <= age()
            )
        found = listed(self, version, name, namespace, labels)
        for pod in found if name == "Pod" else ():
            is_new = pod["spec"].get("nodeName") and pod["spec"]["containers"][0].get("image", "").endswith(
                "b"
            )
            if is_new and pod["status"]["conditions"][0]["status"] == "False":
                began.append(world.now)
                uids.add(pod["metadata"]["uid"])
                pod["status"]["conditions"][0]["lastTransitionTime"] = format_timestamp(began[0] + SECOND)
                if minutes is None or age() < minutes:
                    pod["status"] |= status
        return found

    monkeypatch.setattr(ApiView, "listed", with_fault)
    for snapshot in simulation.snapshots():
        if snapshot.state and snapshot.state.rejected:
            return snapshot.state.rejected.unhealthy, age()
    assert began
    assert world.snapshot.state.candidate is None
    return None, age()


@pytest.mark.parametrize(("kind", "capacity"), [("serving", NO_SURGE), ("graph", SURGE_ONE)])
def test_a_missing_image_is_rolled_back_well_before_the_deadline(monkeypatch, kind, capacity):
    cause, minutes = roll_out(monkeypatch, waiting("ErrImagePull", MISSING), kind=kind, capacity=capacity)
    assert cause.endswith(f"cannot start: {MISSING} (ErrImagePull)")
    assert 10 <= minutes <= 25


def test_a_missing_config_map_is_found_in_the_events(monkeypatch):
    events = [(minute, "FailedMount", NO_MAP) for minute in range(0, 40, 2)]
    cause, minutes = roll_out(monkeypatch, waiting("ContainerCreating"), events=events)
    assert NO_MAP in cause
    assert 10 <= minutes <= 25


def test_a_missing_claim_is_no_wait_for_room(monkeypatch):
    message = '0/1 nodes are available: persistentvolumeclaim "weights" not found. not found'
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
    cause, _ = roll_out(monkeypatch, {"phase": "Pending", "conditions": [condition], "containerStatuses": []})
    assert 'cannot start: persistentvolumeclaim "weights" not found' in cause


def test_an_evicted_pod_that_is_not_replaced_ends_the_rollout(monkeypatch):
    message = 'Usage of EmptyDir volume "cache" exceeds the limit "1Mi".'
    status = {"phase": "Succeeded", "containerStatuses": []}
    cause, minutes = roll_out(monkeypatch, status, events=[(0, "Evicted", message)])
    assert cause.endswith(f"is not replaced: {message} (Evicted)")
    assert minutes <= 25


@pytest.mark.parametrize(
    ("status", "minutes", "events"),
    [
        pytest.param(waiting("ImagePullBackOff", DOWN), 35, [], id="registry down"),
        pytest.param(waiting("ErrImagePull", MISSING), 8, [], id="pushed late"),
        pytest.param(
            waiting("ErrImagePull", MISSING), 35, [(0, "Failed", ""), (3, "Pulling", "")], id="long pull"
        ),
        pytest.param(waiting("ErrImagePull", MISSING), 18, [(5, "Failed", "")], id="pull without an event"),
        pytest.param(
            waiting("ContainerCreating"), 35, [(0, "FailedMount", NO_MAP), (3, "Pulling", "")], id="mounted"
        ),
    ],
)
def test_a_revision_whose_error_passes_finishes(monkeypatch, status, minutes, events):
    assert roll_out(monkeypatch, status, minutes=minutes, events=events)[0] is None

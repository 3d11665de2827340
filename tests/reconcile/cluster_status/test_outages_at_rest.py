"""The running service reports that nothing serves, although its passes skip the workload."""

import json
from copy import replace
from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.api.settings.integrations import NotificationFormat, NotifySettings
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.service import jobs
from gitops_rollout.service.sharding import ReplicaMembership
from tests.servers.kthena import MERGE
from tests.service.in_process import ANY_PORT, run_service, serve_post_handler

pytestmark = pytest.mark.slow
IMAGE = "registry.example.com/vllm:0.10.1"


class OnCall:
    """Runs the service, and collects its notifications."""

    def __init__(self, stage):
        self.stage = stage
        self.service = None
        self.events = []
        self.clock = datetime.now(UTC)

    def now(self, _zone):
        return self.clock

    def receive(self, body):
        self.events.append(json.loads(body))
        return 200, {}

    def is_paged_after(self, **span):
        self.clock += timedelta(**span)
        self.service.tick()
        return "rollout_outage{" in self.service.get("/metrics").text

    def set_crashing(self, *images):
        self.stage.player.stuck = set(images)
        self.stage.player.settle()


@pytest.fixture
def on_call(groups, caplog, monkeypatch):
    on_call = OnCall(groups)
    groups.now -= timedelta(days=1)
    monkeypatch.setattr(jobs, "datetime", on_call)
    with serve_post_handler(on_call.receive) as url:
        notify = (NotifySettings(name="hub", form=NotificationFormat.CLOUD_EVENTS, url=url),)
        settings = replace(read_settings(groups.settings), listen=ANY_PORT, notify=notify)
        with run_service(settings, caplog) as on_call.service:
            yield on_call


def settle(on_call):
    on_call.stage.until("Stable")
    on_call.stage.turn()
    assert not on_call.is_paged_after(minutes=1)


def test_crashing_pods_page_until_they_serve_again(on_call):
    settle(on_call)
    stage = on_call.stage
    on_call.set_crashing(IMAGE)
    assert on_call.is_paged_after(minutes=1)
    stage.team.commit({"notes.txt": "a commit that changes no workload"})
    assert on_call.is_paged_after(seconds=1)
    on_call.set_crashing()
    assert not on_call.is_paged_after(minutes=1)
    on_call.set_crashing(IMAGE)
    assert on_call.is_paged_after(minutes=1)
    first, recovery, second = on_call.events
    assert first["data"]["cause"].startswith("nothing serves; CrashLoopBackOff")
    assert (recovery["data"]["outage"], second["data"]["outage"]) == (False, True)
    assert first["id"] != second["id"]
    stage.unplug()
    assert on_call.is_paged_after(minutes=1)


def test_a_replica_that_runs_no_passes_notifies_too(on_call, monkeypatch):
    monkeypatch.setattr(ReplicaMembership, "owns", lambda _, job: job == "notify hub")
    settle(on_call)
    on_call.set_crashing(IMAGE)
    assert not on_call.is_paged_after(minutes=1)  # only the owner exports metrics
    assert [event["data"]["outage"] for event in on_call.events] == [True]


def test_unchanged_pods_are_not_observed_again(on_call, monkeypatch):
    settle(on_call)
    monkeypatch.setattr(ClusterObserver, "observation", lambda *_: pytest.fail("it was observed"))
    assert not on_call.is_paged_after(minutes=1)


def test_a_load_after_an_autoscaler_has_left_zero_pages_only_when_overdue(on_call, monkeypatch):
    stage, player = on_call.stage, on_call.stage.player
    stage.change("steps: [1, 50%, 100%]", "replicasFrom: Cluster", "policy.yaml")
    stage.change("  replicas: 4\n", "")
    settle(on_call)
    mark = type(player)._say
    monkeypatch.setattr(type(player), "_say", lambda *pod, ready: mark(*pod, ready=False))
    for replicas in (0, 1):
        stage.server.ask("PATCH", player.path, {"spec": {"replicas": replicas}}, MERGE)
        player.settle()
        assert not on_call.is_paged_after(hours=5)
    assert not on_call.is_paged_after(minutes=50)
    assert on_call.is_paged_after(minutes=20)

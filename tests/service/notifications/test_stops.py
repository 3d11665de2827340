"""Every abort and rollback reaches the log and each receiver, whatever happens to the service."""

import shutil
from copy import replace
from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.settings.integrations import NotifySettings
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.reconciler import Reconciler
from gitops_rollout.service.history import stops
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.settings_reload import ActiveSettings
from tests import gitrepo
from tests.abort.troubles import STABLE, depend_on, settings_of, start_canaries
from tests.cli.shell import run
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, image
from tests.servers.troubled import REFUSES, WORKS, serve_troubled

pytestmark = pytest.mark.slow
ABORT = Command(CommandKind.ABORT, reason="p99 is 9s", by="Mel <mel@example.test>")


@pytest.fixture
def world(tmp_path, monkeypatch):
    """Canaries that began a while ago. No stop counts as recent, so only a bookmark can lead to one."""
    monkeypatch.setattr(stops, "RECENT", timedelta(days=-1))
    world = World(tmp_path, datetime.now(UTC) - timedelta(minutes=10))
    start_canaries(world)
    return world


@pytest.fixture
def hub():
    with serve_troubled(WORKS) as hub:
        yield hub


def start_service(world, *hubs):
    """Return a function that runs a pass and the notifications, in a new process with an empty cache."""
    shutil.rmtree(world.cache, ignore_errors=True)
    receivers = tuple(NotifySettings(name=f"hub-{index}", url=hub.url) for index, hub in enumerate(hubs))
    jobs = ServiceJobs(ActiveSettings(replace(world.settings, notify=receivers)))

    def tick(*, notifies=True):
        jobs.poll_pipeline("test")
        for receiver in receivers if notifies else ():
            jobs.notify(receiver.name)

    return tick


def heard(hub):
    return [(event["data"]["name"], event["data"]["cause"]) for event in hub.events("rollout.stopped")]


def logged(caplog):
    return [record.fields["workload"] for record in caplog.records if "takes over" in record.getMessage()]


@pytest.mark.parametrize(
    "command", [ABORT, replace(Command.rollback("", ABORT.reason), by=ABORT.by)], ids=["abort", "rollback"]
)
def test_a_stop_while_the_service_is_down_is_reported_once_after_newer_commits(world, hub, caplog, command):
    start_service(world, hub)()
    world.poll(command)
    world.commit({"specs/chat.yaml": serving(image="engine:3", policy="chat")})
    while world.settle() and world.gates("chat/"):
        world.merge()
    assert image(world) == "engine:3"
    for _ in range(2):
        tick = start_service(world, hub)
        tick()
        tick()
    assert (heard(hub), len(logged(caplog))) == ([("chat", command.kind)], 1)
    (event,) = hub.events("rollout.stopped")
    assert (event["data"]["by"], event["data"]["reason"]) == ("Mel", "p99 is 9s")
    assert event["subject"] == "test/serving/ms/chat"


def test_a_rollback_is_reported_although_its_pass_fails(world, hub, caplog, monkeypatch):
    def refuse(*_):
        raise Refused("the rest of the pass fails")

    start_service(world, hub)()
    monkeypatch.setattr(Reconciler, "reconcile", refuse)
    with serve_troubled(WORKS) as prometheus:
        prometheus.released.set()
        config = depend_on(settings_of(world), "prometheus", prometheus.url, world.folder)
        result = run("once", "--config", config)
    assert (result.code, image(world, name="wrong")) == (1, STABLE)
    assert "ms/wrong" in result.err
    start_service(world, hub)()
    assert (heard(hub), len(logged(caplog))) == ([("wrong", "failure")], 1)


def test_a_kill_before_or_after_the_delivery_loses_nothing_and_keeps_the_id(world, hub):
    tick = start_service(world, hub)
    tick()
    world.poll(ABORT)
    tick(notifies=False)
    for _ in range(2):
        start_service(world, hub)()
    assert len({event["id"] for event in hub.events("rollout.stopped")}) == 1


@pytest.mark.parametrize("hidden_refs", ["accepted", "refused"])
def test_a_receiver_that_was_away_catches_up_without_repeats_for_others(world, hub, hidden_refs):
    if hidden_refs == "refused":
        gitrepo.install_hook(world.output, "update", 'case "$1" in refs/heads/*) ;; *) exit 1;; esac')
    with serve_troubled(REFUSES) as away:
        tick = start_service(world, away, hub)
        tick()
        world.poll(ABORT)
        tick()
        tick()
        away.mode = WORKS
        start_service(world, away, hub)()
    assert heard(away) == heard(hub) == [("chat", "abort")]


@pytest.mark.parametrize(("recent", "count"), [(timedelta(minutes=1), 0), (timedelta(days=9999), 1)])
def test_a_new_receiver_gets_only_recent_stops(world, hub, monkeypatch, recent, count):
    world.poll(ABORT)
    monkeypatch.setattr(stops, "RECENT", recent)
    start_service(world, hub)()
    assert len(heard(hub)) == count

"""Test that the dashboard of a running service follows Git, also on a replica that runs no passes."""

from copy import replace
from datetime import UTC, datetime

import pytest

from gitops_rollout.api.settings.settings import SettingsOrigin
from gitops_rollout.planner.state.format_version import FORMAT
from gitops_rollout.service.sharding import ReplicaMembership
from tests import gitrepo
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World
from tests.service.in_process import ANY_PORT, run_service

pytestmark = pytest.mark.slow

CHAT = "/api/v1/rollouts/test/serving/ms/chat"


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path, datetime.now(UTC))
    world.commit({"specs/chat.yaml": serving(), "specs/calm.yaml": serving("calm")})
    world.settle()
    return world


@pytest.fixture
def service(world, caplog):
    with run_service(replace(world.replica().settings, listen=ANY_PORT), caplog) as service:
        yield service


@pytest.fixture
def standby(service, monkeypatch):
    monkeypatch.setattr(ReplicaMembership, "owns", lambda *_: False)
    return service


def states(service):
    service.tick()
    return {row["name"]: row["state"] for row in service.get("/api/v1/rollouts").json()["rollouts"]}


def test_a_standby_shows_only_what_is_pushed(world, standby):
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    assert states(standby) == {"chat": "PassDue", "calm": "Stable"}
    detail = standby.get(CHAT).json()
    assert (len(detail["revisions"]), len(detail["events"])) == (1, 1)
    world.settle()
    assert states(standby) == {"chat": "WaitingForGate", "calm": "Stable"}
    detail = standby.get(CHAT).json()
    assert (len(detail["revisions"]), len(detail["events"])) == (2, 2)


@pytest.mark.parametrize("is_owner", [True, False], ids=["owner", "standby"])
def test_a_folder_without_a_pipeline_is_shown_until_it_is_deleted(world, caplog, monkeypatch, is_owner):
    files = {f"former/{path}": world.read(path) for path in world.tree()}
    gitrepo.commit_files(world.output, "main", files)
    settings = world.replica().settings
    pipeline = replace(settings.pipelines[0], origin=SettingsOrigin("settings.yaml"))
    monkeypatch.setattr(ReplicaMembership, "owns", lambda *_: is_owner)
    with run_service(replace(settings, pipelines=(pipeline,), listen=ANY_PORT), caplog) as service:
        for _ in range(3):
            service.tick()
            assert service.get("/").text.count("no pipeline writes the folder former/rollouts") == 1
        assert caplog.text.count("ROOT_UNOWNED") == is_owner
        gitrepo.commit_files(world.output, "main", dict.fromkeys(files))
        service.tick()
        assert "no pipeline writes" not in service.get("/").text


def test_a_standby_drops_a_workload_that_the_owner_has_deleted(world, standby):
    world.commit({"specs/chat.yaml": None})
    for _ in ("delete", "unprotected"):
        (gate,) = (report.gate_branch for report in world.poll().workloads if report.gate_branch)
        assert states(standby) == {"chat": "Withdrawing", "calm": "Stable"}
        gitrepo.merge(world.output, "main", gate)
    world.settle()
    assert states(standby) == {"calm": "Stable"}


def test_a_refused_spec_leaves_dashboard_and_metrics_with_its_file(world, service):
    world.commit({"specs/typo.yaml": serving("typo", replicas=-1)})
    assert states(service) == {"typo": "Refused", "chat": "Stable", "calm": "Stable"}
    assert "typo" in service.get("/metrics").text
    world.commit({"specs/typo.yaml": None})
    assert states(service) == {"chat": "Stable", "calm": "Stable"}
    metrics = service.get("/metrics").text
    assert ("typo" in metrics, "calm" in metrics) == (False, True)


def test_a_blocked_workload_has_a_page_and_history_is_in_plain_words(world, service):
    path = "rollouts/serving/calm/rollout.yaml"
    world.edit(
        {path: gitrepo.git(world.output, "show", f"main:{path}").replace(f"format: {FORMAT}", "format: 99")}
    )
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    assert states(service) == {"calm": "Blocked", "chat": "WaitingForGate"}
    page = service.get("/rollouts/test/serving/ms/calm")
    assert (page.status_code, "/codes/NEWER_FORMAT" in page.text) == (200, True)
    assert "Record the new revision" in service.get("/rollouts/test/serving/ms/chat").text


@pytest.mark.parametrize("changed", [(), ("chat",), ("chat", "calm")])
def test_a_restart_shows_all_workloads_however_many_its_pass_skips(world, service, caplog, changed):
    service.tick()
    for name in changed:
        world.commit({f"specs/{name}.yaml": serving(name, image="engine:2")})
    with run_service(service.passes.active_settings.settings, caplog) as restarted:
        expected = {name: "WaitingForGate" if name in changed else "Stable" for name in ("chat", "calm")}
        assert states(restarted) == expected
        assert restarted.get("/metrics").text.count("rollout_state{") == 2

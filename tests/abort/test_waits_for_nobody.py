"""A stop is pushed while the systems that cannot prevent it hang or refuse.

A hanging server answers only after the push, so a stop that waited for it would never come.
"""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.checks.probe import client
from gitops_rollout.checks.probe.prober import Prober
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.pipeline.runner import open_pipeline
from gitops_rollout.service.scheduler import JobScheduler
from gitops_rollout.service.settings_reload import ActiveSettings
from tests.abort.forge_rollout import start_rollout
from tests.abort.troubles import (
    CANDIDATE,
    STABLE,
    SYSTEMS,
    crash_candidate,
    depend_on,
    has_failed,
    settings_of,
    start_canaries,
    start_soak,
    state_of,
)
from tests.cli.shell import run
from tests.cluster.support.first_step import NEW, OLD
from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.testbed import MEL
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, image
from tests.servers.api_server import wait_until
from tests.servers.engine import Engine, Engines
from tests.servers.troubled import HANGS, REFUSES, WORKS, serve_troubled

pytestmark = pytest.mark.slow
each_trouble = pytest.mark.parametrize("mode", [HANGS, REFUSES])
each_system = pytest.mark.parametrize("system", SYSTEMS)


@contextmanager
def running_beside(troubled, action):
    """Run an action during the block, and let the server's requests end afterwards."""
    with ThreadPoolExecutor(1) as pool:
        try:
            yield pool.submit(action)
        finally:
            troubled.released.set()


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path, datetime.now(UTC) - timedelta(minutes=10))
    start_canaries(world)
    return world


@each_trouble
@each_system
@pytest.mark.parametrize("command", ["abort", "rollback"])
def test_a_command_is_pushed_first(world, command, system, mode):
    with serve_troubled(mode, lambda: image(world)) as troubled:
        config = depend_on(settings_of(world), system, troubled.url, world.folder)
        with running_beside(troubled, lambda: run(command, "chat", "--config", config)) as result:
            wait_until(lambda: image(world) == STABLE)
    assert result.result().code == 0, result.result().err
    # The source's head is asked for beside the output's, to date the veto.
    assert system == "source" or CANDIDATE not in troubled.witnessed
    assert image(world, name="busy") == CANDIDATE


@each_trouble
def test_a_rollback_to_a_former_stable_is_pushed_without_the_source(tmp_path, mode):
    world = World(tmp_path)
    for tag in (STABLE, CANDIDATE):
        world.commit({"specs/chat.yaml": serving(image=tag)})
        world.settle()
    while world.gates():
        world.merge()
        world.settle()
    assert image(world) == CANDIDATE
    with serve_troubled(mode) as troubled:
        config = depend_on(settings_of(world), "source", troubled.url, world.folder)
        with running_beside(troubled, lambda: run("rollback", "chat", "--config", config)) as result:
            wait_until(lambda: image(world) == STABLE)
    assert result.result().code == 0, result.result().err
    world.settle()
    assert image(world) == STABLE


@pytest.mark.parametrize("also_hangs", ["source", "forge", "receiver", "an earlier pipeline"])
def test_once_rolls_back_a_failed_check_while_another_workloads_check_hangs(world, also_hangs):
    with serve_troubled(WORKS) as prometheus, serve_troubled(HANGS) as other:
        prometheus.released = other.released
        settings = settings_of(world)
        settings["pipelines"][0]["metrics"] = {"url": prometheus.url}
        if also_hangs == "an earlier pipeline":
            (world.folder / "earlier").mkdir()
            earlier = World(world.folder / "earlier")
            settings["pipelines"].insert(0, settings_of(earlier)["pipelines"][0] | {"name": "earlier"})
            also_hangs = "source"
        config = depend_on(settings, also_hangs, other.url, world.folder)
        with running_beside(other, lambda: run("once", "--config", config)) as result:
            wait_until(lambda: image(world, name="wrong") == STABLE)
    assert "wrong" in result.result().out
    assert (image(world), image(world, name="busy")) == (CANDIDATE, CANDIDATE)


def test_once_obeys_an_abort_comment_while_the_source_hangs(tmp_path):
    with on_github(tmp_path) as ground, serve_troubled(HANGS) as source:
        site = start_rollout(ground, tmp_path)
        assert site.as_service("gate", "approve", "chat").code == 0
        request = site.gates("chat")[0]
        ground.comment(MEL, request.number, "/rollout abort")
        site.extra = {"source": {"url": f"{source.url}/source.git"}}
        with running_beside(source, site.serve) as result:
            wait_until(lambda: site.is_restored("chat"))
        replies = [comment.body for comment in ground.forge.comments(request) if "of mel" in comment.body]
    assert ["Aborted" in reply for reply in replies] == [True]
    assert "chat" in result.result().out + result.result().err


@each_trouble
@each_system
def test_once_rolls_back_a_crash_first(server, tmp_path, system, mode):
    stage = start_soak(server, tmp_path)
    crash_candidate(stage)
    with serve_troubled(mode, lambda: has_failed(stage)) as troubled:
        config = depend_on(stage.settings, system, troubled.url, tmp_path)
        with running_beside(troubled, lambda: run("once", "--config", config)):
            wait_until(lambda: has_failed(stage))
    assert system == "source" or all(troubled.witnessed)


@each_trouble
@each_system
def test_the_service_rolls_back_a_crash_that_begins_during_a_read(
    server, tmp_path, monkeypatch, system, mode
):
    stage, looks, look = start_soak(server, tmp_path), [], ServiceJobs._stop_or_watch
    monkeypatch.setattr(ServiceJobs, "_stop_or_watch", lambda *given: looks.append(look(*given)))
    with serve_troubled(mode) as troubled:
        depend_on(stage.settings, system, troubled.url, tmp_path)
        # A check without a Prometheus is a failure, so a receiver has something to be sent.
        settings = read_settings(
            stage.settings
            | {"interval": "1h" if mode == HANGS and system != "receiver" else "1s", "jitter": "0s"}
        )
        service = JobScheduler(ServiceJobs(ActiveSettings(settings)))
        service.sync_jobs()
        service.scheduler.start()
        try:
            with closing(service):
                try:
                    wait_until(lambda: troubled.witnessed)
                    if mode == HANGS and system != "receiver":
                        wait_until(lambda: looks)  # after this look, only a watch can show the crash
                    crash_candidate(stage)
                    wait_until(lambda: has_failed(stage))
                finally:
                    troubled.released.set()
        finally:
            service.jobs.forget(settings.pipelines[0].name)
    assert "restart" in state_of(stage)["rejected"]["unhealthy"]


@contextmanager
def probing(stage, candidate):
    """Start the candidate's probe, and yield a function that runs a pass with the same prober."""
    prober = Prober()

    def run_pass():
        settings = read_settings(stage.settings)
        with open_pipeline(settings, settings.pipelines[0]) as runner:
            runner.prober = prober
            return runner.run_pass(stage.now)

    with Engines(stage.server, stage.namespace, {OLD: Engine(), NEW: candidate}.get).answering():
        try:
            run_pass()
            yield prober, run_pass
        finally:
            prober.cancel()


@pytest.mark.parametrize("fault", ["silent", "loading"])
def test_a_crash_is_rolled_back_while_the_probe_hangs_or_is_refused(server, tmp_path, fault):
    stage, candidate = (
        start_soak(server, tmp_path, "{preset: probe, onFailure: Rollback}"),
        Engine(fault=fault),
    )
    with probing(stage, candidate) as (_, run_pass):
        wait_until(lambda: candidate.received)
        crash_candidate(stage)
        run_pass()
    assert "restart" in state_of(stage)["rejected"]["unhealthy"]


def test_a_failed_probe_is_rolled_back_before_prometheus_is_asked(server, tmp_path, monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)
    stage = start_soak(server, tmp_path, "{preset: probe, onFailure: Rollback}, errors")
    stage.now += timedelta(minutes=5)  # the failure of a young pod would need a second run
    with probing(stage, Engine(fault=500)) as (prober, run_pass):
        assert prober.finish()
        with serve_troubled(REFUSES, lambda: has_failed(stage)) as prometheus:
            depend_on(stage.settings, "prometheus", prometheus.url, tmp_path)
            run_pass()
    assert (has_failed(stage), all(prometheus.witnessed)) == (True, True)

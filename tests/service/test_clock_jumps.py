"""Jobs keep their pace when the wall clock is set, and liveness notices if no pass starts."""

import asyncio
from datetime import datetime, timedelta
from types import SimpleNamespace

import pytest
from apscheduler.executors.debug import DebugExecutor
from apscheduler.schedulers import base
from apscheduler.schedulers.base import BaseScheduler

from gitops_rollout.api.settings.integrations import NotifySettings
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.infra.net.retry_after import parse_retry_after
from gitops_rollout.service import scheduler, steady_scheduler
from gitops_rollout.service.http import probes
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.settings_reload import ActiveSettings
from gitops_rollout.service.sharding import ReplicaMembership

YEAR = 365 * 86_400


@pytest.fixture
def clock(monkeypatch):
    """The seconds that have passed, and those by which the wall clock has been set."""
    clock = SimpleNamespace(passed=0, jump=0)

    class Wall(datetime):
        @classmethod
        def now(cls, tz=None):
            return datetime(2026, 5, 1, tzinfo=tz) + timedelta(seconds=clock.passed + clock.jump)

    for module in (base, steady_scheduler):
        monkeypatch.setattr(module, "datetime", Wall)
    for module in (scheduler, steady_scheduler, probes):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: clock.passed))
    return clock


@pytest.fixture
def service(clock, monkeypatch):
    """A scheduler without threads, and the seconds at which each of its jobs ran."""
    runs = {"pass": [], "notify": [], "lease": []}
    for owner, method, job in (
        (scheduler.JobScheduler, "_run_pass", "pass"),
        (ServiceJobs, "notify", "notify"),
        (scheduler.JobScheduler, "renew_lease", "lease"),
    ):
        monkeypatch.setattr(owner, method, lambda _self, _name, job=job: runs[job].append(clock.passed))
    monkeypatch.setattr(scheduler, "_PoolExecutor", lambda _pool: DebugExecutor())
    monkeypatch.setattr(steady_scheduler.SteadyScheduler, "wakeup", lambda _self: None)
    pipeline = Pipeline(name="one", source=SourceSettings(url="/a"), output=OutputSettings(url="/b"))
    receiver = NotifySettings(name="hub", url="http://127.0.0.1:1")
    settings = Settings(pipelines=(pipeline,), interval=30, jitter=0, notify=(receiver,))
    jobs = scheduler.JobScheduler(ServiceJobs(ActiveSettings(settings), ReplicaMembership("me", object())))
    jobs.start_lease_renewal()
    jobs.sync_jobs()
    BaseScheduler.start(jobs.scheduler)
    return jobs, runs


@pytest.mark.parametrize("jump", [-YEAR, -600, 20, YEAR])
def test_every_job_keeps_its_pace(clock, service, jump):
    jobs, runs = service
    for clock.passed in range(100):
        if clock.passed == 42:
            clock.jump = jump
        assert jobs.scheduler._process_jobs() <= 5
    assert runs["pass"] == runs["notify"] == [0, 30, 60, 90]
    assert sorted(set(runs["lease"])) == [*range(0, 100, 5)]


@pytest.mark.parametrize("jump", [-600, 600])
def test_a_pass_that_is_requested_just_after_a_jump_starts_at_once(clock, service, jump):
    jobs, runs = service
    jobs.scheduler._process_jobs()
    clock.passed, clock.jump = 7, jump
    jobs.wake("one")
    jobs.scheduler._process_jobs()
    assert (runs["pass"], runs["notify"]) == ([0, 7], [0])


def test_liveness_fails_while_no_pass_starts(clock, service):
    jobs = service[0].jobs
    health = probes.HealthProbes(["one"], jobs.board, jobs.liveness)

    def status_at(seconds):
        clock.passed = seconds
        return asyncio.run(health.answer_livez(None)).status_code

    assert [status_at(1.2 * scheduler.MAX_BACKOFF_SECONDS), status_at(601)] == [200, 503]
    jobs.liveness.record_start("one", 601)
    assert status_at(1500) == 200
    jobs.liveness.record_end("one", 1500)
    assert [status_at(2000), status_at(2101)] == [200, 503]
    jobs.forget("one")
    assert status_at(9000) == 200


def test_a_retry_date_counts_from_the_servers_clock():
    assert parse_retry_after("Mon, 01 Jan 2091 10:00:30 GMT", "Mon, 01 Jan 2091 10:00:00 GMT") == 30

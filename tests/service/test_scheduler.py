"""Test that the scheduler runs each requested pass, and only once."""

from contextlib import closing
from queue import Queue
from threading import Event

from apscheduler.events import EVENT_JOB_MAX_INSTANCES

from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.liveness import Liveness
from gitops_rollout.service.scheduler import JobScheduler
from gitops_rollout.service.settings_reload import ActiveSettings
from gitops_rollout.service.trigger import Trigger


def test_a_request_just_as_a_pass_ends_starts_another(tmp_path, monkeypatch):
    pipeline = Pipeline(
        name="one",
        source=SourceSettings(url=str(tmp_path / "a")),
        output=OutputSettings(url=str(tmp_path / "b")),
    )
    settings = Settings(pipelines=(pipeline,), interval=3600, cache=str(tmp_path / "cache"))
    ended, dropped, record_end = Queue(), Event(), Liveness.record_end

    def end_slowly(liveness, name, now):
        record_end(liveness, name, now)
        ended.put(name)
        dropped.wait(60)

    monkeypatch.setattr(Liveness, "record_end", end_slowly)
    jobs = JobScheduler(ServiceJobs(ActiveSettings(settings)))
    jobs.scheduler.add_listener(lambda _: dropped.set(), EVENT_JOB_MAX_INSTANCES)
    jobs.sync_jobs()
    jobs.scheduler.start()
    with closing(jobs):
        assert ended.get(timeout=60) == "one"
        jobs.wake("one")
        assert ended.get(timeout=60) == "one"


def test_a_request_that_a_pass_has_served_starts_no_other():
    delays = []
    trigger = Trigger(Liveness(), lambda _, seconds: delays.append(seconds))
    trigger.request_pass("one")
    trigger.pass_started("one")
    trigger.pass_finished("one")
    assert delays == [0.0]

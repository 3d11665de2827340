"""The running service in an outage of Git: its schedule, and a standby replica."""

from datetime import UTC, datetime

import pytest

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.settings_reload import ActiveSettings

pytestmark = pytest.mark.slow


def open_jobs(canary):
    jobs = ServiceJobs(ActiveSettings(read_settings(canary.stage.settings)))
    return jobs, next(iter(jobs.active_settings.pipelines))


def fail_until_now(canary):
    """The service uses the real clock."""
    canary.behaviour = "failing"
    canary.stage.pace = int((datetime.now(UTC) - canary.stage.now).total_seconds())
    canary.tick()


@pytest.mark.parametrize("has_candidate", [True, False])
def test_service_backs_off_only_without_a_candidate(new_canary, has_candidate):
    canary = new_canary("HTTPRoute", applies=True)
    jobs, name = open_jobs(canary.start() if has_candidate else canary)
    with canary.without_git():
        jobs.poll_pipeline(name)
    assert (jobs.may_have_candidate(name), len(jobs.board.sorted_rows())) == (has_candidate, 1)


def test_standby_reports_the_due_rollback_and_changes_nothing(new_canary, monkeypatch):
    canary = new_canary("HTTPRoute", applies=True).start()
    fail_until_now(canary)
    jobs, name = open_jobs(canary)
    monkeypatch.setattr(type(jobs.replicas), "owns", lambda *_: False)
    with canary.without_git():
        jobs.poll_pipeline(name)
    (row,) = jobs.board.sorted_rows()
    assert (row.due_rollback.why, canary.share()) == ("failed", 50)

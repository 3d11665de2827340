"""Decide when the service's jobs run, using APScheduler.

There is one periodic job per pipeline, one per notification receiver, and one that renews this replica's
Lease. Each runs in its own thread and never overlaps with itself, so a hanging pipeline delays no other. A
pipeline that keeps failing is retried with exponential backoff, unless it may have a candidate. Webhooks and
cluster watches bring a pass forward through the `Trigger`.
"""

import logging
import random
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field

from apscheduler.events import EVENT_JOB_EXECUTED
from apscheduler.executors.pool import BasePoolExecutor
from apscheduler.jobstores.base import JobLookupError

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.service.jobs import ServiceJobs, shard_key
from gitops_rollout.service.pipeline.connections import import_clients
from gitops_rollout.service.sharding import RENEW_SECONDS
from gitops_rollout.service.steady_scheduler import SteadyScheduler
from gitops_rollout.service.trigger import Trigger
from gitops_rollout.service.urgent_passes import UrgentPasses

log = logging.getLogger("gitops_rollout")
_MAX_THREADS = 10_000
"""Effectively unlimited, so that hanging passes never starve others. Threads are created on demand."""
_LEASE_JOB = "replicas of this"
"""The id of the job that renews the Lease."""


Job = tuple[Callable[[str], None], str]
"""A job's function, and the name of the pipeline or receiver to call it with."""


MAX_BACKOFF_SECONDS = 300.0
"""The longest backoff in seconds, unless the interval is longer."""


def backoff_seconds(interval: float, failures: int) -> float:
    """Return the backoff in seconds, with jitter.

    `failures` counts the consecutive failures after the first.
    """
    backoff = max(interval, min(MAX_BACKOFF_SECONDS, interval * 2.0 ** min(failures, 20)))
    return backoff * random.uniform(0.8, 1.2)  # noqa: S311


class _PoolExecutor(BasePoolExecutor):  # type: ignore[misc]
    """An executor on a thread pool that the caller owns and can wait for.

    APScheduler's own shutdown waits while holding a lock that the running jobs may need.
    """

    def __init__(self, pool: ThreadPoolExecutor) -> None:
        super().__init__(pool)


@dataclass(frozen=True, slots=True)
class JobScheduler:
    """Starts the jobs at the interval of the active settings, and earlier on request."""

    jobs: ServiceJobs
    threads: ThreadPoolExecutor = field(default_factory=lambda: ThreadPoolExecutor(_MAX_THREADS))
    scheduler: SteadyScheduler = field(default_factory=SteadyScheduler)
    trigger: Trigger = field(init=False)
    urgent_passes: UrgentPasses = field(init=False)

    def __post_init__(self) -> None:
        """Connect the trigger, so that a request made during a pass starts another one after it."""
        self.scheduler.add_executor(_PoolExecutor(self.threads))
        object.__setattr__(self, "trigger", Trigger(self.jobs.liveness, self._reschedule))
        object.__setattr__(self, "urgent_passes", UrgentPasses(self.jobs.run_urgent_pass))
        self.jobs.watches.request_pass = self._request_pass
        self.scheduler.add_listener(lambda event: self._on_job_finished(event.job_id), EVENT_JOB_EXECUTED)

    def close(self) -> None:
        """Start no more jobs, and wait for the running ones."""
        self.scheduler.shutdown(wait=False)
        self.threads.shutdown()
        self.urgent_passes.close()

    def sync_jobs(self, before: Settings | None = None) -> None:
        """Add and remove jobs to match the active settings. A running pass is allowed to finish.

        After a reload, `before` holds the previous settings, and new or changed pipelines get a pass at once.
        """
        settings = self.jobs.active_settings.settings
        import_clients(settings)
        timing = settings.interval, settings.jitter
        longest_wait = max(settings.interval, MAX_BACKOFF_SECONDS) + settings.jitter
        self.jobs.liveness.expect_passes(
            self.jobs.active_settings.pipelines, 2 * longest_wait, time.monotonic()
        )
        wanted, existing = self._wanted_jobs(settings), {job.id for job in self.scheduler.get_jobs()}
        for name in existing - wanted.keys() - {_LEASE_JOB}:
            self.scheduler.remove_job(name)
            if name not in self.jobs.liveness.running_since:
                self.jobs.forget(name)
        # Existing jobs keep their schedule, unless the interval or the jitter changed.
        same_timing = before is not None and timing == (before.interval, before.jitter)
        for name in wanted.keys() - (existing if same_timing else set()):
            self._add_periodic_job(name, wanted[name], *timing)
        if before is not None:
            for pipeline in {*settings.pipelines} - {*before.pipelines}:
                self.trigger.request_pass(pipeline.name)

    def _wanted_jobs(self, settings: Settings) -> Mapping[str, Job]:
        passes = {pipeline.name: (self._run_pass, pipeline.name) for pipeline in settings.pipelines}
        return passes | {
            f"notify {receiver.name}": (self.jobs.notify, receiver.name) for receiver in settings.notify
        }

    def _run_pass(self, name: str) -> None:
        self.trigger.pass_started(name)
        with self.urgent_passes.beside_pass(name, self.jobs.active_settings.settings.interval):
            self.jobs.poll_pipeline(name)

    def _request_pass(self, name: str) -> None:
        self.trigger.request_pass(name)
        self.urgent_passes.request(name)

    def _add_periodic_job(self, name: str, job: Job, seconds: float, jitter: float) -> None:
        function, argument = job
        # A tick is skipped if the previous run is still going, but it is never dropped for being late.
        self.scheduler.add_job(
            function,
            "interval",
            args=[argument],
            id=name,
            seconds=seconds,
            jitter=jitter,
            max_instances=1,
            coalesce=True,
            misfire_grace_time=None,
            next_run_time=None,
            replace_existing=True,
        )
        self.scheduler.run_after(name, 0)

    def _on_job_finished(self, name: str) -> None:
        """After a job has run, back off if it keeps failing.

        A pass requested meanwhile overrides the backoff.
        """
        # The first failure is retried at the normal interval.
        failures = self.jobs.consecutive_failures[name] - 1
        if failures > 0 and not self.jobs.may_have_candidate(name):
            self._reschedule(name, backoff_seconds(self.jobs.active_settings.settings.interval, failures))
        self.trigger.pass_finished(name)

    def _reschedule(self, name: str, seconds: float) -> None:
        """Move the next run of a job to `seconds` from now."""
        # A reload may have removed the job.
        with suppress(JobLookupError):
            self.scheduler.run_after(name, seconds)

    def wake(self, name: str) -> None:
        """Run a pipeline's next pass as soon as possible, on this replica even if another one owns it."""
        self.jobs.woken.add(name)
        self._request_pass(name)

    def start_lease_renewal(self) -> None:
        """Renew this replica's Lease now and periodically, if the settings enable replicas."""
        if self.jobs.replicas.leases is not None:
            self.renew_lease("")
            self._add_periodic_job(_LEASE_JOB, (self.renew_lease, ""), RENEW_SECONDS, 0)

    def renew_lease(self, _: str) -> None:
        """Renew the Lease, and start a pass at once for each pipeline that this replica has gained."""
        replicas, logger = self.jobs.replicas, self.jobs.loggers.for_pipeline("replicas")
        owned_before, alive_before = self.jobs.owned_pipelines(), replicas.live_peers
        predecessors_before = replicas.live_predecessors
        # Installations that write other roots of the same branch, or use other pipeline names, are not
        # replicas of this one.
        pipelines = self.jobs.active_settings.settings.pipelines
        outputs = [f"{shard_key(pipeline)} {pipeline.output.root} {pipeline.name}" for pipeline in pipelines]
        try:
            replicas.renew(outputs, time.monotonic(), map(shard_key, pipelines))
        except RolloutError as error:
            logger.log_error(error)
            return
        logger.log_recovery("the leases of the replicas are readable again")
        if replicas.live_peers != alive_before:
            log.info("sharing the work with %s", ", ".join(sorted(replicas.live_peers)) or "nobody")
        if replicas.live_predecessors - predecessors_before:
            names = ", ".join(sorted(replicas.live_predecessors))
            log.warning("running no pass until these replicas of an earlier release have stopped: %s", names)
        owned = self.jobs.owned_pipelines()
        if replicas.live_peers == alive_before and not replicas.live_predecessors and owned_before - owned:
            log.info("another replica takes over %s", ", ".join(sorted(owned_before - owned)))
        for name in owned - owned_before:
            self.trigger.request_pass(name)

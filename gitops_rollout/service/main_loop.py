"""The main loop of `gitops-rollout run`: start-up, settings reload and shutdown.

`Service.run` starts the HTTP listeners and the scheduler. The scheduler runs the passes (one
poll-and-reconcile run of one pipeline each) in its own threads. The main thread then only waits for signals
and checks the settings file for changes.

Signals are read from a socket: Python writes the number of each signal to the socket given to
`signal.set_wakeup_fd`. A handler that sets a flag could run too late, if the signal arrives just as the main
thread starts to wait.
"""

import logging
import signal
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field
from socket import socket, socketpair

from gitops_rollout.api.errors import BadSettings, RolloutError
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.infra.cache.private_folder import private_folder
from gitops_rollout.infra.net import tracing
from gitops_rollout.service.http.endpoints import Endpoints
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.pipeline.connections import cache_folder
from gitops_rollout.service.scheduler import JobScheduler
from gitops_rollout.service.settings_reload import ActiveSettings, SettingsFile
from gitops_rollout.service.sharding import RENEW_SECONDS, ReplicaMembership

log = logging.getLogger("gitops_rollout")
_SETTINGS_CHECK_SECONDS = 5.0
"""Seconds between two checks of the settings file."""
_RELOAD_SIGNAL = bytes([signal.SIGHUP])
"""The byte that SIGHUP writes to the signal socket."""
_NO_SIGNAL = b""


@dataclass(frozen=True, slots=True)
class Service:
    """Runs the passes of all pipelines until it is stopped."""

    settings: Settings
    settings_file: SettingsFile | None = None
    """The file to reload the settings from; None disables reloading."""
    signal_sockets: tuple[socket, socket] = field(default_factory=socketpair)
    """The reading and the writing end of the socket pair that receives the signals."""

    def run(self) -> None:
        """Poll until SIGTERM or SIGINT, then let the running passes finish.

        SIGHUP, or a change of the settings file, reloads the settings.
        """
        reader, writer = self.signal_sockets
        writer.setblocking(False)
        for signal_number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            # Only a signal with a Python handler is written to the socket, so install an empty one.
            signal.signal(signal_number, lambda *_: None)
        previous_fd = signal.set_wakeup_fd(writer.fileno())
        with ExitStack() as stack:
            for signal_socket in self.signal_sockets:
                stack.enter_context(signal_socket)
            stack.callback(signal.set_wakeup_fd, previous_fd)
            stop_tracing = tracing.start_tracing()
            stack.callback(stop_tracing)

            active_settings = ActiveSettings(self.settings)
            replicas = stack.enter_context(_set_up_sharding(self.settings))
            jobs = ServiceJobs(active_settings, replicas)
            job_scheduler = JobScheduler(jobs)
            endpoints = stack.enter_context(closing(Endpoints(jobs, job_scheduler.wake)))
            endpoints.open(self.settings)
            job_scheduler.start_lease_renewal()
            job_scheduler.sync_jobs()
            job_scheduler.scheduler.start()
            stack.callback(job_scheduler.close)
            log.info(
                "polling every %d s: %s", self.settings.interval, ", ".join(jobs.active_settings.pipelines)
            )
            reader.settimeout(_SETTINGS_CHECK_SECONDS)
            # Any other signal, that is SIGTERM or SIGINT, ends the loop.
            while (received := _receive_signal(reader)) in (_NO_SIGNAL, _RELOAD_SIGNAL):
                # In some builds of Python, the scheduler's sleep follows the wall clock. A socket's does not.
                job_scheduler.scheduler.wakeup()
                if self.settings_file is not None and (
                    self.settings_file.changed() or received == _RELOAD_SIGNAL
                ):
                    _reload_settings(self.settings_file, job_scheduler, endpoints)
        log.info("stopped")


def _receive_signal(reader: socket) -> bytes:
    """Return the next signal number as one byte, or `_NO_SIGNAL` if the socket times out."""
    try:
        return reader.recv(1)
    except TimeoutError:
        return _NO_SIGNAL


@contextmanager
def _set_up_sharding(settings: Settings) -> Iterator[ReplicaMembership]:
    """Set up sharding between replicas if the settings enable it, and release this replica's Lease
    on exit.
    """
    if settings.replicas is None:
        yield ReplicaMembership()
        return
    # Imported lazily: the Kubernetes client is slow to load, and a single replica does not need it.
    from gitops_rollout.cluster.client.leases import KubernetesLeases, generate_replica_name  # noqa: PLC0415

    replica_name, folder = generate_replica_name(), cache_folder(settings) / "replicas"
    with (
        private_folder(folder),
        closing(KubernetesLeases(settings.replicas, replica_name, folder, int(RENEW_SECONDS))) as leases,
    ):
        yield ReplicaMembership(replica_name, leases)
        with suppress(RolloutError):
            leases.release()


def _reload_settings(settings_file: SettingsFile, job_scheduler: JobScheduler, endpoints: Endpoints) -> None:
    """Activate the settings in the file. If they are invalid, log that once and keep the current ones."""
    active = job_scheduler.jobs.active_settings
    before = active.settings
    try:
        settings = settings_file.read(settings_file.path)
        if settings.replicas != before.replicas:
            raise BadSettings("replicas: restart the service to change this setting")
        endpoints.open(settings)
    except BadSettings as error:
        if str(error) != active.reload_error:
            log.error("the new settings were refused, and the previous ones stay in effect: %s", error)
        active.reload_error = str(error)
        return
    active.activate(settings)
    job_scheduler.sync_jobs(before)
    log.info("the new settings are in effect: %s", ", ".join(active.pipelines))

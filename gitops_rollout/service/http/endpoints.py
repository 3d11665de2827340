"""Open the service's HTTP listeners and decide which routes each one serves.

The `listen` address serves everything: probes, metrics, the dashboard and webhooks. The optional
`metricsListen` address serves only probes and metrics, without a token. When the settings are reloaded, a
listener is restarted only if its address changed.
"""

import logging
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from gitops_rollout.api.errors import BadSettings, CredentialsRefused
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.forge.providers.credentials import secret_from_settings
from gitops_rollout.service.history.output_history import open_output_history
from gitops_rollout.service.jobs import ServiceJobs

if TYPE_CHECKING:
    from starlette.routing import BaseRoute

log = logging.getLogger("gitops_rollout")
Address = tuple[str, int]
_MAIN, _METRICS = "listen", "metricsListen"


@dataclass(slots=True)
class Endpoints:
    """Keeps the listeners in line with the settings. `wake` requests a pass of the named pipeline."""

    jobs: ServiceJobs
    wake: Callable[[str], None]
    main_address: Address | None = None
    """The address of the main listener."""
    _metrics_address: Address | None = None
    _auth: Secret | None = None
    _listeners: dict[str, tuple[Address, ExitStack]] = field(default_factory=dict)
    """By the name of the setting that holds the address."""

    def open(self, settings: Settings) -> None:
        """Start, move or stop listeners.

        If an address cannot be bound, raise BadSettings and change nothing.
        """
        before = self.main_address, self._metrics_address, self._auth
        tokens = settings.auth.tokens if settings.auth else None
        # While the listeners move, require a token if either the old or the new settings do.
        self._auth = tokens or self._auth
        self.main_address, self._metrics_address = settings.listen, settings.metrics_listen
        try:
            self._rebind()
        except BadSettings:
            self.main_address, self._metrics_address, auth = before
            self._rebind()
            self._auth = auth
            raise
        self._auth = tokens

    def close(self) -> None:
        while self._listeners:
            _, (_, listener) = self._listeners.popitem()
            listener.close()

    def _rebind(self) -> None:
        """Close the listeners whose address has changed, then open the missing ones."""
        wanted = {_MAIN: self.main_address, _METRICS: self._metrics_address}
        for setting, (address, _) in tuple(self._listeners.items()):
            if address != wanted[setting]:
                _, listener = self._listeners.pop(setting)
                listener.close()
        for setting, new_address in wanted.items():
            if new_address is not None and setting not in self._listeners:
                self._listen(setting, new_address)

    def _listen(self, setting: str, address: Address) -> None:
        # Imported lazily: the web server is slow to load.
        from gitops_rollout.service.http.server import serve_http  # noqa: PLC0415

        stack = ExitStack()
        url = stack.enter_context(serve_http(address, self._routes(setting), setting))
        self._listeners[setting] = address, stack
        log.info("the dashboard is at %s" if setting == _MAIN else "metrics are at %s/metrics", url)

    def _routes(self, setting: str) -> list["BaseRoute"]:
        from gitops_rollout.service.dashboard.live_data import LiveData  # noqa: PLC0415
        from gitops_rollout.service.dashboard.routes import Dashboard  # noqa: PLC0415
        from gitops_rollout.service.http.authentication import TokenGuard  # noqa: PLC0415
        from gitops_rollout.service.http.probes import HealthProbes  # noqa: PLC0415
        from gitops_rollout.service.http.webhooks import Webhooks  # noqa: PLC0415
        from gitops_rollout.service.metrics.endpoint import MetricsEndpoint  # noqa: PLC0415

        jobs, active, is_main = self.jobs, self.jobs.active_settings, setting == _MAIN
        pipelines = active.pipelines
        health = HealthProbes(
            pipelines,
            jobs.board,
            jobs.liveness,
            lambda: active.reload_error,
            lambda: is_main and self._auth is None,
        )
        metrics = MetricsEndpoint(jobs.metrics, lambda: not active.reload_error)
        if not is_main:
            return [*health.routes(), *metrics.routes()]
        dashboard = Dashboard(
            jobs.board,
            lambda name, head: open_output_history(active.settings, pipelines[name], head),
            LiveData(jobs.board, lambda: active.settings),
        )
        protected = [
            *TokenGuard(self._tokens, is_private=False).protect(metrics.routes()),
            *TokenGuard(self._tokens).protect(dashboard.routes()),
        ]
        return [*health.routes(), *protected, *Webhooks(pipelines, self._secrets, self.wake).routes()]

    def _tokens(self) -> Sequence[str] | None:
        """Read the valid dashboard tokens, or return None if no token is required."""
        reference = self._auth
        return None if reference is None else secret_from_settings(reference).read_all()

    def _secrets(self) -> Sequence[str]:
        """Read the current webhook secrets. Raises CredentialsRefused if webhooks are not configured."""
        webhooks = self.jobs.active_settings.settings.webhooks
        if webhooks is None:
            raise CredentialsRefused("webhooks are disabled: set their secret under webhooks")
        return secret_from_settings(webhooks.secret).read_all()

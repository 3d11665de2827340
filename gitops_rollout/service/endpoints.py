"""Where `run` listens: the page, its API, health, metrics and webhooks, at an address that may change."""

import logging
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field

from gitops_rollout.adapters.credentials import secret
from gitops_rollout.api.settings import Settings
from gitops_rollout.errors import BadSettings, CredentialsRefused
from gitops_rollout.records.past import published
from gitops_rollout.service.passes import Passes

log = logging.getLogger("gitops_rollout")


@dataclass(slots=True)
class Endpoints:
    """The one listener; `wake` asks for the next pass of a pipeline."""

    passes: Passes
    wake: Callable[[str], None]
    at: tuple[str, int] | None = None
    _open: ExitStack = field(default_factory=ExitStack)

    def open(self, settings: Settings) -> None:
        """Listen where the settings say, and nowhere else; raises BadSettings and stays where it was."""
        if settings.listen == self.at:
            return
        before, self.at = self.at, settings.listen
        self.close()
        try:
            self._listen()
        except BadSettings:
            self.at = before
            self._listen()
            raise

    def close(self) -> None:
        """Listen no more."""
        self._open.close()

    def _listen(self) -> None:
        if self.at is None:
            return
        # Who listens on nothing does not wait for a web server to be imported.
        from gitops_rollout.web.app import Site  # noqa: PLC0415
        from gitops_rollout.web.exposition import Exposition  # noqa: PLC0415
        from gitops_rollout.web.health import Health  # noqa: PLC0415
        from gitops_rollout.web.listener import listening  # noqa: PLC0415
        from gitops_rollout.web.webhooks import Webhooks  # noqa: PLC0415

        passes, active = self.passes, self.passes.active
        known = active.pipelines
        site = Site(passes.board, lambda name, head: published(active.settings, known[name], head))
        health = Health(known, passes.board, passes.liveness, lambda: active.refused)
        webhooks = Webhooks(known, self._secrets, self.wake)
        metrics = Exposition(passes.meter, lambda: not active.refused)
        routes = [*health.routes(), *metrics.routes(), *site.routes(), *webhooks.routes()]
        url = self._open.enter_context(listening(self.at, routes))
        log.info("the page is at %s", url)

    def _secrets(self) -> Sequence[str]:
        """Read the secrets of webhooks that count now."""
        place = self.passes.active.settings.webhooks
        if place is None:
            raise CredentialsRefused("webhooks are disabled: name their secret under webhooks")
        return secret(place).each()

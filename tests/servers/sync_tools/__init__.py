"""Flux and Argo CD on a real API server: the real controllers, or light stand-ins, behind one interface.

    with run_sync_tool("flux", server, tmp_path, real=False) as tool:
        ...  # create GitRepositories and Kustomizations in tool.namespace, push a commit
        tool.refresh()

The real ones need the variables of CONTRIBUTING.md and `tests/e2e/isolated`. Argo CD relies on the garbage
collector, so enter `server.collecting` after `run_sync_tool`, which installs the CRDs.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event, Lock, Thread
from typing import Any

from tests.servers.api_server import ApiServer, wait_until
from tests.servers.sync_tools import argocd, flux, real_controllers
from tests.servers.sync_tools.objects import Objects, reference
from tests.servers.sync_tools.repositories import Repositories

NAMESPACES = {"flux": "flux-system", "argocd": "argocd"}


@dataclass(frozen=True)
class SyncTool:
    """A running sync tool. It is driven only through the API server, so all implementations share this."""

    name: str
    real: bool
    objects: Objects
    paused: Lock = field(default_factory=Lock)
    """While a test holds this lock, a stand-in has no sync in progress."""

    @property
    def namespace(self) -> str:
        return NAMESPACES[self.name]

    def refresh(self) -> None:
        """Make the tool look for new commits and folders, as a webhook does. It does not wait."""
        if self.name == "flux":
            self._annotate(flux.REPOSITORY, flux.REQUESTED, str(time.time()))
        else:
            # A set that fails keeps the annotation, so only a new value wakes it.
            self._annotate(argocd.SET, argocd.REFRESH_SET, str(time.time()))
            self._annotate(argocd.APPLICATION, argocd.REFRESH, "normal")

    def resync(self) -> None:
        """Let every interval pass: return when each sync object was reconciled with the newest commit.

        Real Flux includes its health checks in that, so the workloads need a controller.
        """
        if self.name == "flux":
            for kind in (flux.REPOSITORY, flux.KUSTOMIZATION):
                self._request(kind, flux.REQUESTED, str(time.time()), flux.is_handled)
        else:
            self._request(argocd.SET, argocd.REFRESH_SET, str(time.time()), argocd.is_handled)
            self._request(argocd.APPLICATION, argocd.REFRESH, "normal", argocd.is_handled)

    def _annotate(self, kind: tuple[str, str], key: str, value: str) -> None:
        for found in self.objects.list(*kind):
            self.objects.patch(found, {"metadata": {"annotations": {key: value}}}, "webhook")

    def _request(
        self, kind: tuple[str, str], key: str, value: str, is_handled: Callable[[Any], bool]
    ) -> None:
        self._annotate(kind, key, value)
        wait_until(lambda: time.sleep(0.3) or all(map(is_handled, self.objects.list(*kind))))  # type: ignore[func-returns-value]


@contextmanager
def run_sync_tool(
    name: str,
    server: ApiServer,
    folder: Path,
    *,
    real: bool = False,
    authority: bytes = b"",
    poll_seconds: float | None = None,
    tick_seconds: float = 0.2,
) -> Iterator[SyncTool]:
    """Install and run `flux` or `argocd`. The logs are in `folder`/`name`.

    `authority` is a CA certificate to trust for Git over HTTPS. With `poll_seconds`, the tool is refreshed
    that often. The stand-ins have no intervals of their own, except that they retry failures. They list
    their objects every `tick_seconds`.
    """
    home = folder / name
    home.mkdir(parents=True, exist_ok=True)
    tool = SyncTool(name, real, Objects(server))
    module = flux if name == "flux" else argocd
    for definition in real_controllers.read_crds(name) if real else module.CRDS:
        server.define(definition)
    for value in (reference("v1", "Namespace", "", tool.namespace), *module.INSTALLED):
        assert tool.objects.apply(value, "installer").status in (200, 201)
    with ExitStack() as stack:
        if real:
            stack.enter_context(real_controllers.run_controllers(name, server, home, authority))
        else:
            stand_in = module.StandIn(tool.objects, Repositories(home, authority))

            def tick() -> None:
                with tool.paused:
                    stand_in.tick()

            stack.enter_context(repeating(tick, tick_seconds))
        if poll_seconds is not None:
            stack.enter_context(repeating(tool.refresh, poll_seconds))
        yield tool


@contextmanager
def repeating(action: Callable[[], None], seconds: float) -> Iterator[None]:
    """Repeat an action in a thread. pytest fails the test if it raises."""
    stop = Event()

    def repeat() -> None:
        while not stop.wait(seconds):
            action()

    thread = Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()

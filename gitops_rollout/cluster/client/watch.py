"""Watch a kind for changes, so that the next pass can start early, and no short-lived pod is missed.

A watch starts at the resourceVersion of a list, and resumes from the last event or bookmark. If that version
has expired (410 Gone), the watch starts afresh and reports a change. The server sends a bookmark at least
once a minute, so a connection that stays silent for longer is half-open and is dropped.
"""

import json
from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any
from zlib import crc32

from urllib3.exceptions import ReadTimeoutError

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.connection import Connection, api_errors
from gitops_rollout.cluster.client.reader import trim_pod
from gitops_rollout.cluster.client.watched_versions import ALL_NAMESPACES

SILENCE_TIMEOUT_SECONDS = 90
"""Seconds without an event or bookmark after which the connection counts as dead."""
_WATCH_SECONDS = 600
"""Seconds after which the server ends a watch."""
_METADATA_ONLY = "application/json;as=PartialObjectMetadata{};g=meta.k8s.io;v=v1"


class KubernetesWatch:
    """Watches on the API server of a kubeconfig or a service account, each over one connection at a time."""

    def __init__(
        self,
        settings: ClusterSettings,
        folder: Path,
        silence_timeout: int = SILENCE_TIMEOUT_SECONDS,
        on_pod: Callable[[Object], None] | None = None,
    ) -> None:
        """Store the settings without sending a request.

        `folder` holds the discovery caches. `on_pod` is called with each version of a watched pod.
        """
        self._on_pod = on_pod
        self._settings, self._folder, self._silence_timeout = settings, folder, silence_timeout

    def changes(self, api_version: str, kind: str, label: str = "") -> Generator[str | None]:
        """Yield the namespace of each changed object, and None for other events, forever.

        `ALL_NAMESPACES` comes first, once no later change can be missed, and again after any gap.
        `label` is a label selector. Raises ClusterUnavailable, also if the connection goes silent.
        """
        # Several watches run at once. Each has its own cache file, so that none reads a half-written one.
        cache_file = self._folder / f"watched-{kind}-{crc32(label.encode()):08x}.json"
        server = Connection(self._settings, cache_file, self._silence_timeout)
        with closing(server), api_errors(f"{kind} of all namespaces"):
            resource = server.resource(api_version, kind)
            since = self._newest(resource, label)
            on_pod = self._on_pod if kind == "Pod" else None
            yield ALL_NAMESPACES
            while True:
                for event in self._events(resource, label, since, is_whole=on_pod is not None):
                    if event.get("type") == "ERROR":
                        since = self._newest(resource, label)
                        yield ALL_NAMESPACES
                        break
                    since = text(at(event, "object", "metadata", "resourceVersion"))
                    is_change = event.get("type") != "BOOKMARK"
                    if on_pod is not None and is_change:
                        on_pod(trim_pod(mapping(event.get("object"))))
                    yield text(at(event, "object", "metadata", "namespace")) if is_change else None

    def _newest(self, resource: Any, label: str) -> str:
        """Return the current resourceVersion, from which a watch can start."""
        accept = {"Accept": _METADATA_ONLY.format("List")}
        response = resource.get(limit=1, label_selector=label, serialize=False, header_params=accept)
        return text(at(mapping(json.loads(response.data)), "metadata", "resourceVersion"))

    def _events(self, resource: Any, label: str, since: str, *, is_whole: bool) -> Iterator[Object]:
        """Yield events until the server ends the watch, with whole objects or only their metadata."""
        response = resource.get(
            watch="true",
            allow_watch_bookmarks="true",
            resource_version=since,
            timeout_seconds=_WATCH_SECONDS,
            label_selector=label,
            serialize=False,
            header_params={"Accept": "application/json" if is_whole else _METADATA_ONLY.format("")},
        )
        try:
            rest = b""
            for chunk in response.stream(None):
                *lines, rest = (rest + chunk).split(b"\n")
                yield from (mapping(json.loads(line)) for line in lines if line)
        except ReadTimeoutError:
            raise ClusterUnavailable("it has sent no event for too long") from None
        finally:
            response.close()

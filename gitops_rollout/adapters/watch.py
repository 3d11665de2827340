"""Hears that something has moved in a cluster. It is a hint to look earlier, and never what anybody goes by.

A watch begins where a list of names ended, and goes on from the last event or bookmark. Where the server has
forgotten what came since (410), it begins anew, and that is a change like any other. A server says something
at least once a minute (bookmarks): a connection that is silent for longer is half open, and is given up.
"""

import json
from collections.abc import Generator, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

from urllib3.exceptions import ReadTimeoutError

from gitops_rollout.adapters.api_server import Connection, api_errors
from gitops_rollout.api.settings import ClusterSettings
from gitops_rollout.api.values import Object, at, mapping, text
from gitops_rollout.errors import ClusterUnavailable

SILENT = 90
"""So many seconds without a word mean that nobody is there any more."""
_LASTS = 600
"""After so many seconds the server ends a watch by itself."""
_NAMES = "application/json;as=PartialObjectMetadata{};g=meta.k8s.io;v=v1"


class KubernetesWatch:
    """One connection at a time to the API server that a kubeconfig or a service account names."""

    def __init__(self, place: ClusterSettings, folder: Path, silent: int = SILENT) -> None:
        """Nothing is asked yet. `folder` keeps what kinds it serves."""
        self._place, self._folder, self._silent = place, folder, silent

    def changes(self, api_version: str, kind: str, label: str = "") -> Generator[bool, None, None]:
        """Give True for each change of a kind from now on, in all namespaces, and False for each bookmark.

        `label` is one that its objects carry. Never ends by itself.
        Raises ClusterUnavailable, also where nobody says anything.
        """
        # Several listen at once, and a file that is half written is no good to anybody.
        server = Connection(self._place, self._folder / f"watched-{kind}.json", self._silent)
        with closing(server), api_errors(f"{kind} of all namespaces"):
            resource = server.resource(api_version, kind)
            since = self._newest(resource, label)
            while True:
                for event in self._events(resource, label, since):
                    if event.get("type") == "ERROR":
                        since = self._newest(resource, label)
                        yield True
                        break
                    since = text(at(event, "object", "metadata", "resourceVersion"))
                    yield event.get("type") != "BOOKMARK"

    def _newest(self, resource: Any, label: str) -> str:
        """Ask from where on to listen."""
        accept = {"Accept": _NAMES.format("List")}
        answer = resource.get(limit=1, label_selector=label, serialize=False, header_params=accept)
        return text(at(mapping(json.loads(answer.data)), "metadata", "resourceVersion"))

    def _events(self, resource: Any, label: str, since: str) -> Iterator[Object]:
        """Give what the server says until it ends the watch; only names of objects are sent."""
        answer = resource.get(
            watch="true",
            allow_watch_bookmarks="true",
            resource_version=since,
            timeout_seconds=_LASTS,
            label_selector=label,
            serialize=False,
            header_params={"Accept": _NAMES.format("")},
        )
        try:
            rest = b""
            for chunk in answer.stream(None):
                *lines, rest = (rest + chunk).split(b"\n")
                yield from (mapping(json.loads(line)) for line in lines if line)
        except ReadTimeoutError:
            raise ClusterUnavailable("it has been silent for too long") from None
        finally:
            answer.close()

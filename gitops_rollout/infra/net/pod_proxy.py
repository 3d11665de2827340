"""The way to a namespace's pods through the API server, for clients that are not Kubernetes' own."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ssl import SSLContext


@dataclass(frozen=True, slots=True)
class PodProxy:
    """The address and the credentials of `pods/proxy`. The API server passes no credential on to a pod."""

    pods_url: str
    tls: SSLContext
    headers: Mapping[str, str] = field(repr=False)
    server_name: str | None = None
    """The name in the server's certificate, if it is not that of the URL."""
    http_proxy: str | None = field(default=None, repr=False)

    def url(self, pod: str, port: int, path: str, *, uses_tls: bool = False) -> str:
        """With `uses_tls`, the API server speaks HTTPS to the pod, and does not verify its certificate."""
        return f"{self.pods_url}/{'https:' if uses_tls else ''}{pod}:{port}/proxy{path}"

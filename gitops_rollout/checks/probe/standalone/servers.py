"""Turn a server's URL into the probe's target, and say in one sentence why a server cannot be probed."""

import re
import socket
from contextlib import suppress
from dataclasses import dataclass, field, replace
from ipaddress import ip_address
from os import PathLike, fspath

from requests.utils import get_environ_proxies, select_proxy
from yarl import URL

from gitops_rollout.api.errors import BadSettings, CredentialsRefused
from gitops_rollout.api.policy.probe import Api, Expectation
from gitops_rollout.checks.probe.rate_limit import RateLimited
from gitops_rollout.checks.probe.replies import Ending, Reply, describe_fault
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.checks.probe.tls import load_tls

_API_PATH = re.compile(r"(/v1(/(models|chat/completions|completions|embeddings|rerank))?)?/*$")
_ENDPOINT = re.compile(r"/(models|chat/completions|completions|embeddings|rerank)$")
_HTML = re.compile(r"\s*<(!doctype|html|head|body|\?xml|h1|title)", re.IGNORECASE)
_STARTING_STATUSES = (502, 503, 504)


@dataclass(frozen=True, slots=True)
class Server:
    """A running server with an OpenAI-style API."""

    url: str
    """With or without `/v1`. An API under another path needs that path."""
    key: str = field(default="", kw_only=True, repr=False)
    ca_file: str | PathLike[str] | None = field(default=None, kw_only=True)
    """A PEM file with the authority of its certificate, in place of the system's."""
    server_name: str | None = field(default=None, kw_only=True)
    """The name in its certificate, if it is not that of the URL."""


class Unreachable(Exception):
    """A server cannot be probed. The message has the cause and the remedy."""

    def __init__(self, message: str, *, may_be_starting: bool = False) -> None:
        super().__init__(message)
        self.may_be_starting = may_be_starting


def build_target(server: Server, role: str) -> Target:
    """Raises BadSettings, which never quotes the URL: it may hold a key."""
    url = _parse_url(server.url.strip(), role)
    if not server.key.isprintable():
        raise BadSettings(f"the {role}'s API key must be one printable line")
    try:
        ca_file = None if server.ca_file is None else fspath(server.ca_file)
        tls = load_tls(ca_file, server.server_name) if url.scheme == "https" else None
    except CredentialsRefused as error:
        raise BadSettings(str(error)) from None
    host = url.raw_host or ""
    proxy = None if _is_loopback(host) else select_proxy(str(url), get_environ_proxies(str(url)))
    return Target(
        pod=role,
        uid="",
        address=host,
        port=url.port or 0,
        tls=tls,
        key=server.key.strip(),
        path=_API_PATH.sub("", url.raw_path, count=1),
        http_proxy=proxy and (proxy if "://" in proxy else f"http://{proxy}"),
    )


def without_v1(target: Target) -> Target:
    """Take the URL for the API's own path, such as `/v3`."""
    return replace(target, path=_ENDPOINT.sub("", target.path), has_v1=False)


def url_of(target: Target) -> str:
    origin = URL.build(scheme="https" if target.tls else "http", host=target.address, port=target.port)
    return str(origin.origin()) + target.path


def check_listing(target: Target, listing: Reply) -> None:
    """Raise Unreachable or RateLimited unless a server's reply lists its models."""
    if listing.models:
        return
    url = url_of(target)
    if listing.status == 0:
        may_be_starting = listing.ending is not Ending.UNTRUSTED
        raise Unreachable(_describe_connection(target, listing), may_be_starting=may_be_starting)
    check_login(target, listing)
    is_page = bool(_HTML.match(listing.content))
    fault = describe_fault(replace(listing, error="") if is_page else listing, Expectation())
    if listing.status == 429:
        raise RateLimited(url)
    if listing.status in _STARTING_STATUSES or not fault:
        cause = f"{url} {fault or 'lists no model'}"
        raise Unreachable(f"{cause}; if it is still loading its model, add --wait 10m", may_be_starting=True)
    if 300 <= listing.status < 400:
        raise Unreachable(f"{url} redirects to another address, which may be a login; name the API's own URL")
    if listing.status == 400 and not target.tls and "https" in listing.content.lower():
        raise Unreachable(f"{url} expects HTTPS; begin the URL with https://")
    fault = "answers with a page of HTML" if is_page else fault
    raise Unreachable(
        f"{url}{Api.MODELS} {fault}; check that this is the port and path of an OpenAI-style API"
    )


def check_login(target: Target, reply: Reply) -> None:
    """Raise Unreachable if a server has refused a request for lack of its API key."""
    if reply.status not in (401, 403):
        return
    option = "--against-key" if target.pod == "stable" else "--key"
    cause = "refuses the API key" if target.key else "asks for an API key"
    remedy = f"name {'the right one' if target.key else 'it'} with {option}-file or {option}-env"
    raise Unreachable(f"{url_of(target)} {cause} (status {reply.status}); {remedy}")


def _describe_connection(target: Target, reply: Reply) -> str:
    url = url_of(target)
    if reply.ending is Ending.UNTRUSTED:
        remedy = "name its authority with --ca-file, or the certificate's name with --server-name"
        return f"the certificate of {url} cannot be verified ({reply.error.rstrip('.')}); {remedy}"
    if target.http_proxy:
        return f"{url} cannot be reached through the environment's proxy; check both, or set NO_PROXY"
    if reply.ending is Ending.REFUSED:
        return f"nothing listens at {url}; check the port, or add --wait 10m if the server is still starting"
    if reply.ending is Ending.BROKEN:
        hint = (
            "TLS; check the port, or try http://"
            if target.tls
            else "plain HTTP; check the port, or try https://"
        )
        return f"{url} does not speak {hint}"
    if not _resolves(target.address):
        return f"the host {target.address} is not known; check the URL"
    return f"{url} {describe_fault(reply, Expectation())}; check the address, the port and the network"


def _parse_url(written: str, role: str) -> URL:
    example = "write it like http://localhost:8000"
    try:
        url = URL(written if "://" in written else f"http://{written}")
        is_valid = url.scheme in ("http", "https") and url.raw_host and url.port
        (url.raw_host or "").encode("idna")
    except ValueError:
        is_valid = False
    if not is_valid or not re.fullmatch(r"[\w.:%-]+", url.raw_host or ""):
        raise BadSettings(f"the {role}'s URL cannot be read; {example}")
    if url.user or url.password or url.query_string:
        raise BadSettings(
            f"the {role}'s URL has a login or a query; name a key in a file or a variable instead"
        )
    return url


def _is_loopback(host: str) -> bool:
    with suppress(ValueError):
        return ip_address(host).is_loopback or ip_address(host).is_unspecified
    return host == "localhost"


def _resolves(host: str) -> bool:
    with suppress(OSError):
        return bool(socket.getaddrinfo(host, None))
    return False

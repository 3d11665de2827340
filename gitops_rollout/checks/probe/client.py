"""Send the probe's requests to two pods.

A pod is not trusted: redirects are not followed, and every response is limited in size and time. No proxy
from the environment is used for a pod's address, and the API key is removed from whatever comes back.

After status 429, a request is repeated. Only a limit that lasts reaches the tests, as RateLimited.

With a `proxy`, requests go through the API server. Once that fails to pass one on, both pods are called at
their addresses, so that a fault of the way never counts against one revision.
"""

import asyncio
import json
import time
import zlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from threading import Event
from typing import Any

from aiohttp import (
    ClientConnectorCertificateError,
    ClientConnectorError,
    ClientError,
    ClientResponse,
    ClientSession,
    ClientSSLError,
    ClientTimeout,
    ConnectionTimeoutError,
)
from yarl import URL

from gitops_rollout.api.json_values import at, parse_json
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.checks.probe.conversation import Call, Stopped
from gitops_rollout.checks.probe.engines import Guard
from gitops_rollout.checks.probe.judge import MIN_KEY_LENGTH
from gitops_rollout.checks.probe.rate_limit import RateLimited, choose_pause, parse_retry_after
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, excerpt, parse_reply
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.infra.net.connector import OneShotConnector
from gitops_rollout.infra.net.pod_proxy import PodProxy

MAX_RESPONSE_BYTES, MAX_RESPONSE_LINES = 4 * 2**20, 50_000
"""A stream of 4096 tokens fits. Lines are limited too, because each costs memory and time to parse."""
MAX_SECONDS = 600
"""The time after which a probe sends no further request, unless the candidate is suspect."""
_MAX_SECONDS_FOR_SUSPECT = 1800
"""A new run would start over, and stop at the same point."""
_CONNECT_SECONDS = 5
_LOAD_SECONDS = 300
"""The time for a request that loads its model. Ollama gives up loading when the client leaves."""
_PAUSE_SECONDS = 1
"""The pause after the candidate alone has failed, so that one short outage is not counted several times."""
_SERVER_ERROR_PAUSES = 4
"""A frontend may report server errors for several seconds after it has listed a model."""
_STREAM_SECONDS = 15
"""How long the client reads a stream that has no token limit."""
_PREFILL_HEADERS = ("x-llm-d-prefiller-host-port", "x-prefiller-host-port")
"""llm-d's sidecar sends the prompt to this pod first, so the probe also tests prefill and the KV transfer.

Older sidecars know only the second name.
"""


@dataclass(frozen=True, slots=True)
class PodClient:
    """The connection of one probe to its pods. Without `stable`, the candidate's replies stand in for it."""

    stable: Target | None
    candidate: Target
    timeout: float
    key: str = field(default="", repr=False)
    cancelled: Event = field(default_factory=Event)
    started: float = field(default_factory=time.monotonic)
    proxy: PodProxy | None = None
    _proxy_failed: Event = field(default_factory=Event, init=False, repr=False)
    _guards: dict[Target, Guard] = field(default_factory=dict, init=False, repr=False)
    _pauses: list[float] = field(default_factory=list, init=False, repr=False)
    """The waits for a rate limit, which do not count against the probe's time."""

    def send(self, stable_call: Call, candidate_call: Call) -> Pair:
        """Send both calls at the same time. Raises Stopped and RateLimited."""
        seconds = time.monotonic() - self.started - sum(self._pauses)
        if self.cancelled.is_set() or _is_out_of_time(candidate_call, seconds):
            raise Stopped
        pair = asyncio.run(self._send_both(stable_call, candidate_call))
        for side, call, reply in (
            ("the candidate", candidate_call, pair[1]),
            ("stable", stable_call, pair[0]),
        ):
            if _is_limited(call, reply):
                raise RateLimited(side)
        fails_alone = pair.stable.is_stand_in and not 0 < pair.candidate.status < 429
        if not pair.candidate.withheld and (
            fails_alone or pair.stable.status == 200 != pair.candidate.status
        ):
            may_be_starting = pair.candidate.status >= 500 and not fails_alone
            self.cancelled.wait(_PAUSE_SECONDS * (_SERVER_ERROR_PAUSES if may_be_starting else 1))
        return pair

    def send_batch(self, calls: Sequence[Call]) -> Sequence[Reply]:
        """Send all calls to the candidate at the same time. Raises Stopped."""
        if self.cancelled.is_set():
            raise Stopped
        # A batch may meet a limit on concurrent requests, to which the load test adapts.
        addressed = [(self.candidate, call) for call in calls]
        replies = asyncio.run(self._send_all(addressed, waits=len(calls) == 1))
        if all(reply.status != 200 for reply in replies):
            self.cancelled.wait(_PAUSE_SECONDS * _SERVER_ERROR_PAUSES)
        return replies

    def get(self, api: Api) -> Reply:
        """Send one GET request to the candidate."""
        return asyncio.run(self._send_all([(self.candidate, Call(api))]))[0]

    async def _send_both(self, stable_call: Call, candidate_call: Call) -> Pair:
        stable = None if stable_call.is_skipped else self.stable
        calls = ((stable, replace(stable_call, is_for_stable=True)), (self.candidate, candidate_call))
        replies = await self._send_all([(pod, call) for pod, call in calls if pod])
        return Pair(replace(replies[0], is_stand_in=stable is None), replies[-1])

    async def _send_all(self, calls: Sequence[tuple[Target, Call]], *, waits: bool = True) -> list[Reply]:
        headers = {"User-Agent": "gitops-rollout-probe", "Accept-Encoding": "identity"}
        async with ClientSession(
            connector=OneShotConnector(), headers=headers, trust_env=False, auto_decompress=False
        ) as session:
            fetch = partial(self._call_patiently if waits else self._call, session)
            sends = (self._find_guard(pod).send(call, partial(fetch, pod)) for pod, call in calls)
            return await asyncio.gather(*sends)

    def _find_guard(self, target: Target) -> Guard:
        new_guard = Guard(target.engine, may_load=target.may_load, takes_logprobs=target.takes_logprobs)
        return self._guards.setdefault(target, new_guard)

    async def _call_patiently(self, session: ClientSession, target: Target, call: Call) -> Reply:
        tries = 1
        while _is_limited(call, reply := await self._call(session, target, call)):
            pause = choose_pause(
                tries, reply.retry_after, first_pause=_PAUSE_SECONDS, waited=sum(self._pauses)
            )
            if pause is None:
                break
            tries += 1
            self._pauses.append(pause)
            end = time.monotonic() + pause
            while (left := end - time.monotonic()) > 0:
                if self.cancelled.is_set():
                    raise Stopped
                await asyncio.sleep(min(left, 0.5))
        return reply

    async def _call(self, session: ClientSession, target: Target, call: Call) -> Reply:
        # The API server would take the engine's key for its own credential, and remove it.
        if self.proxy and not self.key and not self._proxy_failed.is_set():
            reply = await self._exchange(session, target, call, self.proxy)
            if reply.status or (reply.ending is Ending.TIMED_OUT and call.body is not None):
                return reply
            self._proxy_failed.set()
        return await self._exchange(session, target, call, None)

    async def _exchange(
        self, session: ClientSession, target: Target, call: Call, proxy: PodProxy | None
    ) -> Reply:
        method, started, status = "GET" if call.body is None else "POST", time.monotonic(), 0
        # The connection's own limit must end first, or a blocked network would look like a hung engine.
        connect = min(_CONNECT_SECONDS, self.timeout / 2)
        total = _LOAD_SECONDS if call.loads else self.timeout
        # Only the first request, a GET, can show that the API server's own connection is blocked.
        timeout = ClientTimeout(total=connect if proxy and method == "GET" else total, sock_connect=connect)
        key = target.key or self.key
        route = _route(target, call, proxy, key)
        try:
            async with session.request(
                method, json=call.body, allow_redirects=False, timeout=timeout, **route
            ) as response:
                status = response.status
                retry_after = parse_retry_after(response.headers.get("Retry-After", ""), datetime.now(UTC))
                seconds = min(_STREAM_SECONDS, self.timeout / 2)
                if (read := await _read_body(response, call, started, seconds)) is None:
                    return Reply(Ending.TOO_LONG, status)
        except ClientConnectorCertificateError as error:
            cause = getattr(error.certificate_error, "verify_message", "")
            return Reply(Ending.UNTRUSTED, 0, error=excerpt(cause))
        except (ClientError, OSError, ValueError, zlib.error) as error:
            return Reply(_classify(error), status, time.monotonic() - started)
        body, arrivals = read
        seconds, text = time.monotonic() - started, body.decode(errors="replace")
        if proxy and status != 200 and at(parse_json(text), "kind") == "Status":
            return Reply(Ending.UNREACHABLE, 0)  # the API server's own answer
        # The ids of a list are not masked, because a short key may be part of a model's name.
        if status != 200 or '"error"' in text:
            text = self.mask(text)
        lines = list(zip([*arrivals, seconds], text.split("\n"), strict=True))
        reply = replace(parse_reply(call.api, status, lines, seconds), retry_after=retry_after)
        if call.question is None or len(key) < MIN_KEY_LENGTH:
            return reply
        return replace(
            reply,
            content=self.mask(reply.content),
            reasoning=self.mask(reply.reasoning),
            tool_calls=tuple((self.mask(name), self.mask(arguments)) for name, arguments in reply.tool_calls),
            finish_reason=self.mask(reply.finish_reason),
        )

    def mask(self, text: str) -> str:
        """Remove the API keys, also in the spellings of JSON."""
        keys = {self.key, self.candidate.key, self.stable.key if self.stable else ""} - {""}
        for key in sorted(keys, key=len, reverse=True):
            escaped = json.dumps(key)[1:-1]
            for spelling in (key, escaped, escaped.replace("/", "\\/")):
                text = text.replace(spelling, "***")
        return text


async def _read_body(
    response: ClientResponse, call: Call, started: float, stream_seconds: float
) -> tuple[bytearray, list[float]] | None:
    """Return the body, and the time at which each line ended; None if it is too long."""
    body = bytearray()
    arrivals: list[float] = []
    is_compressed = call.max_events and response.headers.get("Content-Encoding", "").lower() == "gzip"
    inflater = zlib.decompressobj(zlib.MAX_WBITS | 16)
    async for received in response.content.iter_any():
        chunk = inflater.decompress(received, MAX_RESPONSE_BYTES + 1) if is_compressed else received
        seconds = time.monotonic() - started
        body += chunk
        arrivals += [seconds] * chunk.count(b"\n")
        if len(body) > MAX_RESPONSE_BYTES or len(arrivals) > MAX_RESPONSE_LINES:
            return None
        events = body.count(b"data:") if call.max_events else 0
        if events > 2 and (events > call.max_events or seconds > stream_seconds):
            return body[: body.rfind(b"\n") + 1] + b"data: [DONE]", arrivals
    return body, arrivals


def _is_limited(call: Call, reply: Reply) -> bool:
    return reply.status == 429 and not (call.request and call.request.expect.status == 429)


def _is_out_of_time(call: Call, seconds: float) -> bool:
    return seconds - call.extra_seconds > (_MAX_SECONDS_FOR_SUSPECT if call.is_for_suspect else MAX_SECONDS)


def _route(target: Target, call: Call, proxy: PodProxy | None, key: str) -> dict[str, Any]:
    """Return the arguments of a request that decide its way to the pod."""
    headers = dict.fromkeys(_PREFILL_HEADERS, target.prefill) if target.prefill else {}
    headers |= {"Accept-Encoding": "gzip"} if call.max_events else {}
    path = call.api.value if target.has_v1 else call.api.removeprefix("/v1")
    tls = target.tls
    if proxy is None:
        origin = URL.build(scheme="https" if tls else "http", host=target.address, port=target.port)
        return {
            "url": origin.with_path(target.path + path, encoded=True),
            "headers": headers | ({"Authorization": f"Bearer {key}"} if key else {}),
            "proxy": target.http_proxy,
            **({"ssl": tls.context, "server_hostname": tls.server_name} if tls else {}),
        }
    return {
        "url": proxy.url(target.pod, target.port, call.api.value, uses_tls=tls is not None),
        "headers": {**proxy.headers, **headers},
        "ssl": proxy.tls,
        "server_hostname": proxy.server_name,
        "proxy": proxy.http_proxy,
    }


def _classify(error: Exception) -> Ending:
    if isinstance(error, ClientSSLError):
        return Ending.BROKEN
    if isinstance(error, ClientConnectorError):
        is_refused = isinstance(error.os_error, ConnectionRefusedError)
        return Ending.REFUSED if is_refused else Ending.UNREACHABLE
    if isinstance(error, ConnectionTimeoutError):
        return Ending.UNREACHABLE
    return Ending.TIMED_OUT if isinstance(error, TimeoutError) else Ending.BROKEN

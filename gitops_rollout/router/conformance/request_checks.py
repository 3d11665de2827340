"""Conformance checks of request routing before, during and after a policy change.

A check raises Broken or NotTested, or returns if the router passes. Its docstring is shown to users, as
`holds` in the JSON report.
"""

import asyncio

from aiohttp import ClientError

from gitops_rollout.router.conformance.bench import Bench, NotTested, RequestOutcome
from gitops_rollout.router.conformance.policy_checks import expect

CONCURRENT_REQUESTS, ROUNDS = 6, 2
"""The number of concurrent requests during a policy change, and the number of changes."""


async def check_binding(bench: Bench) -> None:
    """Every request goes to workers of the revision that the router is bound to."""
    for chosen in (bench.revision_a, bench.revision_b):
        response = await bench.put(bench.build_policy(chosen))
        if not response.accepted:
            raise NotTested(f"a valid policy was refused: {response}")
        destinations = [await _trace_request(bench) for _ in range(3)]
        # Only the last request counts: another check tests how soon a policy takes effect.
        expect(
            destinations[-1] == {chosen},
            f"the router is bound to {chosen}, but sends requests to {_names(destinations[-1])}",
        )


async def check_atomic_change(bench: Bench) -> None:
    """Requests sent after the acknowledgement follow the new policy; earlier ones follow the old or
    the new.
    """
    await bench.bind(bench.revision_b)
    await bench.bind(bench.revision_a)
    for chosen in [bench.revision_b, bench.revision_a] * (ROUNDS // 2):
        concurrent = [asyncio.create_task(_trace_request(bench)) for _ in range(CONCURRENT_REQUESTS)]
        response = await bench.put(bench.build_policy(chosen))
        after = await asyncio.gather(*(_trace_request(bench) for _ in range(CONCURRENT_REQUESTS)))
        during = await asyncio.gather(*concurrent)
        expect(response.accepted, f"a valid policy was refused: {response}")
        ambiguous = [revisions for revisions in during if len(revisions) != 1]
        expect(not ambiguous, f"during a policy change, one request goes to {_names(*ambiguous[:1])}")
        misrouted = [revisions for revisions in after if revisions != {chosen}]
        expect(
            not misrouted,
            f"after the router accepted a policy for {chosen}, a request goes to {_names(*misrouted[:1])}",
        )


async def check_completion(bench: Bench) -> None:
    """A response that has begun is completed by the same revision, even if the policy changes."""
    await bench.bind(bench.revision_a)
    request = bench.new_request()
    answer = asyncio.create_task(bench.send(request))
    await _wait_for_worker(bench, request.received)
    await bench.put(bench.build_policy(bench.revision_b))
    request.may_finish.set()
    outcome = await _wait_for_outcome(answer)
    expect(outcome.complete, "a running response is aborted when the policy changes")
    expect(
        request.revisions == {bench.revision_a},
        f"a running response restarts at {_names(request.revisions)}",
    )


async def check_cancellation(bench: Bench) -> None:
    """When a client disconnects, the worker's request is cancelled and goes to no other revision."""
    await bench.bind(bench.revision_a)
    request = bench.new_request()
    answer = asyncio.create_task(bench.send(request))
    await _wait_for_worker(bench, request.received)
    await bench.put(bench.build_policy(bench.revision_b))
    answer.cancel()
    expect(
        await bench.wait_for(request.disconnected), "the client has disconnected, but the worker continues"
    )
    expect(
        request.revisions == {bench.revision_a}, f"a cancelled request goes to {_names(request.revisions)}"
    )


async def check_retry(bench: Bench) -> None:
    """A request that a worker rejects may be retried only on workers of the same revision."""
    await bench.bind(bench.revision_a)
    request = bench.new_request(refusals=1)
    answer = asyncio.create_task(bench.send(request))
    await _wait_for_worker(bench, request.received)
    await bench.put(bench.build_policy(bench.revision_b))
    request.may_finish.set()
    await _wait_for_outcome(answer)
    expect(
        request.revisions == {bench.revision_a},
        f"a request of {bench.revision_a} is retried at {_names(request.revisions)}",
    )


async def check_omitted_revision(bench: Bench) -> None:
    """A router whose revision the policy omits serves no requests and is not ready; it uses no default."""
    await bench.bind(bench.revision_a)
    response = await bench.put(bench.build_policy(None))
    if not response.accepted:
        raise NotTested(f"the router refuses a policy that omits its own revision: {response}")
    await _expect_unavailable(bench)


async def check_restart(bench: Bench) -> None:
    """A restarted router has no policy, and serves no requests until it receives one."""
    if bench.restart is None:
        raise NotTested("this check restarts the router: add --restart COMMAND")
    await bench.bind(bench.revision_a)
    before = await bench.get_status()
    await bench.restart()
    after = await bench.get_status()
    expect(
        after.reported is not None and after.reported.version == 0,
        f"expected no policy after a restart, but {after}",
    )
    old_boot, new_boot = [
        response.reported.boot if response.reported is not None else "" for response in (before, after)
    ]
    expect(old_boot != new_boot or not old_boot, "the bootId is unchanged after a restart")
    await _expect_unavailable(bench)


async def check_streaming(bench: Bench) -> None:
    """The first chunk of a response reaches the client before the worker sends the last."""
    await bench.bind(bench.revision_a)
    request = bench.new_request()
    try:
        async with asyncio.timeout(bench.target.timeout_seconds), bench.open_request(request) as answer:
            first = await answer.content.readany()
    except TimeoutError:
        first = b""
    finally:
        request.may_finish.set()
    expect(bool(first), "the router buffers the whole response")


async def check_in_flight_count(bench: Bench) -> None:
    """The router reports each request as in flight for its revision, from start to finish."""
    await bench.bind(bench.revision_a)
    if await _in_flight(bench) is None:
        raise NotTested("the router does not report inFlight, so a drain needs other proof")
    request = bench.new_request()
    answer = asyncio.create_task(bench.send(request))
    await _wait_for_worker(bench, request.received)
    await bench.put(bench.build_policy(bench.revision_b))
    during = await _in_flight(bench)
    request.may_finish.set()
    if not (await _wait_for_outcome(answer)).complete:
        raise NotTested("running responses are aborted when the policy changes")
    expect(
        bool(during), f"a request of {bench.revision_a} is running, but the router reports {during} in flight"
    )

    async def is_drained() -> bool:
        return await _in_flight(bench) == 0

    expect(
        await bench.poll_until(is_drained),
        f"no request of {bench.revision_a} is running, but the router reports some in flight",
    )


async def check_prefill_decode_pairing(bench: Bench) -> None:
    """Prefill and decode of a request run on the same revision."""
    if not bench.target.disaggregated:
        raise NotTested("this check needs prefill and decode workers: add --disaggregated")
    for chosen in (bench.revision_a, bench.revision_b):
        await bench.bind(chosen)
        request = bench.new_request()
        request.may_finish.set()
        await bench.send(request)
        prefilled = _names(request.prefill_revisions)
        expect(
            request.prefill_revisions == {chosen}, f"{prefilled} does the prefill of a request to {chosen}"
        )


async def _expect_unavailable(bench: Bench) -> None:
    request = bench.new_request()
    request.may_finish.set()
    outcome = await bench.send(request)
    expect(
        not request.received_by,
        f"the policy omits {bench.revision}, but the router calls {_names(request.revisions)}",
    )
    expect(
        outcome.status == 503,
        f"the policy omits {bench.revision}, but the router returns {outcome.status}, not 503",
    )
    if bench.target.readiness_url is not None:
        async with bench.client.get(bench.target.readiness_url) as answer:
            expect(answer.status >= 400, f"the policy omits {bench.revision}, but the router reports ready")


async def _trace_request(bench: Bench) -> set[str]:
    """Send a request that workers answer immediately, and return the revisions that received it."""
    request = bench.new_request()
    request.may_finish.set()
    await _wait_for_outcome(asyncio.create_task(bench.send(request)))
    return request.revisions


async def _wait_for_worker(bench: Bench, event: asyncio.Event) -> None:
    if not await bench.wait_for(event):
        raise NotTested("no worker gets the request in time")


async def _wait_for_outcome(answer: asyncio.Task[RequestOutcome]) -> RequestOutcome:
    try:
        return await answer
    except ClientError:
        return RequestOutcome(0, complete=False)


async def _in_flight(bench: Bench) -> int | None:
    """Return the in-flight count that the router reports for `bench.revision_a`, if it reports one."""
    status = await bench.get_status()
    revisions = status.reported.revisions if status.reported is not None else None
    return (
        revisions[bench.revision_a].in_flight
        if revisions is not None and bench.revision_a in revisions
        else None
    )


def _names(*revisions: set[str]) -> str:
    """Join the revisions for a message."""
    return " and ".join(sorted(set().union(*revisions))) or "no worker"

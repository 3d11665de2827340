"""Checks of where a router's requests go: before, while and after it is told something else."""

import asyncio

from aiohttp import ClientError

from gitops_rollout.router.conformance.bench import Answered, Bench, NotTested
from gitops_rollout.router.conformance.policies import expect

AT_ONCE, ROUNDS = 6, 2
"""So many requests are under way while a policy changes, and so often it does."""


async def goes_where_it_is_bound(bench: Bench) -> None:
    """Every request goes to workers of the revision that the router is bound to."""
    for chosen in (bench.one, bench.other):
        said = await bench.put(bench.policy(chosen))
        if not said.taken:
            raise NotTested(f"it refuses a policy that names registered workers: {said}")
        found = [await _asked(bench) for _ in range(3)]
        # How soon it does is another clause.
        expect(found[-1] == {chosen}, f"bound to {chosen}, its requests go to {_names(found[-1])}")


async def changes_at_once(bench: Bench) -> None:
    """A request that begins after the answer follows the new policy; before, it is one or the other."""
    await bench.bound(bench.other)
    await bench.bound(bench.one)
    for chosen in [bench.other, bench.one] * (ROUNDS // 2):
        around = [asyncio.create_task(_asked(bench)) for _ in range(AT_ONCE)]
        said = await bench.put(bench.policy(chosen))
        after = await asyncio.gather(*(_asked(bench) for _ in range(AT_ONCE)))
        during = await asyncio.gather(*around)
        expect(said.taken, f"a policy that names registered workers is refused: {said}")
        astray = [one for one in during if len(one) != 1]
        expect(not astray, f"while it changes, a request goes to {_names(*astray[:1])}")
        late = [one for one in after if one != {chosen}]
        expect(not late, f"after it has taken {chosen}, a request goes to {_names(*late[:1])}")


async def completes(bench: Bench) -> None:
    """An answer that has begun goes on to its end, from the same worker, whatever the router is told."""
    await bench.bound(bench.one)
    request = bench.request()
    answer = asyncio.create_task(bench.sent(request))
    await _begun(bench, request.begun)
    await bench.put(bench.policy(bench.other))
    request.goes_on.set()
    ended = await _ended(answer)
    expect(ended.whole, "a running response breaks off when the policy changes")
    expect(
        request.revisions == {bench.one},
        f"a running response restarts at {_names(request.revisions)}",
    )


async def cancels(bench: Bench) -> None:
    """Who hangs up is hung up on at the worker, and nobody else gets the request."""
    await bench.bound(bench.one)
    request = bench.request()
    answer = asyncio.create_task(bench.sent(request))
    await _begun(bench, request.begun)
    await bench.put(bench.policy(bench.other))
    answer.cancel()
    expect(await bench.happens(request.left), "the client has disconnected, but the worker continues")
    expect(request.revisions == {bench.one}, f"after that it goes to {_names(request.revisions)}")


async def tries_again_at_home(bench: Bench) -> None:
    """A request that a worker refuses may be tried again at workers of its own revision, and nowhere else."""
    await bench.bound(bench.one)
    request = bench.request(refusals=1)
    answer = asyncio.create_task(bench.sent(request))
    await _begun(bench, request.begun)
    await bench.put(bench.policy(bench.other))
    request.goes_on.set()
    await _ended(answer)
    expect(
        request.revisions == {bench.one},
        f"a request of {bench.one} is tried again at {_names(request.revisions)}",
    )


async def is_closed(bench: Bench) -> None:
    """A router that a policy does not name answers nobody, and is not ready: no default is for it."""
    await bench.bound(bench.one)
    said = await bench.put(bench.policy(None))
    if not said.taken:
        raise NotTested(f"it refuses a policy that omits its own revision: {said}")
    await _answers_nobody(bench)


async def forgets(bench: Bench) -> None:
    """A router that restarts holds nothing, and answers nobody until it is told."""
    if bench.restart is None:
        raise NotTested("this check restarts the router: add --restart COMMAND")
    await bench.bound(bench.one)
    before = await bench.held()
    await bench.restart()
    held = await bench.held()
    expect(held.reported is not None and held.reported.version == 0, f"it has restarted, and {held}")
    boots = [one.reported.boot if one.reported is not None else "" for one in (before, held)]
    expect(boots[0] != boots[1] or not boots[0], "it has restarted, and its bootId is the same")
    await _answers_nobody(bench)


async def streams(bench: Bench) -> None:
    """The first words of an answer arrive before its last ones are said."""
    await bench.bound(bench.one)
    request = bench.request()
    try:
        async with asyncio.timeout(bench.target.patience), bench.opened(request) as answer:
            first = await answer.content.readany()
    except TimeoutError:
        first = b""
    finally:
        request.goes_on.set()
    expect(bool(first), "it buffers the whole response")


async def tells_what_is_in_flight(bench: Bench) -> None:
    """It counts the requests that need a revision, from their beginning to their end."""
    await bench.bound(bench.one)
    if await _flying(bench) is None:
        raise NotTested("it does not report inFlight: drains need other proof")
    request = bench.request()
    answer = asyncio.create_task(bench.sent(request))
    await _begun(bench, request.begun)
    await bench.put(bench.policy(bench.other))
    during = await _flying(bench)
    request.goes_on.set()
    if not (await _ended(answer)).whole:
        raise NotTested("its answers break off when the policy changes")
    expect(bool(during), f"a request of {bench.one} is running, but it reports {during} in flight")

    async def over() -> bool:
        return await _flying(bench) == 0

    expect(await bench.until(over), f"no request of {bench.one} is running, but it reports some in flight")


async def pairs(bench: Bench) -> None:
    """Prefill and decode of one request are of one revision."""
    if not bench.target.disaggregated:
        raise NotTested("this check needs prefill and decode workers: add --disaggregated")
    for chosen in (bench.one, bench.other):
        await bench.bound(chosen)
        request = bench.request()
        request.goes_on.set()
        await bench.sent(request)
        prefilled = _names(request.prefilled)
        expect(request.prefilled == {chosen}, f"{prefilled} does the prefill of a request to {chosen}")


async def _answers_nobody(bench: Bench) -> None:
    request = bench.request()
    request.goes_on.set()
    ended = await bench.sent(request)
    expect(not request.served, f"its policy omits {bench.revision}, but it calls {_names(request.revisions)}")
    expect(ended.status == 503, f"its policy omits {bench.revision}, but it answers {ended.status}, not 503")
    if bench.target.ready is not None:
        async with bench.client.get(bench.target.ready) as answer:
            expect(answer.status >= 400, f"its policy omits {bench.revision}, but it reports ready")


async def _asked(bench: Bench) -> set[str]:
    """Send one request that is answered at once; give the revisions that had it."""
    request = bench.request()
    request.goes_on.set()
    await _ended(asyncio.create_task(bench.sent(request)))
    return request.revisions


async def _begun(bench: Bench, event: asyncio.Event) -> None:
    if not await bench.happens(event):
        raise NotTested("no worker gets the request in time")


async def _ended(answer: "asyncio.Task[Answered]") -> Answered:
    try:
        return await answer
    except ClientError:
        return Answered(0, whole=False)


async def _flying(bench: Bench) -> int | None:
    held = await bench.held()
    revisions = held.reported.revisions if held.reported is not None else None
    return revisions[bench.one].in_flight if revisions is not None and bench.one in revisions else None


def _names(*found: set[str]) -> str:
    return " and ".join(sorted(set().union(*found))) or "nobody"

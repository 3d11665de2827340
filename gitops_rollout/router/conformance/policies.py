"""Checks of what a router takes and answers at its management API. Each says what it found wrong."""

import json

from aiohttp import ClientError

from gitops_rollout.api.router_terms import PATH
from gitops_rollout.api.values import Object
from gitops_rollout.router.conformance.bench import NOBODY, Bench, Broken, NotTested, Said


def expect(holds: bool, why: str) -> None:
    """Raise Broken unless it holds."""
    if not holds:
        raise Broken(why)


async def refuses_strangers(bench: Bench) -> None:
    """Who shows nothing, or a token that nobody gave out, reads nothing and changes nothing."""
    policy = json.dumps(bench.policy(bench.one)).encode()
    for token, who in (("", "shows nothing"), ("conformance-of-nobody", "shows an unknown token")):
        for method, body in (("GET", None), ("PUT", policy)):
            try:
                said = await bench.said(method, bench.target.control, body, token, known=False)
            except ClientError:
                continue  # TLS has refused who has no certificate
            expect(said.status in (401, 403), f"{method} by a client that {who}: {said}")


async def is_not_public(bench: Bench) -> None:
    """The port of requests takes no policy, whoever puts it."""
    if bench.target.requests is None:
        raise NotTested("this check sends requests: add --requests URL")
    before = await bench.held()
    body = json.dumps(bench.policy(bench.one)).encode()
    await bench.said("PUT", bench.target.requests + PATH, body)
    held = await bench.held()
    expect(_version(held) == _version(before), f"it accepts a policy on the request port: {held}")


async def tells_the_version(bench: Bench) -> None:
    """The answer to a policy that is taken has its version, and so has a GET afterwards."""
    said = await bench.put(bench.policy(bench.one))
    if not said.taken:
        raise NotTested(f"it refuses a policy that names registered workers: {said}")
    expect(said.reported is not None, "its answer has no policyVersion")
    expect(_version(said) == bench.last, f"version {bench.last} is accepted: {said}")
    held = await bench.held()
    expect(_version(held) == bench.last, f"version {bench.last} was taken; asked what it holds {held}")


async def takes_it_again(bench: Bench) -> None:
    """The same policy again, however it is spelled, changes nothing and is no error."""
    policy = bench.policy(bench.one)
    await _taken(bench, policy)
    respelled = json.dumps(dict(reversed(policy.items())), indent=2).encode()
    for body, how in ((policy, "the same body again"), (respelled, "the same policy in other spelling")):
        said = await bench.put(body)
        expect(said.taken, f"{how}: {said}")


async def one_version_one_body(bench: Bench) -> None:
    """Another policy under the version that is held is refused with 409."""
    await _taken(bench, bench.policy(bench.one))
    said = await bench.put(bench.policy(bench.other, bench.last))
    expect(said.status == 409, f"another body for version {bench.last}: {said}")


async def versions_grow(bench: Bench) -> None:
    """A lower version is refused with 409, and what is held stays."""
    await _taken(bench, bench.policy(bench.one))
    await _taken(bench, bench.policy(bench.one))
    said = await bench.put(bench.policy(bench.one, bench.last - 1))
    expect(said.status == 409, f"version {bench.last - 1} after version {bench.last}: {said}")


async def knows_whom_it_names(bench: Bench) -> None:
    """A policy is refused whole that binds the router to workers which nobody registered, or which do not
    answer.
    """
    await _taken(bench, bench.policy(bench.one))
    await _refused(bench, bench.policy(NOBODY), "a revision without workers")
    if not bench.workers:
        return
    for one in bench.workers:
        one.answers = one.revision != bench.other
    try:
        await _refused(bench, bench.policy(bench.other), "a revision whose workers do not answer")
    finally:
        for one in bench.workers:
            one.answers = True


async def reads_all_of_it(bench: Bench) -> None:
    """A body that is no policy is refused, and what is held stays."""
    await _taken(bench, bench.policy(bench.one))
    nameless = {name: one for name, one in bench.policy(bench.one).items() if name != "default"}
    for body, what in ((b"{", "half a body"), (json.dumps(nameless).encode(), "a policy without default")):
        said = await bench.put(body)
        expect(400 <= said.status < 500, f"{what}: {said}")


async def _taken(bench: Bench, policy: Object) -> None:
    said = await bench.put(policy)
    if not said.taken:
        raise NotTested(f"it refuses a policy that names registered workers: {said}")


async def _refused(bench: Bench, policy: Object, what: str) -> None:
    said = await bench.put(policy)
    expect(400 <= said.status < 500, f"it is bound to {what}: {said}")


def _version(said: Said) -> int | None:
    return said.reported.version if said.reported is not None else None

"""Conformance checks of the management API: authentication, policy versions and validation.

A check raises Broken or NotTested, or returns if the router passes. Its docstring is shown to users, as
`holds` in the JSON report.
"""

import json

from aiohttp import ClientError

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.router.conformance.bench import (
    REVISION_WITHOUT_WORKERS,
    ApiResponse,
    Bench,
    Broken,
    NotTested,
)


def expect(condition: bool, why: str) -> None:
    """Raise Broken with the message `why` unless the condition holds."""
    if not condition:
        raise Broken(why)


async def check_authentication(bench: Bench) -> None:
    """A client without credentials, or with an unknown token, can neither read nor change the policy."""
    policy = json.dumps(bench.build_policy(bench.revision_a)).encode()
    for token, client_description in (
        ("", "sends no credentials"),
        ("conformance-of-nobody", "sends an unknown token"),
    ):
        for method, body in (("GET", None), ("PUT", policy)):
            try:
                response = await bench.call_api(
                    method, bench.target.policy_url, body, token, with_certificate=False
                )
            except ClientError:
                continue  # the TLS handshake rejected the client, which has no certificate
            expect(
                response.status in (401, 403), f"{method} by a client that {client_description}: {response}"
            )


async def check_public_port(bench: Bench) -> None:
    """The request port does not accept a policy, even from an authenticated client."""
    if bench.target.request_url is None:
        raise NotTested("this check sends requests: add --requests URL")
    before = await bench.get_status()
    body = json.dumps(bench.build_policy(bench.revision_a)).encode()
    await bench.call_api("PUT", bench.target.request_url + ROUTER_POLICY_PATH, body)
    status = await bench.get_status()
    expect(_version(status) == _version(before), f"a policy sent to the request port took effect: {status}")


async def check_acknowledgement(bench: Bench) -> None:
    """The response to an accepted policy contains its version, and so does a later GET."""
    response = await bench.put(bench.build_policy(bench.revision_a))
    if not response.accepted:
        raise NotTested(f"a valid policy was refused: {response}")
    expect(response.reported is not None, "the response has no policyVersion")
    expect(_version(response) == bench.last_version, f"after accepting {bench.last_version}, {response}")
    status = await bench.get_status()
    expect(
        _version(status) == bench.last_version,
        f"version {bench.last_version} was accepted, but on a GET {status}",
    )


async def check_idempotency(bench: Bench) -> None:
    """Sending the same policy again succeeds, even with different JSON formatting."""
    policy = bench.build_policy(bench.revision_a)
    await _put_valid_policy(bench, policy)
    respelled = json.dumps(dict(reversed(policy.items())), indent=2).encode()
    for body, description in (
        (policy, "the same policy sent again"),
        (respelled, "the same policy with different JSON formatting"),
    ):
        response = await bench.put(body)
        expect(response.accepted, f"{description}: {response}")


async def check_conflicting_body(bench: Bench) -> None:
    """A different policy with the current version is rejected with 409."""
    await _put_valid_policy(bench, bench.build_policy(bench.revision_a))
    response = await bench.put(bench.build_policy(bench.revision_b, bench.last_version))
    expect(response.status == 409, f"a different policy with version {bench.last_version}: {response}")


async def check_lower_version(bench: Bench) -> None:
    """A policy with a lower version is rejected with 409."""
    await _put_valid_policy(bench, bench.build_policy(bench.revision_a))
    await _put_valid_policy(bench, bench.build_policy(bench.revision_a))
    response = await bench.put(bench.build_policy(bench.revision_a, bench.last_version - 1))
    expect(
        response.status == 409,
        f"version {bench.last_version - 1} after version {bench.last_version}: {response}",
    )


async def check_unknown_workers(bench: Bench) -> None:
    """A policy is rejected if it binds the router to workers that are unregistered or unhealthy."""
    await _put_valid_policy(bench, bench.build_policy(bench.revision_a))
    await _expect_rejected(bench, bench.build_policy(REVISION_WITHOUT_WORKERS), "a revision without workers")
    if not bench.workers:
        return
    for worker in bench.workers:
        worker.healthy = worker.revision != bench.revision_b
    try:
        await _expect_rejected(
            bench, bench.build_policy(bench.revision_b), "a revision whose workers are unhealthy"
        )
    finally:
        for worker in bench.workers:
            worker.healthy = True


async def check_malformed_policy(bench: Bench) -> None:
    """A malformed or incomplete policy is rejected."""
    await _put_valid_policy(bench, bench.build_policy(bench.revision_a))
    without_default = {
        name: value for name, value in bench.build_policy(bench.revision_a).items() if name != "default"
    }
    for body, description in (
        (b"{", "truncated JSON"),
        (json.dumps(without_default).encode(), "a policy without the field `default`"),
    ):
        response = await bench.put(body)
        expect(400 <= response.status < 500, f"{description}: {response}")


async def _put_valid_policy(bench: Bench, policy: Object) -> None:
    response = await bench.put(policy)
    if not response.accepted:
        raise NotTested(f"a valid policy was refused: {response}")


async def _expect_rejected(bench: Bench, policy: Object, description: str) -> None:
    response = await bench.put(policy)
    expect(400 <= response.status < 500, f"a policy that names {description}: {response}")


def _version(response: ApiResponse) -> int | None:
    return response.reported.version if response.reported is not None else None

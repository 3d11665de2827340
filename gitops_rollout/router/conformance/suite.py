"""The list of conformance checks, and the runner that executes them in order."""

from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from enum import Enum, StrEnum

from aiohttp import ClientError

from gitops_rollout.router.conformance import policy_checks, request_checks
from gitops_rollout.router.conformance.bench import Bench, Broken, NotTested, Target
from gitops_rollout.router.conformance.setup import SetupOptions, open_bench

_API = "Router management API"
_AFFINITY = "Release groups and revision affinity"
_INVARIANTS = "Status and safety invariants"
_OWN_SECTION = "gitops-rollout"
"""The section for requirements that Dynamo's proposal leaves open and that safe rollouts need."""


class Clause(Enum):
    """A requirement of Dynamo's proposal for revision-aware graphs, or one that gitops-rollout adds."""

    AUTHENTICATED = (_API, "the API requires authentication and is not public")
    ACKNOWLEDGED = (_API, "the response contains the accepted version")
    IDEMPOTENT = (_API, "idempotent by policyVersion")
    VALIDATED = (_API, "the workers that a policy references are registered and routable")
    ATOMIC = (_API, "a policy applies to new requests atomically")
    COMPLETION = (_API, "requests in flight keep their revision until they are complete")
    CANCELLATION = (_API, "requests in flight keep their revision when they are cancelled")
    RETRY = (_API, "requests in flight keep their revision when they are retried")
    AFFINITY = (_AFFINITY, "a router chooses the workers that its revision is bound to")
    PAIRED = (_AFFINITY, "prefill and decode workers are chosen together")
    CLOSED = (_INVARIANTS, "invariant 2, a router is not routable until its policy names its revision")
    DRAINING = (_INVARIANTS, "invariant 4, in-flight requests are reported by revision")
    GROWING = (_OWN_SECTION, "policy versions only increase")
    FORGETTING = (_OWN_SECTION, "a restarted router gets its policy again")
    STREAMING = (_OWN_SECTION, "responses are streamed")

    def __str__(self) -> str:
        return f"{self.section}: {self.asks}"

    @property
    def section(self) -> str:
        """Return the section of Dynamo's proposal, or "gitops-rollout" for an added requirement."""
        section, _ = self.value
        return section

    @property
    def asks(self) -> str:
        """Return the summary of the requirement."""
        _, summary = self.value
        return summary


class Result(StrEnum):
    """The verdict of a check."""

    PASS = "pass"  # noqa: S105  # not a password
    FAIL = "fail"
    NOT_TESTED = "not tested"


@dataclass(frozen=True, slots=True)
class ConformanceCheck:
    """A named check of one clause. `run` raises Broken or NotTested unless the router passes."""

    name: str
    clause: Clause
    run: Callable[[Bench], Awaitable[None]]

    @property
    def description(self) -> str:
        """Return the requirement as shown to users, which is the docstring of `run`."""
        return " ".join((self.run.__doc__ or "").split())


@dataclass(frozen=True, slots=True)
class CheckOutcome:
    """A check with its verdict. `why` is empty if it passed."""

    check: ConformanceCheck
    result: Result
    why: str = ""


CHECKS = (
    ConformanceCheck("strangers", Clause.AUTHENTICATED, policy_checks.check_authentication),
    ConformanceCheck("public-port", Clause.AUTHENTICATED, policy_checks.check_public_port),
    ConformanceCheck("acknowledgement", Clause.ACKNOWLEDGED, policy_checks.check_acknowledgement),
    ConformanceCheck("same-again", Clause.IDEMPOTENT, policy_checks.check_idempotency),
    ConformanceCheck("other-body", Clause.IDEMPOTENT, policy_checks.check_conflicting_body),
    ConformanceCheck("lower-version", Clause.GROWING, policy_checks.check_lower_version),
    ConformanceCheck("unknown-workers", Clause.VALIDATED, policy_checks.check_unknown_workers),
    ConformanceCheck("malformed", Clause.VALIDATED, policy_checks.check_malformed_policy),
    ConformanceCheck("binding", Clause.AFFINITY, request_checks.check_binding),
    ConformanceCheck("pair", Clause.PAIRED, request_checks.check_prefill_decode_pairing),
    ConformanceCheck("unnamed", Clause.CLOSED, request_checks.check_omitted_revision),
    ConformanceCheck("at-once", Clause.ATOMIC, request_checks.check_atomic_change),
    ConformanceCheck("completion", Clause.COMPLETION, request_checks.check_completion),
    ConformanceCheck("cancellation", Clause.CANCELLATION, request_checks.check_cancellation),
    ConformanceCheck("retry", Clause.RETRY, request_checks.check_retry),
    ConformanceCheck("in-flight", Clause.DRAINING, request_checks.check_in_flight_count),
    ConformanceCheck("streaming", Clause.STREAMING, request_checks.check_streaming),
    ConformanceCheck("restart", Clause.FORGETTING, request_checks.check_restart),
)


async def run_conformance_suite(
    target: Target, options: SetupOptions, only: Collection[str] = ()
) -> tuple[CheckOutcome, ...]:
    """Set up the bench and run the checks. Raise Refused if the router cannot be tested at all."""
    async with open_bench(target, options) as bench:
        return await run_checks(bench, only)


async def run_checks(bench: Bench, only: Collection[str] = ()) -> tuple[CheckOutcome, ...]:
    """Run all checks, or those named in `only`."""
    return tuple([await _run_check(check, bench) for check in CHECKS if not only or check.name in only])


async def _run_check(check: ConformanceCheck, bench: Bench) -> CheckOutcome:
    try:
        await check.run(bench)
    except Broken as error:
        return CheckOutcome(check, Result.FAIL, str(error))
    except NotTested as error:
        return CheckOutcome(check, Result.NOT_TESTED, str(error))
    except (ClientError, TimeoutError, OSError) as error:
        return CheckOutcome(
            check, Result.FAIL, f"the connection failed or timed out ({type(error).__name__})"
        )
    finally:
        bench.release_responses()
    return CheckOutcome(check, Result.PASS)

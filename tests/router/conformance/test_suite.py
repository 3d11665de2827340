"""The reference router passes the conformance suite, and each broken router fails exactly one clause."""

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from gitops_rollout.router.conformance import request_checks
from gitops_rollout.router.conformance.bench import Target
from gitops_rollout.router.conformance.setup import SetupOptions, open_bench
from gitops_rollout.router.conformance.suite import (
    CHECKS,
    CheckOutcome,
    Clause,
    Result,
    run_checks,
    run_conformance_suite,
)
from gitops_rollout.router.reference.state import AGGREGATED, DISAGGREGATED
from tests.project.checkout import ROOT
from tests.router.conformance import broken_routers
from tests.router.conftest import StartRouter

pytestmark = [pytest.mark.slow, pytest.mark.anyio]

BROKEN: Sequence[tuple[Clause, dict[str, Any]]] = (
    (Clause.AUTHENTICATED, {"door": broken_routers.no_authentication}),
    (Clause.AUTHENTICATED, {"proxy": broken_routers.ExposesManagementApi}),
    (Clause.ACKNOWLEDGED, {"control": broken_routers.OmitsVersion}),
    (Clause.IDEMPOTENT, {"control": broken_routers.RejectsRepeatedPolicy}),
    (Clause.IDEMPOTENT, {"router": broken_routers.TakesAnotherBody}),
    (Clause.GROWING, {"router": broken_routers.TakesLowerVersions}),
    (Clause.VALIDATED, {"router": broken_routers.AcceptsUnknownWorkers}),
    (Clause.PAIRED, {"router": broken_routers.MixesPairs, "roles": DISAGGREGATED}),
    (Clause.CLOSED, {"router": broken_routers.FallsBack}),
    (Clause.ATOMIC, {"proxy": broken_routers.AppliesPolicyLate}),
    (Clause.COMPLETION, {"proxy": broken_routers.AbortsOnPolicyChange}),
    (Clause.RETRY, {"proxy": broken_routers.RetriesOnAnotherRevision}),
    (Clause.DRAINING, {"router": broken_routers.CountsNothing}),
)
FOUND_BY_TIMEOUT: Sequence[tuple[Clause, dict[str, Any]]] = (
    (Clause.CANCELLATION, {"proxy": broken_routers.IgnoresDisconnect}),
    (Clause.STREAMING, {"proxy": broken_routers.Buffers}),
)
"""Defects that only a timeout reveals."""


def failed(outcomes: Sequence[CheckOutcome]) -> dict[Clause, str]:
    return {outcome.check.clause: outcome.why for outcome in outcomes if outcome.result is Result.FAIL}


async def run_until_timeout(target: Target, options: SetupOptions, only: list[str]) -> Sequence[CheckOutcome]:
    """Run checks with a short wait for the effect that never comes. All that leads up to it may take long."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(request_checks, "_wait_for_worker", lambda _, received: received.wait())
        async with open_bench(target, options) as bench:
            bench.target = replace(target, timeout_seconds=0.2)
            return await run_checks(bench, only)


@pytest.mark.parametrize("roles", [AGGREGATED, DISAGGREGATED], ids=["whole", "disaggregated"])
async def test_the_reference_router_conforms(staged: StartRouter, roles: tuple[str, ...]) -> None:
    outcomes = await run_conformance_suite(staged(roles=roles).target, SetupOptions())
    untested = {outcome.check.name for outcome in outcomes if outcome.result is Result.NOT_TESTED}
    assert (failed(outcomes), untested) == (
        {},
        {"restart"} if roles == DISAGGREGATED else {"restart", "pair"},
    )


@pytest.mark.parametrize(("clause", "parts"), BROKEN, ids=lambda value: getattr(value, "name", ""))
async def test_a_broken_router_fails_its_clause_alone(
    staged: StartRouter, clause: Clause, parts: dict[str, Any]
) -> None:
    assert failed(await run_conformance_suite(staged(**parts).target, SetupOptions())).keys() == {clause}


@pytest.mark.parametrize(("clause", "parts"), FOUND_BY_TIMEOUT, ids=lambda value: getattr(value, "name", ""))
async def test_router_that_hangs_fails_its_clause_by_timeout(
    staged: StartRouter, clause: Clause, parts: dict[str, Any]
) -> None:
    target = staged(**parts).target
    own = [check.name for check in CHECKS if check.clause is clause]
    rest = [check.name for check in CHECKS if check.clause is not clause]
    assert failed(await run_until_timeout(target, SetupOptions(), own)).keys() == {clause}
    assert failed(await run_conformance_suite(target, SetupOptions(disturb=True), rest)) == {}


async def test_a_router_that_ignores_its_bindings_fails_affinity_alone(staged: StartRouter) -> None:
    # Checks that depend on bindings time out and are reported as not tested.
    target = replace(staged(router=broken_routers.IgnoresBindings).target, timeout_seconds=2)
    assert failed(await run_conformance_suite(target, SetupOptions())).keys() == {Clause.AFFINITY}


async def test_a_router_that_remembers_after_a_restart_fails(staged: StartRouter) -> None:
    outcomes = await run_until_timeout(staged().target, SetupOptions(restart_command="true"), ["restart"])
    assert failed(outcomes).keys() == {Clause.FORGETTING}


def test_every_clause_has_a_check_that_can_fail() -> None:
    assert {check.clause for check in CHECKS} == set(Clause)
    assert {clause for clause, _ in (*BROKEN, *FOUND_BY_TIMEOUT)} | {
        Clause.AFFINITY,
        Clause.FORGETTING,
    } == set(Clause)


def test_docs_list_every_check() -> None:
    page = (ROOT / "docs/experimental/router-api.md").read_text(encoding="utf-8")
    table = page.partition("| Checks |")[2].partition("\n\n")[0]
    assert sorted(re.findall(r"`([\w-]+)`", table)) == sorted(check.name for check in CHECKS)

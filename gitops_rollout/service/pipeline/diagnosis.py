"""Find the failures of a pipeline without running a pass, for `status` and for standby replicas.

A dry run already reads the source, the cluster and the metrics. This module adds a read-only check of the
forge, and merges in the recorded failures that only a real pass on the same cache can have seen.

Failures of notification receivers are not found.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import replace

from gitops_rollout.api.errors import ForgeChanged, ForgeUnavailable, RolloutError
from gitops_rollout.api.failures import Component, Failure, with_start_times
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.infra.ports import Forge
from gitops_rollout.reconcile.report.failures import failures_of
from gitops_rollout.reconcile.report.pass_report import Report

_NEEDS_A_WRITE = ("FORGE_REFUSED", "STATUS_NOT_SHOWN")
"""Codes of failed writes, which a successful read does not disprove."""


def check_forge(connect: Callable[[], Forge], report: Report, *, grouped: bool) -> Iterator[Problem]:
    """Yield a problem if the forge cannot be read, or if an open gate has no pull request there.

    The user's token may work while the service's does not; a missing pull request reveals that. Grouped gates
    have no pull request of their own, so they are not checked.
    """
    try:
        with closing(connect()) as forge:
            branches_with_pull_request = {request.branch for request in forge.latest()}
    except (ForgeUnavailable, ForgeChanged) as error:
        yield Problem(code="FORGE_UNAVAILABLE", message=f"the forge, as reached from this machine: {error}")
    except RolloutError as error:
        yield Problem(code="FORGE_REFUSED", message=f"the forge, as reached from this machine: {error}")
    else:
        missing = sorted(
            {workload.gate_branch for workload in report.workloads if workload.gate_branch}
            - branches_with_pull_request
        )
        if missing and not grouped:
            message = (
                f"no pull request exists for {first_few(missing)}. If the next pass opens none, the service "
                "cannot write to the forge: read its log. You can still merge the gate branches with git"
            )
            yield Problem(code="PULL_REQUEST_MISSING", message=message)


def with_recorded_failures(report: Report, recorded: Sequence[Failure]) -> Report:
    """Return the report with all its failures, plus recorded ones that read-only checks cannot detect."""
    detected = failures_of(report)
    identities = {failure.identity for failure in detected}
    unchecked = [
        failure
        for failure in recorded
        if failure.identity not in identities
        and (failure.component in (Component.PASS, Component.APPLY) or failure.problem.code in _NEEDS_A_WRITE)
    ]
    return replace(report, failures=(*unchecked, *with_start_times(detected, recorded, "")))

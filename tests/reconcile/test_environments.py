"""The `after` setting: a workload waits until an earlier environment is stable at the same source commit."""

from datetime import datetime

import pytest

from gitops_rollout.api.errors import RemoteUnavailable
from gitops_rollout.planner.state.model import Accepted, Identity, Since, State
from gitops_rollout.reconcile.environments import EarlierEnvironments, Environment
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from tests.reconcile.support.world import NOON, key

COMMIT = "c" * 40


def earlier_workload(name: str = "chat", offered: str | None = None) -> WorkloadReport:
    """Return a workload's report in the earlier environment: stable, or not stable if `offered` is given."""
    accepted = Accepted(COMMIT, {}, {})
    state = State(
        seq=3,
        workload=Identity("ModelServing", None),
        accepted=accepted,
        stable="r1",
        since=Since("2026-05-01T12:00:00Z"),
        installation="staging",
    )
    return WorkloadReport(key(name), state=state if offered is None else None)


@pytest.mark.parametrize(
    ("workloads", "contains", "waits"),
    [
        ((earlier_workload(),), True, ""),
        ((earlier_workload("other"),), True, ""),
        ((earlier_workload(offered="r2"),), True, "staging, where ms/chat -n serving is"),
        ((earlier_workload(),), False, "staging, whose source does not hold commit cccccccccc yet"),
        ((), False, "staging, whose source does not hold commit cccccccccc yet"),
        (None, True, "staging, which cannot be read now: it is down"),
    ],
)
def test_a_workload_waits_until_the_earlier_environment_is_stable_at_its_commit(
    workloads: tuple[WorkloadReport, ...] | None, contains: bool, waits: str
) -> None:
    def read_environment(name: str, commit: str, now: datetime) -> Environment:
        if workloads is None:
            raise RemoteUnavailable("it is down")
        return Environment(Report(name, commit, None, workloads), contains)

    reasons = str(
        EarlierEnvironments(["staging"], read_environment).find_hold(key(), COMMIT, NOON, None) or ""
    )
    assert (reasons == waits) if not waits else reasons.startswith(waits)

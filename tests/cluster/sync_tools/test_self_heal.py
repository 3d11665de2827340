"""When Argo CD may still sync an Application that has been stopped."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from gitops_rollout.cluster.sync_tools.owners import OwnerState
from gitops_rollout.cluster.sync_tools.self_heal import find_last_retry

NOW = datetime(2026, 1, 5, 12, 0, 30, tzinfo=UTC)


def owner(attempts, state=OwnerState.STOPPED):
    last = {"finishedAt": "2026-01-05T12:00:00Z", "operation": {"sync": {"autoHealAttemptsCount": attempts}}}
    return SimpleNamespace(state=state, syncer=SimpleNamespace(live={"status": {"operationState": last}}))


@pytest.mark.parametrize(("attempts", "seconds"), [(0, None), (3, None), (4, 34), (5, 142), (9000, 280)])
def test_the_retry_follows_the_backoff_after_the_last_self_heal(attempts, seconds):
    assert find_last_retry([owner(attempts)], NOW) == (seconds and NOW + timedelta(seconds=seconds))


def test_an_owner_that_was_not_stopped_is_not_waited_for():
    assert find_last_retry([owner(5, OwnerState.ACTIVE)], NOW) is None

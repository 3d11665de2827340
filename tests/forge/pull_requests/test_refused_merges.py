"""An automatic gate that the forge does not let the service merge."""

import sqlite3
from contextlib import closing

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.metrics.workload_metrics import workload_metrics_of
from tests.forge.support.team import make_gate_automatic
from tests.forge.support.testbed import MEL, eventually
from tests.servers.gitea import CHECKING

pytestmark = pytest.mark.slow


def status_after_pass(team):
    team.poll()
    with team.open() as runner:
        return runner.status(team.now).workloads[0]


def blocked_by(workload):
    return workload_metrics_of("default", workload).blocked


def test_a_missing_review_is_a_wait_and_a_foreign_check_a_refusal(asked):
    asked.on.require_approvals(1)
    make_gate_automatic(asked)
    eventually(lambda: asked.request().commit == asked.on.head(asked.gate()))
    assert blocked_by(status_after_pass(asked)) == ()
    asked.on.require("ci/test")
    asked.on.approve(MEL, 1)
    chat = status_after_pass(asked)
    assert (blocked_by(chat), "has not passed" in chat.notes[-1].message) == (("MERGE_REFUSED",), True)
    assert "needs approval" not in status_of(chat).message
    assert not asked.on.forge.comments(asked.request())
    asked.later(minutes=5)
    asked.poll()
    asked.poll()
    (comment,) = asked.on.forge.comments(asked.request())
    assert "has not passed" in comment.body


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_a_gate_that_the_train_drops_stays_blocked_until_it_merges(asked):
    asked.on.server.trains = True
    make_gate_automatic(asked)
    assert blocked_by(status_after_pass(asked)) == ()
    asked.on.server.on_train.clear()
    asked.poll()
    assert "has dropped it" in status_after_pass(asked).notes[-1].message
    asked.on.merge(MEL, 1)
    assert blocked_by(status_after_pass(asked)) == ()


@pytest.mark.parametrize("ground", ["gitea"], indirect=True)
def test_a_check_for_conflicts_that_never_ends_is_reported(asked, populated):
    with closing(sqlite3.connect(populated.authority.parent / "gitea.db", isolation_level=None)) as database:
        (repository,) = database.execute(
            "SELECT id FROM repository WHERE name = ?", [asked.on.name]
        ).fetchone()
        database.execute(
            f"CREATE TRIGGER stuck AFTER UPDATE ON pull_request WHEN NEW.base_repo_id = {repository} "
            f"BEGIN UPDATE pull_request SET status = {CHECKING} WHERE id = NEW.id; END"
        )
        make_gate_automatic(asked)
        eventually(lambda: asked.request().commit == asked.on.head(asked.gate()))
        request = asked.request()
        assert blocked_by(status_after_pass(asked)) == ()
        asked.later(minutes=5)
        chat = status_after_pass(asked)
        assert (blocked_by(chat), "still checking" in chat.notes[-1].message) == (("MERGE_REFUSED",), True)
        database.execute("DROP TRIGGER stuck")
    eventually(lambda: blocked_by(status_after_pass(asked)) == ())
    assert asked.on.forge.merged_by(request) == asked.on.forge.own_login()

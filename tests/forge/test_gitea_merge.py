"""Merge on a real Gitea that has lost a pull request's check for conflicts."""

import sqlite3
from contextlib import closing

from gitops_rollout.api.pull_request import PullRequestContent
from tests.forge.support import gitea_testbed
from tests.forge.support.testbed import eventually
from tests.servers.gitea import CHECKING, MERGEABLE

GATE = "gitops-rollout/gate/serving/ms-chat/1-25pct-0a1b2c3d"


def test_a_gate_that_is_stuck_in_checking_is_merged(populated, tmp_path):
    """Two pushes at almost the same time can leave it so, with no check in Gitea's queue."""
    ground = gitea_testbed.create_testbed(populated, tmp_path)
    ground.push(GATE)
    request = ground.forge.propose(GATE, PullRequestContent("A step", "Its text"))
    where = "WHERE base_repo_id = (SELECT id FROM repository WHERE name = ?)"
    with closing(sqlite3.connect(populated.authority.parent / "gitea.db", isolation_level=None)) as database:
        query = f"SELECT status FROM pull_request {where}"
        eventually(lambda: database.execute(query, (ground.name,)).fetchall() == [(MERGEABLE,)])
        database.execute(f"UPDATE pull_request SET status = {CHECKING} {where}", (ground.name,))
    eventually(lambda: ground.forge.merge(request) == "")
    assert ground.forge.merged_by(request) == ground.forge.own_login()

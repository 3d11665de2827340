"""Roll back while the output branch is unavailable. The good revision is then the candidate."""

import shutil

import pytest

from tests.abort.outage.canary import BAD, OLD, ROUTES_UNDER_TEST, list_printed, run_printed

pytestmark = pytest.mark.slow
AT_ONCE = {"capacity": {}, "steps": ["100%"], "soak": "1s", "checks": []}


def complete_bad_rollout(new_canary, route, *, applies, **policy):
    canary = new_canary(route, applies=applies, **AT_ONCE | policy)
    canary.stage.pace = 600
    canary.stage.change(OLD, BAD)
    canary.stage.turn()
    canary.stage.until("Stable")
    canary.stage.turn()
    canary.stage.pace = 120
    assert canary.share() == 100
    return canary


def start_rollback(new_canary, route, *, applies, **policy):
    """The cluster has the rollback's commit, but none of its pods."""
    canary = complete_bad_rollout(new_canary, route, applies=applies, **policy)
    stage = canary.stage
    assert stage.typed("rollback", "chat", "--now").code == 0
    stage.players.remove(canary.kthena)
    stage.turn()
    return canary


def finish(canary):
    """Git is back. No request may reach the bad revision again."""
    canary.shares, canary.stage.pace = [], 600
    shutil.rmtree(canary.stage.settings["cache"])
    canary.stage.until("Held")
    assert (set(canary.shares), canary.stage.images()) == ({0}, {f"registry.example.com/vllm:{OLD}": 4})


@pytest.mark.parametrize("route", ROUTES_UNDER_TEST)
def test_direct_apply_moves_the_traffic_when_the_pods_are_ready(new_canary, route):
    canary = start_rollback(new_canary, route, applies=True)
    pods = canary.uids()
    with canary.without_git():
        due = canary.failing_pass().due
        assert (due.why, due.weight, due.problem.code, canary.share()) == (
            "rollback",
            100,
            "ROLLBACK_DUE",
            100,
        )
        ran = canary.stage.typed("rollback", "chat", "--now")
        assert (ran.code, "still has 100%" in ran.err, "not ready yet" in ran.out) == (1, True, True), ran.out
        canary.stage.players.insert(0, canary.kthena)
        for _ in range(4):
            report = canary.failing_pass()
        assert (canary.share(), report.due, pods <= canary.uids()) == (0, None, True)
        ran = canary.stage.typed("rollback", "chat")
        assert (ran.code, "Rolled back" in ran.out) == (0, True), ran.err
    finish(canary)


@pytest.mark.parametrize("route", ROUTES_UNDER_TEST)
def test_status_and_a_repeated_rollback_print_the_commands_first(new_canary, route):
    canary = start_rollback(new_canary, route, applies=False)
    canary.stage.players.insert(0, canary.kthena)
    with canary.without_git():
        for _ in range(3):
            canary.failing_pass()
        status, ran = canary.stage.typed("status", "chat"), canary.stage.typed("rollback", "chat", "--now")
        assert ("Rollback due" in status.out, "gitops-rollout abort" in status.out) == (True, False)
        assert (ran.code, canary.share(), list_printed(status.out)) == (1, 100, list_printed(ran.out))
        assert ran.out.index("kubectl ") < ran.out.index("Next") < ran.out.index("Status")
        run_printed(list_printed(ran.out), canary.stage.team.folder / "kubeconfig")
        assert (canary.share(), canary.failing_pass().due) == (0, None)
    finish(canary)


def test_first_rollback_names_the_revision_that_it_cannot_start(new_canary):
    canary = complete_bad_rollout(new_canary, "HTTPRoute", applies=True)
    pods = canary.uids()
    with canary.without_git():
        ran = canary.stage.typed("rollback", "chat", "--now")
        assert (ran.code, "is not rolled back" in ran.err, OLD in ran.out) == (1, True, True), ran.out
        assert (canary.uids(), canary.share()) == (pods, 100)


def test_rollback_of_a_running_rollout_stops_it_like_an_abort(new_canary):
    canary = new_canary("HTTPRoute", applies=True, capacity={"keepStable": True}).start()
    with canary.without_git():
        for _ in range(2):
            ran = canary.stage.typed("rollback", "chat")
            assert (ran.code, canary.share()) == (0, 0), ran.err
    canary.shares = []
    canary.stage.until("Aborted")
    assert set(canary.shares) == {0}

"""Stop a canary while the output branch is unavailable, and record that afterwards."""

import shutil
from datetime import timedelta

import pytest

from gitops_rollout.planner.state.emergency_stop import MARK
from gitops_rollout.planner.state.timestamps import parse_timestamp
from tests.abort.outage.canary import BAD, OLD, ROUTES_UNDER_TEST, list_printed, run_printed
from tests.servers.troubled import HANGS, serve_troubled

pytestmark = pytest.mark.slow
routes = pytest.mark.parametrize("route", ROUTES_UNDER_TEST)
MERGE_PATCH = "application/merge-patch+json"


def finish(canary, reason="Failed"):
    """Git is back, and the errors have ended. No request may reach the candidate again."""
    canary.behaviour, canary.shares = "healthy", []
    report = canary.stage.until(reason)
    assert (set(canary.shares), canary.stage.images()) == ({0}, {f"registry.example.com/vllm:{OLD}": 4})
    return report


@routes
def test_direct_apply_grows_stable_and_then_moves_the_traffic(new_canary, route):
    canary = new_canary(route, applies=True).start()
    pods = canary.uids()
    with canary.without_git():
        due = canary.await_verdict()
        assert (due.why, due.is_applied, due.steps, "errors" in due.cause) == ("failed", True, (), True)
        assert canary.share() > 0, "stable has only half of its replicas"
        for _ in range(3):
            due = canary.failing_pass().due
        assert (canary.share(), due.weight, pods <= canary.uids()) == (0, 0, True)
    shutil.rmtree(canary.stage.settings["cache"])
    assert "errors" in finish(canary).state.rejected.said
    assert "errors" in canary.history()
    # The stop has left no field manager behind that would refuse the next rollout.
    canary.stage.run_command("retry")
    canary.stage.pace = 1200
    canary.stage.until("Stable")
    assert canary.stage.images() == {f"registry.example.com/vllm:{BAD}": 4}


@routes
def test_printed_commands_grow_stable_and_then_move_the_traffic(new_canary, route):
    canary = new_canary(route, applies=False).start()
    pods = canary.uids()
    with canary.without_git():
        due = canary.await_verdict()
        assert ("cannot carry all traffic" in due.advice, due.is_applied) == (True, False)
        canary.run(due.steps)
        canary.failing_pass()
        due = canary.failing_pass().due
        assert [step.purpose for step in due.steps] == ["Move the traffic"]
        canary.run(due.steps)
        assert (canary.share(), pods <= canary.uids()) == (0, True)
        with pytest.raises(AssertionError):
            canary.run(due.steps)
        due = canary.failing_pass().due
        assert (due.steps, due.is_applied, due.weight) == ((), True, 0)
    shutil.rmtree(canary.stage.settings["cache"])
    finish(canary)


@pytest.mark.parametrize("route", [*ROUTES_UNDER_TEST, "InPlace"])
@pytest.mark.parametrize("applies", [True, False], ids=["direct", "synced"])
def test_forced_abort_works_before_any_pass_has_failed(new_canary, route, applies):
    canary = new_canary(route, applies=applies).start()
    with canary.without_git():
        ran = canary.stage.typed("abort", "chat", "--force", "--reason", "it's 100% $(wrong)")
        assert ran.code == (0 if applies else 1), ran.err
        run_printed(list_printed(ran.out), canary.stage.team.folder / "kubeconfig")
        assert canary.share() == 0
    finish(canary, "Aborted")
    assert "emergency stop: it's 100% $(wrong)" in canary.history()


def test_abort_fails_while_the_candidate_keeps_traffic(new_canary):
    canary = new_canary("HTTPRoute", applies=True).start()
    with canary.without_git():
        ran = canary.stage.typed("abort", "chat")
        assert (ran.code, canary.share(), "still has 33%" in ran.err) == (1, 33, True), ran.err
        for _ in range(3):
            canary.failing_pass()
        ran = canary.stage.typed("abort", "chat")
        assert (ran.code, canary.share(), "Stopped" in ran.out) == (0, 0, True), ran.out + ran.err
    finish(canary, "Aborted")


@pytest.mark.parametrize("fault", ["refusing_pushes", "on_full_disk"])
def test_traffic_returns_while_only_writing_fails(new_canary, fault):
    canary = new_canary("HTTPRoute", applies=True).start()
    canary.behaviour = "failing"
    with getattr(canary, fault)():
        watched = (canary.any_pass() for _ in range(4))
        assert next(filter(None, watched)).due.weight == 0
        canary.shares.clear()
        for _ in range(3):
            canary.failing_pass()
        assert set(canary.shares) == {0}
        status = canary.stage.typed("status", "chat")
        assert (status.code, "Rollback due" in status.out) == (1, True), status.out
    finish(canary)


@pytest.mark.parametrize("route", ["HTTPRoute", "none"])
def test_verdict_outlasts_its_errors_although_nobody_acts(new_canary, route):
    canary = new_canary(route, applies=False).start()
    with canary.without_git():
        cause = canary.await_verdict().cause
        canary.behaviour = "healthy"
        canary.stage.pace = 3600
        for _ in range(3):
            due = canary.failing_pass().due
        assert (due.cause, canary.share()) == (cause, 50)
    canary.stage.pace = 120
    canary.stage.settings["pipelines"][0].pop("metrics")
    assert canary.stage.until("Failed").state.rejected.said in cause


def test_status_shows_the_last_known_commit_and_its_age(new_canary):
    canary = new_canary("HTTPRoute", applies=False).start()
    with canary.without_git():
        ran = canary.stage.typed("status", "-o", "json")
        text = canary.stage.typed("status")
    (workload,) = ran.json["workloads"]
    assert (ran.code, workload["requests"]["weight"], "lastKnownAt" in ran.json) == (1, 50, True)
    assert [row["readyPods"] for row in workload["capacity"]] == [2, 2]
    assert ("ms/chat" in text.out, "The last known output commit is" in text.err) == (True, True)


@pytest.mark.parametrize(
    ("trouble", "lost_minutes"), [("none", 0), ("no cluster", 10), ("no cache", 10), ("no service", 10)]
)
def test_soak_counts_only_the_time_that_was_watched(new_canary, trouble, lost_minutes):
    canary = new_canary("HTTPRoute", applies=False).start()
    stage = canary.stage
    end, kubeconfig = stage.stands().gate_from, (stage.team.folder / "kubeconfig").read_text()
    with canary.without_git():
        if trouble == "no cluster":
            stage.unplug()
        elif trouble == "no cache":
            shutil.rmtree(stage.settings["cache"])
        canary.failing_pass()
        for _ in range(4):
            if trouble == "no service":
                stage.now += timedelta(seconds=stage.pace)
            else:
                canary.failing_pass()
    (stage.team.folder / "kubeconfig").write_text(kubeconfig)
    for _ in range(3):
        stage.turn()
    assert (
        timedelta(minutes=lost_minutes)
        <= stage.stands().gate_from - end
        <= timedelta(minutes=lost_minutes * 1.3)
    )


def test_nothing_moves_forward_although_the_soak_ends(new_canary):
    canary = new_canary("HTTPRoute", applies=True, soak="6m").start()
    with canary.without_git():
        pods = canary.uids()
        reports = [canary.failing_pass() for _ in range(6)]
        assert (canary.share(), canary.uids(), any(report.due for report in reports)) == (50, pods, False)
    began = canary.stage.now
    canary.stage.turn()
    assert canary.state()["published"]["step"] == "100pct"
    assert parse_timestamp(canary.state()["since"]["changed"]) >= began


def test_abort_that_was_pushed_but_not_synced_is_finished_by_hand(new_canary):
    canary = new_canary("HTTPRoute", applies=False, capacity={"keepStable": True}).start()
    canary.stage.run_command("abort")
    with canary.without_git():
        due = canary.failing_pass().due
        assert (due.why, canary.share()) == ("traffic", 50)
        canary.run(due.steps)
        assert (canary.share(), canary.failing_pass().due) == (0, None)
    finish(canary, "Aborted")


def test_abort_goes_on_when_git_fails_while_stable_grows(new_canary):
    canary = new_canary("HTTPRoute", applies=True).start()
    canary.stage.run_command("abort")
    assert canary.share() > 0
    with canary.without_git():
        for _ in range(3):
            canary.failing_pass()
        assert canary.share() == 0
    finish(canary, "Aborted")


@pytest.mark.parametrize("route", ["HTTPRoute", "InPlace"])
@pytest.mark.parametrize("applies", [True, False], ids=["direct", "synced"])
def test_stop_does_not_apply_a_step_that_the_cluster_has_not_got(new_canary, route, applies):
    canary = new_canary(route, applies=applies, soak="6m").start()
    stage, pods = canary.stage, canary.uids()
    stage.settings["pipelines"][0]["apply"] = False
    while canary.state()["published"].get("step") != "100pct":
        canary.any_pass()
    stage.settings["pipelines"][0]["apply"] = applies
    with canary.without_git():
        for _ in range(4):
            run_printed(
                list_printed(stage.typed("abort", "chat", "--force").out), stage.team.folder / "kubeconfig"
            )
            canary.failing_pass()
        assert (canary.share(), pods <= canary.uids()) == (0, True)
    stage.once()
    finish(canary, "Aborted")


def test_no_traffic_moves_to_a_stable_without_pods(new_canary):
    canary = new_canary("HTTPRoute", applies=True).start()
    canary.stage.players.remove(canary.kthena)
    for pod in canary.pods():
        if pod["spec"]["containers"][0]["image"].endswith(OLD):
            canary.stage.server.ask("DELETE", f"{canary.pods_path}/{pod['metadata']['name']}")
    with canary.without_git():
        ran = canary.stage.typed("abort", "chat", "--force")
    assert (ran.code, "No traffic can move" in ran.err, canary.share()) == (1, True, 50)


@pytest.mark.parametrize(
    "mark",
    [
        "workload=chat&revision={candidate}&attempt=0&seq=99&why=aborted&weight=0",
        "workload=chat&revision=r0000000000&attempt={attempt}&seq=99&why=aborted&weight=0",
        "workload=chat&revision={candidate}&attempt={attempt}&seq=99&why=approved&weight=100",
        "why=aborted&attempt=x",
    ],
    ids=["earlier attempt", "other revision", "approval", "damaged"],
)
def test_mark_of_anything_else_has_no_effect(new_canary, mark):
    canary = new_canary("HTTPRoute", applies=True).start()
    stage, state = canary.stage, canary.state()
    patch = {"metadata": {"annotations": {MARK: mark.format(**state)}}}
    stage.server.ask("PATCH", stage._path("HTTPRoute", stage.routes()[0]), patch, MERGE_PATCH)
    for _ in range(2):
        stage.turn()
    assert (canary.state(), canary.share()) == (state, 50)


def test_mark_is_recorded_under_manual_proof_although_no_pass_has_failed(new_canary):
    canary = new_canary("HTTPRoute", applies=True, proof="Manual", gate="Merge", checks=[]).start()
    with canary.without_git():
        assert canary.stage.typed("abort", "chat", "--force").code == 0
    assert "not recorded yet" in canary.stage.typed("promote", "chat", "--to", "100%").err
    canary.stage.turn()
    assert (canary.state()["rejected"]["why"], canary.share()) == ("aborted", 0)


def test_outdated_cache_changes_nothing(new_canary, tmp_path):
    canary = new_canary("HTTPRoute", applies=True)
    canary.stage.change(OLD, BAD)
    canary.stage.turn()
    laptop = shutil.copytree(canary.stage.settings["cache"], tmp_path / "laptop")
    canary.stage.until("Soaking")
    canary.stage.settings["cache"] = str(laptop)
    with canary.without_git():
        ran = canary.stage.typed("abort", "chat", "--force")
    assert (ran.code, "newer commit than this cache" in ran.err, canary.share()) == (1, True, 50)


def test_abort_says_that_only_force_helps_a_stable_without_room(new_canary):
    canary = new_canary("HTTPRoute", applies=True).start()
    stage, running = canary.stage, canary.uids()
    with canary.without_git():
        stage.typed("abort", "chat")
        canary.kthena.tick()
        stage.players.remove(canary.kthena)
        condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
        condition["message"] = "0/1 nodes are available: 1 Insufficient nvidia.com/gpu."
        for pod in canary.pods():
            if pod["metadata"]["uid"] not in running:
                status = {
                    "status": {"phase": "Pending", "conditions": [condition], "containerStatuses": None}
                }
                path = f"{canary.pods_path}/{pod['metadata']['name']}/status"
                stage.server.ask("PATCH", path, status, MERGE_PATCH)
        advice = canary.failing_pass().due.advice
        assert "no room to grow" in advice
        assert advice.endswith("--force` helps: all traffic then goes to 2 of stable's 4 replicas")
        ran = stage.typed("abort", "chat")
        assert (ran.code, "has grown" in ran.out + ran.err, "--force" in ran.out) == (1, False, True)
        assert (stage.typed("abort", "chat", "--force").code, canary.share()) == (0, 0)


def test_abort_without_git_waits_for_no_prometheus(new_canary):
    canary = new_canary("HTTPRoute", applies=True).start()
    stage, share = canary.stage, canary.share()
    with canary.without_git(), serve_troubled(HANGS) as troubled:
        stage.settings["pipelines"][0]["metrics"]["url"] = troubled.url
        stage.typed("abort", "chat", "--force")
        assert (share > 0, canary.share(), troubled.witnessed) == (True, 0, [])

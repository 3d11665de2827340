"""Gitea stops while a failing canary has half of the traffic, with the running service and constant requests.

Gitea, the API server, Prometheus and Traefik are real. So are Flux and Argo CD, if CONTRIBUTING.md's
variables name them. Kthena and the pods are stand-ins. An answer of the bad image counts as an error.
"""

import time
from collections import Counter

import pytest

from tests.abort.outage.canary import BAD, OLD, list_printed, run_printed
from tests.abort.outage.installation import INTERVAL, TOOLS, resume_syncs, until
from tests.servers.load_generator import Requests, sending_requests

pytestmark = [pytest.mark.real, pytest.mark.slow, pytest.mark.timeout(1200)]


def count_bad(clients, answers=200):
    return sum(count for (_, image), count in clients.next(answers).items() if BAD in image)


def start_canary(team):
    """Give the bad image half of the traffic, and return the clients."""
    if team.tool:
        until(team.workload)
        team.install_sync_objects(preserves_fields=False)
    until(lambda: team.workload().get("state") == "Stable")
    url = f"http://127.0.0.1:{team.gateway_port}/v1/chat"
    team.clients = clients = Requests(url, "chat.example.com", {"x-canary": "true"})
    clients.wait_until_served()
    team.stack.enter_context(sending_requests(clients, team.loop))
    team.commit(BAD)
    # If Prometheus has not scraped stable yet, the first step waits until the service asks it again.
    until(lambda: (row := team.workload())["state"] == "Soaking" and row["requests"] == 50, 360)
    assert count_bad(clients) > 60
    return clients


def await_notification(team):
    until(lambda: team.workload().get("dueRollback"), 300)
    verdict_at = time.monotonic()
    told_at, row = until(lambda: team.notified("ROLLBACK_DUE"))[0]
    assert (told_at - verdict_at <= 2 * INTERVAL, "errors" in row["dueRollback"]["cause"]) == (True, True)
    names = {line.partition("{")[0] for line in team.metrics().splitlines()}
    assert {"rollout_rollback_due", "rollout_known_commit_age_seconds"} <= names
    print(f"told {told_at - verdict_at:.1f} s after the verdict")
    return row["dueRollback"]


def stop_by_hand(team, due):
    """Run the notification's commands, and then those of `abort` once stable has grown."""
    run_printed([step["command"] for step in due["steps"]], team.kubeconfig)
    until(lambda: "Move the traffic" in (text := team("abort", "chat").out) and "can carry all" in text)
    run_printed(list_printed(team("abort", "chat").out), team.kubeconfig)


@pytest.mark.parametrize("tool", ["direct", "hanging", *TOOLS])
def test_errors_end_without_git_and_stay_away(start, tool):
    team = start("direct" if tool == "hanging" else tool)
    team.commit(OLD)
    with team.service():
        clients = start_canary(team)
        with team.gitea.process.frozen() if tool == "hanging" else team.gitea.stopped():
            team.is_failing = True
            due = await_notification(team)
            if team.tool:
                stop_by_hand(team, due)
            until(lambda: not count_bad(clients))
            stopped_at = len(clients.answers)
            time.sleep(15)  # a sync tool would undo the stop in this time
            assert "ms/chat" in team("status", "chat").out
        back_at = time.monotonic()
        until(lambda: team.workload()["state"] in ("RollingBack", "Failed", "Aborted"))
        print(f"recorded {time.monotonic() - back_at:.1f} s after Git's return")
        if team.tool:
            until(lambda: team.notified("To resume it"))
            time.sleep(10)  # a parent would resume the syncs in this time
            assert resume_syncs(team) == 2
        until(lambda: team.workload()["state"] in ("Failed", "Aborted"))
        clients.next(200)
        images = Counter(image.rpartition(":")[2] for _, image in clients.answers[stopped_at:])
        assert (set(images), clients.failed) == ({OLD}, [])
        history = team("history", "chat").out
        print(history, f"{images[OLD]} requests after the stop")
        assert ("emergency stop" if team.tool else "errors") in history

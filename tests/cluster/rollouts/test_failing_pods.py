"""Each failure that a real kubelet has reported reaches the person, in every place that they look at."""

import json
import shutil
from contextlib import ExitStack
from copy import replace
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.service import jobs
from tests import gitrepo
from tests.cluster.support.stage import Stage
from tests.forge.support.fake_testbeds import GitHubTestbed, on_github
from tests.forge.support.testbed import MEL, eventually
from tests.node.faults import FAULTS, TERMINATION_MESSAGE, mentions
from tests.servers.failing_pods import FailingPods
from tests.service.in_process import ANY_PORT, InProcessService, run_service, serve_post_handler

pytestmark = pytest.mark.slow

OLD, NEW = "registry.example.com/vllm:0.10.1", "registry.example.com/vllm:0.10.2"
CRASHING = {"crash", "oom", "init-crash", "startup-probe", "eviction"}
DEFINITE = {
    "missing-image",
    "missing-secret-key",
    "missing-config-volume",
    "missing-claim",
    "eviction-clean-exit",
}
OUTAGES = {"registry-503"}
NAMES = CRASHING | DEFINITE | OUTAGES


@dataclass
class Fleet:
    """The service, with a workload for each fault."""

    stage: Stage
    forge: GitHubTestbed
    service: InProcessService = None
    notifications: list = field(default_factory=list)
    ahead: timedelta = timedelta()
    """By how much the service's clock is fast."""

    def receive(self, body):
        self.notifications.append(json.loads(body)["data"])
        return 200, {}

    def turn(self):
        self.stage.sync()
        for player in self.stage.players:
            player.tick()
        self.service.tick()

    def run_until(self, state, names):
        """Run passes until these workloads are in a state, and check that no other is."""
        for _ in range(15):
            self.turn()
            rows = self.service.get("/api/v1/rollouts").json()["rollouts"]
            reached = {row["name"] for row in rows if row["state"] == state}
            if reached >= names:
                break
        assert reached == names, "\n".join(f"{row['name']}: {row['state']}: {row['cause']}" for row in rows)

    def messages(self, name, status):
        rollout = self.service.get(f"/api/v1/rollouts/default/{self.stage.namespace}/ms/{name}")
        (request,) = (it for it in self.forge.forge.latest() if f"/ms-{name}/" in it.branch)
        return {
            "status": status,
            "dashboard": rollout.text,
            "pull request": "".join(comment.body for comment in self.forge.forge.comments(request)),
            "notification": [row["cause"] for row in self.notifications if row.get("name") == name][-1],
        }

    def find_unexplained(self, names):
        statuses = {
            it["name"]: json.dumps(it) for it in self.stage.typed("status", "-o", "json").json["workloads"]
        }
        return {
            (name, place): text
            for name in names
            for place, text in self.messages(name, statuses[name]).items()
            if not mentions(text, FAULTS[name].public_cause) or "exited with code 0" in text
        }


@pytest.fixture
def fleet(groups, tmp_path, caplog, monkeypatch):
    (tmp_path / "forge").mkdir()
    chat = gitrepo.read(groups.team.source, "main", "specs/chat.yaml").replace("replicas: 4", "replicas: 2")
    groups.team.commit(
        {"chat.yaml": "---\n".join(chat.replace("name: chat", f"name: {it}") for it in sorted(NAMES))}
    )
    policy = "[1, 100%]\n  gate: Once\n  proof: Cluster\n  timeouts: {settle: 0s}"
    groups.change("[1, 50%, 100%]", policy, "policy.yaml")
    groups.players = [
        FailingPods(groups.server, groups.namespace, it, faults={NEW: it}) for it in sorted(NAMES)
    ]
    groups.as_shipped("gitops-rollout-observe")
    with ExitStack() as stack:
        fleet = Fleet(groups, stack.enter_context(on_github(tmp_path / "forge")))
        shutil.rmtree(groups.team.output)
        groups.team.output.symlink_to(fleet.forge.bare)
        receiver = {"name": "team", "url": stack.enter_context(serve_post_handler(fleet.receive))}
        settings = read_settings(groups.settings | {"notify": [receiver]})
        pipelines = (replace(settings.pipelines[0], forge=fleet.forge.terms),)
        fleet.service = stack.enter_context(
            run_service(replace(settings, pipelines=pipelines, listen=ANY_PORT), caplog)
        )
        monkeypatch.setattr(jobs, "datetime", SimpleNamespace(now=lambda _: datetime.now(UTC) + fleet.ahead))
        yield fleet


def test_every_message_names_the_true_cause(fleet):
    fleet.run_until("Stable", NAMES)
    fleet.turn()
    fleet.stage.change(OLD, NEW)
    fleet.run_until("WaitingForGate", NAMES)
    for request in fleet.forge.forge.latest():
        fleet.forge.merge(MEL, request.number)

    fleet.run_until("Failed", CRASHING)
    fleet.ahead = timedelta(minutes=2)
    fleet.turn()
    assert fleet.find_unexplained(NAMES) == {}
    # The dashboard reads the pods of a finished rollout only every 15 seconds.
    eventually(lambda: mentions(fleet.messages("crash", "")["dashboard"], TERMINATION_MESSAGE))
    messages = fleet.messages("crash", fleet.stage.typed("status", "crash").out)
    places = {place for place, text in messages.items() if mentions(text, TERMINATION_MESSAGE)}
    assert places == {"status", "dashboard"}
    assert TERMINATION_MESSAGE not in gitrepo.git(fleet.forge.bare, "log", "--all", "--patch")

    fleet.ahead = timedelta(minutes=21)
    fleet.run_until("Failed", NAMES - OUTAGES)
    assert fleet.find_unexplained(DEFINITE) == {}

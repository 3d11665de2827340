"""Roll out example 05 with a probe. The API server is real, and the pods answer on loopback."""

from dataclasses import replace
from datetime import timedelta

import pytest
import yaml

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.checks.probe import client
from gitops_rollout.checks.probe.targets import TargetFinder
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.settings_reload import ActiveSettings
from tests import gitrepo
from tests.checks.probe.support import EMBEDS, MARKS
from tests.cluster.conftest import canary as canary  # noqa: PLC0414  # a fixture
from tests.cluster.support.stage import KthenaPlayers
from tests.drawn import LONG
from tests.servers.api_server import wait_until
from tests.servers.engine import Engine, Engines, issue_certificate
from tests.service.dashboard_server import serve_dashboard

pytestmark = pytest.mark.slow
OLD, NEW = "registry.example.com/vllm:0.10.1", "registry.example.com/vllm:0.10.2"
REQUESTS = """
apiVersion: gitops-rollout.io/v1alpha1
kind: ProbeRequests
metadata: {name: extra}
spec:
  requests:
  - {name: long, padding: 3000, body: {messages: [{role: user, content: Sum it up.}]}}
"""


def start(stage, check, candidate, stable=None, **fields):
    """Publish the workload with a probe, and commit a new image."""
    rollout = yaml.safe_load(gitrepo.read(stage.team.source, "main", "specs/rollout.yaml"))
    steps = [{"name": "canary", "replicas": "25%", "soak": "1h"}, {"name": "all", "replicas": "100%"}]
    rollout["spec"] |= {"steps": steps, "checks": [{"preset": "probe", **check}], "gate": "Automatic"}
    rollout["spec"] |= {"proof": "Cluster", **fields}
    stage.team.commit({"rollout.yaml": yaml.dump(rollout), "requests.yaml": REQUESTS})
    stage.engines = Engines(stage.server, stage.namespace, {OLD: stable or Engine(), NEW: candidate}.get)
    stage.now -= timedelta(minutes=30)  # commands and the service use the real clock
    stage.until("Stable")
    stage.change(OLD, NEW)


def was_ever_routed(stage):
    return "weight: 25" in gitrepo.git(stage.team.output, "log", "-p", "main", "--", "*/traffic/*")


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)


def test_hung_and_bad_candidates_never_get_a_weight_and_a_good_one_does(canary):
    candidate = Engine(fault="silent")
    # The candidate later gets a shorter context than stable, which would need a merge if it were undeclared.
    check = {"requests": "extra", "onFailure": "Rollback", "timeout": "2m", "contextLength": 2048}
    start(canary, check, candidate)
    engines, canary.engines = canary.engines, None
    canary.until("WaitingForCheck", merges=0)

    # The service's passes and an abort return while the engine still holds the first request.
    service = ServiceJobs(ActiveSettings(read_settings(canary.settings)))
    with engines.answering():
        service.poll_pipeline("default")
        wait_until(lambda: any(body for _, body, _ in candidate.received))
        assert "no action is needed" in str(status_of(canary.stands()).waiting)
        assert canary.run_command("abort").state.rejected.why == "aborted"
        service.poll_pipeline("default")
        assert sum(bool(body) for _, body, _ in candidate.received) == 1
    canary.until("Aborted", merges=0)

    candidate.fault, candidate.context, canary.engines = "", 2048, engines
    canary.run_command("retry")
    status = status_of(canary.until("Failed", merges=0))
    assert "request long: the candidate answers with status 400" in status.message
    assert (canary.images(), was_ever_routed(canary)) == ({OLD: 4}, False)

    canary.change("3000", "1000", "requests.yaml")
    canary.run_command("retry")
    assert canary.until("Soaking", merges=0).state.published.weight == 25
    assert was_ever_routed(canary)

    live, sent = canary.live("ModelServing", "chat")["spec"], len(candidate.received)
    canary.change("1000", "1500", "requests.yaml")
    state = canary.until("Soaking", merges=0).state
    assert state.accepted.parsed_policy.steps[0].checks[0].probe.requests[0].padding == 1500
    assert (canary.live("ModelServing", "chat")["spec"], len(candidate.received)) == (live, sent)


def test_unknown_is_shown_and_retried_and_a_rename_can_be_declared(canary, tmp_path):
    engines = Engine(models=("v2",), key="s3cret"), Engine(key="s3cret")
    check = {"renamedModels": {"chat": "v2"}}
    start(canary, check, *engines, proof="Manual", gate="Merge")
    canary.until("WaitingForCheck", merges=1)
    shown = " ".join(canary.typed("status", "chat", "-n", canary.namespace).out.split())
    assert "Check probe is unknown: /v1/chat/completions of chat: each pod answers with status 401" in shown
    assert "check pass" in shown
    canary.pace = 300
    canary.until("WaitingForGate", merges=0)
    canary.pace = 15
    commit, sent = gitrepo.head(canary.team.output), len(engines[0].received)
    with canary.engines.answering():
        assert canary.typed("once").code == 0
    assert len(engines[0].received) > sent
    assert gitrepo.head(canary.team.output) == commit
    (listed,) = canary.typed("check", "list", "chat", "-n", canary.namespace, "-o", "json").json
    assert (listed["state"], "cluster.probeKeys" in listed["reason"]) == ("unknown", True)
    shown = " ".join(canary.typed("status", "chat", "-n", canary.namespace).out.split())
    assert "probe: /v1/chat/completions of chat: each pod answers with status 401" in shown
    assert "Merge the gate to go on without a full verdict" in shown

    keys = [{"namespace": canary.namespace, "keyFile": str(tmp_path / "key")}]
    canary.settings["pipelines"][0]["cluster"]["probeKeys"] = keys
    assert "cannot be read; correct cluster.probeKeys" in " ".join(canary.typed("doctor").out.split())
    (tmp_path / "key").write_text("s3cret\n")
    canary.change("chat: v2", "chat: v3", "rollout.yaml")
    canary.until("WaitingForCheck", merges=0)
    assert "lacks chat" in canary.stands().external_checks[0].reason
    assert canary.gates() == []

    canary.change("chat: v3", "chat: v2", "rollout.yaml")
    assert canary.until("WaitingForGate", merges=0).gate.step == "canary-traffic"
    assert "probe: passed" in gitrepo.git(canary.team.output, "log", "-1", "--format=%B", *canary.gates())
    assert "s3cret" not in gitrepo.git(canary.team.output, "log", "-p", "--all")


def test_pods_that_serve_https_are_verified_before_they_get_the_key(canary, tmp_path):
    tls = issue_certificate(tmp_path / "ca.pem", "chat.serving.svc")
    (tmp_path / "key").write_text("s3cret")
    candidate = Engine(key="s3cret", tls=tls)
    start(canary, {}, candidate, Engine(key="s3cret", tls=tls))
    cluster = canary.settings["pipelines"][0]["cluster"]
    cluster["probeKeys"] = [{"namespace": canary.namespace, "keyFile": str(tmp_path / "key")}]
    entry = {"namespace": canary.namespace, "caFile": str(tmp_path / "ca.pem"), "serverName": "other.svc"}
    cluster["probeTls"] = [entry]
    (check,) = canary.until("WaitingForCheck", merges=0).external_checks
    assert ("cannot be verified" in check.reason, candidate.received) == (True, [])

    del entry["serverName"]
    assert (canary.until("Soaking", merges=0).external_checks[0].state, was_ever_routed(canary)) == (
        "passed",
        True,
    )


def test_garbage_never_gets_a_weight_and_a_slow_starter_does(canary, monkeypatch):
    # The pod always looks young, like one that keeps restarting. Every pass is a new process, as under cron.
    monkeypatch.setattr(TargetFinder, "ready_since", lambda *_: format_timestamp(canary.now))
    candidate = Engine(**MARKS)
    start(canary, {"onFailure": "Rollback"}, candidate)
    (check,) = canary.until("WaitingForCheck", merges=0).external_checks
    assert (check.state, "a later run will confirm" in check.reason) == ("unknown", True)
    assert "gives repeating answers" in status_of(canary.until("Failed", merges=0)).message
    assert (canary.images(), was_ever_routed(canary)) == ({OLD: 4}, False)
    for command in (["status"], ["check", "list"]):
        shown = " ".join(canary.typed(*command, "chat", "-n", canary.namespace).out.split())
        assert 'stable: content "one two", finish length (wrong); candidate: content "!!!!' in shown
    with serve_dashboard(canary.team) as page:
        assert "candidate: content &#34;!!!!" in page(f"/rollouts/default/{canary.namespace}/ms/chat").text

    candidate.deltas = Engine().deltas
    candidate.fault = 500
    canary.run_command("retry")
    assert canary.until("WaitingForCheck", merges=0).external_checks[0].state == "unknown"
    candidate.fault = ""
    assert canary.until("Soaking", merges=0).state.published.weight == 25


def test_broken_vectors_get_no_gate_and_a_declared_length_warns_the_approver(canary):
    engines = Engine(**EMBEDS, vector_length=4), Engine(**EMBEDS)
    start(canary, {"vectorLength": 6}, *engines, proof="Manual", gate="Merge")
    assert "write vectorLength: 4" in canary.until("WaitingForCheck", merges=1).external_checks[0].reason
    assert (canary.gates(), was_ever_routed(canary)) == ([], False)
    canary.change("vectorLength: 6", "vectorLength: 4", "rollout.yaml")
    with canary.engines.answering():
        assert "VECTORS_CHANGED" in str([canary.typed("once", "-o", "json").out for _ in range(2)])
    canary.until("WaitingForGate", merges=0)
    gate = gitrepo.git(canary.team.output, "log", "-1", "--format=%B", *canary.gates())
    assert "vectors not comparable" in gitrepo.git(canary.team.output, "log", "--format=%B", "main")
    for shown in (gate, " ".join(canary.typed("status", "chat", "-n", canary.namespace).out.split())):
        assert "stored indexes must be rebuilt" in shown
        assert "stable: vectors of length 8; candidate: vectors of length 4" in shown


@pytest.mark.parametrize(("gate", "merges"), [("Once", 1), *[("Automatic", 0)] * LONG])
def test_changed_vectors_need_one_merge_whatever_the_gate_mode(canary, gate, merges):
    start(canary, {"vectorLength": 4}, Engine(**EMBEDS, vector_length=4), Engine(**EMBEDS), gate=gate)
    report = canary.until("WaitingForGate", merges=merges)
    assert ([doubt.code for doubt in report.doubts][-1], was_ever_routed(canary)) == (
        "VECTORS_CHANGED",
        False,
    )
    body = gitrepo.git(canary.team.output, "log", "-1", "--format=%B", *canary.gates())
    assert "stored indexes must be rebuilt" in body
    assert "Rollout-Gate: Automatic" not in body
    assert canary.until("Soaking", merges=1).state.published.weight == 25
    canary.now += timedelta(hours=2)
    canary.until("Stable", merges=0)


def test_policy_without_a_probe_sends_no_request(canary):
    stable, candidate = Engine(), Engine()
    start(canary, {}, candidate, stable, checks=[])
    canary.until("Soaking", merges=0)
    assert (was_ever_routed(canary), stable.received, candidate.received) == (True, [], [])


def start_single_replica(stage, candidate, stable, **fields):
    stage.players[stage.players.index(stage.player)] = KthenaPlayers(stage)
    stage.change("replicas: 4", "replicas: 1")
    capacity = {"maxSurge": 0, "maxUnavailable": 1, "downtime": "Accepted"}
    check = {"requests": "extra", "onFailure": "Rollback"}
    fields |= {"strategy": "Parallel", "renames": "Accepted", "capacity": capacity, "adopt": None}
    start(stage, check, candidate, stable, **fields)


def test_stable_stops_only_after_its_answers_are_stored_and_returns_after_a_failure(canary):
    stable = Engine(models=("chat", "lora"), key="s3cret")
    start_single_replica(canary, Engine(), stable)
    canary.until("WaitingForCheck", merges=0)
    canary.turn()
    assert "cluster.probeKeys" in canary.stands().external_checks[0].obstacle
    assert (canary.images(), canary.gates()) == ({OLD: 1}, [])

    stable.key = ""
    report = canary.until("Failed", merges=0)
    assert "the candidate lacks lora" in status_of(report).message
    assert (canary.images(), report.state.stableAnswers) == ({OLD: 1}, ())


def test_broken_single_replica_is_repaired_through_a_gate_that_states_the_downtime(canary):
    start_single_replica(canary, Engine(), Engine(fault=500), proof="Manual", gate="Merge")
    assert canary.until("WaitingForGate", merges=0).state.stableAnswers[0].models == ("chat",)
    message = gitrepo.git(canary.team.output, "log", "-1", "--format=%B", *canary.gates())
    title, _, first, *_ = message.splitlines()
    assert title.startswith("Downtime: ")
    assert first.startswith("- Downtime: ")
    assert "not automatic" in first
    assert "downtime needs approval" in canary.typed("status").out
    assert "nothing serves" not in canary.typed("status").out
    canary.until("WaitingForGate", merges=1)
    assert "nothing serves" in canary.typed("status").out
    assert (canary.images(), canary.stands().external_checks[0].state) == ({NEW: 1}, "passed")


def test_passing_the_check_before_stable_stops_does_not_skip_the_candidates_probe(canary):
    start_single_replica(canary, Engine(fault=500), Engine(key="s3cret"))
    report = canary.until("WaitingForCheck", merges=0)
    verdict = CheckVerdict("probe", report.state.offered, report.state.attempt, passed=True)
    replace(canary, engines=None).once({report.key: Command(CommandKind.CHECK, verdict=verdict)})
    canary.pace = 600
    assert "status 500" in status_of(canary.until("Failed", merges=0)).message


def test_load_test_stops_rare_failures_before_any_weight_and_a_pass_is_recorded(canary):
    candidate = Engine(fails_every=20)
    start(canary, {"loadTest": True, "onFailure": "Rollback"}, candidate)
    assert "probe: load test: " in status_of(canary.until("Failed", merges=0)).message
    assert (canary.images(), was_ever_routed(canary)) == ({OLD: 4}, False)
    candidate.fails_every = 0
    canary.run_command("retry")
    state = canary.until("Soaking", merges=0).state
    assert (state.test_requests, len(state.loadTests)) == (300, 1)

"""The clients of a Deployment's Service, while a sync is blocked or a load balancer registers pods."""

import pytest
import yaml

from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.reconcile.support.clients import Team, create_team
from tests.reconcile.support.deployments import deployment, dump, list_pods
from tests.reconcile.support.services import rollout, service

pytestmark = pytest.mark.slow

FORCE = Command(CommandKind.ABORT, force=True)
BALANCED = service({"app": "chat"}, type="LoadBalancer", loadBalancerClass="service.k8s.aws/nlb")


@pytest.fixture
def team(tmp_path):
    return create_team(Team, tmp_path)


@pytest.mark.parametrize(
    ("folder", "again", "seconds"), [("_others", None, 0), ("", None, 90), ("", FORCE, 0)]
)
def test_abort_stops_the_candidate_if_the_service_does_not_sync(team, folder, again, seconds):
    team.start()
    team.run_until("12")
    team.block("Service", folder, reason="DependencyNotReady")
    team.turn(Command.ABORT)
    team.turn(again)
    assert team.run_until("1") == seconds


def test_abort_keeps_a_candidate_that_an_unsynced_service_selects_alone(team):
    team.start()
    team.run_until("2")
    team.block("Service", "_others", reason="ReconciliationFailed")
    for _ in range(3):
        report = team.turn(FORCE, seconds=900)
    assert team.served == "2"
    assert "ROLLBACK_STUCK" in [note.code for note in report.notes]


@pytest.mark.parametrize(
    ("reason", "is_rejected"), [("ReconciliationFailed", True), ("ArtifactFailed", False)]
)
def test_unapplied_step_is_rejected_only_if_the_sync_has_refused_it(team, reason, is_rejected):
    team.start()
    team.settle()
    team.block("Deployment", "chat/capacity", reason=reason)
    team.merge()
    reports = [team.turn(seconds=900) for _ in range(7)]
    assert any(report.state.rejected for report in reports if report) == is_rejected
    if is_rejected:
        cause = next(
            report.state.rejected.unhealthy for report in reports if report and report.state.rejected
        )
        assert cause.startswith("was not applied to the cluster by its progress deadline: Deployment")


def test_load_balancer_has_both_revisions_for_a_while_in_both_directions(team):
    team.start(BALANCED, steps=["100%"])
    assert team.run_until("2") == 180
    team.turn(Command.ABORT)
    assert team.run_until("1") == 180


def test_stable_stays_selected_for_min_ready_seconds_but_an_abort_does_not_wait(team):
    team.start(steps=["100%"], minReadySeconds=510)
    assert team.run_until("2") == 510
    team.turn(Command.ABORT)
    assert team.served == "1"


def test_restart_of_the_adopted_object_gives_the_candidate_no_traffic(team):
    team.start(steps=[{"replicas": 1, "traffic": {"weight": 0}}, "100%"])
    team.settle()
    team.merge()
    team.turn()
    team.more_pods = [*list_pods(deployment("engine:1", args=["restarted"]))]
    team.more_pods[0]["status"]["conditions"] = []
    team.turn()
    assert team.served == "1"

    team.settle()
    cluster = team.cluster()
    selector = cluster.live("v1", "Service", "serving", "chat")["spec"]["selector"]
    assert [selector.items() <= pod["metadata"]["labels"].items() for pod in cluster.pods] == [True, True]

    team.more_pods = []
    for _ in range(6):
        team.turn()
    assert len(team.cluster().deployments) == 2, "the candidate returns without another merge"


def test_recreate_reaches_new_objects_and_its_equivalent_the_running_one(team):
    team.start()
    value = deployment("engine:2")
    value["spec"]["strategy"] = {"type": "Recreate"}
    team.commit({"specs/chat.yaml": yaml.safe_dump(value)})
    team.run_until("12")
    new, running = (each["spec"]["strategy"] for each in team.cluster().deployments)
    assert (new["type"], running["rollingUpdate"]) == ("Recreate", {"maxSurge": 0, "maxUnavailable": "100%"})


def test_no_gate_stops_stable_before_the_load_balancer_is_ready_under_manual_proof(team):
    team.start(BALANCED, steps=["100%"], proof="Manual")
    assert team.run_until("2") == 180


@pytest.mark.parametrize(("checks", "is_warned"), [([{"preset": "errors", "max": 0.01}], True), ([], False)])
def test_manual_proof_for_checks_without_prometheus_gets_a_warning(team, checks, is_warned):
    policy = rollout("Deployment", None, proof="Manual", checks=checks)
    team.commit({"specs/chat.yaml": dump(deployment("vllm:1")), "specs/rollout.yaml": policy})
    assert ("crashing revision is not rolled back" in str(team.poll().warnings)) == is_warned

"""Passes over a source without a policy, in a pipeline that observes no cluster."""

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import create_team
from tests.defaults.manifests import autoscaler, others, service, workload
from tests.reconcile.support.deployments import dump

SERVING = "ModelServing"


@pytest.fixture
def team(tmp_path):
    return create_team(tmp_path)


def offer(team, kind, text):
    team.commit({"chat.yaml": dump(workload(kind, "a")), "others.yaml": text or None})
    team.settle()
    team.commit({"chat.yaml": dump(workload(kind, "b"))})
    return team("once")


def read_gate(team):
    (gate,) = team.gates()
    return gitrepo.git(team.output, "log", "-1", "--format=%b", gate)


def test_first_gate_begins_with_the_rename_and_how_to_avoid_it(team):
    result = offer(team, "Deployment", others("Deployment", "Service"))
    first, *rest = read_gate(team).splitlines()
    assert "afterwards no Deployment is named chat. To keep that name, write `strategy: Recreate`" in first
    assert not [line for line in [*rest, *result.err.splitlines()] if "another name" in line]


def test_agreed_rename_is_no_news(team):
    offer(team, "Deployment", others("Deployment", "Service", renames="Accepted"))
    assert "First rollout" not in read_gate(team)


def test_two_services_are_not_guessed_between(team):
    result = offer(team, SERVING, others(SERVING, "Service", service("other"), strategy="Parallel"))
    assert (result.code, team.gates()) == (3, [])
    assert "such as `route: Service/chat`" in result.err

    team.commit({"others.yaml": others(SERVING, "Service", service("other"), strategy="Parallel", route=[])})
    team.settle()
    assert "route" not in read_gate(team).splitlines()[0]


def test_gateway_without_a_route_takes_the_route_of_the_source_over(team):
    text = others(SERVING, "HTTPRoute", strategy="Parallel", gateway={"implementation": "traefik"})
    assert offer(team, SERVING, text).code == 0
    assert "-attach-" in team.gates()[0]
    assert "chat-rollout" in read_gate(team)


def test_open_gate_keeps_its_policy(team):
    offer(team, SERVING, others(SERVING, "none", strategy="Parallel"))
    before = read_gate(team).partition("Rollout-Source")[0]
    team.commit({"service.yaml": dump(service())})
    team.settle()
    assert read_gate(team).partition("Rollout-Source")[0] == before


def test_steps_that_cannot_be_kept_are_refused(team):
    team.configure("name: test")
    team.settings.write_text(team.settings.read_text().replace("v1.1", "v1.0"))
    team.commit({"chat.yaml": dump(workload(SERVING, "a"))})
    team.settle()
    text = others(SERVING, "none", strategy="InPlace", steps=[1, "100%"])
    team.commit({"chat.yaml": dump(workload(SERVING, "b")), "others.yaml": text})
    result = team("once")
    assert (result.code, team.gates()) == (3, [])
    assert "STEPS_NOT_KEPT" in result.out


def test_first_rollout_waits_for_a_policy_that_has_become_unreadable(team):
    text = others("Deployment", "none")
    team.commit({"chat.yaml": dump(workload("Deployment", "a")), "others.yaml": text})
    team.settle()
    team.commit({"chat.yaml": dump(workload("Deployment", "b")), "others.yaml": f"{text}  steps: [1\n"})
    assert [team("once").code for _ in range(2)] == [3, 3]
    assert team.gates() == []
    team.commit({"others.yaml": text})
    team.settle()
    assert "-canary-" in team.gates()[0].replace("/", "-")


def test_count_that_the_source_lacks_is_not_published(team):
    team.commit({"chat.yaml": dump(workload(SERVING, "a", None), autoscaler(SERVING))})
    team.settle()
    assert "replicas" not in yaml.safe_load(team.published())["spec"]


def test_plan_lists_the_defaults_of_the_next_revision(team):
    team.commit({"chat.yaml": dump(workload(SERVING, "a"))})
    team.settle()
    result = team("plan")
    assert "from the next revision on, steps: canary: 25%, half: 50%, all: 100%" in result.out + result.err
    assert "next revision" not in team("once").err


def test_take_over_is_approved_by_the_name_of_the_revision_that_it_starts(team):
    text = others(SERVING, "HTTPRoute", strategy="Parallel")
    offer(team, SERVING, text)
    (seen,) = team("status", "chat", "-o", "json").json["workloads"]
    assert (seen["gate"]["step"], seen["gate"]["revision"]) == ("attach", seen["offered"])
    assert f"--revision {seen['offered']} --step attach" in seen["waiting"]["command"]

    team.commit({"chat.yaml": dump(workload(SERVING, "c"))})
    team.settle()
    assert team("gate", "approve", "chat", "--revision", seen["gate"]["revision"]).code == 1
    (newer,) = team("status", "chat", "-o", "json").json["workloads"]
    assert team("gate", "approve", "chat", "--revision", newer["offered"]).code == 0

"""Test the RevisionRollout objects and Events that mirror a rollout's status, using only the
shipped roles.
"""

import shutil
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from gitops_rollout.api.policy.crds import build_crds
from tests.cli.shell import create_team
from tests.cluster.support.installation import kubectl
from tests.cluster.support.stage import Stage
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import codes


@pytest.fixture
def shown(groups: Stage) -> Stage:
    groups.server.define(build_crds()[1])
    (pipeline,) = groups.settings["pipelines"]
    pipeline["name"], pipeline["cluster"]["status"] = groups.namespace, True
    groups.as_shipped("gitops-rollout-observe", "gitops-rollout-status")
    groups.until("Stable")
    return groups


def path(stage: Stage, name: str = "chat") -> str:
    return f"/apis/gitops-rollout.io/v1alpha1/namespaces/{stage.namespace}/revisionrollouts/{name}".rstrip(
        "/"
    )


def rollout(stage: Stage, name: str = "chat") -> Any:
    return stage.server.ask("GET", path(stage, name)).body


def events(stage: Stage) -> list[tuple[str, str]]:
    items = stage.server.ask("GET", f"/api/v1/namespaces/{stage.namespace}/events").body["items"]
    return [
        (event["type"], event["reason"]) for event in sorted(items, key=lambda event: event["lastTimestamp"])
    ]


def test_kubectl_shows_the_step_and_the_gate_and_waits_for_a_condition(shown: Stage, tmp_path: Path) -> None:
    shown.change("0.10.1", "0.10.2")
    state = shown.until("WaitingForGate", merges=1).state
    assert state is not None
    head, row = kubectl(shown.server, tmp_path, f"get revisionrollouts -n {shown.namespace}").splitlines()
    assert head.split()[:8] == ["NAME", "READY", "PHASE", "STABLE", "CANDIDATE", "STEP", "WEIGHT", "GATE"]
    assert row.split()[:7] == ["chat", "True", "WaitingForGate", state.stable, state.candidate, "1", "50pct"]
    wait = f"wait revisionrollout/chat --for=condition=CandidateRoutable -n {shown.namespace}"
    assert "condition met" in kubectl(shown.server, tmp_path, wait)


def test_replica_counts_are_mirrored_only_while_they_are_observed(shown: Stage) -> None:
    shown.change("0.10.1", "0.10.2")
    shown.until("WaitingForGate", merges=1)
    assert [(entry["role"], entry["components"][0]) for entry in rollout(shown)["status"]["revisions"]] == [
        ("stable", {"name": "decode", "desiredReplicas": 3, "routableReplicas": 3}),
        ("candidate", {"name": "decode", "desiredReplicas": 1, "routableReplicas": 1}),
    ]
    shown.until("Stable")
    assert "revisions" not in rollout(shown)["status"]


def test_only_transitions_write_status_or_events_even_without_a_cache(shown: Stage) -> None:
    shown.change("0.10.1", "0.10.2")
    shown.until("WaitingForGate", merges=0)
    before = rollout(shown), events(shown)
    shutil.rmtree(shown.settings["cache"])
    shown.once()
    assert (rollout(shown), events(shown)) == before
    shown.run_command("abort")
    assert events(shown) == [*before[1], ("Warning", "Aborted")]


def test_a_condition_keeps_its_time_until_its_status_changes(shown: Stage) -> None:
    before = rollout(shown)["status"]["conditions"]
    shown.change("0.10.1", "0.10.2")
    shown.once()
    pairs = zip(before, rollout(shown)["status"]["conditions"], strict=False)
    moved = [new for old, new in pairs if old["lastTransitionTime"] != new["lastTransitionTime"]]
    assert [(condition["type"], condition["observedGeneration"]) for condition in moved] == [
        ("Progressing", 1)
    ]


def test_a_deleted_revision_rollout_is_recreated_by_an_idle_pass(shown: Stage) -> None:
    shown.server.ask("DELETE", path(shown))
    shown.now += timedelta(minutes=5)
    assert (shown.once().idle, rollout(shown)["status"]["phase"]) == (True, "Stable")


def test_a_foreign_object_or_missing_namespace_does_not_block_other_statuses(shown: Stage) -> None:
    theirs = {**rollout(shown), "metadata": {"name": "a"}, "spec": {"workload": "ms/a"}}
    made = shown.server.ask("POST", path(shown, ""), theirs).body
    places = {"a": shown.namespace, "b": "nowhere", "c": shown.namespace}
    shown.team.commit(
        {f"{name}.yaml": serving(name).replace(": serving", f": {at}") for name, at in places.items()}
    )
    assert [warning.code for warning in shown.once().warnings] == ["STATUS_NOT_SHOWN"] * 2
    assert (rollout(shown, "a"), rollout(shown, "c")["status"]["phase"]) == (made, "Stable")


def test_status_catches_up_after_a_cluster_outage(shown: Stage) -> None:
    shown.change("0.10.1", "0.10.2")
    shown.unplug()
    shown.once()
    shown.run_command("abort")
    assert "STATUS_NOT_SHOWN" in codes(shown.once())
    shown.unplug(shown.server.port)
    shown.once()
    assert rollout(shown)["status"]["phase"] == "Aborted"


def test_a_revision_rollout_is_deleted_with_its_workload(shown: Stage) -> None:
    shown.settings["pipelines"][0]["confirmDeletion"] = [f"ms/chat -n {shown.namespace}"]
    shown.team.commit({"chat.yaml": None})
    shown.until("Withdrawing", merges=1)
    shown.turn()
    assert shown.merge() == "unprotected"
    for _ in range(4):
        shown.turn()
    assert rollout(shown)["code"] == 404


def test_a_pipeline_with_the_same_name_leaves_the_status_alone(shown: Stage, tmp_path: Path) -> None:
    before = rollout(shown)
    (pipeline,) = shown.settings["pipelines"]
    (tmp_path / "second").mkdir()
    second = create_team(tmp_path / "second")
    pipeline |= {"source": {"url": str(second.source)}, "output": {"url": str(second.output)}}
    second.commit(
        {"chat.yaml": serving("embed").replace("namespace: serving", f"namespace: {shown.namespace}")}
    )
    shown.once()
    assert (rollout(shown), rollout(shown, "embed")["spec"]) == (before, {"workload": "ModelServing/embed"})

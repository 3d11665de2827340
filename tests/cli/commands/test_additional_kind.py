"""Test that registering a new workload kind, here LeaderWorkerSet, is enough for every command to
support it.
"""

from datetime import timedelta
from pathlib import Path

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import Team, create_team, run
from tests.cli.support.additional_kind import CHAT, leader_worker_set
from tests.forge.support import team as forge_team
from tests.forge.support.fake_testbeds import on_github
from tests.reconcile.support.specs import config, policy
from tests.reconcile.support.world import NOON, codes
from tests.upgrade.recordings import create_stage
from tests.workloads.leader_worker_set import LEADER_WORKER_SET, NAME
from tests.workloads.registration import registered

pytestmark = pytest.mark.slow

FILE = "capacity/leaderworkerset.yaml"


@pytest.fixture
def kind():
    with registered(LEADER_WORKER_SET):
        yield


@pytest.fixture
def team(tmp_path: Path, kind) -> Team:
    """A team with a published LeaderWorkerSet."""
    team = create_team(tmp_path)
    team.commit({"chat.yaml": leader_worker_set("engine:1"), "policy.yaml": policy()})
    assert team("once").code == 0
    return team


def approve_gate(team: Team) -> str:
    """Approve the open gate, run a pass, and return the gate's attempt and step, as in `1-50pct`."""
    (gate,) = team.gates()
    assert team("gate", "approve", *CHAT).code == 0
    assert team("once").code == 0
    return gate.rpartition("/")[2].rpartition("-")[0]


def published_image_and_partition(team: Team) -> tuple[str, int | None]:
    """Return the published image and partition."""
    spec = yaml.safe_load(team.published(file=FILE))["spec"]
    (engine,) = spec["leaderWorkerTemplate"]["workerTemplate"]["spec"]["containers"]
    rolling = spec.get("rolloutStrategy", {}).get("rollingUpdateConfiguration", {})
    return engine["image"], rolling.get("partition")


def test_it_rolls_out_step_by_step(team: Team) -> None:
    team.commit({"chat.yaml": leader_worker_set("engine:2")})
    team("once")
    seen = [(approve_gate(team), *published_image_and_partition(team)) for _ in range(4)]
    assert seen == [
        ("1-1", "engine:2", 3),
        ("1-50pct", "engine:2", 2),
        ("1-100pct", "engine:2", 0),
        ("1-complete", "engine:2", None),
    ]


def test_abort_restores_the_stable_revision(team: Team) -> None:
    team.commit({"chat.yaml": leader_worker_set("engine:2")})
    team("once")
    approve_gate(team)
    assert team("abort", *CHAT).code == 0
    assert published_image_and_partition(team) == ("engine:1", 3)
    assert approve_gate(team) == "2-complete"
    assert published_image_and_partition(team) == ("engine:1", None)


def test_groups_added_mid_rollout_start_on_stable(team: Team) -> None:
    team.commit({"chat.yaml": leader_worker_set("engine:2")})
    team("once")
    approve_gate(team)
    team.commit({"chat.yaml": leader_worker_set("engine:2", replicas=6)})
    team("once")
    assert published_image_and_partition(team) == ("engine:2", 6)


def test_equivalent_spelling_is_no_change(team: Team) -> None:
    before = team.published(file=FILE)
    team.commit({"chat.yaml": leader_worker_set("engine:1").replace("gpu: 8", 'gpu: "8"')})
    assert team("once").code == 0
    assert (team.gates(), team.published(file=FILE)) == ([], before)


def test_every_command_supports_the_kind(team: Team, tmp_path: Path) -> None:
    (tmp_path / "old.yaml").write_text(leader_worker_set("engine:1"), encoding="utf-8")
    (tmp_path / "new.yaml").write_text(leader_worker_set("engine:2"), encoding="utf-8")
    (tmp_path / "bad.yaml").write_text(
        leader_worker_set("engine:1").replace("containers:", "none:"), encoding="utf-8"
    )
    assert "RESTART, 8 pods, 64 GPUs" in run("diff", tmp_path / "old.yaml", tmp_path / "new.yaml").out
    assert "[REQUIRED]" in run("validate", tmp_path / "bad.yaml").err
    assert "✔ lws/chat  stable" in team("status").out
    assert team("history", *CHAT).code == 0
    assert team("rollback", *CHAT, "--to", "r0000000000").code == 1


def test_a_build_without_the_kind_leaves_its_files_gate_and_pull_request_alone(tmp_path: Path) -> None:
    with on_github(tmp_path) as forge:
        team = forge_team.create_team(forge, tmp_path)
        with registered(LEADER_WORKER_SET):
            for image in ("engine:1", "engine:2"):
                spec = leader_worker_set(image).replace("name: chat", "name: wide")
                team.commit(
                    {"specs/wide.yaml": spec, "specs/policy.yaml": policy(), "specs/notes.yaml": config()}
                )
                team.settle()
        before = team.refs(), team.request()
        team.commit({"specs/notes.yaml": None})
        (problem,) = team.poll().problems
        assert f"this build lacks the kind {NAME}" in problem.message
        assert (team.refs(), team.request()) == before


def test_a_pass_through_object_is_protected_and_then_moves_into_its_folder(tmp_path: Path) -> None:
    stage = create_stage(tmp_path, "groups", NOON)
    stage.team.commit({"chat.yaml": leader_worker_set("engine:1"), "policy.yaml": policy()})
    stage.once()
    (old,) = (path for path in gitrepo.paths(stage.team.output) if path.endswith("-chat.yaml"))
    stage.change("engine:1", "engine:2")
    with registered(LEADER_WORKER_SET):
        for _ in range(2):
            assert "DELETION_HELD" not in codes(stage.once())
            assert "prune: disabled" in gitrepo.read(stage.team.output, "main", old)
        stage.now += timedelta(minutes=10)
        stage.once()
        assert old not in gitrepo.paths(stage.team.output)
        stage.until("WaitingForGate", merges=0)
    assert published_image_and_partition(stage.team) == ("engine:1", None)

"""Test what `status` reports in each state of a workload: the reason, and the command that advances it."""

import pytest

from tests import gitrepo
from tests.cli.shell import Team
from tests.cli.support.rollouts import CHAT, commit_change, reason_and_command
from tests.reconcile.support.specs import policy, serving

pytestmark = pytest.mark.slow


def details(team: Team, *options: str) -> str:
    """Return the output of `status chat` with single spaces."""
    return " ".join(team("status", "chat", *options).out.split())


def test_unpublished_workload_waits_for_a_pass(team: Team) -> None:
    team.commit({"chat.yaml": serving()})
    assert reason_and_command(team) == ("PassDue", "once --source")
    assert gitrepo.branches(team.output) == {}


def test_published_workload_is_stable(stable: Team) -> None:
    assert reason_and_command(stable) == ("Stable", "")
    assert stable("status").out.splitlines()[3] == "✔ ms/chat   stable; engine 1"


def test_source_change_before_a_pass_is_reported_as_pass_due(stable: Team) -> None:
    commit_change(stable)
    assert reason_and_command(stable) == ("PassDue", "once --source")
    assert stable.json("gate", "list") == []
    assert [revision["role"] for revision in stable.json("history", *CHAT)["revisions"]] == ["stable"]


def test_an_offered_revision_waits_for_its_gate(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    assert reason_and_command(stable) == ("WaitingForGate", "gate approve")
    assert f"Merge {stable.gates()[0]}. To approve: gitops-rollout gate approve" in details(stable)


def test_approval_opens_the_gate_of_the_next_step(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    assert stable("gate", "approve", *CHAT).code == 0
    (chat,) = stable.json("status")["workloads"]
    assert (chat["step"], chat["partition"], chat["gate"]["step"]) == ("1", 3, "50pct")


def test_a_merge_that_no_pass_has_seen_waits_for_a_pass(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    gitrepo.merge(stable.output, "main", stable.gates()[0])
    assert reason_and_command(stable) == ("PassDue", "once --source")
    assert stable("gate", "approve", *CHAT).code == 1


def test_soaking_step_cannot_be_approved(stable: Team) -> None:
    stable.commit({"policy.yaml": policy(spec="{steps: [1, 100%], soak: 30m}")})
    commit_change(stable)
    stable("once")
    stable("gate", "approve", *CHAT)
    assert reason_and_command(stable) == ("Soaking", "")
    assert stable("gate", "approve", *CHAT).code == 1


def test_declined_gate_can_be_retried(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    assert stable("gate", "decline", *CHAT).code == 0
    assert reason_and_command(stable) == ("Declined", "gate retry")
    assert stable("gate", "retry", *CHAT).code == 0
    assert reason_and_command(stable) == ("WaitingForGate", "gate approve")


def test_abort_is_rolling_back_until_its_gate_is_approved(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    stable("gate", "approve", *CHAT)
    assert stable("abort", *CHAT).code == 0
    assert reason_and_command(stable) == ("RollingBack", "gate approve")
    assert stable("gate", "approve", *CHAT).code == 0
    assert reason_and_command(stable) == ("Aborted", "gate retry")
    roles = [revision["role"] for revision in stable.json("history", *CHAT)["revisions"]]
    assert roles == ["aborted", "stable"]


def test_suspended_policy_is_reported_as_the_reason(stable: Team) -> None:
    stable.commit({"policy.yaml": policy(spec="{steps: [1, 100%], suspend: true}")})
    commit_change(stable)
    stable("once")
    assert reason_and_command(stable) == ("Suspended", "")
    assert "Set suspend: false. To abort: gitops-rollout abort" in details(stable)


def test_partition_in_the_source_is_reported_as_the_reason(stable: Team) -> None:
    extra = "  rolloutStrategy: {rollingUpdateConfiguration: {partition: 4}}\n"
    commit_change(stable, extra=extra)
    stable("once")
    assert reason_and_command(stable) == ("PausedByPartition", "")


def test_zero_replicas_is_reported_as_nothing_runs(stable: Team) -> None:
    commit_change(stable, replicas=0)
    stable("once")
    assert "has no open gate" in stable("gate", "approve", *CHAT).err
    assert reason_and_command(stable) == ("NothingRuns", "")


def test_roles_with_zero_replicas_are_reported_as_nothing_runs(team: Team) -> None:
    extra = "  rolloutStrategy: {type: RoleRollingUpdate}\n"
    for image in ("engine:1", "engine:2"):
        chat = serving(image=image, extra=extra).replace("      replicas: 1\n", "      replicas: 0\n")
        team.commit({"chat.yaml": chat})
        assert team("once").code == 0
    assert team("gate", "approve", *CHAT).code == 0
    assert reason_and_command(team) == ("NothingRuns", "")


def test_deleted_spec_is_withdrawn_by_two_gates(stable: Team) -> None:
    stable.commit({"other.yaml": serving("other"), "third.yaml": serving("third")})
    stable.commit({name: serving(name.partition(".")[0]) for name in ("a.yaml", "b.yaml", "c.yaml")})
    stable("once")
    stable.commit({"chat.yaml": None})
    stable("once")
    chat = stable.json("status", *CHAT)["workloads"][0]
    assert (chat["reason"], chat["gate"]["step"]) == ("Withdrawing", "delete")
    assert stable("gate", "approve", *CHAT).code == stable("gate", "approve", *CHAT).code == 0
    assert stable("status", *CHAT).code == 1
    assert not any("serving/chat/" in path for path in gitrepo.paths(stable.output))


def test_a_withdrawal_is_held_while_a_file_cannot_be_read(stable: Team) -> None:
    stable.commit({"chat.yaml": None, "broken.yaml": "a: [\n"})
    assert stable("once").code == 3
    assert reason_and_command(stable) == ("DeletionHeld", "")
    assert "engine:1" in stable.published()


def test_unrecoverable_history_blocks_the_workload(stable: Team) -> None:
    (path,) = (name for name in gitrepo.paths(stable.output) if "/revisions/" in name)
    gitrepo.commit_files(stable.output, "main", {path: "kind: Nonsense\n"})
    tree = gitrepo.git(stable.output, "rev-parse", "main^{tree}")
    root_commit = gitrepo.git(stable.output, "commit-tree", tree, "-m", "without ancestors")
    gitrepo.point(stable.output, "main", root_commit)
    result = stable("once")
    assert (result.code, reason_and_command(stable)) == (1, ("Blocked", ""))
    assert "blocked ms/chat -n serving: " in result.err
    assert gitrepo.head(stable.output) == root_commit


def test_summary_counts_waiting_workloads(stable: Team) -> None:
    stable.commit({"other.yaml": serving("other")})
    stable("once")
    stable.commit({"other.yaml": serving("other", "engine:2")})
    stable("once")
    commit_change(stable)
    stable("once")
    assert "● 2 needs approval" in stable("status").out


def test_an_empty_pipeline_says_so(team: Team) -> None:
    team.commit({"notes.yaml": "# nothing\n"})
    assert team("status").last == "There are no workloads."


@pytest.mark.parametrize("command", [["gate", "approve"], ["gate", "decline"], ["gate", "retry"], ["abort"]])
def test_inapplicable_command_writes_nothing_and_exits_1(stable: Team, command: list[str]) -> None:
    before = gitrepo.branches(stable.output)
    result = stable(*command, *CHAT)
    assert (result.code, gitrepo.branches(stable.output)) == (1, before)
    assert result.err.startswith("error: ")


def test_a_name_in_another_namespace_is_suggested(stable: Team) -> None:
    result = stable("abort", "ms/chat", "-n", "other")
    assert result.code == 1
    assert "is it ms/chat -n serving?" in result.err


def test_rollout_messages_show_progress_and_the_abort_command(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    outputs = [stable("gate", "approve", *CHAT).out, stable("status", *CHAT).out, stable("gate", "list").out]
    assert all("✔ 1 replica   ● 50%   ○ 100%   (step 2 of 3)" in output for output in outputs)
    assert all("To abort:\n  gitops-rollout abort ms/chat -n serving" in output for output in outputs)
    assert "● ms/chat   2/3   needs approval: gate 50pct; engine 1 → 2" in stable("status").out
    assert "; it is published for 1 of 4 groups" in details(stable, "-v")


def test_progress_after_scaling_is_reported_as_an_upper_bound(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    stable("gate", "approve", *CHAT)
    commit_change(stable, replicas=6)
    assert "; it is published for at most 3 of 6 groups" in " ".join(stable("once", "-v").out.split())


def test_abort_is_published_for_all_groups_at_once(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    stable("gate", "approve", *CHAT)
    (chat,) = stable.json("abort", *CHAT)["workloads"]
    assert ", which is published for all replicas" in chat["message"]
    assert [row["pods"] for row in chat["capacity"]] == [4, 0]


def test_abort_after_completion_suggests_rollback(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    while stable.gates():
        stable("gate", "approve", *CHAT)
    assert "gitops-rollout rollback ms/chat -n serving --to r" in stable("abort", *CHAT).err


def test_status_shows_published_progress_while_a_pass_is_due(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    gitrepo.merge(stable.output, "main", stable.gates()[0])
    (chat,) = stable.json("status")["workloads"]
    assert (chat["reason"], [row["pods"] for row in chat["capacity"]]) == ("PassDue", [3, 1])
    assert "◐ ms/chat   1/3   next pass: " in stable("status").out


def test_unknown_policy_is_shown_in_the_table(stable: Team) -> None:
    stable.commit({"chat.yaml": serving(policy="gone")})
    stable("once")
    result = stable("status")
    assert "POLICY_UNKNOWN" in result.out.splitlines()[3]
    assert "POLICY_UNKNOWN" in result.err


def test_promote_accepts_a_step_as_a_percentage(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    assert stable("promote", *CHAT, "--to", "50%").code == 0
    (chat,) = stable.json("status")["workloads"]
    assert chat["step"] == "50pct"


def test_plan_marks_a_new_workload_as_not_published_yet(team: Team) -> None:
    team.commit({"chat.yaml": serving()})
    assert "the next pass writes 1 commit\n  ✔ ms/chat  publish r" in team("plan").out
    assert "not published yet" in team("plan", "-v").out


def test_a_scale_counts_as_published_only_after_its_pass(stable: Team) -> None:
    def pods():
        return stable.json("status")["workloads"][0]["capacity"][0]["pods"]

    before = pods()
    stable.commit({"chat.yaml": serving(policy="steps").replace("replicas: 4", "replicas: 8", 1)})
    assert pods() == before
    stable("once")
    assert pods() == 2 * before

"""Test `rollback`, `resume`, `promote`, `history`, `import-history` and `render`, also while the source is
unreachable.
"""

from pathlib import Path

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import Team
from tests.cli.support.rollouts import CHAT, LEGACY_HISTORY, _roll_out, commit_change, reason_and_command
from tests.reconcile.support.specs import policy, serving

pytestmark = pytest.mark.slow


@pytest.fixture
def moved(team: Team) -> Team:
    """A team whose workload `chat` has completed the rollout of its second revision."""
    _roll_out(team)
    return team


def revisions(team: Team) -> list[str]:
    """Return the names of the recorded revisions, oldest first."""
    return [revision["revision"] for revision in reversed(team.json("history", *CHAT)["revisions"])]


def test_rollback_restores_the_revision_and_holds_it(moved: Team) -> None:
    assert moved("rollback", *CHAT, "--to", revisions(moved)[0]).code == 0
    while moved.gates():
        moved("gate", "approve", *CHAT)
    assert reason_and_command(moved) == ("Held", "resume ms/chat")
    assert "engine:1" in moved.published()


def test_resume_ends_a_rollback(moved: Team) -> None:
    old, new = revisions(moved)
    moved("rollback", *CHAT, "--to", old)
    while moved.gates():
        moved("gate", "approve", *CHAT)
    assert moved("resume", *CHAT).code == 0
    assert moved.json("status", *CHAT)["workloads"][0]["offered"] == new


def test_rollback_to_an_unknown_revision_lists_the_known_ones(moved: Team) -> None:
    result = moved("rollback", *CHAT, "--to", "r0000000000")
    assert (result.code, all(name in result.err for name in revisions(moved))) == (1, True)


def test_a_promotion_goes_to_a_later_step_at_once(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    assert stable("promote", *CHAT, "--to", "50pct").code == 0
    assert stable.json("status")["workloads"][0]["step"] == "50pct"


def test_skipping_a_soak_needs_a_reason(team: Team) -> None:
    team.commit(
        {"p.yaml": policy("steps", "{steps: [1, 100%], soak: 1h}"), "chat.yaml": serving(policy="steps")}
    )
    team("once")
    commit_change(team)
    team("once")
    team("gate", "approve", *CHAT)
    codes = [team("promote", *CHAT, "--to", "100pct", *more).code for more in ((), ("--skip-soak",))]
    codes.append(team("promote", *CHAT, "--to", "100pct", "--skip-soak", "--reason", "urgent").code)
    assert codes == [1, 1, 0]


def test_imported_history_is_recorded_without_changing_the_workload(stable: Team, tmp_path: Path) -> None:
    (tmp_path / "legacy.yaml").write_text(LEGACY_HISTORY)
    before = stable.published()
    assert stable("import-history", *CHAT, tmp_path / "legacy.yaml").code == 0
    assert stable.published() == before
    texts = [stable("history", *CHAT, "--show", name).out for name in revisions(stable)]
    assert any("engine:0" in text for text in texts)


def test_files_without_history_of_the_workload_are_refused(stable: Team, tmp_path: Path) -> None:
    (tmp_path / "pod.yaml").write_text("apiVersion: v1\nkind: Pod\nmetadata: {name: chat-0}\n")
    assert stable("import-history", *CHAT, tmp_path / "pod.yaml").code == 1
    assert stable("import-history", *CHAT, tmp_path / "nothing.yaml").code == 2


def test_history_diff_compares_two_revisions(moved: Team) -> None:
    comparison = moved.json("history", *CHAT, "--diff", *revisions(moved))
    assert (comparison["verdict"], [change["new"] for change in comparison["changes"]]) == (
        "RESTART",
        ["engine:2"],
    )


def test_render_ordinal_picks_the_revision_by_partition(stable: Team) -> None:
    commit_change(stable)
    stable("once")
    stable("gate", "approve", *CHAT)
    images = ["engine:2" in stable("render", *CHAT, "--ordinal", at).out for at in range(4)]
    assert images == [False, False, False, True]


def test_render_revision_uses_the_current_replica_count(moved: Team) -> None:
    commit_change(moved, replicas=7)
    moved("once")
    value = yaml.safe_load(moved("render", *CHAT, "--revision", revisions(moved)[0]).out)
    assert (value["metadata"]["name"], value["spec"]["replicas"]) == ("chat", 7)
    assert "engine:1" in str(value)


def test_render_refuses_conflicting_options_and_unknown_revisions(moved: Team) -> None:
    assert moved("render", *CHAT, "--ordinal", 1, "--revision", "r1").code == 2
    assert moved("render", *CHAT, "--revision", "r1").code == 1


def test_render_gives_what_is_published_byte_for_byte(moved: Team) -> None:
    assert moved("render", *CHAT).out == moved.published()
    assert moved.json("render", *CHAT)["items"] == [yaml.safe_load(moved.published())]


@pytest.fixture
def blind(moved: Team) -> Team:
    """A team whose source became unreachable during the rollout of the third revision of `chat`."""
    commit_change(moved, "engine:3")
    moved("once")
    moved("gate", "approve", *CHAT)
    moved.source.rename(moved.folder / "away.git")
    return moved


def test_without_the_source_an_abort_goes_back_at_once(blind: Team) -> None:
    result = blind("abort", *CHAT)
    assert result.code == 0
    assert ("SOURCE_UNREACHABLE" in result.err, "DELETION_HELD" in result.err) == (False, False)
    assert "engine:2" in blind.published()


def test_without_the_source_an_abort_can_be_completed(blind: Team) -> None:
    blind("abort", *CHAT)
    assert blind("gate", "approve", *CHAT).code == 0
    assert reason_and_command(blind)[0] == "Aborted"


def test_without_the_source_read_only_commands_work(blind: Team) -> None:
    codes = [blind(*words).code for words in (("status",), ("gate", "list"), ("history", *CHAT))]
    assert codes == [0, 0, 0]
    assert blind.json("status")["workloads"][0]["candidate"] == revisions(blind)[2]


def test_without_the_source_a_rollback_works(blind: Team) -> None:
    blind("abort", *CHAT)
    blind("gate", "approve", *CHAT)
    assert blind("rollback", *CHAT, "--to", revisions(blind)[0]).code == 0
    assert blind("gate", "approve", *CHAT).code == 0
    assert "engine:1" in blind.published()


def test_without_the_source_a_pass_applies_merged_gates_and_exits_1(blind: Team) -> None:
    gitrepo.merge(blind.output, "main", blind.gates()[0])
    assert blind("once").code == 1
    assert blind.json("status")["workloads"][0]["step"] == "50pct"
    assert blind.gates() == []


def test_without_the_source_promote_needs_an_override(blind: Team) -> None:
    assert "may hold a freeze" in blind("promote", *CHAT, "--to", "100pct").err
    assert blind("promote", *CHAT, "--to", "100pct", "--override", "--reason", "INC-1").code == 0


def test_passes_succeed_again_when_the_source_returns(blind: Team) -> None:
    blind("abort", *CHAT)
    (blind.folder / "away.git").rename(blind.source)
    assert blind("once").code == 0
    assert reason_and_command(blind)[0] == "RollingBack"


def test_command_author_and_reason_are_in_the_commit_and_in_history(
    moved: Team, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("GIT_AUTHOR_NAME", "Mel")
    monkeypatch.setenv("GIT_AUTHOR_EMAIL", "mel@example.com")
    commit_change(moved, "engine:3")
    moved("once")
    moved("gate", "approve", *CHAT)
    moved("abort", *CHAT, "--reason", "INC-4711")
    message = gitrepo.git(moved.output, "log", "-1", "--format=%B", "main")
    assert "Order: abort serving/chat\nOrdered-By: Mel <mel@example.com>\nOrder-Reason: INC-4711" in message
    events = moved.json("history", *CHAT)["events"]
    assert [(event["who"], event["why"]) for event in events[:1]] == [("Mel <mel@example.com>", "INC-4711")]
    assert "Mel <mel@example.com>" in [event["who"] for event in events[1:]]
    assert "abort serving/chat: INC-4711" in moved("history", *CHAT).out


def test_history_names_the_author_of_each_change_in_the_source(moved):
    for change in ({"image": "engine:3"}, {}, {"replicas": 7}):
        commit_change(moved, **change)
        moved("once")
    events = moved.json("history", *CHAT)["events"]
    assert [event["who"].endswith("(source)") for event in (*events[:3], events[-1])] == [True] * 4

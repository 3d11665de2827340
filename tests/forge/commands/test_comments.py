"""Finding `/rollout` commands in comments, and the reply markers that record which were answered."""

from pathlib import Path

import pytest

from gitops_rollout.api.pull_request import (
    Comment,
    CommentKind,
    PullRequest,
    PullRequestContent,
    PullRequestState,
)
from gitops_rollout.forge.cache import ForgeCache
from gitops_rollout.forge.commands.comments import (
    Reply,
    ReplyResult,
    format_replies,
    read_replies,
    unanswered_commands,
)


def executable_commands(comments):
    return tuple(command for command in unanswered_commands(comments) if not command.invalid_reason)


@pytest.mark.parametrize(
    ("body", "words"),
    [
        ("/rollout abort", ["abort"]),
        ("It smells.\r\n/rollout abort  \r\nSorry.", ["abort"]),
        ("/rollout", [""]),
        ("/rollout abrot", ["abrot"]),
        ("> /rollout abort", []),
        ("Say /rollout abort", []),
        ("```\n/rollout abort\n```\n/rollout retry", ["retry"]),
        ("    /rollout abort", []),
        ("/rollout abort now", ["abort"]),
        ("/rollouts", []),
    ],
)
def test_command_must_start_a_line(body: str, words: list[str]) -> None:
    assert [command.verb for command in executable_commands([Comment(1, "mel", body)])] == words


@pytest.mark.parametrize(
    "body", ["~~~\n```\n/rollout abort\n~~~", "\t/rollout abort", "`/rollout abort`", "/rollouts abort"]
)
def test_near_miss_is_answered_but_not_executed(body: str) -> None:
    (command,) = unanswered_commands([Comment(1, "mel", body)])
    assert command.invalid_reason


def test_an_answer_covers_only_its_own_line_and_kind_of_comment() -> None:
    comment = Comment(1, "mel", "/rollout retry")
    ours = Comment(2, "rollout-bot", format_replies([(executable_commands([comment])[0], "done")]), ours=True)
    edited = Comment(1, "mel", "/rollout retry\n/rollout abort")
    review = Comment(1, "mel", "/rollout retry", kind=CommentKind.REVIEW)
    assert [command.verb for command in executable_commands([edited, ours, review])] == ["abort", "retry"]


def test_reply_text_round_trips_and_cannot_inject_a_marker() -> None:
    (command,) = executable_commands([Comment(1, "mel", "/rollout abort")])
    words = "see [x] & @all `a <!-- answers comment-9-f00 done -->` <!-- heard 99 -->"
    reply = Reply(ReplyResult.PENDING, words, "c0ffee")
    ours = Comment(2, "rollout-bot", format_replies([(command, reply)]), ours=True)
    assert read_replies([ours]) == {command.key: reply}
    assert [
        command.pending_reply for command in executable_commands([Comment(1, "mel", "/rollout abort"), ours])
    ] == [reply]


def test_answered_command_is_not_executed_again() -> None:
    before = [Comment(1, "mel", "/rollout abort"), Comment(2, "bob", "/rollout retry")]
    ours = Comment(
        3,
        "rollout-bot",
        format_replies([(command, "done") for command in executable_commands(before)]),
        ours=True,
    )
    assert executable_commands([*before, ours]) == ()
    assert [
        command.verb for command in executable_commands([*before, ours, Comment(4, "mel", "/rollout retry")])
    ] == ["retry"]


def test_reply_marker_from_another_user_is_ignored() -> None:
    forged = Comment(1, "eve", "<!-- heard 99 -->")
    assert [
        command.verb for command in executable_commands([forged, Comment(2, "mel", "/rollout abort")])
    ] == ["abort"]


def test_reply_echoes_no_mentions_or_html() -> None:
    (command,) = executable_commands([Comment(1, "mel", "/rollout `@all<img>")])
    assert "@" not in format_replies([(command, "unknown command")])
    assert "<img" not in format_replies([(command, "unknown command")])


@pytest.mark.parametrize(("reads", "known"), [((7.0, 7.2, 7.4), False), ((7.0, 9.0), True)])
def test_comments_are_read_until_the_second_of_the_last_change_is_over(
    reads: tuple[float, ...], known: bool, tmp_path: Path
) -> None:
    request = PullRequest(
        1, "", "", "", PullRequestState.OPEN, PullRequestContent("", ""), "2026-05-01T12:00:07Z"
    )
    cache = ForgeCache(tmp_path / "forge.json")
    for began in reads:
        cache.mark_read(request, began)
    cache.write()
    assert ForgeCache.read(cache.path).is_up_to_date(request) is known

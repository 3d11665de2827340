"""Parsing and formatting of `/rollout` command lines."""

import pytest

from gitops_rollout.api.errors import Refused
from gitops_rollout.forge.commands.syntax import command_line, parse_command
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.reconcile.support.world import key


def parse(line):
    word, _, arguments = line.removeprefix("/rollout ").partition(" ")
    return parse_command(word, arguments)


@pytest.mark.parametrize(
    ("line", "command"),
    [
        ("abort p99 is 9s, it's bad", Command(CommandKind.ABORT, reason="p99 is 9s, it's bad")),
        ("abort --reason p99 is 9s", Command(CommandKind.ABORT, reason="p99 is 9s")),
        ('abort --reason="p99 is 9s"', Command(CommandKind.ABORT, reason="p99 is 9s")),
        ("abort --now crash on --max-len", Command(CommandKind.ABORT, reason="crash on --max-len")),
        ("abort tokens/s dropped", Command(CommandKind.ABORT, reason="tokens/s dropped")),
        ("rollback", Command.rollback()),
        (
            "rollback too slow --now --to=3",
            Command(CommandKind.ROLLBACK, "3", reason="too slow", immediate=True),
        ),
        ("rollback --reason 'not --now'", Command.rollback(reason="not --now")),
        ("promote --to 100%", Command(CommandKind.PROMOTE, step="100pct")),
    ],
)
def test_trailing_text_is_the_reason(line, command):
    assert parse(line).command == command


@pytest.mark.parametrize(
    ("line", "remedy"),
    [
        ("abrot", "`/rollout abort`"),
        ("abort --dry-run", "unknown option --dry-run"),
        ("rollback --to", "needs a value"),
        ("rollback --to --now", "needs a value"),
        ("rollback r0123456789", "--to r0123456789"),
        ("promote 100%", "--to 100%"),
    ],
)
def test_a_mistake_is_refused_with_its_remedy(line, remedy):
    with pytest.raises(Refused, match=remedy):
        parse(line)


def test_formatted_line_parses_to_the_same_command_and_workload():
    command = Command(CommandKind.ROLLBACK, "r0123456789", reason='a "bad" C:\\ --to x', immediate=True)
    parsed = parse(command_line(command, key()))
    assert (parsed.command, parsed.workload) == (command, key())


def test_a_forwarded_abort_stays_forced():
    command = Command(CommandKind.ABORT, reason="wrong answers", force=True)
    assert parse(command_line(command, key())).command == command


@pytest.mark.parametrize(("kind", "step"), [(CommandKind.PROMOTE, "half"), (CommandKind.RETRY, "")])
def test_a_forwarded_command_keeps_the_revision_that_was_seen(kind, step):
    command = Command(kind, "r0123456789", step)
    assert parse(command_line(command).removeprefix("/rollout ")).command == command


def test_a_named_workload_selects_no_other():
    parsed = parse("abort ms/chat slow")
    assert (parsed.selects(key("chat")), parsed.selects(key("code"))) == (True, False)
    assert not parse("abort ms/chat -n other").selects(key("chat"))

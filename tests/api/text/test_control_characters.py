"""Outside text cannot drive a terminal, reorder a line or forge one, wherever it is shown."""

import json
import logging
import sys

import pytest

from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.integrations import NotificationFormat
from gitops_rollout.api.text.markdown import code_span, escape_markdown
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.printing.tables import show_rows
from gitops_rollout.output.commit_message import CommitOrigin, commit_message, read_trailers
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import render_gate_message
from gitops_rollout.output.render.diff_text import problem_item
from gitops_rollout.reconcile.report.pass_log import JsonLogFormatter, TextLogFormatter
from gitops_rollout.service.notifications.messages import FailureNotification, encode_message
from tests.cli.shell import run
from tests.planner.support.stage import Stage, groups, steps
from tests.reconcile.support.world import key

CONTROLS = [
    "\x00",
    "\x1b[2J",
    "\x7f",
    "\x9b",
    "\r",
    "\x0b",
    "\x1e",
    "\x85",
    "\u2028",
    "\u2029",
    "\u202e",
    "\u200f",
]
OUTSIDE = f"größer{''.join(CONTROLS)}\nForged: yes"
PROBLEM = Problem("specs/chat.yaml", code="RANGE", message=OUTSIDE)


def assert_harmless(shown: str) -> None:
    lines = shown.split("\n")
    assert all(line.isprintable() for line in lines)
    assert "größer" in shown
    assert not any(line.startswith("Forged") for line in lines)


def record(exc_info=None) -> logging.LogRecord:
    return logging.LogRecord("gitops_rollout", logging.WARNING, "", 0, "%s", (OUTSIDE,), exc_info)


@pytest.mark.parametrize("formatter", [TextLogFormatter(), JsonLogFormatter()])
def test_a_log_record_is_one_line(formatter):
    line = formatter.format(record())
    assert_harmless(line)
    assert "\n" not in line


def test_a_json_log_keeps_the_text():
    assert json.loads(JsonLogFormatter().format(record()))["message"] == OUTSIDE


def test_a_traceback_is_indented():
    try:
        raise ValueError(OUTSIDE)
    except ValueError:
        shown = TextLogFormatter().format(record(sys.exc_info()))
    assert_harmless(shown)
    assert "\n  Traceback" in shown


def test_a_commit_gets_no_trailer_from_a_description():
    message = commit_message([(key(), OUTSIDE), (key("other"), OUTSIDE)], 0, CommitOrigin("c" * 40, OUTSIDE))
    assert_harmless(message)
    assert set(read_trailers(message, key())) == {"Source-Commit", "Source-Author"}


@pytest.mark.parametrize("shown", [code_span(OUTSIDE), problem_item(PROBLEM)])
def test_markdown_stays_on_its_line(shown):
    assert_harmless(shown)


@pytest.mark.parametrize("control", CONTROLS)
def test_only_a_newline_ends_a_line_of_markdown(control):
    assert escape_markdown(f"one{control}- Merge: safe").isprintable()


@pytest.mark.parametrize(
    "show",
    [
        lambda: console.show_problems([PROBLEM], [PROBLEM]),
        lambda: console.show_json({"message": OUTSIDE}),
        lambda: console.out.print(OUTSIDE.replace("\n", " ")),
        lambda: show_rows([{"A": "a", "B": OUTSIDE.replace("\n", " ")}], ["A", "B"]),
    ],
)
def test_the_console_prints_no_controls(show, capsys):
    show()
    assert_harmless("".join(capsys.readouterr()))


def test_an_error_prints_no_controls(tmp_path):
    result = run("status", "--config", tmp_path / OUTSIDE.replace("\x00", ""))
    assert result.code == 2
    assert_harmless(result.err)


def test_a_slack_message_gets_no_line_from_a_server():
    failure = Failure(Component.FORGE, PROBLEM, "2026-05-01T12:00:00Z")
    message = FailureNotification("default", Component.FORGE, (failure,), "")
    assert_harmless(json.loads(encode_message(NotificationFormat.SLACK, message, None))["text"])


def test_a_gate_gets_no_line_from_a_warning():
    stage = Stage(groups("vllm:1", 4), steps("25%", "100%")).settle().source(groups("vllm:2", 4)).settle()
    kind = stage.kind.under(stage.state.strategy)
    context = GateContext(
        stage.state, None, "", "ms/chat", kind, stage.last.plan.pruned_history, warnings=(OUTSIDE,)
    )
    assert_harmless(render_gate_message(stage.key, context, stage.gate, "main:out"))

"""Arguments are compared by content, in typed pod templates and in other objects alike."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.semantics.alignment import align
from gitops_rollout.api.semantics.changes import find_changes
from gitops_rollout.output.render.diff_text import change_lines
from gitops_rollout.preview.diff.objects import list_changed_fields
from gitops_rollout.source.parsed_source import ObjectKey

OLD = "--model a --dtype half --port=80 --parser hermes"


@pytest.mark.parametrize(
    ("new", "expected"),
    [
        (
            "--model a --seed -1 --dtype half --port=80 --parser json",
            [(None, "--seed -1", ""), ("hermes", "json", "after --parser")],
        ),
        (
            "--eager --model a --port=81 --parser hermes",
            [(None, "--eager", ""), ("--dtype half", None, ""), ("--port=80", "--port=81", "")],
        ),
        (
            "--model a --size half --port=80 --parser hermes",
            [("--dtype half", None, ""), (None, "--size half", "")],
        ),
    ],
)
def test_each_option_is_one_change(new, expected):
    typed = find_changes(OLD.split(), new.split(), ("[]", "s"), {}, "args")
    untyped = list_changed_fields(ObjectKey("", "", "Pod", "a"), {"args": OLD.split()}, {"args": new.split()})
    assert [(change.old, change.new, change.note) for change in typed] == expected
    assert typed == untyped


def test_the_value_of_an_added_credential_stays_masked():
    (change,) = find_changes(["--a"], ["--api-key", "hunter2hunter2", "--a"], ("[]", "s"), {}, "args")
    assert change.new.startswith("--api-key ")
    assert "hunter2" not in change.new


def test_a_new_option_in_a_script_is_one_line():
    script = "vllm serve a \\\n  --port 80"
    longer = script.replace("  --port", "  --seed 1 \\\n  --port")
    (change,) = find_changes([script], [longer], ("[]", "s"), {}, "args")
    assert [line.strip() for line in change_lines(change)] == [
        "args[0]: changed",
        "vllm serve a \\",
        "+   --seed 1 \\",
        "--port 80",
    ]


def test_a_new_option_in_a_long_line_is_one_line():
    command = f"vllm serve {'a' * 80} --port 80"
    (change,) = find_changes([command], [f"{command} --seed 1"], ("[]", "s"), {}, "args")
    assert change_lines(change)[-2:] == ["      --port 80", "    + --seed 1"]


WORDS = st.lists(st.sampled_from(["--a", "--a=1", "--b", "-c", "--", "-1", "x", "y", "", None]), max_size=8)


@given(WORDS, WORDS)
def test_every_position_is_listed_once_and_in_order(old, new):
    pairs = list(align(old, new))
    assert [index for was, _ in pairs for index in was] == list(range(len(old)))
    assert [index for _, now in pairs for index in now] == list(range(len(new)))

"""A command that was printed for one revision or step acts on no other."""

import shlex

import pytest

from tests.cli.support.rollouts import CHAT
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow


def offer(team, version):
    team.commit({"chat.yaml": serving(image=f"engine:{version}", policy="steps")})
    team("once")


def read_status(team):
    (chat,) = team.json("status")["workloads"]
    return chat


def read_printed(team):
    """Return the printed command without the options that select the pipeline, which `team` adds."""
    return shlex.split(read_status(team)["waiting"]["command"].partition(" --source")[0])[1:]


def test_approval_is_refused_once_another_revision_or_step_is_open(stable):
    offer(stable, 2)
    outdated = read_printed(stable)
    offer(stable, 3)
    result = stable(*outdated)
    assert (result.code, "has an open gate for" in result.err) == (1, True)
    assert read_status(stable)["candidate"] is None

    current = read_printed(stable)
    assert [stable(*current).code for _ in range(2)] == [0, 1]
    assert read_status(stable)["step"] == "1"


def test_promotion_is_refused_for_another_revision(stable):
    offer(stable, 2)
    seen = read_status(stable)["gate"]["revision"]
    offer(stable, 3)
    result = stable("promote", *CHAT, "--to", "50%", "--revision", seen)
    assert (result.code, f"this command is for {seen}" in result.err) == (1, True)
    now = read_status(stable)["gate"]["revision"]
    assert stable("promote", *CHAT, "--to", "50%", "--revision", now).code == 0


@pytest.mark.parametrize("is_newer", [False, True])
def test_retry_is_refused_if_it_would_start_a_newer_commit(stable, is_newer):
    offer(stable, 2)
    stable("abort", *CHAT)
    printed = read_printed(stable)
    assert printed[:2] == ["gate", "retry"]
    if is_newer:
        stable.commit(
            {"chat.yaml": serving(image="engine:2", policy="steps") + "            args: [--log]\n"}
        )
    assert stable(*printed).code == int(is_newer)

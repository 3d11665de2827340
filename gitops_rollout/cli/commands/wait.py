"""The options and the help of `wait`."""

from enum import StrEnum
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_workload
from gitops_rollout.cli.options import choice_option
from gitops_rollout.cli.selected import SelectedWorkload


class WaitGoal(StrEnum):
    """The states that `wait --for` accepts."""

    STABLE = "stable"
    GATE = "gate"
    CHECK = "check"
    ROLLED_BACK = "rolled-back"


GoalOption = Annotated[WaitGoal, choice_option("--for", WaitGoal, "The state to wait for")]


Timeout = Annotated[str, typer.Option("--timeout", help="Give up after this time, such as 30m")]


@with_workload
@handled
def wait(aim: SelectedWorkload, goal: GoalOption = WaitGoal.STABLE, timeout: Timeout = "1h") -> None:
    """Wait until a rollout is stable, has an open gate, or is rolled back: for scripts and pipelines.

    It ends early if a person must act: a declined, aborted or refused revision never becomes stable.
    `--for check` waits until an external check can be evaluated.

    Exit codes: 0 reached, 1 not reached, 2 bad settings.

    Examples:
      gitops-rollout wait chat --for stable --timeout 30m
    """

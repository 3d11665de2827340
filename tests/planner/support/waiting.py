"""Long soaks, freezes and the passing of time in planner tests."""

from copy import replace

from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.policy.policy import Proof
from tests.planner.support.graphs import policy
from tests.planner.support.routed import step


def wait(stage):
    for _ in range(20):
        if not stage.wrote(stage.later(minutes=21).run_pass()):
            break
    return stage


def is_promoted(stage):
    return wait(stage).state.candidate is None and bool(stage.state.stables)


def freeze(stage):
    plan_input = stage.plan_input

    def frozen(command=None):
        inputs = plan_input(command)
        return replace(inputs, desired=replace(inputs.desired, freezes=(Freeze(name="release"),)))

    stage.plan_input = frozen


DAY_AT_HALF = policy(
    replace(step("50%", weight=50, name="half"), soak=86400),
    step("100%", weight=100, name="all"),
    proof=Proof.CLUSTER,
)

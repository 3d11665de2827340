"""What a policy asks and nobody keeps: told, never refused."""

from collections.abc import Iterator

from gitops_rollout.api.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.phases.notes import MIXED, NOT_KEPT, mixed


def unkept(policy: Policy, kind: Kind, controls: Object) -> Iterator[Problem]:
    """Warn of what the controller that runs does not keep under the strategy of `kind`."""
    why = kind.promises(controls).whole if len(policy.steps) > 1 else ""
    if why:
        yield Problem(path="steps", code="STEPS_NOT_KEPT", message=NOT_KEPT.format(why))
    for path in mixed(policy, kind):
        yield Problem(path=path, code="AFFINITY_NOT_KEPT", message=MIXED)

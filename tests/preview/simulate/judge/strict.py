"""Judge the simulations that get no monitor from their caller, such as those of `simulate` and previews."""

from unittest.mock import patch

from gitops_rollout.preview.simulate import run
from tests.preview.simulate.judge.catalog import ENDS
from tests.preview.simulate.judge.monitor import Judge


class InvariantViolated(BaseException):
    """Not an `Exception`, which a command or the service would turn into an ordinary failure."""


class StrictJudge(Judge):
    """Fails at the first violation, because nobody could read its list."""

    def report(self, violations):
        for violation in violations:
            # The product itself reports a rollout that does not end, and some tests expect one.
            if violation.invariant is not ENDS:
                raise InvariantViolated(str(violation))


def judge_by_default(make_judge=StrictJudge):
    """Return a context in which every simulation is judged."""
    return patch.object(run, "Monitor", make_judge)

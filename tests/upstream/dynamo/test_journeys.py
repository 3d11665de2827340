"""The journeys of graphs, with the real operator in place of its stand-in."""

from contextlib import ExitStack
from functools import partial

import pytest

from tests.journeys.cases import Case, select_pairwise
from tests.journeys.checks import check_journey
from tests.journeys.journey import NEW, Journey, is_worker, version
from tests.upstream.dynamo.pods import operating
from tests.upstream.kubelet import Kubelet

CASES = {
    Case("Whole", "healthy", route=False, soak=False, checks=False, automatic=False),
    Case("NewGraph", "healthy", route=True, soak=True, checks=True, automatic=True),
    # No operator implements InPlace.
    *(case for case in select_pairwise() if case.strategy in ("Whole", "NewGraph")),
}


class RealJourney(Journey):
    _players = ()
    """There is no simulated controller to tell about failing pods: the real one reads their status."""

    def __init__(self, stack, *args):
        self._stack = stack
        super().__init__(*args)

    def _make_operator(self):
        never_ready = self._never_ready

        class FatedKubelet(Kubelet):
            def _can_be_ready(self, pod):
                return not (never_ready and is_worker(pod.manifest) and version(pod.manifest) == NEW)

        return self._stack.enter_context(operating(self.server, self.stage.namespace, FatedKubelet))


@pytest.mark.slow
@pytest.mark.parametrize("case", sorted(CASES), ids=str)
def test_journey(case, dynamo, tmp_path):
    with ExitStack() as stack:
        check_journey(case, dynamo, tmp_path, partial(RealJourney, stack))

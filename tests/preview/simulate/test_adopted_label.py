"""A routed update in place selects adopted pods by Kthena's own label, which is read from the cluster."""

import re
from dataclasses import replace
from random import Random

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.run import Outcome
from tests.preview.simulate.judge.runs import run_simulation
from tests.preview.simulate.support.derived_policies import build_source, draw_setup
from tests.preview.simulate.support.kthena_v1_1 import BY_ROLE, source
from tests.preview.simulate.support.policies import OBSERVED, ROUTED

pytestmark = pytest.mark.slow


def without_label(policy):
    return re.sub(r"  adopt: .*\n", "", policy)


@pytest.mark.parametrize("policy", [ROUTED, OBSERVED], ids=["Manual", "Cluster"])
@pytest.mark.parametrize("spec", ["", BY_ROLE % ""], ids=["groups", "roles"])
def test_rollout_finishes_without_a_written_label(policy, spec):
    run = run_simulation(source(spec, without_label(policy), decode="replicas: 4"), Faults())
    assert (run.outcome, run.violations) == (Outcome.FINISHED, ())


@pytest.mark.derived
def test_derived_route_finds_the_label_on_the_workers_too():
    setup = replace(draw_setup(Random(0), "multi-node"), way="ModelRoute", kthena=Kthena.V1_1, observes=True)
    run = run_simulation(build_source("chat", "multi-node", 2, setup), Faults())
    assert (run.outcome, run.violations) == (Outcome.FINISHED, ())


def test_without_a_cluster_the_simulation_asks_for_the_label():
    unobserved = source(policy=without_label(ROUTED))
    unobserved.lacks_cluster = True
    run = run_simulation(unobserved, Faults())
    assert (run.outcome, "adopt.revisionLabel" in run.reason) == (Outcome.UNFINISHED, True)

"""The status of a waiting workload: the name, start and end of a freeze, and when a gate became due."""

import pytest

from gitops_rollout.reconcile.report.workload_status import Tense, status_of
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow

FREEZE = """apiVersion: gitops-rollout.io/v1alpha1
kind: Freeze
metadata: {name: incident}
spec: {reason: incident 4711, from: 2026-04-30T00:00:00Z, until: 2026-05-24T00:00:00Z}
"""


def test_a_freeze_still_holds_and_is_reported_when_the_spec_is_unreadable(world: World) -> None:
    world.commit({"specs/steps.yaml": policy(), "specs/chat.yaml": serving(policy="steps")})
    world.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:2", policy="steps"), "specs/freeze.yaml": FREEZE})
    world.settle()
    world.commit({"specs/chat.yaml": ": {"})
    (workload,) = world.poll().workloads
    waiting = status_of(workload, Tense.IS).waiting
    assert world.gates() == []
    assert waiting is not None
    assert "freeze incident (incident 4711) (until 2026-05-24T00:00:00Z) since 2026-04-30T00:00:00Z" in str(
        waiting
    )
    assert "until 2026-05-24T00:00:00Z" in str(waiting)


def test_an_open_gate_is_reported_as_waiting_since_the_end_of_the_soak(world: World) -> None:
    world.commit(
        {
            "specs/steps.yaml": policy(spec="{steps: [1, 50%, 100%], soak: 30m}"),
            "specs/chat.yaml": serving(policy="steps"),
        }
    )
    world.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:2", policy="steps")})
    world.settle()
    world.merge()
    world.poll()
    world.later(hours=2)
    (workload,) = world.poll().workloads
    waiting = status_of(workload, Tense.IS).waiting
    assert waiting is not None
    assert waiting.since == "2026-05-01T12:30:00Z"

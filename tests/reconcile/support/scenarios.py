"""Scenarios: functions that bring a World to the point just before a pass with real work to do.

The crash, race and branch protection tests run against each of them.
"""

from collections.abc import Callable, Mapping

import pytest

from tests.prepared import committed_once
from tests.reconcile.support.specs import config, policy, routed, serving
from tests.reconcile.support.world import World

STEPS = {"specs/steps.yaml": policy()}


def first_publication(world: World) -> None:
    """Commit three workloads and a ConfigMap; nothing is published yet."""
    world.commit({f"specs/{name}.yaml": serving(name) for name in ("chat", "b", "c")})
    world.commit({"specs/notes.yaml": config()})


def two_changes(world: World) -> None:
    """Commit a new image for two published workloads, and a new value for the ConfigMap."""
    first_publication(world)
    world.settle()
    world.commit({f"specs/{name}.yaml": serving(name, "engine:2") for name in ("chat", "b")})
    world.commit({"specs/notes.yaml": config(value="two")})


def replaced_offer(world: World) -> None:
    """Commit a third image while the gate for the second is open."""
    two_changes(world)
    world.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:3")})


def merged_gate(world: World) -> None:
    """Merge the gate of the first of three steps."""
    _open_first_gate(world)
    world.merge()


@committed_once
def _open_first_gate(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(policy="steps"), **STEPS})
    world.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:2", policy="steps"), **STEPS})
    world.settle()


def rollback(world: World) -> None:
    """Revert the source to stable while the candidate is running."""
    merged_gate(world)
    world.settle()
    world.commit({"specs/chat.yaml": serving(policy="steps"), **STEPS})


def merged_requests(world: World) -> None:
    """Merge the gate that sends requests with the canary header to the candidate."""
    world.commit({"specs/chat.yaml": serving(), "specs/rollout.yaml": routed()})
    world.settle()
    world.merge()
    world.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    for _ in range(2):
        world.settle()
        world.merge()


def requests_leave(world: World) -> None:
    """Revert the source to stable while the candidate receives traffic."""
    merged_requests(world)
    world.settle()
    world.commit({"specs/chat.yaml": serving()})


def detached(world: World) -> None:
    """Remove a workload's traffic policy and merge both gates that detach its route."""
    world.commit({"specs/chat.yaml": serving(), "specs/rollout.yaml": routed()})
    world.settle()
    world.merge()
    world.settle()
    world.commit({"specs/rollout.yaml": None})
    for _ in range(2):
        world.settle()
        world.merge()


def full_history(world: World) -> None:
    """Merge the `complete` gate that takes the history beyond `revisionHistoryLimit`."""
    short = {"specs/short.yaml": policy("short", "{revisionHistoryLimit: 1}")}
    world.commit({"specs/chat.yaml": serving(policy="short"), **short})
    for number in range(2, 5):
        world.settle()
        world.commit({"specs/chat.yaml": serving(image=f"engine:{number}", policy="short"), **short})
        world.settle()
        world.merge()
        world.settle()
        world.merge()


def removal(world: World) -> None:
    """Remove a workload from the source and merge both deletion gates."""
    first_publication(world)
    world.settle()
    world.commit({"specs/chat.yaml": None})
    world.settle()
    world.merge()
    world.settle()
    world.merge()


def hand_edits(world: World) -> None:
    """Manually edit generated files: those of two workloads, and the root kustomization."""
    two_changes(world)
    world.settle()
    world.edit(
        {
            "rollouts/serving/chat/capacity/modelserving.yaml": "kind: Other\n",
            "rollouts/serving/b/capacity/kustomization.yaml": None,
            "rollouts/kustomization.yaml": None,
        }
    )


SCENARIOS: Mapping[str, Callable[[World], None]] = {
    scenario.__name__: scenario
    for scenario in (
        first_publication,
        two_changes,
        replaced_offer,
        merged_gate,
        rollback,
        merged_requests,
        requests_leave,
        detached,
        full_history,
        removal,
        hand_edits,
    )
}


def parametrize_scenarios(*quick: str) -> pytest.MarkDecorator:
    """Parametrize a test over all scenarios, and mark those not named in `quick` as slow."""
    others = (
        pytest.param(scenario, marks=pytest.mark.slow) for scenario in SCENARIOS if scenario not in quick
    )
    return pytest.mark.parametrize("scenario", [*quick, *others])

"""Cases from the shared test data about cluster observation, run against parallel graph rollouts.

A rollout waits for every fact that is false or unknown. Test names start with the number of the case.
"""

from typing import Any, NamedTuple

import pytest
import yaml

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.facts import Fact, FactType
from tests.planner.support.graphs import graph, policy
from tests.planner.support.observed import NEW, OLD, ObservedStage, mid_rollout
from tests.planner.support.routed import ROUTE, step
from tests.planner.support.stage import HOME
from tests.shared import case

pytestmark = pytest.mark.slow

EVERYTHING = frozenset(FactType)
NOTHING: frozenset[FactType] = frozenset()


class Observation(NamedTuple):
    """The facts that are unknown and those that are false; all others are true."""

    unknown: frozenset[FactType] = NOTHING
    no: frozenset[FactType] = NOTHING

    def by(self, stage: ObservedStage) -> ObservedStage:
        """Make the stage observe these facts, for the workload and for both revisions."""
        stage.unknown = self.unknown
        named = ["", stage.revision_of(OLD), stage.revision_of(NEW)]
        stage.no = frozenset(Fact(fact_type, revision) for fact_type in self.no for revision in named)
        return stage


# No premature success

STATES = {
    "old pods are ready, few are updated": (Observation(no=frozenset({FactType.UPDATED})), False),
    "the status is of an older generation": (Observation(EVERYTHING), False),
    "not all that are updated are ready": (Observation(no=frozenset({FactType.UPDATED})), False),
    "an old pod is there besides": (Observation(no=frozenset({FactType.GONE})), False),
    "nobody knows whether old pods are there": (Observation(frozenset({FactType.GONE})), False),
    "what is published is not applied yet": (Observation(no=frozenset({FactType.LIVE})), False),
    "everything is seen": (Observation(), True),
}


def completes(seen: Observation) -> bool:
    """Return whether a rollout whose last step is merged completes under this observation."""
    stage = mid_rollout("canary", "half")
    stage.unknown = frozenset({FactType.UPDATED})
    stage.through("all").run()
    assert stage.state.candidate is not None
    return seen.by(stage).run(times=3).state.candidate is None


@pytest.mark.parametrize("state", STATES)
def test_48_1_48_2_success_needs_every_fact_observed_for_this_revision(state: str) -> None:
    seen, passes = STATES[state]
    assert completes(seen) is passes


def test_48_a_step_completes_only_when_a_current_status_proves_it() -> None:
    table = yaml.safe_load(case("48-premature-success", "states.yaml").read_text(encoding="utf-8"))
    outcomes = {
        row["name"]: "pass" if completes(observation_from_row({**table, **row})) else "wait"
        for row in table["states"]
    }
    assert outcomes == {row["name"]: row["expect"] for row in table["states"]}


def observation_from_row(row: dict[str, Any]) -> Observation:
    """Convert a status row of the case to an observation. A missing or outdated status proves nothing."""
    if row.get("observed", 0) < row["generation"]:
        return Observation(EVERYTHING)
    counts = row["updated"], row["updatedReady"]
    eligible = row["replicas"] - row["partition"] if "name" in row else 0
    rows = (
        (counts != (eligible, eligible), FactType.UPDATED),
        (row["ready"] > row["updatedReady"] + row["partition"], FactType.GONE),
    )
    return Observation(no=frozenset(fact_type for holds, fact_type in rows if holds))


def test_48_2_ready_is_not_routable() -> None:
    stage = Observation(frozenset({FactType.ROUTABLE})).by(mid_rollout("canary"))
    stage.run()
    assert (stage.gate, stage.state.published.weight) == (None, None)


# Drain before scaling down

ROWS: list[tuple[Observation, str]] = [
    (Observation(no=frozenset({FactType.ACCEPTED, FactType.DRAINED})), ""),
    (Observation(frozenset({FactType.ACCEPTED}), frozenset({FactType.DRAINED})), ""),
    (Observation(no=frozenset({FactType.DRAINED})), ""),
    (Observation(frozenset({FactType.DRAINED})), ""),
    (Observation(), "fewer replicas"),
]
"""Successive observations after a revision lost its traffic, each with the expected action."""


def retiring() -> ObservedStage:
    """Return a rollout in which stable has just lost its last traffic."""
    return until_unserved(half_way_to_all(), OLD)


def going_back() -> ObservedStage:
    """Return a rollback in which the candidate has just lost its last traffic."""
    return until_unserved(mid_rollout("canary", "half").source(graph(OLD)), NEW)


def until_unserved(stage: ObservedStage, image: str) -> ObservedStage:
    """Run passes until the revision with this image gets no traffic."""
    while image in dict(stage.traffic[1]) or image in dict(stage.traffic[0]):
        stage.later(seconds=20).run_pass()
    return stage


@pytest.mark.parametrize(("begin", "leaves"), [(retiring, OLD), (going_back, NEW)])
def test_57_1_57_3_each_row_has_its_action_and_each_commit_one_class(begin: Any, leaves: str) -> None:
    stage = begin()
    since = len(stage.line.versions)
    full = stage.sizes[leaves]
    for seen, action in ROWS:
        seen.by(stage).later(seconds=20).run_pass()
        assert (stage.sizes[leaves] != full) == bool(action), seen
    assert stage.recorded == [stage.revision_of(OLD), stage.revision_of(NEW)]
    stage.run(times=8)
    assert leaves not in stage.sizes
    assert classify_commits(stage, since) == ["replicas", "replicas", "objects"]


EXPECTED = {
    "set weight 0 / drop header rule": "requests",
    "wait for route status": "",
    # A graph's routers see only its own workers, so there is no binding to remove.
    "remove router policy binding": "",
    "wait for drain": "",
    "scale down, keep history": "replicas",
    "remove pool from output, then history may be pruned": "objects",
}


def test_57_stable_shrinks_only_after_its_requests_have_drained() -> None:
    table = yaml.safe_load(case("57-drain-before-scale-down", "states.yaml").read_text(encoding="utf-8"))
    stage = half_way_to_all()
    for row in table["rows"]:
        facts = ((row["routeAccepted"], FactType.ACCEPTED), (row["inflight"] == 0, FactType.DRAINED))
        Observation(no=frozenset(fact_type for holds, fact_type in facts if not holds)).by(stage)
        while row["replicasOld"] == 0 and any(stage.sizes[OLD].values()):
            stage.later(seconds=20).run_pass()
        assert next_commit_class(stage) == EXPECTED[row["expect"]], row


def half_way_to_all() -> ObservedStage:
    """Return a rollout in which the candidate has all of its replicas but half of the traffic."""
    steps = (step("50%", weight=50, name="half"), step("100%", weight=100, name="all"))
    return mid_rollout("half", terms=policy(*steps, proof=Proof.CLUSTER)).through("all")


def next_commit_class(stage: ObservedStage) -> str:
    """Run up to three passes and return the class of the next commit, or "" if there is none."""
    since = len(stage.line.versions)
    for _ in range(3):
        stage.later(seconds=20).run_pass()
        if commit_classes := classify_commits(stage, since):
            return commit_classes[0]
    return ""


def classify_commits(stage: ObservedStage, since: int) -> list[str]:
    """Classify each commit that changes more than the rollout file."""
    commit_classes = []
    for before, after in zip(stage.line.versions[since - 1 :], stage.line.versions[since:], strict=False):
        changed = {path for path in {*before, *after} if before.get(path) != after.get(path)}
        gone = {path for path in changed if path not in after}
        commit_classes += [_classify(changed, gone)] if changed - {f"{HOME}/rollout.yaml"} else []
    return commit_classes


def _classify(changed: set[str], gone: set[str]) -> str:
    graphs = any("/capacity/dgd" in path for path in changed)
    route = ROUTE in changed
    assert not (graphs and route)
    return "requests" if route else "objects" if gone else "replicas" if graphs else "pools"

"""Router policies change in the same order when one object serves both revisions."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import ClassVar

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json, Object, at, sequence
from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.policy.router_settings import RouterAuth, RouterMode, RouterSettings
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Observation
from gitops_rollout.planner.state.inputs import Command, PlanInput, PublishedState
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS, KthenaBehavior
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.protocol import Kind
from tests.planner.support.managed_routers import POLICY_FILE
from tests.planner.support.routed import RoutedStage, routed_policy, step
from tests.planner.support.router_invariants import FENCED
from tests.planner.support.stage import FILE, groups
from tests.planner.support.traffic_simulation import parse_yaml

MANAGED_POLICY = routed_policy(
    step(1, header=True, name="canary"),
    step("50%", weight=50, name="half"),
    step("100%", weight=100, name="all"),
    proof=Proof.CLUSTER,
    router_policy=RouterSettings(
        mode=RouterMode.MANAGEMENT_API, port=9090, auth=RouterAuth(token_file="chat")
    ),
)


@dataclass(frozen=True, slots=True)
class KindWithWorkerRole(ModelServingKind):
    """A ModelServing kind whose only role counts as a worker, so that router policies apply to it."""

    controller: KthenaBehavior = CONTROLLERS[Kthena.V1_1]

    def roles(self, text: Object) -> Mapping[str, str]:
        return {"decode": "worker"}

    def under(self, strategy: object) -> Kind:
        return self


@dataclass
class SingleObjectStage(RoutedStage):
    """A stage in which all facts are true, except those in `unknown`."""

    unknown: frozenset[FactType] = frozenset({FactType.UNCONTESTED})
    kind: ClassVar[Kind] = KindWithWorkerRole()

    def plan_input(self, command: Command | None = None) -> PlanInput:
        inputs, head = super().plan_input(command), self.head()
        if not isinstance(head, PublishedState):
            return inputs
        policy = head.file.state.routerPolicy
        names = ["", str(policy.version if policy else 0), *(record.id for record in head.history)]
        known = {
            Fact(about, name): Answer.YES for about in FactType for name in names if about not in self.unknown
        }
        return replace(inputs, observation=Observation(known))

    def run(self, times: int = 8) -> SingleObjectStage:
        for _ in range(times):
            self.later(minutes=1).run_pass()
        return self

    @property
    def bound(self) -> tuple[str, list[str]]:
        body = json.loads(self.line.files[POLICY_FILE])
        routers = [
            self.image_of(str(at(binding, "routerRevision")))
            for binding in sequence(body["routerRevisionBindings"])
        ]
        return self.image_of(body["default"]["workerRevision"]), routers


def attached(terms: Policy = MANAGED_POLICY, replicas: int = 4) -> SingleObjectStage:
    stage = SingleObjectStage(groups("engine:a", replicas), terms)
    stage.run(times=3).through("attach")
    return stage.run(times=2)


def mid_rollout(*gates: str) -> SingleObjectStage:
    stage = attached()
    stage.source(groups("engine:b")).settle()
    for name in gates:
        stage.through(name).run()
    return stage


def assert_order(stage: SingleObjectStage) -> None:
    """Assert that policy changes have commits of their own, and that only listed revisions get traffic."""
    versions = [files for files in stage.line.versions if POLICY_FILE in files]
    for before, after in pairwise(versions):
        changed = {path for path in {*before, *after} if before.get(path) != after.get(path)}
        assert POLICY_FILE not in changed or changed <= FENCED
    for files in versions:
        state: Json = parse_yaml(files[FILE])["state"]
        body = json.loads(files[POLICY_FILE])
        named = {
            body["default"]["workerRevision"],
            *(binding["routerRevision"] for binding in body["routerRevisionBindings"]),
        }
        weight = at(state, "published", "weight")
        if weight or at(state, "published", "header"):
            assert at(state, "candidate") in named
        assert weight == 100 or at(state, "stable") in named


@pytest.mark.slow
def test_full_rollout_keeps_the_order_of_changes() -> None:
    stage = mid_rollout("canary", "half", "all")
    assert (stage.image, stage.bound) == ("engine:b", ("engine:b", []))
    assert_order(stage)


def test_candidate_is_bound_before_it_gets_traffic() -> None:
    stage = attached()
    stage.source(groups("engine:b")).settle()
    stage.unknown = frozenset({FactType.REGISTERED})
    stage.through("canary").run(times=3)
    assert (stage.bound, stage.traffic) == (("engine:a", []), ([], [("engine:a", 100)]))


def test_groups_roll_back_after_the_unbinding_is_acknowledged() -> None:
    stage = mid_rollout("canary", "half").source(groups("engine:a"))
    stage.unknown = frozenset({FactType.ACKNOWLEDGED})
    stage.run(times=4)
    assert (stage.bound, stage.traffic) == (("engine:a", []), ([], [("engine:a", 100)]))
    assert (stage.image, stage.partition) == ("engine:b", 2)
    stage.unknown = frozenset()
    assert stage.run().image == "engine:a"
    assert_order(stage)


def test_stable_is_restored_in_the_policy_before_it_gets_traffic() -> None:
    stage = attached(replicas=2)
    stage.source(groups("engine:b", 2)).settle().through("canary")
    stage.run().through("half-traffic").run().through("all-traffic")
    while stage.bound != ("engine:b", []):
        stage.run(times=1)
    stage.source(groups("engine:a", 2)).run_pass()
    assert (stage.bound, stage.traffic) == (("engine:b", []), ([], [("engine:b", 100)]))
    stage.run(times=1)
    assert (stage.bound, stage.traffic) == (("engine:a", ["engine:b"]), ([], [("engine:b", 100)]))
    stage.run()
    assert stage.traffic == ([], [("engine:a", 100)])
    assert_order(stage)


def test_a_third_revision_takes_over_when_the_second_is_unbound() -> None:
    stage = mid_rollout("canary").source(groups("engine:c"))
    stage.run(times=6)
    assert stage.bound == ("engine:a", [])
    stage.through("canary").run()
    assert stage.bound == ("engine:a", ["engine:c"])
    assert_order(stage)

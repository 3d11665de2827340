"""Builders and a `Stage` for a ModelServing with an HTTPRoute."""

from dataclasses import replace

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.gateway import Backend, Gateway, Picker, Traffic
from gitops_rollout.api.policy.policy import Policy, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.planner.state.inputs import Command, PlanInput
from gitops_rollout.workloads.routes.gateway_api.defaults import MATCH_ALL
from gitops_rollout.workloads.routes.pools import Pool
from gitops_rollout.workloads.routes.step_traffic import with_default_traffic
from tests.planner.support.stage import HOME, Stage, groups
from tests.prepared import built_once

ROUTE = f"{HOME}/traffic/httproute.yaml"
KTHENA = ("modelserving.volcano.sh/revision", "7d9f55c4")
GATEWAY = Gateway(
    parents=({"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "edge"},),
    rules=({"matches": [MATCH_ALL]},),
    component="decode",
    name="chat",
    backend=Backend.POOL,
    port=8000,
    picker=Picker("{revision}-picker", 9002),
    adopt=KTHENA,
)


def step(replicas: int | str, header: bool = False, weight: int | None = None, name: str = "") -> Step:
    """Build a step. Without `header` or `weight`, its traffic follows its share of the replicas."""
    share = Share.parse(replicas)
    traffic = None if weight is None and not header else Traffic(header=header, weight=weight or 0)
    return Step(name=name or share.step_name, replicas=share, traffic=traffic)


CANARY = (
    step(1, header=True, name="canary"),
    step("25%", header=True, weight=10, name="tenth"),
    step("50%", weight=50, name="half"),
    step("100%", weight=100, name="all"),
)


def routed_policy(*steps: Step, terms: Gateway | None = GATEWAY, **fields: object) -> Policy:
    """Build a policy with a route."""
    return Policy(steps=with_default_traffic(steps or CANARY), gateway=terms, **fields)  # type: ignore[arg-type]


class RoutedStage(Stage):
    """A `Stage` with accessors for the published route and pools."""

    obstructed = False
    """Whether another route conflicts with the workload's route."""

    def plan_input(self, command: Command | None = None) -> PlanInput:
        inputs = super().plan_input(command)
        return replace(inputs, desired=replace(inputs.desired, route_obstructed=self.obstructed))

    @property
    def route(self) -> Object:
        (only,) = load(self.line.files[ROUTE], Limits())
        return mapping(only.value)

    @property
    def is_routed(self) -> bool:
        return ROUTE in self.line.files

    def rule(self, name: str) -> list[tuple[str, Json]]:
        """Return (image, weight) for each backend of a rule, or nothing if the rule is absent."""
        images = {pool.name: self.image_of(pool.revision) for pool in self.pools()}
        rules = sequence(at(self.route, "spec", "rules"))
        matching = [mapping(rule) for rule in rules if str(at(rule, "name")).partition("-")[0] == name]
        refs = [mapping(ref) for rule in matching for ref in sequence(rule.get("backendRefs"))]
        return [(images[str(ref["name"])], ref["weight"]) for ref in refs]

    def pools(self) -> list[Pool]:
        routed = self.state.routed
        return [*routed.pools, *routed.retiring] if routed else []

    def image_of(self, revision: str) -> str:
        head = self.head()
        text = next(record.text for record in head.history if record.id == revision)  # type: ignore[union-attr]
        (role,) = sequence(at(text, "spec", "template", "roles"))
        (container,) = sequence(at(role, "entryTemplate", "spec", "containers"))
        return str(at(container, "image"))

    @property
    def traffic(self) -> tuple[list[tuple[str, Json]], list[tuple[str, Json]]]:
        """The backends of the canary rule and of the default rule."""
        return self.rule("canary"), self.rule("default")

    @property
    def files(self) -> set[str]:
        """The names of the files under traffic/."""
        return {path.removeprefix(f"{HOME}/traffic/") for path in self.line.files if "/traffic/" in path}


@built_once
def attached(policy: Policy | None = None, replicas: int = 4) -> RoutedStage:
    """Return a stable workload on engine:a with its route attached."""
    stage = RoutedStage(groups("engine:a", replicas), policy or routed_policy())
    stage.settle()
    stage.through("attach")
    return stage


@built_once
def mid_rollout(*gates: str, policy: Policy | None = None, replicas: int = 4) -> RoutedStage:
    """Return a routed workload that is rolling out engine:b, with these gates merged."""
    stage = attached(policy, replicas)
    stage.source(groups("engine:b", replicas)).settle()
    stage.through(*gates)
    return stage


ALL_GATES = (
    "canary",
    "canary-traffic",
    "tenth-traffic",
    "half",
    "half-traffic",
    "all",
    "all-traffic",
    "drained",
    "complete",
)

REPLACES = replace(GATEWAY, name="chat-rollout", replaces="chat")

"""A `Stage` for an InPlace graph with a route and a router policy."""

from collections.abc import Mapping
from copy import replace
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.policy.router_settings import RouterAuth, RouterMode, RouterSettings
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from tests.planner.support.graphs import STEPS, graph
from tests.planner.support.graphs import policy as graphs_policy
from tests.planner.support.in_place import InPlaceStage
from tests.planner.support.managed_routers import ManagedStage, Router
from tests.planner.support.observed import NEW, OLD
from tests.prepared import built_once

FIRST = "engine:0.9.0"
ROUTERS = RouterSettings(mode=RouterMode.MANAGEMENT_API, port=9090, auth=RouterAuth(token_file="chat"))
MANAGED_POLICY = replace(
    graphs_policy(*STEPS, proof=Proof.CLUSTER, router_policy=ROUTERS),
    strategy=Strategy.IN_PLACE,
    renames=False,
)
UNROUTED = replace(MANAGED_POLICY, gateway=None, router_policy=RouterSettings(mode=RouterMode.ISOLATION))
"""The same policy without a route or a router policy."""


@dataclass
class InPlaceManaged(InPlaceStage, ManagedStage):
    """Runs one router per Frontend pod of the fake operator."""

    gaps: list[str] = field(default_factory=list)
    """Violations seen at any pass: a revision had traffic, but no pod of some component."""

    def decided(self, command=None):  # type: ignore[no-untyped-def]  # as its parent
        head = self.head()
        if isinstance(head, PublishedState) and routing.published_route(head.file.state) is not None:
            self.operator.apply(self.published)
            self.gaps += [
                f"{image} without {name}"
                for image in self._answering(head.file.state)
                for name, pods in self.operator.pods.items()
                if not pods.get(image)
            ]
        return super().decided(command)  # type: ignore[no-untyped-call]

    def _answering(self, state: State) -> list[str]:
        """Return the images of the revisions that receive traffic."""
        weight, shown = state.published.weight or 0, state.published
        candidate = state.candidate if weight or shown.header else None
        stable = state.stable if weight < 100 else None
        return [self.image_of(revision) for revision in (stable, candidate) if revision is not None]

    def _start(self, state: State) -> None:
        images = {self.image_of(record.id): record.id for record in self.head().history}  # type: ignore[union-attr]
        running = self.operator.pods.get("Frontend", {})
        wanted = {
            f"{images[image]}/{index}": images[image]
            for image, count in running.items()
            for index in range(count)
        }
        self.routers = {pod: self.routers.get(pod, Router(pod, revision)) for pod, revision in wanted.items()}

    def ready(self, revision: str) -> bool:
        """Check a revision's routers. Without a router policy they are always ready."""
        managed = self.policy is not None and self.policy.router_policy.managed
        return not managed or super().ready(revision)


def unlabelled(terms: Policy = MANAGED_POLICY, wanted: Object | None = None) -> InPlaceManaged:
    """Return a newly adopted graph, whose pods have no revision labels yet."""
    return InPlaceManaged(wanted or graph(OLD), terms).settle()


@built_once
def attached(
    terms: Policy = MANAGED_POLICY,
    sizes: Mapping[str, int] | None = None,
    stage_of: type[InPlaceManaged] = InPlaceManaged,
) -> InPlaceManaged:
    """Return a stable graph with its route attached and its router policy acknowledged.

    It first goes through a rollout without a route, which puts revision labels on its pods.
    """
    stage = stage_of(graph(FIRST, sizes), UNROUTED)
    stage.settle().source(graph(OLD, sizes)).settle()
    while stage.gate is not None or stage.state.candidate is not None:
        stage.run(times=4)
        if stage.gate is not None:
            stage.merge()
    stage.policy = terms
    return stage.run(times=3).through("attach").run(times=2)


@built_once
def mid_rollout(
    *gates: str, terms: Policy = MANAGED_POLICY, sizes: Mapping[str, int] | None = None
) -> InPlaceManaged:
    """Return a graph that is rolling out `NEW`, with these gates merged and automatic transitions taken."""
    if not gates:
        return attached(terms, sizes).source(graph(NEW, sizes)).settle()
    return mid_rollout(*gates[:-1], terms=terms, sizes=sizes).run(times=3).through(gates[-1]).run()

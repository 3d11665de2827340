"""A `Stage` for Cluster proof, in which the test decides what is observed in the cluster."""

from collections.abc import Mapping
from copy import replace
from types import MappingProxyType
from typing import Self

from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Observation, PodHealth
from gitops_rollout.planner.state.inputs import Command, PlanInput, PublishedState
from tests.planner.support.graphs import GraphStage, graph, policy
from tests.planner.support.routed import step
from tests.prepared import built_once

OLD, NEW = "engine:1.0.0", "engine:2.0.0"


class ObservedStage(GraphStage):
    """A graph under Cluster proof. Facts are true unless the test lists them in `unknown` or `no`.

    `GONE` is false for a revision that still has replicas. `yes` overrides everything else.
    """

    unknown: frozenset[FactType] = frozenset()
    no: frozenset[Fact] = frozenset()
    yes: frozenset[Fact] = frozenset()
    counted: Mapping[str, Mapping[str, int]] = MappingProxyType({})
    """The number of serving replicas, by revision and component."""
    pod_health: PodHealth | None = None

    def plan_input(self, command: Command | None = None) -> PlanInput:
        head = self.head()
        recorded = [record.id for record in head.history] if isinstance(head, PublishedState) else []
        # By default, another route may already serve the traffic that a new route would match.
        fact_types = [about for about in FactType if about is not FactType.UNCONTESTED]
        facts = [Fact(about, subject) for about in fact_types for subject in ["", *recorded]]
        answers = {fact: Answer.YES for fact in facts if fact.type not in self.unknown}
        not_gone = {Fact(FactType.GONE, revision) for revision in self.standing}
        answers |= dict.fromkeys((*not_gone, *self.no), Answer.NO)
        answers |= dict.fromkeys(self.yes, Answer.YES)
        seen = Observation(answers, self.counted, pods=self.pod_health)
        return replace(super().plan_input(command), observation=seen, source_commit=self.commit)

    @property
    def standing(self) -> list[str]:
        """The revisions whose graphs still have replicas."""
        head = self.head()
        graphs = head.file.state.graphs if isinstance(head, PublishedState) else ()
        return [
            graph_state.revision
            for graph_state in graphs
            if graph_state.replicas is None or any(graph_state.replicas.values())
        ]

    def run(self, minutes: float = 1, times: int = 12) -> Self:
        """Run `times` passes, `minutes` apart, without merging any gate."""
        for _ in range(times):
            self.later(minutes=minutes)
            self.run_pass()
        return self


CLUSTER = policy(proof=Proof.CLUSTER)
SOAKED = policy(
    replace(step(1, header=True, name="canary"), soak=1800),
    replace(step("100%", weight=100, name="all"), soak=0),
    proof=Proof.CLUSTER,
)


@built_once
def attached(terms: Policy = CLUSTER, sizes: Mapping[str, int] | None = None) -> ObservedStage:
    """Return a stable graph under Cluster proof with its route attached."""
    stage = ObservedStage(graph(OLD, sizes), terms)
    stage.settle()
    stage.through("attach")
    return stage


@built_once
def mid_rollout(*gates: str, terms: Policy = CLUSTER) -> ObservedStage:
    """Return a graph that is rolling out `NEW`, with these gates merged and automatic transitions taken."""
    if not gates:
        return attached(terms).source(graph(NEW)).settle()
    return mid_rollout(*gates[:-1], terms=terms).through(gates[-1]).run()


def starting(terms=CLUSTER):
    """Return a canary whose first gate was just merged."""
    stage = mid_rollout(terms=terms)
    stage.no = frozenset({Fact(FactType.ROUTABLE, stage.revision_of(NEW))})
    return stage.merge().run(times=1)

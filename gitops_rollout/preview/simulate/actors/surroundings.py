"""The simulated world's answers to the safety rules in `reconcile.guards`.

The rules read the simulated source, output branch and API server, and a dry run asks the simulated webhooks.
A simulation has one workload and one pipeline, so the queue and an earlier environment exist only as faults.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.output.listing import Output
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.pipeline_order import Clearance, PipelineOrder
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.guards.dry_run import DryRunVerdict, JudgeStep, NextStep
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.reconcile.objects.published_senders import index_senders
from gitops_rollout.reconcile.objects.written_references import index_written_objects
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.pod_selectors import PodSelector, read_source_selectors
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.selectors import sender_keys_by_namespace
from gitops_rollout.source.passthrough.ways_in import SenderIndex
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision

OBSTACLES = (HoldKind.QUEUE, HoldKind.ENVIRONMENT, HoldKind.SOURCE_UNREADABLE, HoldKind.DRY_RUN_REFUSED)
"""The holds that the `obstacles` fault causes."""
_VERDICT_LIFETIME = timedelta(minutes=1)


@dataclass(frozen=True)
class SimulatedGit:
    """Implements `GitView`. The simulator publishes no pass-through objects."""

    source: Source
    output: Output
    gates: Mapping[str, str]
    passthrough: PassThrough = field(default_factory=PassThrough)

    @cached_property
    def sender_keys(self) -> Mapping[str, Sequence[ObjectKey]]:
        return sender_keys_by_namespace(self.source)

    @cached_property
    def references(self) -> ReferenceIndex:
        return index_written_objects(self.source, self.passthrough)

    @cached_property
    def senders(self) -> SenderIndex:
        return index_senders(self.source, self.output, self.passthrough, self.references)

    @cached_property
    def pod_selectors(self) -> Sequence[PodSelector]:
        return tuple(read_source_selectors(self.source))

    def gates_of(self, _key: WorkloadKey) -> Mapping[str, str]:
        return self.gates


@dataclass
class SimulatedAdmission:
    """Answers dry runs as the controller's webhooks would."""

    find_refusal: Callable[[Object], str]
    _accepted: tuple[object, ...] = ()
    """The identity of the last accepted step, which is not rendered again."""

    def judge(self, step: NextStep, now: datetime) -> DryRunVerdict:
        objects = () if step.identity == self._accepted else step.render()
        refusal = "; ".join(filter(None, (self.find_refusal(manifest) for manifest, _ in objects)))
        self._accepted = () if refusal else step.identity
        return DryRunVerdict(now + _VERDICT_LIFETIME, refusal)


@dataclass(frozen=True, slots=True)
class OutsideSystems:
    """The systems besides Git that a pass consults. By default there are none, as without a cluster."""

    cluster: ClusterReader | None = None
    admission: SimulatedAdmission | None = None
    obstacle: HoldKind | None = None
    observer: ClusterObserver | None = None
    """Reads the cluster when the output branch may have lost commits."""
    turn: Hold | None = None

    @property
    def holds(self) -> tuple[Hold, ...]:
        if self.obstacle is HoldKind.QUEUE:
            return (Hold(HoldKind.QUEUE, "another rollout"),)
        return (self.turn,) if self.turn else ()

    @property
    def earlier_environments(self) -> EarlierEnvironments:
        """Return the pipelines that must roll out first. `add_order` gives their answers."""
        return EarlierEnvironments(("staging",) if self.obstacle is HoldKind.ENVIRONMENT else ())

    def add_order(self, inputs: PlanInput) -> PlanInput:
        """Let an earlier pipeline lag behind: it has passed every revision but the source's newest."""
        if self.obstacle is not HoldKind.ENVIRONMENT:
            return inputs
        newest = inputs.desired.spec

        def find_clearance(_state: State, history: History, revision: Revision) -> Clearance:
            recorded = history.find_equal(inputs.kind, newest.text, [revision.id]) if newest else revision
            is_held = history.get(revision.id) in (None, recorded)
            return Clearance(Hold(HoldKind.ENVIRONMENT, "staging"), ("staging",)) if is_held else Clearance()

        order = PipelineOrder(find_clearance, has_predecessors=True)
        return replace(inputs, desired=replace(inputs.desired, order=order))

    @property
    def judge_step(self) -> JudgeStep | None:
        if self.obstacle is HoldKind.DRY_RUN_REFUSED:
            return lambda _step, now: DryRunVerdict(now + _VERDICT_LIFETIME, "it, by an admission policy")
        return self.admission.judge if self.admission is not None else None


NO_OUTSIDE_SYSTEMS = OutsideSystems()

"""One process of the gitops-rollout service, running the production `decide` and publisher.

A pass (one poll-and-reconcile run) reads and plans in one simulation step, but its pushes are queued and
happen one per step. The process can therefore crash between any two pushes, and a second process can get in
between. If a push to the output branch loses that race, the rest of the pass is dropped.
"""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import partial

from gitops_rollout.api.errors import PushRejected, Refused
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, SourceSettings
from gitops_rollout.output.commit_message import CommitOrigin
from gitops_rollout.output.listing import Output
from gitops_rollout.output.published_state import Unpublished, catch_up_with_cluster
from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, FactType, Observation
from gitops_rollout.planner.state.inputs import Command, Desired, PlanInput, Presence, PublishedState
from gitops_rollout.preview.simulate.actors.surroundings import (
    NO_OUTSIDE_SYSTEMS,
    OutsideSystems,
    SimulatedGit,
)
from gitops_rollout.preview.simulate.output_reader import CachedLocation
from gitops_rollout.preview.simulate.repository import (
    MAIN,
    SERVICE_COMMITTER,
    DeferredPushRepository,
    MemoryRepository,
)
from gitops_rollout.preview.simulate.source import SIMULATED_KINDS, SourceState
from gitops_rollout.reconcile.guards.decide import decide
from gitops_rollout.reconcile.guards.dry_run import DRY_RUN_REFUSED
from gitops_rollout.reconcile.guards.outage import Outage, Watch, watch
from gitops_rollout.reconcile.guards.surroundings import Surroundings
from gitops_rollout.reconcile.planning import plan_new_workload
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN, Publisher, gate_refs_by_workload
from gitops_rollout.reconcile.rendered_plan import RenderedPlan, render_plan
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.source.parsed_source import unreachable_source

ROOT = "rollouts"
POLL_INTERVAL = timedelta(minutes=2)
"""The interval at which the service polls the cluster."""
PIPELINE = Pipeline(
    name="simulated", source=SourceSettings(url="source"), output=OutputSettings(url="output", root=ROOT)
)
_UNREADABLE_SOURCE = SourceState(
    "unreadable",
    "",
    Desired(Presence.UNSEEN),
    parsed=unreachable_source("the source does not answer", SIMULATED_KINDS),
)


@dataclass(frozen=True, slots=True)
class IdlePass:
    """The inputs of a pass that wrote nothing. No pass is needed until they change, or until `wake_at`."""

    refs: tuple[tuple[str, str], ...]
    source_state: SourceState
    observation: Observation
    ran_at: datetime
    wake_at: datetime | None
    obstacle: HoldKind | None = None

    @property
    def polls(self) -> bool:
        """Return whether the service observes the cluster, and therefore polls it."""
        return self.observation != EMPTY_OBSERVATION

    def allows_skipping(self, other: IdlePass) -> bool:
        """Return whether a pass with the inputs `other` can be skipped. It cannot if the clock went back."""
        same_inputs = (other.refs, other.source_state.commit, other.observation, other.obstacle) == (
            self.refs,
            self.source_state.commit,
            self.observation,
            self.obstacle,
        )
        expiry_times = [self.wake_at, self.ran_at + POLL_INTERVAL if self.polls else None]
        return (
            same_inputs
            and self.ran_at <= other.ran_at
            and all(expiry is None or other.ran_at < expiry for expiry in expiry_times)
        )


@dataclass
class SimulatedService:
    """A service process and the state that it keeps between passes."""

    branch: MemoryRepository
    location: CachedLocation
    push_queue: DeferredPushRepository = field(init=False)
    """The view of the repository in which the pushes of the current pass are queued."""
    idle_pass: IdlePass | None = None
    last_rendered: RenderedPlan | None = None
    """The rendered plan of the last pass."""
    report: WorkloadReport | None = None
    """The report of the last pass."""
    read_problem: str = ""
    """Why the last pass could not read the output branch; empty if it could."""
    last_pass_at: datetime = datetime.min
    """The time of the last pass."""
    observation: Observation = EMPTY_OBSERVATION
    """The cluster observation of the last pass."""
    _last_known_head: str | None = None
    """The last head that this process saw or pushed, used to detect a rewind."""
    has_cache: bool = False
    """Whether a pass has finished since the process started."""
    outage: Outage | None = None
    """The verdicts and soak times from an outage of Git, kept until a pass has recorded them."""

    def __post_init__(self) -> None:
        self.push_queue = DeferredPushRepository.view_of(self.branch)

    @property
    def has_pushes(self) -> bool:
        """Return whether the current pass has pushes left."""
        return bool(self.push_queue.waiting)

    @property
    def wake_at(self) -> datetime | None:
        """Return the next deadline that the last idle pass computed."""
        return self.idle_pass.wake_at if self.idle_pass is not None else None

    @property
    def polls(self) -> bool:
        """Return whether the service is idle and polls the cluster regardless of deadlines."""
        return self.idle_pass is not None and self.idle_pass.polls

    @property
    def is_blocked(self) -> bool:
        """Return whether the last pass was blocked by a reported problem that users have to fix."""
        return bool(self.read_problem or (self.last_rendered is not None and self.last_rendered.plan.blocked))

    @property
    def notes(self) -> tuple[Problem, ...]:
        """Return the notes of the last plan."""
        return self.last_rendered.plan.notes if self.last_rendered is not None else ()

    @property
    def gate_name(self) -> str:
        """Return the step name of the gate that the last pass opens."""
        gate = self.last_rendered.plan.gate_to_open if self.last_rendered is not None else None
        return gate.step if gate is not None else "nothing"

    def begin_pass(
        self,
        source_state: SourceState,
        now: datetime,
        command: Command | None = None,
        observation: Observation = EMPTY_OBSERVATION,
        outside: OutsideSystems = NO_OUTSIDE_SYSTEMS,
    ) -> bool:
        """Read the branch, plan a pass and queue its pushes; return whether there are any.

        Raises Refused if the command cannot be carried out.
        """
        refs = self.branch.refs(MAIN, GATE_REF_PATTERN)
        obstacle = outside.obstacle or (outside.turn.kind if outside.turn else None)
        this_pass = IdlePass(tuple(sorted(refs.items())), source_state, observation, now, None, obstacle)
        if command is None and self.idle_pass is not None and self.idle_pass.allows_skipping(this_pass):
            return False
        if outside.obstacle is HoldKind.SOURCE_UNREADABLE:
            source_state = _UNREADABLE_SOURCE
        plan_input = self._plan_input(source_state, now, command, observation)
        commit = refs.get(MAIN)
        old_head = self._head_before_rewind(commit)
        head = self.location.published_state(commit, old_head)
        if isinstance(head, PublishedState) and outside.observer and (old_head or not self.has_cache):
            head = catch_up_with_cluster(head, outside.observer.highest_change_number(head))
        self._last_known_head, self.last_pass_at, self.observation = commit, now, observation
        self.read_problem = str(head) if isinstance(head, Problem) else ""
        self.idle_pass = None
        if isinstance(head, PublishedState):
            if self.outage is not None:
                plan_input, head = self.outage.resume(plan_input, head)
            self.last_rendered = self._decide(head, plan_input, source_state, outside)
        elif isinstance(head, Unpublished):
            self.last_rendered = self._plan_first_commit(
                head, replace(plan_input, desired=source_state.desired_for(None)), outside
            )
        if not self.read_problem and self.last_rendered is not None:
            self._publish(self.last_rendered, plan_input)
        if not self.has_pushes:
            self.has_cache, self.outage = True, None
            self.idle_pass = replace(this_pass, wake_at=self._next_deadline())
        return self.has_pushes

    def push(self) -> bool:
        """Perform the next queued push; return whether it was accepted."""
        update = self.push_queue.waiting.pop(0)
        try:
            self.branch.push([update])
        except PushRejected:
            if update.ref == MAIN:
                self.push_queue.waiting.clear()
            return False
        if update.ref == MAIN:
            self._last_known_head = update.new
            self.has_cache, self.outage = True, None
        return True

    def watch(
        self,
        now: datetime,
        command: Command | None,
        observe: Callable[[PublishedState], Observation],
        outside: OutsideSystems,
    ) -> Watch | None:
        """Judge the rollout while Git is down. Raises Refused if the command cannot be carried out."""
        known = self.location.published_state(self.branch.head)
        if self.outage is None or not isinstance(known, PublishedState):
            return None

        def surround(published: PublishedState) -> Surroundings:
            return replace(
                self._surroundings(_UNREADABLE_SOURCE, outside),
                observe=lambda inputs: (replace(inputs, observation=observe(published)), None),
            )

        result = watch(self._plan_input(_UNREADABLE_SOURCE, now, command), known, surround, self.outage)
        if command is None:
            self.outage = self.outage.with_findings({str(self.location.key): result.watched})
        return result

    def drop_pushes(self) -> None:
        """Discard the remaining pushes of the current pass."""
        self.push_queue.waiting.clear()
        self.idle_pass = None

    def crash(self) -> None:
        """Simulate a crash: lose the queued pushes and the last known head."""
        self.drop_pushes()
        self._last_known_head = None
        self.has_cache = False

    def why_refused(
        self,
        source_state: SourceState,
        now: datetime,
        command: Command,
        observation: Observation = EMPTY_OBSERVATION,
    ) -> str:
        """Return why a user's command is refused, or an empty string if it is accepted."""
        head = self.location.published_state(self.branch.head)
        if not isinstance(head, PublishedState):
            return "nothing is published"
        inputs = self._plan_input(source_state, now, command, observation)
        try:
            self._decide(head, inputs, source_state, NO_OUTSIDE_SYSTEMS)
        except Refused as refusal:
            return str(refusal)
        return ""

    def _plan_first_commit(
        self, head: Unpublished, inputs: PlanInput, outside: OutsideSystems
    ) -> RenderedPlan | None:
        if inputs.desired.spec is None:
            return None
        location = self.location
        plan = plan_new_workload(inputs, inputs.desired.spec, head.last_seq, location, outside.observer)
        if isinstance(plan, Problem | Hold):
            self.read_problem = str(plan)
            return None
        return render_plan(location.kind, location.key, plan, None, (inputs.source_commit, inputs.now))

    def _decide(
        self, published: PublishedState, inputs: PlanInput, source_state: SourceState, outside: OutsideSystems
    ) -> RenderedPlan:
        surroundings = self._surroundings(source_state, outside)
        state = published.file.state
        if source_state.desired.derivation is not None:
            surroundings = replace(surroundings, derive=partial(source_state.derive, state))
            inputs = replace(inputs, desired=source_state.desired_for(state))
        inputs = outside.add_order(inputs)
        return decide(inputs.with_holds(*outside.holds) if outside.holds else inputs, published, surroundings)

    def _surroundings(self, source_state: SourceState, outside: OutsideSystems) -> Surroundings:
        output = Output(self.branch, self.branch.head, ROOT)
        return Surroundings(
            pipeline=PIPELINE,
            git=SimulatedGit(source_state.parsed, output, self.branch.refs(GATE_REF_PATTERN)),
            observe=lambda observed: (observed, None),  # the inputs have the observation already
            cluster=outside.cluster,
            judge_step=outside.judge_step,
            earlier_environments=outside.earlier_environments,
        )

    def _publish(self, rendered: RenderedPlan, plan_input: PlanInput) -> None:
        """Run the production publisher. Its pushes end up in `push_queue`."""
        refs = self.branch.refs(MAIN, GATE_REF_PATTERN)
        publisher = Publisher(self.push_queue, self.push_queue, PIPELINE, SERVICE_COMMITTER, refs.get(MAIN))
        gates = gate_refs_by_workload(refs)
        staged = [publisher.stage(self.location, rendered, gates)]
        published = publisher.publish(staged, {}, CommitOrigin(plan_input.source_commit, ""), plan_input.now)
        (self.report,), _ = publisher.sync_gate_branches(published, staged, gates)

    def _plan_input(
        self,
        source_state: SourceState,
        now: datetime,
        command: Command | None,
        observation: Observation = EMPTY_OBSERVATION,
    ) -> PlanInput:
        location, name = self.location, PIPELINE.name
        return PlanInput(
            location.key,
            location.kind,
            source_state.desired,
            now,
            source_state.commit,
            name,
            command,
            observation,
            probe_results={
                fact.subject: finding
                for fact, finding in observation.findings.items()
                if fact.type is FactType.VERDICT
            },
        )

    def _next_deadline(self) -> datetime | None:
        if self.last_rendered is None:
            return None
        plan = self.last_rendered.plan
        # A refused dry run is repeated without end, so that counts as polling.
        repeats = any(problem.code == DRY_RUN_REFUSED for problem in plan.problems)
        due = (plan.gate_from, None if repeats else plan.look_again)
        return min((time for time in due if time is not None), default=None)

    def _head_before_rewind(self, commit: str | None) -> str | None:
        """Return the last known head if `commit` does not descend from it, as after a force push."""
        last_known = self._last_known_head
        if last_known is None or (commit is not None and self.branch.is_ancestor(last_known, commit)):
            return None
        return last_known

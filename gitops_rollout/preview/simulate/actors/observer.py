"""Cluster observations for the simulated service and reviewers, with faults injected.

An observation answers facts, which are questions about the cluster such as "is this revision drained?", with
yes, no or unknown. The service observes only under `proof: Cluster`. Otherwise the reviewer who merges a gate
(the pull request of a rollout step) vouches for the facts.

`observe_world` runs the production observer against the simulated API and adds the routers' acknowledgements.
`SimulatedObserver` then adds the results of metric checks and degrades the observation: it hides types of
facts, repeats a stale observation, or makes single facts flap.

A fault never turns a fact into a yes. A stale observation is always a complete earlier one of the same
commit, because facts about one commit say nothing about another.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from datetime import timedelta
from random import Random

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.phases.due_gate import next_gate_due
from gitops_rollout.planner.routers import delivery
from gitops_rollout.planner.state.external_checks import due_probes
from gitops_rollout.planner.state.facts import (
    EMPTY_OBSERVATION,
    LIVE,
    Answer,
    Fact,
    FactType,
    Finding,
    Observation,
)
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.metric_window import (
    Soak,
    current_soak,
    query_window_seconds,
)
from gitops_rollout.planner.traffic import routing
from gitops_rollout.preview.simulate.actors.surroundings import OBSTACLES, OutsideSystems, SimulatedAdmission
from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.observation.owner_label import OWNER_LABEL

_REUSE_PERIOD = timedelta(minutes=1)
"""How long an observation of unchanged objects is reused. Some facts depend on the time alone."""


def observe_world(world: World, against: PublishedState | None = None) -> Observation:
    """Return the true facts about a state, by default the head's; none if that is unreadable."""
    published = against or world.location.published_state(world.branch.head)
    if not isinstance(published, PublishedState):
        return EMPTY_OBSERVATION
    observation, router_policy = _observe_cluster(world, published), published.file.state.routerPolicy
    if router_policy is None:
        return observation
    answers = world.routers.answers.values()
    acknowledgements = Observation(
        {
            Fact(FactType.ACKNOWLEDGED, str(router_policy.version)): delivery.check_acknowledged(
                answers, world.selected_routers(), router_policy
            )
        },
        policy_version=delivery.highest_reported_version(answers),
        policy_refused=delivery.is_policy_refused(answers, router_policy),
    )
    return acknowledgements.merged_with(observation)


def _observe_cluster(world: World, published: PublishedState) -> Observation:
    """Run the production observer, or reuse a recent result if its inputs are unchanged."""
    snapshot, controller = world.snapshot, world.controller
    workloads = [controller.live_object(live) for live in world.cluster.list_stored(controller.kind)]
    objects = (
        snapshot.live,
        snapshot.programmed_route,
        snapshot.pods,
        world.pod_statuses,
        world.scheduler.terminating | world.scheduler.partly_placed,
        world.scheduler.pool and world.scheduler.pool.node_due,
        workloads,
        world.cluster.scaled,
        controller.prunes,
    )
    inputs = (world.branch.head, published.file.state.seq, objects)
    if world.last_observation is not None:
        cached_inputs, observed_at, observation = world.last_observation
        if observed_at <= world.now < observed_at + _REUSE_PERIOD and cached_inputs == inputs:
            return observation
    observation = ClusterObserver(lambda: ApiView(world)).observation(world.location, published, world.now)
    world.last_observation = inputs, world.now, observation
    return observation


_FLAPPING_ANSWERS = (Answer.NO, Answer.UNKNOWN)
_REFUSED_PROBE = Finding(Answer.UNKNOWN, "each pod answers with status 401")
_MISSING_METRICS = (
    Finding(Answer.UNKNOWN, "Prometheus does not answer", is_outage=True),
    Finding(Answer.UNKNOWN, "there is no data", missing_metric="requests"),
    Finding(Answer.UNKNOWN, "neither revision is scraped", inconclusive=Inconclusive.NO_VERDICT),
)


@dataclass
class SimulatedObserver:
    """Observes the world for all actors.

    It has its own random generator, so that observing does not change which actor is picked next.
    """

    world: World
    always_hidden: frozenset[FactType] = frozenset()
    """The kinds of facts that are always unknown, with or without faults."""
    has_cluster: bool = False
    """Whether the service and commands can read the cluster under Manual proof, too."""
    rng: Random = field(init=False)
    _hide_draws: dict[FactType, float] = field(init=False)
    """One random number per fact type.

    The `unknown-facts` fault hides a type whose number is below its rate.
    """
    _previous: tuple[str | None, Observation] | None = None
    """The commit of the last fresh observation, and that observation."""
    _obstacle: HoldKind | None = None
    _admission: SimulatedAdmission = field(init=False)
    turn: Hold | None = None
    """Set while the rollout must leave the GPUs to another workload of its pool."""
    observed: WorldSnapshot = field(init=False)
    """The world as it was at the last fresh observation."""

    def __post_init__(self) -> None:
        self.rng = Random(f"facts {self.world.seed}")  # noqa: S311  # runs are reproducible
        self._hide_draws = {fact_type: self.rng.random() for fact_type in FactType}
        self.observed = self.world.snapshot
        self._admission = SimulatedAdmission(self._find_refusal)

    def outside_systems(self) -> OutsideSystems:
        """Return the systems that a pass consults. The service has a cluster only if it needs one."""
        obstacle = self._obstacle if self.world.faults.obstacles else None
        cluster = ClusterObserver(lambda: ApiView(self.world))
        if not self._uses_cluster_proof():
            has_cluster = self.has_cluster or self._must_read_adopted_pods()
            return OutsideSystems(cluster if has_cluster else None, obstacle=obstacle)
        # The first publication stands for a workload that ran before the service did.
        has_run = bool(self.world.cluster.live)
        return OutsideSystems(cluster, self._admission, obstacle, cluster if has_run else None, self.turn)

    def _must_read_adopted_pods(self) -> bool:
        """Return whether only a cluster can tell the adopted pods from their successors."""
        source, state = self.world.source, self.world.snapshot.state
        if OWNER_LABEL in source.kind.observed.pods(""):
            return True
        if state is None or source.lacks_cluster or source.kind.kind != MODEL_SERVING.kind:
            return False
        return routing.may_need_adopted_label(source.kind.under(state.strategy), state)

    def toggle_obstacle(self) -> str:
        """End the current obstacle, or else start a random one."""
        ended = self._obstacle
        self._obstacle = None if ended else self.rng.choice(OBSTACLES)
        return f"the hold {ended} ends" if ended else f"the hold {self._obstacle} begins"

    def _find_refusal(self, value: Object) -> str:
        manifest, cluster = Manifest(b"", value), self.world.cluster
        return cluster.admission_check(cluster.live.get(manifest.key), manifest)

    def observe(self, against: PublishedState | None = None) -> Observation:
        """Return the observation for a pass. It is empty under Manual proof without a cluster."""
        if not (self.has_cluster or self._uses_cluster_proof()):
            return EMPTY_OBSERVATION
        observation = self._with_check_results(observe_world(self.world, against), against)
        if against is None:
            observation = self._maybe_stale(observation)
        else:
            self._previous = None
        hidden = self.always_hidden | {
            fact_type
            for fact_type, draw in self._hide_draws.items()
            if draw < self.world.faults.unknown_facts
        }
        answers = dict(self._visible_facts(observation, hidden))
        # Details (replica counts, policy version, findings) are kept only for facts that no fault altered.
        counts = {}
        for revision, serving in sorted(observation.serving_replicas.items()):
            routable = Fact(FactType.ROUTABLE, revision)
            if answers.get(routable) is observation.answer_to(routable):
                counts[revision] = serving
        acks_hidden = FactType.ACKNOWLEDGED in hidden
        version = None if acks_hidden else observation.policy_version
        findings = {
            fact: finding
            for fact, finding in observation.findings.items()
            if answers.get(fact) is finding.answer
        }
        return replace(
            observation,
            answers=answers,
            serving_replicas=counts,
            policy_version=version,
            policy_refused=observation.policy_refused and not acks_hidden,
            findings=findings,
            live_traffic=observation.live_traffic if answers.get(LIVE) in (Answer.YES, Answer.NO) else None,
        )

    def observe_as_reviewer(self) -> Observation:
        """Return the facts as a reviewer sees them: a drain is judged by requests, not by a timer."""
        observation = observe_world(self.world)
        answers = {
            fact: answer
            for fact, answer in observation.answers.items()
            if fact.type not in self.always_hidden
        }
        busy = self.world.snapshot.traffic_split.revisions | self.world.snapshot.draining
        for fact, answer in answers.items():
            if fact.type is FactType.DRAINED and answer is not Answer.UNKNOWN:
                answers[fact] = Answer.NO if fact.subject in busy else Answer.YES
        return replace(observation, answers=answers)

    def passes_checks(self, revision: str | None) -> bool:
        """Return whether a revision passes its checks. A bad one stays bad while the fault is on."""
        draw = Random(f"answers {self.world.seed} {revision}").random()  # noqa: S311  # runs are reproducible
        return draw >= self.world.faults.bad_answers and not self._fails_most_requests(revision)

    def _fails_most_requests(self, revision: str | None) -> bool:
        draw = Random(f"requests {self.world.seed} {revision}").random()  # noqa: S311  # runs are reproducible
        return draw < self.world.faults.failing_requests

    def _has_low_traffic(self, revision: str | None) -> bool:
        draw = Random(f"traffic {self.world.seed} {revision}").random()  # noqa: S311  # runs are reproducible
        return draw < self.world.faults.low_traffic

    def lacks_verdicts(self, revision: str | None) -> bool:
        draw = Random(f"verdicts {self.world.seed} {revision}").random()  # noqa: S311  # runs are reproducible
        return draw < self.world.faults.no_verdicts

    def _uses_cluster_proof(self) -> bool:
        """Return whether the published policy or the one in the source uses Cluster proof."""
        head = self.world.snapshot.head
        source_policy = self.world.written_policy
        policies = (head.policy if head is not None else None, source_policy)
        return any(policy is not None and policy.proof is Proof.CLUSTER for policy in policies)

    def _with_check_results(
        self, observation: Observation, against: PublishedState | None = None
    ) -> Observation:
        """Add the results of the current step's metric checks."""
        location = self.world.location
        published = against or location.published_state(self.world.branch.head)
        if not isinstance(published, PublishedState):
            return observation
        state = published.file.state
        kind = location.kind.under(state.strategy)
        if self.lacks_verdicts(state.offered):
            due = due_probes(state, lambda: next_gate_due(kind, published.history, state))
            refused = {Fact(FactType.VERDICT, name): _REFUSED_PROBE for name in due}
            observation = replace(
                observation,
                answers={**observation.answers, **dict.fromkeys(refused, Answer.UNKNOWN)},
                findings={**observation.findings, **refused},
            )
        soak = current_soak(kind, location.key, published.history, state, self.world.now)
        if soak is None:
            return observation
        finding = self._judge(state.candidate, soak)
        facts = [Fact(FactType.PASSED, check.name) for check in soak.checks]
        return replace(
            observation,
            answers={**observation.answers, **dict.fromkeys(facts, finding.answer)},
            findings={**observation.findings, **dict.fromkeys(facts, finding)},
        )

    def _judge(self, candidate: str | None, soak: Soak) -> Finding:
        """A good candidate is clear as early as its policy allows. Other results take a query's window."""
        if self.lacks_verdicts(candidate):
            return Random(f"metrics {self.world.seed}").choice(_MISSING_METRICS)  # noqa: S311  # runs are reproducible
        passes = self.passes_checks(candidate)
        is_quiet = self._has_low_traffic(candidate)
        if passes and not is_quiet and all(map(soak.may_be_clear, soak.checks)):
            return Finding(Answer.YES, "within its limit", is_clear=True)
        # While a later round loads, the earlier replicas can already fail.
        start = soak.ready or (soak.step_started if soak.began and soak.first_soak and not passes else None)
        if (
            start is None
            or not soak.query_schedule(start, query_window_seconds(soak.length)).evaluation_times
        ):
            return Finding(Answer.UNKNOWN, "still measuring", is_measuring=True)
        answer = Answer.YES if passes else Answer.NO
        if self._fails_most_requests(candidate):
            return Finding(answer, "most requests fail", fails_most_requests=True)
        if passes and is_quiet:
            return Finding(answer, "low traffic", lacks_requests=True)
        return Finding(answer, "within its limit" if passes else "beyond its limit")

    def _maybe_stale(self, observation: Observation) -> Observation:
        """Return the observation, or with the `stale-facts` fault sometimes the previous one."""
        commit = self.world.branch.head
        stale = self.rng.random() < self.world.faults.stale_facts
        if stale and self._previous is not None:
            previous_commit, previous_observation = self._previous
            if previous_commit == commit:
                return previous_observation
        self._previous = commit, observation
        self.observed = self.world.snapshot
        return observation

    def _visible_facts(
        self, observation: Observation, hidden: frozenset[FactType]
    ) -> Iterator[tuple[Fact, Answer]]:
        """Yield the facts that are not hidden. The `flapping` fault turns some into no or unknown."""
        for fact, answer in sorted(observation.answers.items()):
            flaps = self.rng.random() < self.world.faults.flapping
            if fact.type not in hidden:
                yield fact, self.rng.choice(_FLAPPING_ANSWERS) if flaps else answer

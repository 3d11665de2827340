"""Add the results of metric queries to a workload's observation, before the planner runs.

There are two uses: the checks of a step that is soaking (being observed before the next gate opens), and the
in-flight requests of a revision that is draining. Each result answers a `Fact`, a yes-or-no question that the
planner asks, such as "has this check passed?". A query that fails leaves its fact unknown.

The policy's `proof` says who verifies a step: the service, by reading the cluster (`Cluster`), or the user
who merges the gate (`Manual`).
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, as_completed
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.errors import MetricsUnavailable, NoAnswer
from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.metrics.scoping import MatchLabels
from gitops_rollout.api.policy.checks import Check, OnFailure, why_unmeasurable
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.checks.metrics.arrivals import (
    as_request_counters,
    check_arrivals_stopped,
    count_gauge_rises,
    engine_counter_selectors,
    without_rises,
)
from gitops_rollout.checks.metrics.deleted_pods import DeletedPods
from gitops_rollout.checks.metrics.evaluate import evaluate_check, remember_results
from gitops_rollout.checks.metrics.in_flight_query import (
    are_frontends_unused,
    check_requests_finished,
    count_finished,
    count_in_flight,
    count_pods,
    in_flight_selectors,
)
from gitops_rollout.checks.metrics.preset_check import SHORT_WINDOW
from gitops_rollout.checks.metrics.series_origin import Doubt, OwnPods, find_doubt, keep_proven, read_targets
from gitops_rollout.checks.metrics.starvation import has_timed_out
from gitops_rollout.checks.metrics.stored_labels import prefer_labels
from gitops_rollout.checks.metrics.unscraped import UNSCRAPED, is_unscraped
from gitops_rollout.infra.ports import Metrics, Series
from gitops_rollout.planner.phases.due_gate import awaited_drain
from gitops_rollout.planner.state.clocks import traffic_changed
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding, ObservedPod, PodState
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.metric_subjects import subject_of, why_unusable
from gitops_rollout.planner.state.metric_window import Soak, current_soak, probe_spans, rollout_metric_checks
from gitops_rollout.planner.state.model import Health, State
from gitops_rollout.planner.state.ready_replicas import ready_instances
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.planner.transitions import soak_facts
from gitops_rollout.workloads.registry import list_exporters

_MIN_LOOKBACK = 600
"""The seconds of samples that a drain is judged by, unless `timeouts.drain` is longer."""
_ENDED_AFTER = 60
"""The seconds without a sample after which the series of a deleted pod counts as ended."""
_CONCURRENT_STEPS = 4
"""The workloads whose checks run at the same time, so that one slow query delays no other verdict."""
_DEFERRED_DRAIN = Finding(Answer.NO, "its requests have not been counted yet", is_deferred=True)
_NO_PROMETHEUS_MESSAGE = "checks cannot run: name a Prometheus under `metrics` in the settings"
_GAUGE = "kthena_router_active_upstream_requests"


@dataclass(frozen=True, slots=True)
class StepChecks:
    """Everything that the results of a step's checks depend on, apart from the metrics."""

    soak: Soak
    deadline: int | None
    """The seconds after which an undecided check times out; None if it never does."""
    pods: OwnPods = field(default_factory=dict)

    def at(self, now: datetime) -> StepChecks:
        return replace(self, soak=replace(self.soak, now=int(now.timestamp())))

    def may_reject(self, results: Mapping[Fact, Finding]) -> bool:
        """Return whether a check with `onFailure: Rollback` has failed or timed out."""
        fatal = (check for check in self.soak.checks if check.on_failure is OnFailure.ROLLBACK)
        findings = (results[Fact(FactType.PASSED, check.name)] for check in fatal)
        return any(finding.answer is Answer.NO or finding.has_timed_out for finding in findings)


@dataclass(slots=True)
class DeferredQueries:
    """The queries that some plans would have sent."""

    checks: dict[WorkloadKey, StepChecks] = field(default_factory=dict)
    drains: set[WorkloadKey] = field(default_factory=set)


@dataclass
class MetricsObserver:
    """Runs the metric queries of one pass.

    Once a check finds the server unavailable, no more queries are sent. A refused query affects only
    its own check or drain, and a failed drain query is only recorded.
    """

    metrics: Metrics | None = None
    _outage: str = ""
    """The error that made the server count as unavailable; empty until then."""
    failures: set[Failure] = field(default_factory=set)
    """The reasons why queries of this pass returned no usable result."""
    repeatable: dict[WorkloadKey, StepChecks] = field(default_factory=dict)
    """The checks of this pass that a later one can run again, while Git and the cluster stay the same."""
    _results: dict[WorkloadKey, tuple[StepChecks, dict[Fact, Finding]]] = field(default_factory=dict)
    """The checks that have run in this pass. Planning a rollout for a new answer does not repeat them."""
    match_labels: MatchLabels = ()
    """The labels that `metrics` adds to every query."""
    find_rival: Callable[[WorkloadKey], str] | None = None
    """Set if other clusters' pipelines use this Prometheus. Names one that has a workload, or returns ""."""
    deleted_pods: DeletedPods = field(default_factory=DeletedPods)
    _deferred: DeferredQueries | None = None

    @contextmanager
    def deferring(self) -> Iterator[DeferredQueries]:
        """Collect the queries of this block instead of sending them. No check passes, and no drain ends."""
        self._deferred = DeferredQueries()
        try:
            yield self._deferred
        finally:
            self._deferred = None

    def add_check_results(self, inputs: PlanInput, published: PublishedState) -> PlanInput:
        """Add the results of the current step's checks to the plan input.

        Before the candidate starts, look up whether its checks can get any data.
        """
        state = published.file.state
        kind, policy = inputs.kind.under(state.strategy), state.accepted.parsed_policy
        self.repeatable.pop(inputs.key, None)
        if state.candidate is None:
            self.deleted_pods.forget(inputs.key)
        else:
            self.deleted_pods.record(inputs.key, inputs.observation.pod_identifiers, inputs.now)
        soak = current_soak(kind, inputs.key, published.history, state, inputs.now)
        cluster_proof = policy.proof is Proof.CLUSTER
        if cluster_proof and state.offered is not None and state.candidate is None:
            return replace(inputs, missing_metrics=self._find_missing_metrics(inputs, published))
        if soak is None and state.abort.has_traffic_to_move:
            # The abort may have begun in this pass, before the checks of its last step had answered.
            _, results = self._results.get(inputs.key, (None, {}))
            failing = {fact: finding for fact, finding in results.items() if finding.fails_most_requests}
            return _with_findings(inputs, failing) if failing else inputs
        if soak is None or (self.metrics is None and not cluster_proof):
            return inputs
        soak = _add_weight(_add_health(soak, inputs, state), inputs, state)
        pods = inputs.observation.pod_identifiers
        checks = StepChecks(soak, policy.timeouts.progress if cluster_proof else None, pods)
        if not soak.interrupted:  # time alone ends an interruption
            self.repeatable[inputs.key] = checks
        if self._deferred is not None and self.metrics is not None:
            self._deferred.checks[inputs.key] = checks
            return inputs
        return _with_findings(inputs, self.run_checks({inputs.key: checks})[inputs.key])

    def _find_missing_metrics(self, inputs: PlanInput, published: PublishedState) -> dict[str, str] | None:
        """Return why the offered revision's checks will have no data, by name; None if that is unknown."""
        state, history = published.file.state, published.history
        kind = inputs.kind.under(state.strategy)
        checks, offered = rollout_metric_checks(kind, state), history.get(state.offered)
        if self.metrics is None or self._outage or self._deferred or not checks or offered is None:
            return None
        missing = {check.name: why for check in checks if (why := why_unusable(check, kind, offered.text))}
        if history.get(state.stable) is None or not inputs.observation.has_ready_replica(state.stable):
            return missing or None
        now = int(inputs.now.timestamp())
        query = remember_results(self.metrics.at)
        try:
            stable = subject_of(inputs.key, history, state, state.stable, kind)
            stable = prefer_labels(stable, query, inputs.now)
            unscraped = [check.name for check in checks if is_unscraped(check, stable, now, now, query)]
        except NoAnswer:
            return None  # the check itself will report it
        except MetricsUnavailable as error:
            self._outage = f"Prometheus: {error}"
            self._record_failure(self._outage)
            return None
        return dict.fromkeys(unscraped, UNSCRAPED) | missing

    def run_checks(self, steps: Mapping[WorkloadKey, StepChecks]) -> dict[WorkloadKey, dict[Fact, Finding]]:
        """Return the results of each workload's checks."""
        return dict(self.stream_results(steps))

    def stream_results(
        self, steps: Mapping[WorkloadKey, StepChecks]
    ) -> Iterator[tuple[WorkloadKey, dict[Fact, Finding]]]:
        """Yield the results of each workload's checks, as soon as it has them all."""
        unmeasured = {}
        for key, step in steps.items():
            measured, results = self._results.get(key, (None, {}))
            if measured == step:
                yield key, results
            else:
                unmeasured[key] = step
        with ThreadPoolExecutor(_CONCURRENT_STEPS) as pool:
            jobs = {pool.submit(self._run_step, key, step): key for key, step in unmeasured.items()}
            for job in as_completed(jobs):
                key = jobs[job]
                self._results[key] = steps[key], job.result()
                yield key, job.result()

    def _run_step(self, key: WorkloadKey, step: StepChecks) -> dict[Fact, Finding]:
        checks = step.soak.checks
        # A step's checks run in parallel, so that together they take at most one deadline.
        with ThreadPoolExecutor(max(len(checks), 1)) as pool:
            doubt = pool.submit(self._find_step_doubt, key, step)
            findings = pool.map(lambda check: self._check_result(key, check, step, doubt), checks)
            return {
                Fact(FactType.PASSED, check.name): replace(finding, match_labels=self.match_labels)
                for check, finding in zip(checks, findings, strict=True)
            }

    def add_drain_status(self, inputs: PlanInput, published: PublishedState) -> PlanInput:
        """Add to the plan input whether the requests to a draining revision have stopped and finished.

        Only samples from after the revision stopped receiving traffic count. Under Cluster proof that time
        comes from the live route. Under Manual proof it is the time of our commit, and the count is shown to
        the approver.
        """
        state = published.file.state
        observation = inputs.observation
        kind = inputs.kind.under(published.file.state.strategy)
        fact = awaited_drain(kind, published.history, state) if self.metrics is not None else None
        if fact is None or published.history.get(fact.subject) is None:
            return inputs
        policy = state.accepted.parsed_policy
        cluster_proof = policy.proof is Proof.CLUSTER
        default_since = "" if cluster_proof else state.since.changed
        by_cluster = observation.findings.get(fact)
        since = by_cluster.since if by_cluster else default_since
        if by_cluster and not since and by_cluster.answer is not Answer.UNKNOWN:
            return inputs  # it goes by the pods that send work, whose series end with them
        if self._deferred is not None:
            self._deferred.drains.add(inputs.key)
            return _with_findings(inputs, {fact: _DEFERRED_DRAIN})
        # Gateways need `timeouts.settle` to apply the change, and may send new requests until then.
        settled = parse_timestamp(since or traffic_changed(state)) + timedelta(seconds=policy.timeouts.settle)
        subject = subject_of(inputs.key, published.history, state, fact.subject, kind)
        # Under Manual proof the number of pods is unknown, so one is enough.
        replicas = _pods_that_must_report(inputs, published, subject) if cluster_proof else 1
        try:
            finding, count = self._measure_drain(inputs, published, subject, replicas, settled)
        except MetricsUnavailable as error:  # the other queries alone could look idle
            self._record_failure(f"Prometheus: {error}", inputs.key if isinstance(error, NoAnswer) else None)
            finding = Finding(Answer.UNKNOWN, "its requests cannot be counted")
            count = None
        is_stable = fact.subject == state.stable
        keeps_traffic = state.published.traffic_percent < 100 if is_stable else state.published.has_traffic
        if finding.has_arrivals and keeps_traffic:
            return inputs  # it is meant to get them: only some replicas are leaving
        # Before the route is in effect, and after the drain time, only arrivals change the cluster's finding.
        may_extend = finding.has_arrivals and not route_of(state).keeps_connections
        by_time = inputs
        if by_cluster and since and count is not None:
            ends = format_timestamp(parse_timestamp(since) + timedelta(seconds=policy.timeouts.drain))
            wait = (
                "the drain time has passed"
                if by_cluster.answer is Answer.YES
                else f"the drain lasts until {ends}"
            )
            by_time = _with_findings(
                inputs, {fact: replace(by_cluster, description=f"{finding.description}; {wait}")}
            )
        if not may_extend and (not since or observation.answer_to(fact) is Answer.YES):
            return by_time
        inputs = by_time
        if count is not None:
            inputs = replace(inputs, observation=replace(observation, in_flight={fact.subject: count}))
        if not count and since and inputs.now > settled and _runs_no_server(inputs, published, subject):
            finding = Finding(Answer.YES, "none of its pods runs a server", since)
        # Without evidence, keep the cluster's finding, which goes by the drain timeout.
        return (
            inputs
            if finding.answer is Answer.UNKNOWN and cluster_proof
            else _with_findings(inputs, {fact: finding})
        )

    def _measure_drain(
        self,
        inputs: PlanInput,
        published: PublishedState,
        subject: QuerySubject,
        replicas: int,
        settled: datetime,
    ) -> tuple[Finding, float | None]:
        """Return whether a revision is drained, and its requests in flight. Raises MetricsUnavailable."""
        state = published.file.state
        now = inputs.now
        pods = inputs.observation.observed_pods
        drain = state.accepted.parsed_policy.timeouts.drain
        lookback = max(drain, _MIN_LOOKBACK)
        since = max(settled, now - timedelta(seconds=lookback))

        own_pods = inputs.observation.pod_identifiers
        doubt = None

        def read(*queries: str) -> list[Series]:
            if self.metrics is None or self._outage or now <= since:
                return []
            result = [series for query in queries if query for series in self.metrics.samples(query, now)]
            return keep_proven(result, own_pods) if doubt else result

        if self.metrics is not None and not self._outage and now > since:
            subject = prefer_labels(subject, self.metrics.at, now)
            doubt = self.find_doubt(inputs.key, subject, own_pods, since, now)
        engine_gauges = _without_ended_pods(read(*in_flight_selectors(subject, since, now)), pods, now)
        if doubt and not engine_gauges:
            if not doubt.may_pass:
                self._record_failure(f"its drain is not measured, because {doubt}", inputs.key)
            return Finding(Answer.UNKNOWN, str(doubt)), None
        router_gauges = read(
            _router_in_flight_selector(subject.namespace, state, subject.revision, since, now)
        )
        engines_idle = check_requests_finished(engine_gauges, replicas, since)
        # Busy engines count in any case, because they also see requests that bypass the route.
        uses_router = bool(router_gauges) and engines_idle.answer is not Answer.NO
        idle = _check_router_idle(router_gauges, since) if uses_router else engines_idle
        count = count_in_flight(router_gauges if uses_router else engine_gauges)

        window = f"[{2 * lookback}s]"
        selectors = engine_counter_selectors(subject, published.history[subject.revision].text)
        engine_counters = _without_ended_pods(read(*(selector + window for selector in selectors)), pods, now)
        engine_counters = as_request_counters(engine_counters)
        if spans := probe_spans(state):  # a repeated probe also calls a stable that has no traffic
            engine_counters = [without_rises(counter, spans) for counter in engine_counters]
        backend = subject.backend
        router_counters = read(f"{backend.name}{{{backend.matchers}}}{window}") if backend else []
        counters = [*engine_counters, *router_counters, *map(count_gauge_rises, router_gauges)]
        finished = max(count_finished(engine_gauges), count_finished(router_gauges))
        stopped = check_arrivals_stopped(counters, since, now, drain, finished)
        if stopped.has_arrivals:
            return stopped, count
        all_report = engines_idle.answer is Answer.YES
        if idle.answer is not Answer.YES or (all_report and are_frontends_unused(engine_gauges)):
            return idle, count
        # Some engines create a counter at their first request, so a pod that reports gauges may have none.
        needed = 1 if all_report else replicas
        if not count_pods(router_counters, since) and not 0 < needed <= count_pods(engine_counters, since):
            return Finding(
                Answer.UNKNOWN, f"{idle.description}, but no counter shows that none arrives"
            ), count
        return (idle if stopped.answer is Answer.YES else stopped), count

    def _find_step_doubt(self, key: WorkloadKey, step: StepChecks) -> Doubt | None:
        if self.metrics is None or self._outage:
            return None
        soak = step.soak
        began = datetime.fromtimestamp(soak.ready or soak.step_started, UTC)
        now = datetime.fromtimestamp(soak.now, UTC)
        subject = prefer_labels(soak.subject, self.metrics.at, now)
        return self.find_doubt(key, subject, step.pods, began, now)

    def find_doubt(
        self, key: WorkloadKey, subject: QuerySubject, pods: OwnPods, since: datetime, now: datetime
    ) -> Doubt | None:
        """Return why a revision's series may be another cluster's. Raises MetricsUnavailable."""
        pods = self.deleted_pods.add_to(key, pods, now)

        def judge(start: datetime) -> Doubt | None:
            targets = read_targets(subject, start, now, self.metrics.at) if self.metrics else ()
            return find_doubt(targets, pods, now, lambda: self.find_rival(key) if self.find_rival else "")

        doubt = judge(since)
        # The slices of a long span are long too, and would keep a deleted pod in view for many minutes.
        return judge(now) if doubt and doubt.may_pass else doubt

    def _check_result(
        self, key: WorkloadKey, check: Check, step: StepChecks, step_doubt: Future[Doubt | None]
    ) -> Finding:
        soak = step.soak
        if self._outage or self.metrics is None:
            if reason := why_unmeasurable(check, soak.subject) or self._outage:
                return Finding(Answer.UNKNOWN, reason, is_outage=reason == self._outage)
            self._record_failure(_NO_PROMETHEUS_MESSAGE)
            return Finding(Answer.UNKNOWN, _NO_PROMETHEUS_MESSAGE)
        try:
            doubt = None if why_unmeasurable(check, soak.subject) else step_doubt.result()
            if doubt and doubt.affects(check, soak.subject):
                if not doubt.may_pass:
                    self._record_failure(str(doubt), key)
                return Finding(Answer.UNKNOWN, str(doubt))
            return _measure_check(check, step, self.metrics)
        except NoAnswer as error:
            self._record_failure(f"check {check.name}: Prometheus: {error}", key)
            return Finding(Answer.UNKNOWN, f"Prometheus: {error}")
        except MetricsUnavailable as error:
            self._outage = f"Prometheus: {error}"
            self._record_failure(self._outage)
            return Finding(Answer.UNKNOWN, self._outage, is_outage=True)

    def _record_failure(self, message: str, key: WorkloadKey | None = None) -> None:
        problem = Problem(code="METRICS_UNAVAILABLE", message=message)
        namespace, workload = (key.namespace, key.name) if key is not None else ("", "")
        self.failures.add(Failure(Component.METRICS, problem, namespace, workload))


def _measure_check(check: Check, step: StepChecks, metrics: Metrics) -> Finding:
    now = datetime.fromtimestamp(step.soak.now, UTC)
    soak = replace(step.soak, subject=prefer_labels(step.soak.subject, metrics.at, now))
    finding = evaluate_check(check, soak, metrics.at)
    if finding.answer is not Answer.UNKNOWN or not step.deadline:
        return finding
    if _lacks_workload(check, soak, finding, metrics):
        return replace(finding, description=f"{finding}; {UNSCRAPED}", inconclusive=Inconclusive.NO_VERDICT)
    if check.on_failure is OnFailure.ROLLBACK:
        return replace(finding, has_timed_out=has_timed_out(check, soak, step.deadline, metrics.at))
    return finding


def _lacks_workload(check: Check, soak: Soak, undecided: Finding, metrics: Metrics) -> bool:
    """Return whether a check is undecided after its soak, and Prometheus has not scraped stable either."""
    stable = soak.subject.stable
    if stable is None or soak.ready is None or soak.now < soak.ends_at(check) or undecided.is_measuring:
        return False
    return is_unscraped(check, stable, soak.began or soak.step_started, soak.now, metrics.at)


def _pods_that_must_report(inputs: PlanInput, published: PublishedState, subject: QuerySubject) -> int:
    """Count the serving pods of a draining revision that export request metrics; 0 if that is unknown."""
    state = published.file.state
    kind, controls = inputs.kind.under(state.strategy), state.accepted.controls
    ready = ready_instances(kind, controls, inputs.observation, subject.revision)
    components = {routing.serving_component(state, kind.counts(controls))}
    if WHOLE in components:
        components = _list_measured_components(inputs, published, subject)
    # A pod that is not ready may still finish requests, so some pod must report even if none serves.
    return max(1, sum(ready.get(name, 0) for name in components)) if ready else 0


def _list_measured_components(
    inputs: PlanInput, published: PublishedState, subject: QuerySubject
) -> set[str]:
    """Return the components whose metrics count a revision's requests. In a graph, these are frontends."""
    kind = inputs.kind.under(published.file.state.strategy)
    exporters = list_exporters(kind, published.history[subject.revision].text, inputs.key.name)
    return {
        role
        for role, exporter in exporters
        if exporter.serves_requests and exporter.engine in (None, subject.engine)
    }


def _runs_no_server(inputs: PlanInput, published: PublishedState, subject: QuerySubject) -> bool:
    """Return whether all pods that take a revision's requests are gone or crashing, and so cannot report."""
    pods = inputs.observation.observed_pods
    if pods is None:
        return False
    own = [pod for pod in pods if subject.revision in pod.revisions or not pod.revisions]
    # The workers of a revision's own graph get work only from its frontends.
    is_graph = subject.engine is Engine.DYNAMO and published.file.state.graph(subject.revision) is not None
    if is_graph and (frontends := _list_measured_components(inputs, published, subject)):
        own = [pod for pod in own if pod.component in frontends or not pod.component]
    return all(pod.state is PodState.FAILING for pod in own)


def _without_ended_pods(
    result: list[Series], pods: Sequence[ObservedPod] | None, now: datetime
) -> list[Series]:
    """Drop the series of pods that are gone. Their last samples would look like requests that never end."""
    if pods is None:
        return result
    existing = {None, *(pod.name for pod in pods)}  # without the label, a series may be any pod's
    return [
        series
        for series in result
        if series.labels.get("pod") in existing
        or any(time > now.timestamp() - _ENDED_AFTER for time, _ in series.samples)
    ]


def _add_health(soak: Soak, inputs: PlanInput, state: State) -> Soak:
    """Add to a soak whether stable is serving, and whether the candidate's pods were interrupted."""
    observation, health = inputs.observation, state.health or Health()
    stable_ready = observation.request_replicas(state.stable).values()
    lost_pods = observation.pods is not None and observation.pods.ready < health.readyPods
    # A recovery is recorded by a commit, so a recent commit may mean a recent interruption.
    just_changed = inputs.now - parse_timestamp(state.since.changed) < timedelta(seconds=SHORT_WINDOW)
    return replace(
        soak,
        stable_serves=observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is Answer.YES
        and any(stable_ready),
        interrupted=bool(lost_pods or health.notServingSince or (health.interruptions and just_changed)),
    )


def _add_weight(soak: Soak, inputs: PlanInput, state: State) -> Soak:
    """Add the candidate's weight to a soak, if the cluster shows that the gateways apply it."""
    live = inputs.observation.live_traffic
    # Any commit may have changed the weight, or recorded the end of an interruption.
    since = parse_timestamp(max(state.since.changed, live.changed_at if live else ""))
    soak = replace(soak, weight_since=int(since.timestamp()))
    if live is None or not live.is_current or inputs.observation.missing(soak_facts(state)):
        return soak
    return replace(soak, weight=live.weights.get(state.candidate or "", 0))


def _with_findings(inputs: PlanInput, findings: Mapping[Fact, Finding]) -> PlanInput:
    """Return the plan input with more findings in its observation."""
    observation, answers = inputs.observation, {fact: finding.answer for fact, finding in findings.items()}
    observation = replace(
        observation, answers={**observation.answers, **answers}, findings={**observation.findings, **findings}
    )
    return replace(inputs, observation=observation)


# Count a draining revision's requests by the gauge that Kthena's router keeps for each ModelServer. It
# includes a response that is still being streamed. A router exports the gauge from its first request to the
# ModelServer.


def _router_in_flight_selector(
    namespace: str, state: State, revision: str, since: datetime, now: datetime
) -> str:
    """Build the range selector for the requests to a revision's ModelServers; empty if it has none."""
    pools = (*state.routed.pools, *state.routed.retiring) if state.routed is not None else ()
    names = [f"{namespace}/{pool.name}" for pool in pools if pool.revision == revision and pool.server]
    window = format_duration(max(1, int((now - since).total_seconds())))
    return f'{_GAUGE}{{model_server=~"{"|".join(names)}"}}[{window}]' if names else ""


def _check_router_idle(result: Sequence[Series], since: datetime) -> Finding:
    """Check that no router reports a request in flight, in two scrapes after `since`."""
    finding = check_requests_finished(result, 1, since)
    descriptions = {
        Answer.YES: "Kthena's router has no request in flight to it",
        Answer.NO: f"Kthena's router has {count_in_flight(result) or 0:g} requests in flight to it",
        Answer.UNKNOWN: "Kthena's router has not yet reported twice that no request is in flight to it",
    }
    return replace(finding, description=descriptions[finding.answer])

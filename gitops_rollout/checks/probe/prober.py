"""Run probes in threads of their own, and hand their results to a later pass.

A pass only starts a probe or collects its result, so it never waits for an engine. Results are held in
memory until a pass has committed them. After a restart, the probe simply runs again.

A probe that is due before there is a candidate takes the answers of a stable that is about to stop.
"""

import glob
import logging
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from pathlib import Path
from threading import Event, Thread

from gitops_rollout.api.errors import ClusterUnavailable, CredentialsRefused
from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.policy.policy import GateMode, Policy, Proof, ReplicasFrom
from gitops_rollout.api.policy.probe import AnswerChange, Probe
from gitops_rollout.api.settings.integrations import ProbeKey, ProbeTls
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.logprobs_risk import find_logprobs_risk
from gitops_rollout.checks.probe.targets import NoTarget, SharedFrontend, Target, TargetFinder
from gitops_rollout.checks.probe.tls import Tls, load_tls
from gitops_rollout.infra.net.pod_proxy import PodProxy
from gitops_rollout.infra.net.secrets import SecretReader
from gitops_rollout.planner.phases.due_gate import next_gate_due
from gitops_rollout.planner.state.clocks import step_started
from gitops_rollout.planner.state.external_checks import due_probes, undecided_result
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding
from gitops_rollout.planner.state.gate import everything_approved
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.stable_answers import StableAnswers, probe_fingerprint
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.workloads.changes.client_changes import predict_client_changes
from gitops_rollout.workloads.changes.model_weights import list_weights
from gitops_rollout.workloads.changes.shared_cache import find_shared_caches
from gitops_rollout.workloads.revisions.history import History

log = logging.getLogger("gitops_rollout")

MAX_RUNNING = 16
"""The number of probes that one pipeline runs at the same time."""
RETRY_SECONDS = (15, 30, 60, 120, 300)
"""The pauses after successive unknown results. The last one repeats."""
_YOUNG = timedelta(minutes=2)
"""For this long after a pod has become Ready, its failure needs to be confirmed."""
_CONFIRM_SECONDS = 60
_NO_CLUSTER = "the pods cannot be found; observe a `cluster:` in the settings, or remove the probe"

ListPods = Callable[[str, Mapping[str, str]], Sequence[Object]]
"""Lists the pods of a namespace that match a label selector. Raises ClusterUnavailable."""
_LOWEST_LIMIT = 0.01
"""A few hundred requests cannot test a lower limit."""


@dataclass
class _Run:
    """One try at a probe."""

    subject: tuple[object, ...]
    turn: int
    target: Target
    """The candidate's pod, or stable's while its answers are recorded."""
    cancelled: Event = field(default_factory=Event)
    finished: Event = field(default_factory=Event)
    result: Finding = field(default=Finding(Answer.UNKNOWN, "an unexpected error; see the service's log"))
    retry_at: float = 0
    recorded: StableAnswers | None = None
    is_unconfirmed: bool = False
    is_sound: bool = False
    """Whether its first answers may end a downtime."""
    began: str = ""
    """When it started, or else the run whose failure it confirms."""

    @property
    def dated_result(self) -> Finding:
        test = self.result.load_test
        return replace(self.result, load_test=test and replace(test, start=self.began))

    def keep(self, outcome: StableAnswers | Finding) -> None:
        if isinstance(outcome, Finding):
            self.result = outcome
        else:
            self.recorded = outcome


@dataclass
class Prober:
    """The probes of one pipeline. It outlives a pass, and only one pass at a time uses it."""

    on_finish: Callable[[], None] = lambda: None
    """Called from a probe's thread when its result can be collected."""
    may_start: bool = True
    _runs: dict[WorkloadKey, dict[str, _Run]] = field(default_factory=dict)
    find_proxy: Callable[[str], PodProxy | None] = lambda _namespace: None
    """Called from a probe's thread, because loading credentials may run a plugin."""
    _tls: Sequence[ProbeTls] = field(default=(), init=False)

    def add_results(  # noqa: PLR0913  # the last three are optional
        self,
        inputs: PlanInput,
        published: PublishedState,
        list_pods: ListPods | None,
        keys: Sequence[ProbeKey],
        read_services: Callable[[], Mapping[str, Object]] = dict,
        *,
        list_nodes: Callable[[], Sequence[Object]] = tuple,
        tls: Sequence[ProbeTls] = (),
    ) -> PlanInput:
        """Start the workload's probes that are due, and add the results of finished ones to the input."""
        self._tls = tls
        state, kind = published.file.state, inputs.kind.under(published.file.state.strategy)
        due = due_probes(state, lambda: next_gate_due(kind, published.history, state))
        earlier = self._runs.pop(inputs.key, {})
        runs = {name: run for name, run in earlier.items() if run.subject == _subject(state, due.get(name))}
        for name in earlier.keys() - runs.keys():
            earlier[name].cancelled.set()
        if not due:
            return inputs
        self._runs[inputs.key] = runs
        if list_pods is None:
            return replace(inputs, probe_results=dict.fromkeys(due, Finding(Answer.UNKNOWN, _NO_CLUSTER)))
        if (finder := _read_pods(inputs, published, list_pods)) is None:
            return inputs
        finder = replace(finder, services=read_services(), list_nodes=list_nodes)
        return self._collect_and_start(due, inputs, finder, keys)

    def _collect_and_start(
        self, due: Mapping[str, Probe], inputs: PlanInput, finder: TargetFinder, keys: Sequence[ProbeKey]
    ) -> PlanInput:
        state = finder.state
        runs = self._runs[inputs.key]
        results = {}
        recorded = []
        for name, probe in due.items():
            run = runs.get(name)
            # A pod that was evicted meanwhile has failed the requests through no fault of its revision.
            if run is not None and run.finished.is_set() and _is_running(run.target, finder):
                if run.recorded is not None:
                    recorded.append(run.recorded)
                    continue
                results[name] = run.dated_result
            is_answered = name in results and results[name].answer is not Answer.UNKNOWN
            try:
                if state.candidate is None and finder.find(state.stable) is None:
                    results.pop(name, None)
                    recorded.append(_earlier_answers(state, name, probe))  # the candidate may be the repair
                elif not is_answered and self._may_start(run) and _has_pods_to_call(inputs, state):
                    runs[name] = self._start(name, probe, inputs, finder, keys)
            except (NoTarget, CredentialsRefused) as error:
                if isinstance(error, SharedFrontend) and everything_approved(finder.kind, state):
                    continue  # stable's workers are about to stop
                results[name] = Finding(Answer.UNKNOWN, str(error))
        unfinished = (name for name, run in runs.items() if run.is_sound and not run.finished.is_set())
        if sound := tuple(name for name in unfinished if _is_running(runs[name].target, finder)):
            inputs = replace(inputs, sound_probes=sound)
        new = tuple(answers for answers in recorded if answers not in state.stableAnswers)
        return replace(inputs, probe_results=results, stable_answers=new) if results or new else inputs

    def copy_finished(self) -> Prober:
        """Return a prober that has the finished probes, and starts none. Any thread may call this."""
        runs = {
            key: {name: run for name, run in [*by_name.items()] if run.finished.is_set()}
            for key, by_name in [*self._runs.items()]
        }
        return Prober(may_start=False, _runs=runs)

    def finish(self) -> bool:
        """Wait for the running probes, and start no more. Return whether any has run."""
        self.may_start = False
        runs = self._all_runs()
        for run in runs:
            run.finished.wait()
        return bool(runs)

    def cancel(self) -> None:
        """Send no further request."""
        for run in self._all_runs():
            run.cancelled.set()

    def _all_runs(self) -> list[_Run]:
        return [run for runs in [*self._runs.values()] for run in [*runs.values()]]

    def _may_start(self, earlier: _Run | None) -> bool:
        return (
            self.may_start
            and (earlier is None or (earlier.finished.is_set() and earlier.retry_at <= time.monotonic()))
            and sum(not run.finished.is_set() for run in self._all_runs()) < MAX_RUNNING
        )

    def _start(
        self,
        name: str,
        probe: Probe,
        inputs: PlanInput,
        finder: TargetFinder,
        keys: Iterable[ProbeKey],
    ) -> _Run:
        state = finder.state
        earlier = self._runs[inputs.key].get(name)
        # A failure is confirmed on the same pod.
        turn = earlier.turn + (not earlier.is_unconfirmed) if earlier else 0
        finder = replace(finder, tls=_find_tls(self._tls, inputs.key))
        stable = None if state.stops_stable_first else finder.find(state.stable, turn)
        target = finder.find(state.candidate or state.stable, turn)
        if target is None:
            raise NoTarget("the candidate has no Ready pod; give its step a replica")
        is_overdue = _is_overdue(inputs, state)
        may_be_loading = not target.proves_loaded and not is_overdue
        answers = next(
            (
                found
                for found in state.stableAnswers
                if found.check == name and (found.replies or found.openPorts)
            ),
            None,
        )
        run = _Run(
            _subject(state, probe),
            turn,
            target,
            began=earlier.began if earlier and earlier.is_unconfirmed else format_timestamp(inputs.now),
        )
        key = _read_key(keys, inputs.key)
        is_young = _is_young(name, inputs, finder, may_be_loading=may_be_loading)

        def report_sound() -> None:
            if _may_end_downtime(state, name):
                run.is_sound = True
                self.on_finish()

        def work() -> None:
            try:
                # Imported lazily: the HTTP client is slow to load.
                from gitops_rollout.checks.probe.client import PodClient  # noqa: PLC0415
                from gitops_rollout.checks.probe.pod_calls import probe_candidate, record_stable  # noqa: PLC0415

                proxy = self.find_proxy(inputs.key.namespace)
                client = PodClient(stable, target, probe.timeout, key, run.cancelled, proxy=proxy)
                circumstances = _find_circumstances(finder, stable, target, name, is_overdue=is_overdue)
                if state.candidate is None:
                    blank = _blank_answers(state, name, probe)
                    run.keep(record_stable(probe, replace(client, stable=None), blank, circumstances))
                else:
                    relaxed = allow_accepted_changes(probe, finder.history, state)
                    result = probe_candidate(
                        relaxed,
                        client,
                        answers,
                        may_be_loading=may_be_loading,
                        on_sound=report_sound,
                        circumstances=circumstances,
                    )
                    run.is_unconfirmed = is_young and result.answer is Answer.NO
                    run.result = _await_confirmation(result, inputs) if run.is_unconfirmed else result
            except Exception:  # a bug must be logged, and must not leave the probe running for ever
                log.exception("%s: unexpected error in its probe; please report it", inputs.key)
            pause = RETRY_SECONDS[min(turn, len(RETRY_SECONDS) - 1)]
            run.retry_at = time.monotonic() + (_CONFIRM_SECONDS if run.is_unconfirmed else pause)
            run.finished.set()
            self.on_finish()

        Thread(target=work, name=f"probe {inputs.key}", daemon=True).start()
        return run


def _has_pods_to_call(inputs: PlanInput, state: State) -> bool:
    """Without a route, the first ready replica serves clients, so the probe does not wait for the others."""
    if state.candidate is None:
        return True
    ready = inputs.observation.request_replicas(state.candidate)
    is_serving = not state.has_route and bool(ready) and all(ready.values())
    return is_serving or inputs.observation.answer_to(Fact(FactType.ROUTABLE, state.candidate)) is Answer.YES


def _find_circumstances(
    finder: TargetFinder, stable: Target | None, target: Target, name: str, *, is_overdue: bool
) -> Circumstances:
    state = finder.state
    specs = [finder.history[revision].text for revision in (state.stable, state.offered) if revision]
    earlier = undecided_result(state, name)
    has_crashed = earlier is not None and earlier.failsOnLogprobs
    has_users = bool(state.published.traffic_percent or (state.candidate and not state.has_route))
    # Waiting would prolong the errors of clients that a running stable could serve.
    may_wait = not (has_users and stable) and not state.current_quiet_steps
    return Circumstances(
        may_be_starting=state.candidate is not None and may_wait and not is_overdue,
        logprobs_risk="the engine has crashed on them" if has_crashed else find_logprobs_risk(*specs),
        has_stopped_stable=(state.runs_without_stable or not state.has_route)
        and not (state.lostStable or state.brokenStable),
        is_repeated=bool(state.current_quiet_steps),
        load_obstacle=find_load_obstacle(finder, stable_serves=stable is not None),
        error_limit=_choose_error_limit(state.accepted.parsed_policy),
        has_users=has_users,
        shares_gpu=stable is not None and stable.shared_node == target.shared_node != "",
        has_approved_model=has_approved_model(finder.history, state),
        shares_cache=len(specs) > 1 and bool(find_shared_caches(*specs)),
    )


def _subject(state: State, probe: Probe | None) -> tuple[object, ...]:
    """Return the values for which alone a result is valid."""
    return state.attempt, state.stable, state.candidate, probe


def _may_end_downtime(state: State, name: str) -> bool:
    """Return whether sound answers give traffic. After a run that raised a doubt, only the verdict does."""
    is_observed = state.accepted.parsed_policy.proof is Proof.CLUSTER
    return is_observed and state.is_in_downtime and state.has_route and not undecided_result(state, name)


def _blank_answers(state: State, name: str, probe: Probe) -> StableAnswers:
    return StableAnswers(name, state.attempt, probe_fingerprint(probe))


def _earlier_answers(state: State, name: str, probe: Probe) -> StableAnswers:
    """Return the answers that stable gave before it stopped for an earlier attempt, or else none."""
    blank = _blank_answers(state, name, probe)
    earlier = (found for found in state.stableAnswers if (found.check, found.probe) == (name, blank.probe))
    return replace(next(earlier, blank), attempt=state.attempt)


def _is_overdue(inputs: PlanInput, state: State) -> bool:
    return inputs.now >= step_started(state) + state.limits.load


def _is_young(name: str, inputs: PlanInput, finder: TargetFinder, *, may_be_loading: bool) -> bool:
    """Return whether a failure of the run that starts now needs to be confirmed by a later one."""
    earlier = undecided_result(finder.state, name)
    # A pod that keeps restarting is always young, so the stored time of the first failure ends the wait.
    if earlier and earlier.at and inputs.now - parse_timestamp(earlier.at) >= _YOUNG:
        return False
    ready = finder.ready_since(finder.state.candidate or "")
    return may_be_loading or not ready or inputs.now - parse_timestamp(ready) < _YOUNG


def _await_confirmation(failure: Finding, inputs: PlanInput) -> Finding:
    reason = f"{failure.description}; the pod has only just started, so a later run will confirm this"
    now = format_timestamp(inputs.now)
    return Finding(Answer.UNKNOWN, reason, since=now, is_measuring=True, samples=failure.samples)


def _read_pods(inputs: PlanInput, published: PublishedState, list_pods: ListPods) -> TargetFinder | None:
    """Return None if the cluster is unreadable, which the pass reports anyway."""
    state, key, observed = published.file.state, inputs.key, inputs.observation.observed_pods
    kind = inputs.kind.under(state.strategy)
    if observed is None:
        return None
    try:
        live = {
            text(at(pod, "metadata", "name")): pod
            for graph in state.published_graphs(key.name)
            for pod in list_pods(key.namespace, kind.observed.pods(graph.name))
        }
    except ClusterUnavailable:
        return None
    return TargetFinder(kind, key, published.history, state, observed, live)


def _is_running(target: Target, finder: TargetFinder) -> bool:
    metadata = at(finder.live.get(target.pod), "metadata")
    return at(metadata, "uid") == target.uid and at(metadata, "deletionTimestamp") is None


def _read_key(keys: Iterable[ProbeKey], workload: WorkloadKey) -> str:
    """Read the workload's own API key, or else its namespace's. Raises CredentialsRefused."""
    files = {key.workload: key.key_file for key in keys if key.namespace == workload.namespace}
    file = files.get(workload.name) or files.get("")
    return read_key_file(file) if file else ""


def _find_tls(entries: Iterable[ProbeTls], workload: WorkloadKey) -> Tls | None:
    """Load the workload's own entry, or else its namespace's. Raises CredentialsRefused."""
    by_workload = {entry.workload: entry for entry in entries if entry.namespace == workload.namespace}
    entry = by_workload.get(workload.name) or by_workload.get("")
    return load_probe_tls(entry) if entry else None


def load_probe_tls(entry: ProbeTls) -> Tls:
    """A certificate rarely names a pod's address, so a name is checked only if the settings have one."""
    try:
        return load_tls(entry.ca_file, entry.server_name, checks_name=bool(entry.server_name))
    except CredentialsRefused as error:
        raise CredentialsRefused(f"{error}; correct cluster.probeTls in the settings") from None


def read_key_file(file: str) -> str:
    """Read an API key that `cluster.probeKeys` names. Raises CredentialsRefused."""
    try:
        return SecretReader(Path(file)).read().strip()
    except CredentialsRefused as error:
        raise CredentialsRefused(f"{error}; correct cluster.probeKeys in the settings") from None


class _RelaxedProbe(Probe):
    accepted: tuple[AnswerChange, ...] = ()
    """Kept apart from `answer_changes`, which messages ask the user to edit."""

    def allows(self, change: AnswerChange | None) -> bool:
        return change in (*self.answer_changes, *self.accepted)


def allow_accepted_changes(probe: Probe, history: History, state: State) -> Probe:
    if state.candidate is None or state.affectsClients != state.candidate:
        return probe
    changes = predict_client_changes(history[state.stable].text, history[state.candidate].text)
    lost = [(name, change.successor) for change in changes for name in change.lost_names]
    contexts = (probe.context_length, *(change.context for change in changes))
    return _RelaxedProbe(**vars(probe)).with_derived(
        renamed_models=(*probe.renamed_models, *(pair for pair in lost if pair[1])),
        ignored_models=(*probe.ignored_models, *(glob.escape(name) for name, new in lost if not new)),
        context_length=min(filter(None, contexts), default=0),
        accepted=tuple(answer for change in changes for answer in change.answer_changes),
    )


def has_approved_model(history: History, state: State) -> bool:
    """Return whether the candidate's spec names other weights, and only a person can have started it."""
    if state.candidate is None:
        return False
    steps = state.accepted.parsed_policy.steps
    is_approved = (
        any(step.gate is not GateMode.AUTOMATIC for step in steps[: None if state.runs_without_stable else 1])
        or state.approvals.promotion is not None
        or (state.affectsClients == state.candidate and not state.brokenStable)
    )
    old, new = (list_weights(history[revision].text) for revision in (state.stable, state.candidate))
    # A revision that only adds a model says nothing about the others.
    return is_approved and bool(old - new)


def find_load_obstacle(finder: TargetFinder, *, stable_serves: bool) -> str:
    state = finder.state
    if state.published.traffic_percent or not state.has_route:
        return (
            "it passed one before its traffic"
            if state.test_requests
            else "the candidate serves clients already"
        )
    if state.runs_without_stable or not stable_serves:
        return "nothing would serve meanwhile"
    if not finder.kind.splits or any(
        {state.stable, state.candidate} <= {*pod.revisions} for pod in finder.observed
    ):
        return "it could reach pods that serve stable's clients"
    specs = (finder.history[revision].text for revision in (state.stable, state.candidate) if revision)
    is_autoscaled = (
        state.accepted.parsed_policy.replicas_from is ReplicasFrom.CLUSTER
        or finder.kind.adapter_components(state.accepted.controls)
        or any(map(finder.kind.planners, specs))
    )
    return "an autoscaler could react to it" if is_autoscaled else ""


def _choose_error_limit(policy: Policy) -> float:
    checks = (check for step in policy.steps for check in step.checks if check.preset is Preset.ERRORS)
    return max([_LOWEST_LIMIT, *(check.maximum or 0 for check in checks)])

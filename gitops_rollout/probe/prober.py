"""Run probes in threads of their own, and hand their results to a later pass.

A pass only starts a probe or collects its result, so it never waits for an engine. Results are held in
memory until a pass has committed them. After a restart, the probe simply runs again.
"""

import logging
import secrets
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from pathlib import Path
from threading import Event, Thread

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.api.settings.settings import ProbeKey
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.errors import ClusterUnavailable, CredentialsRefused
from gitops_rollout.net.secrets import SecretReader
from gitops_rollout.probe.judge import run_probe
from gitops_rollout.probe.targets import NoTarget, Target, TargetFinder
from gitops_rollout.rollout.phases.due_gate import next_gate_due
from gitops_rollout.rollout.state.clocks import step_started
from gitops_rollout.rollout.state.external_checks import due_probes
from gitops_rollout.rollout.state.facts import Answer, Fact, FactType, Finding
from gitops_rollout.rollout.state.inputs import PlanInput, PublishedState
from gitops_rollout.rollout.state.model import State

log = logging.getLogger("gitops_rollout")

MAX_RUNNING = 16
"""The number of probes that one pipeline runs at the same time."""
RETRY_SECONDS = (15, 30, 60, 120, 300)
"""The pauses after successive unknown results. The last one repeats."""
_NO_CLUSTER = "the pods cannot be found; observe a `cluster:` in the settings, or remove the probe"

ListPods = Callable[[str, Mapping[str, str]], Sequence[Object]]
"""Lists the pods of a namespace that match a label selector. Raises ClusterUnavailable."""


@dataclass
class _Run:
    """One try at a probe."""

    subject: tuple[object, ...]
    turn: int
    candidate: Target
    cancelled: Event = field(default_factory=Event)
    finished: Event = field(default_factory=Event)
    result: Finding = field(default=Finding(Answer.UNKNOWN, "an unexpected error; see the service's log"))
    retry_at: float = 0


@dataclass
class Prober:
    """The probes of one pipeline. It outlives a pass, and only one pass at a time uses it."""

    on_finish: Callable[[], None] = lambda: None
    """Called from a probe's thread when its result can be collected."""
    may_start: bool = True
    _runs: dict[WorkloadKey, dict[str, _Run]] = field(default_factory=dict)

    def add_results(
        self,
        inputs: PlanInput,
        published: PublishedState,
        list_pods: ListPods | None,
        keys: Sequence[ProbeKey],
    ) -> PlanInput:
        """Start the workload's probes that are due, and add the results of finished ones to the input."""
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
        results = {}
        for name, probe in due.items():
            run = runs.get(name)
            # A pod that was evicted meanwhile has failed the requests through no fault of its revision.
            if run is not None and run.finished.is_set() and _is_running(run.candidate, finder):
                results[name] = run.result
            is_answered = name in results and results[name].answer is not Answer.UNKNOWN
            if not is_answered and self._may_start(run, inputs, state.candidate or ""):
                try:
                    runs[name] = self._start(probe, run, inputs, finder, keys)
                except (NoTarget, CredentialsRefused) as error:
                    results[name] = Finding(Answer.UNKNOWN, str(error))
        return replace(inputs, probe_results=results) if results else inputs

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

    def _may_start(self, earlier: _Run | None, inputs: PlanInput, candidate: str) -> bool:
        return (
            self.may_start
            and inputs.observation.answer_to(Fact(FactType.ROUTABLE, candidate)) is Answer.YES
            and (earlier is None or (earlier.finished.is_set() and earlier.retry_at <= time.monotonic()))
            and sum(not run.finished.is_set() for run in self._all_runs()) < MAX_RUNNING
        )

    def _start(
        self,
        probe: Probe,
        earlier: _Run | None,
        inputs: PlanInput,
        finder: TargetFinder,
        keys: Iterable[ProbeKey],
    ) -> _Run:
        state, turn = finder.state, earlier.turn + 1 if earlier else 0
        stable, candidate = (
            finder.find(revision or "", turn) for revision in (state.stable, state.candidate)
        )
        if candidate is None:
            raise NoTarget("the candidate has no Ready pod; give its step a replica")
        deadline = step_started(state) + timedelta(seconds=state.accepted.parsed_policy.timeouts.progress)
        may_be_loading = not candidate.proves_loaded and inputs.now < deadline
        run, key = _Run(_subject(state, probe), turn, candidate), _read_key(keys, inputs.key)

        def work() -> None:
            try:
                run.result = _probe_pods(probe, stable, run, key, may_be_loading=may_be_loading)
            except Exception:  # a bug must be logged, and must not leave the probe running for ever
                log.exception("%s: unexpected error in its probe; please report it", inputs.key)
            run.retry_at = time.monotonic() + RETRY_SECONDS[min(turn, len(RETRY_SECONDS) - 1)]
            run.finished.set()
            self.on_finish()

        Thread(target=work, name=f"probe {inputs.key}", daemon=True).start()
        return run


def _subject(state: State, probe: Probe | None) -> tuple[object, ...]:
    """Return the values for which alone a result is valid."""
    return state.attempt, state.stable, state.candidate, probe


def _probe_pods(probe: Probe, stable: Target | None, run: _Run, key: str, *, may_be_loading: bool) -> Finding:
    # Imported lazily: the HTTP client is slow to load.
    from gitops_rollout.probe.client import MAX_SECONDS, PodClient, Stopped  # noqa: PLC0415

    client = PodClient(stable, run.candidate, probe.timeout, key, run.cancelled)
    lists_only = not all(target.answers_alone for target in (stable, run.candidate) if target)
    nonce = f"{secrets.randbelow(10**8):08}"
    try:
        result = run_probe(
            probe, client.send, nonce=nonce, may_be_loading=may_be_loading, lists_only=lists_only
        )
    except Stopped:
        return Finding(Answer.UNKNOWN, f"it takes over {MAX_SECONDS // 60} minutes; send fewer requests")
    alone = "" if stable else " (stable has no Ready pod, so only the candidate was called)"
    return Finding(result.answer, client.mask(result.description + alone))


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
    files = {key.workload: key.file for key in keys if key.namespace == workload.namespace}
    file = files.get(workload.name) or files.get("")
    return read_key_file(file) if file else ""


def read_key_file(file: str) -> str:
    """Read an API key that `cluster.probeKeys` names. Raises CredentialsRefused."""
    try:
        return SecretReader(Path(file)).read().strip()
    except CredentialsRefused as error:
        raise CredentialsRefused(f"{error}; correct cluster.probeKeys in the settings") from None

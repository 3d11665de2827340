"""Test `MetricsObserver`: in-flight requests from a real Prometheus appear in the gate and prove a drain."""

from collections.abc import Iterator
from copy import replace

import pytest

from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import gate_body_lines
from gitops_rollout.planner.state.facts import (
    Answer,
    Fact,
    FactType,
    Finding,
    Observation,
    ObservedPod,
    PodState,
)
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.metric_subjects import subject_of
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.registry import workload_ref
from tests.checks.metrics.support.vllm_history import Minutes, Pod, after_noon
from tests.planner.support.routed import ALL_GATES, RoutedStage, routed_policy
from tests.planner.support.stage import KEY, groups
from tests.servers.prometheus import serve


@pytest.fixture(scope="module")
def stage() -> RoutedStage:
    """All traffic has moved to the second revision, and the last replica of the first is about to
    be removed.
    """
    stage = RoutedStage(groups("vllm:1"), routed_policy()).settle().through("attach")
    stage.source(groups("vllm:2")).settle().through(*ALL_GATES[:-2])
    return stage.later(minutes=2)


@pytest.fixture(scope="module")
def measured(stage: RoutedStage, tmp_path_factory: pytest.TempPathFactory) -> Iterator[MetricsObserver]:
    """An observer whose Prometheus shows the first revision busy for a minute, then idle."""
    pod = Pod(stage.state.stable, idle=Minutes(1, 60))
    with serve(tmp_path_factory.mktemp("drained"), pod.history(10)) as url:
        yield MetricsObserver(PrometheusClient(MetricsSettings(url=url), 20))


def drain_finding(
    measured: MetricsObserver, stage: RoutedStage, seen: Observation, state: State
) -> Finding | None:
    """Return the observer's finding on whether stable is drained."""
    head = stage.head()
    assert isinstance(head, PublishedState)
    plan_input: PlanInput = replace(stage.plan_input(), observation=seen)
    observation = measured.add_drain_status(
        plan_input, replace(head, file=replace(head.file, state=state))
    ).observation
    fact = Fact(FactType.DRAINED, state.stable)
    return (
        replace(observation.findings[fact], answer=observation.answer_to(fact))
        if fact in observation.findings
        else None
    )


@pytest.mark.slow
def test_the_gate_shows_the_requests_in_flight(measured: MetricsObserver, stage: RoutedStage) -> None:
    finding = drain_finding(measured, stage, Observation(), stage.state)
    assert finding is not None
    seen = Observation(findings={Fact(FactType.DRAINED, stage.state.stable): finding})
    assert stage.last is not None
    assert stage.gate is not None
    context = GateContext(
        stage.state, None, "", workload_ref(KEY), stage.kind, stage.last.plan.pruned_history, observation=seen
    )
    body = "\n".join(gate_body_lines(KEY, context, stage.gate))
    assert "have finished (metrics: no request is in flight in 1 replica, since 2026" in body


@pytest.mark.parametrize(
    ("since", "replicas", "answer"),
    [
        ("2026-05-01T12:00:00Z", 1, Answer.YES),
        ("2026-05-01T12:01:40Z", 1, Answer.NO),
        ("2026-05-01T12:00:00Z", 2, Answer.NO),
        ("", 1, Answer.NO),
    ],
)
def test_two_idle_scrapes_after_the_route_change_prove_a_drain_early(
    measured: MetricsObserver, stage: RoutedStage, since: str, replicas: int, answer: Answer
) -> None:
    policy = replace(stage.state.accepted.parsed_policy, proof=Proof.CLUSTER)
    state = replace(stage.state, accepted=replace(stage.state.accepted, policy=policy.to_json()))
    fact = Fact(FactType.DRAINED, state.stable)
    clock = Finding(Answer.NO, "until 12:10", since)
    seen = Observation({fact: Answer.NO}, {state.stable: {"decode": replicas}}, findings={fact: clock})
    finding = drain_finding(measured, stage, seen, state)
    assert finding is not None
    assert finding.answer is answer
    assert after_noon(2) == stage.now


@pytest.mark.parametrize(
    ("pod_state", "answer"), [(PodState.FAILING, Answer.YES), (PodState.READY, Answer.NO)]
)
def test_crashing_pods_need_not_report(measured, stage, pod_state, answer) -> None:
    policy = replace(stage.state.accepted.parsed_policy, proof=Proof.CLUSTER)
    accepted = replace(stage.state.accepted, policy=policy.to_json())
    unscraped = stage.state.candidate
    state = replace(stage.state, accepted=accepted, stable=unscraped, candidate=stage.state.stable)
    state = replace(state, offered=state.candidate)
    fact = Fact(FactType.DRAINED, unscraped)
    seen = Observation(
        {fact: Answer.NO},
        {unscraped: {"decode": 0}},
        findings={fact: Finding(Answer.NO, "until 12:10", "2026-05-01T12:00:00Z")},
        observed_pods=(ObservedPod("chat-0", "decode", (unscraped,), pod_state),),
    )
    assert drain_finding(measured, stage, seen, state).answer is answer


def test_a_check_without_a_prometheus_asks_to_configure_one(stage: RoutedStage) -> None:
    check = Check(name="busy", query="up", minimum=1)
    policy = stage.state.accepted.parsed_policy
    steps = tuple(replace(step, checks=(check,)) for step in policy.steps)
    observed = replace(policy, steps=steps, proof=Proof.CLUSTER)
    state = replace(stage.state, accepted=replace(stage.state.accepted, policy=observed.to_json()))
    head = stage.head()
    assert isinstance(head, PublishedState)
    plan_input = replace(stage.plan_input(), now=after_noon(20))
    seen = (
        MetricsObserver()
        .add_check_results(plan_input, replace(head, file=replace(head.file, state=state)))
        .observation
    )
    assert "name a Prometheus under `metrics`" in str(seen.findings[Fact(FactType.PASSED, "busy")])


def test_a_revisions_router_counter_names_its_own_backend(stage: RoutedStage) -> None:
    head = stage.head()
    subject = subject_of(KEY, head.history, stage.state, kind=stage.kind)
    names = {pool.revision: pool.name for pool in (*stage.state.routed.pools, *stage.state.routed.retiring)}
    assert all(names[side.revision] in side.backend.matchers for side in (subject, subject.stable))
    assert subject.backend != subject.stable.backend

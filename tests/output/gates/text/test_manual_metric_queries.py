"""The metric queries that a gate asks its reviewer to run."""

from copy import replace
from itertools import pairwise

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import Policy, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.metric_checks_section import metric_check_lines
from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, Observation
from gitops_rollout.workloads.registry import workload_ref
from tests.planner.support.routed import RoutedStage, routed_policy
from tests.planner.support.stage import KEY, Stage, groups, roles, steps

ERRORS = Check(name="errors", preset=Preset.ERRORS, maximum=0.01)
OWN = Check(name="busy", query="sum(rate(busy_total{{pods}}[{window}]))", minimum=1)


def checked(*checks: Check, soak: int = 1800) -> Policy:
    policy = steps(1, "100%", soak=soak)
    return replace(policy, steps=tuple(replace(step, checks=checks) for step in policy.steps))


def metrics_section(stage: Stage, seen: Observation = EMPTY_OBSERVATION) -> str:
    assert stage.last is not None
    context = GateContext(
        stage.last.state, None, "", workload_ref(KEY), stage.kind, stage.last.plan.pruned_history
    )
    return "\n".join(metric_check_lines(KEY, replace(context, observation=seen)))


def after_first_step(policy: Policy, image: str = "vllm:2") -> Stage:
    stage = Stage(groups("vllm:1"), policy).settle()
    return stage.source(groups(image)).settle().through("1").settle()


def test_a_gate_shows_each_query_with_the_candidate_and_the_soak_filled_in() -> None:
    stage = after_first_step(checked(OWN))
    revision = stage.revision("vllm:2")
    matchers = f'namespace="serving",gitops_rollout_io_revision="{revision}",pod=~"chat-'
    assert f"sum(rate(busy_total{{{matchers}" in metrics_section(stage)
    assert "}[30m]))" in metrics_section(stage)
    assert "busy: its query at least 1 over 30m" in metrics_section(stage)


def test_a_preset_reads_the_metrics_of_the_engine_that_the_image_names() -> None:
    assert "vllm:request_success_total" in metrics_section(after_first_step(checked(ERRORS)))


def test_unrecognised_engine_has_to_be_set_in_the_check() -> None:
    assert "write engine: VLLM, SGLANG, DYNAMO" in metrics_section(
        after_first_step(checked(ERRORS), "engine:2")
    )


def test_without_a_soak_the_last_five_minutes_count() -> None:
    assert "[5m]" in metrics_section(after_first_step(checked(OWN, soak=0)))


def test_section_is_empty_without_a_candidate() -> None:
    assert metrics_section(Stage(groups("vllm:1"), checked(OWN)).settle()) == ""


def test_rollout_by_role_queries_only_the_changed_role() -> None:
    both: dict[str, Object] = {"decode": {"image": "vllm:1", "replicas": 2}, "prefill": {"image": "vllm:1"}}
    policy = Policy(
        steps=(
            Step(name="1", replicas=Share(1), checks=(OWN,)),
            Step(name="all", replicas=Share(100, percent=True)),
        )
    )
    stage = Stage(roles(both), policy).settle()
    changed: Object = {"image": "vllm:2", "replicas": 2}
    stage.source(roles({**both, "decode": changed})).settle().through("1")
    assert 'gitops_rollout_io_role_revision=~"r' in metrics_section(stage)
    assert "prefill" not in metrics_section(stage)


def test_a_relative_limit_comes_with_queries_that_read_stable() -> None:
    stage = after_first_step(checked(ERRORS, Check(name="ttft", preset=Preset.TTFT, max_ratio=1.5)))
    lines = metrics_section(stage).splitlines()
    compared = {
        meaning.strip(): query for meaning, query in pairwise(lines) if stage.revision("vllm:1") in query
    }
    assert list(compared) == [
        "share of refused requests (4xx) minus stable's, at most 0.01:",
        "share of unfinished requests minus stable's, at most 0.01:",
        "mean divided by stable's, at most 1.5:",
        "p95 (start of its bucket) divided by stable's (end of its bucket), at most 1.5:",
        "prefix cache hit rates; a lower one explains a slower start, unless it is 0:",
    ]
    assert all(stage.revision("vllm:2") in query and " @ " not in query for query in compared.values())


def test_a_step_that_replaces_stable_is_compared_with_the_time_before() -> None:
    stage = after_first_step(checked(ERRORS)).later(minutes=31).settle().through("100pct").settle()
    assert "[30m] @ " in metrics_section(stage)


def test_no_queries_are_asked_for_before_the_candidate_has_traffic() -> None:
    stage = RoutedStage(groups("vllm:1"), routed_policy(*checked(ERRORS).steps)).settle().through("attach")
    stage.source(groups("vllm:2")).settle().through("1").settle()
    assert metrics_section(stage).endswith("has no traffic yet, so its checks have nothing to measure.")
    assert "run these queries" in metrics_section(stage.through("1-traffic").settle())

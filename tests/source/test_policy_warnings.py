"""Steps and checks that cannot take effect get a warning, and the forecast behind it matches the planner."""

import json
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.diff.read_side import read_side
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.workloads.registry import known_kinds
from tests.cli.shell import create_team, run
from tests.planner.support.stage import Stage
from tests.programs import program
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.source.policy_files import ADOPT, CHAT, GRAPH, HEADER, PARALLEL, ROUTE, files, write
from tests.source.source_repo import SourceRepo, policy

FOLDER = '{gitops-rollout.io/folder: "true"}'
EVALUATION = "checks: [{name: eval, external: true, beforeTraffic: true}]"
FAILED, TOTAL = 'sum(rate(r{{pods},code="500"}[5m]))', "sum(rate(r{{pods}}[5m]))"


def with_replicas(replicas: int) -> str:
    return CHAT.replace("replicas: 4", f"replicas: {replicas}")


def query(expression: str, limit: str = "max: 0.01") -> str:
    return f"checks: [{{name: mine, query: '{expression}', {limit}}}]"


def validate(*paths: Path, kthena: str = "v1.1") -> list[Any]:
    result = run("validate", *paths, "--kthena", kthena, "-o", "json")
    assert result.code == 0, result.out
    return [
        warning
        for warning in result.json["warnings"]
        if warning["code"].startswith(("STEPS", "CHECK", "POLICY"))
    ]


def short_id(value: str) -> str:
    return "graph" if value == GRAPH else "serving" if "\n" in value else value[-30:]


@pytest.mark.parametrize(
    ("workload", "fields", "path", "words"),
    [
        (GRAPH, "steps: [10%, 50%, 100%]", "steps", "write strategy: Parallel"),
        (GRAPH, "steps: [{replicas: 10%, checks: [errors]}, 100%]", "steps", "check errors of step 10pct"),
        (CHAT, "steps: [10%, 25%, 100%]", "steps[0]", "step 10pct is skipped for step 25pct"),
        (CHAT, "steps: [{replicas: 1, soak: 1h}, 25%, 100%]", "steps[0]", "the 1h soak of step 1"),
        (CHAT, "proof: Cluster, steps: [1, {replicas: 25%, gate: Automatic}, 100%]", "steps[0]", "automatic"),
        (with_replicas(1), f"{PARALLEL}, steps: [1, 100%]", "steps[0]", "skipped for step 100pct"),
        (with_replicas(1), f"{ROUTE}, steps: [50%, 100%]", "steps", "cannot split a single replica"),
        (CHAT, ROUTE + ", steps: [{replicas: 1, traffic: {weight: 50}}, 100%]", "steps[0]", "only 25 %"),
        (CHAT, f"{PARALLEL}, {ROUTE}, steps: [4, 100%]", "steps[1]", "already takes all the traffic"),
        (serving(), "checks: [ttft]", "checks[0]", "write engine"),
        (serving(image="lmsysorg/sglang:1"), "checks: [ttft, truncated]", "checks[1]", "has no metric"),
        (CHAT, "proof: Manual, failureThreshold: 5", "failureThreshold", "Manual proof"),
        (
            CHAT,
            "checks: [errors], steps: [{replicas: 100%, checks: []}]",
            "checks[0]",
            "turns it off",
        ),
        (
            CHAT,
            ROUTE + ", steps: [{replicas: 1, traffic: {weight: 0}, checks: [itl]}, 100%]",
            "steps[0].checks[0]",
            "none",
        ),
        (CHAT, f"{ROUTE}, {HEADER}, {query(f'{FAILED} / {TOTAL}')}", "checks[0]", "canary header"),
        (CHAT, "steps: [1, 100%], " + query("max(q{{pods}}) - max(q{{stable}})"), "checks[0]", "step 100pct"),
        (CHAT, EVALUATION, "checks[0]", "write route"),
        (
            CHAT,
            ROUTE + ", checks: [{name: a, external: true}], steps: [{replicas: 1, traffic: {}}, 100%]",
            "checks[0]",
            "add header: true",
        ),
        (
            CHAT,
            f"{ROUTE}, steps: [1, {{replicas: 100%, {EVALUATION}}}]",
            "steps[1].checks[0]",
            "step 1 sends",
        ),
        (GRAPH, query('q{gitops_rollout_io_revision="{revision}"}'), "checks[0]", "role revision"),
        (CHAT, query('max(q{namespace="{namespace}"})'), "checks[0]", "does not select the candidate"),
        (CHAT, query(f"({FAILED} / {TOTAL}) >= 0 or vector(0)"), "checks[0]", "no series"),
        (CHAT, query(f"100 * ({FAILED} OR on() vector(0))"), "checks[0]", "no series"),
        (CHAT, query(f"{FAILED} / {TOTAL}", "max: 1"), "checks[0]", "from 0 to 1"),
        (CHAT, query("max(q{{pods}}) < 5", "max: 5"), "checks[0]", "within its limits"),
        (CHAT, query(TOTAL, "min: 0"), "checks[0]", "within its limits"),
        (CHAT, "checks: [{preset: ttft, max: 500}]", "checks[0]", "500ms"),
        (CHAT, "checks: [{preset: errors, min: 0}]", "checks[0]", "no upper limit"),
    ],
    ids=short_id,
)
def test_one_warning_names_the_field(
    tmp_path: Path, workload: str, fields: str, path: str, words: str
) -> None:
    (warning,) = validate(write(tmp_path, files(workload, fields)))
    assert (warning["file"], warning["path"]) == (f"{tmp_path}/policy.yaml", f"spec.{path}")
    assert words in warning["message"]


@pytest.mark.parametrize(
    ("workload", "fields"),
    [
        (CHAT, "steps: [1, 25%, 50%, 100%], soak: 10m, checks: [errors, ttft, itl, truncated]"),
        (CHAT, "checks: [{preset: ttft, maxRatio: 1.5, onFailure: Rollback}]"),
        (CHAT, f"{ROUTE}, {HEADER}, checks: [errors]"),
        (CHAT, f"{ROUTE}, {HEADER}, {EVALUATION}"),
        (CHAT, query(f"({FAILED} or vector(0)) / {TOTAL}")),
        (CHAT, query(f"{TOTAL} or vector(0)", "min: 1")),
        (with_replicas(0), "steps: [10%, 50%, 100%]"),
        (with_replicas(1), "replicasFrom: Cluster, steps: [10%, 50%, 100%]"),
        (GRAPH, f"{PARALLEL}, {ROUTE}, steps: [5%, 10%, 50%, 100%], checks: [errors, ttft]"),
        (GRAPH, "checks: [errors]"),
    ],
    ids=short_id,
)
def test_a_sensible_policy_gets_no_warning(tmp_path: Path, workload: str, fields: str) -> None:
    assert validate(write(tmp_path, files(workload, fields))) == []


@pytest.mark.slow
@pytest.mark.derived
def test_the_examples_get_no_warning() -> None:
    program("kubectl")  # one example is a kustomization
    assert [warning for folder in sorted(ROOT.glob("examples/*/specs")) for warning in validate(folder)] == []


def test_a_warning_points_to_a_policy_in_another_folder(tmp_path: Path) -> None:
    shared = write(tmp_path / "shared", {"p.yaml": policy("p", "{steps: [{replicas: 1, soak: 1h}, 100%]}")})
    (warning,) = validate(write(tmp_path / "team", {"chat.yaml": serving(policy="p")}), shared, kthena="v1.0")
    assert (warning["file"], warning["path"]) == (f"{shared}/p.yaml", "spec.steps")
    assert "the 1h soak of step 1" in warning["message"]


def test_a_query_is_examined_without_a_workload(tmp_path: Path) -> None:
    (warning,) = validate(write(tmp_path, {"p.yaml": policy("p", f"{{{query('max(q)')}}}")}))
    assert warning["code"] == "CHECK_CANNOT_FAIL"


def test_a_policy_on_another_kind_is_reported(tmp_path: Path) -> None:
    other = serving(policy="p").replace("ModelServing", "LeaderWorkerSet").replace("serving.volcano.sh", "io")
    assert [warning["code"] for warning in validate(write(tmp_path, {"lws.yaml": other}))] == [
        "POLICY_IGNORED"
    ]


def test_diff_warns_when_the_fault_is_new_or_a_rollout_follows(tmp_path: Path) -> None:
    plain = write(tmp_path / "a", {"workload.yaml": GRAPH})
    stepped = write(tmp_path / "b", files(GRAPH, "steps: [10%, 100%]"))
    changed = write(tmp_path / "c", files(GRAPH.replace("1.1.0", "1.2.0"), "steps: [10%, 100%]"))
    pairs = ((plain, stepped), (stepped, stepped), (stepped, changed))
    assert ["STEPS_NOT_KEPT" in run("diff", *pair, "-o", "json").out for pair in pairs] == [True, False, True]


def test_a_pass_knows_that_its_pipeline_has_manual_proof(tmp_path: Path) -> None:
    team = create_team(tmp_path)
    team.commit(files(CHAT, "checks: [{preset: errors, onFailure: Rollback}]"))
    for command in (["once"], ["plan", "--explain-policy"], ["status"]):
        warnings = team.json(*command)["warnings"]
        assert "CHECK_INEFFECTIVE" in json.dumps(warnings)


def test_cluster_proof_needs_a_prometheus(repo: SourceRepo) -> None:
    repo.write({"specs/chat.yaml": CHAT, "specs/p.yaml": policy("p", "{checks: [errors]}", FOLDER)})
    source = replace(repo.read(), allows_cluster_proof=True, defaults_to_cluster_proof=True)
    (key,) = source.specs
    (warning,) = replace(source, has_metrics=False).policy(key).warnings
    assert "`metrics:`" in warning.message
    assert replace(source, has_metrics=True).policy(key).warnings == ()


@pytest.mark.slow
@pytest.mark.parametrize("steps", ["[10%, 25%, 3, 50%, 90%, 100%]", "[1, 2, 7, 100%]"])
@pytest.mark.parametrize(
    ("workload", "fields"),
    [
        (CHAT, "soak: 0s"),
        (CHAT, PARALLEL),
        (CHAT, f"{ROUTE}, {ADOPT}"),
        (with_replicas(2), f"{ROUTE}, {ADOPT}"),
        (CHAT, f"{PARALLEL}, {ROUTE}"),
        (GRAPH, "soak: 0s"),
        (GRAPH, f"{PARALLEL}, {ROUTE}"),
    ],
    ids=short_id,
)
def test_the_forecast_matches_the_planner(tmp_path: Path, workload: str, fields: str, steps: str) -> None:
    workload = workload.replace("assist", "chat")
    with ExitStack() as stack:
        folder = write(tmp_path, files(workload, f"{fields}, steps: {steps}"))
        side = read_side(stack, str(folder), "", known_kinds(Kthena.V1_1))
        ((key, spec),) = side.source.specs.items()
        explained, kind = side.policy(key), side.kinds[key.kind]
    assert not explained.problems
    stage = type("Played", (Stage,), {"kind": kind, "key": key})(None, explained.policy)
    weights = {}
    for version in ("1.1.0", "1.2.0"):
        stage.source(yaml.safe_load(workload.replace("1.1.0", version))).settle()
        while stage.gate is not None:
            published = stage.merge().settle().state.published
            if published.step is not None:
                weights[published.step] = published.weight
    forecast = StepForecast(explained.policy, kind.under(explained.policy.strategy), spec)
    assert forecast.weight_by_taken_step == weights

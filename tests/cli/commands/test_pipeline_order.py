"""Test the `after` setting: production is offered a revision only once it is stable in staging."""

from pathlib import Path

import pytest

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.parsing import read_settings
from tests import gitrepo
from tests.cli.shell import CommandResult, Team, create_team, run
from tests.programs import program
from tests.reconcile.support.specs import config, policy, serving
from tests.source.helm.charts import SERVING, chart, release

pytestmark = pytest.mark.slow

CHAT = ("ms/chat", "-n", "serving")


def write_settings(team: Team) -> Path:
    """Write settings for staging and production, each with its own source folder and output root."""
    lines = [f"cache: {team.folder / 'cache'}", "pipelines:"]
    for name, after in (("staging", "[]"), ("production", "[staging]")):
        lines += [f"- name: {name}", f"  after: {after}", "  kthena: v1.1", "  configMaps: Versioned"]
        lines += [f"  source: {{url: '{team.source}', paths: [{name}]}}"]
        lines += [f"  output: {{url: '{team.output}', root: {name}}}"]
    path = team.folder / "settings.yaml"
    path.write_text("\n".join(lines), encoding="utf-8")
    return path


@pytest.fixture
def team(tmp_path: Path) -> Team:
    """A team with engine:1 published in both pipelines."""
    team = create_team(tmp_path)
    commit_image(team, "engine:1")
    for name in ("staging", "production"):
        assert run_on_pipeline(team, name, "once").code == 0
    return team


def commit_image(team: Team, image: str, *names: str) -> None:
    files = {f"{name}/chat.yaml": serving(image=image) for name in names or ("staging", "production")}
    gitrepo.commit_files(team.source, "main", files)


def run_on_pipeline(team: Team, pipeline: str, *words: str) -> CommandResult:
    return run(*words, "--config", write_settings(team), "--pipeline", pipeline)


def test_production_waits_until_the_revision_is_stable_in_staging(team: Team) -> None:
    commit_image(team, "engine:2")
    for _ in ("staging has not seen it", "staging's gate is open"):
        printed = " ".join(run_on_pipeline(team, "production", "once").out.split())
        assert "waiting for staging, where ms/chat -n serving has not started this change" in printed
        run_on_pipeline(team, "staging", "once")
    for _ in ("all", "complete"):
        run_on_pipeline(team, "staging", "gate", "approve", *CHAT)
    assert "needs approval: update all pods" in run_on_pipeline(team, "production", "once").out


def test_production_does_not_wait_for_the_replicas_gate_of_staging(team: Team) -> None:
    files = {
        "staging/scaled.yaml": policy("scaled", "{replicasFrom: Cluster}"),
        "staging/chat.yaml": serving(image="engine:1", policy="scaled"),
        "production/chat.yaml": serving(image="engine:1") + "            args: [--production]\n",
    }
    gitrepo.commit_files(team.source, "main", files)
    assert "needs approval: gate replicas" in run_on_pipeline(team, "staging", "once").out
    assert "needs approval: update all pods" in run_on_pipeline(team, "production", "once").out


def test_abort_does_not_wait_for_staging(team: Team) -> None:
    commit_image(team, "engine:2")
    run_on_pipeline(team, "staging", "once")
    for _ in ("all", "complete"):
        run_on_pipeline(team, "staging", "gate", "approve", *CHAT)
    run_on_pipeline(team, "production", "once")
    run_on_pipeline(team, "production", "gate", "approve", *CHAT)
    commit_image(team, "engine:3", "staging")
    run_on_pipeline(team, "staging", "once")
    assert "RollingBack" in run_on_pipeline(team, "production", "abort", *CHAT).out


def test_workload_absent_from_staging_does_not_wait_and_everybody_is_warned(team: Team) -> None:
    for image in ("engine:1", "engine:2"):
        gitrepo.commit_files(team.source, "main", {"production/own.yaml": serving("own", image)})
        result = run_on_pipeline(team, "production", "once")
    assert "ms/own  step 1/1  needs approval" in result.out
    warning = "no counterpart is found in staging"
    assert warning in result.out + result.err
    status = run_on_pipeline(team, "production", "status")
    assert warning in status.out + status.err
    (gate,) = gates(team)
    assert f"- Warning: {warning}" in gitrepo.git(team.output, "log", "-1", "--format=%B", gate)
    doctor = run_on_pipeline(team, "production", "doctor", "-o", "json")
    rows = {row["check"]: row for row in doctor.json["checks"]}
    assert (doctor.code, warning in rows["after staging: ms/own -n serving"]["what"]) == (0, True)
    assert rows["after staging"]["what"] == "found the counterpart of 1 workload"


def test_doctor_checks_every_pipeline(team: Team) -> None:
    commit_image(team, "engine:2")
    result = run("doctor", "--config", write_settings(team), "-o", "json")
    assert (result.code, {each["pipeline"] for each in result.json}) == (0, {"staging", "production"})


def gates(team):
    return [name for name in gitrepo.branches(team.output) if "/gate/" in name]


def production_workload(team, name):
    workloads = run_on_pipeline(team, "production", "once", "-o", "json").json["workloads"]
    return next(workload for workload in workloads if workload["name"] == name)


def test_the_annotation_names_the_counterpart_or_says_that_there_is_none(team: Team) -> None:
    def outcome(counterpart, image="engine:2"):
        annotation = f"  annotations: {{gitops-rollout.io/counterpart: '{counterpart}'}}\n"
        spec = serving("own", image).replace("spec:", f"{annotation}spec:", 1)
        gitrepo.commit_files(team.source, "main", {"production/own.yaml": spec})
        workload = production_workload(team, "own")
        assert "COUNTERPART_UNKNOWN" not in str(workload)
        return str(workload)

    outcome("none", "engine:1")
    commit_image(team, "engine:2", "staging")
    assert "staging, where ms/chat -n serving has not started" in outcome("staging=ms/chat")
    assert "staging, which has no ms/gone -n serving" in outcome("ms/gone")
    assert "'chat' is not a workload" in outcome("chat")
    assert gates(team) == []
    assert "WaitingForGate" in outcome("none")


def test_a_rollback_in_staging_closes_the_open_gate(team: Team) -> None:
    commit_image(team, "engine:2")
    run_on_pipeline(team, "staging", "once")
    for _ in ("all", "complete"):
        run_on_pipeline(team, "staging", "gate", "approve", *CHAT)
    for _ in ("opens the gate", "could be cached"):
        run_on_pipeline(team, "production", "once")
    assert run_on_pipeline(team, "staging", "rollback", *CHAT).code == 0
    assert "waiting for staging" in run_on_pipeline(team, "production", "once").out


def test_overlays_that_rename_a_shared_base_wait_for_staging(tmp_path):
    program("kustomize")
    team = create_team(tmp_path)
    overlays = {
        f"{name}/kustomization.yaml": f"resources: [../base]\nnamePrefix: {prefix}-\nnamespace: {prefix}\n"
        for name, prefix in (("staging", "test"), ("production", "live"))
    }
    base = {"base/kustomization.yaml": "resources: [chat.yaml]\n", "base/chat.yaml": serving()}
    gitrepo.commit_files(team.source, "main", {**base, **overlays})
    for image in ("engine:1", "engine:2"):
        gitrepo.commit_files(team.source, "main", {"base/chat.yaml": serving(image=image) + "# edited\n"})
        run_on_pipeline(team, "staging", "once")
        result = run_on_pipeline(team, "production", "once")
    assert "staging, where ms/test-chat -n test has not started" in " ".join(result.out.split())

    staging = ("ms/test-chat", "-n", "test")
    run_on_pipeline(team, "staging", "abort", *staging)
    assert "ms/test-chat -n test was aborted" in " ".join(
        run_on_pipeline(team, "production", "once").out.split()
    )
    gitrepo.commit_files(team.source, "main", {"staging/kustomization.yaml": "resources: ["})
    held = " ".join(run_on_pipeline(team, "production", "once").out.split())
    assert "partly unreadable and may hold the counterpart: repair it, or annotate" in held
    assert gates(team) == []

    gitrepo.commit_files(team.source, "main", overlays)
    run_on_pipeline(team, "staging", "gate", "retry", *staging)
    for _ in ("all", "complete"):
        run_on_pipeline(team, "staging", "gate", "approve", *staging)
    result = run_on_pipeline(team, "production", "once")
    assert ("needs approval: update all pods" in result.out, "COUNTERPART" in result.out + result.err) == (
        True,
        False,
    )


@pytest.mark.parametrize("after", ["production", "nowhere"])
def test_after_refuses_cycles_and_unknown_pipelines(after: str) -> None:
    pipeline: Object = {
        "name": "production",
        "after": [after],
        "source": {"url": "/a"},
        "output": {"url": "/b"},
    }
    with pytest.raises(BadSettings, match="forms a cycle, or is not a pipeline"):
        read_settings({"pipelines": [pipeline]})


def pass_both(team, files):
    """Commit the files, run a pass of staging and then of production, and return the second one's output."""
    gitrepo.commit_files(team.source, "main", files)
    assert run_on_pipeline(team, "staging", "once").code == 0
    result = run_on_pipeline(team, "production", "once")
    return " ".join((result.out + result.err).split())


def test_a_change_to_a_config_map_of_the_base_waits_for_staging(tmp_path):
    program("kustomize")
    team = create_team(tmp_path)
    files = {
        "base/kustomization.yaml": "resources: [chat.yaml, engine.yaml]\n",
        "base/chat.yaml": serving() + "            envFrom: [{configMapRef: {name: engine}}]\n",
        "base/engine.yaml": config("engine", "before"),
        "staging/kustomization.yaml": "resources: [../base]\nnamePrefix: test-\n",
        "production/kustomization.yaml": "resources: [../base]\nnamePrefix: live-\n",
    }
    pass_both(team, files)
    printed = pass_both(team, {"base/engine.yaml": config("engine", "changed")})
    assert "staging, where ms/test-chat -n serving has not started" in printed
    applied = [path for path in gitrepo.paths(team.output) if path.startswith("production/serving/_others/")]
    assert applied
    assert not any("changed" in gitrepo.read(team.output, "main", path) for path in applied)
    for _ in ("all", "complete"):
        run_on_pipeline(team, "staging", "gate", "approve", "ms/test-chat", "-n", "serving")
    assert "needs approval: update all pods" in run_on_pipeline(team, "production", "once").out


def test_releases_of_one_chart_wait_for_staging_whatever_their_names_and_values(tmp_path):
    program("helm")
    team = create_team(tmp_path)
    releases = {
        "staging/chat.yaml": release("chat-test", "values: {tag: small}", namespace="test"),
        "production/chat.yaml": release("chat-live", "values: {tag: large}"),
        "production/embed.yaml": release("embed"),
    }
    pass_both(team, {**chart(serving=SERVING), **releases})
    printed = pass_both(team, chart(serving=SERVING.replace("engine:", "newer:")))
    assert printed.count("waiting for staging, where ms/chat-test -n test has not started") == 2
    # Only the release with an unrelated name is in doubt.
    assert (printed.count("COUNTERPART_UNKNOWN"), "production/embed.yaml: metadata" in printed) == (1, True)

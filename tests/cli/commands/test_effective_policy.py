"""All commands agree on a workload's policy, and `diff` shows every value of it that changes."""

import json
from contextlib import ExitStack

import pytest

from gitops_rollout.api.policy.check_entries import CheckSpec
from gitops_rollout.api.policy.merge import PolicySelection, merge_policy
from gitops_rollout.api.policy.parsing import read_rollout
from gitops_rollout.forge.previews.simulation import simulate_rollout
from gitops_rollout.output.render.diff_text import change_line
from gitops_rollout.preview.diff.policies import compare_policies
from gitops_rollout.preview.diff.read_side import NO_PIPELINE, read_side
from gitops_rollout.preview.diff.workloads import compare_workloads
from gitops_rollout.workloads.registry import KINDS
from tests.api.policy.field_values import EXAMPLES, NOT_MERGED, PROPERTIES, values_of
from tests.cli.shell import run
from tests.reconcile.support.specs import policy, routed, serving

ERRORS = {"preset": "errors"}
PROBE = {"preset": "probe"}
CHECK_EDITS = {
    "name": (ERRORS, "one", "two", "one → two"),
    "query": ({"name": "own", "max": 1}, "up", "down", "up → down"),
    "preset": ({"name": "own", "max": 1}, "ttft", "itl", "ttft → itl"),
    "engine": (ERRORS, "vllm", "sglang", "VLLM → SGLANG"),
    "max": (ERRORS, "1%", "50%", "0.01 → 0.5"),
    "min": ({"name": "own", "query": "up"}, 0.9, 0.1, "0.9 → 0.1"),
    "onFailure": (ERRORS, "Rollback", "Hold", "Rollback → Hold"),
    "warmup": (ERRORS, "1m", "9m", "1m → 9m"),
    "lowTraffic": (ERRORS, "Hold", "Pass", "(none) → Pass"),
    "minRequests": (ERRORS, 100, 0, "100 → 0"),
    "maxRatio": (PROBE, 2.5, 9.5, "2.5 → 9.5"),
    "beforeTraffic": ({"name": "own", "external": True}, True, False, "true → (none)"),
    "requests": (PROBE, "hard", "easy", "hard → easy"),
    "renamedModels": (PROBE, {"a": "b"}, {"a": "c"}, "b → c"),
    "ignoredModels": (PROBE, ["a"], ["*"], '["a"] → ["*"]'),
    "contextLength": (PROBE, 512, 1024, "512 → 1024"),
    "loadTest": (PROBE, True, False, "loadTest"),
    "compareAnswers": (PROBE, True, False, "compareAnswers"),
    "vectorLength": (PROBE, 384, 768, "384 → 768"),
    "answerChanges": (PROBE, ["noTools"], ["noUsage"], '["noTools"] → ["noUsage"]'),
    "timeout": (PROBE, "10s", "1m", "10s → 1m"),
}


def rollout(spec):
    return {
        "apiVersion": "gitops-rollout.io/v1alpha1",
        "kind": "RevisionRollout",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": {"workload": "ms/chat", **spec},
    }


def merge(spec):
    document, problems = read_rollout(
        rollout({"proof": "Cluster", **spec}), "serving", {"ms": "ModelServing"}
    )
    assert problems == ()
    return merge_policy(PolicySelection(rollout=document), {})


def show(old, new):
    return "\n".join(map(change_line, compare_policies(merge(old), merge(new))))


def write(folder, files):
    folder.mkdir()
    for name, content in files.items():
        (folder / name).write_text(content)
    return folder


@pytest.mark.parametrize("name", sorted(PROPERTIES.keys() - NOT_MERGED))
def test_every_field_of_a_policy_is_compared(name):
    for value in values_of(name):
        differs = merge({name: value}).policy != merge({}).policy
        assert (f"policy/{name.removesuffix('Graph')}" in show({}, {name: value})) == differs


@pytest.mark.parametrize(
    "name", sorted(CheckSpec.model_json_schema()["properties"].keys() - {"noData", "external"})
)
def test_every_setting_of_a_check_is_shown_once_with_both_values(name):
    base, old, new, shown = CHECK_EDITS[name]
    specs = [{"steps": [1, "100%"], "checks": [{**base, name: value}]} for value in (old, new)]
    assert show(*specs).count(shown) == 1


def test_a_field_that_the_strategy_ignores_has_no_value():
    parallel = {"strategy": "Parallel", "renames": "Accepted", "capacity": {"maxSurge": 1}}
    assert show(parallel, {"strategy": "InPlace"}) == "policy/strategy: Parallel → InPlace"
    assert "policy/capacity: (none) → maxSurge 1" in show({"strategy": "InPlace"}, parallel)


def test_a_resized_step_does_not_hide_its_other_changes():
    old = {"replicas": "10%", "soak": "1h", "checks": [{"name": "own", "external": True}]}
    new = {"replicas": "20%", "gate": "Once", "checks": [{"name": "own", **ERRORS}]}
    shown = show({"steps": [old, "100%"]}, {"steps": [new, "100%"]})
    for line in ("soak: 1h → 0s", "gate: Merge → Once", "checks[own].external: true → (none)"):
        assert f"policy/steps[20pct].{line}" in shown


def test_a_repaired_policy_is_shown_in_place_of_an_unknown_one(tmp_path):
    old = write(tmp_path / "old", {"chat.yaml": serving(policy="steps")})
    new = write(tmp_path / "new", {"chat.yaml": serving(policy="steps"), "p.yaml": policy(spec="{soak: 1m}")})
    assert "policy/soak: (unknown) → 1m" in run("diff", old, new).out


def test_switching_tls_off_is_shown():
    (plain,) = EXAMPLES["routerPolicy"]
    shown = show({"routerPolicy": {**plain, "tls": {}}}, {"routerPolicy": plain})
    assert shown == "policy/routerPolicy.tls: {} → (none)"


def test_diff_shows_a_weakened_check_and_a_removed_route(tmp_path):
    strict = routed() + "  checks: [{preset: errors, engine: vllm, max: 1%}]\n"
    lax = json.dumps(rollout({"checks": [{**ERRORS, "engine": "vllm", "max": "50%"}]}))
    old = write(tmp_path / "old", {"chat.yaml": serving(), "own.yaml": strict})
    new = write(tmp_path / "new", {"chat.yaml": serving(), "own.yaml": lax})
    shown = run("diff", old, new, "--kthena", "v1.1").out
    assert "policy/checks[errors].max: 0.01 → 0.5" in shown
    assert "policy/gateway: chat" in shown


@pytest.mark.parametrize("is_known", [True, False])
def test_the_commands_agree_beside_a_broken_file(team, tmp_path, is_known):
    own = json.dumps(rollout({"steps": [{"name": "canary", "replicas": 1}, "100%"]}))
    files = {"values.yaml": "retention: 7d\n", "own.yaml": own if is_known else own[:-1]}
    for name in ("old", "new"):
        files["chat.yaml"] = serving(image=f"engine:{name}")
        write(tmp_path / name, files)
        team.commit(files)
        (passed,) = team.json("once")["workloads"]
    gate = passed["gate"] or {}
    assert gate.get("step") == "canary" if is_known else not gate or gate["closed"]

    (explained,) = team.json("plan", "--explain-policy")["policies"].values()
    assert "canary: 1" in explained[0]["value"] if is_known else explained == []

    (compared,) = run("diff", tmp_path / "old", tmp_path / "new", "-o", "json").json["workloads"]
    validated = run("validate", tmp_path / "new", "-o", "json").json
    for problems in (passed["errors"], compared["warnings"], validated["errors"]):
        unknown = [problem["message"] for problem in problems if problem["code"] == "POLICY_UNKNOWN"]
        assert ["own.yaml" in message for message in unknown] == ([] if is_known else [True])

    with ExitStack() as stack:
        sides = [read_side(stack, str(tmp_path / name), "", KINDS) for name in ("old", "new")]
        (workload,) = compare_workloads(*sides)
        assert (simulate_rollout(workload, *sides, NO_PIPELINE) is not None) == is_known

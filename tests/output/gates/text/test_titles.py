"""A gate's title names the flag or variable that its revision changes."""

import pytest
import yaml

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.output.gates.text.changed_settings import describe_changed_field, describe_changed_setting
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.title_and_summary import gate_title
from gitops_rollout.reconcile.report.workload_view import view_of
from tests import gitrepo
from tests.planner.support import graphs
from tests.planner.support.observed import NEW, attached
from tests.planner.support.routed import step
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World


def shell(script):
    return {"command": ["sh", "-c"], "args": [script]}


def env(**values):
    return {"env": [{"name": name, "value": value} for name, value in values.items()]}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ({"args": ["--a", "1", "--len", "8"]}, {"args": ["--a", "1", "--len", "16"]}, "--len 16"),
        ({"args": ["--len=8"]}, {"args": ["--len=-1"]}, "--len -1"),
        ({"args": ["--len", "8"]}, {"args": ["--eager", "--len", "8"]}, "--eager"),
        ({"args": ["--eager", "--len", "8"]}, {"args": ["--len", "8"]}, "without --eager"),
        ({"args": ["--a", "1", "--b", "1"]}, {"args": ["--a", "2", "--b", "2"]}, "--a 2 and 1 more"),
        (shell("serve m \\\n --len 8 && x"), shell("serve m \\\n --len '16' && x"), "--len 16"),
        (shell("LEVEL=info serve"), shell("LEVEL=debug serve"), "LEVEL=debug"),
        (shell("serve one"), shell("serve two"), "two"),
        (
            {"args": ["--model", "a"]},
            {"args": ["--model", f"/mnt/{'models/' * 6}chat-9b"]},
            "--model chat-9b",
        ),
        ({"args": ["--config", '{"a": 1}']}, {"args": ["--config", '{"a": 2}']}, "--config changed"),
        ({"args": ["--tag", "a"]}, {"args": ["--tag", "@team"]}, "--tag changed"),
        (env(LEVEL="info"), env(LEVEL="debug"), "LEVEL=debug"),
        (env(HF_TOKEN="first"), env(HF_TOKEN="second"), "HF_TOKEN changed"),
        ({"args": ["--api-key", "first"]}, {"args": ["--api-key", "second"]}, "--api-key changed"),
        (shell("serve --api-key first"), shell("serve --api-key 'x -second y'"), "--api-key changed"),
        (env(HF_TOKEN="same", LEVEL="info"), env(HF_TOKEN="same", LEVEL="debug"), "LEVEL=debug"),
        (env(URL="http://a"), env(URL="http://ada:second@a"), "URL changed"),
    ],
)
def test_the_changed_setting_is_named_without_any_credential(old, new, expected):
    assert describe_changed_setting({"containers": [new]}, {"containers": [old]}) == expected


@pytest.mark.parametrize(
    ("path", "new", "expected"),
    [
        ("server/containers[main]/resources.limits.memory", "16Gi", "resources.limits.memory 16Gi"),
        ("server/tolerations[2]", {"key": "gpu"}, "tolerations"),
        ("server/annotations[example.com/token]", "***", "annotations[example.com/token]"),
    ],
)
def test_any_other_field_is_named_with_its_value(path, new, expected):
    assert describe_changed_field(path, new) == expected


def offer(world):
    for length in ("8192", "16384"):
        spec = yaml.safe_load(serving(policy="steps"))
        (role,) = spec["spec"]["template"]["roles"]
        role["entryTemplate"]["spec"]["containers"][0]["args"] = ["--max-model-len", length]
        world.commit({"specs/steps.yaml": policy(), "specs/chat.yaml": yaml.safe_dump(spec)})
        world.settle()


def last_commit(world, part):
    return gitrepo.git(world.output, "log", "-1", f"--format={part}", world.gate()).strip()


@pytest.mark.slow
def test_a_title_names_the_flag_and_its_new_value(tmp_path):
    world = World(tmp_path)
    offer(world)
    assert last_commit(world, "%s").endswith("→ --max-model-len 16384")
    with world.open() as runner:
        (report,) = runner.status(world.now).workloads
    assert view_of(report, world.now).change.summary == "--max-model-len 16384"


@pytest.mark.slow
def test_a_gate_with_the_title_of_an_earlier_release_stays_open(tmp_path, monkeypatch):
    world = World(tmp_path)
    with monkeypatch.context() as earlier:
        earlier.setattr(
            "gitops_rollout.output.gates.text.step_phrases.describe_changed_setting", lambda *_: ""
        )
        offer(world)
    before = last_commit(world, "%H %s")
    world.commit({"specs/other.yaml": serving("other")})
    world.settle()
    assert (last_commit(world, "%H %s"), "(args 16384)" in before) == (before, True)


@pytest.mark.parametrize(
    ("weight", "share"), [(25, "all replicas, 25% of traffic →"), (100, "all replicas →")]
)
def test_a_title_with_all_replicas_shows_partial_traffic(weight, share):
    steps = [step(f"{percent}%", weight=percent) for percent in sorted({weight, 100})]
    sizes = dict.fromkeys(graphs.SIZES, 1)
    stage = (
        attached(graphs.policy(*steps, proof=Proof.CLUSTER), sizes).source(graphs.graph(NEW, sizes)).settle()
    )
    plan = stage.last.plan
    context = GateContext(
        plan.state, None, "", "", stage.kind.under(plan.state.strategy), plan.pruned_history
    )
    assert share in gate_title("chat", stage.gate, context)

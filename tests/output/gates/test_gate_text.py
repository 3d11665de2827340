"""The text of a gate: weakened policies, rollback notices, checklists, commands and masked credentials."""

import re
import shlex
from dataclasses import replace

import pytest
import yaml
from typer.testing import CliRunner

from gitops_rollout.cli.app import app
from gitops_rollout.output.gates.branches import GateOwner, read_open_gates
from gitops_rollout.output.gates.text.group_gate import render_group_message
from gitops_rollout.output.gates.text.pull_request_body import render_pull_request
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from gitops_rollout.service.history.events import read_events
from gitops_rollout.service.history.output_history import fetch_output_history
from tests import gitrepo
from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.team import create_team
from tests.reconcile.support.routes import route
from tests.reconcile.support.scenarios import merged_gate
from tests.reconcile.support.specs import policy, routed, serving
from tests.reconcile.support.world import codes, image, partition

pytestmark = pytest.mark.slow

SPEC = "rollouts/serving/chat/capacity/modelserving.yaml"
TWO_STEPS = {"specs/steps.yaml": policy(spec="{steps: [1, 100%]}")}


def message(world, gate=None):
    return gitrepo.git(world.output, "log", "-1", "--format=%B", gate or world.gate())


def title(world):
    return message(world).splitlines()[0]


def first_line(world):
    return message(world).splitlines()[2]


def offer(world, tag, policy_name="steps"):
    world.commit({"specs/chat.yaml": serving(image=f"engine:{tag}", policy=policy_name)})
    world.poll()


def merge_all(world):
    while world.gates():
        world.merge()
        world.poll()


@pytest.fixture
def resting(world):
    """A world in which `chat` is stable under a three-step policy."""
    world.commit({"specs/steps.yaml": policy()})
    offer(world, 1)
    return world


@pytest.fixture
def canary(world):
    """A world in which the first step of engine:2 is merged."""
    merged_gate(world)
    world.poll()
    return world


def test_a_removed_policy_annotation_is_the_first_line_of_the_gate(resting):
    offer(resting, 2, policy_name="")
    assert first_line(resting) == "- Policy weakened: 3 steps → 1"


def test_a_weaker_policy_is_named_until_a_rollout_has_completed_under_it(resting):
    resting.commit(TWO_STEPS)
    resting.poll()
    offer(resting, 2)
    assert first_line(resting) == "- Policy weakened: 3 steps → 2"
    resting.poll(Command.ABORT)
    offer(resting, 3)
    assert first_line(resting) == "- Policy weakened: 3 steps → 2"
    merge_all(resting)
    offer(resting, 4)
    assert "weakened" not in message(resting)


def test_weakening_a_policy_that_no_rollout_used_is_reported(world):
    offer(world, 1, policy_name="")
    world.commit({"specs/steps.yaml": policy()})
    offer(world, 1)
    offer(world, 2, policy_name="")
    assert first_line(world) == "- Policy weakened: 3 steps → 1"


def test_a_step_lists_what_to_check(canary):
    checklist = message(canary).partition("By merging you confirm that:\n")[2].partition("\n\n")[0]
    candidate = re.search(r"Rollout-Revision: (\w+)", message(canary))[1]
    assert f"- every current replica of {candidate} is ready and serving;" in checklist
    assert "`kubectl describe -n serving modelserving/chat`" in message(canary)


def test_the_gate_after_an_abort_names_the_person_and_the_reason(canary):
    reason = "p99 is 9s, see HF_TOKEN=hf_abcdefghijklmnopqrstuvwxyz"
    canary.poll(Command(CommandKind.ABORT, by="Mel <mel@example.test>", reason=reason))
    line = first_line(canary)
    assert line.startswith("- Rollback: engine 2 was aborted by `Mel`: `p99 is 9s")
    assert "hf_abc" not in line
    assert title(canary) == "serving/chat (test) rollback complete: all replicas run engine 1"
    gitrepo.point(canary.output, canary.gate(), None)
    canary.replica().poll()
    assert first_line(canary) == line


def test_the_gate_after_an_abort_by_manual_edit_names_the_commit(canary):
    canary.edit({SPEC: canary.read(SPEC).replace("partition: 3", "partition: 4")}, "Stop the canary")
    canary.poll()
    assert first_line(canary) == "- Rollback: engine 2 was aborted by `Ada`: `Stop the canary`"


def test_the_gate_after_a_reverted_source_blames_nobody(canary):
    offer(canary, 1)
    assert first_line(canary) == "- Rollback: the source no longer specifies engine 2"


def test_the_gate_of_a_rollback_command_names_the_person_and_the_reason(canary):
    stable = yaml.safe_load(canary.read("rollouts/serving/chat/rollout.yaml"))["state"]["stable"]
    merge_all(canary)
    canary.poll(Command(CommandKind.ROLLBACK, revision=stable, by="Mel <mel@example.test>", reason="slow"))
    assert first_line(canary) == "- Rollback: to engine 1, requested by `Mel`: `slow`"


def test_an_edit_that_came_with_a_merged_gate_is_reported_and_reverted(resting):
    offer(resting, 2)
    gate = resting.gate()
    edited = resting.read(SPEC, gate).replace("partition: 3", "partition: 0").replace("engine:2", "hotfix")
    gitrepo.commit_files(resting.output, gate, {SPEC: edited})
    resting.merge(gate, "squash")
    assert "EDIT_PUT_BACK" in codes(resting.poll())
    assert (image(resting), partition(resting)) == ("engine:2", "3")


def test_a_credential_in_a_changed_spec_is_not_in_the_gate(resting):
    secret = "hf_abcdefghijklmnopqrstuvwxyz"
    spec = serving(policy="steps") + f"            env: [{{name: HF_TOKEN, value: {secret}}}]\n"
    gitrepo.commit_files(resting.source, "main", {"specs/chat.yaml": spec}, f"Set HF_TOKEN={secret}")
    resting.poll()
    assert "HF_TOKEN" in message(resting)
    assert secret not in message(resting)


def test_a_change_without_a_new_image_is_summarized_by_its_field(resting):
    spec = serving(image="engine:1", policy="steps") + "            args: [--fast]\n"
    resting.commit({"specs/chat.yaml": spec})
    resting.poll()
    assert re.search(r"^- Change: `\S+/args\[0\]`$", message(resting), re.MULTILINE)


def test_a_credential_in_a_route_filter_is_not_in_the_gate(world):
    secret_route = route().replace(
        "name: x-team, value: a", "name: Authorization, value: Bearer s3cret-value"
    )
    world.commit({"specs/chat.yaml": serving(), "specs/rollout.yaml": routed(route="chat")})
    world.commit({"specs/route.yaml": secret_route})
    world.settle()
    assert "Authorization" in message(world)
    assert "s3cret" not in message(world)


def test_a_group_leads_with_the_weakened_policy_and_lists_what_to_check(world):
    world.configure(gate_group=True)
    for tag, steps in ((1, {"specs/steps.yaml": policy()}), (2, TWO_STEPS)):
        names = ("chat", "search")
        world.commit({f"specs/{name}.yaml": serving(name, f"engine:{tag}", policy="steps") for name in names})
        world.commit(steps)
        world.poll()
    with world.open() as pipeline:
        owner = GateOwner(pipeline.committer, pipeline.pipeline.output.branch_and_root)
        gates = read_open_gates(pipeline.output, pipeline.output.refs(GATE_REF_PATTERN), owner)
    (group,) = (gate for gate in gates if gate.metadata.members)
    pull_request = render_pull_request(group, 0)
    assert pull_request.title == "2 workloads (test), step 1: engine 2"
    assert pull_request.body.startswith("- **Policy weakened:** 3 steps → 2 (serving/chat, serving/search)\n")
    assert pull_request.body.count("By merging you confirm") == 2
    released = group.message.replace(
        "all of them.", "all of them. To approve only one, merge its own branch."
    )
    assert render_pull_request(replace(group, message=released), 0) == pull_request
    assert "To abort it: `gitops-rollout abort ms/search -n serving --pipeline test`" in pull_request.body
    assert "-n serving --pipeline test --together" in group.message
    # The group is the same from the members' summaries alone, and from their prose alone.
    members = [gate for gate in gates if not gate.metadata.members]
    for texts in (
        lambda message: message.rpartition("\n\n")[2],
        lambda message: message.rpartition("\n\n")[0],
    ):
        rendered = render_group_message([replace(gate, message=texts(gate.message)) for gate in members])
        assert group.message.startswith(rendered)


def test_the_commands_of_a_gate_work_with_several_pipelines(world, tmp_path):
    source = {"url": str(world.source)}
    pipelines = [
        {"name": name, "source": source, "output": {"url": str(world.output), "branch": name}}
        for name in ("default", "prod")
    ]
    config = tmp_path / "gitops-rollout.yaml"
    config.write_text(yaml.safe_dump({"pipelines": pipelines, "cache": str(world.cache)}))

    def run(*arguments):
        result = CliRunner().invoke(app, [*arguments, "--config", str(config)])
        assert result.exit_code == 0, result.output

    for tag in (1, 2):
        world.commit({"specs/chat.yaml": serving(image=f"engine:{tag}")})
        run("once", "--pipeline", "default")
        run("once", "--pipeline", "prod")
    messages = [message(world, gate) for gate in world.gates()]
    assert len({text.splitlines()[0] for text in messages}) == 2
    for text in messages:
        run(*shlex.split(re.search(r"`gitops-rollout (abort [^`]*)`", text)[1]))
    assert world.gates() == []


def test_a_draft_is_not_pushed_again_when_only_its_wording_changes(tmp_path):
    with on_github(tmp_path) as ground:
        forge_team = create_team(ground, tmp_path)
        forge_team.commit({"specs/policy.yaml": policy(spec="{steps: [1, 100%], soak: 30m}")})
        forge_team.offer("vllm:2")
        forge_team.merge()
        forge_team.poll()
        before = forge_team.refs()
        assert forge_team.request().content.draft
        forge_team.configure(name="renamed")
        forge_team.poll()
        assert forge_team.refs() == before


def test_history_attributes_a_step_to_whoever_merged_its_gate(resting):
    offer(resting, 2)
    gate = resting.gate()
    rebased = re.sub(
        r"committer .*>",
        "committer Mel <mel@example.test>",
        gitrepo.git(resting.output, "cat-file", "commit", gate),
    )
    commit = gitrepo.git(
        resting.output, "hash-object", "-t", "commit", "-w", "--stdin", stdin=rebased.encode()
    )
    gitrepo.point(resting.output, "main", commit)
    resting.poll()
    with resting.open() as pipeline:
        people = [event.who for event in read_events(fetch_output_history(pipeline))]
    assert people[:2] == ["Mel <mel@example.test>", "Ada <ada@example.test> (source)"]

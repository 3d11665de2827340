"""A change to a ConfigMap is rolled out, aborted and rolled back like a new image."""

import shutil
from copy import replace

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.runner import open_pipeline
from tests import gitrepo
from tests.config_maps.support import HOME, chat, config_map, reading, rollback
from tests.reconcile.support.specs import policy
from tests.reconcile.support.world import codes
from tests.workloads.dynamograph.manifests import alpha_graph, component, frontend, graph, service
from tests.workloads.modelserving.manifests import role, serving

pytestmark = pytest.mark.slow

FREEZE = "apiVersion: gitops-rollout.io/v1alpha1\nkind: Freeze\nmetadata: {name: year-end}\n"
RESPELLED = """\
# Reviewed.
data: {a: "one"}
binaryData: {}
kind: ConfigMap
apiVersion: v1
metadata: {namespace: serving, name: engine, labels: {chart: llm-2}}
"""


def test_change_waits_at_a_gate_and_restarts_only_its_readers(running):
    running.settle()  # The cache now knows `chat` as unchanged.
    before = running.roles()
    report = running.push(engine=config_map("two"))
    assert running.reads() == {"plain one"}
    assert running.reads(branch=running.gate()) == {"copy two"}
    assert running.copies() == ["one", "two"]
    assert running.roles(running.gate())["prefill"] == before["prefill"]
    assert codes(report) == ["CONFIG_HELD"]


def test_change_to_a_copy_is_noticed_by_a_cached_pass(complete):
    complete.settle()
    report = complete.push(engine=config_map("three"))
    assert (complete.reads(), complete.reads(branch=complete.gate())) == ({"copy two"}, {"copy three"})
    assert (complete.plain(), codes(report)) == ("three", [])


def test_respelling_and_metadata_change_no_revision(running):
    head = running.head()
    running.push(engine=RESPELLED)
    assert running.changed(head) == ["rollouts/serving/_others/configmap-engine.yaml"]
    assert not running.gates()


def test_gate_shows_the_lines_of_a_config_map_that_pods_start_to_use(running):
    running.push(chat=chat(config="tuned"), tuned=config_map("batch: 8\napi_key: hunter2222\n", "tuned"))
    text = gitrepo.git(running.output, "log", "-1", "--format=%B", running.gate())
    assert "+ batch: 8" in text
    assert "hunter2222" not in text


def test_freeze_holds_the_change(running):
    running.push(engine=config_map("two"), freeze=FREEZE)
    assert (running.gates(), running.reads()) == ([], {"plain one"})


def test_change_waits_for_the_earlier_environment(running):
    gitrepo.make_bare(output := running.folder / "staging.git")
    staging = replace(running.pipeline, name="staging", output=OutputSettings(url=str(output)))
    running.configure(after=("staging",))
    running.settings = replace(running.settings, pipelines=(staging, running.pipeline))
    with open_pipeline(running.settings, staging) as earlier:
        earlier.run_pass(running.now)
    (workload,) = running.push(engine=config_map("two")).workloads
    assert (running.gates(), running.reads()) == ([], {"plain one"})
    assert "staging" in status_of(workload).message


def test_image_that_the_earlier_environment_runs_waits_for_no_config_map(running):
    """Staging's revision has no record of the content, and is still the one that the source asks for."""
    gitrepo.make_bare(output := running.folder / "staging.git")
    staging = replace(running.pipeline, name="staging", output=OutputSettings(url=str(output)))
    running.configure(after=("staging",))
    running.settings = replace(running.settings, pipelines=(staging, running.pipeline))
    running.commit({"specs/chat.yaml": chat("engine:2")})
    with open_pipeline(running.settings, staging) as earlier:
        earlier.run_pass(running.now)
    running.push(other=config_map("two", name="other"))
    assert len(running.gates()) == 1


def test_abort_restores_the_content_while_the_source_keeps_the_change(rolling):
    assert rolling.reads() == {"copy two"}
    rolling.poll(Command.ABORT)
    rolling.finish()
    assert rolling.state().get("candidate") is None
    assert rolling.reads() == {"plain one"}


def test_failed_check_restores_the_content(running):
    rules = "{steps: [1, 100%], soak: 10m, checks: [{name: eval, external: true, onFailure: Rollback}]}"
    running.configure(default_policy="checked")
    running.push(policy=policy("checked", rules), engine=config_map("two"))
    running.approve()
    state = running.state()
    assert running.reads() == {"copy two"}
    verdict = CheckVerdict("eval", state["offered"], state["attempt"], passed=False)
    running.poll(Command(CommandKind.CHECK, verdict=verdict))
    assert (running.state()["rejected"]["revision"], running.reads()) == (state["offered"], {"plain one"})


def test_deleted_workload_keeps_its_content_until_it_is_gone(rolling):
    rolling.push(other=chat(name="other", config="unrelated"))
    rolling.push(chat=None, engine=config_map("three"))
    while rolling.gates("chat/"):
        assert (rolling.plain(), rolling.copies()) == ("one", ["one", "two"])
        rolling.approve()
    assert (rolling.plain(), [path for path in rolling.tree() if HOME in path]) == ("three", [])


def test_reverting_the_content_returns_to_stable(rolling):
    stable = rolling.state()["stable"]
    rolling.push(engine=config_map("one"))
    rolling.finish()
    assert (rolling.state()["stable"], rolling.reads()) == (stable, {"plain one"})


def test_reverting_after_completion_returns_to_the_first_revision(complete):
    (first,) = complete.state()["stables"]
    complete.push(engine=config_map("one"))
    assert complete.state()["offered"] == first
    assert complete.reads(branch=complete.gate()) == {"copy one"}


@pytest.mark.parametrize("source", ["unchanged", "lost it", "broken", "unreachable"])
def test_rollback_restores_the_content_whatever_the_source_holds(complete, source):
    (first,) = complete.state()["stables"]
    if source == "unreachable":
        shutil.rmtree(complete.source)
    elif source != "unchanged":
        complete.commit({"specs/engine.yaml": None if source == "lost it" else "data: ["})
    complete.poll(rollback(first))
    complete.approve()
    assert complete.reads() == {"copy one"}


def test_controller_revision_keeps_its_data_when_it_moves_to_a_copy(stages):
    path = f"{HOME}/capacity/revisions/chat-{stages['running'].state()['stable']}.yaml"
    assert stages["complete"].manifest(path)["data"] == stages["running"].manifest(path)["data"]


def test_copies_are_pruned_with_their_revisions(rolling):
    rolling.configure(default_policy="short")
    rolling.push(
        policy=policy("short", "{revisionHistoryLimit: 0, rollbackWindow: 0}"), engine=config_map("three")
    )
    assert rolling.copies() == ["one", "three", "two"]
    rolling.finish()
    rolling.push(policy=policy("short", "{revisionHistoryLimit: 0, rollbackWindow: 0, soak: 1m}"))
    assert (rolling.copies(), rolling.reads()) == (["three"], {"copy three"})
    assert len([path for path in rolling.tree() if "/configmaps/" in path]) == 1


@pytest.mark.parametrize("edit", [None, config_map("edited")], ids=["deleted", "edited"])
def test_manual_edit_of_a_copy_is_put_back(complete, edit):
    before = complete.tree()
    copies = [path for path in before if "/configmaps/" in path]
    complete.edit(dict.fromkeys(copies, edit))
    complete.poll()
    assert [complete.tree()[path] for path in copies] == [before[path] for path in copies]


def test_manual_rollback_to_the_plain_name_gets_the_old_content(complete, stages):
    path = f"{HOME}/capacity/modelserving.yaml"
    complete.edit({path: stages["running"].read(path)})
    assert "ROLLED_BACK_BY_HAND" in codes(complete.poll())
    assert complete.reads() == {"copy one"}


def test_lost_copy_blocks_the_workload_but_not_abort(complete):
    complete.push(engine=config_map("three"))
    complete.approve()
    (lost,) = (path for path in complete.tree() if "/configmaps/" in path and "one" in complete.read(path))
    complete.edit({lost: None})
    # The branch's history is lost as well, so the copy cannot be restored.
    root = gitrepo.git(complete.output, "commit-tree", "main^{tree}", "-m", "squashed")
    gitrepo.point(complete.output, "main", root)
    shutil.rmtree(complete.cache)
    assert "HISTORY_UNKNOWN" in codes(complete.poll())
    complete.poll(Command.ABORT)
    assert (complete.reads(), complete.copies()) == ({"copy two"}, ["three", "two"])


def test_manual_edit_of_a_held_plain_name_is_put_back(rolling):
    rolling.edit({"rollouts/serving/_others/configmap-engine.yaml": config_map("edited")})
    rolling.poll()
    assert rolling.plain() == "one"


MS, DGD = "ModelServing", "DynamoGraphDeployment"
GRAPH = graph(frontend(), component(podTemplate=reading(image="engine:1.4.0"), replicas=2))
ALPHA_WORKER = service(extraPodSpec={"mainContainer": reading(image="engine:1.4.0")["spec"]["containers"][0]})
SIDE_BY_SIDE = "{strategy: Parallel, renames: Accepted, steps: [1, 100%]}"
STRATEGIES = {
    "groups": (MS, serving(role(entry=reading())), "{steps: [1, 100%]}"),
    "parallel groups": (MS, serving(role(entry=reading())), SIDE_BY_SIDE),
    "whole graph": (DGD, GRAPH, "{}"),
    "v1alpha1": (DGD, alpha_graph({"decode": ALPHA_WORKER}), "{}"),
}


@pytest.mark.parametrize(("kind", "manifest", "rules"), STRATEGIES.values(), ids=STRATEGIES)
def test_both_kinds_abort_complete_and_roll_back(world, kind, manifest, rules):
    world.workload = WorkloadKey("serving", kind, "chat")
    world.configure(default_policy="steps")
    world.push(chat=emit(manifest), engine=config_map("one"), policy=policy(spec=rules))
    first = world.state()["stable"]

    world.push(engine=config_map("two"))
    assert world.reads() == {"plain one"}
    world.approve()
    assert "copy two" in world.reads()
    assert world.plain() == "one"
    world.poll(Command.ABORT)
    world.finish()
    assert world.reads() == {"plain one"}

    world.poll(Command.RETRY)
    world.finish()
    assert (world.reads(), world.plain()) == ({"copy two"}, "two")

    world.poll(rollback(first))
    world.finish()
    assert (world.state()["stable"], world.reads(), world.plain()) == (first, {"copy one"}, "two")

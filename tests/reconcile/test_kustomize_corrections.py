"""Output that was published from unlisted folders, or with dangling names, changes only through a gate.

Each test first publishes what earlier releases made of the source that it then commits.
"""

from copy import replace

import pytest

from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.planner.state.inputs import Command
from tests.programs import program
from tests.reconcile.support.specs import config, policy, serving
from tests.reconcile.support.world import codes
from tests.servers.crds import KTHENA, install_crds
from tests.source.kustomize.support import dump, generator, model_serving, pod_spec
from tests.upgrade.cluster import empty_namespace

WORKLOAD = "rollouts/serving/chat/capacity/modelserving.yaml"
AUTOMATIC = "gate: Automatic, proof: Cluster"
NOTES = "rollouts/serving/_others/configmap-notes.yaml"


@pytest.fixture
def world(world):
    world.settings = replace(world.settings, kustomize=program("kubectl"))
    world.configure(default_namespace="serving")
    return world


@pytest.fixture
def observed_world(world, server):
    install_crds(server, KTHENA)
    empty_namespace(server, "serving")
    kubeconfig = world.folder / "kubeconfig"
    kubeconfig.write_text(dump(server.kubeconfig()))
    world.configure(cluster=ClusterSettings(context="test", kubeconfig=str(kubeconfig)))
    return world


def publish_and_unlist(world, fields="{deletion: Gate}"):
    """Publish `chat` and a ConfigMap beside eight objects that stay, and stop listing their folder."""
    staying = [*(config(f"c{number}") for number in range(8)), policy("p", fields)]
    world.commit(
        {
            "specs/kustomization.yaml": "resources: [staying.yaml, chat]",
            "specs/staying.yaml": "---\n".join(staying),
            "specs/chat/kustomization.yaml": "resources: [all.yaml]",
            "specs/chat/all.yaml": f"{serving(policy='p')}---\n{config()}",
        }
    )
    world.settle()
    world.commit({"specs/kustomization.yaml": "resources: [staying.yaml]"})
    return world.settle()


def test_an_unlisted_workload_gets_a_gate_and_its_objects_wait_for_a_confirmation(world):
    assert {"DELETION_HELD", "UNLISTED_SKIPPED"} <= {*codes(publish_and_unlist(world))}
    assert "delete" in world.gate()
    assert {WORKLOAD, NOTES} <= world.tree().keys()
    world.configure(confirm_deletion=("ConfigMap/notes -n serving",))
    world.settle()
    assert NOTES not in world.tree()


@pytest.mark.slow
def test_objects_go_with_their_unlisted_folder_but_not_when_it_breaks(world):
    publish_and_unlist(world)
    world.commit({"specs/chat/all.yaml": "kind: ["})
    world.settle()
    assert NOTES in world.tree()
    world.commit({"specs/chat/all.yaml": None, "specs/chat/kustomization.yaml": None})
    world.settle()
    assert NOTES not in world.tree()


def test_an_unlisted_workload_is_not_deleted_automatically(observed_world):
    report = publish_and_unlist(observed_world, "{deletion: Automatic, proof: Cluster}")
    (workload,) = report.workloads
    assert (workload.state.withdraw, observed_world.gates()) == (None, [])
    assert "DELETION_HELD" in codes(report)


def commit_chat(world, *, generated, image="engine:1", gate="gate: Merge"):
    """Commit `chat`, which reads the ConfigMap `engine`. If it is `generated`, kustomize renames that."""
    workload = model_serving(pod_spec(image=image))
    workload["metadata"]["annotations"] = {"gitops-rollout.io/policy": "p"}
    generators = {"configMapGenerator": generator()} if generated else {}
    world.commit(
        {
            "specs/kustomization.yaml": dump({"resources": ["chat.yaml", "policy.yaml"], **generators}),
            "specs/chat.yaml": dump(workload),
            "specs/policy.yaml": policy("p", f"{{steps: [1, 100%], {gate}}}"),
        }
    )
    return world.settle()


@pytest.mark.slow
def test_following_a_rename_takes_a_gate(world):
    commit_chat(world, generated=False)
    commit_chat(world, generated=True)
    assert "name: engine\n" in world.read(WORKLOAD)
    assert "name: engine-" in world.read(WORKLOAD, world.gate())


@pytest.mark.slow
def test_a_rename_replaces_neither_a_running_rollout_nor_an_aborted_one(world):
    commit_chat(world, generated=False)
    commit_chat(world, generated=False, image="engine:2")
    gate = world.gate()
    assert "RENAME_NOT_FOLLOWED" in codes(commit_chat(world, generated=True, image="engine:2"))
    assert world.gate() == gate
    world.poll(Command.ABORT)
    world.settle()
    assert world.gates() == []
    commit_chat(world, generated=True, image="engine:3")
    assert "name: engine-" in world.read(WORKLOAD, world.gate())


def test_a_rename_alone_starts_no_automatic_rollout(observed_world):
    commit_chat(observed_world, generated=False, gate=AUTOMATIC)
    report = commit_chat(observed_world, generated=True, gate=AUTOMATIC)
    assert report.workloads[0].state.offered is None
    assert "RENAME_NOT_FOLLOWED" in codes(report)
    report = commit_chat(observed_world, generated=True, gate=AUTOMATIC, image="engine:2")
    assert report.workloads[0].state.offered is not None

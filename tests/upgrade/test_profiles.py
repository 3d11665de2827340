"""A change of the Kthena profile in mid-rollout never undoes a merged gate or widens an open one."""

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.corpus import scenarios
from tests.reconcile.support.world import World, codes, image, partition
from tests.servers.crds import KTHENA, install_crds
from tests.upgrade.cluster import empty_namespace
from tests.upgrade.recordings import published_specs, restore
from tests.upgrade.snapshots import BY_NAME, with_short_rule_names
from tests.written_policies import nothing_derived

pytestmark = pytest.mark.slow

under_former_default = pytest.mark.parametrize(
    "name",
    [
        "groups-default-update-gate-1",
        "groups-default-update-gate-50pct",
        "roles-default-update-gate-1",
        "traffic-default-update-gate-half-traffic",
    ],
)


@under_former_default
def test_a_rollout_under_the_former_default_waits_for_the_setting(name, tmp_path):
    snapshot = BY_NAME[f"19c8bc9-{name}"]
    stage = restore(snapshot, tmp_path)
    stage.pace = 3600
    # No hold delays the traffic of groups that are already replaced, so only the route's refusal is reported.
    assert ("POLICY_INVALID" if name.endswith("-traffic") else "CONTROLLER_CHANGED") in codes(stage.once())
    assert gitrepo.branches(stage.team.output) == snapshot.output

    stage.merge()
    assert "GATE_STALE" not in codes(stage.once())
    (workload,) = stage.once().workloads
    assert with_short_rule_names(published_specs(stage)) == published_specs(stage, snapshot.merged)
    assert stage.gates() == []
    assert "`kthena:`" in status_of(workload).message

    stage.settings["pipelines"][0]["kthena"] = "v1.1"
    assert stage.until("Stable").state.stable == workload.state.candidate


@under_former_default
def test_abort_works_while_the_version_is_unknown(name, tmp_path):
    stage = restore(BY_NAME[f"19c8bc9-{name}"], tmp_path)
    stage.merge()
    aborted = stage.typed("abort", "ms/search" if "roles" in name else "ms/chat", "-n", "serving")
    assert aborted.code == 0
    stage.until("Aborted")
    assert ".98" not in str(published_specs(stage))


def test_the_cluster_can_name_the_version(server, tmp_path):
    stage = restore(BY_NAME["19c8bc9-groups-default-update-gate-1"], tmp_path)
    install_crds(server, KTHENA)
    empty_namespace(server, stage.namespace)
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(server.kubeconfig()))
    stage.settings["pipelines"][0]["cluster"] = {
        "context": "test",
        "kubeconfig": str(tmp_path / "kubeconfig"),
    }
    stage.merge()
    stage.once()
    (workload,) = stage.once().workloads
    assert (workload.state.published.partition, workload.gate.step, workload.closed) == (3, "50pct", "")


def test_render_finds_the_revision_of_an_ordinal_while_the_version_is_unknown(tmp_path):
    stage = restore(BY_NAME["19c8bc9-groups-default-update-gate-50pct"], tmp_path)
    for ordinal, tag in (("1", "0.10.97"), ("3", "0.10.98")):
        rendered = stage.typed("render", "ms/chat", "-n", "serving", "--ordinal", ordinal, "-o", "json")
        assert (rendered.code, tag in rendered.out) == (0, True), rendered.err


def test_a_merged_single_step_stays_when_a_version_with_steps_is_named(tmp_path):
    snapshot = BY_NAME["f067b3e-groups-default-update-gate-all"]
    stage = restore(snapshot, tmp_path, kthena="v1.1")
    stage.merge()
    stage.until("Stable")
    assert stage.merged == ["all", "complete"]


def test_an_open_gate_keeps_its_derived_strategy_when_a_version_is_named(tmp_path):
    world = World(tmp_path)
    world.configure(kthena=None)
    scenarios.offered(world)
    assert recorded_profile(world) == "v1.0"
    world.configure(kthena=Kthena.V1_1)
    world.settle()
    scenarios.merged(world, "-1-")
    state = yaml.safe_load(world.read("rollouts/serving/chat/rollout.yaml"))["state"]
    assert (len(state["graphs"]), state["controller"]) == (2, "v1.1")


def recorded_profile(world):
    return yaml.safe_load(world.read("rollouts/serving/chat/rollout.yaml"))["state"].get("controller")


def test_the_recorded_profile_outranks_the_default_until_the_rollout_ends(tmp_path):
    world = World(tmp_path)
    scenarios.first_step(world)
    world.configure(kthena=None)
    scenarios.merged(world, "50pct", "100pct", "complete")
    assert (image(world), recorded_profile(world)) == ("engine:2", None)


@nothing_derived()  # a derived strategy would change to Parallel instead
def test_naming_a_version_without_steps_holds_until_abort_and_retry(tmp_path):
    world = World(tmp_path)
    scenarios.offered(world)
    before = world.refs()
    world.configure(kthena=Kthena.V1_0)
    assert "CONTROLLER_CHANGED" in codes(world.settle())
    assert world.refs() == before
    scenarios.merged(world, "-1-")
    assert (image(world), partition(world), world.gates()) == ("engine:2", "3", [])
    scenarios.ordered(world, Command.ABORT)
    assert (image(world), partition(world)) == ("engine:1", None)
    scenarios.merged(world, "complete")
    scenarios.ordered(world, Command.RETRY)
    assert "-all-" in world.gate()


def test_the_last_step_is_safe_under_a_version_without_steps(tmp_path):
    stage = restore(BY_NAME["19c8bc9-groups-default-update-gate-50pct"], tmp_path, kthena="v1.0")
    stage.merge()
    stage.until("Stable")
    assert stage.merged == ["50pct", "100pct", "complete"]


def test_a_command_that_leaves_the_next_step_held_says_so(tmp_path):
    world = World(tmp_path)
    scenarios.offered(world)
    world.configure(kthena=Kthena.V1_0)
    scenarios.merged(world, "-1-")
    assert "CONTROLLER_CHANGED" not in codes(world.poll(Command.DECLINE))
    assert "CONTROLLER_CHANGED" in codes(world.poll(Command.RETRY))
    assert "CONTROLLER_CHANGED" not in codes(world.poll(Command.ABORT))

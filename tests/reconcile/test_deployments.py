"""A Deployment becomes a workload, rolls out and leaves again, from the files that a user writes."""

import shutil

import pytest
import yaml

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.reconciler import Reconciler
from gitops_rollout.setup.export import plan_export
from tests import gitrepo
from tests.reconcile.support.deployments import RunningOutput, deployment, dump
from tests.reconcile.support.services import model_serving, rollout, service
from tests.reconcile.support.world import codes
from tests.takeover.team import merge_all

pytestmark = pytest.mark.slow

OTHERS = "rollouts/serving/_others/deployment.apps-chat.yaml"
OPT_IN = {"specs/rollout.yaml": rollout("Deployment", "Service/chat")}
OPT_OUT = {"specs/rollout.yaml": None}


@pytest.fixture
def team(world, monkeypatch):
    """A Deployment that passes through, in a cluster that syncs the output before each pass."""
    reconcile = Reconciler.reconcile
    world.cluster = lambda: RunningOutput(world.output)

    def observed(self, *rest):
        if world.refs() or world.cluster is not original:
            object.__setattr__(self, "cluster_observer", ClusterObserver(world.cluster))
        return reconcile(self, *rest)

    original = world.cluster
    monkeypatch.setattr(Reconciler, "reconcile", observed)
    world.workload = WorkloadKey("serving", "Deployment", "chat")
    world.commit({"specs/chat.yaml": dump(deployment()), "specs/service.yaml": service({"app": "chat"})})
    world.settle()
    return world


def pods(world):
    return sorted(pod["metadata"]["name"] for pod in RunningOutput(world.output).pods)


def served(world):
    cluster = RunningOutput(world.output)
    return dict(cluster.selected(cluster.live("v1", "Service", "serving", "chat")["spec"]["selector"]))


def workload_files(world):
    return [path for path in world.tree() if path.startswith("rollouts/serving/chat/")]


def step_through(world, files):
    """Commit, and return the pods of each output commit that follows."""
    world.commit(files)
    seen = []
    for _ in range(4):
        world.poll()
        seen.append(pods(world))
    return seen


def adopt(world):
    world.commit(OPT_IN)
    merge_all(world)
    assert OTHERS not in world.tree()


def roll_out(world, image):
    world.commit({"specs/chat.yaml": dump(deployment(image))})
    merge_all(world)


def problem_codes(report):
    return [problem.code for workload in report.workloads for problem in workload.problems]


@pytest.mark.parametrize("how", ["annotation", "folder", "default"])
def test_only_a_revision_rollout_makes_it_a_workload(team, how):
    spec = {"strategy": "Parallel", "renames": "Accepted"}
    policy = {"apiVersion": "gitops-rollout.io/v1alpha1", "kind": "RolloutPolicy", "spec": spec}
    policy["metadata"] = {"name": "slow"}
    changed = deployment("engine:2")
    if how == "annotation":
        changed["metadata"]["annotations"] = {"gitops-rollout.io/policy": "slow"}
    elif how == "folder":
        policy["metadata"]["annotations"] = {"gitops-rollout.io/folder": "true"}
    else:
        team.configure(default_policy="slow")
    team.commit({"specs/chat.yaml": dump(changed), "specs/policy.yaml": dump(policy)})

    assert not team.settle().workloads
    assert yaml.safe_load(team.read(OTHERS)) == changed


def test_opting_in_and_out_keeps_the_pods_in_every_commit(team):
    before, written = pods(team), team.read(OTHERS)

    for _ in range(2):
        assert step_through(team, OPT_IN) == [before] * 4
        assert workload_files(team)
        assert OTHERS not in team.tree()
        assert step_through(team, OPT_OUT) == [before] * 4
        assert (workload_files(team), team.read(OTHERS), team.gates()) == ([], written, [])


def test_a_change_that_comes_with_the_opt_in_waits_for_its_gate(team):
    before = pods(team)

    assert step_through(team, OPT_IN | {"specs/chat.yaml": dump(deployment("engine:2"))}) == [before] * 4
    assert team.gates()


def test_opting_in_again_does_not_bring_back_the_former_revision(team):
    adopt(team)
    step_through(team, OPT_OUT)
    roll_out(team, "engine:2")
    before = pods(team)

    assert step_through(team, OPT_IN) == [before] * 4
    assert (served(team), team.gates()) == ({"2": 1}, [])


def test_a_policy_without_parallel_is_refused_and_changes_nothing(team):
    before = pods(team)
    team.commit({"specs/rollout.yaml": rollout("Deployment", None, strategy=None, renames=None)})

    assert "POLICY_INVALID" in problem_codes(team.settle())
    assert (pods(team), workload_files(team)) == (before, [])


def test_the_service_selects_the_candidate_only_once_it_has_traffic(team):
    adopt(team)
    team.commit({"specs/chat.yaml": dump(deployment("engine:2"))})
    team.settle()
    journey = []
    while team.gates():
        team.merge()
        team.settle()
        journey.append((len(pods(team)), served(team)))

    assert journey[0] == (2, {"1": 1})
    assert journey[-1] == (1, {"2": 1})
    (running,) = RunningOutput(team.output).deployments
    assert running["metadata"]["name"].startswith("chat-r")
    assert yaml.safe_load(team.read("rollouts/serving/_others/service-chat.yaml")) == yaml.safe_load(
        service({"app": "chat"})
    )


def test_an_abort_leaves_the_adopted_pod_and_the_users_selector(team):
    adopt(team)
    before = pods(team)
    team.commit({"specs/chat.yaml": dump(deployment("engine:2"))})
    team.settle()
    team.merge()
    team.settle()

    team.poll(Command.ABORT)
    merge_all(team)

    assert pods(team) == before
    assert "pod-template-hash" not in "".join(map(team.read, team.tree()))


def test_a_restart_of_the_adopted_object_never_leaves_its_service_without_pods(team):
    adopt(team)
    team.commit({"specs/chat.yaml": dump(deployment("engine:2"))})
    team.settle()

    def restarting():
        cluster = RunningOutput(team.output)
        (old,) = cluster.pods
        labels = old["metadata"]["labels"] | {"pod-template-hash": "new"}
        owners = [{"kind": "ReplicaSet", "name": "chat-new"}]
        cluster.pods.append(
            old | {"metadata": old["metadata"] | {"labels": labels, "ownerReferences": owners}}
        )
        return cluster

    team.cluster = restarting
    (report,) = team.settle().workloads

    cluster = restarting()
    assert cluster.selected(cluster.live("v1", "Service", "serving", "chat")["spec"]["selector"]) == {"1": 2}
    assert not team.gates()
    assert "finish replacing its pods" in report.closed


@pytest.mark.parametrize("fault", ["renamed", "changed", "unreadable", "rolling"])
def test_an_opt_out_that_would_replace_pods_is_held(team, fault):
    adopt(team)
    files = dict(OPT_OUT)
    if fault == "renamed":
        roll_out(team, "engine:2")
    elif fault == "changed":
        files["specs/chat.yaml"] = dump(deployment("engine:2"))
    elif fault == "unreadable":
        files["specs/rollout.yaml"] = OPT_IN["specs/rollout.yaml"] + "\t: ["
    else:
        team.commit({"specs/chat.yaml": dump(deployment("engine:2"))})
        team.settle()
        team.merge()
        team.settle()
    before = pods(team)

    assert step_through(team, files) == [before] * 4
    team.commit({"specs/README.md": "Any commit makes the next pass report again."})
    assert "OPT_OUT_HELD" in problem_codes(team.poll())
    assert OTHERS not in team.tree()
    assert not any("delete" in gate for gate in team.gates())
    team.commit(OPT_IN)
    assert not problem_codes(team.settle())


def test_another_kind_with_a_deployments_suffix_is_not_taken_for_an_export(world):
    world.commit({"specs/chat.yaml": model_serving(name="chat-r0123456789")})

    assert not problem_codes(world.settle())
    assert any(path.startswith("rollouts/serving/chat-r0123456789/") for path in world.tree())


def test_an_opt_out_after_a_new_chart_version_is_held(team):
    def charted(version):
        value = deployment()
        value["spec"]["template"]["metadata"]["labels"]["helm.sh/chart"] = f"llm-{version}"
        return {"specs/chat.yaml": dump(value)}

    step_through(team, charted("0.1.0"))
    adopt(team)
    before = pods(team)
    assert step_through(team, charted("0.2.0")) == [before] * 4

    team.commit(OPT_OUT)
    assert "OPT_OUT_HELD" in problem_codes(team.poll())
    assert OTHERS not in team.tree()

    assert step_through(team, charted("0.1.0")) == [before] * 4
    assert OTHERS in team.tree()


@pytest.mark.parametrize("kind", ["Service", "InferencePool"])
def test_a_backend_that_spans_deployments_is_refused(team, kind):
    parts = [deployment(name=name, labels={"app": name, "model": "m"}) for name in ("chat", "prefill")]
    backend = yaml.safe_load(service({"model": "m"}, name="both"))
    if kind == "InferencePool":
        backend |= {"apiVersion": "inference.networking.k8s.io/v1", "kind": kind}
        backend["spec"] = {"selector": {"matchLabels": {"model": "m"}}}
    team.commit({"specs/chat.yaml": dump(*parts, backend)})
    team.settle()
    team.commit(OPT_IN)

    (problem,) = team.settle().workloads[0].problems

    assert f"{kind} both selects the pods of Deployment prefill too" in problem.message
    assert not workload_files(team)


def test_the_export_is_the_running_object_behind_the_original_service(team):
    adopt(team)
    roll_out(team, "engine:2")
    with team.open() as runner:
        export = plan_export(runner)

    assert not export.obstacles
    exported = {each.name.kind: each.value for each in export.objects}
    (running,) = RunningOutput(team.output).deployments
    assert exported.keys() == {"Deployment", "Service"}
    assert exported["Deployment"]["spec"] == running["spec"]
    assert exported["Service"]["spec"]["selector"] == {"app": "chat"}


def test_a_lost_output_is_rebuilt_from_the_renamed_object(team):
    adopt(team)
    roll_out(team, "engine:2")
    before, cluster = pods(team), RunningOutput(team.output)
    for folder in (team.output, team.cache):
        shutil.rmtree(folder)
    gitrepo.make_bare(team.output)
    team.cluster = lambda: cluster

    assert "RECORD_RESTORED" in codes(team.poll())
    assert pods(team) == before


def test_a_changed_config_map_is_a_revision(team):
    team.configure(config_maps=ConfigMapMode.VERSIONED)
    reader = deployment(envFrom=[{"configMapRef": {"name": "engine"}}])
    config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "engine", "namespace": "serving"}}
    team.commit({"specs/chat.yaml": dump(reader), "specs/config.yaml": dump(config | {"data": {"A": "1"}})})
    team.settle()
    before = pods(team)
    assert step_through(team, OPT_IN) == [before] * 4

    assert step_through(team, {"specs/config.yaml": dump(config | {"data": {"A": "2"}})}) == [before] * 4
    merge_all(team)

    cluster = RunningOutput(team.output)
    (pod,) = cluster.pods
    name = pod["spec"]["containers"][0]["envFrom"][0]["configMapRef"]["name"]
    assert cluster.live("v1", "ConfigMap", "serving", name)["data"] == {"A": "2"}
    assert name != "engine"

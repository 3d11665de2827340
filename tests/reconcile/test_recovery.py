"""A new output takes over the objects of an earlier one. The cluster here holds that output's manifests."""

from dataclasses import replace

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.reconcile.reconciler import Reconciler
from tests import gitrepo
from tests.planner.support.router_only import NEW, OLD, graph
from tests.reconcile.support.applied_output import AppliedOutput
from tests.reconcile.support.world import NOON, codes
from tests.upgrade.recordings import RecordedStage, create_stage, published_specs, read_snapshots, restore

pytestmark = pytest.mark.slow

SNAPSHOTS = {str(snapshot): snapshot for snapshot in read_snapshots()}


@pytest.fixture(autouse=True)
def observe_applied_output(monkeypatch):
    """Let the passes of a stage read its `cluster`. The settings name none, so merges prove the steps."""
    once = RecordedStage.once
    reconcile = Reconciler.reconcile

    def observed_once(stage):
        cluster = getattr(stage, "cluster", None)
        observer = cluster and ClusterObserver(lambda: cluster)
        monkeypatch.setattr(
            Reconciler,
            "reconcile",
            lambda self, *rest: reconcile(replace(self, cluster_observer=observer), *rest),
        )
        return once(stage)

    monkeypatch.setattr(RecordedStage, "once", observed_once)


def lose_output(stage, *, observes=True, keeps_records=True):
    cluster = AppliedOutput(stage.team.output)
    if not keeps_records:
        cluster.objects = [live for live in cluster.objects if live["kind"] != "ControllerRevision"]
    stage.lose_output()
    stage.cluster = cluster if observes else None
    return cluster


def assert_held(stage, cause):
    before = gitrepo.branches(stage.team.output)
    report = stage.once()
    assert report.refused
    assert cause in str([workload.blocked for workload in report.workloads])
    assert gitrepo.branches(stage.team.output) == before


@pytest.fixture
def renamed(tmp_path):
    return restore(SNAPSHOTS["ec34d12-plain-init-update-rest"], tmp_path)


@pytest.mark.parametrize("keeps_records", [True, False], ids=["lost", "exported"])
@pytest.mark.parametrize(
    "name",
    [
        "ec34d12-plain-init-first-rest",
        "ec34d12-plain-init-abort-rest",
        "ec34d12-graph-traffic-abort-rest",
        "f067b3e-coordinated-parallel-update-rest",
        "f067b3e-roles-update-rest",
        "f067b3e-traffic-update-rest",
    ],
)
def test_the_new_output_has_the_running_specs(name, keeps_records, tmp_path):
    stage = restore(SNAPSHOTS[name], tmp_path)
    before = published_specs(stage)
    lose_output(stage, keeps_records=keeps_records)
    report = stage.once()
    assert "RECORD_RESTORED" in codes(report), report.workloads[0].blocked
    stage.once()
    after = published_specs(stage)
    for spec in after.values():
        for role in spec.get("template", {}).get("roles", ()):
            role.pop("maxUnavailable", None)  # the source has this default, which one release left out
    assert after == before
    assert bool(stage.gates()) == ("abort" in name)


GRAPH_POLICY = """
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: dgd/chat
  strategy: Parallel
  renames: Accepted
  compatibility: [{edge: [router, worker], contract: one}]
  gateway: {parentRefs: [{name: edge}], component: Frontend, implementation: istio}
"""


def test_a_router_only_graph_with_a_shortened_name_keeps_its_workers(tmp_path):
    stage = create_stage(tmp_path, "graph", NOON)
    name = "chat-with-a-very-long-name-indeed-x"
    for router in (OLD, NEW):
        files = {"policy.yaml": GRAPH_POLICY, "chat.yaml": emit(graph(router))}
        stage.team.commit({path: text.replace("chat", name) for path, text in files.items()})
        routers = stage.until("Stable").state.graphs[-1]
    assert routers.workers == name
    assert not routers.name.endswith(name)
    before = published_specs(stage)
    for keeps_records in (True, False):
        lose_output(stage, keeps_records=keeps_records)
        assert stage.once().workloads[0].blocked == ()
        stage.once()
        assert (published_specs(stage), stage.gates()) == (before, [])


@pytest.mark.parametrize("scenario", ["groups", "plain-init"])
def test_a_parked_workload_stays_parked(scenario, tmp_path):
    stage = restore(SNAPSHOTS[f"ec34d12-{scenario}-abort-rest"], tmp_path)
    stage.change(
        "  soak:", "  parking: true\n  soak:", "policy.yaml" if scenario == "groups" else "rollout.yaml"
    )
    assert stage.once().workloads[0].state.is_parked
    before = published_specs(stage)
    lose_output(stage)
    stage.until("WaitingForGate", merges=0)
    assert published_specs(stage) == before


def test_an_edited_export_is_not_taken_for_its_recorded_revision(renamed):
    cluster = lose_output(renamed)
    (workload,) = cluster.listed("", "ModelServing", "", {})
    workload["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["priorityClassName"] = "high"
    assert_held(renamed, "delete its ControllerRevision")
    cluster.objects = [live for live in cluster.objects if live["kind"] != "ControllerRevision"]
    renamed.until("WaitingForGate", merges=0)
    assert workload["spec"] in published_specs(renamed).values()


def test_a_workload_with_a_longer_name_does_not_take_the_object(renamed):
    spec = gitrepo.read(renamed.team.source, "main", "specs/chat.yaml")
    renamed.team.commit({"large.yaml": spec.replace(": chat", ": chat-large")})
    lose_output(renamed, keeps_records=False)
    chat, large = renamed.once().workloads
    assert (chat.state.graphs[0].name[11:], large.state.graphs) == ("-chat", ())


@pytest.mark.parametrize("kind", ["ModelServing", "ControllerRevision", "ModelRoute"])
def test_nothing_is_published_while_a_list_is_forbidden(renamed, kind):
    lose_output(renamed).forbidden = (kind,)
    assert_held(renamed, f"{kind} is forbidden")


def test_a_broken_object_holds_the_new_output_and_a_stray_file_does_not(renamed):
    broken = "apiVersion: v1\nkind: Service\nmetadata:\n  name: chat\n  namespace: serving\nspec: [\n"
    renamed.team.commit({"service.yaml": broken, "values.yaml": "replicaCount: 2\n"})
    lose_output(renamed)
    assert_held(renamed, "Correct the source")
    renamed.team.commit({"service.yaml": None})
    assert "RECORD_RESTORED" in codes(renamed.once())


def test_an_unreachable_source_writes_nothing_to_an_emptied_branch(renamed):
    lose_output(renamed)
    head = gitrepo.commit_files(renamed.team.output, "main", {"README.md": "Restored."})
    gitrepo.point(renamed.team.source, "main", None)
    assert renamed.once().source_error
    assert gitrepo.head(renamed.team.output) == head


def flux_sync(path, *entries):
    return {
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1",
        "kind": "Kustomization",
        "metadata": {"name": "sync", "namespace": "flux-system"},
        "spec": {"path": path},
        "status": {"inventory": {"entries": [{"id": f"serving_{entry}", "v": "v1"} for entry in entries]}},
    }


def test_the_objects_of_another_installation_wait_until_it_lets_go(renamed):
    stable = renamed.stands().state.stable
    cluster = lose_output(renamed)
    (workload,) = cluster.listed("", "ModelServing", "", {})
    sync = flux_sync("elsewhere/serving/chat/capacity", f"chat-{stable}_apps_ControllerRevision")
    cluster.objects.append(sync)
    assert_held(renamed, "applies it from another output")
    sync["spec"]["suspend"] = True
    workload["metadata"]["annotations"]["gitops-rollout.io/owner"] = "0123456789ab"
    assert_held(renamed, "`apply: true` owns")
    del workload["metadata"]["annotations"]["gitops-rollout.io/owner"]
    assert renamed.once().workloads[0].state.stable == stable


def test_an_object_that_only_the_running_pods_use_is_not_pruned(renamed):
    cluster = lose_output(renamed, keeps_records=False)
    (workload,) = cluster.listed("", "ModelServing", "", {})
    workload["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["serviceAccountName"] = "old"
    cluster.objects.append(flux_sync("rollouts/serving/_others", "old__ServiceAccount"))
    assert_held(renamed, "would prune")
    renamed.team.commit(
        {"old.yaml": "{apiVersion: v1, kind: ServiceAccount, metadata: {name: old, namespace: serving}}"}
    )
    assert "RECORD_RESTORED" in codes(renamed.once())


def test_an_existing_output_does_not_gain_the_route_of_a_blocked_workload(tmp_path):
    stage = restore(SNAPSHOTS["ec34d12-plain-init-update-gate-half"], tmp_path)
    others = {
        path: gitrepo.read(stage.team.output, "main", path)
        for path in gitrepo.paths(stage.team.output)
        if "/_others/" in path
    }
    lose_output(stage)
    gitrepo.commit_files(stage.team.output, "main", others)
    assert "side by side" in stage.once().workloads[0].blocked[0].message
    assert {path for path in gitrepo.paths(stage.team.output) if "/serving/" in path} == others.keys()


def test_a_changed_root_without_a_cluster_waits_until_the_folder_is_moved(renamed):
    before = list(published_specs(renamed).values())
    renamed.settings["pipelines"][0]["output"]["root"] = "moved"
    assert_held(renamed, "has published it below rollouts")
    output = renamed.team.output
    paths = gitrepo.paths(output)
    moved = {path.replace("rollouts", "moved", 1): gitrepo.read(output, "main", path) for path in paths}
    gitrepo.commit_files(output, "main", dict.fromkeys(paths) | moved)
    renamed.until("Stable", merges=0)
    assert list(published_specs(renamed).values()) == before


@pytest.mark.parametrize("place", ["plain/serving/chat", "specs"])
def test_an_export_in_the_source_repository_needs_a_cluster(renamed, tmp_path, place):
    assert renamed.typed("export", tmp_path / "plain").code == 0
    (file,) = tmp_path.glob("plain/serving/chat/modelserving-*")
    gitrepo.commit_files(renamed.team.source, "main", {f"{place}/{file.name}": file.read_text("utf-8")})
    lose_output(renamed, observes=False)
    assert_held(renamed, "Set `cluster`")

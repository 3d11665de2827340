"""A rollout that an earlier release started continues, restarts no pod, and loses no approval."""

import os
import re
from datetime import timedelta
from itertools import pairwise

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo
from tests.reconcile.support.world import codes
from tests.upgrade.cluster import connect, converge, replay, serve_metrics
from tests.upgrade.recordings import other_objects, published_specs, restore
from tests.upgrade.scenarios import SCENARIOS
from tests.upgrade.snapshots import BY_NAME, SNAPSHOTS, with_short_rule_names

pytestmark = pytest.mark.slow

GATES = [snapshot for snapshot in SNAPSHOTS if snapshot.merged]
WITHOUT_ADDRESSES = ("19c8bc9", "f067b3e", "8ccefc7", "ec34d12", "a3b91c9b")
WITHOUT_DEFERRED_EDITS = (*WITHOUT_ADDRESSES, "f2e99fd0")


def select(snapshots, *names):
    """Parametrize over the snapshots with these names."""
    chosen = []
    for snapshot in snapshots:
        repeats = snapshot.release == "19c8bc9" and f"{snapshot.scenario}-default" in SCENARIOS
        is_named = snapshot.name in names or f"{snapshot.scenario}/{snapshot.name}" in names
        if (is_named and not repeats) or os.environ.get("GITOPS_ROLLOUT_ALL_SNAPSHOTS"):
            marks = [pytest.mark.real] if SCENARIOS[snapshot.scenario].cluster else []
            chosen.append(pytest.param(snapshot, marks=marks, id=str(snapshot)))
    return pytest.mark.parametrize("snapshot", chosen)


@pytest.fixture(scope="module")
def metrics_url(tmp_path_factory):
    with serve_metrics(tmp_path_factory.mktemp("prometheus")) as url:
        yield url


@pytest.fixture
def stage(snapshot, tmp_path, request, monkeypatch):
    """The snapshot after the documented upgrade step: the settings name the version that was the default."""
    assumed = snapshot.release == "19c8bc9" and snapshot.scenario.endswith("-default")
    stage = restore(snapshot, tmp_path, **({"kthena": "v1.1"} if assumed else {}))
    if not SCENARIOS[snapshot.scenario].cluster:
        yield stage
        return
    with connect(stage, request.getfixturevalue("server"), request.getfixturevalue("metrics_url")):
        replay(stage, monkeypatch)
        yield stage


def run_pass(stage):
    converge(stage)
    report = stage.once()
    assert not report.refused
    assert not any(workload.blocked for workload in report.workloads)
    assert not {"GATE_STALE", "RECORD_RESTORED", "MADE_AGAIN"} & set(codes(report))
    return report.workloads[0] if report.workloads else stage.stands()


def lost_role_limit(snapshot):
    """This release dropped a role's `maxUnavailable: 1` although it planned for Kthena v1.0."""
    return (snapshot.release, snapshot.scenario) == ("f067b3e", "roles-default")


def expected_specs(snapshot, stage, commit):
    specs = published_specs(stage, commit)
    if lost_role_limit(snapshot):
        (spec,) = specs.values()
        spec["template"]["roles"][1]["maxUnavailable"] = 1
    is_first_abort = re.fullmatch("19c8bc9-traffic(-default)?-abort-gate-drained", str(snapshot))
    if is_first_abort and commit == snapshot.merged:
        # This release planned for an unreleased Kthena. On the real ones, an abort drops the partition.
        del specs["rollouts/serving/chat/capacity/modelserving.yaml"]["rolloutStrategy"]
    if (snapshot.scenario, snapshot.name) == ("graph-traffic", "first-gate-attach") and commit != "main":
        # The route is new, so its rule gets today's name.
        (rule,) = specs["rollouts/serving/assist/traffic/httproute.yaml"]["rules"]
        rule["name"] = "default-assist-512354"
    return specs


def comparable_specs(snapshot, stage):
    """Return the published specs, without the address of a renamed graph if the release kept none."""
    specs = published_specs(stage)
    if snapshot.scenario != "pool-roles":  # no release with short rule names has recorded it
        specs = with_short_rule_names(specs)
    if snapshot.release not in WITHOUT_ADDRESSES:
        return specs
    return {path: spec for path, spec in specs.items() if "/traffic/address-" not in path}


def pod_templates(specs):
    """Return every pod template in the published specs; a change to one restarts its pods."""
    return {
        repr(part[field])
        for spec in specs.values()
        for part in spec.get("components") or spec.get("template", {}).get("roles") or [spec]
        for field in ("podTemplate", "entryTemplate", "workerTemplate", "template")
        if field in part
    }


AWAITING_PODS = ("update-pending", "update-withdrawing", "update-goal", "abort-ordered")
"""The replayed cluster has room and settles before the first pass, which therefore takes the next step."""


@select(SNAPSHOTS, "update-rest", "update-soaking", "abort-gate-drained")
def test_the_upgrade_alone_changes_no_published_spec(snapshot, stage):
    before = expected_specs(snapshot, stage, "main")
    others = other_objects(stage)
    run_pass(stage)
    after = published_specs(stage)
    if SCENARIOS[snapshot.scenario].cluster and snapshot.name in AWAITING_PODS:
        assert set() < pod_templates(after) <= pod_templates(before)
    else:
        assert after == before
        assert snapshot.release in WITHOUT_DEFERRED_EDITS or other_objects(stage) == others


@pytest.mark.parametrize("merged_before_upgrade", [False, True], ids=["open", "merged"])
@select(
    GATES,
    "update-gate-1",
    "update-gate-all",
    "update-gate-half-traffic",
    "update-gate-100pct",
    "no-surge/update-gate-drained",
    "abort-gate-drained",
    "vetoed-gate-1",
)
def test_a_gate_of_the_old_release_has_the_approved_effect(snapshot, stage, merged_before_upgrade):
    (gate,) = stage.gates()
    if not merged_before_upgrade:
        run_pass(stage)
        assert stage.gates() == [gate]
        rebuilt = gitrepo.head(stage.team.output, gate) != snapshot.output[gate]
        assert rebuilt == lost_role_limit(snapshot)
    stage.merge()
    run_pass(stage)
    assert comparable_specs(snapshot, stage) == expected_specs(snapshot, stage, snapshot.merged)
    assert gitrepo.branches(stage.team.output).get(gate) != snapshot.output[gate]


def run_to_end(stage):
    for _ in range(80):
        workload = run_pass(stage)
        if (
            status_of(workload).reason in ("Stable", "Aborted", "Failed", "ProgressDeadlineExceeded")
            and not workload.change_summary
        ):
            break
        if stage.gates():
            stage.merge()
        elif not workload.change_summary:
            stage.now = workload.gate_from or stage.now + timedelta(minutes=3)
    return workload


@select(
    SNAPSHOTS,
    "update-soaking",
    "cluster-once/update-gate-half",
    "plain-init/update-draining",
    "downtime/update-gate-all-traffic",
    "cluster-deployment-downtime/update-gate-100pct",
    "cluster-downtime/update-withdrawing",
    "cluster-postponed/update-postponed",
    "cluster-deployment-recreate/update-gate-100pct",
    "update-asleep",
    "update-cleared",
    "cluster-deployment-lost/update-gate-100pct",
    "update-goal",
    "update-joining",
    "abort-ordered",
)
def test_the_rollout_reaches_its_end(snapshot, stage):
    phase = snapshot.name.partition("-")[0]
    end = BY_NAME.get(f"{snapshot.release}-{snapshot.scenario}-{phase}-rest")
    if snapshot.name == "update-asleep":  # the rollout waits for the commit that scales up
        run_pass(stage)
        assert stage.gates() == []
        gitrepo.point(stage.team.source, "main", end.source)
    workload = run_to_end(stage)
    assert status_of(workload).reason == ("Aborted" if phase == "abort" else "Stable"), status_of(
        workload
    ).message
    if snapshot.scenario == "cluster-once" and phase == "update":  # only the first gate needs a merge
        assert len(stage.merged) == bool(snapshot.merged)
    if snapshot.scenario == "cluster-postponed" and phase == "update":  # its approval outlasts the wait
        assert len(stage.merged) == bool(snapshot.merged)
    final = comparable_specs(snapshot, stage)
    if snapshot.scenario == "plain-init" and phase == "update":  # deadlines clean up once a merge confirms
        assert ("drained", "drained") not in pairwise(stage.merged)
        assert "complete" not in stage.merged
        if workload.state.orphans:  # the stopped object stays until the next merge
            (path,) = (path for path in final if path.endswith("/modelserving.yaml"))
            assert final.pop(path)["replicas"] == 0
    if end:
        assert final == expected_specs(snapshot, stage, end.output["main"])
        if snapshot.release not in WITHOUT_DEFERRED_EDITS:
            assert other_objects(stage) == other_objects(stage, end.output["main"])
    else:  # the recording ends at the first drain
        running = pod_templates(published_specs(stage, snapshot.merged or snapshot.output["main"]))
        assert pod_templates(final) == {template for template in running if ".98" in template}


@select(
    [snapshot for snapshot in SNAPSHOTS if snapshot.scenario in ("config", "config-ignored")],
    "update-gate-all",
    "update-gate-complete",
    "abort-gate-complete",
    "abort-rest",
)
def test_config_maps_become_versioned_without_a_restart_or_a_new_gate(snapshot, stage):
    gates = {gate: snapshot.output[gate] for gate in stage.gates()}
    specs = published_specs(stage)
    run_pass(stage)
    assert {gate: gitrepo.head(stage.team.output, gate) for gate in stage.gates()} == gates
    assert published_specs(stage) == specs

    run_to_end(stage)
    specs = published_specs(stage)
    engine = gitrepo.read(stage.team.source, "main", "specs/engine.yaml")
    gitrepo.commit_files(stage.team.source, "main", {"specs/engine.yaml": engine.replace("0.9", "0.8")})
    run_pass(stage)
    assert (len(stage.gates()), published_specs(stage)) == (1, specs)

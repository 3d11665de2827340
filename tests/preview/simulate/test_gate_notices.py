"""A gate that stops serving pods tells its reviewer about the window, and about room that is unchecked."""

import pytest

from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_results import Unreadable
from tests.preview.simulate.support.full_cluster import DOWNTIME, SURGE_ONE, gpu_source, prepare
from tests.preview.simulate.support.graph_runs import CLUSTER

WINDOW = '  windows: [{cron: "0 * * * *", duration: 59m, tz: UTC}]\n'


def read_first_notices(capacity, more_policy=""):
    simulation = prepare(gpu_source("serving", capacity, 1, CLUSTER + more_policy), 1)
    for _ in simulation.snapshots():
        rendered = simulation.world.services[0].last_rendered
        if rendered and rendered.plan.gate_to_open and rendered.plan.gate.partition is not None:
            return rendered.plan.checklist
    pytest.fail("no step's gate opened")


def test_gate_says_when_its_load_would_outlast_the_window():
    notice, _ = read_first_notices(DOWNTIME, WINDOW)
    assert ":59:00Z, and this load will outlast that unless it starts by" in notice
    assert ":58:50Z: stable's took 10s" in notice


def test_gate_says_that_room_is_unchecked_without_the_permission(monkeypatch):
    list_if_allowed = ClusterObserver.list_if_allowed

    def refuse_nodes(self, api_version, kind, namespace):
        return Unreadable("403") if kind == "Node" else list_if_allowed(self, api_version, kind, namespace)

    monkeypatch.setattr(ClusterObserver, "list_if_allowed", refuse_nodes)
    (notice,) = read_first_notices(DOWNTIME)
    assert "unchecked whether the new pods get the GPUs" in notice
    assert "could not list the nodes" in notice


def test_gate_says_that_its_merge_does_not_check_for_room_again():
    (notice,) = read_first_notices(DOWNTIME)
    assert "dates from the last pass" in notice


def test_gate_that_stops_no_pod_first_has_no_notice():
    assert read_first_notices(SURGE_ONE, WINDOW) == ()

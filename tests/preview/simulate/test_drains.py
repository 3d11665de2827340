"""Drains end on evidence, with the real observers and with metrics that end with their pods."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.preview.simulate.actors.pod_faults import PodFaults
from gitops_rollout.preview.simulate.cluster.scheduler import GRACE_PERIOD
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD, SimulatedSource
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support import pickers
from tests.preview.simulate.support.full_cluster import NO_SURGE, gpu_source
from tests.preview.simulate.support.graph_runs import CLUSTER, MANAGED_ROUTERS
from tests.preview.simulate.support.scraped import Scraper
from tests.preview.simulate.support.service_routes import service_source

pytestmark = pytest.mark.slow

SOON = timedelta(minutes=4)
"""Two polls and a few scrapes. `timeouts.drain` is ten minutes."""


def edited(source, edit=lambda text: text, **files):
    manifests = {name: edit(source.manifests[name]) for name in (BEFORE, AFTER)}
    attachments = source.attachments | {f"{name}.yaml": text for name, text in files.items()}
    return SimulatedSource(manifests, source.file_names, attachments, source.kthena)


def with_slow_frontend(source):
    """Only pods with a GPU take time to terminate in the simulator."""
    gpu = b"name: main, resources: {limits: {nvidia.com/gpu: 1}}, image"
    return edited(source, lambda text: text.replace(b"name: main, image", gpu))


def with_unfollowed_address(source):
    """Its frontends then stop together with decode."""
    metadata = {"name": "chat-frontend", "namespace": "serving"}
    spec = {"selector": {"app": "proxy"}, "ports": [{"port": 8000}]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
    return edited(source, service=json.dumps(service).encode())


GRAPHS = {
    "gateway": lambda: with_slow_frontend(gpu_source("graph", replicas=2)),
    "service": lambda: with_slow_frontend(service_source("graph", 2, 2)),
    "prefill-last": lambda: with_unfollowed_address(gpu_source("graph", replicas=2)),
    "no-spare-gpu": lambda: with_unfollowed_address(gpu_source("graph", NO_SURGE, 2)),
    "managed-routers": lambda: gpu_source("graph", replicas=2, more_policy=CLUSTER + MANAGED_ROUTERS),
}


def reach_drain(source, ending, spare_gpus=None):
    """Return the scraper, the remaining snapshots, and the revision that has just lost its traffic."""
    simulation = prepare_simulation(source, Faults(), spare_gpus=spare_gpus)
    scraper, world, snapshots = Scraper(simulation), simulation.world, simulation.snapshots()
    state = next(each for each in snapshots if len(each.traffic_split.plain) == 2).state
    leaving = state.stable if ending == "completion" else state.candidate
    if ending == "abort":
        assert simulation.actors._ordered(Command.ABORT)
        world.step("command", "abort")
    elif ending == "replacement":
        world.source_state = source.state(THIRD)
        world.step("source", "changes again")
    next(each for each in snapshots if leaving not in each.traffic_split.revisions)
    return scraper, snapshots, leaving


def prefill_of(snapshot, revision):
    return snapshot.component_counts.get(revision, {}).get("Prefill")


@pytest.mark.parametrize(
    ("name", "ending"),
    [
        *((name, "completion") for name in GRAPHS),
        ("service", "abort"),
        ("prefill-last", "abort"),
        ("prefill-last", "replacement"),
    ],
)
def test_prefill_stops_as_soon_as_its_senders_have_ended(name, ending):
    scraper, snapshots, leaving = reach_drain(GRAPHS[name](), ending, 0 if name == "no-spare-gpu" else 9)
    world = scraper.world
    began = world.now

    first = next(each for each in snapshots if not each.routed_count(leaving).existing)
    last = next(each for each in snapshots if not prefill_of(each, leaving))

    assert first.now - began < SOON
    assert GRACE_PERIOD <= last.now - first.now < SOON
    assert not world.monitor.violations


def test_requests_to_a_terminating_frontend_do_not_hold_the_workers_after_its_end():
    scraper, snapshots, leaving = reach_drain(GRAPHS["gateway"](), "completion", 9)
    stopped = next(each for each in snapshots if not each.routed_count(leaving).existing)
    for (name, revision, _), samples in scraper.series.items():
        if revision == leaving and name.endswith("_total"):
            samples += [(stopped.now.timestamp() + second, 1e4 + second) for second in (35, 50, 65)]

    assert next(each for each in snapshots if not prefill_of(each, leaving)).now - stopped.now < SOON


def test_workers_whose_frontends_crash_are_drained_without_metrics(monkeypatch):
    monkeypatch.setattr(PodFaults, "act", lambda _: "")  # it would heal them
    scraper, snapshots, leaving = reach_drain(GRAPHS["gateway"](), "abort")
    world = scraper.world
    began = world.now
    for pod in world.snapshot.pods:
        if (world.snapshot.revision_of(pod), pod.component) == (leaving, "Frontend"):
            world.pods_down |= {pod.uid}
            world.controller.set_ready(pod.uid, ready=False)
            world.step("pods", "turns unready")
            world.pod_statuses = {
                **world.pod_statuses,
                pod.uid: replace(world.pod_statuses[pod.uid], restarts=1),
            }

    assert next(each for each in snapshots if not prefill_of(each, leaving)).now - began < SOON


def test_a_drain_does_not_wait_for_a_clock_that_was_set_back():
    simulation = prepare_simulation(service_source("graph", 1, 1, steps=("100%",)), Faults())
    world, snapshots = simulation.world, simulation.snapshots()
    stable = next(each.state.stable for each in snapshots if each.state and each.state.published.weight)
    world.now -= timedelta(days=1)
    began = world.now

    stopped = next(each for each in snapshots if not prefill_of(each, stable))

    assert timedelta(minutes=10) <= stopped.now - began < timedelta(minutes=10) + SOON


def test_the_status_names_stable_while_stable_drains():
    scraper, snapshots, leaving = reach_drain(GRAPHS["no-spare-gpu"](), "completion", 0)

    next(each for each in snapshots if not each.routed_count(leaving).existing)

    message = status_of(scraper.world.services[0].report).message
    assert message.startswith(leaving)
    assert "gets no new requests" in message


@pytest.mark.parametrize("is_bypassed", [False, True])
def test_a_candidate_that_is_replaced_in_place_drains_by_its_own_metrics(is_bypassed):
    scraper, snapshots, leaving = reach_drain(pickers.example("InPlace", "istio"), "replacement")
    world = scraper.world
    began = world.now
    assert world.snapshot.state.phase is RolloutPhase.REPLACING
    scraper.bypassed = {leaving} if is_bypassed else set()

    ended = next(each for each in snapshots if each.state.since.drain is None or each.actor == "people")

    assert (ended.now - began < SOON) is not is_bypassed
    assert ("DRAIN_BYPASSED" in {note.code for note in world.services[0].notes}) is is_bypassed

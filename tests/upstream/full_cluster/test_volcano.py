"""Rollouts without a spare GPU on the real Kthena and Volcano, judged by what streaming clients receive."""

from contextlib import closing
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.room.forecast import forecast_room
from gitops_rollout.service.pipeline.connections import open_cluster
from gitops_rollout.workloads.registry import kind_named
from tests.servers.api_server import wait_until
from tests.upstream.clients import IMAGE
from tests.upstream.full_cluster.journey import DOWNTIME, LOAD_TIME, NO_SPARE, ONE_SPARE
from tests.upstream.full_cluster.nodes import GPU
from tests.upstream.full_cluster.serving import source_files
from tests.upstream.full_cluster.volcano import Volcano, find_volcano, run_volcano
from tests.upstream.kthena import Release, serve_kthena
from tests.workloads.routes.kthena.files import NEW, OLD, with_spec

pytestmark = pytest.mark.timeout(1800)
NEXT = "0.10.3"
ONE_DOWNTIME = LOAD_TIME + timedelta(minutes=25)
"""A load, and the passes around it on the tests' fast clock."""
QUEUE = "scheduling.volcano.sh/queue-name"


@pytest.fixture(scope="module")
def kthena(tmp_path_factory):
    folder = tmp_path_factory.mktemp("kthena")
    installation = find_volcano()
    with serve_kthena(
        folder, Release.from_environment(), after=lambda server: run_volcano(server, folder, *installation)
    ) as installed:
        yield installed


@pytest.fixture
def volcano(kthena):
    with closing(Volcano(kthena.server)) as opened:
        yield opened


def gang_files(capacity, replicas, name="chat", queue="", **container):
    """Return a workload with Kthena's default scheduler."""
    file = f"{name}/chat.yaml"
    files = with_spec(source_files(capacity, replicas, name, **container), file, schedulerName=None)
    return {**files, file: files[file].replace("\nmetadata:", in_queue(queue))} if queue else files


def in_queue(queue):
    return f"\nmetadata:\n  annotations: {{{QUEUE}: {queue}}}"


@dataclass
class Contest:
    """Stable has two GPUs, and gives one up while a neighbour's job is pending."""

    queue: dict | None = None
    """The settings of the workload's own queue, if it has one."""
    pod_spec: dict = field(default_factory=dict)
    job_gpus: int = 1
    neighbour_runs: bool = False
    """Whether the neighbour already uses a third GPU."""
    leaves_gap: bool = False
    is_won: bool = False


CONTESTS = {
    "shared-queue": Contest(),
    "priority-class": Contest(pod_spec={"priorityClassName": "system-cluster-critical"}),
    "job-too-large": Contest(job_gpus=2, is_won=True),
    "own-queue": Contest({}),
    "share-of-a-job-too-large": Contest({}, job_gpus=2),
    "queue-priority": Contest({"priority": 1}),
    "guarantee-of-all-gpus": Contest({"guarantee": 2}),
    "guarantee-of-some-gpus": Contest({"guarantee": 2}, neighbour_runs=True, is_won=True),
    "guarantee-and-priority": Contest({"guarantee": 2, "priority": 1}, is_won=True),
    "gap-with-all-gpus": Contest({"guarantee": 2, "priority": 1}, leaves_gap=True),
    "gap-with-some-gpus": Contest({"guarantee": 2}, neighbour_runs=True, leaves_gap=True, is_won=True),
}


@pytest.mark.parametrize("contest", CONTESTS.values(), ids=CONTESTS)
def test_forecast_agrees_with_the_scheduler(volcano, journey, contest):
    stage = journey.stage
    journey.kubelet.clock = lambda: datetime.now(UTC)

    def manifest(name, replicas, pod_spec):
        files = gang_files(None, replicas, queue="" if contest.queue is None else "serving")
        value = yaml.safe_load(files["chat/chat.yaml"])
        value["metadata"] |= {"name": name, "namespace": stage.namespace}
        value["spec"]["template"]["roles"][0]["entryTemplate"]["spec"] |= pod_spec
        return value

    def apply(*arguments):
        assert stage.server.apply(manifest(*arguments), "modelservings").status in (200, 201)
        journey.environment.settle()

    volcano.set_queue("serving", **contest.queue or {})
    journey.nodes.add(2 + contest.neighbour_runs)
    apply("chat", 2, {})
    wait_until(lambda: len(journey.kubelet.pods) == 2)
    if contest.neighbour_runs:
        volcano.submit_job("running")
        wait_until(lambda: volcano.jobs()["running"])
    volcano.submit_job(gpus=contest.job_gpus)
    successor = kind_named("ModelServing").check(manifest("chat", 2, contest.pod_spec), "").spec
    settings = ClusterSettings(context="test", kubeconfig=str(stage.team.folder / "kubeconfig"))
    with closing(ClusterObserver(lambda: open_cluster(settings, stage.team.folder, 60))) as observer:
        stable_pods = observer.pods(stage.namespace, {})
        forecast = forecast_room(observer, successor, stable_pods, {"*": 1}, leaves_gap=contest.leaves_gap)

    changes = [("next", 1, contest.pod_spec), ("chat", 1, {})]
    for change in reversed(changes) if contest.leaves_gap else changes:
        apply(*change)
    journey.environment.settle()
    assert len(journey.kubelet.pods) == 1 + contest.is_won
    assert (forecast.misfit, forecast.unchecked, not forecast.ahead) == ("", "", contest.is_won)


def test_window_that_closes_during_a_downtime_does_not_prolong_it(journey):
    opens = journey.stage.now
    window = {
        "cron": f"{opens.minute} {opens.hour} * * {opens.isoweekday() % 7}",
        "duration": "4h",
        "tz": "UTC",
    }
    journey.deploy(with_spec(gang_files(DOWNTIME, 1), "chat/rollout.yaml", windows=[window]), gpus=1)
    closes = opens + timedelta(hours=4)
    journey.stage.now = closes - timedelta(minutes=30)
    with journey.streams() as ended:
        journey.update()
        journey.until(lambda: not journey.ready(), hours=0.5)
        stopped = journey.stage.now
        journey.until(lambda: journey.weights() == {NEW: 100}, hours=2)
        assert stopped < closes < journey.stage.now < stopped + ONE_DOWNTIME
    assert set(ended) == {"whole", "refused"}, ended
    with journey.streams() as ended:
        journey.wait(hours=1)
    assert set(ended) == {"whole"}, ended
    assert journey.environment.kthena.complete("chat") == IMAGE + NEW
    assert journey.started() == {NEW: 1}


@pytest.mark.parametrize("queue", ["", "serving"], ids=["shared-queue", "own-queue"])
def test_neighbours_job_holds_the_rollout_until_a_queue_guarantees_its_gpus(volcano, journey, queue):
    volcano.set_queue("serving")
    journey.deploy(gang_files(NO_SPARE, 2, queue=queue), gpus=3)
    volcano.submit_job("running")
    wait_until(lambda: volcano.jobs()["running"])
    volcano.submit_job()
    with journey.streams() as ended:
        journey.update()
        journey.wait(hours=1)
        status = journey.status()
        assert all(words in status for words in ("default/training", "guarantee.resource", f"2 {GPU}"))
        assert (journey.ready(), journey.started()) == ({OLD: 2}, {})

        volcano.set_queue("serving", guarantee=2, priority=1)
        if not queue:
            journey.stage.change("\nmetadata:", in_queue("serving"), "chat/chat.yaml")
        journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 2}
    assert journey.fewest_ready("app", "chat") == 1
    assert volcano.jobs() == {"running": True, "training": False}
    assert set(ended) == {"whole"}, ended


@pytest.mark.parametrize("written", [["limits"], ["limits", "requests"]], ids="-".join)
def test_surge_waits_for_a_full_queue_and_names_it(volcano, journey, written):
    volcano.set_queue("serving", capability=1)
    resources = {name: {GPU: 1} for name in written}
    journey.deploy(gang_files(ONE_SPARE, 1, queue="serving", resources=resources), gpus=2)
    with journey.streams() as ended:
        journey.update()
        journey.wait(hours=1)
        status = journey.status()
        assert f"held by its queue or quota: the Volcano queue serving may hold 1 {GPU}" in status
        assert "short of" not in status

        volcano.set_queue("serving", capability=2)
        journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 1}
    assert set(ended) == {"whole"}, ended


def test_no_pod_stops_while_its_queue_would_refuse_the_successor(volcano, journey):
    volcano.set_queue("serving", capability=2)
    journey.deploy(gang_files(NO_SPARE, 2, queue="serving"), gpus=3)
    volcano.set_queue("serving", capability=1)
    with journey.streams() as ended:
        journey.update()
        journey.wait(hours=1)
        assert f"the Volcano queue serving may hold 1 {GPU}" in journey.status()
        assert (journey.ready(), journey.started()) == ({OLD: 2}, {})

        volcano.set_queue("serving", capability=2)
        journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 2}
    assert set(ended) == {"whole"}, ended


def test_pending_canary_does_not_take_the_gpu_of_another_rollouts_downtime(journey):
    journey.deploy(gang_files(DOWNTIME, 1) | gang_files(ONE_SPARE, 1, "code"), gpus=2)
    with journey.streams("code") as code:
        journey.stage.change(OLD, NEW, "code/chat.yaml")
        journey.until(lambda: journey.reports["code"].state.waiting_since)
        assert "short of 1 GPU" in journey.stage.typed("status", "code").out
        with journey.streams() as chat:
            journey.stage.change(OLD, NEW, "chat/chat.yaml")
            journey.until(lambda: journey.ready() != {OLD: 2}, hours=2)
            stopped = journey.stage.now
            journey.until(lambda: journey.environment.kthena.complete("chat") == IMAGE + NEW, hours=2)
            assert journey.stage.now - stopped < ONE_DOWNTIME
        assert set(chat) == {"whole", "refused"}, chat
        with journey.streams() as chat:
            journey.nodes.add(1)
            journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 2}
    assert set(chat) == set(code) == {"whole"}, (chat, code)


def test_new_commit_at_half_keeps_the_policys_minimum_serving(journey):
    journey.deploy(gang_files(NO_SPARE, 4), gpus=4)
    with journey.streams() as ended:
        journey.update()
        journey.until(lambda: journey.weights()[NEW] == 50)
        journey.stage.change(NEW, NEXT, "chat/chat.yaml")
        journey.until(lambda: journey.ready() == {NEXT: 4}, hours=16)
        journey.until_all("Stable")
    assert journey.fewest_ready("app", "chat") == 3
    assert journey.environment.kthena.complete("chat") == IMAGE + NEXT
    assert set(ended) == {"whole"}, ended

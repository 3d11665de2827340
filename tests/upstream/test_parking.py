"""Test parking on the real Kthena: at creation, in a rollback, and through an upgrade of the controller."""

import pytest

from tests.servers.api_server import wait_until
from tests.servers.kthena import LABELS, MERGE
from tests.upstream.clients import IMAGE, constant_requests
from tests.upstream.environment import open_environment
from tests.upstream.kthena import Release, serve_kthena
from tests.upstream.model_routes import advance_to, sample
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD, with_spec

STEPS = "steps: [50%, 100%]"
PARKED = f"{STEPS}, parking: true"
PARALLEL = f"{STEPS}, strategy: Parallel, renames: Accepted"


@pytest.fixture
def upgradable(tmp_path):
    """An environment with the previous Kthena, and the release to upgrade it to."""
    old, new = Release.from_environment("KTHENA_OLD"), Release.from_environment()
    with serve_kthena(tmp_path, old) as kthena, open_environment(kthena, tmp_path) as environment:
        yield environment, new


def upgrade(environment, release):
    environment.kthena.install(release)
    environment.stage.settings["pipelines"][0]["kthena"] = release.version
    environment.stage.until("Stable")
    environment.settle()


def test_workload_that_is_created_parked_finishes_its_first_rollout(environment):
    environment.deploy(PARKED)
    strategy = environment.stage.live("ModelServing", "chat")["spec"]["rolloutStrategy"]
    assert strategy["rollingUpdateConfiguration"]["partition"] == "100%"

    environment.roll_out("1.0.0", "2.0.0")

    assert environment.stage.images() == {"vllm:2.0.0": 4}
    assert len(environment.kubelet.started) == 8


def test_workload_that_was_parked_by_hand_has_its_revision_recorded(environment):
    environment.require_steps()
    stage = environment.stage
    by_hand = ", rollingUpdateConfiguration: {partition: 100%}"
    environment.deploy(STEPS, strategy=f"ServingGroupRollingUpdate{by_hand}")
    stage.change(by_hand, "")

    environment.roll_out("1.0.0", "2.0.0")

    assert (stage.images(), len(environment.kubelet.started)) == ({"vllm:2.0.0": 4}, 8)


def test_group_lost_in_a_parked_rollback_returns_as_stable(environment):
    environment.require_steps()
    stage = environment.stage
    environment.deploy(PARKED, spec="recoveryPolicy: ServingGroupRecreate")
    stage.change("1.0.0", "2.0.0")
    stage.until("WaitingForGate", merges=1)
    environment.kubelet.never_ready.add("chat-3-server-0-0")
    stage.run_command("abort")
    environment.settle()
    environment.delete_pod("chat-0-server-0-0")
    environment.settle()
    assert environment.images()["chat-0"] == "vllm:1.0.0"

    environment.kubelet.never_ready.clear()
    stage.until("Aborted")

    assert stage.images() == {"vllm:1.0.0": 4}


def test_upgrade_without_parking_keeps_every_pod(upgradable):
    environment, release = upgradable
    environment.deploy(STEPS)
    before = set(environment.kubelet.pods)
    assert environment.stage.typed("doctor", "upgrade", "--kthena", release.version).code == 0
    upgrade(environment, release)
    assert set(environment.kubelet.pods) == before


@pytest.mark.timeout(900)
def test_role_that_the_old_controller_updated_rolls_out_after_the_advised_repair(upgradable):
    environment, release = upgradable
    stage = environment.stage
    environment.deploy("steps: [100%]", strategy="RoleRollingUpdate")
    environment.roll_out("1.0.0", "2.0.0")
    before, names = (
        set(environment.kubelet.pods),
        sorted(pod.name for pod in environment.kubelet.pods.values()),
    )
    checked = stage.typed("doctor", "upgrade", "--kthena", release.version)
    assert (checked.code, " ".join(names) in checked.out) == (4, True)

    upgrade(environment, release)
    stage.change("2.0.0", "3.0.0")
    held = stage.until("Closed", merges=0)
    assert ("REVISION_UNRECORDED" in {note.code for note in held.notes}, stage.gates()) == (True, [])
    status = stage.typed("status", "chat")
    assert " ".join(names) in status.out + status.err

    revision = stage.live("ModelServing", "chat")["status"]["updateRevision"]
    for name in names:
        labels = {"metadata": {"labels": {f"{LABELS}/revision": revision}}}
        stage.server.ask("PATCH", f"/api/v1/namespaces/{stage.namespace}/pods/{name}", labels, MERGE)
    environment.kthena.install(release)
    environment.settle()
    assert set(environment.kubelet.pods) == before

    stage.until("Stable")
    assert stage.images() == {"vllm:3.0.0": 4}


@pytest.mark.timeout(900)  # two installations and up to two rollouts
@pytest.mark.parametrize(
    ("policy", "image", "has_gaps"),
    [(STEPS, "1.0.0", False), (STEPS, "2.0.0", True), (PARALLEL, "2.0.0", False)],
    ids=["new", "after-a-rollout", "after-a-parallel-rollout"],
)
def test_parked_upgrade_keeps_every_pod(upgradable, policy, image, has_gaps):
    environment, release = upgradable
    stage = environment.stage
    environment.deploy(policy)
    if image != "1.0.0":
        environment.roll_out("1.0.0", image)
    before = set(environment.kubelet.pods)
    stage.change(policy, PARKED, "policy.yaml")
    stage.until("Stable")
    assert stage.typed("doctor", "upgrade", "--kthena", release.version).code == 0

    upgrade(environment, release)

    assert set(environment.kubelet.pods) == before

    # A rollout in place on v1.0 has left gaps in the ordinals. Close them as the gate advises.
    environment.kubelet.ready_history.clear()
    stage.change(image, "3.0.0")
    gaps = sum(stage.until("Closed" if has_gaps else "WaitingForGate", merges=0).gate.renumbered.values())
    assert bool(gaps) == has_gaps
    if gaps:
        environment.scale(4, 4 + gaps)
        environment.scale(4 + gaps, 4)
    stage.until("Stable")
    assert stage.images() == {"vllm:3.0.0": 4}
    assert environment.fewest_ready() >= 3


@pytest.mark.timeout(900)
def test_routed_parallel_canary_is_parked_upgraded_aborted_and_completed(upgradable):
    environment, release = upgradable
    stage = environment.stage
    stage.pace = 300
    files = with_spec(EXAMPLE, "rollout.yaml", steps=[{"replicas": "50%", "traffic": {"weight": 50}}, "100%"])
    environment.commit(files)
    stage.until("Stable")
    before = set(environment.kubelet.pods)
    environment.commit(with_spec(files, "rollout.yaml", parking=True))
    stage.until("Stable")
    assert stage.typed("doctor", "upgrade", "--kthena", release.version).code == 0

    upgrade(environment, release)
    assert set(environment.kubelet.pods) == before
    wait_until(lambda: sample(environment, 1) == {OLD: 1})

    with constant_requests(environment.kthena) as answers:
        stage.change(OLD, NEW)
        advance_to(environment, [[50, 50]])
        assert before <= environment.kubelet.pods.keys()
        for _ in range(20):
            stage.turn()
            if stage.images()[IMAGE + OLD] < len(before):
                break
            if stage.gates():
                stage.merge()
        remaining = before & environment.kubelet.pods.keys()
        assert len(remaining) == len(before) // 2
        stage.run_command("abort")
        stage.change(NEW, OLD)
        stage.until("Stable")
        assert (stage.images(), remaining <= environment.kubelet.pods.keys()) == (
            {IMAGE + OLD: len(before)},
            True,
        )
        environment.roll_out(OLD, NEW)
    assert {answer for _, _, answer in answers} == {OLD, NEW}

    after = set(environment.kubelet.pods)
    stage.change("parking: true", "parking: false", "rollout.yaml")
    stage.until("Stable")
    environment.settle()
    assert (stage.images(), set(environment.kubelet.pods)) == ({IMAGE + NEW: len(before)}, after)

"""Test how a pass uses the answers of dry runs when several workloads roll out."""

from contextlib import contextmanager
from dataclasses import dataclass, field

import pytest

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import unwrapped

pytestmark = pytest.mark.slow

NAMES = ("chat", "other")


@dataclass
class AdmittingWorld(ObservedWorld):
    """`answers` holds the refusal or the error for each workload. The others are accepted."""

    answers: dict = field(default_factory=dict)
    asked: list = field(default_factory=list)

    @contextmanager
    def open(self, around=unwrapped):
        with super().open(around) as runner:
            runner.cluster_observer.connect = lambda: BatchedCluster(self.cluster, admission=self)
            yield runner

    def find_refusal(self, manifest, _previous):
        self.asked.append(manifest["metadata"]["name"])
        answer = self.answers.get(self.asked[-1], "")
        if isinstance(answer, Exception):
            raise answer
        return answer

    def commit_image(self, image):
        self.commit({f"specs/{name}.yaml": serving(name, image, policy="steps") for name in NAMES})


@pytest.fixture
def world(tmp_path):
    world = AdmittingWorld(tmp_path)
    world.commit({"specs/steps.yaml": policy(spec="{proof: Manual, steps: [1, 100%]}")})
    world.commit_image("engine:1")
    world.poll()
    world.commit_image("engine:2")
    return world


def outcomes(report):
    """Return, for each workload, whether its gate is open, and the codes about its dry run."""
    return [
        (
            bool(workload.gate_branch),
            [p.code for p in (*workload.problems, *workload.notes) if "DRY" in p.code],
        )
        for workload in report.workloads
    ]


def test_refusal_holds_only_its_workload_and_takes_no_slot(world):
    world.configure(max_concurrent=1)
    world.answers["chat"] = "no"
    for _ in range(2):
        assert outcomes(world.poll())[0] == (False, ["DRY_RUN_REFUSED"])
    assert (world.asked, world.poll().refused) == (["chat", "other"], True)
    world.answers.clear()
    world.later(minutes=1)
    assert outcomes(world.poll())[0] == (False, [])  # `other` has the slot


def test_failing_server_is_asked_once_in_a_pass(world):
    world.answers = dict.fromkeys(NAMES, ClusterUnavailable("it answers with 500"))
    assert (outcomes(world.poll()), world.asked) == ([(True, ["DRY_RUN_SKIPPED"])] * 2, ["chat"])


def test_outage_does_not_lift_a_refusal(world):
    world.answers["chat"] = "no"
    world.poll()
    world.answers["chat"] = ClusterUnavailable("it does not answer")
    world.later(minutes=1)
    assert (outcomes(world.poll())[0], world.asked.count("chat")) == ((False, ["DRY_RUN_REFUSED"]), 2)


def test_abort_sends_no_dry_run_and_opens_no_unchecked_gate(world):
    world.poll()
    world.asked.clear()
    world.commit({"specs/other.yaml": serving("other", "engine:3", policy="steps")})
    with world.open() as runner:
        aborted = runner.run_urgent_pass(world.now, {world.workload: Command(CommandKind.ABORT)})
    assert (outcomes(aborted), world.asked) == ([(False, [])], [])
    assert (outcomes(world.poll())[-1], world.asked) == ((True, []), ["other"])


def test_skipped_dry_run_is_repeated_while_the_gate_waits(world):
    world.answers["chat"] = ClusterUnavailable("it answers with 500")
    for _ in range(2):
        world.poll()
    world.answers["chat"] = "no"
    world.commit({"README.md": "unrelated"})
    assert outcomes(world.poll()) == [(True, ["DRY_RUN_REFUSED"]), (True, [])]


def test_refused_change_without_a_gate_is_not_written_onto_stable(world):
    world.poll()
    path = "rollouts/serving/chat/capacity/modelserving.yaml"
    before = world.read(path)
    world.answers["chat"] = "too many"
    world.commit({"specs/chat.yaml": serving("chat", "engine:1", replicas=99, policy="steps")})
    assert "DRY_RUN_REFUSED" in outcomes(world.poll())[0][1]
    assert world.read(path) == before
    world.answers.clear()
    world.later(minutes=1)
    world.poll()
    assert "replicas: 99" in world.read(path)


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("answer", ["", "too many"])
def test_change_without_a_gate_waits_for_the_pass_after_a_rollback(world, name, answer):
    world.commit({"specs/other.yaml": serving("other", "engine:1", policy="steps")})
    former = world.poll().workloads[0].state.stable
    while world.gates():
        world.merge()
        world.settle()
    world.asked.clear()
    world.answers[name] = answer
    image = "engine:2" if name == "chat" else "engine:1"
    world.commit({f"specs/{name}.yaml": serving(name, image, replicas=99, policy="steps")})
    path = f"rollouts/serving/{name}/capacity/modelserving.yaml"

    report = world.poll(Command(CommandKind.ROLLBACK))
    # The rollback has a push of its own, after which other workloads are planned as usual.
    assert (report.workloads[0].state.offered, world.asked) == (former, [] if name == "chat" else [name])
    assert ("replicas: 99" in world.read(path)) == (name != "chat" and not answer)
    assert world.now in [workload.look_again for workload in report.workloads]

    assert (world.poll().workloads[0].state.offered, world.asked) == (former, [name])
    assert ("replicas: 99" in world.read(path)) == (not answer)

"""Drawn rollouts by partition on the real Kthena, with scaling, a surge, lost pods and aborts.

Passes do not wait for the controller, so they also see pods that load or stop. Pods are followed by UID.
"""

import time
from dataclasses import dataclass, field
from itertools import pairwise
from math import ceil
from random import Random

import pytest
import yaml

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.upstream.environment import Environment

OLD, NEW = "1.0.0", "2.0.0"
ENDS = {"good": "Stable", "aborted": "Aborted", "bad": "Failed"}
MAX_PASSES = 150


@dataclass
class Draw:
    outcome: str
    by_role: bool
    roles: tuple[str, ...]
    surge: int
    size: int
    """The number of groups, or of each role's instances in the only group."""
    steps: list
    gate: str
    events: dict[int, str]
    """What happens before which pass of the rollout."""

    def files(self, tag, size):
        limits = {"maxSurge": self.surge, "maxUnavailable": 1 - self.surge}
        container = {"name": "main", "image": f"vllm:{tag}", "ports": [{"containerPort": 8000}]}
        role = {"workerReplicas": 0, "entryTemplate": {"spec": {"containers": [container]}}}
        if self.by_role:
            role |= {"replicas": size, **limits}
            spec = {"replicas": 1, "rolloutStrategy": {"type": "RoleRollingUpdate"}}
        else:
            role |= {"replicas": 1}
            spec = {"replicas": size, "rolloutStrategy": {"rollingUpdateConfiguration": limits}}
        spec["template"] = {"roles": [{"name": name, **role} for name in self.roles]}
        policy = {"workload": "ModelServing/chat", "steps": self.steps, "gate": self.gate, "proof": "Cluster"}
        policy |= {"soak": "30s", "timeouts": {"progress": "6m"}}
        objects = {
            "chat.yaml": ("workload.serving.volcano.sh/v1alpha1", "ModelServing", spec),
            "policy.yaml": ("gitops-rollout.io/v1alpha1", "RevisionRollout", policy),
        }
        metadata = {"name": "chat", "namespace": "serving"}
        return {
            name: yaml.safe_dump({"apiVersion": api, "kind": kind, "metadata": metadata, "spec": body})
            for name, (api, kind, body) in objects.items()
        }

    def count_canaries(self, size):
        first = self.steps[0]
        return len(self.roles) * (first if isinstance(first, int) else ceil(size / 2))


def draw(seed, rng):
    outcome = list(ENDS)[seed % 3]
    kinds = rng.sample(["scale", "scale", "lose", "lose"], rng.randint(1, 3))
    events = dict(zip(rng.sample(range(9), len(kinds)), kinds, strict=True))
    if outcome == "aborted":
        events[rng.randrange(1, 9)] = "abort"
    return Draw(
        outcome=outcome,
        by_role=seed % 2 == 1,
        roles=rng.choice([("server",), ("prefill", "decode")]),
        surge=rng.randint(0, 1),
        size=rng.randint(3, 5),
        steps=rng.choice([[1, "100%"], [1, "50%", "100%"], ["50%", "100%"]]),
        gate=rng.choice(["Merge", "Automatic"]),
        events=events,
    )


@dataclass
class Run:
    """One drawn rollout, and what was seen during it."""

    environment: Environment
    drawn: Draw
    rng: Random
    sizes: list[int]
    lost: set[str] = field(default_factory=set)
    """The pods that the test has deleted."""
    spared: set[str] = field(default_factory=set)
    """The stable pods that the rollout had not reached when it was aborted."""
    steps: set[int] = field(default_factory=set)
    """The positions of the steps that were published."""

    def act(self, event):
        environment = self.environment
        match event:
            case "scale":
                self.sizes.append(self.rng.choice([size for size in range(2, 7) if size != self.sizes[-1]]))
                environment.commit(self.drawn.files(NEW, self.sizes[-1]))
            case "lose":
                pods = sorted(environment.kubelet.pods.items(), key=lambda item: item[1].name)
                uid, pod = self.rng.choice(pods)
                self.lost.add(uid)
                environment.delete_pod(pod.name)
            case "abort":
                environment.stage.run_command("abort")
                time.sleep(1)  # Kthena may have begun a replacement before it read the abort
                self.spared = environment.uids(OLD)

    def finish(self):
        stage, drawn = self.environment.stage, self.drawn
        for number in range(MAX_PASSES):
            time.sleep(self.rng.uniform(0.3, 1.2))
            self.act(drawn.events.get(number))
            report = stage.turn() or stage.stands()
            status, state = status_of(report), report.state
            print(number, drawn.events.get(number, ""), status.reason, report.change_summary, stage.images())
            steps = enumerate(state.accepted.parsed_policy.steps)
            self.steps |= {position for position, step in steps if step.name == state.published.step}
            assert drawn.outcome == "bad" or status.reason != "Failed", status.message
            is_quiet = number >= max(drawn.events) and not report.change_summary
            if is_quiet and status.reason == ENDS[drawn.outcome]:
                return self.environment.settle()
            if stage.gates() and not state.rejected:
                stage.merge()
        pytest.fail(f"the rollout does not end: {status.message}")


@pytest.mark.timeout(900)
@pytest.mark.parametrize("seed", range(30))
def test_good_revision_finishes_and_bad_one_stays_at_its_first_step(environment, seed):
    environment.require_steps()
    stage, kubelet, rng = environment.stage, environment.kubelet, Random(seed)
    drawn = draw(seed, rng)
    print(drawn)
    kubelet.clock = lambda: stage.now
    environment.commit(drawn.files(OLD, drawn.size))
    stage.until("Stable")
    environment.settle()
    original = set(kubelet.pods)
    kubelet.startup_seconds, stage.players = 1.5, []
    if drawn.outcome == "bad":
        rng.choice([kubelet.never_ready, kubelet.crashing]).add(f"vllm:{NEW}")

    environment.commit(drawn.files(NEW, drawn.size))
    stage.until("WaitingForProof", merges=1 if drawn.gate == "Merge" else None)
    run = Run(environment, drawn, rng, [drawn.size])
    run.finish()

    width, sizes = len(drawn.roles), run.sizes
    assert stage.images() == {f"vllm:{NEW if drawn.outcome == 'good' else OLD}": width * sizes[-1]}
    scaled_away = width * (drawn.size - min(sizes))
    removed = original - kubelet.pods.keys() - run.lost
    if drawn.outcome == "bad":
        assert run.steps <= {0}
        assert len(removed) <= scaled_away + sum(map(drawn.count_canaries, sizes))
    elif drawn.outcome == "aborted":
        assert len(removed & run.spared) <= scaled_away
    else:
        added = width * sum(max(0, new - old) for old, new in pairwise(sizes))
        restarted = [pod for pod in kubelet.started[len(original) :] if pod.image.endswith(OLD)]
        assert len(restarted) <= added + len(run.lost)

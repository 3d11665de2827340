"""Routed graphs under Cluster proof whose workers share a few GPUs. Every commit is applied at once."""

from collections import defaultdict
from copy import replace
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from types import SimpleNamespace

from gitops_rollout.api.policy.policy import GateMode, Proof
from gitops_rollout.planner.state.facts import (
    ACCEPTED,
    LIVE,
    UNCONTESTED,
    Answer,
    CapacityWait,
    Fact,
    FactType,
    LiveTraffic,
    Observation,
    PodHealth,
)
from gitops_rollout.planner.strategies.graphs import replicas_of
from gitops_rollout.reconcile.concurrency import decide_within_limit
from gitops_rollout.reconcile.rendered_plan import render_plan
from tests.planner.support.graphs import GraphStage, graph, policy
from tests.planner.support.routed import step
from tests.planner.support.stage import NOON, accepted

OLD = "engine:1.0.0"
NEW = "engine:2.0.0"
STEPS = (step(1, weight=5, name="canary"), step("50%", weight=50, name="half"), step("100%", name="all"))
NO_ROOM = "0/3 nodes are available: 3 Insufficient nvidia.com/gpu."


def gpu_graph(image, replicas=4, gpus=1, nodes="a", init=(), **container):
    main = {"name": "main", "image": image, "resources": {"limits": {"nvidia.com/gpu": gpus}}, **container}
    template = {"spec": {"containers": [main], "nodeSelector": {"pool": nodes}}}
    if init:
        template["spec"]["initContainers"] = [*init]
    return graph(image, {"Frontend": 1, "Decode": replicas}, changed={"Decode": {"podTemplate": template}})


@dataclass
class Workload(GraphStage):
    observation: Observation = field(default_factory=Observation)
    holds: tuple = ()
    merges: int = 0
    desired: dict = field(default_factory=dict)
    """Overrides of the source's view, such as freezes."""
    applies: bool = False

    def plan_input(self, command=None):
        inputs = super().plan_input(command)
        desired = replace(inputs.desired, **self.desired)
        inputs = replace(
            inputs, desired=desired, observation=self.observation, applies_to_cluster=self.applies
        )
        return inputs.with_holds(*self.holds)

    @property
    def workers(self):
        """The published workers, by revision."""
        state = self.last.state
        count = self.kind.under(state.strategy).counts(state.accepted.controls)["Decode"]
        revisions = filter(None, (state.stable, state.candidate))
        return {revision: replicas_of(state, revision).get("Decode", count) for revision in revisions}

    @property
    def split(self):
        """Stable's workers, the candidate's, and the candidate's weight."""
        state = self.last.state
        return (
            self.workers[state.stable],
            self.workers.get(state.candidate, 0),
            state.published.traffic_percent,
        )

    @property
    def is_updated(self):
        return bool(self.last.state.stables)

    def gpus_of(self, revision):
        components = self.last.plan.history[revision].text["spec"]["components"]
        [worker] = [component for component in components if component["name"] == "Decode"]
        return int(worker["podTemplate"]["spec"]["containers"][0]["resources"]["limits"]["nvidia.com/gpu"])


@dataclass(eq=False)
class Worker:
    owner: tuple
    gpus: int
    ready_at: datetime | None = None
    """None while it is pending."""


@dataclass
class Pool:
    free: int
    load: timedelta = timedelta(minutes=40)
    max_concurrent: int | None = None
    now: datetime = NOON
    workloads: list = field(default_factory=list)
    pods: list = field(default_factory=list)

    def add(self, capacity=None, replicas=4, gate=GateMode.ONCE, steps=STEPS, **change):
        """Add a running workload, and commit its new revision."""
        steps = [replace(step, gate=gate) for step in steps]
        workload = Workload(gpu_graph(OLD, replicas), policy(*steps, capacity=capacity, proof=Proof.CLUSTER))
        stable = workload.settle().state.stable
        self.pods += [Worker((len(self.workloads), stable), 1, NOON) for _ in range(replicas)]
        self.workloads.append(workload)
        self._observe()
        return workload.later(minutes=1).settle().source(gpu_graph(NEW, replicas, **change))

    def run(self, hours=100, until=None, merges=True):
        """Run a pass every five minutes. `until` must come true in time."""
        for _ in range(int(hours * 12)):
            self.now += timedelta(minutes=5)
            self._schedule()
            self._observe()
            self._run_pass(merges)
            if until and until():
                return self
        assert until is None, [(workload.split, workload.last.plan.closed) for workload in self.workloads]
        return self

    def queue_foreign_pods(self, count):
        self.pods += [Worker(("another team", "job"), 1) for _ in range(count)]

    def count_serving(self, workload):
        """Count the ready workers of the revisions that get traffic."""
        state = workload.last.state
        weight = state.published.traffic_percent
        owners = [(self.workloads.index(workload), state.stable)] if weight < 100 else []
        owners += [(self.workloads.index(workload), state.candidate)] if weight else []
        return sum(
            pod.owner in owners and bool(pod.ready_at) and pod.ready_at <= self.now for pod in self.pods
        )

    def watch(self, workload, hours, merges=True):
        """Run, and return the number of serving workers after each pass."""
        counts = []
        for _ in range(int(hours * 12)):
            self.run(0.084, merges=merges)
            counts.append(self.count_serving(workload))
        return counts

    def finish(self, hours=100):
        return self.run(hours, lambda: all(workload.is_updated for workload in self.workloads))

    def _run_pass(self, merges):
        by_key = {
            replace(workload.key, name=f"chat-{index:02}"): workload
            for index, workload in enumerate(self.workloads)
            if not workload.is_updated
        }

        def decide(key, hold):
            workload = by_key[key]
            workload.now = self.now
            workload.holds = (hold,) if hold else ()
            return key, render_plan(workload.kind, workload.key, *workload.decided(), ("c0ffee", self.now))

        specs = {key: accepted(workload.wanted, workload.kind) for key, workload in by_key.items()}
        snapshot = SimpleNamespace(
            workload_kinds=by_key, source=SimpleNamespace(specs=specs), gates_of=lambda _: {}
        )
        for key, rendered in decide_within_limit(snapshot, (), self.max_concurrent, decide, self.now):
            workload = by_key[key]
            if rendered != workload.last:
                workload.run_pass()
            if merges and workload.gate is not None:
                workload.merges += 1
                workload.merge(settle=False).run_pass()

    def _schedule(self):
        for index, workload in enumerate(self.workloads):
            for revision, count in workload.workers.items():
                pods = [pod for pod in self.pods if pod.owner == (index, revision)]
                for pod in pods[count:]:
                    self.pods.remove(pod)
                    self.free += pod.gpus if pod.ready_at else 0
                self.pods += [
                    Worker((index, revision), workload.gpus_of(revision)) for _ in range(count - len(pods))
                ]
        for pod in self.pods:
            if pod.ready_at is None and pod.gpus <= self.free:
                self.free -= pod.gpus
                pod.ready_at = self.now + self.load

    def _observe(self):
        by_owner = defaultdict(list)
        for pod in self.pods:
            by_owner[pod.owner].append(pod)
        for index, workload in enumerate(self.workloads):
            facts = dict.fromkeys((LIVE, ACCEPTED, UNCONTESTED), True)
            serving = {}
            waits = {}
            for revision in workload.workers:  # the candidate comes last
                pods = by_owner[index, revision]
                pending = [pod.gpus for pod in pods if pod.ready_at is None]
                ready = sum(pod.ready_at <= self.now for pod in pods if pod.ready_at)
                serving[revision] = {"Frontend": 1, "Decode": ready}
                if pending:
                    starting = len(pods) - len(pending) - ready
                    waits[revision] = CapacityWait(
                        len(pending), sum(pending), NO_ROOM, starting_pods=starting
                    )
                for fact in (FactType.ROUTABLE, FactType.UPDATED):
                    facts[Fact(fact, revision)] = 0 < ready == len(pods)
                facts[Fact(FactType.GONE, revision)] = not pods
                facts[Fact(FactType.DRAINED, revision)] = True
            answers = {fact: Answer.YES if holds else Answer.NO for fact, holds in facts.items()}
            workload.observation = Observation(
                answers, serving, pods=PodHealth(ready), live_traffic=LiveTraffic({}), capacity_waits=waits
            )

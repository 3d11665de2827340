"""`Stage`, the main test driver for the planner, and builders for ModelServing specs.

A stage holds one workload and an in-memory output branch. Tests change the source, run passes and merge gates
on it, without Git or a cluster. "Floor" means a partition that the source sets.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import ClassVar, Self

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.policy import Policy, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.published_state import Unpublished, read_published_state
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.plan import Plan, plan, plan_initial_state, why_command_refused
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import Command, Desired, PlanInput, Presence, PublishedState
from gitops_rollout.planner.state.model import State, StoredPartition
from gitops_rollout.preview.simulate.repository import SERVICE_COMMITTER
from gitops_rollout.reconcile.rendered_plan import RenderedPlan, render_plan
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.protocol import Kind
from tests.planner.support.memory_branch import Changes, MemoryBranch

NOON = datetime(2026, 5, 1, 12, tzinfo=UTC)
KEY = WorkloadKey("serving", "ModelServing", "chat")
ROOT = "out"
HOME = f"{ROOT}/serving/chat"
FILE = f"{HOME}/rollout.yaml"
OBJECT = f"{HOME}/capacity/modelserving.yaml"
KIND: Kind = ModelServingKind(CONTROLLERS[Kthena.V1_1], version_assumed=False)


def steps(*shares: int | str, soak: int = 0) -> Policy:
    """Build a policy with these steps, such as `steps(1, "50%", "100%")`."""
    parsed = [Share.parse(share) for share in shares]
    return Policy(
        steps=tuple(Step(name=share.step_name, replicas=share, soak=soak) for share in parsed), soak=soak
    )


def pod(image: str) -> Object:
    return {"spec": {"containers": [{"name": "main", "image": image}]}}


def manifest(replicas: int, roles: Sequence[Json], strategy: Json = None) -> Object:
    return {
        "apiVersion": "workload.serving.volcano.sh/v1alpha1",
        "kind": "ModelServing",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": {
            "replicas": replicas,
            "template": {"roles": [*roles]},
            **({"rolloutStrategy": strategy} if strategy else {}),
        },
    }


def groups(image: str, replicas: int = 4, floor: Json = None, **rolling: Json) -> Object:
    """Build a single-role ModelServing that rolls by whole groups."""
    config: Object = {**({} if floor is None else {"partition": floor}), **rolling}
    strategy: Json = {"rollingUpdateConfiguration": config} if config else None
    role: Json = {"name": "decode", "replicas": 1, "workerReplicas": 0, "entryTemplate": pod(image)}
    return manifest(replicas, [role], strategy)


def roles(by_name: Mapping[str, Object], *, by_role: bool = True) -> Object:
    """Build a ModelServing from `{"decode": {"image": …, "replicas": …}}`. By default it rolls by role."""
    listed: list[Json] = []
    for name, fields in by_name.items():
        rest = {key: value for key, value in fields.items() if key != "image"}
        listed.append({"name": name, "workerReplicas": 0, "entryTemplate": pod(str(fields["image"])), **rest})
    return manifest(2, listed, {"type": "RoleRollingUpdate"} if by_role else None)


def accepted(value: Object, kind: Kind = KIND) -> Spec:
    """Validate a manifest as reading the source would, and return its `Spec`."""
    return _accepted(json.dumps(value), kind)  # type: ignore[arg-type]  # kinds are frozen


@lru_cache(maxsize=64)
def _accepted(manifest: str, kind: Kind) -> Spec:
    spec = kind.check(json.loads(manifest), "serving").spec
    assert spec is not None
    return spec


@dataclass
class Stage:
    """Runs planner passes for one workload against an in-memory output branch."""

    wanted: Object | None
    """The manifest in the source."""
    policy: Policy | None = field(default_factory=lambda: steps(1, "50%", "100%"))
    presence: Presence = Presence.PRESENT
    now: datetime = NOON
    line: MemoryBranch = field(default_factory=MemoryBranch)
    """The output branch."""
    reviewed: bool = False
    """Whether gates are pull requests."""
    last: RenderedPlan | None = None
    """The result of the last pass."""
    gate_changes: Changes = field(default_factory=dict)
    """The changes that merging the open gate would make."""
    asked: list[tuple[Gate, Changes]] = field(default_factory=list)
    """Every gate opened so far, with its changes."""
    known: tuple[str | None, WorkloadLocation, PublishedState | Unpublished] | None = field(
        default=None, repr=False, compare=False
    )
    """A cache of the published state that was read last."""
    unscaled_controls: Object | None = field(default=None, kw_only=True)
    """What a search of the source's history finds: the controls before the last commits that only scale."""

    commit = "c0ffee"
    """The source's head. Only its order relative to a veto matters, so only then does a change move it."""

    key: ClassVar[WorkloadKey] = KEY
    kind: ClassVar[Kind] = KIND

    @property
    def place(self) -> WorkloadLocation:
        return WorkloadLocation(self.line, ROOT, self.key, self.kind)

    def source(self, wanted: Object | None) -> Self:
        """Change the manifest in the source. None removes it."""
        if self.last is not None and self.last.state.vetoes and wanted != self.wanted:
            self.commit = f"{int(self.commit, 16) + 1:x}"
        self.wanted = wanted
        self.presence = Presence.PRESENT if wanted else Presence.ABSENT
        return self

    def plan_input(self, command: Command | None = None) -> PlanInput:
        """Build the planner's input. Subclasses override this to add observations."""
        spec = accepted(self.wanted, self.kind) if self.wanted is not None else None
        desired = Desired(self.presence, spec, self.policy)
        return PlanInput(
            self.key,
            self.kind,
            desired,
            self.now,
            self.commit,
            "test",
            command,
            uses_pull_requests=self.reviewed,
            search_controls=lambda *_: self.unscaled_controls,
        )

    def head(self) -> PublishedState | Unpublished:
        """Read the published state, once per commit."""
        if self.known is None or self.known[:2] != (self.line.head, self.place):
            self.known = (self.line.head, self.place, self._head())
        return self.known[2]

    def forget(self) -> None:
        """Clear the caches, after a test has modified an existing commit."""
        self.line.trees.clear()
        self.known = None

    def _head(self) -> PublishedState | Unpublished:
        removed = {}
        if self.line.head is not None:
            removed = dict(self.line.removed_on_first_parent(self.line.head, ROOT, "rollout.yaml"))
        ours = OwnCommits(self.line, ROOT, SERVICE_COMMITTER, self.line.head)
        head = read_published_state(self.place, self.line.head, removed.get(FILE), ours)
        assert isinstance(head, PublishedState | Unpublished), str(head)
        return head

    def decided(self, command: Command | None = None) -> tuple[Plan, PublishedState | None]:
        """Run the planner without committing anything."""
        inputs, head = self.plan_input(command), self.head()
        if isinstance(head, PublishedState):
            return plan(inputs, head), head
        assert inputs.desired.spec is not None
        return plan_initial_state(inputs, inputs.desired.spec, head.last_seq), None

    def run_pass(self, command: Command | None = None) -> RenderedPlan:
        """Run one pass: plan, commit, and open the gate that is due."""
        decided, head = self.decided(command)
        before, self.last = (
            self.last,
            render_plan(self.kind, self.key, decided, head, (self.commit, self.now)),
        )
        for changes in (self.last.main_changes, self.last.cleanup_changes):
            if changes:
                self.line.publish(in_workload_folder(changes))
        gate = self.last.plan.gate_to_open
        if self.last != before:  # most passes only wait, and rendering a gate is pure
            self.gate_changes = in_workload_folder(self.last.gate_files()) if gate else {}
        if gate is not None and (not self.asked or self.asked[-1][1] != self.gate_changes):
            self.asked.append((gate, self.gate_changes))
        return self.last

    def settle(self) -> Self:
        """Run passes until one writes nothing."""
        for _ in range(5):
            if not self.wrote(self.run_pass()):
                return self
        raise AssertionError("the passes come to no end")

    @staticmethod
    def wrote(rendered: RenderedPlan) -> bool:
        return bool(rendered.main_changes or rendered.cleanup_changes)

    @property
    def gate(self) -> Gate | None:
        """The gate that is open after the last pass."""
        return self.last.plan.gate_to_open if self.last else None

    def merge(self, *, settle: bool = True) -> Self:
        """Merge the open gate, then settle unless `settle` is false."""
        assert self.gate is not None, "no gate is open"
        self.line.commit(self.gate_changes)
        return self.settle() if settle else self

    def through(self, *names: str) -> Self:
        """Merge these gates in order, asserting that each is the open one."""
        for name in names:
            assert self.gate is not None
            assert self.gate.step == name
            self.merge()
        return self

    def run_command(self, command: Command) -> Self:
        """Run a command, asserting that it is accepted, then settle."""
        head = self.head()
        assert isinstance(head, PublishedState)
        assert not why_command_refused(self.plan_input(command), head)
        self.run_pass(command)
        return self.settle()

    def refusal(self, command: Command) -> str:
        """Return the reason why a command would be refused, or an empty string."""
        head = self.head()
        assert isinstance(head, PublishedState)
        return why_command_refused(self.plan_input(command), head)

    def later(self, **span: float) -> Self:
        self.now += timedelta(**span)
        return self

    def edit(self, partition: int) -> Self:
        """Edit the partition on the output branch."""
        value = self.published
        path = mapping(at(value, "spec", "rolloutStrategy", "rollingUpdateConfiguration"))
        path["partition"] = partition
        self.line.commit({OBJECT: emit(value).encode()})
        return self

    @property
    def state(self) -> State:
        head = self.head()
        assert isinstance(head, PublishedState)
        return head.file.state

    @property
    def in_force(self) -> tuple[StoredPartition | None, StoredPartition | None, str | None]:
        """The published partition, the lowest partition so far, and the current step."""
        published = self.state.published
        return published.partition, published.lowest, published.step

    @property
    def published(self) -> Object:
        """The published ModelServing."""
        (only,) = load(self.line.files[OBJECT], Limits())
        return mapping(only.value)

    @property
    def image(self) -> Json:
        return images(self.published)["decode"]

    @property
    def partition(self) -> Json:
        """The published partition, or None."""
        return at(self.published, "spec", "rolloutStrategy", "rollingUpdateConfiguration", "partition")

    @property
    def notes(self) -> tuple[Problem, ...]:
        """The notes of the last pass."""
        return self.last.plan.notes if self.last else ()

    @property
    def codes(self) -> set[str]:
        """The note codes of the last pass."""
        return {note.code for note in self.last.plan.notes} if self.last else set()

    def revision(self, image: str) -> str:
        """Return the id of the recorded revision that runs an image."""
        head = self.head()
        assert isinstance(head, PublishedState)
        return next(record.id for record in head.history if images(record.text)["decode"] == image)


def in_workload_folder(changes: Changes) -> Changes:
    """Prefix the changed paths with the workload's folder."""
    return {f"{HOME}/{path}": content for path, content in changes.items()}


def role_of(published: Object, name: str) -> Object:
    listed = sequence(at(published, "spec", "template", "roles"))
    return next(mapping(role) for role in listed if at(role, "name") == name)


def images(published: Object) -> dict[str, str]:
    """Return the image of each role."""
    by_role = {}
    for role in sequence(at(published, "spec", "template", "roles")):
        (container,) = sequence(at(role, "entryTemplate", "spec", "containers"))
        by_role[str(at(role, "name"))] = str(at(container, "image"))
    return by_role


def idle_workload(replicas: int = 4, floor: Json = None, policy: Policy | None = None) -> Stage:
    """Return a stable workload on engine:a, by default with four replicas and steps [1, 50%, 100%]."""
    return Stage(groups("engine:a", replicas, floor), policy or steps(1, "50%", "100%")).settle()


def rolling(*gates: str, replicas: int = 4, floor: Json = None, policy: Policy | None = None) -> Stage:
    """Return a workload that is rolling from engine:a to engine:b, with these gates merged."""
    stage = idle_workload(replicas, floor, policy)
    return stage.source(groups("engine:b", replicas, floor)).settle().through(*gates)


class OneStepStage(Stage):
    """A workload on Kthena v1.0, which has no steps, but lets plugins and role names change."""

    kind: ClassVar[Kind] = ModelServingKind(CONTROLLERS[Kthena.V1_0], version_assumed=False)

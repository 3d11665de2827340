"""Fake routers, and a `Stage` that sends them the router policy and observes their acknowledgements."""

import json
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.policy.router_settings import RouterAuth, RouterMode, RouterSettings
from gitops_rollout.planner.routers import delivery
from gitops_rollout.planner.routers.delivery import RouterAnswer
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Observation
from gitops_rollout.planner.state.inputs import Command, PlanInput, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_bindings import RouterPolicy, router_policy_digest
from tests.planner.support.graphs import GATEWAY, graph, policy
from tests.planner.support.observed import NEW, OLD, ObservedStage
from tests.planner.support.stage import HOME
from tests.prepared import built_once

POLICY_FILE = f"{HOME}/{delivery.ROUTER_POLICY_PATH}"
MANAGED_POLICY = policy(
    proof=Proof.CLUSTER,
    router_policy=RouterSettings(
        mode=RouterMode.MANAGEMENT_API, port=9090, auth=RouterAuth(token_file="chat")
    ),
)
assert GATEWAY.backend is Backend.SERVICE


@dataclass
class Router:
    """A conforming router: it rejects an older version, and a different body for its current version."""

    pod: str
    revision: str
    boot: int = 1
    version: int = 0
    body: Json = None
    accepted: list[tuple[int, int, bytes]] = field(default_factory=list)
    """The boot number, version and body of every policy that it accepted."""

    def put(self, version: int, raw: bytes) -> RouterAnswer:
        other = version == self.version and json.loads(raw) != self.body
        if version >= self.version and not other:
            self.version, self.body = version, json.loads(raw)
            self.accepted.append((self.boot, version, raw))
        sent = router_policy_digest(mapping(json.loads(raw)))
        return RouterAnswer(self.pod, str(self.boot), self.version, sent, refused=other)

    def restart(self) -> None:
        self.boot, self.version, self.body = self.boot + 1, 0, None

    @property
    def chooses(self) -> Object:
        """The worker revisions that this router may use. Empty if it is not bound, and so not ready."""
        return workers_for_routers(mapping(self.body), self.revision)


def workers_for_routers(body: Object, revision: str) -> Object:
    """Return the worker revisions that a router policy assigns to the routers of a revision.

    Routers without a binding get nothing, unless their own revision is the default.
    """
    bound: dict[str, Object] = {
        str(binding["routerRevision"]): {
            name: value for name, value in binding.items() if name != "routerRevision"
        }
        for binding in map(mapping, sequence(body.get("routerRevisionBindings")))
    }
    own: Object = {"workerRevision": revision} if at(body, "default", "workerRevision") == revision else {}
    return bound.get(revision, own)


@dataclass
class ManagedStage(ObservedStage):
    """Runs one router per Frontend pod, and sends them the policy at the start of every pass."""

    routers: dict[str, Router] = field(default_factory=dict)
    deaf: set[str] = field(default_factory=set)
    """Revisions whose routers are unreachable."""
    silent: bool = False
    """If set, no router is contacted at all."""

    def plan_input(self, command: Command | None = None) -> PlanInput:
        inputs, head = super().plan_input(command), self.head()
        if not isinstance(head, PublishedState):
            return inputs
        state = head.file.state
        answers = self._send_policy()
        policy = state.routerPolicy or RouterPolicy(0, "")
        acked = delivery.check_acknowledged(answers, self.selected(state), policy)
        seen = inputs.observation
        facts: dict[Fact, Answer] = {**seen.answers}
        if FactType.ACKNOWLEDGED not in self.unknown:
            facts[Fact(FactType.ACKNOWLEDGED, str(policy.version))] = acked
        for revision in {router.revision for router in self.routers.values()}:
            if not self.ready(revision) and facts.get(Fact(FactType.ROUTABLE, revision)) is Answer.YES:
                facts[Fact(FactType.ROUTABLE, revision)] = Answer.NO
        observation = Observation(
            facts,
            seen.serving_replicas,
            None if self.silent else delivery.highest_reported_version(answers),
            delivery.is_policy_refused(answers, policy),
        )
        return replace(inputs, observation=observation)

    def _send_policy(self) -> list[RouterAnswer]:
        head = self.head()
        assert isinstance(head, PublishedState)
        self._start(head.file.state)
        files = {path.removeprefix(f"{HOME}/"): raw for path, raw in self.line.files.items()}
        sent = delivery.policy_to_send(self.key, files)
        reached = [router for router in self.routers.values() if router.revision not in self.deaf]
        if self.silent or sent is None:
            return []
        return [router.put(*sent) for router in reached]

    def _start(self, state: State) -> None:
        """Start and stop routers to match the published graphs."""
        wanted = {
            f"{graph_state.revision}/{index}": graph_state.revision
            for graph_state in state.graphs
            if graph_state.stage == "serving"
            for index in range(2 if graph_state.replicas is None else graph_state.replicas["Frontend"])
        }
        self.routers = {pod: self.routers.get(pod, Router(pod, revision)) for pod, revision in wanted.items()}

    def selected(self, state: State) -> dict[str, str]:
        """Return the boot id of each router pod that a pool selects."""
        pools = {pool.revision for pool in state.routed.pools} if state.routed is not None else set()
        return {pod: str(router.boot) for pod, router in self.routers.items() if router.revision in pools}

    def ready(self, revision: str) -> bool:
        """Check that every router of a revision has workers assigned."""
        return all(router.chooses for router in self.routers.values() if router.revision == revision)

    @property
    def body(self) -> Object:
        """The published router policy."""
        return mapping(json.loads(self.line.files[POLICY_FILE]))

    @property
    def bound(self) -> tuple[str, list[str]]:
        """The image of the default workers, and the images of the routers with a binding."""
        binding = sequence(self.body["routerRevisionBindings"])
        routers = [self.image_of(str(at(entry, "routerRevision"))) for entry in binding]
        return self.image_of(str(at(self.body, "default", "workerRevision"))), routers

    @property
    def version(self) -> int:
        return int(str(self.body["policyVersion"]))

    def bodies(self) -> list[Object]:
        """Return every distinct router policy published so far, in order."""
        contents = [files[POLICY_FILE] for files in self.line.versions if POLICY_FILE in files]
        return [mapping(json.loads(raw)) for raw in dict.fromkeys(contents)]


@built_once
def attached(terms: Policy = MANAGED_POLICY) -> ManagedStage:
    """Return a stable graph with its route attached and its router policy acknowledged."""
    stage = ManagedStage(graph(OLD), terms)
    stage.settle()
    stage.run(times=2)
    stage.through("attach").run(times=2)
    return stage


@built_once
def mid_rollout(*gates: str, terms: Policy = MANAGED_POLICY) -> ManagedStage:
    """Return a graph that is rolling out `NEW`, with these gates merged and automatic transitions taken."""
    if not gates:
        return attached(terms).source(graph(NEW)).settle()
    return mid_rollout(*gates[:-1], terms=terms).run(times=3).through(gates[-1]).run()

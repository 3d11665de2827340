"""The actions of all actors in a simulation, and the choice of who acts next.

An actor is a name and a function: the service, the sync agents, the controller, the gateway, the router
policy clients, the users, or a fault. The function performs one small action and returns a description for
the timeline, or an empty string if there was nothing to do. Without faults the actors take turns. With faults
the next one is picked at random, which produces the interleavings that a real cluster could see.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.routers.delivery import policy_to_send
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, Observation
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.preview.simulate.actors.accidents import Accidents
from gitops_rollout.preview.simulate.actors.mishaps import Mishaps
from gitops_rollout.preview.simulate.actors.observer import SimulatedObserver
from gitops_rollout.preview.simulate.actors.review import reason_not_to_merge
from gitops_rollout.preview.simulate.actors.scalers import Scalers
from gitops_rollout.preview.simulate.actors.service import SimulatedService
from gitops_rollout.preview.simulate.actors.surroundings import OutsideSystems
from gitops_rollout.preview.simulate.actors.users import GateBranch
from gitops_rollout.preview.simulate.cluster.manifests import ARGO_PROTECTION
from gitops_rollout.preview.simulate.cluster.routers import PolicyClient
from gitops_rollout.preview.simulate.cluster.sync_agent import SyncAgent
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.mistakes import Mistake
from gitops_rollout.preview.simulate.repository import MAIN
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.reconcile.guards.stop_marks import is_recorded

type Actor = tuple[str, Callable[[], str]]
_SOURCE_VARIANTS = (AFTER, BEFORE, THIRD)
_STRAY_FILES = (Mistake.BROKEN_FILE, Mistake.STRAY_FILE)
_TYPOS = (Mistake.REFUSED_SPEC, Mistake.REFUSED_POLICY, Mistake.BROKEN_POLICY)


@dataclass
class Actors:
    """All actors of one world."""

    world: World
    unmergeable_gate: str = ""
    """Why a careful reviewer cannot merge an open gate; empty if there is no such gate."""
    command_process: SimulatedService = field(init=False)
    """The separate process that executes user commands such as abort."""
    observer: SimulatedObserver = field(init=False)
    policy_clients: list[PolicyClient] = field(init=False)
    accidents: Accidents = field(init=False)
    mishaps: Mishaps = field(init=False)
    _gap_scaling: tuple[int | None, int] | None = None
    """The source's replicas before and while users close gaps in the ordinals."""

    def __post_init__(self) -> None:
        self.command_process = SimulatedService(self.world.branch, self.world.location)
        self.observer, self.accidents = SimulatedObserver(self.world), Accidents(self.world)
        self.mishaps = Mishaps(self.world)
        self.policy_clients = [PolicyClient(self.world.routers) for _ in self.world.services]

    def regular_actors(self) -> list[Actor]:
        """Return the regular actors in round-robin order."""
        world = self.world
        return [
            ("service", lambda: self.run_service(world.services[0])),
            *[(self._agent_name(agent), self._syncing(agent)) for agent in world.sync_agents],
            *([("scaler", Scalers(world).act)] if world.has_scalers else []),
            ("controller", self.run_controller),
            ("gateway", self.run_gateway),
            *self._policy_senders(self.policy_clients[0], "router client"),
            (
                "people",
                lambda: self.report_check() or self.merge() or self.delete_leftovers() or self.close_gaps(),
            ),
        ]

    def pick_random(self) -> Actor:
        """Pick the next actor at random. Each fault is an actor of its own, picked at its rate."""
        world, faults, rng = self.world, self.world.faults, self.world.rng
        restarts = faults.router_restarts * 0.3 * world.routers.managed
        fault_actors: Sequence[tuple[float, str, Callable[[], str]]] = (
            (faults.clock_jumps, "clock", self.jump_clock),
            (faults.stale_merges, "people", self.merge_stale),
            (faults.careless * 0.2, "people", self.merge_blindly),
            (faults.orders * 0.1, "command", self.run_random_command),
            (faults.changes * 0.1, "source", self.change_source),
            (faults.scaling * 0.1, "source", self.scale_source),
            (faults.reverts * 0.1, "people", self.revert),
            (faults.edits * 0.1, "people", self.edit),
            (faults.force_push * 0.1, "people", self.rewind_branch),
            (faults.scaler * 0.1, "scaler", self.accidents.autoscale),
            (faults.pod_deaths * 0.3, "pods", self.accidents.kill_pod),
        )
        # These draw no random number while they are off, so that the other faults keep their seeds' runs.
        optional_actors = (
            (faults.controller_upgrade * 0.3, "controller", self.accidents.upgrade_controller),
            (restarts, "routers", self.accidents.restart_router),
            (faults.obstacles * 0.3, "outside", self.observer.toggle_obstacle),
            (faults.stray_files * 0.1, "source", lambda: self._toggle_mistake(*_STRAY_FILES)),
            (
                faults.suspends * 0.1,
                "source",
                lambda: self._toggle_mistake(Mistake.SUSPEND_BESIDE_BROKEN_FILE),
            ),
            (faults.typos * 0.1, "source", lambda: self._toggle_mistake(*_TYPOS)),
            (
                faults.restored_backup * 0.1,
                "people",
                lambda: self._record_manual_change(self.mishaps.restore_backup()),
            ),
            (faults.lost_branch * 0.1, "people", self._lose_branch),
        )
        for rate, name, act in (*fault_actors, *(actor for actor in optional_actors if actor[0])):
            if rng.random() < rate:
                return name, act
        second_service = [("service 2", lambda: self.run_service(world.services[1]))]
        second_service += self._policy_senders(self.policy_clients[1], "router client 2")
        actors = self.regular_actors() + (second_service if rng.random() < faults.two_services else [])
        return rng.choice(actors)

    def recovery_actions(self) -> list[Actor]:
        """Return the actions with which users clean up after the faults have stopped."""
        return [
            ("source", self.restore_replicas),
            ("people", self.mishaps.push_lost_branch),
            ("people", self.delete_revived_objects),
            ("command", lambda: self._ordered(Command.RETRY)),
            ("command", self.abort_deadlock),
            ("command", self.abort_after_upgrade),
        ]

    def run_service(self, service: SimulatedService) -> str:
        """Perform the next push of the service's current pass, or begin a new pass."""
        faults = self.world.faults
        rng = self.world.rng
        if service.has_pushes and rng.random() < faults.crash:
            service.crash()
            return "crashes during a pass"
        if service.has_pushes and rng.random() < faults.refuse_push:
            service.drop_pushes()
            return "has its push rejected"
        if not service.has_pushes:
            has_pushes = self._begin_pass(
                service, None, self.observer.observe(), self.observer.outside_systems()
            )
            return "decides" if has_pushes else ""
        return self._push(service)

    def _begin_pass(
        self,
        service: SimulatedService,
        command: Command | None,
        observation: Observation,
        outside: OutsideSystems,
    ) -> bool:
        world = self.world
        has_pushes = service.begin_pass(world.source_state, world.now, command, observation, outside)
        world.monitor.on_pass(world, service, command, outside, self.observer.observed)
        return has_pushes

    def _push(self, service: SimulatedService) -> str:
        """Perform the service's next push and describe it."""
        update = service.push_queue.waiting[0]
        accepted = service.push()
        if not accepted:
            return "loses a push race to another writer"
        # A push deletes a gate branch, writes one (which opens the gate), or moves the output branch.
        if update.new is None:
            return "closes a gate"
        self.world.monitor.on_push(self.world, service, update.ref)
        if update.ref != MAIN:
            return f"asks {service.gate_name}"
        return self.world.branch.commits[update.new or ""].subject

    def _agent_name(self, agent: SyncAgent) -> str:
        return agent.folder.rpartition("/")[2]

    def _syncing(self, agent: SyncAgent) -> Callable[[], str]:
        """Return the action that runs one sync of an agent."""

        def sync() -> str:
            world = self.world
            if agent.paused_for is not None:
                state = world.snapshot.state
                if state is None or not (is_recorded(agent.paused_for, state) or world.is_rewound):
                    return ""
                agent.end_pause()
                agent.sync(Faults(), world.rng)
                return "is resumed"
            if world.faults.stall and agent.stalled_until is None and world.rng.random() < world.faults.stall:
                agent.stall(world.now + timedelta(minutes=world.rng.randint(1, 60)))
                return "stalls"
            resumed = "resumes" if agent.resume_if_due(world.now) else ""
            if not agent.sync(world.faults, world.rng):
                return resumed
            if world.faults.retry_old and world.snapshot.head is not None:
                known = {*world.snapshot.live, *world.snapshot.head.capacity, *world.snapshot.head.traffic}
                revived = {name for _, name in world.cluster.live.keys() - known}
                world.revived_objects |= revived
            if not world.cluster.ignores_older_seq and self._has_applied_older_object():
                world.is_tampered = True  # a user has switched off the admission policy that prevents this
            return "is applied"

        return sync

    def _has_applied_older_object(self) -> bool:
        live = self.world.cluster.live
        before = self.world.snapshot.live
        return any((live[key].seq or 0) < (before[key].seq or 0) for key in live.keys() & before.keys())

    def run_controller(self) -> str:
        """Let the controller reconcile."""
        world = self.world
        objects = world.cluster.list_stored(world.controller.kind)
        world.reconciled = tuple(objects)
        has_changed = world.controller.tick(objects)
        loading = world.loading
        scheduler = world.scheduler
        in_transit = scheduler.terminating | scheduler.partly_placed
        placed = scheduler.schedule(world.controller, world.now)
        # With a pool, a model begins to load when its pod gets GPUs.
        known = {pod.uid for pod in world.controller.pods} - placed if scheduler.pool else world.pod_statuses
        world.loading = loading.advance(world.controller, known, world.now)
        has_changed |= (
            world.loading != loading or in_transit != scheduler.terminating | scheduler.partly_placed
        )
        return "moves pods" if has_changed else ""

    def _policy_senders(self, client: PolicyClient, name: str) -> list[Actor]:
        return [(name, lambda: self.send_policy(client))] if self.world.routers.managed else []

    def send_policy(self, client: PolicyClient) -> str:
        """Read the router policy from the output branch, or send it to the next waiting router."""
        world = self.world
        if not client.waiting:
            head = world.snapshot.head
            policy = policy_to_send(world.location.key, head.folder.files) if head is not None else None
            if not client.queue(policy) or policy is None:
                return ""
            version, _ = policy
            return f"reads router policy {version}"
        if world.rng.random() < world.faults.paused_puts:
            return ""
        self.world.monitor.on_input()
        uid, version, _ = client.waiting[0]
        return f"sends router {uid} policy version {version}" if client.put() else f"cannot find router {uid}"

    def run_gateway(self) -> str:
        """Let the gateway pick up the live route and serve requests for one tick."""
        before = self.world.gateway.programmed_route
        if not self.world.gateway.tick(self.world.cluster.live, self.world.gateway_settings):
            return ""
        return "takes over the route" if self.world.gateway.programmed_route is not before else "answers"

    def report_check(self) -> str:
        """Report the verdict of an external check that the last pass asked for."""
        report = self.world.services[0].report
        if report is None or report.state is None or not report.awaited_checks:
            return ""
        revision, attempt = report.state.offered or "", report.state.attempt
        passed, head = self.observer.passes_checks(revision), self.world.branch.head
        for check in report.awaited_checks:
            if check.is_probe and self.observer.lacks_verdicts(revision):
                continue
            verdict = CheckVerdict(check.name, revision, attempt, passed)
            self._ordered(Command(CommandKind.CHECK, verdict=verdict))
            if self.world.branch.head != head:
                return f"reports check {check.name} as {verdict.result}"
        return ""

    def delete_leftovers(self) -> str:
        """Delete the pods that a controller left behind, once the status reports a stuck rollout."""
        report = self.world.services[0].report
        stuck = report is not None and bool(report.stuck)
        return "deletes pods that the update left behind" if stuck and self.world.controller.tidy() else ""

    def delete_revived_objects(self) -> str:
        """Delete the objects that an old sync has brought back with prune protection. Nothing else would."""
        world, head = self.world, self.world.snapshot.head
        published = {*head.capacity, *head.traffic} if head is not None else set()
        revived = [
            key
            for key, manifest in world.cluster.live.items()
            if manifest.object_name in world.revived_objects
            and key not in published
            and manifest.is_protected(ARGO_PROTECTION)
        ]
        deleted = [world.cluster.delete(key) for key in revived]
        return "deletes objects that an old sync brought back" if deleted else ""

    def merge(self) -> str:
        """Merge an open gate as a careful reviewer would: only if the facts that it lists are true.

        If they are not, delete any pods that the controller left behind, which may be the cause. Otherwise
        record the reason in `unmergeable_gate`.
        """
        world = self.world
        # Late users skip this turn, and half of the time up to three days pass as well.
        postponed = world.rng.random() < world.faults.late_people
        if postponed and world.rng.random() < 0.5:
            world.now += timedelta(hours=world.rng.randrange(72))
        self.unmergeable_gate = ""
        for gate in [] if postponed else world.users.open_gates():
            if not world.users.mergeable(gate):
                continue
            why = reason_not_to_merge(world, gate, self.observer.observe_as_reviewer())
            if not why:
                return self._merge_gate(gate)
            if world.controller.tidy():
                return "deletes pods that the update left behind"
            self.unmergeable_gate = f"{gate.step_name} is not ready to merge: {why}"
        return ""

    def merge_blindly(self) -> str:
        """Merge a random open gate without checking the facts that it lists."""
        gates = [gate for gate in self.world.users.open_gates() if self.world.users.mergeable(gate)]
        if not gates:
            return ""
        gate = self.world.rng.choice(gates)
        if reason_not_to_merge(self.world, gate, self.observer.observe_as_reviewer()):
            self.world.is_tampered = True
        return self._merge_gate(gate)

    def merge_stale(self) -> str:
        """Force-merge any gate that was ever opened, even if it conflicts."""
        past_gates = list(self.world.users.seen_gates.values())
        if not past_gates:
            return ""
        self.world.is_tampered = True
        return f"ignores conflicts and {self._merge_gate(self.world.rng.choice(past_gates))}"

    def _merge_gate(self, gate: GateBranch) -> str:
        self.world.monitor.on_input()
        self.world.users.merge(gate)
        return f"merges {gate.step_name}"

    def run_random_command(self) -> str:
        """Run a random command: abort, decline or retry."""
        return self._ordered(
            Command(self.world.rng.choice((CommandKind.ABORT, CommandKind.DECLINE, CommandKind.RETRY)))
        )

    def _ordered(self, command: Command) -> str:
        """Run a command to completion. Return its name, or an empty string if it is refused."""
        world = self.world
        self.command_process.crash()  # each command runs in a new process
        if self.command_process.why_refused(world.source_state, world.now, command):
            return ""
        self.world.monitor.on_input()
        outside = replace(self.observer.outside_systems(), cluster=None, admission=None)
        observation = self.observer.observe() if self.observer.has_cluster else EMPTY_OBSERVATION
        try:
            self._begin_pass(self.command_process, command, observation, outside)
        except Refused:  # only for what this pass sees, such as an unreadable source
            return ""
        while self.command_process.has_pushes:
            self.command_process.push()
        world.monitor.on_command(world, self.command_process)
        return str(command.kind)

    def abort_deadlock(self) -> str:
        """Abort a deadlocked rollout: it has no pods, and scaling up is deferred until it ends."""
        # The note CONTROLS_HELD means that a change of replicas or other unrevisioned fields is deferred.
        scaling_deferred = any(note.code == "CONTROLS_HELD" for note in self.world.services[0].notes)
        return self._ordered(Command.ABORT) if scaling_deferred and not self.world.snapshot.pods else ""

    def abort_after_upgrade(self) -> str:
        """Abort a rollout whose gate is blocked because an upgrade of Kthena lost stable's revision.

        Kthena records a revision only when it creates an unprotected group. At zero replicas it drops
        stable's old hash and records nothing under the new one, so protected groups start as the candidate.
        """
        is_blocked = self.accidents.hashes_changed and self.unmergeable_gate
        is_lost = is_blocked and self.observer.observe_as_reviewer().stable_history_lost
        return self._ordered(Command.ABORT) if is_lost else ""

    def change_source(self) -> str:
        """Change the source to a random one of the three revisions."""
        self.world.monitor.on_input()
        self.world.source_state = self.world.source.state(
            self.world.rng.choice(_SOURCE_VARIANTS),
            self.world.source_state.replicas,
            self.world.source_state.mistake,
        )
        return f"changes to {self.world.source_state}"

    def scale_source(self) -> str:
        """Change the replica count in the source."""
        self.world.monitor.on_input()
        replicas = self.world.rng.choice((0, 1, 2, 3, 4, 6, 9))
        self.world.source_state = self.world.source.state(
            self.world.source_state.name, replicas, self.world.source_state.mistake
        )
        return f"changes to {self.world.source_state}"

    def close_gaps(self) -> str:
        """Close the gaps in the ordinals that hold a step: scale up, and down once all are ready."""
        world = self.world
        source = world.source_state
        report = world.services[0].report
        size = max(world.snapshot.desired_replicas.values(), default=0)
        if self._gap_scaling is not None and self._gap_scaling[1] == source.replicas:
            if size != source.replicas or not world.snapshot.are_pods_ready:
                return ""
            replicas = self._gap_scaling[0]
            self._gap_scaling = None
        elif report is not None and report.hold and report.gate and WHOLE in report.gate.renumbered:
            replicas = size + report.gate.renumbered[WHOLE]
            self._gap_scaling = (source.replicas, replicas)
        else:
            return ""
        self.world.monitor.on_input()
        world.source_state = world.source.state(source.name, replicas, source.mistake)
        return f"close gaps in the ordinals with {world.source_state}"

    def restore_replicas(self) -> str:
        """Restore the replica counts of the original manifest in the source, and repair any mistake."""
        self.world.source_state = self.world.source.state(self.world.source_state.name)
        return f"changes to {self.world.source_state}"

    def _toggle_mistake(self, *mistakes: Mistake) -> str:
        self.world.monitor.on_input()
        return self.mishaps.toggle_mistake(*mistakes)

    def _lose_branch(self) -> str:
        """Delete the output branch if the service has a cluster. Nothing else could tell it what runs."""
        has_cluster = self.observer.outside_systems().observer is not None
        return self._record_manual_change(self.mishaps.lose_branch()) if has_cluster else ""

    def revert(self) -> str:
        """Revert the last gate that was merged."""
        return self._record_manual_change(self.world.users.revert())

    def edit(self) -> str:
        """Edit the output branch by hand."""
        return self._record_manual_change(self.world.users.edit(self.world.rng))

    def rewind_branch(self) -> str:
        """Rewind the output branch with a force push."""
        return self._record_manual_change(self.world.users.rewind_branch(self.world.rng))

    def _record_manual_change(self, description: str) -> str:
        """Record a manual change of the output branch, if there was one, and return its description."""
        if description:
            # Manual changes can restore objects with a lower `seq`. To get those applied, the user has to
            # disable the admission policy that rejects them.
            self.world.cluster.ignores_older_seq = False
            self.world.monitor.on_input()
            self.world.is_tampered = True
        return description

    def jump_clock(self) -> str:
        """Make the clock jump."""
        self.world.monitor.on_input()
        return self.accidents.jump_clock()

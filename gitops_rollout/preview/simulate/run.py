"""The entry point of the simulator: choose the controller, run the simulation and collect the result."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import timedelta
from enum import Enum, auto
from fractions import Fraction

from gitops_rollout.api.controllers import LATEST_KTHENA, Kthena, parse_dynamo_mode, parse_kthena_version
from gitops_rollout.api.controllers import Dynamo as DynamoMode
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.policy.strategy import is_parallel, uses_component_partitions
from gitops_rollout.api.problems import Problem
from gitops_rollout.planner.timeline.rows import Timeline, TimelineRow
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from gitops_rollout.preview.simulate.controllers.kthena_groups import KthenaGroups
from gitops_rollout.preview.simulate.controllers.kthena_roles import KthenaRoles
from gitops_rollout.preview.simulate.controllers.per_object import PerObjectController
from gitops_rollout.preview.simulate.controllers.plain_deployment import DeploymentController
from gitops_rollout.preview.simulate.controllers.protocol import SimulatedController
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.monitor import Monitor
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, NotPlayable, SimulatedSource
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.workloads.deployment.kind import DEPLOYMENT
from gitops_rollout.workloads.dynamograph.controllers import CONTROLLERS as DYNAMO_MODES
from gitops_rollout.workloads.dynamograph.controllers import in_releases, possible_controllers
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS as KTHENA_VERSIONS
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.revisions.history import History, unused_revision_id
from gitops_rollout.workloads.revisions.identity import revision_digest

_MINOR = {"decides", "closes a gate", "is applied", "answers"}
"""Descriptions of intermediate actions, which get no row.

In order: the service plans a pass, the service deletes a gate branch, a sync agent applies objects, and the
gateway serves requests.
"""


class Outcome(Enum):
    FINISHED = auto()
    """One revision is stable and runs alone: the new one, or the old one after an abort."""
    HELD = auto()
    """Users hold the rollout on purpose."""
    UNFINISHED = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulationResult:
    """The result of a simulation."""

    revisions: Mapping[str, str]
    """The file name of each input manifest, by its revision ID."""
    timeline: Timeline
    steps: int
    outcome: Outcome
    reason: str
    """Where and why the rollout is held, or why it does not finish; empty if it has finished."""
    outage: timedelta
    """The time after the change in which nothing served."""
    reduced_capacity: timedelta
    """The time in which something served, but less than the workload's size."""
    lowest_capacity: Fraction
    """The smallest share of the workload's size that served."""
    model_loads: int


def prepare_simulation(  # noqa: PLR0913  # half of them are optional keywords
    source: SimulatedSource,
    faults: Faults,
    seed: int = 0,
    *,
    spare_gpus: int | None = None,
    load_time: timedelta = timedelta(),
    monitor: Monitor | None = None,
) -> Simulation:
    """Set up a simulation. Raise NotPlayable if the workload uses an unsupported feature."""
    why = next((why for name in (BEFORE, AFTER) if (why := _unsupported_feature(source, name))), "")
    if why:
        raise NotPlayable(Problem(code="NOT_YET", message=f"{why} cannot be simulated yet"))
    controller = _CONTROLLERS[source.kind.kind](source)
    pool = None if spare_gpus is None else GpuPool(spare_gpus)
    world = World(source, controller, monitor or Monitor(), seed, faults)
    return Simulation(world, pool=pool, load_time=load_time)


def _unsupported_feature(source: SimulatedSource, name: str) -> str:
    """Return the feature of a source state that cannot be simulated, or an empty string."""
    desired, kind = source.state(name).desired, source.kind
    if desired.spec is None:
        return ""
    unsupported = (
        (kind.kind not in _CONTROLLERS, f"a {kind.kind}"),
        (
            _rolls_by_component(source, name) != _rolls_by_component(source, BEFORE),
            "a change of rolloutStrategy.type",
        ),
    )
    return next((why for applies, why in unsupported if applies), "")


def _rolls_by_component(source: SimulatedSource, name: str) -> bool:
    spec = source.state(name).desired.spec
    return spec is not None and source.kind.by_component(spec.controls)


def run_simulation(
    source: SimulatedSource,
    faults: Faults,
    seed: int = 0,
    *,
    spare_gpus: int | None = None,
    load_time: timedelta = timedelta(),
) -> SimulationResult:
    """Simulate a change from start to end."""
    simulation = prepare_simulation(source, faults, seed, spare_gpus=spare_gpus, load_time=load_time)
    return complete_simulation(simulation)


def complete_simulation(simulation: Simulation) -> SimulationResult:
    """Run a prepared simulation to its end."""
    world = simulation.world
    revisions = _file_names_by_revision(world.source)  # faults may edit the source
    timeline = _record_timeline(simulation.snapshots())
    outcome, reason = _find_outcome(simulation)
    return SimulationResult(
        revisions=revisions,
        timeline=timeline,
        steps=world.tick,
        outcome=outcome,
        reason=reason,
        outage=world.meter.outage,
        reduced_capacity=world.meter.reduced,
        lowest_capacity=world.meter.lowest,
        model_loads=world.meter.model_loads,
    )


def _find_outcome(simulation: Simulation) -> tuple[Outcome, str]:
    if blockage := _describe_blockage(simulation.world):
        return Outcome.UNFINISHED, blockage
    if simulation.deliberate_hold:
        return Outcome.HELD, simulation.deliberate_hold
    if reason := simulation.unfinished_reason or simulation.describe_leftovers():
        return Outcome.UNFINISHED, reason
    return Outcome.FINISHED, ""


def _describe_blockage(world: World) -> str:
    """Describe why the cluster cannot run the published workload, whatever the rollout's own state is."""
    head, refused = world.snapshot.head, world.cluster.list_faulty()
    for manifest in head.workloads if head is not None else ():
        if manifest in refused:
            return f"the API server refuses the published workload: {refused[manifest]}"
    return ""


def simulated_kthena_version(source: SimulatedSource) -> Kthena:
    """Return the Kthena version to simulate: `--controller`, or else the one that the planner assumes."""
    assumed = source.kthena or LATEST_KTHENA
    return (
        assumed
        if source.controller_version is None
        else _parse_controller(parse_kthena_version, source.controller_version)
    )


def _make_kthena(source: SimulatedSource) -> SimulatedController:
    desired, version = source.state(BEFORE).desired, KTHENA_VERSIONS[simulated_kthena_version(source)]
    policy, spec = desired.policy, desired.spec
    gateway = policy.gateway if policy is not None else None
    adoption_label = gateway.adopt if gateway is not None else None
    counts = MODEL_SERVING.counts(spec.controls) if spec is not None else {}
    by_role = spec is not None and MODEL_SERVING.by_component(spec.controls)

    def make_controller() -> SimulatedController:
        if by_role:
            return KthenaRoles(adoption_label=adoption_label, version=version)
        return KthenaGroups(
            adoption_label=adoption_label,
            autoscaler_replicas=max(counts.values(), default=1),
            version=version,
        )

    # A derived strategy depends on the count and on the cluster, so any offer may use several objects.
    is_derived = source.state(AFTER).desired.derivation is not None
    parallel = is_derived or (policy is not None and is_parallel(policy.strategy))
    return PerObjectController(make_controller) if parallel else make_controller()


def _parse_controller[Version](parse: Callable[[str], Version], value: str) -> Version:
    """Parse the value of `--controller`. Raise BadSettings if it is invalid."""
    try:
        return parse(value)
    except ValueError as error:
        raise BadSettings(f"--controller: {error}") from None


def _make_dynamo(source: SimulatedSource) -> SimulatedController:
    """Simulate the configured release, or else the one that stops the most pods."""
    behaviors = in_releases(DYNAMO_MODES[_dynamo_mode(source)], source.upstream.dynamo_version)
    return DynamoOperator(
        version=min(behaviors, key=lambda each: (not each.deletes_old_workers, each.rolls_back_gradually))
    )


def _dynamo_mode(source: SimulatedSource) -> DynamoMode:
    """Return the Dynamo operator mode to simulate: `--controller`, or else the planner's worst case."""
    desired = source.state(BEFORE).desired
    if source.controller_version is not None:
        return _parse_controller(parse_dynamo_mode, source.controller_version)
    if desired.policy is not None and uses_component_partitions(desired.policy.strategy):
        return DynamoMode.PROPOSAL
    spec = desired.spec
    return (
        possible_controllers(source.dynamo, spec.text, spec.controls)[0].mode
        if spec is not None
        else DynamoMode.MANAGED
    )


def _make_deployments(source: SimulatedSource) -> SimulatedController:
    spec = source.state(BEFORE).desired.spec
    replicas = max(DEPLOYMENT.counts(spec.controls).values()) if spec is not None else 1
    return PerObjectController(lambda: DeploymentController(replicas))


_CONTROLLERS: Mapping[str, Callable[[SimulatedSource], SimulatedController]] = {
    MODEL_SERVING.kind: _make_kthena,
    DYNAMO_GRAPH.kind: _make_dynamo,
    DEPLOYMENT.kind: _make_deployments,
}


def _file_names_by_revision(source: SimulatedSource) -> dict[str, str]:
    files: dict[str, str] = {}
    for name in (BEFORE, AFTER):
        spec = source.state(name).desired.spec
        if spec is not None:
            revision_name = unused_revision_id(History(), revision_digest(source.kind.canonical(spec.text)))
            files.setdefault(revision_name, source.file_names[name])
    return files


# Condense the snapshots of a run into the timeline that is shown to users. Rows are the notable actions.
# Samples are all changes in replicas or traffic, for the chart.
#
# Actions have no type, so minor ones are recognised by the exact text of the description that the actor
# returned. Rewording such a description in `Actors` requires the same change in `_MINOR`.


def _record_timeline(snapshots: Iterable[WorldSnapshot]) -> Timeline:
    """Consume the snapshots of a run and build its timeline."""
    rows: list[TimelineRow] = []
    samples: list[TimelineRow] = []
    for snapshot in snapshots:
        row = _row(snapshot)
        if not samples or _replicas_and_traffic(row) != _replicas_and_traffic(samples[-1]):
            samples.append(row)
        if _is_notable(snapshot, row, rows):
            rows.append(row)
    # Extend the chart to the last action, even if that changed neither replicas nor traffic.
    if samples and rows and rows[-1].tick > samples[-1].tick:
        samples.append(rows[-1])
    return Timeline(tuple(rows), tuple(samples))


def _row(snapshot: WorldSnapshot) -> TimelineRow:
    return TimelineRow(
        snapshot.tick,
        snapshot.now,
        snapshot.actor,
        snapshot.description,
        snapshot.counts,
        snapshot.component_counts,
        snapshot.traffic_split.plain,
        snapshot.traffic_split.marked,
    )


def _replicas_and_traffic(row: TimelineRow) -> tuple[object, ...]:
    return row.replicas, row.plain_traffic, row.canary_traffic


def _is_notable(snapshot: WorldSnapshot, row: TimelineRow, rows: list[TimelineRow]) -> bool:
    if not row.action or row.action in _MINOR:
        return False
    if snapshot.actor != "controller":
        return True
    # The controller gets a row when the pods have settled, and not one for each pod.
    last = next((earlier for earlier in reversed(rows) if earlier.replicas), None)
    return _pods_have_settled(snapshot) and (last is None or last.replicas != row.replicas)


def _pods_have_settled(snapshot: WorldSnapshot) -> bool:
    """Return whether each component has its desired number of pods, and all are ready."""
    counts = dict.fromkeys(snapshot.desired_replicas, 0)
    for pod in snapshot.pods:
        counts[pod.component] = counts.get(pod.component, 0) + 1
    return counts == snapshot.desired_replicas and all(pod.ready for pod in snapshot.pods)

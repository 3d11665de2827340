"""Predict what a change to a DynamoGraphDeployment does to its running pods.

`restarts` finds the components. The resulting `Impact` is shown by `diff` and in gates.

Warning codes:

    WORKERS_ROLL_TOGETHER        unchanged components restart too
    MOVES_AS_A_WHOLE             multi-node replicas are replaced whole, or before 1.5 perhaps only added
    PODS_NOT_COUNTED             the model build of an LPX component decides its number of agent pods
    RECREATES                    all pods of a component stop before new ones start
    RESTART_REQUESTED            a new restart id restarts pods at once, without waiting for a gate
    NO_POD_RESTARTS              a new revision that affects no pod: contracts, claims or an ingress
    NOT_APPLIED_TO_RUNNING_PODS  the component has no pods, or Grove waits for them to be deleted by hand
    INACTIVE                     the operator ignores the changed value
    COMBINED_CHANGE              replica counts and templates change together
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.impact import ComponentImpact, Impact, Verdict
from gitops_rollout.api.json_values import at, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.changes.diff import SpecChanges, with_untouched
from gitops_rollout.workloads.dynamograph.constants import GROVE_STRATEGY
from gitops_rollout.workloads.dynamograph.controllers import (
    DRAINS_WORKERS_SINCE,
    OperatorBehavior,
    in_releases,
    possible_controllers,
)
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.revision.canonical_form import without_crd_defaults
from gitops_rollout.workloads.dynamograph.revision.controls import ON_DELETE, component_replicas
from gitops_rollout.workloads.dynamograph.revision.diff import RESTART_ID_PATH, diff_graphs
from gitops_rollout.workloads.dynamograph.revision.restarts import RestartCause, find_restarts
from gitops_rollout.workloads.dynamograph.revision.update_limits import count_stopped_first
from gitops_rollout.workloads.dynamograph.roles import AGENT, list_roles
from gitops_rollout.workloads.dynamograph.validation.immutable_fields import check_update
from gitops_rollout.workloads.dynamograph.validation.versions import with_assumed_version
from gitops_rollout.workloads.validation.upstream import DEFAULT_RULES, UpstreamRules
from gitops_rollout.workloads.values import problem

_WHY_UNCHANGED_RESTARTS = {
    RestartCause.SHARED_HASH: "restarts, too, because the operator has one hash for all workers",
    RestartCause.MOVED_VARIABLES: (
        "restarts, too, if Dynamo v1.8 or newer created the graph, because its variables are written in "
        "another list or order"
    ),
    RestartCause.UNKNOWN_FIELD: "may restart, too, because the effect of a changed field is not known",
}


def compute_impact(
    old: Spec,
    new: Spec,
    *,
    workers_share_hash: bool = True,
    operator_mode: Dynamo | None = None,
    upstream: UpstreamRules = DEFAULT_RULES,
) -> Impact:
    """Describe the effect of publishing `new` over `old`. The most disruptive effect decides the verdict.

    If `workers_share_hash` is true, a changed worker restarts all other workers. `operator_mode` is the mode
    configured in the settings, if any.
    """
    old, new = (replace(side, text=without_crd_defaults(side.text)) for side in (old, new))
    changes = diff_graphs(old, new)
    causes = find_restarts(old.text, new.text, upstream.version, workers_share_hash=workers_share_hash)
    update_problems = check_update(old.text, old.controls, new, operator_mode)
    new, rejections = with_assumed_version(upstream).resolve_update(new, update_problems)
    restart = tuple(restarted_components(old, new, causes))
    scale = tuple(scaled_components(old, new))
    warnings = [*new.warnings, *_update_warnings(old, new, changes, restart, causes)]
    warnings += _multinode_warnings(old, new, restart, operator_mode, upstream.version)
    if scale and restart:
        message = (
            "replica counts and pod templates change together; use two commits to see the effect of each"
        )
        warnings.append(problem("", "COMBINED_CHANGE", message))
    return Impact(
        Verdict.REJECT if rejections else _verdict(changes, scale, restart),
        () if rejections else with_untouched((*scale, *restart), GraphManifest(new.text).by_name()),
        changes.all(),
        tuple(warnings),
        rejections,
    )


def _verdict(
    changes: SpecChanges, scale: Collection[ComponentImpact], restart: Collection[ComponentImpact]
) -> Verdict:
    if restart:
        return max((component.verdict for component in restart), key=list(Verdict).index)
    if scale:
        return Verdict.SCALE_ONLY
    # For running pods, a new revision that changes no pod is no different from a change of controls.
    return Verdict.CONTROL_ONLY if changes.controls or changes.revision else Verdict.NO_CHANGE


def restarted_components(old: Spec, new: Spec, restarts: Collection[str]) -> Iterator[ComponentImpact]:
    """Yield the components that restart, appear or disappear, with pods counted at the new replicas."""
    requested = _restart_requested_for(old, new)
    before, after = GraphManifest(old.text).by_name(), GraphManifest(new.text).by_name()
    for name, component in after.items():
        if name not in before:
            yield _component_impact(component, new, Verdict.TOPOLOGY)
        elif name in restarts or name in requested:
            yield _component_impact(component, new, Verdict.RESTART)
    for name in sorted(before.keys() - after.keys()):
        yield ComponentImpact(name, Verdict.TOPOLOGY)


def _restart_requested_for(old: Spec, new: Spec) -> frozenset[str]:
    """Return the components that a new restart id restarts: those in its `order`, or else all."""
    before, after = (text(at(side.controls, "restart", "id")) for side in (old, new))
    if not after or before == after:
        return frozenset()
    order = sequence(at(new.controls, "restart", "strategy", "order"))
    return frozenset(map(text, order)) or frozenset(GraphManifest(new.text).by_name())


def _component_impact(component: Component, spec: Spec, verdict: Verdict) -> ComponentImpact:
    replicas = component_replicas(spec.controls, component.name)
    pods, gpus = replicas * component.pods_per_replica, replicas * component.count_gpus(spec.claims)
    part = "leader and worker" if component.multinode and pods else ""
    return ComponentImpact(component.name, verdict, pods, gpus, part)


def footprint(spec: Spec, verdict: Verdict) -> Iterator[ComponentImpact]:
    """Yield the pods and GPUs that a spec requests, per component."""
    for component in GraphManifest(spec.text).by_name().values():
        yield _component_impact(component, spec, verdict)


def scaled_components(old: Spec, new: Spec) -> Iterator[ComponentImpact]:
    """Yield the existing components whose replicas change.

    Pod and GPU counts are negative for a scale-down.
    """
    existing = GraphManifest(old.text).by_name()
    for name, component in GraphManifest(new.text).by_name().items():
        added = component_replicas(new.controls, name) - component_replicas(old.controls, name)
        if name in existing and added:
            pods, gpus = added * component.pods_per_replica, added * component.count_gpus(new.claims)
            yield ComponentImpact(name, Verdict.SCALE_ONLY, pods, gpus)


def _update_warnings(
    old: Spec,
    new: Spec,
    changes: SpecChanges,
    restart: tuple[ComponentImpact, ...],
    causes: Mapping[str, RestartCause],
) -> Iterator[Problem]:
    graph = GraphManifest(new.text)
    restarting = {entry.name: entry for entry in restart if entry.verdict is Verdict.RESTART}
    requested = _restart_requested_for(old, new)
    if requested:
        message = f"pods of {', '.join(sorted(requested))} restart as soon as this is published"
        yield problem(RESTART_ID_PATH, "RESTART_REQUESTED", message)
    for cause, why in _WHY_UNCHANGED_RESTARTS.items():
        if names := [name for name in causes if causes[name] is cause and name not in requested]:
            yield problem("", "WORKERS_ROLL_TOGETHER", f"{', '.join(names)}: {why}")
    for name, component in graph.by_name().items():
        if name in restarting:
            yield from _restart_warnings(graph, component, restarting[name])
    strategy = at(new.controls, "metadata", "annotations", GROVE_STRATEGY)
    if restarting and strategy == ON_DELETE:
        message = "under Grove, pods change only when you delete them"
        yield problem(f"metadata/annotations[{GROVE_STRATEGY}]", "NOT_APPLIED_TO_RUNNING_PODS", message)
    if changes.revision and not restart:
        message = "this is a new revision, but it changes no running pod"
        yield problem("", "NO_POD_RESTARTS", message)
    for change in changes.inactive:
        yield problem(change.path, "INACTIVE", "inactive: the operator does not read it")


def _restart_warnings(
    graph: GraphManifest, component: Component, effect: ComponentImpact
) -> Iterator[Problem]:
    name = component.name
    if not effect.pods:
        message = "it has no replicas: nothing restarts, and later pods use the new revision"
        yield problem(name, "NOT_APPLIED_TO_RUNNING_PODS", message)
    elif graph.uses_recreate_strategy(component):
        message = f"all {effect.pods} pods stop before new ones start: it does not serve meanwhile"
        yield problem(name, "RECREATES", message)
    elif any(
        role.get("name") == AGENT and "replicas" not in role for role in list_roles(component.as_v1beta1)
    ):
        message = (
            f"at least {effect.pods} pods restart: the model build decides the number of agents. Write the "
            "agent role's replicas to have them counted"
        )
        yield problem(name, "PODS_NOT_COUNTED", message)


def _multinode_warnings(
    old: Spec, new: Spec, restart: tuple[ComponentImpact, ...], configured: Dynamo | None, version: str | None
) -> Iterator[Problem]:
    """Warn about how the operator updates the workers of a graph with multi-node components."""
    components = GraphManifest(new.text).by_name()
    restarting = [entry for entry in restart if entry.verdict is Verdict.RESTART and entry.pods]
    multinode = [entry.name for entry in restarting if components[entry.name].multinode]
    if not multinode:
        return
    modes = possible_controllers(configured, new.text, new.controls)
    behaviors = in_releases(modes[0], version)  # If two modes are possible, this is the one without Grove.
    workers = [entry for entry in restarting if components[entry.name].is_worker]
    effects = []
    if behaviors[0].deletes_old_workers or not workers:
        stopped = count_stopped_first(old.text, new.text, new.controls, configured, version)
        effects.append(_describe_replacement(behaviors[0], sum(stopped.get(name, 0) for name in multinode)))
    if workers and not behaviors[-1].deletes_old_workers:
        conditions = ["without Grove (set `dynamo:` or --dynamo), "] if len(modes) > 1 else []
        conditions += [f"before Dynamo {DRAINS_WORKERS_SINCE} (set `dynamoVersion`), "] if effects else []
        effects.append("".join(conditions) + _describe_second_generation(workers))
    message = f"{', '.join(multinode)}: replicas span several nodes; {'; '.join(effects)}"
    yield problem("", "MOVES_AS_A_WHOLE", message)


def _describe_replacement(behavior: OperatorBehavior, stopped_first: int) -> str:
    if not behavior.surges:
        return "Grove replaces them one after the other"
    gap = f", and up to {stopped_first} may stop before a new one is ready" if stopped_first else ""
    return f"each is replaced whole{gap}"


def _describe_second_generation(workers: Collection[ComponentImpact]) -> str:
    pods, gpus = sum(entry.pods for entry in workers), sum(entry.gpus for entry in workers)
    return (
        f"the operator starts a second generation of {', '.join(entry.name for entry in workers)} and "
        f"deletes nothing: {pods} pods and {gpus} GPUs are ADDED. Both generations serve until you delete "
        "the first"
    )

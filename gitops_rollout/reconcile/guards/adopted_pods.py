"""Keep adopted pods, which lack our revision label, apart from the revision that starts beside them.

A Deployment's own selector also matches the pods of its successors. Its pods differ only by a hash that the
controller chooses, so that is read from the cluster for as long as both revisions exist. So is the
candidate's replica count, because the autoscaler that sets it must not stay beside the user's. In a
ModelServing that is updated in place, Kthena's hash serves the same purpose.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cluster.observe.fields.drift import find_drift
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.replicas.from_pods import TERMINAL_PHASES, is_ready
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import Graph, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.graphs import read_replicas
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.workloads.observation.owner_label import OWNER_LABEL
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from gitops_rollout.workloads.revisions.record import Revision

_NO_PODS = {"pod-template-hash": "none"}


def select_adopted_pods(
    cluster: ClusterReader | None,
    published: PublishedState,
    replan: Callable[..., Plan],
    inputs: PlanInput,
    precomputed: Plan | None = None,
) -> Plan:
    """Return the plan with `Graph.podSelector` and `Graph.liveCount`. A route needs the selector to begin."""
    planned = replan(inputs, precomputed)
    state, name = planned.state, inputs.key.name
    adopted = state.graph(state.stable)
    if planned.blocked or adopted is None or adopted.name != name or len(state.graphs) < 2:
        return planned
    if OWNER_LABEL not in inputs.kind.observed.pods(name):
        return planned
    labels = planned.history[state.stable].injection.labels_for(WHOLE)
    if labels and state.shares_object:
        return planned
    selector, hold = _read_selector(cluster, inputs, state, adopted) if state.has_route else (None, None)
    candidate = state.graph(state.candidate) if state.autoscaling is not None else None
    count = _read_count(cluster, inputs, candidate) if cluster and candidate else None
    known_count = (candidate.liveCount or 0) if candidate else 0
    changed = replace(inputs, desired=replace(inputs.desired, pod_selector=selector, candidate_count=count))
    if hold is not None and (published.file.state.candidate is None or hold.kind is HoldKind.CAPACITY):
        planned = replan(changed.with_holds(hold))
    elif selector not in (None, adopted.podSelector or {}) or count not in (None, known_count):
        planned = replan(changed)
    return replace(planned, watches_cluster=True) if cluster and (state.has_route or candidate) else planned


def label_adopted_pods(
    cluster: ClusterReader | None, replan: Callable[..., Plan], inputs: PlanInput, precomputed: Plan | None
) -> Plan:
    """Return the plan with `Routed.adoptedLabel`. It is read once, before a candidate has pods."""
    planned = replan(inputs, precomputed)
    state = planned.state
    kind, stable = inputs.kind.under(state.strategy), planned.history.get(state.stable)
    route = routing.wanted_route(state)
    if cluster is None or stable is None or route is None or route.adopt is not None or state.candidate:
        return planned
    if not routing.may_need_adopted_label(kind, state) or stable.injection.labels_for(route.component):
        return planned
    name, namespace = routing.object_name(state, stable.id) or inputs.key.name, inputs.key.namespace
    metadata: Object = {"name": name, "namespace": namespace}
    live = cluster.live({"apiVersion": kind.api_versions[0], "kind": kind.kind, "metadata": metadata})
    label = None
    with suppress(ClusterUnavailable):
        if isinstance(live, dict) and _runs(kind, live, stable):
            pods = cluster.pods(namespace, kind.observed.pods(name))
            label = kind.observed.revision_label(live, [pod for pod in pods if _is_running(pod)])
    if label is None:
        return replace(planned, watches_cluster=True)
    return replan(replace(inputs, desired=replace(inputs.desired, adopted_label=label)))


def _runs(kind: Kind, live: Object, revision: Revision) -> bool:
    """Return whether a live object has a revision's templates, apart from what webhooks have added."""
    spec = kind.observed.read(live)
    if spec is None:
        return False
    drift = find_drift({"spec": kind.canonical(revision.text)}, {"spec": kind.canonical(spec.text)})
    return next(drift, None) is None


def _is_running(pod: Object) -> bool:
    return at(pod, "status", "phase") not in TERMINAL_PHASES and not at(pod, "metadata", "deletionTimestamp")


def _read_count(cluster: ClusterReader, inputs: PlanInput, graph: Graph) -> int | None:
    metadata: Object = {"name": graph.name, "namespace": inputs.key.namespace}
    kind = inputs.kind
    live = cluster.live({"apiVersion": kind.api_versions[0], "kind": kind.kind, "metadata": metadata})
    if isinstance(live, Unreadable):
        return None
    return read_replicas(kind, live).get(WHOLE) if live else 0


def _read_selector(
    cluster: ClusterReader | None, inputs: PlanInput, state: State, adopted: Graph
) -> tuple[dict[str, str] | None, Hold | None]:
    """Return the selector to record, and a hold if it does not tell the revisions apart."""
    wanted = f"a label that only the running pods of {adopted.name} have"
    if cluster is None:
        remedy = "add `cluster:` to the pipeline's settings, or do one rollout without a route first"
        return None, Hold(HoldKind.STABLE_NEEDED, f"{wanted}, which only the cluster knows", remedy=remedy)
    try:
        pods = cluster.pods(inputs.key.namespace, inputs.kind.observed.pods(adopted.name))
    except ClusterUnavailable as error:
        return adopted.podSelector, Hold(HoldKind.STABLE_NEEDED, f"{wanted} ({error})")
    if state.shares_object:
        pods = [pod for pod in pods if at(pod, "metadata", "labels", REVISION_LABEL) is None]
    running = [pod for pod in pods if _is_running(pod)]
    if not running:
        # Its own selector would send the candidate requests before the probe.
        has_successor = state.is_waking or sizing.candidate_exists(state)
        return adopted.podSelector or (dict(_NO_PODS) if has_successor else None), None
    selector_of = inputs.kind.observed.selector_of
    if selector := dict(selector_of(running)):
        return selector, None
    # During a restart, a selector can lose its pods before the next sync. So it is dropped, unless a
    # candidate would then get requests that no step has given it.
    if sizing.candidate_exists(state) and (not state.published.has_traffic or route_of(state).is_generated):
        groups: dict[str, list[Object]] = {}
        for pod in running:
            groups.setdefault(str(selector_of([pod])), []).append(pod)
        selector = dict(selector_of(max(groups.values(), key=_rank_group)))
        if state.phase is RolloutPhase.ROLLING_OUT and _can_postpone(state):
            # The candidate leaves, so that the selector can be dropped before the old pods stop.
            restart = f"the restart of {adopted.name}"
            return selector, Hold(HoldKind.CAPACITY, restart, (restart,))
    return selector, Hold(HoldKind.STABLE_NEEDED, f"{adopted.name} to finish replacing its pods")


def _can_postpone(state: State) -> bool:
    is_observed = state.accepted.parsed_policy.proof is Proof.CLUSTER
    return is_observed and not state.runs_without_stable and not state.published.has_traffic


def _rank_group(pods: Sequence[Object]) -> tuple[int, str]:
    """Prefer the template with the most ready pods, and then the newest."""
    return sum(map(is_ready, pods)), max(text(at(pod, "metadata", "creationTimestamp")) for pod in pods)

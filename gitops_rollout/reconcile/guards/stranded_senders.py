"""Find the objects in the source and in the cluster that a planned rollout would leave without pods.

`source/passthrough/selectors.py` defines senders and decides which are stranded, and `stale_selectors.py`
does the same for policies and monitors. This module collects them, and predicts the pods of both revisions
from the rollout's state.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.senders import LiveSenders
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.routing import wanted_route
from gitops_rollout.reconcile.guards.surroundings import ClusterReader, GitView
from gitops_rollout.reconcile.objects.published_senders import read_kept_objects
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough import pod_selectors, selectors
from gitops_rollout.source.passthrough.edits.finder import key_of_kept
from gitops_rollout.source.passthrough.selectors import Stranded
from gitops_rollout.source.passthrough.stale_selectors import StaleSelector, find_stale, read_own_selectors
from gitops_rollout.source.passthrough.ways_in import InboundFinder, is_kept_by_user
from gitops_rollout.workloads.observation.pod_labels import Exposure, PodLabels
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import exposure_of
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN, Revision


@dataclass(frozen=True, slots=True)
class SenderCheck:
    """The result of checking one rollout."""

    stranded: tuple[Stranded, ...] = ()
    read_cluster: bool = False
    unreadable: tuple[str, ...] = ()
    """The kinds that could not be listed in the cluster."""
    stale: tuple[StaleSelector, ...] = ()


def check_senders(
    snapshot: GitView, kind: Kind, key: WorkloadKey, plan: Plan, observer: ClusterReader | None
) -> SenderCheck:
    """Check the rollout from stable to the offered revision, if there is one."""
    state, source = plan.state, snapshot.source
    stable, offered = plan.history.get(state.stable), plan.history.get(state.offered)
    if stable is None or offered is None:
        return SenderCheck()
    if strategy_traits(kind).object_per_revision and state.graph(offered.id) is None:
        return SenderCheck()  # its object has no name yet, and no gate opens without one
    before, after = (predict_pods(kind, key, state, revision) for revision in (stable, offered))
    # Most rollouts change neither a name nor a label, and are spared the requests.
    plain_before, plain_after = (
        _predict_pods(kind, key, state, replace(revision, injection=Injection({})))
        for revision in (stable, offered)
    )
    changes_labels = plain_before != plain_after
    reads_cluster = observer is not None and changes_labels
    live, unreadable = (
        _read_live_selecting(observer, key.namespace) if observer and reads_cluster else ([], [])
    )
    # An object that left the source stays published only for as long as stable needs it.
    leaving = () if source.partly_unreadable else snapshot.passthrough.removed.values()
    removed = {removal.key for removal in leaving}
    # These are published with the values that the new pods need, once those need them.
    removed.update(
        key_of_kept(key.namespace, kept)
        for kept in state.kept
        if kept.excludes_others or kept.revision == offered.id
    )
    ignored = selectors.replaced_objects(source, key, wanted_route(state)) | removed
    live_senders = observer.senders.read(key.namespace) if observer and reads_cluster else LiveSenders()
    unreadable += live_senders.unreadable
    senders = selectors.list_senders(build_finder(snapshot, key, state, live_senders), before, after)
    relevant = [sender for sender in senders if sender.key not in removed]
    all_stale = _find_stale_selectors(snapshot, key, live, before, after) if changes_labels else ()
    stale = tuple(found for found in all_stale if found.selector.key not in ignored)
    running = None
    if observer is not None and any(selectors.names_hash(sender, before) for sender in relevant):
        reads_cluster, running = True, _read_hashes(observer, key.namespace, before, after)
    if running is not None:
        before, after = running
    elif state.candidate != offered.id and offered.id not in state.stables:
        after = selectors.without_new_hashes(before, after)
    by_key: dict[ObjectKey, Stranded] = {}
    for stranded in selectors.find_stranded(
        relevant, before, after, lambda: selectors.other_pods(source, key)
    ):
        by_key.setdefault(stranded.sender.key, stranded)
    return SenderCheck(tuple(by_key.values()), reads_cluster, tuple(unreadable), stale)


def build_finder(snapshot: GitView, key: WorkloadKey, state: State, live: LiveSenders) -> InboundFinder:
    replaced = selectors.replaced_objects(snapshot.source, key, wanted_route(state))
    followed = {service.name for service in state.followed_services}
    return InboundFinder(
        (snapshot.senders, *live.indexes), key.namespace, replaced, wanted_route(state), followed
    )


def _find_stale_selectors(
    snapshot: GitView, key: WorkloadKey, live: Iterable[Object], before: Exposure, after: Exposure
) -> Iterable[StaleSelector]:
    """Judge the source and the cluster separately, because a fix counts only once it is applied."""
    written = [*snapshot.pod_selectors, *read_own_selectors(snapshot.source, key)]
    for kept in read_kept_objects(
        snapshot.passthrough, lambda found: pod_selectors.may_select_pods(found.kind)
    ):
        written += pod_selectors.read_selectors(*kept)
    applied = [*pod_selectors.read_live_selectors(live)]
    by_place: dict[tuple[ObjectKey, str], StaleSelector] = {}
    for candidates in (written, applied):
        for stale in find_stale(candidates, key, before, after, snapshot.source):
            by_place.setdefault((stale.selector.key, stale.selector.path), stale)
    return by_place.values()


def warn_of_abandoned_senders(
    snapshot: GitView, kind: Kind, key: WorkloadKey, plan: Plan
) -> Iterator[Problem]:
    """Warn of the source's senders that reach only a candidate which is leaving. That never waits."""
    state = plan.state
    stable, candidate = plan.history.get(state.stable), plan.history.get(state.candidate)
    if stable is None or candidate is None or candidate.id == state.offered:
        return
    before, after = (predict_pods(kind, key, state, revision) for revision in (candidate, stable))
    fitted = {key_of_kept(key.namespace, kept) for kept in state.kept if kept.revision == stable.id}
    listed = selectors.list_senders(build_finder(snapshot, key, state, LiveSenders()), before, after)
    senders = (sender for sender in listed if sender.key not in fitted)
    for stranded in selectors.find_stranded(
        senders, before, after, lambda: selectors.other_pods(snapshot.source, key)
    ):
        message = (
            f"{stranded.sender} reaches only pods of {candidate.id}, which is being rolled back, so its "
            "requests will fail. Let it select labels that the pods of stable have"
        )
        yield replace(stranded.problem, code=selectors.SELECTS_NEW_PODS_ONLY, message=message)


def _read_hashes(
    observer: ClusterReader, namespace: str, before: Exposure, after: Exposure
) -> tuple[Exposure, Exposure] | None:
    """Add the live pods' hash labels to both revisions. Return None if stable's pods cannot be found."""
    try:
        old, new = (
            [_read_pod_labels(observer, namespace, pod) for pod in exposure.pods]
            for exposure in (before, after)
        )
    except ClusterUnavailable:
        return None
    if not any(old):
        return None
    return (
        replace(before, pods=tuple(map(selectors.with_hashes_of, before.pods, old))),
        replace(after, pods=tuple(map(selectors.with_hashes_of, after.pods, new))),
    )


def _read_pod_labels(observer: ClusterReader, namespace: str, predicted: PodLabels) -> list[Object]:
    """Return the labels of the live pods that a prediction describes."""
    pods = observer.pods(namespace, {name: text(value) for name, value in predicted.fixed.items()})
    found = (mapping(at(pod, "metadata", "labels")) for pod in pods)
    # An adopted revision has none of our labels, so its selector matches the candidate's pods too.
    return [labels for labels in found if _own_labels(labels) == _own_labels(predicted.fixed)]


def _own_labels(labels: Mapping[str, Json]) -> Object:
    return {name: value for name, value in labels.items() if name.startswith(f"{LABEL_DOMAIN}/")}


def predict_pods(kind: Kind, key: WorkloadKey, state: State, revision: Revision) -> Exposure:
    """Describe a revision's pods, and all backends that are deleted with it."""
    exposure = _predict_pods(kind, key, state, revision)
    pools = state.routed.pools if state.routed else ()
    own = {(pool.backend.value, pool.name) for pool in pools if pool.revision == revision.id}
    return replace(exposure, generated=exposure.generated | own)


def _predict_pods(kind: Kind, key: WorkloadKey, state: State, revision: Revision) -> Exposure:
    """Describe the pods and generated objects that serve a revision, in all objects that hold them."""
    own_graphs = graphs.graphs_of(state, revision.id)
    if not own_graphs:
        return exposure_of(revision.text, key, revision.injection)
    exposures = []
    for graph in own_graphs:
        held = [
            name
            for name in kind.components(revision.text)
            if graphs.graph_name_of(state, revision.id, name) == graph.name
        ]
        spec = graphs.with_components(kind, revision.text, held) if len(own_graphs) > 1 else revision.text
        exposures.append(
            exposure_of(graphs.published_text(spec, graph), replace(key, name=graph.name), revision.injection)
        )
    return Exposure(
        tuple(pod for exposure in exposures for pod in exposure.pods),
        frozenset(name for exposure in exposures for name in exposure.generated),
    )


def _read_live_selecting(observer: ClusterReader, namespace: str) -> tuple[list[Object], list[str]]:
    """Return the user's policies and monitors in a namespace, and the kinds that could not be listed."""
    objects: list[Object] = []
    unreadable = []
    for kind, api_version in pod_selectors.LIVE_KINDS.items():
        listed = observer.list_if_allowed(api_version, kind, namespace)
        if isinstance(listed, Unreadable):
            unreadable.append(kind)
        else:
            objects += filter(is_kept_by_user, listed)
    return objects, unreadable

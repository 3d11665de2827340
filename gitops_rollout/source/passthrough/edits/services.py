"""The selector and the ports that an old revision needs in a Service or an InferencePool."""

from collections.abc import Iterator, Sequence

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.planner.state.kept_fields import Keeping
from gitops_rollout.source.passthrough.edits.pods import Need, Transition
from gitops_rollout.source.passthrough.ways_in import selects
from gitops_rollout.workloads.observation.ports import PodPorts, is_for_metrics, target_of
from gitops_rollout.workloads.routes.gateway_api.target_port import pod_port
from gitops_rollout.workloads.routes.neighbours import backend_selector
from gitops_rollout.workloads.values import without

PORT_FIELDS = ("ports", "targetPorts", "targetPortNumber")


def find_service_needs(transition: Transition, before: Object, after: Object) -> Iterator[Need]:
    sides = read_ports(transition, before, after)
    if sides is None:
        return
    old_labels = backend_selector(before)
    new_labels = backend_selector(after)
    if selects(old_labels, transition.old.labels) and transition.loses_old_pods({"matchLabels": new_labels}):
        common = transition.find_common_labels(old_labels, new_labels)
        yield Need("selector", Keeping.SHARED if common else Keeping.EXCLUSIVE, common or old_labels)
    ports = []
    kept = []
    keeping = Keeping.SHARED
    for old, new in pair_ports(before, after):
        if old and new and _has_moved(target_of(old), target_of(new), *sides):
            ports.append({**new, "targetPort": target_of(old)})
            keeping = (
                keeping if is_for_metrics(new) or is_for_metrics(after.get("metadata")) else Keeping.EXCLUSIVE
            )
        elif new:
            ports.append(new)
        # Clients that the commit does not configure still call the old number.
        is_known = new or sides[0].find_listener(target_of(old))
        if old and old.get("port") != new.get("port") and is_known and _is_lost(target_of(old), *sides):
            kept.append(old)
    if kept or keeping is Keeping.EXCLUSIVE:
        yield Need("ports", keeping, _join_ports(ports, kept))


def find_pool_needs(
    transition: Transition, before: Object, after: Object, *, is_replaced: bool = False
) -> Iterator[Need]:
    """A pool `is_replaced` if each revision gets one of its own."""
    sides = read_ports(transition, before, after)
    if sides is None:
        return
    if transition.loses_old_pods({"matchLabels": backend_selector(after)}):
        yield transition.fit_selector("selector", before, after)
    field = "targetPorts" if at(before, "spec", "targetPorts") else "targetPortNumber"
    old, new = _list_pool_ports(before), _list_pool_ports(after)
    common: list[Json] = [{"number": port} for port in old if port in new]
    if not common:
        if _has_moved(pod_port(before), pod_port(after), *sides):
            yield Need(field, Keeping.EXCLUSIVE, at(before, "spec", field))
        return
    # The picker takes every port of every pod for an endpoint, as data parallelism needs.
    # A declared port proves nothing here: pods often declare more than they have ranks.
    if is_replaced and len(common) < len(old):
        yield Need(field, Keeping.EXCLUSIVE, at(before, "spec", field))
    elif len(common) < len(new):
        yield Need("targetPorts", Keeping.SHARED, common)


def _list_pool_ports(pool: Object) -> list[Json]:
    return [at(port, "number") for port in sequence(at(pool, "spec", "targetPorts"))] or [pod_port(pool)]


def read_ports(transition: Transition, before: Object, after: Object) -> tuple[PodPorts, PodPorts] | None:
    """Return the ports of the old and the new pods behind a backend; None if it is not this workload's."""
    old_labels = backend_selector(before)
    new_labels = backend_selector(after)
    if not new_labels or not transition.means_new_pods({"matchLabels": new_labels}):
        return None
    new = transition.new.ports_behind(new_labels)
    if selects(old_labels, transition.old.labels):
        return transition.old.ports_behind(old_labels), new
    if old_labels != new_labels or not transition.new.spec:
        return None
    # Its labels changed in an earlier commit, and the rollout rewrites its selector.
    components = transition.new.list_components({"matchLabels": new_labels})
    old = transition.old.ports_of(next(components, ""))
    if not old.containers:
        old = transition.old.ports_of(transition.old.kind.entry_component(transition.old.spec))
    return old, new


def pair_ports(before: Object, after: Object) -> list[tuple[Object, Object]]:
    """Pair a backend's ports by number, by name, or as the only ones left. Others get an empty partner."""
    old = _list_ports(before)
    new = _list_ports(after)
    partners: dict[int, Object] = {}
    for field in ("port", "name"):
        for index, port in enumerate(new):
            same = (other for other in old if _identify(other, field) == _identify(port, field))
            if index not in partners and (partner := next(same, None)):
                partners[index] = partner
                old.remove(partner)
    last = old.pop() if len(old) == 1 == len(new) - len(partners) else {}
    return [(partners.get(index, last), port) for index, port in enumerate(new)] + [
        (port, {}) for port in old
    ]


def _list_ports(backend: Object) -> list[Object]:
    if backend.get("kind") == "InferencePool":
        return [{"port": port} for port in _list_pool_ports(backend)]
    return [*map(mapping, sequence(at(backend, "spec", "ports")))]


def _identify(port: Object, field: str) -> tuple[Json, Json]:
    return port.get(field), port.get("protocol") or "TCP"


def _has_moved(before: Json, after: Json, old: PodPorts, new: PodPorts) -> bool:
    """Return whether a changed target is meant only for the new pods."""
    if old.resolve(before) in (None, old.resolve(after)):
        return False
    if old.find_listener(after) is None:
        return True
    # The old pods have both ports, as an engine and its proxy do.
    return old.find_listener(before) is not None and _is_lost(before, old, new)


def _is_lost(target: Json, old: PodPorts, new: PodPorts) -> bool:
    listener = new.find_listener(target)
    return listener is None or listener != old.find_listener(target)


def _join_ports(ports: Sequence[Object], kept: Sequence[Object]) -> list[Json]:
    """Several ports must each have a name, and share neither that nor a node port."""
    if not kept:
        return [*ports]
    joined: list[Object] = []
    for port in (*ports, *kept):
        taken = [
            name for name in ("name", "nodePort") if port.get(name) in (at(each, name) for each in joined)
        ]
        unique = without(port, tuple(taken))
        joined.append({**unique, "name": unique.get("name") or f"port-{port.get('port')}"})
    return [*joined]

"""Whether gateways work by a route as it is published, and find the pools that it names.

Accepted alone says that one rule works, and of which generation is said in each condition (Gateway API
RouteParentStatus); a pool that names a missing endpoint picker says so itself (GAIE InferencePool).
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import TypeAlias

from gitops_rollout.api.values import Json, Object, at, mapping, sequence, text
from gitops_rollout.observe.unseen import Live, Unseen
from gitops_rollout.rollout.state.facts import Answer, Finding

_GROUP = "gateway.networking.k8s.io"
_NEEDED = ("Accepted", "ResolvedRefs")

Place: TypeAlias = tuple[str, str]
"""Namespace and name."""


@dataclass(frozen=True, slots=True)
class Parent:
    """What a route, or a pool, is attached to; every default decided."""

    group: str
    kind: str
    namespace: str
    name: str
    section: str = ""
    port: str = ""

    @classmethod
    def read(cls, written: Json, namespace: str) -> "Parent":
        """Read a parentRef; without a namespace it is that of the object that names it."""
        group = at(written, "group")
        return cls(
            _GROUP if group is None else text(group),
            text(at(written, "kind")) or "Gateway",
            text(at(written, "namespace")) or namespace,
            text(at(written, "name")),
            text(at(written, "sectionName")),
            str(at(written, "port") or ""),
        )

    @property
    def place(self) -> Place:
        return self.namespace, self.name

    @property
    def is_gateway(self) -> bool:
        return (self.group, self.kind) == (_GROUP, "Gateway")

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def parents(route: Object) -> list[Parent]:
    """Give what a route is attached to."""
    namespace = text(at(route, "metadata", "namespace"))
    return [Parent.read(one, namespace) for one in sequence(at(route, "spec", "parentRefs"))]


def accepted(route: Live, pools: Mapping[str, Live], controllers: Mapping[Place, str | Unseen]) -> Finding:
    """Say whether every parent of a live route accepts it and its pools as they are now.

    `pools` are the live InferencePools that it names, by name; `controllers` name the controller of each
    Gateway: what others write into a status proves nothing.
    """
    lacks = next(_lacking(route, pools, controllers), None)
    return lacks or Finding(Answer.YES)


def _lacking(
    route: Live, pools: Mapping[str, Live], controllers: Mapping[Place, str | Unseen]
) -> Iterator[Finding]:
    if isinstance(route, Unseen):
        yield Finding(Answer.UNKNOWN, route.why)
        return
    if route is None:
        yield Finding(Answer.NO, "its HTTPRoute is not in the cluster")
        return
    attached = parents(route)
    for parent in attached:
        controller = controllers.get(parent.place, "") if parent.is_gateway else ""
        if isinstance(controller, Unseen):
            yield Finding(Answer.UNKNOWN, f"the controller of {parent} is unknown: {controller.why}")
            continue
        yield from _refused(route, "HTTPRoute", parent, controller)
    for name, pool in sorted(pools.items()):
        if isinstance(pool, Unseen):
            yield Finding(Answer.UNKNOWN, pool.why)
        elif pool is None:
            yield Finding(Answer.NO, f"InferencePool {name} is not in the cluster")
        else:
            for place in {one.place: one for one in attached if one.is_gateway}.values():
                yield from _refused(pool, "InferencePool", place, "")


def _refused(value: Object, kind: str, parent: Parent, controller: str) -> Iterator[Finding]:
    """Say what a parent lacks to work by an object; nothing where one entry of its status has it all."""
    name, namespace = text(at(value, "metadata", "name")), text(at(value, "metadata", "namespace"))
    look = f"kubectl get {kind.lower()} {name} -n {namespace} -o yaml"
    found = [
        one
        for one in map(mapping, sequence(at(value, "status", "parents")))
        if _is(Parent.read(one.get("parentRef"), namespace), parent, whole=kind == "HTTPRoute")
        and controller in ("", text(one.get("controllerName")))
    ]
    if not found:
        yield Finding(Answer.NO, f"{parent} has reported no status for {kind} {name} yet", look=look)
        return
    generation = at(value, "metadata", "generation")
    lacks = [next(_conditions(one, generation), None) for one in found]
    if None not in lacks:
        said, since = next(one for one in lacks if one is not None)
        yield Finding(Answer.NO, f"{parent} on {kind} {name}: {said}", since, look)


def _is(one: Parent, other: Parent, *, whole: bool) -> bool:
    """Compare parents; a pool is attached to a Gateway, whichever listener its route names."""
    return one == other if whole else one.place == other.place


def _conditions(status: Object, generation: Json) -> Iterator[tuple[str, str]]:
    """Say what is missing of one parent's conditions, and since when."""
    found = {text(one.get("type")): one for one in map(mapping, sequence(status.get("conditions")))}
    for name in _NEEDED:
        one = found.get(name, {})
        since = text(one.get("lastTransitionTime"))
        if one.get("status") != "True":
            reason = f" ({text(one.get('reason'))})" if one.get("reason") else ""
            yield f"{name} is {text(one.get('status')) or 'not said'}{reason}", since
        elif one.get("observedGeneration") != generation:
            yield f"{name} refers to an older generation", ""
    partly = found.get("PartiallyInvalid", {})
    if partly.get("status") == "True":
        yield (
            "it drops a rule, or falls back to an older one (PartiallyInvalid)",
            text(partly.get("lastTransitionTime")),
        )

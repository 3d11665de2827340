"""Find the old owners: the syncers that hold objects of the output, but do not sync the output.

An owner holds an object if it lists it, or if the object carries its *mark*: Flux's labels or Argo CD's
tracking id. Marks outlive their owner. An owner's *parent* is the syncer that applies the owner itself, and
would revert a change to any field that it declares.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.parsing import GROUP
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster import argocd_tracking
from gitops_rollout.cluster.observe.fields.managers import managers_of
from gitops_rollout.cluster.sync_tools.syncers import (
    APPLICATION,
    APPLICATION_SET,
    HELM_RELEASE,
    KUSTOMIZATION,
    PROJECT,
    Syncer,
    SyncTools,
    conditions_of,
    tool_object,
)
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.source.passthrough.sync_review import SyncHold
from gitops_rollout.source.retired_owners import SKIP_RECONCILE

MANAGER = "gitops-rollout-adopt"
"""The field manager of a hand-over. Flux would undo the changes of one whose name starts with `kubectl`."""
TRACKING_ID = argocd_tracking.TRACKING_ID
FLUX_RECONCILE = "kustomize.toolkit.fluxcd.io/reconcile"
WINDOW_DESCRIPTION = "Its objects were handed over to gitops-rollout"


class OwnerState(Enum):
    ACTIVE = "active"
    """It applies objects of the output, or would with its next sync."""
    STOPPED = "stopped"
    """It applies nothing, and its parent will not start it again."""
    MOVED_ON = "moved on"
    """It runs, but our objects have left its folder. Only its marks remain."""
    GONE = "gone"
    UNKNOWN = "unknown"
    """Its kind cannot be read, or its tool runs in another cluster."""


class Obstacle(Enum):
    """Why an owner is not stopped without the user's help."""

    NOT_VISIBLE = auto()
    CONTENTS_UNKNOWN = auto()
    SHARED = auto()
    SUSPEND_DECLARED = auto()
    WINDOWS_DECLARED = auto()
    NO_PROJECT = auto()
    NAMESAKE = auto()
    LABEL_TRACKING = auto()
    HELD = auto()
    BUSY = auto()


@dataclass(frozen=True, slots=True)
class OldOwner:
    name: ObjectName
    state: OwnerState
    objects: tuple[ObjectName, ...]
    """The objects of the output that it holds."""
    marked: tuple[ObjectName, ...] = ()
    """Those of them that carry its mark."""
    syncer: Syncer | None = None
    others: tuple[ObjectName, ...] = ()
    """The objects that it applies and that are not in the output."""
    parent: ObjectName | None = None
    project: Object | None = None
    """An Application's AppProject."""
    obstacle: Obstacle | None = None
    holds: tuple[SyncHold, ...] = ()
    """The settings and references that a hand-over would break. After it, those that are still broken."""
    is_rendered: bool = False
    """Whether the pipeline renders it, so that its file has to stay."""
    more_obstacles: tuple[Obstacle, ...] = ()
    """Those that remain once `obstacle` is out of the way."""
    holds_if_forced: tuple[SyncHold, ...] = ()
    """The further holds that `--from` would meet."""

    @property
    def id(self) -> str:
        """Its name for `--from`."""
        return f"{self.name.kind}/{self.name.name}"

    @property
    def obstacles(self) -> tuple[Obstacle, ...]:
        return (self.obstacle, *self.more_obstacles) if self.obstacle else ()


def find_old_owners(  # noqa: PLR0913
    tools: SyncTools,
    output: OutputSettings,
    lives: Mapping[ObjectName, Object],
    accepted: frozenset[str] = frozenset(),
    rendered: Collection[ObjectName] = (),
    *,
    elsewhere: Collection[ObjectName] = (),
) -> list[OldOwner]:
    """Return the old owners of `lives`, the output's objects. One that is missing or was not read is empty.

    `accepted` are the ids of owners to take from although they have other objects, or cannot be seen.
    `rendered` are the HelmReleases and Applications that the pipeline renders. A Kustomization that applies
    nothing else is an old owner too. `elsewhere` are active owners in another cluster than `tools`.
    """
    marked: dict[ObjectName, list[ObjectName]] = {}
    for name, live in lives.items():
        for mark in marks_of(live):
            marked.setdefault(resolve_mark(mark, tools), []).append(name)
    listing = {
        name
        for name, syncer in tools.syncers.items()
        if (syncer.is_local or (tools.central_for and _tracks_by_label(syncer, lives)))
        and not lives.keys().isdisjoint(syncer.objects or ())
    }
    listing |= {
        name
        for name, syncer in tools.syncers.items()
        if name.kind == KUSTOMIZATION and _applies_only(syncer, rendered)
    }
    owners = []
    for name in sorted(marked.keys() | listing):
        syncer, its_marked = tools.syncers.get(name), tuple(marked.get(name, ()))
        # A syncer that applies to the tools' own cluster has not marked objects in another.
        is_namesake = (
            tools.central_for and syncer and its_marked and not (syncer.destination or syncer.is_local)
        )
        if is_namesake or any(other.kind == name.kind and other.name == name.name for other in elsewhere):
            owner = OldOwner(name, OwnerState.UNKNOWN, its_marked, its_marked)
        elif syncer is None:
            is_visible = name.kind not in tools.not_served and name.kind not in tools.unreadable
            owner = OldOwner(
                name, OwnerState.GONE if is_visible else OwnerState.UNKNOWN, its_marked, its_marked
            )
        elif syncer.reads_output(output.root, output.branch, lives):
            continue
        else:
            owner = _describe_owner(syncer, its_marked, tools, lives)
            owner = _with_rendered(owner, rendered)
        obstacles = _find_obstacles(owner, tools, lives, is_accepted=owner.id in accepted)
        owners.append(with_obstacles(owner, [*obstacles]))
    return owners


def with_obstacles(owner: OldOwner, obstacles: Sequence[Obstacle]) -> OldOwner:
    return replace(owner, obstacle=next(iter(obstacles), None), more_obstacles=tuple(obstacles[1:]))


def _tracks_by_label(syncer: Syncer, lives: Mapping[ObjectName, Object]) -> bool:
    return syncer.name.kind == APPLICATION and any(
        at(lives.get(name), "metadata", "labels", label) == syncer.name.name
        for name in syncer.objects or ()
        for label in ("app.kubernetes.io/instance", "argocd.argoproj.io/instance")
    )


def _applies_only(syncer: Syncer, names: Collection[ObjectName]) -> bool:
    applied = [name for name in syncer.objects or () if name.group != GROUP]
    return bool(applied) and all(name in names for name in applied)


def _with_rendered(owner: OldOwner, rendered: Collection[ObjectName]) -> OldOwner:
    """Count the rendered releases among the objects that an owner hands over."""
    taken = tuple(name for name in owner.others if name in rendered)
    others = tuple(name for name in owner.others if name not in rendered)
    owner = replace(
        owner, objects=(*owner.objects, *taken), others=others, is_rendered=owner.name in rendered
    )
    if taken and owner.state is OwnerState.MOVED_ON and not unrelated_objects(owner):
        return replace(owner, state=OwnerState.ACTIVE)
    return owner


def marks_of(live: Object) -> Iterator[ObjectName]:
    """Yield the owners that an object names. For Argo CD's own namespace, a mark has none."""
    labels = mapping(at(live, "metadata", "labels"))
    for kind in (KUSTOMIZATION, HELM_RELEASE):
        namespace, name = (text(labels.get(label)) for label in mark_labels(kind))
        if name:
            yield tool_object(kind, namespace, name)
    if application := argocd_tracking.tracking_application(live):
        namespace, _, name = application.rpartition("_")
        yield tool_object(APPLICATION, namespace, name)


def mark_labels(kind: str) -> tuple[str, str]:
    group = tool_object(kind, "", "").group
    return f"{group}/namespace", f"{group}/name"


def is_marked_by(live: Object, owner: ObjectName) -> bool:
    return any(mark in (owner, replace(owner, namespace="")) for mark in marks_of(live))


def resolve_mark(mark: ObjectName, tools: SyncTools) -> ObjectName:
    if mark.namespace:
        return mark
    namesakes = (name for name in tools.syncers if (name.kind, name.name) == (mark.kind, mark.name))
    return next(
        (name for name in namesakes if _control_namespace(tools.syncers[name]) == name.namespace), mark
    )


def _control_namespace(application: Syncer) -> str:
    return text(at(application.live, "status", "controllerNamespace")) or application.name.namespace


def _describe_owner(
    syncer: Syncer, marked: tuple[ObjectName, ...], tools: SyncTools, lives: Mapping[ObjectName, Object]
) -> OldOwner:
    listed = [name for name in syncer.objects or () if name in lives]
    parent, project = find_parent(syncer.name, tools), None
    if syncer.name.kind == APPLICATION:
        project_name = tool_object(
            PROJECT, _control_namespace(syncer), text(at(syncer.live, "spec", "project"))
        )
        project = tools.objects.get(project_name)
        is_denied = any(_always_denies(window, syncer.name.name) for window in windows_of(project or {}))
        is_stopped = is_denied or is_skipped(syncer.live)
    else:
        is_stopped = at(syncer.live, "spec", "suspend") is True and not needs_shield(syncer.live, parent)
    if is_stopped:
        state = OwnerState.STOPPED
    else:
        state = OwnerState.ACTIVE if listed or syncer.objects is None else OwnerState.MOVED_ON
    others = tuple(sorted(name for name in syncer.objects or () if name not in lives))
    return OldOwner(
        syncer.name, state, tuple(sorted({*listed, *marked})), marked, syncer, others, parent, project
    )


def find_parent(name: ObjectName, tools: SyncTools) -> ObjectName | None:
    live = tools.objects[name]
    for reference in sequence(at(live, "metadata", "ownerReferences")):
        if at(reference, "kind") == APPLICATION_SET:
            return tool_object(APPLICATION_SET, name.namespace, text(at(reference, "name")))
    for syncer in tools.syncers.values():
        if tools.central_for and syncer.destination:
            continue
        if is_marked_by(live, syncer.name) if syncer.objects is None else name in syncer.objects:
            return syncer.name
    return None


def needs_shield(live: Object, parent: ObjectName | None) -> bool:
    """Return whether a parent Kustomization may declare `suspend: false`, and is free to apply that."""
    if parent is None or parent.kind != KUSTOMIZATION or is_shielded(live):
        return False
    suspend = at(live, "spec", "suspend")
    # After `flux suspend`, the field no longer shows what Git declares.
    is_by_hand = {MANAGER, "kustomize-controller"}.isdisjoint(managers_of(live, ("spec", "suspend")))
    return suspend is False or (suspend is True and is_by_hand)


def is_shielded(live: Object) -> bool:
    """Return whether a parent Kustomization neither changes nor prunes this object."""
    return at(live, "metadata", "annotations", FLUX_RECONCILE) == "disabled"


def is_skipped(application: Object) -> bool:
    """Return whether Argo CD ignores an Application."""
    return at(application, "metadata", "annotations", SKIP_RECONCILE) == "true"


def is_skipped_by_hand_over(application: Object) -> bool:
    return MANAGER in managers_of(application, ("metadata", "annotations", SKIP_RECONCILE))


def windows_of(project: Object) -> list[Json]:
    return list(sequence(at(project, "spec", "syncWindows")))


def deny_window(application: str) -> Object:
    """Return a sync window that is always open, and so blocks automated and manual syncs for good."""
    return {"kind": "deny", "schedule": "* * * * *", "duration": "24h", "applications": [application]}


def _always_denies(window: Json, application: str) -> bool:
    return (
        (at(window, "kind"), at(window, "schedule")) == ("deny", "* * * * *")
        and application in sequence(at(window, "applications"))
        and not at(window, "andOperator")
    )


def unrelated_objects(owner: OldOwner) -> list[ObjectName]:
    """Return its other objects, without policies and without the Namespaces that our objects are in."""
    namespaces = {ObjectName("", "Namespace", "", name.namespace) for name in owner.objects}
    return [name for name in owner.others if name.group != GROUP and name not in namespaces]


def _find_obstacles(
    owner: OldOwner, tools: SyncTools, lives: Mapping[ObjectName, Object], *, is_accepted: bool
) -> Iterator[Obstacle]:
    if owner.state is OwnerState.UNKNOWN and not is_accepted:
        yield Obstacle.NOT_VISIBLE
    if owner.state is not OwnerState.ACTIVE or owner.syncer is None:
        return
    states = {
        condition.get("type"): condition.get("status") for condition in conditions_of(owner.syncer.live)
    }
    if owner.name.kind == HELM_RELEASE and states.get("Ready") == "Unknown":
        yield Obstacle.BUSY
    if owner.syncer.objects is None and not is_accepted:
        yield Obstacle.CONTENTS_UNKNOWN
    if unrelated_objects(owner) and not is_accepted:
        yield Obstacle.SHARED
    if owner.name.kind == APPLICATION:
        yield from _find_application_obstacles(owner, tools, lives)
    elif (
        owner.parent
        and owner.parent.kind != KUSTOMIZATION
        and at(owner.syncer.live, "spec", "suspend") is False
    ):
        yield Obstacle.SUSPEND_DECLARED


def _find_application_obstacles(
    owner: OldOwner, tools: SyncTools, lives: Mapping[ObjectName, Object]
) -> Iterator[Obstacle]:
    if owner.project is None:
        yield Obstacle.NO_PROJECT
        return
    # The list of windows is replaced as a whole by whoever declares it.
    windows = at(owner.project, "spec", "syncWindows")
    is_declared = windows == [] or any(
        at(window, "description") != WINDOW_DESCRIPTION for window in sequence(windows)
    )
    if is_declared and any(marks_of(owner.project)):
        yield Obstacle.WINDOWS_DECLARED
    # A window names Applications without their namespace.
    if len(applications_in(owner.project, owner.name.name, tools)) > 1:
        yield Obstacle.NAMESAKE
    instances = (
        at(lives.get(name), "metadata", "labels", "app.kubernetes.io/instance") for name in owner.objects
    )
    is_labelled = tools.central_for and owner.syncer and _tracks_by_label(owner.syncer, lives)
    if not owner.marked and (owner.name.name in instances or is_labelled):
        yield Obstacle.LABEL_TRACKING


def applications_in(project: Object, name: str, tools: SyncTools) -> list[ObjectName]:
    return [
        found
        for found, live in tools.objects.items()
        if (found.kind, found.name, at(live, "spec", "project"))
        == (APPLICATION, name, at(project, "metadata", "name"))
    ]

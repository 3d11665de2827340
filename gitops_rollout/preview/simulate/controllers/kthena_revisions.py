"""Revision hashing, history and status, shared by the two simulated Kthena controllers.

Kthena names each group template by a hash, which differs between its versions, and stores a
ControllerRevision under that name to re-create lost pods from. Its status names the "update revision", which
is that of the spec, and the "current revision", which the update replaces.

v1.1 keeps every revision in full. The earlier versions store only the roles, from the creation of the first
group until the status no longer mentions the revision.
"""

import hashlib
import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.protocol import Death, Pod, PodMember, ReachableWorkers
from gitops_rollout.preview.simulate.controllers.v1_1_updates import update_refusals
from gitops_rollout.preview.simulate.controllers.webhooks import model_serving_refusals
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS, KthenaBehavior
from gitops_rollout.workloads.modelserving.schema import KIND, ROLE_CONTROLS
from gitops_rollout.workloads.values import read_count

_LABELS = "modelserving.volcano.sh"
"""Where a pod belongs: a group's ordinal, or an instance of a role within a group."""
"""A strategy's parsed form of the live ModelServing."""


@dataclass(frozen=True)
class GroupTemplate:
    """The group template of a ModelServing: its roles, in the order written, and its plugins."""

    name: str
    roles: tuple[Object, ...]
    plugins: Json

    @cached_property
    def templates(self) -> Mapping[str, Json]:
        """Return the pod templates of each role, without plugins, counts and update limits."""
        return {
            text(role.get("name")): {part: value for part, value in role.items() if part not in ROLE_CONTROLS}
            for role in self.roles
        }

    @cached_property
    def labels(self) -> Mapping[str, Mapping[str, Json]]:
        """Return the labels of each role's entry pods."""
        return {text(role.get("name")): entry_labels(self.name, role) for role in self.roles}

    @cached_property
    def identifier(self) -> str:
        """Return the template identifier of a whole group, which ignores the order of the roles."""
        return self.identifier_with_plugins(self.plugins)

    def identifier_with_plugins(self, plugins: Json) -> str:
        """Return the template identifier that a whole group would have with other plugins."""
        return json.dumps(
            [[self.templates[name] for name in sorted(self.templates)], plugins], sort_keys=True
        )

    def role_identifier(self, name: str, plugins: Json) -> str:
        """Return the template identifier of one role, including the plugins that apply to it."""
        applied: list[Json] = []
        for plugin in sequence(plugins):
            scoped_roles = sequence(at(plugin, "scope", "roles"))
            applied += [plugin] if not scoped_roles or name in scoped_roles else []
        return json.dumps([self.templates[name], applied], sort_keys=True)


def read_group_template(model_serving: Object) -> GroupTemplate:
    name = text(at(model_serving, "metadata", "name"))
    return GroupTemplate(name, tuple(roles_in(model_serving)), at(model_serving, "spec", "plugins"))


@dataclass
class KthenaController[Position, Desired]:
    """The state and behaviour that ServingGroupRollingUpdate and RoleRollingUpdate share.

    It implements `SimulatedController`. A pod's `made_from` is the identifier of its template, by which the
    simulator recognises equal pods. A revision name is Kthena's own hash, which can differ for equal
    templates. A pod's `graph` is the name of its ModelServing.
    """

    startup_ticks: int = 2
    """The number of ticks that a new pod needs to become ready."""
    adoption_label: tuple[str, str] | None = None
    """The label by which the policy adopts existing pods. Pods without a gitops-rollout label get it."""
    autoscaler_replicas: int = 1
    """The autoscaler's group count, used if the object sets no replicas."""
    version: KthenaBehavior = CONTROLLERS[Kthena.V1_1]
    kind: str = KIND
    prunes: bool = False
    """Whether fields that the CRD lacks are dropped instead of refused."""
    deaths: list[Death] = field(default_factory=list)
    """All pod deletions so far, oldest first."""
    strays: frozenset[int] = frozenset()
    """The UIDs of pods re-created from the live template because their own revision had been dropped."""
    surge: frozenset[int] = frozenset()
    """The UIDs of the replicas that v1.1 has created beyond the desired ordinals, and marks for deletion."""
    upgrades: int = 0
    """The number of upgrades that changed the hash function."""
    _dead: dict[Position, str] = field(default_factory=dict)
    """The templates of pods that died and are not replaced yet, by position."""
    _next_uid: int = 0
    """The next pod UID."""
    _stored_revisions: dict[str, GroupTemplate] = field(default_factory=dict)
    """The controller's own ControllerRevisions, by name."""
    status: tuple[str, str] = ("", "")
    """The current revision and the update revision, as in the object's status."""
    _labels: dict[tuple[str, str], Mapping[str, Json]] = field(default_factory=dict)
    """The labels of entry pods, by template identifier and role."""
    _templates: dict[tuple[str, str], Json] = field(default_factory=dict)
    """The roles as they were written, by template identifier and role."""
    _parsed: dict[Manifest, Desired] = field(default_factory=dict)
    """A cache of parsed manifests."""

    @property
    def hurt(self) -> frozenset[str]:
        """Return the templates (`Pod.made_from`) of pods that died and have no ready replacement yet."""
        return frozenset(self._dead.values())

    def scale(self, replicas: int) -> None:
        self.autoscaler_replicas = replicas
        self._parsed.clear()

    def upgrade(self) -> bool:
        """Simulate an upgrade of the controller; return whether it changes the revision hashes."""
        if self.version.upgrade_restarts:
            self.upgrades += 1
            self._parsed.clear()
        return self.version.upgrade_restarts

    def tidy(self) -> bool:
        """Return False: by default, an update leaves no pods behind for a user to delete."""
        return False

    def refusal(self, before: Manifest | None, new: Manifest) -> str:
        """Return the webhook's error, or server-side apply's for a partition that the CRD lacks, else ""."""
        errors = [*model_serving_refusals(new.value, self.version.version)]
        if self.version.version is Kthena.V1_1:
            errors += update_refusals(None if before is None else before.value, new.value)
        if errors:
            return errors[0]
        if self.version.role_partitions or self.prunes:
            return ""
        indexes = (number for number, role in enumerate(roles_in(new.value)) if "partition" in role)
        return next(
            (f".spec.template.roles[{index}].partition: field not declared in schema" for index in indexes),
            "",
        )

    @property
    def reach(self) -> tuple[ReachableWorkers, ...]:
        """Return nothing: a ModelServing has no routers that discover workers."""
        return ()

    def labels(self, pod: Pod) -> Mapping[str, Json]:
        return self._labels[pod.made_from, pod.component]

    def live_object(self, manifest: Manifest) -> Object:
        spec, (current, update) = mapping(manifest.value.get("spec")), map(_hash, self.status)
        return {
            **manifest.value,
            "spec": {**spec, "replicas": read_count(spec.get("replicas"), self.autoscaler_replicas)},
            "status": {"currentRevision": current, "updateRevision": update},
        }

    def controller_revisions(self, owner: Object) -> list[Object]:
        stored = [(_hash(revision), template) for revision, template in self._stored_revisions.items()]
        if self.version.records_pod_revisions and self.adoption_label is not None:
            stored += [(self.adoption_label[1], template) for _, template in stored[:1]]
        return [
            {
                "apiVersion": "apps/v1",
                "kind": "ControllerRevision",
                "metadata": {
                    "name": f"{template.name}-{name}",
                    "labels": {f"{_LABELS}/name": template.name},
                    "ownerReferences": [owner],
                },
                "data": {"data": list(template.roles)},
            }
            for name, template in stored
        ]

    def _instance_members(self, pod: Pod, group: int, instance: int) -> Iterator[PodMember]:
        """Yield the entry pod and the workers of one instance of a role."""
        role = self._templates[pod.made_from, pod.component]
        group_name, role_id = f"{pod.graph}-{group}", f"{pod.component}-{instance}"
        position_labels = {
            "name": pod.graph,
            "group-name": group_name,
            "role": pod.component,
            "role-id": role_id,
        }
        added: Object = {f"{_LABELS}/{label}": value for label, value in position_labels.items()}
        # Kthena gives the workers the revision label of their entry pod.
        added |= {name: value for name, value in self.labels(pod).items() if name == f"{_LABELS}/revision"}
        for index in range(1 + read_count(at(role, "workerReplicas"), 0)):
            template = at(role, "workerTemplate" if index else "entryTemplate")
            labels = mapping(at(template, "metadata", "labels")) if index else self.labels(pod)
            yield PodMember(
                f"{group_name}-{role_id}-{index}",
                {**added, **labels},
                mapping(at(template, "spec")),
                annotations={f"{_LABELS}/surge": "true"} if pod.uid in self.surge else {},
            )

    def _revision_name(self, roles: Iterable[Json], plugins: Json) -> str:
        """Return this version's name for a revision.

        Depending on the version, the plugins and the order of the roles count.
        """
        if not self.version.spelling_hashed:
            roles = sorted(roles, key=lambda role: text(at(role, "name")))
        hashed = plugins if self.version.plugins_hashed else None
        return f"{self.upgrades}:{json.dumps([list(roles), hashed], sort_keys=True)}"

    def _store_revision(self, revision: str, template: GroupTemplate) -> None:
        """Store a ControllerRevision. One that exists keeps its role counts and limits."""
        self._stored_revisions.setdefault(revision, template)

    def _mark_if_stray(self, revision: str, update: str) -> None:
        """Mark the next pod as a stray if the revision that it should run is no longer stored."""
        if revision != update and revision not in self._stored_revisions:
            self.strays |= {self._next_uid}

    def _stored_template(self, revision: str, live: GroupTemplate) -> tuple[GroupTemplate, Json]:
        """Return the roles and plugins from which a revision is re-created.

        The live roles replace those of a dropped revision, and the live plugins are used if this version does
        not store plugins.
        """
        stored = self._stored_revisions.get(revision, live)
        return stored, stored.plugins if self.version.plugins_return else live.plugins

    def _write_status(self, current: str, update: str) -> None:
        """Write the status. The versions before v1.1 then drop the revisions that it does not mention."""
        changed, self.status = self.status != (current, update), (current, update)
        if changed and not self.version.history_kept:
            self._stored_revisions = {
                name: template
                for name, template in self._stored_revisions.items()
                if name in (current, update)
            }

    def _remember_template(self, made_from: str, component: str, source: GroupTemplate) -> None:
        """Remember the spec and labels of a template's pods, adding `adoption_label` where it applies."""
        labels = source.labels[component]
        self._templates.setdefault((made_from, component), source.templates[component])
        has_rollout_label = any(name.startswith("gitops-rollout.io/") for name in labels)
        adopted = {} if has_rollout_label or self.adoption_label is None else dict([self.adoption_label])
        revision = _hash(self._revision_name(source.templates.values(), source.plugins))
        own = {f"{_LABELS}/revision": revision}
        self._labels.setdefault((made_from, component), {**own, **labels, **adopted})


def _hash(revision: str) -> str:
    return hashlib.sha256(revision.encode()).hexdigest()[:10] if revision else ""


def current_revision(current: str, update: str, running: Iterable[str]) -> str:
    """Return status.currentRevision as the versions before v1.1 compute it.

    It keeps its value `current` while an outdated group still runs that revision. Otherwise it becomes the
    most common revision among the outdated groups, or `update` if there are none. During a rollback the
    outdated groups run the revision that is being rolled back, so that one can become the current revision.
    """
    outdated = [revision for revision in running if revision != update]
    if not outdated or not current:
        return update
    return current if current in outdated else max(sorted(set(outdated)), key=outdated.count)


def roles_in(model_serving: Object) -> list[Object]:
    return [mapping(role) for role in sequence(at(model_serving, "spec", "template", "roles"))]


def entry_labels(name: str, role: Object) -> Mapping[str, Json]:
    """Return the labels of a role's entry pods, including those that Kthena adds. The template wins."""
    template_labels = mapping(at(role, "entryTemplate", "metadata", "labels"))
    kthena_labels = {"name": name, "role": text(role.get("name")), "entry": "true"}
    return {**{f"{_LABELS}/{label}": value for label, value in kthena_labels.items()}, **template_labels}

"""The simulated Kthena controller for ServingGroupRollingUpdate, which replaces whole serving groups.

As in a StatefulSet, each group has an index (its ordinal), and the partition protects the first groups from
an update. The "update revision" is that of the spec, and the "current revision" the one that it replaces.
The versions of Kthena treat ordinals and the partition differently:

- v1.1 uses absolute ordinals. A missing ordinal below the partition is created from the current revision, and
  one at or above it from the update revision. Raising the partition reverts no group. While outdated groups
  remain at or above the partition, it keeps `maxSurge` more groups than desired. It deletes those once their
  successors are ready. A scale-down ignores the partition.
- The earlier versions protect groups by their position in the list, and take the revision that most groups
  run as the current one. They create a replacement after the highest ordinal, but first fill every ordinal
  below the partition.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.kthena_revisions import (
    GroupTemplate,
    KthenaController,
    current_revision,
    read_group_template,
)
from gitops_rollout.preview.simulate.controllers.protocol import (
    DOWN,
    Death,
    DeathCause,
    Pod,
    PodMember,
    count_down,
)
from gitops_rollout.preview.simulate.controllers.v1_1_updates import (
    count_after_update,
    list_retired,
    surge_of,
)
from gitops_rollout.workloads.modelserving.int_or_percent import resolve_down, resolve_up
from gitops_rollout.workloads.values import read_count

_ROLLING = ("spec", "rolloutStrategy", "rollingUpdateConfiguration")


@dataclass(frozen=True, slots=True)
class DesiredGroups:
    """The desired state of a ModelServing. `update_revision` is the controller's name for its template."""

    name: str
    replicas: int
    partition: int
    max_unavailable: int
    update_revision: str
    template: GroupTemplate
    surge: int = 0


@dataclass(frozen=True, slots=True)
class Group:
    """One serving group."""

    revision: str
    """The revision that the controller believes it runs."""
    made_from: str
    """The template that its pods really have."""
    uid: int
    ticks_to_ready: int
    """The number of ticks until it is ready."""

    @property
    def seems_unready(self) -> bool:
        return self.ticks_to_ready > 0


@dataclass
class KthenaGroups(KthenaController[int, DesiredGroups]):
    """Implements `SimulatedController` for one ModelServing that rolls by whole groups."""

    groups: dict[int, Group] = field(default_factory=dict)
    """The groups by ordinal."""
    current: str = ""
    """The current revision, from which protected groups are re-created."""
    _desired: DesiredGroups | None = None
    _pods: tuple[Pod, ...] | None = None

    def tick(self, objects: Sequence[Manifest]) -> bool:
        self._desired = self._read(objects[0]) if objects else None
        before = (dict(self.groups), self.current)
        if self._desired is None:
            for ordinal in list(self.groups):
                self._delete(ordinal, DeathCause.SCALED)
            groups_before, _ = before
            return groups_before != self.groups
        for ordinal, group in self.groups.items():
            self.groups[ordinal] = replace(group, ticks_to_ready=count_down(group.ticks_to_ready))
        replicas = self._desired.replicas
        # A scale-up makes regular groups of the surge.
        self.surge &= {group.uid for ordinal, group in self.groups.items() if ordinal >= replicas}
        self._scale(self._with_surge(self._desired))
        self._retire_surge(self._desired)
        self._roll(self._desired)
        self._update_current_revision(self._desired)
        self._forget_recovered()
        self._pods = None
        return before != (self.groups, self.current)

    @property
    def pods(self) -> tuple[Pod, ...]:
        if self._pods is None:
            self._pods = tuple(
                pod for ordinal in sorted(self.groups) for pod in self._pods_of(ordinal, self.groups[ordinal])
            )
        return self._pods

    def die(self, uid: int) -> None:
        for ordinal, group in list(self.groups.items()):
            if group.uid == uid:
                self._dead[self._find_replacement(ordinal)] = group.made_from
                self._delete(ordinal, DeathCause.DIED)

    def _find_replacement(self, ordinal: int) -> int:
        """Return the ordinal of a dead group's replacement. One beyond the count comes back in a gap."""
        replicas = self._desired.replicas if self._desired is not None else 0
        if ordinal < replicas or not self.version.ordinals_stay:
            return ordinal
        return min(set(range(replicas)) - self.groups.keys() - self._dead.keys(), default=ordinal)

    def tidy(self) -> bool:
        """Delete a group that an upgrade left with the right revision name but another template's pods."""
        desired = self._desired
        if desired is None or not self.upgrades:
            return False
        for group in self.groups.values():
            seems_updated = group.uid in self.strays and group.revision == desired.update_revision
            if seems_updated and group.made_from != desired.template.identifier:
                self.die(group.uid)
                return True
        return False

    def set_ready(self, uid: int, *, ready: bool) -> None:
        for ordinal, group in self.groups.items():
            if group.uid == uid:
                self.groups[ordinal] = replace(group, ticks_to_ready=0 if ready else DOWN)
        self._pods = None

    def members(self, pod: Pod) -> list[PodMember]:
        ordinal = pod.place or 0
        roles = self._desired.template.roles if self._desired is not None else ()
        replicas = next((role.get("replicas") for role in roles if role.get("name") == pod.component), None)
        return [
            member
            for instance in range(read_count(replicas, 1))
            for member in self._instance_members(pod, ordinal, instance)
        ]

    def made_from(self, published: Object) -> Mapping[str, str]:
        template = read_group_template(published)
        return dict.fromkeys(template.templates, template.identifier)

    def wanted(self, manifest: Manifest) -> Mapping[str, int]:
        desired = self._read(manifest)
        return dict.fromkeys(desired.template.labels, desired.replicas)

    def kept(self, manifest: Manifest) -> Mapping[str, int]:
        desired = self._read(manifest)
        return dict.fromkeys(desired.template.labels, min(desired.partition, desired.replicas))

    def least(self, manifest: Manifest) -> Mapping[str, int]:
        desired = self._read(manifest)
        return dict.fromkeys(desired.template.labels, max(0, desired.replicas - desired.max_unavailable))

    def _pods_of(self, ordinal: int, group: Group) -> list[Pod]:
        """Return the pods of a group, one per role."""
        graph = self._desired.name if self._desired is not None else ""
        components = [role for template, role in self._labels if template == group.made_from]
        return [
            Pod(group.uid, graph, component, group.made_from, group.ticks_to_ready == 0, ordinal)
            for component in components
        ]

    def _read(self, manifest: Manifest) -> DesiredGroups:
        if manifest not in self._parsed:
            self._parsed[manifest] = self._parse(manifest.value)
        return self._parsed[manifest]

    def _parse(self, value: Object) -> DesiredGroups:
        """Parse a ModelServing into its desired state."""
        spec_replicas = at(value, "spec", "replicas")
        replicas = spec_replicas if isinstance(spec_replicas, int) else self.autoscaler_replicas
        limit = at(value, *_ROLLING, "maxUnavailable")
        max_unavailable = 1 if limit is None else resolve_down(limit, replicas)
        template = read_group_template(value)
        return DesiredGroups(
            text(at(value, "metadata", "name")),
            replicas,
            resolve_up(at(value, *_ROLLING, "partition"), replicas),
            max_unavailable,
            self._revision_name(template.templates.values(), template.plugins),
            template,
            surge_of(value, at(value, *_ROLLING), replicas, max_unavailable),
        )

    def _with_surge(self, desired: DesiredGroups) -> DesiredGroups:
        """Return the desired state with the extra groups that an unfinished update keeps."""
        if self._is_updating(desired):
            return replace(desired, replicas=desired.replicas + desired.surge)
        count = count_after_update(desired.replicas, desired.surge, len(self.groups), len(self._list_surge()))
        return replace(desired, replicas=count)

    def _is_updating(self, desired: DesiredGroups) -> bool:
        return any(
            ordinal >= desired.partition and group.revision != desired.update_revision
            for ordinal, group in self.groups.items()
        )

    def _list_surge(self) -> list[int]:
        return [ordinal for ordinal, group in sorted(self.groups.items()) if group.uid in self.surge]

    def _retire_surge(self, desired: DesiredGroups) -> None:
        if self.surge and not self._is_updating(desired):
            ready = sum(not group.seems_unready for group in self.groups.values())
            marked = {ordinal: not self.groups[ordinal].seems_unready for ordinal in self._list_surge()}
            for ordinal in list_retired(marked, ready - (desired.replicas - desired.max_unavailable)):
                self._delete(ordinal, DeathCause.SCALED)

    def _scale(self, desired: DesiredGroups) -> None:
        """Create missing groups and delete surplus ones.

        v1.1 reuses free ordinals. The earlier versions, once a group is missing, refill all ordinals under
        the partition even if that makes too many groups, and add the others at the end.
        """
        missing = max(0, desired.replicas - len(self.groups))
        if self.version.ordinals_stay:
            refilled = sorted(set(range(desired.replicas)) - self.groups.keys())[:missing]
        else:
            refilled = sorted(set(range(desired.partition)) - self.groups.keys()) if missing else []
        for ordinal in refilled:
            self._create_group(desired, ordinal)
        self._shrink(desired)
        while len(self.groups) < desired.replicas:
            self._create_group(desired, max(self.groups, default=-1) + 1)

    def _create_group(self, desired: DesiredGroups, ordinal: int) -> None:
        below = ordinal < desired.partition
        revision = self.current if below and self.current else desired.update_revision
        # Before v1.1, only a group at or above the partition stores its revision.
        if revision == desired.update_revision and (not below or self.version.history_kept):
            self._store_revision(revision, desired.template)
        self._mark_if_stray(revision, desired.update_revision)
        template, plugins = self._stored_template(revision, desired.template)
        made_from = template.identifier_with_plugins(plugins)
        for role in template.labels:
            self._remember_template(made_from, role, template)
        self.groups[ordinal] = Group(revision, made_from, self._next_uid, self.startup_ticks)
        if desired.surge and self._desired is not None and ordinal >= self._desired.replicas:
            self.surge |= {self._next_uid}
        self._next_uid += 1

    def _shrink(self, desired: DesiredGroups) -> None:
        """Delete surplus groups: unprotected ones first, then unready ones, then the highest ordinals."""
        protected = self._protected_ordinals(desired) if self.version.scale_down_protects else frozenset()
        worst_last = sorted(
            self.groups,
            key=lambda ordinal: (ordinal not in protected, self.groups[ordinal].seems_unready, ordinal),
        )
        for ordinal in worst_last[::-1][: max(0, len(worst_last) - desired.replicas)]:
            self._delete(ordinal, DeathCause.SCALED)

    def _protected_ordinals(self, desired: DesiredGroups) -> frozenset[int]:
        """Return the ordinals that the partition protects: those below it, or the first in the list."""
        if self.version.partition_by_ordinal:
            return frozenset(range(desired.partition))
        return frozenset(sorted(self.groups)[: desired.partition])

    def _roll(self, desired: DesiredGroups) -> None:
        """Delete as many outdated, unprotected groups as maxUnavailable allows.

        The next tick replaces them.
        """
        protected = self._protected_ordinals(desired)
        eligible = [ordinal for ordinal in sorted(self.groups) if ordinal not in protected]
        outdated = [
            ordinal for ordinal in eligible if self.groups[ordinal].revision != desired.update_revision
        ]
        unready = sum(
            self.groups[ordinal].ticks_to_ready > 0 for ordinal in eligible if ordinal not in outdated
        )
        # The groups above the minimum available may go, less the updated ones that are still starting.
        budget = len(self.groups) - (desired.replicas - desired.max_unavailable) - unready
        worst_last = sorted(outdated, key=lambda ordinal: (self.groups[ordinal].ticks_to_ready > 0, ordinal))
        for ordinal in worst_last[::-1][: max(0, budget)]:
            group = self.groups[ordinal]
            same_template = group.made_from == desired.template.identifier
            # Only the hash changed. No rollout caused this restart, so it counts as a pod death.
            if same_template:
                self._dead[ordinal] = group.made_from
            self._delete(ordinal, DeathCause.RENAMED if same_template else DeathCause.ROLLED)

    def _update_current_revision(self, desired: DesiredGroups) -> None:
        """Update the current revision and the status."""
        # Before v1.1 it follows from the running groups. v1.1 waits for a complete update.
        if not self.version.keeps_current_revision:
            self.current = current_revision(
                self.current, desired.update_revision, [group.revision for group in self.groups.values()]
            )
        else:
            complete = len(self.groups) == desired.replicas and all(
                group.ticks_to_ready == 0 and group.revision == desired.update_revision
                for group in self.groups.values()
            )
            if complete or not self.current:
                self.current = desired.update_revision
        self._write_status(self.current, desired.update_revision)

    def _forget_recovered(self) -> None:
        """Forget a dead group once its replacement is ready or not needed, or enough groups are ready."""
        replicas = self._desired.replicas if self._desired is not None else 0
        enough_ready = sum(group.ticks_to_ready == 0 for group in self.groups.values()) >= replicas
        for ordinal in list(self._dead):
            group = self.groups.get(ordinal)
            keeps_ordinals = self.version.ordinals_stay
            if (
                enough_ready
                or (keeps_ordinals and ordinal >= replicas)
                or (group is not None and group.ticks_to_ready == 0)
            ):
                del self._dead[ordinal]

    def _delete(self, ordinal: int, why: DeathCause) -> None:
        group = self.groups[ordinal]
        self.deaths += [Death(pod, why) for pod in self._pods_of(ordinal, group)]
        del self.groups[ordinal]
        self._pods = None

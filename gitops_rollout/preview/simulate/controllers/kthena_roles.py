"""The simulated Kthena controller for RoleRollingUpdate, which updates each role of each group separately.

The replicas of a role are its instances, numbered by ordinal. The "update revision" is that of the spec, and
the "current revision" the one that it replaces.

In v1.1 each role has its own partition. The instances with ordinals below it are protected, and the others
are replaced from the highest down, as many at a time as the role's maxUnavailable and maxSurge allow.
Unchanged roles are left alone, and a role that was removed from the spec is deleted at once.

Each group has one revision, which changes once none of its roles is outdated. A missing protected instance is
re-created from that revision, and a new group from the update revision. The versions before v1.1 have no
partitions, and compare roles only in groups whose revision is not the update revision.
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
from gitops_rollout.workloads.modelserving.schema import DEFAULT_MAX_UNAVAILABLE, DEFAULT_REPLICAS

type InstancePosition = tuple[int, str, int]
"""The position of an instance: group ordinal, role name and ordinal within the role."""
_EMPTY_TEMPLATE = GroupTemplate("", (), None)


@dataclass(frozen=True, slots=True)
class InstanceTemplate:
    """An instance's real template (`identifier`), and the hash that the controller compares (`revision`)."""

    identifier: str
    revision: str


@dataclass(frozen=True, slots=True)
class DesiredRole:
    """The desired state of one role in each group."""

    replicas: int
    partition: int
    max_unavailable: int
    update_template: InstanceTemplate
    surge: int = 0


@dataclass(frozen=True, slots=True)
class DesiredRoles:
    """The desired state of a ModelServing. `update_revision` is the controller's name for its template."""

    name: str
    groups: int
    roles: Mapping[str, DesiredRole]
    update_revision: str = ""
    template: GroupTemplate = _EMPTY_TEMPLATE


@dataclass(frozen=True, slots=True)
class Instance:
    """One instance of a role: an entry pod and its workers. It is ready once `ticks_to_ready` is 0."""

    template: InstanceTemplate
    uid: int
    ticks_to_ready: int

    @property
    def made_from(self) -> str:
        return self.template.identifier


@dataclass
class KthenaRoles(KthenaController[InstancePosition, DesiredRoles]):
    """Implements `SimulatedController` for one ModelServing that rolls by role."""

    instances: dict[InstancePosition, Instance] = field(default_factory=dict)
    revisions: dict[int, str] = field(default_factory=dict)
    """The revision that the controller believes each group runs, by group ordinal."""
    _object_name: str = ""
    _desired: DesiredRoles | None = None

    def tick(self, objects: Sequence[Manifest]) -> bool:
        desired = self._read(objects[0]) if objects else DesiredRoles(self._object_name, 0, {})
        self._object_name, self._desired = desired.name, desired
        before = (dict(self.instances), dict(self.revisions))
        self.instances = {
            position: replace(instance, ticks_to_ready=count_down(instance.ticks_to_ready))
            for position, instance in self.instances.items()
        }
        self._shrink(desired)
        self._create_groups(desired)
        self._create_instances(desired)
        for group in sorted(self.revisions):
            self._roll_group(desired, group)
        current = current_revision(self.status[0], desired.update_revision, self.revisions.values())
        self._write_status(current, desired.update_revision)
        self._forget_recovered(desired)
        return before != (self.instances, self.revisions)

    @property
    def pods(self) -> tuple[Pod, ...]:
        return tuple(self._pod(position) for position in sorted(self.instances))

    def die(self, uid: int) -> None:
        for position, instance in list(self.instances.items()):
            if instance.uid == uid:
                self._dead[position] = instance.made_from
                self._delete(position, DeathCause.DIED)

    def set_ready(self, uid: int, *, ready: bool) -> None:
        for position, instance in self.instances.items():
            if instance.uid == uid:
                self.instances[position] = replace(instance, ticks_to_ready=0 if ready else DOWN)

    def members(self, pod: Pod) -> list[PodMember]:
        group, _, ordinal = next(
            position for position, instance in self.instances.items() if instance.uid == pod.uid
        )
        return list(self._instance_members(pod, group, ordinal))

    def made_from(self, published: Object) -> Mapping[str, str]:
        template = read_group_template(published)
        return {name: template.role_identifier(name, template.plugins) for name in template.templates}

    def wanted(self, manifest: Manifest) -> Mapping[str, int]:
        desired = self._read(manifest)
        return {name: desired.groups * role.replicas for name, role in desired.roles.items()}

    def kept(self, manifest: Manifest) -> Mapping[str, int]:
        desired = self._read(manifest)
        return {
            name: desired.groups * min(role.partition, role.replicas) for name, role in desired.roles.items()
        }

    def least(self, manifest: Manifest) -> Mapping[str, int]:
        desired = self._read(manifest)
        return {
            name: desired.groups * max(0, role.replicas - role.max_unavailable)
            for name, role in desired.roles.items()
        }

    def tidy(self) -> bool:
        """Delete one instance that a rollback left on the candidate, as a user would.

        Some versions never revisit a group that is labelled with the update revision, so they do not roll it
        back. The user deletes one instance at a time, and only while all are ready.
        """
        desired = self._desired
        # With `roles_come_back`, the controller rolls such instances back by itself.
        if desired is None or self.version.roles_come_back:
            return False
        leftovers = [
            (group, role, ordinal)
            for (group, role, ordinal), instance in self.instances.items()
            if self.revisions[group] == desired.update_revision and role in desired.roles
            if instance.template.revision != desired.roles[role].update_template.revision
        ]
        if not leftovers or any(instance.ticks_to_ready > 0 for instance in self.instances.values()):
            return False
        self._delete(leftovers[0], DeathCause.SCALED)
        return True

    def _read(self, manifest: Manifest) -> DesiredRoles:
        if manifest not in self._parsed:
            value = manifest.value
            template, groups = read_group_template(value), at(value, "spec", "replicas")
            update = self._revision_name(template.templates.values(), template.plugins)
            roles = {
                text(role.get("name")): self._parse_role(value, template, role) for role in template.roles
            }
            group_count = groups if isinstance(groups, int) else self.autoscaler_replicas
            self._parsed[manifest] = DesiredRoles(template.name, group_count, roles, update, template)
        return self._parsed[manifest]

    def _parse_role(self, manifest: Object, template: GroupTemplate, role: Object) -> DesiredRole:
        spec_replicas, limit = role.get("replicas"), role.get("maxUnavailable")
        replicas = spec_replicas if isinstance(spec_replicas, int) else DEFAULT_REPLICAS
        default = DEFAULT_MAX_UNAVAILABLE if self.version.role_limit_defaulted else replicas
        max_unavailable = default if limit is None else resolve_down(limit, replicas)
        return DesiredRole(
            replicas,
            resolve_up(role.get("partition"), replicas) if self.version.role_partitions else 0,
            max_unavailable,
            self._role_template(template, text(role.get("name")), template),
            surge_of(manifest, role, replicas, max_unavailable),
        )

    def _count_with_surge(self, group: int, name: str, role: DesiredRole) -> int:
        """Return how many instances a role keeps in a group, with the extra ones of an unfinished update."""
        if not (role.surge or self.surge):
            return role.replicas
        members = self._positions(group, name)
        if self._is_updating(role, members):
            return role.replicas + role.surge
        return count_after_update(
            role.replicas, role.surge, len(members), len(self._list_surge(role, members))
        )

    def _is_updating(self, role: DesiredRole, members: list[InstancePosition]) -> bool:
        return any(
            position[2] >= role.partition
            and self.instances[position].template.revision != role.update_template.revision
            for position in members
        )

    def _list_surge(self, role: DesiredRole, members: list[InstancePosition]) -> list[InstancePosition]:
        """Return the marked instances. A scale-up makes regular ones of them."""
        self.surge -= {self.instances[position].uid for position in members if position[2] < role.replicas}
        return [position for position in members if self.instances[position].uid in self.surge]

    def _retire_surge(self, role: DesiredRole, members: list[InstancePosition]) -> None:
        if self.surge and not self._is_updating(role, members):
            is_ready = {position: not self.instances[position].ticks_to_ready for position in members}
            marked = {position: is_ready[position] for position in self._list_surge(role, members)}
            for position in list_retired(
                marked, sum(is_ready.values()) - role.replicas + role.max_unavailable
            ):
                self._delete(position, DeathCause.SCALED)

    def _role_template(self, source: GroupTemplate, name: str, live: GroupTemplate) -> InstanceTemplate:
        """Return a role's template in `source`. Versions that do not record plugins use those of `live`."""
        plugins = source.plugins if self.version.plugins_return else live.plugins
        identifier = source.role_identifier(name, plugins)
        self._remember_template(identifier, name, source)
        return InstanceTemplate(identifier, self._revision_name([source.templates[name]], identifier))

    def _pod(self, position: InstancePosition) -> Pod:
        instance, (_, role, ordinal) = self.instances[position], position
        return Pod(
            instance.uid, self._object_name, role, instance.made_from, instance.ticks_to_ready == 0, ordinal
        )

    def _positions(self, group: int, role: str) -> list[InstancePosition]:
        return sorted(position for position in self.instances if position[:2] == (group, role))

    def _shrink(self, desired: DesiredRoles) -> None:
        """Delete surplus groups, then roles that left the spec, then surplus instances."""
        groups = sorted(self.revisions, key=lambda ordinal: (self._has_unready(ordinal), ordinal))
        surplus_groups = groups[::-1][: max(0, len(groups) - desired.groups)]
        for position in list(self.instances):
            group, name, _ = position
            if group in surplus_groups or name not in desired.roles:
                self._delete(position, DeathCause.SCALED)
        for group in surplus_groups:
            del self.revisions[group]
        for group in groups:
            for name, role in desired.roles.items():
                members = self._positions(group, name)
                worst_last = sorted(
                    members, key=lambda position: (self.instances[position].ticks_to_ready > 0, position)
                )
                count = self._count_with_surge(group, name, role)
                for position in worst_last[::-1][: max(0, len(worst_last) - count)]:
                    self._delete(position, DeathCause.SCALED)

    def _has_unready(self, group: int) -> bool:
        return any(
            instance.ticks_to_ready > 0
            for (other, _, _), instance in self.instances.items()
            if other == group
        )

    def _create_groups(self, desired: DesiredRoles) -> None:
        """Create missing groups at the lowest free ordinals."""
        free = [ordinal for ordinal in range(desired.groups) if ordinal not in self.revisions]
        created = free[: max(0, desired.groups - len(self.revisions))]
        if created or (desired.roles and self.version.records_pod_revisions):
            self._store_revision(desired.update_revision, desired.template)
        self.revisions |= dict.fromkeys(created, desired.update_revision)

    def _create_instances(self, desired: DesiredRoles) -> None:
        """Create missing instances at the lowest free ordinals. Instances with higher ordinals keep them."""
        for group in sorted(self.revisions):
            for name, role in desired.roles.items():
                count = self._count_with_surge(group, name, role)
                missing = count - len(self._positions(group, name))
                free = [index for index in range(count) if (group, name, index) not in self.instances]
                for ordinal in free[: max(0, missing)]:
                    below = ordinal < role.partition
                    template = (
                        self._protected_template(desired, group, name) if below else role.update_template
                    )
                    self.instances[group, name, ordinal] = Instance(
                        template, self._next_uid, self.startup_ticks
                    )
                    self.surge |= {self._next_uid} if ordinal >= role.replicas else set()
                    self._next_uid += 1

    def _protected_template(self, desired: DesiredRoles, group: int, name: str) -> InstanceTemplate:
        """Return the template for a new instance below the partition, which is that of its group."""
        self._mark_if_stray(self.revisions[group], desired.update_revision)
        recorded = self._stored_revisions.get(self.revisions[group], desired.template)
        return self._role_template(
            recorded if name in recorded.templates else desired.template, name, desired.template
        )

    def _roll_group(self, desired: DesiredRoles, group: int) -> None:
        """Replace a group's outdated instances.

        Some versions skip a group labelled with the update revision.
        """
        if not self.version.roles_come_back and self.revisions[group] == desired.update_revision:
            return
        for name, role in desired.roles.items():
            self._retire_surge(role, self._positions(group, name))
            self._roll(role, self._positions(group, name))
        if all(
            instance.template.revision == desired.roles[role_name].update_template.revision
            for (other, role_name, _), instance in self.instances.items()
            if other == group
        ):
            self.revisions[group] = desired.update_revision

    def _roll(self, role: DesiredRole, members: list[InstancePosition]) -> None:
        """Delete as many outdated, unprotected instances of one role as maxUnavailable allows."""
        eligible = [position for position in members if position[2] >= role.partition]
        outdated = [
            position
            for position in eligible
            if self.instances[position].template.revision != role.update_template.revision
        ]
        unready = sum(
            self.instances[position].ticks_to_ready > 0 for position in eligible if position not in outdated
        )
        # The instances above the minimum available may go, less the updated ones that are still starting.
        budget = len(members) - max(0, role.replicas - role.max_unavailable) - unready
        worst_last = sorted(
            outdated, key=lambda position: (self.instances[position].ticks_to_ready > 0, position)
        )
        for position in worst_last[::-1][: max(0, budget)]:
            made_from = self.instances[position].made_from
            # Only the hash changed. No rollout caused this restart, so it counts as a pod death.
            if made_from == role.update_template.identifier:
                self._dead[position] = made_from
            self._delete(
                position,
                DeathCause.RENAMED if made_from == role.update_template.identifier else DeathCause.ROLLED,
            )

    def _forget_recovered(self, desired: DesiredRoles) -> None:
        """Forget a dead instance once its role has enough ready instances again, or is gone."""
        for position in list(self._dead):
            group, name, _ = position
            role = desired.roles.get(name)
            if role is None or group not in self.revisions or self._count_ready(group, name) >= role.replicas:
                del self._dead[position]

    def _count_ready(self, group: int, role: str) -> int:
        return sum(self.instances[position].ticks_to_ready == 0 for position in self._positions(group, role))

    def _delete(self, position: InstancePosition, why: DeathCause) -> None:
        self.deaths.append(Death(self._pod(position), why))
        del self.instances[position]

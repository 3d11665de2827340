"""Compare two versions of the source's objects, and find the fields that an old revision needs."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, with_at
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.planner.state.kept_fields import Keeping, KeptField
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.edits import keys, meshes, policies, services
from gitops_rollout.source.passthrough.edits.pods import Need, Transition
from gitops_rollout.source.passthrough.istio_subsets import DESTINATION_RULE, list_used_subsets
from gitops_rollout.source.passthrough.pod_selectors import MESH_ACCESS_KINDS
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.sops_secrets import SOPS_KIND
from gitops_rollout.workloads.autoscalers.targets import API_VERSIONS as AUTOSCALER_KINDS
from gitops_rollout.workloads.observation.ports import target_of

_NETWORK_POLICY = ("networking.k8s.io", "NetworkPolicy")
WATCHED_KINDS = frozenset(
    {
        *("Service", "InferencePool", "NetworkPolicy", "CiliumNetworkPolicy", DESTINATION_RULE),
        *MESH_ACCESS_KINDS,
        *keys.KEY_PATHS,
        SOPS_KIND,
        *AUTOSCALER_KINDS,
    }
)


def can_switch(kept: KeptField, policy: Policy, *, has_route: bool, is_followed: bool) -> bool:
    """Return whether a rollout can give each revision its value of a field. If not, it is held."""
    if kept.keeping is not Keeping.EXCLUSIVE:
        return kept.keeping is not Keeping.ENCRYPTED
    if not has_route:  # one merge must replace all pods, as `kubectl apply` would
        return not is_parallel(policy.strategy) and len(policy.steps) <= 1
    if kept.kind == Backend.POOL:
        return _replaces_pools(policy.gateway)
    return kept.kind == "Service" and is_followed


def _replaces_pools(route: Gateway | None) -> bool:
    return route is not None and not route.services


def key_of_kept(namespace: str, kept: KeptField) -> ObjectKey:
    return ObjectKey(kept.namespace or namespace, kept.group, kept.kind, kept.name)


class Edit(NamedTuple):
    before: Object
    """Empty for a new object."""
    after: Object

    @property
    def may_cut_off(self) -> bool:
        if self.after.get("kind") in keys.KEY_PATHS:
            return bool(keys.list_removed_keys(self.before, self.after))
        return self.before.get("spec") != self.after.get("spec")

    def list_namespaces(self, key: ObjectKey, known: Collection[str]) -> set[str]:
        """Return the namespaces whose pods it may cut off. A NetworkPolicy also has peers in others."""
        is_policy = (key.group, key.kind) == _NETWORK_POLICY
        peers = [*policies.list_edited_peers(*self)] if is_policy and self.before else []
        return {
            key.namespace,
            *(name for peer in peers for name in known if policies.reaches(key, peer, name)),
        }


@dataclass(frozen=True)
class EditFinder:
    transition: Transition
    edits: Mapping[ObjectKey, Edit]
    """The objects around the workload as the old revision has known them, and as they are now."""
    references: ReferenceIndex
    route: Gateway | None
    recorded: Sequence[KeptField] = ()
    """The fields that the old revision has kept so far."""

    def find(self, revision: str) -> Iterator[KeptField]:
        for key, edit in sorted(self.edits.items()):
            namespace = "" if key.namespace == self.transition.old.key.namespace else key.namespace
            for need in self._find_needs(key, edit):
                port = self._find_route_port(edit) if need.field in services.PORT_FIELDS else 0
                yield KeptField(
                    key.group,
                    key.kind,
                    key.name,
                    need.field,
                    revision,
                    need.keeping,
                    need.value,
                    port,
                    namespace,
                )

    def _find_needs(self, key: ObjectKey, edit: Edit) -> Iterator[Need]:
        transition = self.transition
        if key.kind in keys.KEY_PATHS:
            kept = (each.value for each in self.recorded if key_of_kept(key.namespace, each) == key)
            yield from keys.find_key_needs(transition, *edit, sequence(next(kept, None)))
        elif key.kind == SOPS_KIND:
            yield from keys.find_sops_secret_needs(transition, *edit)
        elif is_encrypted(edit.after) or key.kind in AUTOSCALER_KINDS:
            return
        elif (key.group, key.kind) == ("", "Service"):
            yield from services.find_service_needs(transition, *edit)
        elif key.kind == Backend.POOL:
            is_replaced = _replaces_pools(self.route)
            needs = services.find_pool_needs(transition, *edit, is_replaced=is_replaced)
            yield from (need for need in needs if need.field in services.PORT_FIELDS or not is_replaced)
        elif key.kind == DESTINATION_RULE:
            yield from self._find_subset_needs(key, edit.after)
        elif (key.group, key.kind) == _NETWORK_POLICY:
            yield from policies.NetworkPolicyEdit(transition, key, *edit, self._moved_ports).find_needs()
        else:
            yield from policies.find_subject_needs(transition, key, *edit)
            yield from meshes.find_port_needs(transition, key, *edit, self._moved_ports)

    def _find_subset_needs(self, key: ObjectKey, rule: Object) -> Iterator[Need]:
        """Drop the changed labels from the subsets, if the routes would otherwise reach only the new pods."""
        transition = self.transition
        used = list(list_used_subsets(self.references, key, key.namespace))
        widened: dict[str, Object] = {}
        keeping = Keeping.SHARED
        for name, labels, service in used:
            if transition.old.select({"matchLabels": labels}):
                return
            if not transition.new.select({"matchLabels": service | labels}):
                continue
            pod = (transition.old.select({"matchLabels": service}) or transition.old.labels)[0]
            old = {label: pod.fixed[label] for label in labels if label in pod.fixed}
            if transition.find_common_labels(service | old, service | labels):
                widened[name] = {label: value for label, value in old.items() if labels[label] == value}
            else:
                widened[name] = old
                keeping = Keeping.EXCLUSIVE
        subsets: list[Json] = [
            with_at(subset, ("labels",), widened[name])
            if (name := str(subset.get("name"))) in widened
            else subset
            for subset in map(mapping, sequence(at(rule, "spec", "subsets")))
        ]
        if widened:
            yield Need("subsets", keeping, subsets)

    def _find_route_port(self, service: Edit) -> int:
        """Return the old pods' counterpart of the port that the route's settings choose, or 0."""
        new = self.transition.new
        if self.route is None or not new.spec:
            return 0
        endpoint = new.kind.endpoint(new.spec, new.key.name, self.route.component)
        main = endpoint.serving_ports if endpoint else []
        wanted = [self.route.port] if self.route.port else main
        return next((old for port, old in self._pair_targets(service) if port in wanted), 0)

    def _pair_targets(self, service: Edit) -> Iterator[tuple[Json, int]]:
        """Yield each target on the new pods, by name and by number, with another number on the old ones."""
        if sides := services.read_ports(self.transition, *service):
            old, new = sides
            for before, after in services.pair_ports(*service):
                number = old.resolve(target_of(before)) if before and after else None
                for target in (target_of(after), new.resolve(target_of(after))):
                    if number and target and old.resolve(target) != number:
                        yield target, number

    @cached_property
    def _moved_ports(self) -> list[tuple[Json, int]]:
        """The ports that the Services pair, and those that keep their container and their name."""
        transition = self.transition
        namespace = transition.old.key.namespace
        moved: list[tuple[Json, int]] = []
        for name, service in transition.source.passthrough.neighbours(namespace).of_kind("Service"):
            edit = self.edits.get(ObjectKey(namespace, "", "Service", name), Edit(service, service))
            moved += self._pair_targets(edit)
        for component in transition.new.list_components({}):
            new = [*transition.new.ports_of(component).list_declared()]
            old = [*transition.old.ports_of(component).list_declared()]
            lost = {(name, each.container): each.port for name, each in old if (name, each) not in new}
            for name, listener in new:
                if (name, listener) not in old and (number := lost.get((name, listener.container))):
                    moved.append((listener.port, number))
        return moved

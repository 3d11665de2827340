"""The selectors and ports that an old revision needs in a policy on network access.

A NetworkPolicy gives the old pods the access that the source gives the new ones. So a rule
that the same commit removes or narrows takes effect at once.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.planner.state.kept_fields import Keeping
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.edits.pods import Need, Transition
from gitops_rollout.source.passthrough.pod_selectors import (
    NAMESPACE_NAME,
    read_namespaces,
    read_selectors,
    satisfies,
)
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.observation.ports import PodPorts
from gitops_rollout.workloads.values import without

_PEERS = {"ingress": "from", "egress": "to"}


def list_edited_peers(before: Object, after: Object) -> Iterator[Object]:
    """Yield the peers of the rules that only one version of a NetworkPolicy has."""
    for field, peers in _PEERS.items():
        old = sequence(at(before, "spec", field))
        new = sequence(at(after, "spec", field))
        for rule in (*old, *new):
            if rule not in old or rule not in new:
                yield from map(mapping, sequence(at(rule, peers)))


def reaches(policy: ObjectKey, peer: Object, namespace: str) -> bool:
    """Return whether a NetworkPolicy's peer may select pods in a namespace."""
    labels = PodLabels({NAMESPACE_NAME: namespace})
    return "ipBlock" not in peer and satisfies(labels, read_namespaces(peer, policy.namespace))


def find_subject_needs(
    transition: Transition, key: ObjectKey, before: Object, after: Object
) -> Iterator[Need]:
    """Keep the old pods under a policy of any kind, such as a mesh's, that now selects only the new ones."""
    covering = {each.path for each in read_selectors(key, before) if each.selects(transition.old.labels)}
    for selector in read_selectors(key, after):
        is_relevant = selector.is_subject and selector.controls_access and selector.path in covering
        if is_relevant and transition.loses_old_pods({"matchExpressions": [*selector.requirements]}):
            yield transition.fit_selector(selector.path.removeprefix("spec."), before, after)


@dataclass(frozen=True)
class NetworkPolicyEdit:
    transition: Transition
    key: ObjectKey
    before: Object
    """Empty for a new policy."""
    after: Object
    moved_ports: Sequence[tuple[Json, int]]
    """Each port of the new pods, by name or number, with its counterpart on the old ones."""

    def find_needs(self) -> Iterator[Need]:
        subject = mapping(at(self.after, "spec", "podSelector"))
        is_local = self.key.namespace == self.transition.old.key.namespace
        if is_local and self._should_cover_old_pods and (widened := self._widen(subject)):
            yield Need("podSelector", Keeping.SHARED, widened)
        elif is_local:
            yield from find_subject_needs(self.transition, self.key, self.before, self.after)
        subjects = [subject] if is_local else []
        for field in _PEERS:
            rules = sequence(at(self.after, "spec", field))
            fitted: list[Json] = [self._fit_rule(field, mapping(rule), subjects) for rule in rules]
            if fitted != [*rules]:
                yield Need(field, Keeping.SHARED, fitted)

    @property
    def _should_cover_old_pods(self) -> bool:
        """A new policy must not isolate them. It covers them only if others would admit nothing."""
        old = self.transition.old
        if self.before:
            return bool(old.select(mapping(at(self.before, "spec", "podSelector"))))
        policies = self.transition.source.passthrough.neighbours(self.key.namespace).of_kind("NetworkPolicy")
        specs = [at(value, "spec") for _, value in policies]
        covering = [spec for spec in specs if old.select(mapping(at(spec, "podSelector")))]
        return bool(covering) and not any(at(spec, "ingress") for spec in covering)

    def _widen(self, selector: Object) -> Object | None:
        """Let a selector of the new pods also accept the old values of the labels that have changed."""
        transition = self.transition
        labels = mapping(selector.get("matchLabels"))
        if not transition.new.select(selector) or transition.old.select(selector):
            return None
        for pod in sorted(
            transition.old.labels, key=lambda pod: -sum(item in pod.fixed.items() for item in labels.items())
        ):
            same = {
                name: value for name, value in labels.items() if pod.may_match({"matchLabels": {name: value}})
            }
            expressions = [*sequence(selector.get("matchExpressions"))]
            for name in sorted(labels.keys() - same.keys()):
                expressions.append(
                    {"key": name, "operator": "In", "values": [pod.fixed.get(name), labels[name]]}
                )
            widened: Object = {"matchLabels": same, "matchExpressions": expressions}
            if not pod.may_match(widened):  # it lacks a label that the new pods add
                widened = {**selector, "matchLabels": same}
            is_exact = all(
                other.may_match(selector) == other.may_match(widened) for other in transition.others
            )
            if is_exact and pod.may_match(widened) and any(widened.values()):
                return {name: part for name, part in widened.items() if part}
        return None

    def _fit_rule(self, field: str, rule: Object, subjects: list[Object]) -> Object:
        peers = [*map(mapping, sequence(rule.get(_PEERS[field])))]
        reaching = [peer for peer in peers if reaches(self.key, peer, self.transition.old.key.namespace)]
        selectors = [mapping(peer.get("podSelector")) for peer in reaching]
        added: list[Json] = [
            {**peer, "podSelector": widened}
            for peer in reaching
            if self._had_old_peers and (widened := self._widen(mapping(peer.get("podSelector"))))
        ]
        fitted = {**rule, _PEERS[field]: [*peers, *added]} if added else rule
        receivers = subjects if field == "ingress" else selectors
        if not any(map(self.transition.means_new_pods, receivers)):
            return fitted
        ports = [*sequence(rule.get("ports"))]
        for entry in self._list_old_ports(field, rule):
            if entry not in ports:
                ports.append(entry)
        return {**fitted, "ports": ports} if rule.get("ports") else fitted

    def _list_old_ports(self, field: str, rule: Object) -> Iterator[Json]:
        """Yield the entries that a rule needs for the old pods. No port opens that the policy had closed."""
        old = PodPorts.of(self.transition.old.spec, None)
        new = PodPorts.of(self.transition.new.spec, None)
        earlier = sequence(at(self.before, "spec", field))
        was_open = not self.before or any(not at(each, "ports") for each in earlier)
        allowed = {
            old.resolve(at(entry, "port")) for each in earlier for entry in sequence(at(each, "ports"))
        }
        for entry in map(mapping, sequence(rule.get("ports"))):
            for port, counterpart in self.moved_ports:
                if entry.get("port") == port and (was_open or counterpart in allowed):
                    yield without({**entry, "port": counterpart}, ("endPort",))
        # A port of the same peers that only the old pods have, such as that of a sidecar which is dropped.
        for same in (each for each in earlier if at(each, _PEERS[field]) == rule.get(_PEERS[field])):
            for entry in map(mapping, sequence(at(same, "ports"))):
                if old.find_listener(entry.get("port")) and not new.find_listener(entry.get("port")):
                    yield entry

    @cached_property
    def _had_old_peers(self) -> bool:
        selectors = read_selectors(self.key, self.before)
        return any(not each.is_subject and each.selects(self.transition.old.labels) for each in selectors)

"""The pods of two revisions, as Services and policies see them."""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.kept_fields import Keeping
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.bypasses import serving_part
from gitops_rollout.source.passthrough.selectors import other_pods
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.observation.ports import PodPorts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import NO_INJECTION


class Need(NamedTuple):
    """The value that the old revision needs in a field."""

    field: str
    keeping: Keeping
    value: Json


@dataclass(frozen=True)
class Pods:
    """The pods of one revision, under the workload's own name."""

    kind: Kind
    key: WorkloadKey
    spec: Object
    """Empty if the spec is refused, so that its pods are unknown."""

    @cached_property
    def labels(self) -> tuple[PodLabels, ...]:
        return self.kind.exposure(self.spec, self.key, NO_INJECTION).pods if self.spec else ()

    def select(self, selector: Object) -> list[PodLabels]:
        return [pod for pod in self.labels if pod.may_match(selector)]

    def ports_of(self, component: str) -> PodPorts:
        if not self.spec or component not in (components := self.kind.components(self.spec)):
            return PodPorts()
        return PodPorts.of(components[component], self.kind.endpoint(self.spec, self.key.name, component))

    def list_components(self, selector: Object) -> Iterator[str]:
        for name in self.kind.components(self.spec) if self.spec else ():
            if any(
                pod.may_match(selector) for pod in serving_part(self.kind, self.key, self.spec, name).pods
            ):
                yield name

    def ports_behind(self, labels: Object) -> PodPorts:
        """Return the ports of the serving component that has these labels, or else those of all pods."""
        component = next(self.list_components({"matchLabels": labels}), None)
        return self.ports_of(component) if component else PodPorts.of(self.spec, None)


@dataclass(frozen=True)
class Transition:
    """A revision that runs or may run again, and the one in the source."""

    source: Source
    old: Pods
    new: Pods

    @cached_property
    def others(self) -> tuple[PodLabels, ...]:
        """The pods in the namespace that are not the workload's."""
        return tuple(other_pods(self.source, self.old.key))

    def means_new_pods(self, selector: Object) -> bool:
        if self.new.spec:
            return bool(self.new.select(selector))
        return not any(pod.may_match(selector) for pod in self.others)

    def loses_old_pods(self, selector: Object) -> bool:
        return not self.old.select(selector) and self.means_new_pods(selector)

    def find_common_labels(self, before: Object, after: Object) -> Object | None:
        """Return the labels that two selectors share, unless those would select any further pod."""
        common = {name: value for name, value in after.items() if before.get(name) == value}
        for pod in (*self.old.labels, *self.new.labels, *self.others):
            is_selected = any(pod.may_match({"matchLabels": labels}) for labels in (before, after))
            if not is_selected and pod.may_match({"matchLabels": common}):
                return None
        return common or None

    def fit_selector(self, field: str, before: Object, after: Object) -> Need:
        """Keep an object's old selector. Leave out the changed labels, if that selects no further pod."""
        before = mapping(at(before, "spec", field))
        after = mapping(at(after, "spec", field))
        if self.new.select(before) and before.keys() <= {"matchLabels", "matchExpressions"}:
            return Need(field, Keeping.SHARED, before)
        if before.keys() == after.keys() == {"matchLabels"} and (
            common := self.find_common_labels(mapping(before["matchLabels"]), mapping(after["matchLabels"]))
        ):
            return Need(field, Keeping.SHARED, {"matchLabels": common})
        return Need(field, Keeping.EXCLUSIVE, before)

"""Predict from two commits of the source which edits wait for a workload's new revision."""

from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.kept_fields import KeptField
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.edits.finder import WATCHED_KINDS, Edit, EditFinder, can_switch
from gitops_rollout.source.passthrough.edits.limits import find_kept_limits
from gitops_rollout.source.passthrough.edits.pods import Pods, Transition
from gitops_rollout.source.passthrough.istio_subsets import DESTINATION_RULE
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, read_source_objects


@dataclass(frozen=True)
class EditForecast:
    before: Source
    after: Source

    def find(self, key: WorkloadKey, policy: Policy) -> list[KeptField]:
        edits = self._edits.get(key.namespace)
        if not edits or key not in self.before.specs or key not in self.after.specs:
            return []
        kind = self.after.kinds[key.kind].under(policy.strategy)
        old = Pods(kind, key, self.before.specs[key].text)
        new = Pods(kind, key, self.after.specs[key].text)
        if forms_equal(kind.canonical(old.spec), kind.canonical(new.spec)):
            return []
        finder = EditFinder(Transition(self.after, old, new), edits, self._references, policy.gateway)
        fields = list(finder.find("stable"))
        specs = (self.before.specs[key], self.after.specs[key])
        for edit in edits.values():
            fields += find_kept_limits(kind, "stable", specs, edit)
        return fields

    @cached_property
    def _references(self) -> ReferenceIndex:
        return ReferenceIndex(read_source_objects(self.after))

    @cached_property
    def _edits(self) -> dict[str, dict[ObjectKey, Edit]]:
        old = self.before.passthrough
        new = self.after.passthrough
        edits: dict[str, dict[ObjectKey, Edit]] = {}
        namespaces = {key.namespace for key in self.after.specs}
        for key in new if self.after.publishes_passthrough else ():
            is_changed = key not in old or old.digest(key) != new.digest(key)
            if key.kind == DESTINATION_RULE or (key.kind in WATCHED_KINDS and is_changed):
                edit = Edit(old[key].value if key in old else {}, new[key].value)
                for namespace in edit.list_namespaces(key, namespaces):
                    edits.setdefault(namespace, {})[key] = edit
        return edits


def will_hold(kept: KeptField, policy: Policy) -> bool:
    """Predict whether the rollout is held, because it cannot switch a field with the traffic."""
    is_followed = kept.field == "ports" or is_parallel(policy.strategy)
    return not can_switch(kept, policy, has_route=policy.gateway is not None, is_followed=is_followed)

"""Record the fields of other objects that a workload's revisions need, although the source has changed them.

The rest of such an object goes out at once. If no value suits both revisions, and the rollout cannot switch
the field with the traffic, the rollout is held.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout.api.json_values import Object, with_at
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.planner.phases.source_spec.resizing import find_last_source, needs_room_of_stable
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import PlanInput, Presence
from gitops_rollout.planner.state.kept_fields import Keeping, KeptField
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.retention import live_revisions
from gitops_rollout.planner.strategies.autoscaling import list_published_limits
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.selected_revisions import list_published_fields
from gitops_rollout.reconcile.guards.surroundings import GitView
from gitops_rollout.reconcile.objects.passthrough import object_path
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.edits import messages
from gitops_rollout.source.passthrough.edits.finder import Edit, EditFinder, can_switch, key_of_kept
from gitops_rollout.source.passthrough.edits.keys import ENTRY_NAMES
from gitops_rollout.source.passthrough.edits.limits import find_kept_limits
from gitops_rollout.source.passthrough.edits.pods import Pods, Transition
from gitops_rollout.source.passthrough.istio_subsets import DESTINATION_RULE
from gitops_rollout.source.passthrough.reference_index import parse_object
from gitops_rollout.workloads.autoscalers.targets import API_VERSIONS as AUTOSCALER_KINDS
from gitops_rollout.workloads.autoscalers.targets import restore_source_spec
from gitops_rollout.workloads.changes.references import rename_config_maps
from gitops_rollout.workloads.replica_size import measure_replicas
from gitops_rollout.workloads.revisions.record import Revision


def defer_edits(
    git: GitView,
    replan: Callable[..., Plan],
    inputs: PlanInput,
    precomputed: Plan | None = None,
    *,
    before: State | None = None,
) -> Plan:
    """Return the plan with its kept fields, and a note for each that is published."""
    planned = replan(inputs, precomputed)
    if planned.blocked:
        return planned
    fields = _FieldFinder(git, inputs, planned, before or planned.state).find()
    if fields != planned.state.kept:
        inputs = replace(inputs, desired=replace(inputs.desired, kept_fields=fields))
        planned = replan(inputs)
    holds = []
    notes = []
    limits = list_published_limits(inputs.kind.under(planned.state.strategy), planned.state)
    for kept in (*list_published_fields(planned.state), *limits):
        is_stuck = _holds_rollout(planned.state, kept)
        notes.append(messages.build_warning(git.source, inputs.key.namespace, kept, holds=is_stuck))
        if is_stuck:
            holds.append(messages.build_hold(kept))
    if holds:
        planned = replan(inputs.with_holds(*holds))
    return replace(planned, notes=(*planned.notes, *notes)) if notes else planned


def _holds_rollout(state: State, kept: KeptField) -> bool:
    awaits_route = routing.wanted_route(state) and not state.has_route  # no step comes before it
    is_due = state.offered and kept.revision == state.stable and not awaits_route
    if kept.keeping is Keeping.EXCLUSIVE and not is_due:
        return False
    if kept.field == ENTRY_NAMES and state.candidate and state.offered in (None, state.candidate):
        return False  # it may be a mere rotation, which the end of the rollout releases
    is_followed = any(service.name == kept.name for service in state.followed_services)
    return not can_switch(
        kept, state.accepted.parsed_policy, has_route=state.has_route, is_followed=is_followed
    )


@dataclass(frozen=True)
class _FieldFinder:
    git: GitView
    inputs: PlanInput
    plan: Plan
    before: State

    def find(self) -> tuple[KeptField, ...]:
        state = self.plan.state
        if not self._edits and not state.kept:
            return ()
        fields: list[KeptField] = []
        for revision in filter(None, map(self.plan.history.get, sorted(live_revisions(state)))):
            if not self._is_in_source(revision.id):
                fields += self._find_fields(revision)
        return tuple(sorted(fields, key=lambda kept: (kept.kind, kept.name, kept.field, kept.revision)))

    @cached_property
    def _edits(self) -> dict[ObjectKey, Edit]:
        """The objects to judge. A subset also changes when a route begins to use it."""
        source = self.git.source
        namespace = self.inputs.key.namespace
        if not self.git.passthrough.listings:
            return {}
        keys = {key_of_kept(namespace, kept) for kept in self.plan.state.kept}
        rules = source.passthrough.neighbours(namespace).loaders.get(DESTINATION_RULE, ())
        keys.update(ObjectKey(namespace, "networking.istio.io", DESTINATION_RULE, name) for name in rules)
        unedited = {
            key: parse_object(source.passthrough.raw(key)) for key in keys if key in source.passthrough
        }
        edits = {key: Edit(value, value) for key, value in unedited.items()}
        for key, edit in self.git.passthrough.edits.get(namespace, {}).items():
            edits[key] = edit._replace(before=restore_source_spec(edit.before))
        return edits

    def _is_in_source(self, name: str) -> bool:
        """Two revisions may differ only in the contents of their ConfigMaps."""
        state = self.plan.state
        wanted = state.offered or (state.rejected.revision if state.rejected else name)
        return name in self._like_source and (wanted == name or wanted not in self._like_source)

    @cached_property
    def _like_source(self) -> set[str]:
        """The live revisions that have the source's spec."""
        kind = self.inputs.kind
        spec = self.inputs.desired.spec
        if spec is None:
            return set()
        wanted = kind.canonical(spec.text)
        found = set()
        for revision in filter(None, map(self.plan.history.get, live_revisions(self.plan.state))):
            plain_names = {version.copy_name: version.name for version in revision.config_maps}
            written = rename_config_maps(revision.text, spec.key.namespace, plain_names)
            if forms_equal(kind.canonical(written), wanted):
                found.add(revision.id)
        return found

    @cached_property
    def _is_pending(self) -> bool:
        """Whether pods run that the source no longer describes. If not, no new edit has to wait."""
        state = self.plan.state
        if self.inputs.desired.presence is Presence.ABSENT:
            return False
        return not all(map(self._is_in_source, filter(None, (state.stable, state.candidate))))

    def _find_fields(self, revision: Revision) -> Iterator[KeptField]:
        inputs = self.inputs
        state = self.plan.state
        spec = inputs.desired.spec
        recorded: dict[ObjectKey, list[KeptField]] = {}
        for kept in state.kept:
            if kept.revision == revision.id:
                recorded.setdefault(key_of_kept(inputs.key.namespace, kept), []).append(kept)
        versioned = {("ConfigMap", version.name) for version in revision.config_maps}
        edits = {
            key: edit._replace(before=_with_fields(edit.before, recorded.get(key, [])))
            for key, edit in self._edits.items()
            # Without the spec, only a new edit is a reason to judge an object again.
            if (self._is_pending or key in recorded)
            and (spec is not None or edit.may_cut_off)
            and (key.kind, key.name) not in versioned
        }
        for key in recorded.keys() - edits.keys():
            if self.git.source.repository_error or object_path(key) in self.git.passthrough.published_keys:
                yield from recorded[key]
        if not edits:
            return
        for key, edit in edits.items():
            if key.kind in AUTOSCALER_KINDS:
                yield from self._find_limits(revision, edit, recorded.get(key, []))
        kind = inputs.kind.under(state.strategy)
        old = Pods(kind, inputs.key, revision.text)
        transition = Transition(self.git.source, old, Pods(kind, inputs.key, spec.text if spec else {}))
        earlier = [kept for kept in state.kept if kept.revision == revision.id]
        finder = EditFinder(transition, edits, self.git.references, routing.wanted_route(state), earlier)
        yield from filter(self._is_needed, finder.find(revision.id))

    def _find_limits(self, revision: Revision, edit: Edit, recorded: list[KeptField]) -> Iterable[KeptField]:
        spec = self.inputs.desired.spec
        if spec is None:
            return recorded
        history = self.plan.history
        old, new = (history.spec(spec.key, text, spec.controls) for text in (revision.text, spec.text))
        last = find_last_source(self.before, history)
        is_new_size = last is None or measure_replicas(replace(new, text=last.text)) != measure_replicas(new)
        kind = self.inputs.kind
        state = self.plan.state
        gives_way = None
        if revision.id == state.stable and state.candidate is not None:
            gives_way = needs_room_of_stable(self.inputs, state, history)
        return find_kept_limits(
            kind,
            revision.id,
            (old, new),
            edit,
            recorded,
            is_new_size=is_new_size,
            has_new_pods=last is None or kind.canonical(last.text) != kind.canonical(spec.text),
            gives_way=gives_way,
        )

    def _is_needed(self, kept: KeptField) -> bool:
        state = self.plan.state
        if kept.field == ENTRY_NAMES:
            return kept.revision == state.stable
        if kept.keeping is Keeping.ENCRYPTED:  # it would hold every later edit of the file
            return kept.revision == state.stable and not self._is_in_source(state.candidate or "")
        if (kept.kind, kept.field) != ("Service", "selector"):
            return True
        if any(service.name == kept.name and not service.guarded for service in state.followed_services):
            return False
        # While the new pods run, the edit is the user's own way to move the traffic.
        was_kept = any(replace(each, value=kept.value) == kept for each in state.kept)
        return was_kept or not self._is_in_source(state.candidate or "")


def _with_fields(value: Object, fields: list[KeptField]) -> Object:
    for kept in fields:
        if kept.keeping in (Keeping.SHARED, Keeping.EXCLUSIVE):
            value = with_at(value, ("spec", kept.field), kept.value)
    return value

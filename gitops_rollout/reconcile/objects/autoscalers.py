"""Publish the users' autoscalers so that they scale the current object of their workload.

Under the parallel strategy every revision has an object with a name of its own, while the autoscaler in the
source keeps naming the workload. Its published version gets the name of the right object, in its target and
in its metrics, and during a rollout the minimum that the step needs. All other autoscalers stay as written.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.planner.state.kept_fields import Limits
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import autoscaling, graphs
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.reconcile.objects.stored_objects import read_state
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.autoscalers.metric_selectors import Rename
from gitops_rollout.workloads.autoscalers.targets import Target, scale_target_name

_REVISION_PREFIX = re.compile(r"^r[0-9a-f]{10}-")
_FILE_PREFIXES = tuple(f"{kind.lower()}." for kind in targets.FOLLOWING_KINDS)


@dataclass(frozen=True)
class AutoscalerRewriter:
    """Rewrites autoscalers for the state that their workloads have after one pass."""

    snapshot: Snapshot
    planned: Mapping[WorkloadKey, State | None]
    """The state of each workload that this pass planned; None if it is removed."""
    _stored: dict[WorkloadKey, State | None] = field(default_factory=dict)

    def rewrite_desired(self, passthrough: PassThrough) -> PassThrough:
        """Return the pass-through objects with the source's autoscalers rewritten."""
        desired = {}
        for folder, objects in passthrough.desired.items():
            listing = passthrough.listings.get(folder)
            published = listing.files if listing is not None else {}
            autoscalers = [each for each in objects if each.kind in targets.FOLLOWING_KINDS]
            taken = _target_names(read_object(each.raw) for each in autoscalers)
            files = {
                each.filename: self._rewrite_file(
                    each.namespace, each.raw, published.get(each.filename), taken
                )
                for each in autoscalers
            }
            desired[folder] = tuple(
                replace(each, raw=files[each.filename]) if each.filename in files else each
                for each in objects
            )
        return replace(passthrough, desired=desired)

    def rewrite_retained(self, passthrough: PassThrough) -> dict[str, bytes]:
        """Rewrite the published autoscalers whose source is refused or unreadable, by path below the root."""
        files = {}
        in_rollout = {
            key.namespace for key, state in self.planned.items() if state and (state.graphs or state.kept)
        }
        for namespace in sorted(in_rollout):
            folder = f"{namespace}/{OTHERS}"
            listing = passthrough.listings.get(folder) or self.snapshot.output.listing(folder)
            desired = {each.filename for each in passthrough.desired.get(folder, ())}
            names = {name for name in listing.files if name.startswith(_FILE_PREFIXES)} - desired
            published = {name: read_object(listing.files[name]) for name in names & listing.generated_names}
            taken = _target_names(map(targets.restore_source_spec, published.values()))
            for name, autoscaler in sorted(published.items()):
                rewritten = self._rewrite(namespace, targets.restore_source_spec(autoscaler), taken)
                if rewritten not in (None, autoscaler):
                    files[f"{folder}/{name}"] = emit(rewritten).encode()
        return files

    def _rewrite_file(
        self, namespace: str, raw: bytes, published: bytes | None, taken: Collection[str]
    ) -> bytes:
        written = read_object(raw)
        rewritten = self._rewrite(namespace, written, taken)
        if rewritten is None:
            return published or raw
        return raw if rewritten == written else emit(rewritten).encode()

    def _rewrite(self, namespace: str, written: Object, taken: Collection[str]) -> Object | None:
        """Rewrite one autoscaler. Return None if a workload's rollout file is damaged."""
        result, in_rollout = written, False
        try:
            for target in targets.find_targets(written):
                if limits := self._find_limits(namespace, written, target):
                    result = targets.with_limits(result, target, *limits)
            for target in targets.find_followed(result):
                for key, state, component in self._resolve(target.namespace or namespace, target):
                    if not _stays_as_written(target, state, component, taken):
                        result = follow_workload(result, target, key, state, component)
                    in_rollout = in_rollout or state.autoscaling is not None
        except BadRolloutFile:
            return None
        return targets.with_source_spec(result, written) if in_rollout or result != written else written

    def _find_limits(self, namespace: str, autoscaler: Object, target: Target) -> Limits | None:
        """Return the limits of the revision that a target scales, if the source's are for other pods."""
        place = (autoscaler.get("kind"), at(autoscaler, "metadata", "name"), target.field)
        for key, _ in _possible_workloads(target.namespace or namespace, target):
            if key in self.snapshot.workload_kinds and (state := self._state(key)):
                kind = self.snapshot.workload_kinds[key].under(state.strategy)
                for kept in autoscaling.list_published_limits(kind, state):
                    if kept.limits and (kept.kind, kept.name, kept.field) == place:
                        return kept.limits.own
        return None

    def _resolve(self, namespace: str, target: Target) -> Iterator[tuple[WorkloadKey, State, str]]:
        """Yield the workload and the component that a target names, if each revision has its own object."""
        for key, suffix in _possible_workloads(namespace, target):
            if key not in self.snapshot.workload_kinds:
                continue
            state = self._state(key)
            if state is None or not state.graphs:
                return
            adapted = self.snapshot.workload_kinds[key].adapter_components(state.accepted.controls)
            components = [name for name in adapted if name.lower() == suffix] if suffix else [WHOLE]
            if components:
                yield key, state, components[0]
                return

    def _state(self, key: WorkloadKey) -> State | None:
        if key in self.planned:
            return self.planned[key]
        if key not in self._stored:
            self._stored[key] = read_state(self.snapshot, key)
        return self._stored[key]


def _possible_workloads(namespace: str, target: Target) -> Iterator[tuple[WorkloadKey, str]]:
    """Yield the workloads that a target's name may stand for, each with the rest of an adapter's name.

    A name may be that of a revision's object, which users of earlier releases had to write.
    """
    for name in dict.fromkeys((target.name, _REVISION_PREFIX.sub("", target.name))):
        yield from targets.possible_owners(namespace, target.kind, name)


def _target_names(autoscalers: Iterable[Object]) -> frozenset[str]:
    """Return what these autoscalers scale, as kind/name."""
    found = (target for autoscaler in autoscalers for target in targets.find_targets(autoscaler))
    return frozenset(f"{target.kind}/{target.name}" for target in found if not target.scales_roles)


def _stays_as_written(target: Target, state: State, component: str, taken: Collection[str]) -> bool:
    """Return whether the user has given each revision's object an autoscaler of its own.

    Then moving this one would take it from a candidate that nothing else sizes, or give an object two.
    `taken` holds the targets that the user wrote.
    """
    scaled, candidate = (
        scale_target_name(graphs.graph_name_of(state, revision, component), component)
        for revision in (autoscaling.scaled_revision(state), state.candidate)
    )
    is_sized = state.autoscaling is not None and component in state.autoscaling.components
    if target.name == candidate and not is_sized:
        return True
    return target.name != scaled and f"{target.kind}/{scaled}" in taken and not target.scales_roles


def follow_workload(
    autoscaler: Object, target: Target, key: WorkloadKey, state: State, component: str
) -> Object:
    """Point one target, and its metrics, at the object that the autoscaler scales in this state."""
    object_name = graphs.graph_name_of(state, autoscaling.scaled_revision(state), component)
    written_name = target.name.removesuffix(scale_target_name("", component))
    if object_name and object_name != written_name:
        components = mapping(state.accepted.controls.get("components")).keys()
        rename = Rename(key.namespace, written_name, object_name, components, key.kind)
        autoscaler = targets.with_section(
            autoscaler, target, rename.apply(targets.section_of(autoscaler, target))
        )
        autoscaler = targets.with_target_name(autoscaler, target, scale_target_name(object_name, component))
    for size in autoscaling.required_sizes(state):
        if size.component == component and not size.pinned and not target.scales_roles:
            autoscaler = targets.with_minimum(autoscaler, target, size.replicas, is_exact=size.is_ceiling)
    return autoscaler

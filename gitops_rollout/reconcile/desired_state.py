"""Derive each workload's desired state from the source.

The planner needs to know whether a spec is present, refused (invalid) or deleted. A missing spec only counts
as deleted when that is certain: while a source file is unreadable, or while the guard against mass deletion
holds its removal, the workload stays published, that is, on the output branch.

Terms:
- The guard against mass deletion holds (postpones) removals if too much leaves the source at once. It counts
  "items": workloads, and pass-through objects, which are the source's other manifests, such as ConfigMaps.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property, partial

from gitops_rollout.api.policy.merge import MergedPolicy
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.phases.source_spec.deletion_guard import NamespacedName, why_deletions_held
from gitops_rollout.planner.state.inputs import Desired, Presence
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.objects.opted_out import find_opted_out
from gitops_rollout.source.broken.suspects import list_unseen_releases
from gitops_rollout.source.derivation import between_offers, derive
from gitops_rollout.source.derivation.between_offers import describe_subject
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.subject import NO_CLUSTER, Subject
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import parse_workload_reference

MOVED_FROM = "gitops-rollout.io/moved-from"
"""The annotation with which a renamed or moved spec names the workload that it replaces."""


@dataclass(frozen=True)
class DesiredState:
    """The source at one commit, together with the decisions on which removals may proceed."""

    source: Source
    pipeline: Pipeline
    removal_hold_reason: str = ""
    """Why removals are held, or empty. While it is set, only exempt and moved workloads are deleted."""
    exempt_from_hold: frozenset[WorkloadKey] = field(default_factory=frozenset)
    """The workloads that are exempt from the hold."""
    moved: Mapping[WorkloadKey, WorkloadKey] = field(default_factory=dict)
    """Maps a moved workload to its successor. Moves do not count towards the mass deletion guard."""
    published_workloads: frozenset[WorkloadKey] = field(default_factory=frozenset)
    """The workloads that have a folder on the output branch."""
    removed_items: frozenset[NamespacedName] = frozenset()
    """The published workloads and objects whose removal counts towards the guard against mass deletion."""
    published_items: frozenset[NamespacedName] = frozenset()
    """Every workload and pass-through object on the output branch."""
    held_items: frozenset[NamespacedName] = frozenset()
    """The workloads and pass-through objects whose removal is held."""
    confirmed_objects: frozenset[ObjectKey] = frozenset()
    """The objects that `confirmDeletion` in the settings matches."""
    warnings: tuple[Problem, ...] = ()
    """Warnings about held removals and about `confirmDeletion` entries that have no effect."""
    opted_out: Mapping[WorkloadKey, ObjectKey] = field(default_factory=dict)
    """The published workloads that the source has as pass-through objects."""

    @cached_property
    def discovery_scopes(self) -> frozenset[str]:
        """Return the discovery scopes, such as Dynamo namespaces, of all workloads under their own names.

        The Parallel strategy creates objects with new names. Their scopes must not share a prefix with any of
        these, or pods of different objects could discover each other.
        """
        return frozenset(_scopes(self.source.kinds, {*self.source.specs, *self.published_workloads}))

    @cached_property
    def possible_successors(self) -> Mapping[WorkloadKey, list[WorkloadKey]]:
        """Map each removed workload to the one that names it in `moved-from`, or else to its namesakes."""
        present = {*self.source.specs, *self.source.refused}
        namesakes: dict[tuple[str, str], list[WorkloadKey]] = {}
        for key in sorted(present):
            namesakes.setdefault((key.kind, key.name), []).append(key)
        return {
            key: [self.moved[key]] if key in self.moved else namesakes.get((key.kind, key.name), [])
            for key in sorted(self.published_workloads - present)
        }

    def for_workload(self, key: WorkloadKey, state: State | None = None) -> Desired:
        """Return what the source asks for, with the derived fields that `state` has stored."""
        return self._look_up(key, partial(between_offers.keep_policy, state=state), state)

    def for_new_revision(
        self, key: WorkloadKey, state: State | None, cluster: ClusterFacts | None
    ) -> Desired:
        """Derive the policy anew. `cluster` is None if the pipeline has one, but it cannot be read now."""

        def derive_anew(subject: Subject) -> MergedPolicy:
            merged = derive.derive_policy(replace(subject, cluster=cluster or NO_CLUSTER)).merged
            if cluster is None and merged.derivation is not None:
                return replace(merged, derivation=replace(merged.derivation, basis=""))
            return merged

        return self._look_up(key, derive_anew, state)

    def _look_up(
        self, key: WorkloadKey, find_policy: Callable[[Subject], MergedPolicy], state: State | None
    ) -> Desired:
        default = self.pipeline.default_policy
        if key in self.source.specs:
            desired = self._present(key, find_policy(describe_subject(self.source, key, default, state)))
        else:
            desired = self._missing(key)
        if desired.policy is not None:
            return replace(desired, suspended=desired.policy.suspend)
        return replace(desired, suspended=self.source.is_suspended(key, default))

    def _present(self, key: WorkloadKey, merged: MergedPolicy) -> Desired:
        source = self.source
        suspects = source.find_suspects(key, self.pipeline.default_policy) if merged.problems else []
        self._last_merged.clear()
        self._last_merged[key] = merged
        return Desired(
            Presence.PRESENT,
            source.specs[key],
            None if merged.problems else merged.policy,
            merged.problems,
            freezes=source.policies.freezes,
            broken_files=tuple(suspect.cause.file for suspect in suspects),
            other_dynamo_namespaces=self.discovery_scopes
            if merged.problems or is_parallel(merged.policy.strategy)
            else frozenset(),
            derivation=merged.derivation,
        )

    @cached_property
    def _last_merged(self) -> dict[WorkloadKey, MergedPolicy]:
        """Merge and lint a policy once for both the plan and the warnings that follow it."""
        return {}

    def _missing(self, key: WorkloadKey) -> Desired:
        source = self.source
        if source.repository_error:
            # The source could not be read at all, so nothing is known about the spec.
            return Desired(Presence.UNSEEN)
        if key in source.refused:
            return Desired(Presence.REFUSED, problems=source.refused[key], freezes=source.policies.freezes)
        # The spec is missing. HELD keeps the workload published, and ABSENT lets its deletion begin. It is
        # held if the spec may be in an unreadable file, or if it has moved and its successor is not published
        # yet.
        successor = self.moved.get(key)
        if source.partly_unreadable or (successor is not None and successor not in self.published_workloads):
            suspects = source.find_unread_specs(key) or list_unseen_releases(source.suspects, key.namespace)
            return Desired(
                Presence.HELD,
                problems=tuple(dict.fromkeys(suspect.cause for suspect in suspects)),
                freezes=source.policies.freezes,
                may_be_unread=source.partly_unreadable and key not in self.opted_out,
            )
        # It is also held if `guard_removals` has not exempted it from a hold on removals.
        is_guarded = self.removal_hold_reason and key not in self.exempt_from_hold and successor is None
        if is_guarded or key in self.opted_out:
            return Desired(Presence.HELD, freezes=source.policies.freezes)
        return Desired(Presence.ABSENT, moved_to=str(successor or ""), freezes=source.policies.freezes)

    def policy_warnings(self, key: WorkloadKey) -> tuple[Problem, ...]:
        """Return the warnings about steps and checks of a workload that cannot take effect."""
        policies = self.source.policies
        if key not in self.source.specs or not (
            policies.rollout_policies or key in policies.revision_rollouts
        ):
            return ()
        merged = self._last_merged.get(key)
        if merged is not None and (not merged.warnings or (merged.derivation and merged.derivation.complete)):
            return merged.warnings
        return self.source.policy(key, self.pipeline.default_policy).warnings


def workload_item(key: WorkloadKey) -> NamespacedName:
    """Return the identifier of a workload in the mass deletion guard."""
    return key.namespace, str(key)


def build_desired_state(
    source: Source,
    pipeline: Pipeline,
    published_workloads: Collection[WorkloadKey],
    passthrough_stays: Mapping[NamespacedName, bool],
) -> DesiredState:
    """Build the desired state, and check how much of the published output has left the source.

    `passthrough_stays` maps each published pass-through object to whether it stays. If too much is gone,
    every removal is held; `guard_removals` then exempts those that may proceed.
    """
    moved = dict(_moves(source))
    absent = (key for key in published_workloads if key not in source.specs and key not in source.refused)
    opted_out = find_opted_out(source, published_workloads)
    gone = {workload_item(key) for key in absent if key not in moved and key not in opted_out}
    gone |= {item for item, stays in passthrough_stays.items() if not stays}
    published = frozenset({*map(workload_item, published_workloads), *passthrough_stays})
    hold_reason = "" if source.repository_error else why_deletions_held(gone, published)
    return DesiredState(
        source,
        pipeline,
        hold_reason,
        frozenset(),
        moved,
        frozenset(published_workloads),
        frozenset(gone),
        published,
        opted_out=opted_out,
    )


def _scopes(kinds: Mapping[str, Kind], keys: Iterable[WorkloadKey]) -> Iterator[str]:
    for key in keys:
        kind = kinds.get(key.kind)
        parallel = kind.under(Strategy.PARALLEL).parallel if kind is not None else None
        if parallel is not None:
            yield parallel.scope(key.namespace, key.name)


def _moves(source: Source) -> Iterator[tuple[WorkloadKey, WorkloadKey]]:
    """Yield (old, new) for every `moved-from` annotation whose old workload has left the source."""
    for key, annotations in source.annotations.items():
        moved_from = annotations.get(MOVED_FROM)
        old = (
            parse_workload_reference(moved_from, key.namespace)
            if moved_from and key in source.specs
            else None
        )
        if old is not None and old != key and old not in source.specs and old not in source.refused:
            yield old, key

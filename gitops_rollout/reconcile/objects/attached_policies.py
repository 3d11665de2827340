"""Publish the users' gateway policies so that they also apply to the generated routes and pools.

Policies and routes are in different folders, which sync in any order. So a target is added as soon as its
name is known, long before it gets a request, and is taken out only when its route must be gone. An
objective with a single pool is the exception: it moves with the traffic.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.root import OTHERS, PassThroughObject
from gitops_rollout.output.render.traffic import ROUTE
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.objects.passthrough import PassThrough, object_path
from gitops_rollout.reconcile.objects.stored_objects import read_intact_state, read_published
from gitops_rollout.reconcile.objects.written_references import read_written_policies
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.attachments.extension import (
    AddedTarget,
    close_gap,
    extend_policy,
    is_moved,
    read_added_targets,
    replaces_pool,
)
from gitops_rollout.source.passthrough.attachments.findings import POLICY_NOT_ATTACHED, name_policy
from gitops_rollout.source.passthrough.attachments.gaps import find_gaps, is_attachment
from gitops_rollout.source.passthrough.attachments.objectives import find_main_pool
from gitops_rollout.source.passthrough.attachments.successors import (
    REPLACED_KINDS,
    Successor,
    SuccessorFinder,
    has_rule,
)
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import read_references


@dataclass(frozen=True)
class PolicyExtender:
    """Extends the policies for the state that the workloads have after one pass."""

    snapshot: Snapshot
    planned: Mapping[WorkloadKey, State | None]
    """The state of each workload that this pass planned; None if it is removed."""
    warnings: list[Problem] = field(default_factory=list)
    _owners: dict[tuple[str, str], tuple[SuccessorFinder, State]] = field(default_factory=dict)
    """The workloads whose state is known, by namespace and name."""

    def extend(self, passthrough: PassThrough, leaving: Collection[str]) -> tuple[PassThrough, set[str]]:
        """Return the objects to publish, and the files of the copies that are no longer needed.

        `leaving` holds the files of the objects that this pass deletes.
        """
        policies = read_written_policies(passthrough, leaving)
        index = ReferenceIndex(policies)
        published = {key: read_object(read_published(passthrough, key)) for key in policies}
        recorded = {key: read_added_targets(published[key]) for key in policies}
        namespaces = {target.old.namespace for targets in recorded.values() for target in targets}
        for key, policy in policies.items():
            attached = (found.target for found in read_references(key, policy) if is_attachment(found))
            namespaces.update(target.namespace for target in attached if target.kind in REPLACED_KINDS)
        targets: dict[ObjectKey, list[AddedTarget]] = {key: [] for key in policies}
        for gap in find_gaps(index, self._list_successors(namespaces)):
            if not gap.obstacle:
                targets[gap.reference.origin].append(close_gap(gap))
        desired = {
            folder: {each.filename: each for each in listed} for folder, listed in passthrough.desired.items()
        }
        in_source = {f"{folder}/{name}" for folder, files in desired.items() for name in files}
        unneeded = set(passthrough.policy_copies)
        for key, policy in policies.items():
            if not recorded[key] and published[key].get("spec") == policy.get("spec"):
                self.warnings.extend(self._warn_of_restoring(key, targets[key]))
            kept = [target for target in recorded[key] if self._must_stay(index, key, target)]
            added = [target for target in (*targets[key], *kept) if not replaces_pool(policy, target)]
            added += self._follow_traffic(
                policy, [*filter(self._is_still_backend, recorded[key]), *targets[key]]
            )
            # No version from the source overwrites a moved objective that is only retained.
            must_restore = is_moved(published[key]) and object_path(key) not in in_source
            for value in extend_policy(policy, added) if added or must_restore else ():
                name = text(at(value, "metadata", "name"))
                rendered = PassThroughObject(key.namespace, key.group, key.kind, name, emit(value).encode())
                desired.setdefault(rendered.folder, {})[rendered.filename] = rendered
                unneeded.discard(f"{rendered.folder}/{rendered.filename}")
        objects = {folder: tuple(files.values()) for folder, files in desired.items()}
        return replace(passthrough, desired=objects), unneeded

    def _follow_traffic(self, policy: Object, targets: Collection[AddedTarget]) -> list[AddedTarget]:
        """Return the one target that replaces an objective's pool, or none if the user's pool stays."""
        written = mapping(at(policy, "spec", "poolRef"))
        for target in targets:
            if not replaces_pool(policy, target) or target.old.name != written.get("name"):
                continue
            if pool := self._find_main_pool(target):
                return [replace(target, new=pool, entry={**written, "name": pool})]
        return []

    def _is_still_backend(self, target: AddedTarget) -> bool:
        """Return whether the generated pools may still stand for the backend that a target was added for."""
        _, state = self._owners.get((target.old.namespace, target.workload), (None, None))
        route = state.routed.route if state and state.routed else None
        return route is None or not route.backends or (target.old.kind, target.old.name) in route.backends

    def _find_main_pool(self, target: AddedTarget) -> str:
        workload = (target.old.namespace, target.workload)
        if workload in self._owners:
            _, state = self._owners[workload]
            return find_main_pool(state)
        is_removed = any((key.namespace, key.name) == workload for key in self.planned)
        # A workload whose record is damaged keeps its route as it was last published.
        return target.new if workload in self.snapshot.output.workload_trees and not is_removed else ""

    def _warn_of_restoring(self, policy: ObjectKey, targets: Collection[AddedTarget]) -> Iterator[Problem]:
        """Warn that a generated route has served without this policy, which an earlier release dropped."""
        for namespace, workload in sorted({(target.old.namespace, target.workload) for target in targets}):
            _, state = self._owners.get((namespace, workload), (None, None))
            routed = state.routed if state else None
            if routed and any(
                target.old.kind == HTTP_ROUTE and routed.has_replaced(target.old.name) for target in targets
            ):
                message = (
                    f"{name_policy(policy)} has not applied to {workload} since its route was replaced. This "
                    "pass restores it. If it controls access, review the gateway's logs"
                )
                yield Problem(code=POLICY_NOT_ATTACHED, message=message)

    def _list_successors(self, namespaces: Collection[str]) -> Iterator[Successor]:
        source = self.snapshot.source
        for key in self.snapshot.workload_kinds:
            if key.namespace not in namespaces and "" not in namespaces:
                continue
            files = dict(self.snapshot.output.files(key.namespace, key.name, (ROUTE,)))
            finder = SuccessorFinder(key, source.passthrough.neighbours(key.namespace), files.get(ROUTE, b""))
            state = self.planned[key] if key in self.planned else read_intact_state(self.snapshot, key)
            if state is not None:
                self._owners[key.namespace, key.name] = (finder, state)
                yield from finder.of_state(state)
            elif key in source.specs:
                # Its record is lost or damaged, but its route may well be in the cluster.
                yield from finder.of_routes(source.policy(key).policy.gateway)

    def _must_stay(self, index: ReferenceIndex, policy: ObjectKey, target: AddedTarget) -> bool:
        """Return whether a target that an earlier pass added may still get the requests that it was for."""
        source = self.snapshot.source
        old = target.old
        original = source.passthrough.neighbours(old.namespace).get(old.kind, old.name)
        labels = at(original, "metadata", "labels")
        is_wanted = any(
            reference.origin == policy and target.old_section in (reference.sections or ("",))
            for reference in index.to(old, labels if isinstance(labels, dict) else {})
        )
        owner = self._owners.get((old.namespace, target.workload))
        if owner is None or source.repository_error:
            return is_wanted or bool(source.repository_error)
        finder, state = owner
        if state.routed is None:
            return False
        if old.kind != HTTP_ROUTE or old.name == target.new:
            names = (name for pool in state.routed.known_pools for name in (pool.name, pool.picker_name))
            return is_wanted and target.new in names
        if not is_wanted and has_rule(original, target.old_section):
            return False  # the user has taken the policy off that route
        successors = finder.of_routes(state.routed.route) if state.routed.stage == "alone" else ()
        return not any(_has_other_use(target, successor) for successor in successors)


def with_policy_folders(snapshot: Snapshot, planned: Mapping[WorkloadKey, State | None]) -> PassThrough:
    """Read the folders that a pass without the source would skip. A rollback may need a policy's target."""
    passthrough = snapshot.passthrough
    folders = {f"{key.namespace}/{OTHERS}" for key, state in planned.items() if state and state.routed}
    listings = {folder: snapshot.output.listing(folder) for folder in folders & passthrough.skipped_folders}
    listings = {
        folder: listing
        for folder, listing in listings.items()
        if read_written_policies(PassThrough({folder: listing}))
    }
    return replace(
        passthrough, listings=listings, skipped_folders=passthrough.skipped_folders - set(listings)
    )


def _has_other_use(target: AddedTarget, successor: Successor) -> bool:
    """Return whether the name of a generated route or rule now stands for another one of the user's."""
    if successor.new.name != target.new:
        return False
    other_rules = (names for section, names in successor.sections.items() if section != target.old_section)
    return successor.old != target.old or any(target.new_section in names for names in other_rules)

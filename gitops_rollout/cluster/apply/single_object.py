"""Apply one object: read it, check its ownership, dry-run it, then write it.

`dry_run_object` makes every decision without writing, and returns a `PreparedApply` that `apply_object`
sends. The write carries the UID and resourceVersion that were read, so a process with a stale view changes
nothing. `adopt_object` takes over an object that another tool applied.

The change number of a workload's manifests keeps an older one from being applied over a newer one.
"""

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.json_values import Object, at, mapping, sequence, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.apply import messages
from gitops_rollout.cluster.apply.field_conflicts import (
    counts_to_keep,
    foreign_partitions,
    is_in_effect,
    only_respelled,
    resolve_planned_counts,
    shuts_down_autoscaled,
)
from gitops_rollout.cluster.apply.followed_services import is_controllers_address, is_reset_address
from gitops_rollout.cluster.apply.inventory import (
    InventoryItem,
    ObjectFingerprint,
    content_of,
    fingerprint_of,
    is_foreign_manager,
)
from gitops_rollout.cluster.apply.ownership import ANONYMOUS, OWNER, Claim, Ownership, owner_of
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.results import Refusal
from gitops_rollout.cluster.apply.run_to_completion import run_digest
from gitops_rollout.cluster.observe.fields.drift import differences, is_equivalent
from gitops_rollout.cluster.observe.fields.managers import format_path
from gitops_rollout.cluster.observe.fields.scaled_counts import with_counts, with_live_counts
from gitops_rollout.output.manifests import PublishedManifest
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.planner.state.emergency_stop import EmergencyStop, read_mark
from gitops_rollout.source.helm.origins.post_rendering import APPLY_POLICY, CREATE_ONLY
from gitops_rollout.source.passthrough.attachments.extension import restore_policy
from gitops_rollout.workloads.autoscalers.targets import restore_source_spec
from gitops_rollout.workloads.rendering.prune_protection import remove_prune_protection, with_annotations
from gitops_rollout.workloads.revisions.workload_objects import is_published_workload

MAX_APPLY_ATTEMPTS = 4
_REPLICAS = ("spec", "replicas")
"""How often to try a write whose object changed after it was read, which controllers often cause."""


@dataclass(frozen=True, slots=True)
class ApplyContext:
    """The inputs for applying one object, besides its manifest."""

    claim: Claim = ANONYMOUS
    item: InventoryItem | None = None
    """The object's entry in the inventory, if any."""
    previous: Object = field(default_factory=dict)
    """The manifest that was applied last; empty if unknown."""
    restoring: bool = False
    """Its workload returns, or has returned, to an earlier revision."""
    at_rest: bool = True
    """No candidate of its workload is published."""
    is_stop_pending: Callable[[EmergencyStop], bool] | None = None
    """Returns whether the commit that is applied lacks an emergency stop."""

    def has_applied(self, manifest: PublishedManifest) -> bool:
        """Return whether exactly this file was applied before."""
        return self.item is not None and self.item.fingerprint is not None and self.item.oid == manifest.oid

    def may_override(self, manifest: PublishedManifest) -> bool:
        """Return whether this apply is part of a rollback, and so may override other field managers.

        That ends once the candidate is gone and this manifest has been applied, so later edits are not
        overwritten.
        """
        return self.restoring and not (self.at_rest and self.has_applied(manifest))

    def has_started(self, manifest: PublishedManifest) -> bool:
        """Return whether this is a run-to-completion object whose definition was created before."""
        digest = run_digest(manifest.value)
        started = self.item.started_digest if self.item is not None else ""
        return bool(digest) and (self.has_applied(manifest) or digest == started)


NO_CONTEXT = ApplyContext()


@dataclass(frozen=True, slots=True)
class PreparedApply:
    """An apply that has passed the server's dry run."""

    manifest: PublishedManifest
    """The manifest in the output branch."""
    request_body: Object
    """The request body: the manifest with the owner's id and the write preconditions."""
    live: Object | None
    after: Object
    """The object after the write; empty if it has run to completion and was cleaned up."""
    context: ApplyContext = NO_CONTEXT
    force: bool = False
    warnings: tuple[Problem, ...] = ()
    adopted: bool = False

    @property
    def has_changes(self) -> bool:
        """Whether the write would change anything, including field ownership."""
        return (self.live or {}) != self.after

    @property
    def item(self) -> InventoryItem:
        """The inventory item to store once the object is written."""
        item = replace(
            pending_item(self.manifest), oid=self.manifest.oid, started_digest=run_digest(self.manifest.value)
        )
        if not self.after and self.context.item is not None:
            # A Job or the like that was cleaned up: keep the fingerprint of the object that ran.
            return replace(item, fingerprint=self.context.item.fingerprint)
        fingerprint = fingerprint_of(self.after)
        # Without the hash, the next pass checks the object again and repeats the warning.
        fingerprint = ObjectFingerprint(fingerprint.uid, "") if self.warnings else fingerprint
        return replace(item, fingerprint=fingerprint, owned=owner_of(self.after) == self.context.claim.owner)


def pending_item(manifest: PublishedManifest) -> InventoryItem:
    """Build the inventory item that lists an object before it is applied."""
    return InventoryItem(manifest.name, str(manifest.value.get("apiVersion")), manifest.file)


def dry_run_object(
    cluster: Applier,
    manifest: PublishedManifest,
    subject: messages.MessageSubject,
    context: ApplyContext = NO_CONTEXT,
) -> PreparedApply | Problem:
    """Check an object's ownership and change number, and dry-run its apply. Nothing is written."""
    if not manifest.value:
        return subject.problem(
            "OUTPUT_FILE_MISSING",
            "it is listed in the folder's kustomization, but is missing or cannot be read",
        )
    try:
        live = cluster.live(str(manifest.value.get("apiVersion")), manifest.name)
    except NotReadable as error:
        return subject.problem("KIND_UNREADABLE", str(error))
    prepared = PreparedApply(
        manifest, _request_body(manifest, manifest.value, live, context), live, live or {}, context
    )
    # `prepared` as built above has no changes, so returning it writes nothing. That keeps a Job that was
    # cleaned up from running again, and leaves a chart's CRD as it is installed, as Helm does.
    if live is None or _is_create_only(manifest):
        is_done = live is not None or context.has_started(manifest)
        return prepared if is_done else _dry_run(cluster, prepared, subject)
    ownership = context.claim.ownership(manifest.name, context.item, live)
    if ownership is not Ownership.OURS and not is_controllers_address(manifest, live):
        refusal = _refuse_unowned(cluster, prepared, ownership, subject)
        if refusal is not None:
            return prepared if _needs_no_adoption(prepared, ownership) else refusal
    if problem := _refuse_outdated(manifest, live, subject, context):
        return problem
    return _dry_run(
        cluster, _adapt_to_rollback(prepared, live, subject) if context.restoring else prepared, subject
    )


def _refuse_outdated(
    manifest: PublishedManifest, live: Object, subject: messages.MessageSubject, context: ApplyContext
) -> Problem | None:
    if (stop := read_mark(live)) and context.is_stop_pending and context.is_stop_pending(stop):
        return messages.stop_unrecorded(subject)
    published_change, live_change = change_number_of(manifest.value), change_number_of(live)
    if published_change is not None and live_change is not None and live_change > published_change:
        return messages.cluster_ahead(subject, live_change, published_change)
    return None


def _is_create_only(manifest: PublishedManifest) -> bool:
    policy = at(manifest.value, "metadata", "annotations", APPLY_POLICY)
    return (manifest.name.kind, policy) == ("CustomResourceDefinition", CREATE_ONLY)


def _refuse_unowned(
    cluster: Applier, prepared: PreparedApply, ownership: Ownership, subject: messages.MessageSubject
) -> Problem | None:
    """Explain why an object that is not proven ours stays untouched.

    Return None if it is `LIKELY` ours (our field manager applied it, without an owner id) and equals the
    manifest.
    """
    live = prepared.live or {}
    if ownership is Ownership.PIPELINE:
        return messages.owned_elsewhere(
            subject, owner_of(live), prepared.context.claim.owners_by_id.get(owner_of(live))
        )
    after = cluster.tried_over(prepared.request_body)
    if isinstance(after, Refusal):
        return messages.apply_refused(subject, after, prepared.manifest.value)
    if not _matches_source(cluster, prepared.request_body, after, live):
        path = next(differences(content_of(after), content_of(live)), ())
        return messages.live_differs(subject, format_path(path) or "spec")
    return None if ownership is Ownership.LIKELY else messages.not_adopted(subject)


def _matches_source(cluster: Applier, body: Object, after: Object, live: Object) -> bool:
    """Return whether a live object equals a manifest, or the manifest as its author wrote it.

    The output adds to some objects, such as a policy's targets. `after` is the dry run of `body`.
    """
    if is_equivalent(content_of(after), content_of(live)):
        return True
    written = restore_source_spec(restore_policy(body))
    expected = cluster.tried_over(written) if written != body else after
    return not isinstance(expected, Refusal) and is_equivalent(content_of(expected), content_of(live))


def _needs_no_adoption(prepared: PreparedApply, ownership: Ownership) -> bool:
    """Return whether an object that we do not own can be used as it is, without an error.

    That holds for a namespace, which teams share, and for an object that an earlier release accepted.
    """
    live, item = prepared.live or {}, prepared.context.item
    found_before = (
        item is not None and item.fingerprint is not None and item.fingerprint.uid == fingerprint_of(live).uid
    )
    accepted = found_before and ownership is Ownership.FOREIGN
    shareable = accepted or prepared.manifest.name.kind == "Namespace"
    return (
        shareable and next(differences(remove_prune_protection(prepared.manifest.value), live), None) is None
    )


def _adapt_to_rollback(
    prepared: PreparedApply, live: Object, subject: messages.MessageSubject
) -> PreparedApply:
    """Adapt an apply to a rollback: keep replica counts that others set, and reset their partitions to 0.

    Example: the user scaled from 4 to 8 replicas, set a partition by hand, and then aborted. The 8 stay, with
    a warning. The partition would keep pods on the aborted revision, so it is reset.
    """
    manifest, context = prepared.manifest, prepared.context
    live_counts = (
        counts_to_keep(manifest.value, context.previous, live)
        if change_number_of(manifest.value) is not None
        else {}
    )
    reset_partitions = (
        dict.fromkeys(foreign_partitions(manifest.value, live), 0) if context.may_override(manifest) else {}
    )
    adapted = with_counts(
        manifest.value, reset_partitions | {path: count.other for path, count in live_counts.items()}
    )
    warnings = (
        messages.count_kept(subject, format_path(path), count.other, count.published)
        for path, count in live_counts.items()
    )
    return replace(
        prepared, request_body=_request_body(manifest, adapted, live, context), warnings=tuple(warnings)
    )


def _dry_run(
    cluster: Applier, prepared: PreparedApply, subject: messages.MessageSubject
) -> PreparedApply | Problem:
    """Dry-run the apply (`tried`). On a conflict that may be overridden, dry-run it forced (`tried_over`)."""
    manifest, context, live = prepared.manifest, prepared.context, prepared.live or {}
    after = cluster.tried(prepared.request_body)
    if isinstance(after, Refusal) and after.conflicts:
        forced = _force_if_allowed(cluster, prepared, after, subject)
        prepared, after = (
            (forced, cluster.tried_over(forced.request_body)) if forced is not None else (prepared, after)
        )
    if isinstance(after, Refusal):
        return messages.apply_refused(subject, after, manifest.value)
    if _resets_count(prepared, after):
        # Stay its owner until the autoscaler changes it.
        body = with_at(prepared.request_body, _REPLICAS, at(live, *_REPLICAS))
        return _dry_run(cluster, replace(prepared, request_body=body), subject)
    # If this manifest was applied before and is still in effect, skip the write by setting `after` to `live`.
    # Writing our spelling back (`1000m` for `1`) would only make the operator respell it again.
    may_be_respelled = (
        bool(live)
        and context.has_applied(manifest)
        and (prepared.force or change_number_of(manifest.value) is not None)
    )
    return replace(prepared, after=live if may_be_respelled and is_in_effect(after, live) else after)


def _resets_count(prepared: PreparedApply, after: Object) -> bool:
    """Return whether a workload that leaves its count to the cluster would fall back to the default."""
    is_omitted = (
        is_published_workload(prepared.manifest.value) and at(prepared.request_body, *_REPLICAS) is None
    )
    return is_omitted and at(prepared.live, *_REPLICAS) not in (None, at(after, *_REPLICAS))


def _force_if_allowed(
    cluster: Applier, prepared: PreparedApply, refusal: Refusal, subject: messages.MessageSubject
) -> PreparedApply | None:
    """Return the apply with `force` set if it may take the conflicting fields; otherwise None."""
    manifest, context, live = prepared.manifest, prepared.context, prepared.live or {}
    only_replicas = all(path.endswith("spec.replicas") for path, _ in refusal.conflicts)
    if only_replicas and shuts_down_autoscaled(manifest.value, context.previous):
        return replace(prepared, force=True)
    only_counts = all(path.endswith(".replicas") for path, _ in refusal.conflicts)
    if only_counts and (resolved := resolve_planned_counts(manifest.value, context.previous, live)):
        return replace(prepared, request_body=_request_body(manifest, resolved, live, context), force=True)
    if is_controllers_address(manifest, live) or is_reset_address(manifest, live, refusal.conflicts):
        return replace(prepared, force=True)
    # In a rollback, a replica count that was changed in the cluster does not count as an edit.
    previous = with_live_counts(context.previous, live) if context.restoring else context.previous
    if previous and only_respelled(
        cluster, _request_body(manifest, previous, live, context), live, refusal.conflicts
    ):
        return replace(prepared, force=True)
    if not context.may_override(manifest):
        return None
    overwritten = (messages.field_overwritten(subject, path, manager) for path, manager in refusal.conflicts)
    return replace(prepared, force=True, warnings=(*prepared.warnings, *overwritten))


def apply_object(
    cluster: Applier, prepared: PreparedApply, subject: messages.MessageSubject
) -> PreparedApply | Problem:
    """Write an object that passed its dry run. If it has changed since, dry-run it again and retry."""
    attempt: PreparedApply | Problem = prepared
    for _ in range(MAX_APPLY_ATTEMPTS):
        if isinstance(attempt, Problem) or not attempt.has_changes:
            return attempt
        response = (
            cluster.force(attempt.request_body) if attempt.force else cluster.apply(attempt.request_body)
        )
        if not isinstance(response, Refusal):
            return replace(attempt, after=response)
        if not response.stale:
            return messages.apply_refused(subject, response, prepared.manifest.value)
        if change_number_of(prepared.manifest.value) is None:
            break  # without a change number, a retry could overwrite a newer version
        attempt = dry_run_object(cluster, prepared.manifest, subject, prepared.context)
    return messages.changed_concurrently(subject)


def adopt_object(
    cluster: Applier,
    manifest: PublishedManifest,
    subject: messages.MessageSubject,
    context: ApplyContext = NO_CONTEXT,
) -> PreparedApply | Problem:
    """Take over an equivalent object that another tool applied. Only its ownership changes."""
    result = dry_run_object(cluster, manifest, subject, context)
    # NOT_ADOPTED means "identical, but another tool's". Adoption solves no other problem.
    if isinstance(result, Problem) and result.code != messages.NOT_ADOPTED:
        return result
    live = cluster.live(str(manifest.value.get("apiVersion")), manifest.name)
    if live is None or owner_of(live) not in ("", context.claim.owner):
        return result
    shared = any(map(is_foreign_manager, sequence(at(live, "metadata", "managedFields"))))
    if isinstance(result, PreparedApply) and owner_of(live) and not shared:
        # It has our id already, and no other manager is left to remove.
        return result
    value = _request_body(manifest, manifest.value, live, context)
    # Take it only if a forced dry run shows that its content would not change, beyond our own additions.
    forced = cluster.tried_over(value)
    if isinstance(forced, Refusal) or not _matches_source(cluster, value, forced, live):
        return result
    after = cluster.take(value)
    if isinstance(after, Refusal):
        return messages.apply_refused(subject, after, manifest.value)
    return PreparedApply(manifest, value, live, after, context, adopted=True)


def _request_body(
    manifest: PublishedManifest, content: Object, live: Object | None, context: ApplyContext
) -> Object:
    """Build the request body: add the owner's id, and the live UID and resourceVersion as preconditions.

    A missing object is sent with resourceVersion 1, which no existing object has. The apply then succeeds
    only while the object is still missing (verified on Kubernetes 1.34 and 1.36).
    """
    marked = with_annotations(content, {OWNER: context.claim.owner}) if context.claim.owner else content
    metadata = {**mapping(marked.get("metadata"))}
    if manifest.name.namespace:
        metadata["namespace"] = manifest.name.namespace
    preconditions = mapping(live.get("metadata")) if live is not None else {"resourceVersion": "1"}
    metadata |= {name: preconditions[name] for name in ("uid", "resourceVersion") if name in preconditions}
    return {**marked, "metadata": metadata}

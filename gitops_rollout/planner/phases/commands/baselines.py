"""Import the ControllerRevisions of an older Kthena controller, so that users can roll back to them.

A workload may have had revisions before gitops-rollout managed it. Kthena recorded those in the cluster, as
"legacy" revisions. Importing one copies it into this service's history, where `rollback --to` can find it.
The copy is called a baseline.

A baseline is pinned, that is, listed in `State.baselines`. It is then never pruned, never rebuilt, and never
silently replaced by another import of the same ControllerRevision. Baselines are created by `import-history`
and when a running workload is first published.
"""

from collections.abc import Sequence
from dataclasses import replace

from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Baseline
from gitops_rollout.workloads.revisions.history import unused_revision_id
from gitops_rollout.workloads.revisions.identity import revision_digest
from gitops_rollout.workloads.revisions.legacy import LegacyRevision
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision


def pin_baselines(
    inputs: PlanInput, builder: PlanBuilder, legacy_revisions: Sequence[LegacyRevision]
) -> PlanBuilder:
    """Record and pin a baseline for each legacy revision. This does not affect running pods."""
    for legacy in sorted(legacy_revisions, key=lambda entry: entry.number):
        # Skip a ControllerRevision that was imported before.
        if any(pin.source == legacy.name for pin in builder.state.baselines):
            continue
        history = builder.history
        # If a revision with this content is recorded already, pin that one instead of adding a copy.
        revision = history.find_equal(inputs.kind, legacy.text)
        if revision is None:
            digest = revision_digest(inputs.kind.canonical(legacy.text))
            revision_id = unused_revision_id(history, digest)
            revision = Revision(
                revision_id, digest, history.next_number, legacy.text, NO_INJECTION, inputs.source_commit
            )
            # Renumber the active revision so that it stays the newest: a baseline predates all others.
            history = history.record(revision).with_newest(builder.state.offered or builder.state.stable)
        baseline = Baseline(revision.id, legacy.name, legacy.uid)
        builder = replace(builder, history=history)
        builder = builder.with_state(baselines=(*builder.state.baselines, baseline))
        builder = builder.note("BASELINE", f"{legacy.name} is kept as {revision.id}")
    return builder


def _matches_baseline(inputs: PlanInput, baseline: Revision, legacy: LegacyRevision) -> bool:
    """Return whether a legacy revision still matches its baseline.

    Only the fields that the legacy revision stores are compared. The baseline took the others from the spec
    at import time, and keeps them.
    """
    # `restored` is the legacy data, with the fields that it lacks filled in from the baseline.
    kind, restored = inputs.kind, inputs.kind.restore_text(legacy.data, baseline.text)
    return restored is not None and forms_equal(kind.canonical(restored), kind.canonical(baseline.text))


def why_import_conflicts(
    inputs: PlanInput, builder: PlanBuilder, legacy_revisions: Sequence[LegacyRevision]
) -> str:
    """Explain why the legacy revisions conflict with the pinned baselines. Return "" if they do not."""
    for legacy in legacy_revisions:
        for baseline in builder.state.baselines:
            if baseline.source != legacy.name:
                continue
            if baseline.uid != legacy.uid:
                return f"{legacy.name} was imported for another object (its owner's UID was {baseline.uid})"
            if not _matches_baseline(inputs, builder.history[baseline.revision], legacy):
                return (
                    f"{legacy.name} was imported with other content; its baseline {baseline.revision} stays"
                )
    # Each UID is that of the workload that owned the ControllerRevision.
    uids = {baseline.uid for baseline in builder.state.baselines} | {
        legacy.uid for legacy in legacy_revisions
    }
    return "these belong to more than one object: the workload was re-created" if len(uids) > 1 else ""

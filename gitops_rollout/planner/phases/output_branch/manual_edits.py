"""Handle manual edits of the output branch while no rollout is in progress.

Restoring a former stable revision by hand is an emergency rollback. It is kept, and treated like the
`rollback` command. Every other edit is reverted, with a note that names the edited fields.

`published.file` is the folder's rollout file, and `published.last_written` the one that the service last
committed. Merging a gate changes its approval and its fence (a version line). `recovery_reason` is set if the
state had to be recovered from an earlier commit. `candidate_objects` are the versions of the workload that
others committed, newest first.
"""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.planner.phases import due_gate
from gitops_rollout.planner.phases.commands import dispatch
from gitops_rollout.planner.phases.output_branch.candidate_edits import matches_revision
from gitops_rollout.planner.phases.output_branch.merges import take_gate
from gitops_rollout.planner.phases.source_spec import spec_changes
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import (
    Command,
    CommandKind,
    PlanInput,
    PublishedPlanInput,
    PublishedState,
)
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.workloads.changes.diff import diff_leaves
from gitops_rollout.workloads.changes.references import rename_config_maps
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.record import copy_names

_MAX_LISTED_FIELDS = 3


def handle_manual_edits(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Treat a manually restored former stable as a rollback, and report other edits as reverted."""
    published = inputs.published
    merged = (published.file.approved, published.file.fence) != (
        published.last_written.approved,
        published.last_written.fence,
    )
    # A gate was merged or reverted, which `apply_merges` has handled.
    if merged and not published.recovery_reason:
        return builder
    former = _restored_former_stable(inputs, published, builder)
    if former:
        return _accept_manual_rollback(inputs, builder, former)
    # If the state has changed, `apply_merges` acted on the edit, so it is not reported as reverted.
    edited = ", ".join(_describe_edits(published)) if builder.state == published.file.state else ""
    if not edited:
        return builder
    message = (
        f"{edited} was edited on the output branch, and this pass reverts the edit: change it in the source"
    )
    return builder.note(
        "EDIT_PUT_BACK", f"{message}. To return to an earlier revision, run `gitops-rollout rollback`"
    )


def _restored_former_stable(inputs: PlanInput, published: PublishedState, builder: PlanBuilder) -> str:
    """Return the former stable revision that a user put in place of stable, or ""."""
    state, controls = builder.state, builder.state.accepted.controls
    at_rest = state.candidate is None and state.withdraw is None and strategy_of(inputs.kind).one_object
    edited = (
        published.head_version.candidate
        if published.recovery_reason
        else next(iter(published.candidate_objects), None)
    )
    # If the rollout file had to be recovered, only a reset of the branch counts as a deliberate rollback. An
    # old gate that was forced in does not.
    trusted = published.was_reset or not published.recovery_reason
    if (
        not at_rest
        or not trusted
        or edited is None
        or matches_revision(inputs, builder, edited, (state.stable, controls))
    ):
        return ""
    for former in filter(None, map(builder.history.get, state.stables)):
        # The object may date from when that revision used the plain names of its ConfigMaps.
        renamed = rename_config_maps(edited, inputs.key.namespace, copy_names(former.config_maps))
        if matches_revision(inputs, builder, renamed, (former.id, controls)):
            with_command = replace(inputs, command=Command(CommandKind.ROLLBACK, revision=former.id))
            return "" if dispatch.why_impossible(with_command, builder) else former.id
    return ""


def _accept_manual_rollback(inputs: PlanInput, builder: PlanBuilder, revision: str) -> PlanBuilder:
    """Hold a former stable revision and take all of its steps, since the branch already contains it."""
    builder = dispatch.run_command(
        replace(inputs, command=Command(CommandKind.ROLLBACK, revision=revision)), builder
    )
    builder = spec_changes.offer_revision(builder, builder.history[revision])
    # Take only the last step's gate, if there is one: it covers all earlier steps.
    for gate in due_gate.remaining_gates(inputs.kind, builder.history, builder.state)[-1:]:
        builder = take_gate(inputs, builder, gate, gate.approval(""))
    message = (
        f"{revision} was restored by hand. This counts as a rollback until the source wants another "
        f"revision or you run `gitops-rollout resume {workload_ref(inputs.key)}`"
    )
    return builder.note("ROLLED_BACK_BY_HAND", message)


def _describe_edits(published: PublishedState) -> Iterator[str]:
    """Yield each edited file, with the paths of its first few changed fields."""
    before, after = published.last_written.files, published.file.files
    for path in sorted(published.edited_files):
        changes = diff_leaves(
            load_single_or_none(before.get(path, b"")), load_single_or_none(after.get(path, b"")), ""
        )
        field_paths = [change.path for change in changes if change.path][:_MAX_LISTED_FIELDS]
        yield f"{path} ({', '.join(field_paths)})" if field_paths else path

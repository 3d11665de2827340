"""Keep a reference under its former name where following a kustomize rename would bypass a reviewer.

A revision may name an object as the manifest does, although kustomize renames that object: it was recorded by
a release that did not follow renames, or before the rename was added. Updating the reference is a new
revision, which restarts pods. It is offered like any other if a person then decides. Otherwise the recorded
revision still counts as the source's, until the spec changes in some other way.
"""

from collections.abc import Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.source.kustomize.references import Rename, replace_name, workload_references
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.changes.references import rename_config_maps
from gitops_rollout.workloads.revisions.record import Revision, copy_names


def keep_former_names(
    inputs: PlanInput, published: PublishedState, source: Source
) -> tuple[PlanInput, tuple[Problem, ...]]:
    """Return the input to plan with, and any warning."""
    spec, kind = inputs.desired.spec, inputs.kind
    renames = source.followed_renames.get(f"{inputs.key.namespace}/{inputs.key.name}")
    if spec is None or not renames:
        return inputs, ()
    for revision, reason in _protected_revisions(inputs, published):
        plain_names = {copy: name for name, copy in copy_names(revision.config_maps).items()}
        recorded = rename_config_maps(revision.text, spec.key.namespace, plain_names)
        followed = _follow(recorded, renames)
        if not forms_equal(kind.canonical(followed), kind.canonical(spec.text)):
            continue
        if followed == recorded:
            break
        names = sorted({f"{rename.kind} {rename.former} to {rename.name}" for rename in renames})
        message = f"kustomize renames {first_few(names)}, but the pods keep the former name {reason}"
        desired = replace(inputs.desired, spec=replace(spec, text=recorded))
        return replace(inputs, desired=desired), (Problem(code="RENAME_NOT_FOLLOWED", message=message),)
    return inputs, ()


def _protected_revisions(inputs: PlanInput, published: PublishedState) -> list[tuple[Revision, str]]:
    """Return the revisions that a mere rename must not replace, each with the end of the explanation."""
    state = published.file.state
    policy = inputs.desired.policy or state.accepted.parsed_policy
    reasons: dict[str | None, str] = {}
    if state.offered or state.candidate:
        reasons |= dict.fromkeys((state.offered, state.stable), "until this rollout has ended")
    if any(step.gate is GateMode.AUTOMATIC for step in policy.steps):
        reasons[state.stable] = (
            "until their spec changes, because they would restart without a gate. To update them now, set "
            "gate: Merge for one rollout"
        )
    # An aborted revision, or one that `rollback` overrides, must not return as a new one.
    unwanted = [state.rejected.revision] if state.rejected is not None else []
    if state.held is not None:
        unwanted += [
            known.id for known in published.history.revisions if known.digest == state.held.insteadOf
        ]
    reasons |= dict.fromkeys(unwanted, "until their spec changes, because this revision was rolled back")
    revisions = ((published.history.get(name), reason) for name, reason in reasons.items() if name)
    return [(revision, reason) for revision, reason in revisions if revision is not None]


def _follow(text: Object, renames: Sequence[Rename]) -> Object:
    new_names = {(rename.kind, rename.former): rename.name for rename in renames}
    followed: Json = text
    for reference in workload_references(text):
        if name := new_names.get((reference.kind, reference.name)):
            followed = replace_name(followed, reference.location, name)
    return mapping(followed)

"""Let a controller update images in place, unless the policy needs the revision label.

Every revision normally has its own pod label, and a changed label makes Kthena re-create pods even under
`updateMethod: InPlace`. A revision that changes only images therefore keeps stable's labels, and its pods are
recognised by their images. Routes and metric checks can select pods only by label. With those, the revision
gets its own label, its pods are re-created, and `validate`, `diff` and the gate say so.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.impact import Impact, Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.rendering.injection import Injection
from gitops_rollout.kinds.revision.in_place_images import ImageUpdate, UpdatesImages
from gitops_rollout.revision.history import REVISION_LABEL, ROLE_LABEL, build_pod_labels
from gitops_rollout.revision.record import Revision
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.inputs import PublishedPlanInput
from gitops_rollout.rollout.strategies.traits import strategy_traits
from gitops_rollout.semantics.canonical import canonical_bytes, forms_equal

NOT_IN_PLACE = "NOT_IN_PLACE"


def _plan(kind: Kind, old_text: Object, new: Spec) -> ImageUpdate | None:
    return kind.plan_image_update(old_text, new) if isinstance(kind, UpdatesImages) else None


def why_label_needed(policy: Policy, text: Object) -> str:
    """Name the feature that needs each revision to have its own pod label, or return ""."""
    if policy.gateway is not None:
        return "the route selects each revision's pods by its label"
    if any(not check.external for step in policy.steps for check in step.checks):
        return "the checks select each revision's metrics by its label"
    written = canonical_bytes(text)
    if any(f"['{label}']".encode() in written for label in (REVISION_LABEL, ROLE_LABEL)):
        return "a pod template reads the revision label"
    return ""


def label_offered_revision(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Choose whether the offered revision reuses stable's pod labels, until it has pods of its own."""
    state, kind = builder.state, inputs.kind.under(builder.policy.strategy)
    stable, offered = builder.history.get(state.stable), builder.history.get(state.offered)
    if stable is None or offered is None:
        return builder
    controls = state.accepted.controls
    update = _plan(kind, stable.text, Spec(inputs.key, offered.text, controls))
    if update is None:
        return builder
    why = why_label_needed(builder.policy, offered.text)
    lacks_label = bool(why and components_sharing_labels(kind, stable, offered))
    if state.candidate == offered.id:
        return builder.note("CHECK_INEFFECTIVE", _LABEL_TOO_LATE.format(why)) if lacks_label else builder
    if inputs.published.history.get(offered.id) is None:  # Once it is recorded, the text is final.
        offered = replace(offered, text=update.text)
    if lacks_label:
        offered = replace(offered, injection=_own_labels(kind, controls, stable, offered))
    elif update.components and not why and offered.text == update.text:
        offered = replace(offered, injection=_with_stable_labels(kind, stable, offered, update.components))
    return replace(builder, history=builder.history.record(offered))


_LABEL_TOO_LATE = (
    "{}, but the candidate has stable's label so that it could be updated in place: its pods are measured "
    "together with stable's. To change that, run `gitops-rollout abort` and then `gate retry`"
)


def components_sharing_labels(kind: Kind, stable: Revision, other: Revision) -> list[str]:
    """Return the components that differ between two revisions, but have the same labels in both."""
    before = kind.components(stable.text)
    return [
        name
        for name, form in kind.components(other.text).items()
        if not forms_equal(before.get(name), form)
        and other.injection.labels_for(name) == stable.injection.labels_for(name)
    ]


def _own_labels(kind: Kind, controls: Object, stable: Revision, revision: Revision) -> Injection:
    """Return the labels that tell a revision's pods from stable's."""
    shared_id = None if kind.labels_by_component(controls) else revision.id
    own = build_pod_labels(kind, stable, revision.text, shared_id)
    # Stable may have inherited this very revision's label, when it was rolled out in place.
    taken = components_sharing_labels(kind, stable, replace(revision, injection=own))
    return Injection(
        {
            name: {label: f"{value}-2" for label, value in labels.items()}
            if name in taken or (taken and shared_id)
            else labels
            for name, labels in own.labels.items()
        }
    )


def _with_stable_labels(
    kind: Kind, stable: Revision, revision: Revision, components: Collection[str]
) -> Injection:
    """Return a revision's labels, with stable's for the components that keep their pods."""
    names = kind.components(revision.text)
    if all(name in components for name in names):
        return stable.injection
    labels = {name: (stable if name in components else revision).injection.labels_for(name) for name in names}
    return Injection({name: added for name, added in labels.items() if added})


def describe_planned_update(kind: Kind, policy: Policy, old: Spec, new: Spec, impact: Impact) -> Impact:
    """Correct the impact of a change in the source for pods that will be updated in place."""
    update = _plan(kind, old.text, new)
    if update is None or impact.rejections:
        return impact
    why = why_label_needed(policy, new.text)
    return _describe(impact, update, () if why else update.components, why)


def describe_recorded_update(
    kind: Kind, policy: Policy, new: Spec, revisions: tuple[Revision, Revision], impact: Impact
) -> Impact:
    """Correct the impact of an update between two recorded revisions, going by their actual labels."""
    before, after = revisions
    update = _plan(kind, before.text, new)
    if update is None or impact.rejections:
        return impact
    kept = [
        name
        for name in update.components
        if before.injection.labels_for(name) == after.injection.labels_for(name)
    ]
    why = why_label_needed(policy, new.text) or f"{after.id} is recorded with another revision label"
    return _describe(impact, update, kept, why)


def _describe(impact: Impact, update: ImageUpdate, kept: Collection[str], why_relabelled: str) -> Impact:
    components = tuple(
        update.components[component.name]
        if component.name in kept and component.verdict is Verdict.RESTART
        else component
        for component in impact.components
    )
    relabelled = [f"{why_relabelled}, and a new label needs new pods"] * (len(kept) < len(update.components))
    warnings = [
        warning
        for warning in impact.warnings
        if warning.code != NOT_IN_PLACE and not (kept and warning.code == "GROUPS_ROLL_TOGETHER")
    ]
    if reasons := [*update.obstacles, *relabelled]:
        message = f"pods are re-created despite updateMethod InPlace: {'; '.join(reasons)}"
        warnings.append(Problem(path="rolloutStrategy/updateMethod", code=NOT_IN_PLACE, message=message))
    return replace(impact, components=components, warnings=tuple(warnings))


def warn_of_policy(kind: Kind, policy: Policy, spec: Spec) -> Iterator[Problem]:
    """Warn if the spec asks for updates in place, and its policy makes them impossible."""
    if not isinstance(kind, UpdatesImages) or not kind.asks_for_image_updates(spec.controls):
        return
    if strategy_traits(kind).object_per_revision:
        why = "under strategy Parallel every revision is a new object"
    elif why := why_label_needed(policy, spec.text):
        why = f"{why}, and a new label needs new pods"
    if why:
        message = f"updateMethod InPlace has no effect, and pods are re-created: {why}. Remove one of the two"
        yield Problem(code=NOT_IN_PLACE, message=message)

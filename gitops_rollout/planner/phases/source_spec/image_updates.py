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
from gitops_rollout.api.semantics.canonical import canonical_bytes, forms_equal
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PublishedPlanInput
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.changes.in_place_images import ImageUpdate, UpdatesImages
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.history import REVISION_LABEL, ROLE_LABEL, build_pod_labels
from gitops_rollout.workloads.revisions.record import Revision

NOT_IN_PLACE = "NOT_IN_PLACE"


def _plan_image_update(kind: Kind, old_text: Object, new: Spec) -> ImageUpdate | None:
    if not isinstance(kind, UpdatesImages):
        return None
    return kind.plan_image_update(old_text, new)


def why_label_needed(policy: Policy, text: Object) -> str:
    """Name the feature that needs each revision to have its own pod label, or return ""."""
    if policy.gateway is not None:
        return "the route selects each revision's pods by its label"
    for step in policy.steps:
        if any(not check.external for check in step.checks):
            return "the checks select each revision's metrics by its label"
    if _reads_revision_label(text):
        return "a pod template reads the revision label"
    return ""


def _reads_revision_label(text: Object) -> bool:
    """Return whether a spec uses one of our labels through the downward API: `metadata.labels['NAME']`."""
    serialized = canonical_bytes(text)
    return any(f"['{label}']".encode() in serialized for label in (REVISION_LABEL, ROLE_LABEL))


def label_offered_revision(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Choose whether the offered revision reuses stable's pod labels, until it has pods of its own."""
    state = builder.state
    kind = inputs.kind.under(builder.policy.strategy)
    stable = builder.history.get(state.stable)
    offered = builder.history.get(state.offered)
    if stable is None or offered is None:
        return builder
    controls = state.accepted.controls
    update = _plan_image_update(kind, stable.text, Spec(inputs.key, offered.text, controls))
    if update is None:
        return builder

    label_reason = why_label_needed(builder.policy, offered.text)
    lacks_own_label = bool(label_reason and components_sharing_labels(kind, stable, offered))
    if state.candidate == offered.id:
        # It has pods, and another label would restart them.
        if lacks_own_label:
            return builder.note("CHECK_INEFFECTIVE", _describe_late_label(label_reason))
        return builder

    # A revision's text is final once it is recorded on the output branch.
    if inputs.published.history.get(offered.id) is None:
        offered = replace(offered, text=update.text)
    if lacks_own_label:
        offered = replace(offered, injection=_own_labels(kind, controls, stable, offered))
    elif update.components and not label_reason and offered.text == update.text:
        offered = replace(offered, injection=_with_stable_labels(kind, stable, offered, update.components))
    return replace(builder, history=builder.history.record(offered))


def _describe_late_label(label_reason: str) -> str:
    return (
        f"{label_reason}, but the candidate has stable's label so that it could be updated in place: its "
        "pods are measured together with stable's. To change that, run `gitops-rollout abort` and then "
        "`gate retry`"
    )


def components_sharing_labels(kind: Kind, stable: Revision, other: Revision) -> list[str]:
    """Return the components that differ between two revisions, but have the same labels in both."""
    stable_forms = kind.components(stable.text)
    names = []
    for name, form in kind.components(other.text).items():
        has_changed = not forms_equal(stable_forms.get(name), form)
        if has_changed and _have_same_labels(stable, other, name):
            names.append(name)
    return names


def _have_same_labels(first: Revision, second: Revision, component: str) -> bool:
    return first.injection.labels_for(component) == second.injection.labels_for(component)


def _own_labels(kind: Kind, controls: Object, stable: Revision, revision: Revision) -> Injection:
    """Return the labels that tell a revision's pods from stable's."""
    shared_id = None if kind.labels_by_component(controls) else revision.id
    usual = build_pod_labels(kind, stable, revision.text, shared_id)
    # Stable may have inherited this very revision's label, when it was rolled out in place.
    colliding = components_sharing_labels(kind, stable, replace(revision, injection=usual))
    if colliding and shared_id:
        colliding = list(usual.labels)  # the components share one value, so it changes for all of them
    labels = dict(usual.labels)
    for name, component_labels in usual.labels.items():
        if name in colliding:
            labels[name] = {label: f"{value}-2" for label, value in component_labels.items()}
    return Injection(labels)


def _with_stable_labels(
    kind: Kind, stable: Revision, revision: Revision, keeping_pods: Collection[str]
) -> Injection:
    """Return a revision's labels, with stable's for the components that keep their pods."""
    names = kind.components(revision.text)
    if all(name in keeping_pods for name in names):
        return stable.injection
    labels = {}
    for name in names:
        origin = stable if name in keeping_pods else revision
        if component_labels := origin.injection.labels_for(name):
            labels[name] = component_labels
    return Injection(labels)


def describe_planned_update(kind: Kind, policy: Policy, old: Spec, new: Spec, impact: Impact) -> Impact:
    """Correct the impact of a change in the source for pods that will be updated in place."""
    update = _plan_image_update(kind, old.text, new)
    if update is None or impact.rejections:
        return impact
    label_reason = why_label_needed(policy, new.text)
    keeping_pods = () if label_reason else update.components
    return _correct_impact(impact, update, keeping_pods, label_reason)


def describe_recorded_update(
    kind: Kind, policy: Policy, new: Spec, revisions: tuple[Revision, Revision], impact: Impact
) -> Impact:
    """Correct the impact of an update between two recorded revisions, going by their actual labels."""
    before, after = revisions
    update = _plan_image_update(kind, before.text, new)
    if update is None or impact.rejections:
        return impact
    keeping_pods = [name for name in update.components if _have_same_labels(before, after, name)]
    label_reason = why_label_needed(policy, new.text) or f"{after.id} is recorded with another revision label"
    return _correct_impact(impact, update, keeping_pods, label_reason)


def _correct_impact(
    impact: Impact, update: ImageUpdate, keeping_pods: Collection[str], label_reason: str
) -> Impact:
    """Show the components in `keeping_pods` as updated in place, and warn if any others are re-created."""
    components = []
    for component in impact.components:
        if component.name in keeping_pods and component.verdict is Verdict.RESTART:
            components.append(update.components[component.name])
        else:
            components.append(component)

    outdated_codes = {NOT_IN_PLACE}
    if keeping_pods:
        outdated_codes.add("GROUPS_ROLL_TOGETHER")
    warnings = [warning for warning in impact.warnings if warning.code not in outdated_codes]

    obstacles = list(update.obstacles)
    if len(keeping_pods) < len(update.components):
        obstacles.append(f"{label_reason}, and a new label needs new pods")
    if obstacles:
        message = f"pods are re-created despite updateMethod InPlace: {'; '.join(obstacles)}"
        warnings.append(Problem(path="rolloutStrategy/updateMethod", code=NOT_IN_PLACE, message=message))
    return replace(impact, components=tuple(components), warnings=tuple(warnings))


def warn_of_policy(kind: Kind, policy: Policy, spec: Spec) -> Iterator[Problem]:
    """Warn if the spec asks for updates in place, and its policy makes them impossible."""
    if not isinstance(kind, UpdatesImages) or not kind.asks_for_image_updates(spec.controls):
        return
    if strategy_traits(kind).object_per_revision:
        cause = "under strategy Parallel every revision is a new object"
    elif label_reason := why_label_needed(policy, spec.text):
        cause = f"{label_reason}, and a new label needs new pods"
    else:
        return
    message = f"updateMethod InPlace has no effect, and pods are re-created: {cause}. Remove one of the two"
    yield Problem(code=NOT_IN_PLACE, message=message)

"""Choose the first revision of a workload without restarting anything that already runs.

If the workload may already be running, its revision gets no revision labels and keeps the live object's spec
exactly as it is spelled (its `text`), because Kthena hashes that spelling. Only a workload that is known not
to exist yet is labelled from the start.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.planner.state.inputs import LiveWorkload, PlanInput
from gitops_rollout.planner.state.router_state import needs_revision_labels
from gitops_rollout.workloads.changes.references import find_config_maps
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.history import (
    History,
    add_revision_label,
    build_pod_labels,
    unused_revision_id,
)
from gitops_rollout.workloads.revisions.identity import revision_digest
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from gitops_rollout.workloads.revisions.release_groups import add_release_group_label, group_by_component


@dataclass(frozen=True, slots=True)
class FirstPublication:
    """The revision and controls to publish first, with notes for the user and the live object's UID."""

    revision: Revision
    controls: Object
    notes: tuple[Problem, ...] = ()
    uid: str | None = None


def choose_first_publication(inputs: PlanInput, spec: Spec) -> FirstPublication:
    """Choose the first publication: the source's spec, or the running spec if the two differ."""
    running = inputs.live_workload
    if running is None:
        return FirstPublication(
            _adopted_revision(inputs, spec, inputs.find_change()),
            spec.controls,
            (_CLUSTER_NOT_CHECKED,),
        )
    if running.spec is None and inputs.kind.needs_opt_in:  # as written, so that opting out restarts nothing
        return FirstPublication(_adopted_revision(inputs, spec, inputs.find_change()), spec.controls)
    if running.spec is None:
        return FirstPublication(_labelled_revision(inputs, spec), spec.controls)
    live, notes = running.spec, tuple(_warn_of_unread_config_maps(inputs, running, running.spec))
    if not forms_equal(inputs.kind.canonical(live.text), inputs.kind.canonical(spec.text)):
        return FirstPublication(
            _adopted_revision(inputs, live, ""),
            live.controls,
            (_LIVE_SPEC_DIFFERS, *notes),
            running.uid or None,
        )
    spelled = spec if is_spelled_as(spec.text, live.text) else live
    return FirstPublication(
        _adopted_revision(inputs, spelled, inputs.find_change()),
        spec.controls,
        notes,
        running.uid or None,
    )


def _warn_of_unread_config_maps(inputs: PlanInput, running: LiveWorkload, live: Spec) -> Iterator[Problem]:
    config_maps = inputs.desired.config_maps
    if config_maps is None or not config_maps.versioned:
        return
    if unread := sorted(find_config_maps(live.text, live.key.namespace).keys() - running.config_maps.keys()):
        message = (
            f"the service cannot read ConfigMap {', '.join(unread)} in the cluster: make sure that it has "
            "the source's content there"
        )
        yield Problem(code="ADOPTED_UNSEEN", message=message)


_CLUSTER_NOT_CHECKED = Problem(
    code="ADOPTED_UNSEEN",
    message="published without checking the cluster: if it already runs, make sure that it runs this spec",
)
_LIVE_SPEC_DIFFERS = Problem(
    code="ADOPTED_OTHER",
    message=(
        "the running workload differs from the source: its pods stay, and the source's spec is rolled out "
        "through the next gate"
    ),
)


def _adopted_revision(inputs: PlanInput, spec: Spec, commit: str) -> Revision:
    digest = revision_digest(inputs.kind.canonical(spec.text))
    revision_id = unused_revision_id(History(), digest)
    kept = inputs.live_workload.pod_labels if inputs.live_workload is not None else {}
    injection = Injection({WHOLE: kept}) if kept else NO_INJECTION
    return Revision(revision_id, digest, 1, spec.text, injection, commit, spec.config_maps)


def _labelled_revision(inputs: PlanInput, spec: Spec) -> Revision:
    """Build a labelled revision. No pod runs yet, so the labels restart nothing."""
    unlabelled = _adopted_revision(inputs, spec, inputs.find_change())
    policy = inputs.desired.policy or BUILT_IN_POLICY
    kind = inputs.kind.under(policy.strategy)
    workload_label = None if kind.labels_by_component(spec.controls) else unlabelled.id
    labels = build_pod_labels(kind, None, spec.text, workload_label)
    if needs_revision_labels(kind, policy, spec.text):
        labels = add_revision_label(labels, None, unlabelled.id)
    groups = group_by_component(kind, policy, spec.controls)
    return replace(unlabelled, injection=add_release_group_label(labels, groups, ()))


def is_spelled_as(written: Object, live: Object) -> bool:
    """Return whether applying the spec of `written` would respell no value of the live object."""
    return _is_subset(written.get("spec"), live.get("spec"))


def _is_subset(written: Json, live: Json) -> bool:
    """Return whether `live` contains exactly the values in `written`, plus any server-side defaults."""
    if isinstance(written, dict):
        live_fields = live if isinstance(live, dict) else {}
        return all(_is_subset(value, live_fields.get(name)) for name, value in written.items())
    if isinstance(written, list) and isinstance(live, list):
        return len(written) == len(live) and all(map(_is_subset, written, live))
    return written == live and isinstance(written, bool) is isinstance(live, bool)

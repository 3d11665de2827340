"""Hold back a step whose workload objects the API server refuses in a dry run.

The dry run comes before a gate opens and before an automatic step is published. Only a refusal holds the
step: if the server cannot be asked, the step goes ahead with a warning. The hold is a prerequisite like a
freeze, so aborts and rollbacks are exempt, and they send no dry run.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import workload_objects
from gitops_rollout.planner.controller_profile import is_gate_open
from gitops_rollout.planner.phases.timing import waits_for_freezes
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.planner.state.inputs import PlanInput, Presence
from gitops_rollout.planner.state.model import RolloutFile
from gitops_rollout.reconcile.rendered_plan import FileChanges, RenderedPlan
from gitops_rollout.workloads.own_counts import list_counts, read_own_counts, with_listed_counts
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest

DRY_RUN_REFUSED, DRY_RUN_SKIPPED = "DRY_RUN_REFUSED", "DRY_RUN_SKIPPED"
_PENDING = Hold(HoldKind.DRY_RUN_PENDING, "its dry run in the next pass")
_REFUSED = Hold(
    HoldKind.DRY_RUN_REFUSED,
    "the API server, which refuses its next step",
    remedy="correct the spec as the refusal says",
)


@dataclass(frozen=True, slots=True)
class DryRunVerdict:
    """The server's answer for one step. It accepts the step if there is neither a refusal nor an error."""

    expires_at: datetime
    refusal: str = ""
    error: str = ""
    """Why the server gave no answer about the objects."""


@dataclass(frozen=True, slots=True)
class NextStep:
    """A step that is about to be published, or offered in a gate."""

    key: WorkloadKey
    identity: tuple[object, ...]
    """Values that determine its objects, so that a verdict can be reused without rendering them."""
    render: Callable[[], Sequence[tuple[Object, Object]]]
    """Returns each workload object that it changes, with the previous manifest."""
    is_open: bool = False
    """Whether reviewers can already merge its gate."""


JudgeStep = Callable[[NextStep, datetime], DryRunVerdict | None]
"""Returns the API server's verdict on a step, or None if it cannot be asked before the next pass."""


def hold_refused_step(  # noqa: PLR0913, PLR0917
    rendered: RenderedPlan,
    published_files: Mapping[str, bytes],
    open_gates: Callable[[], Collection[str]],
    plan_with_hold: Callable[[Hold], RenderedPlan],
    judge: JudgeStep,
    now: datetime,
) -> RenderedPlan:
    """Return the plan with the verdict on its next step, held back if the server refuses that."""
    gate, state = rendered.plan.gate_to_open, rendered.state
    if state.offered is None or targets_former_stable(state):
        return rendered
    if rendered.plan.takes_proven_gate:
        objects = list(_changed_workloads(rendered, published_files, rendered.main_changes))
        if not objects or plan_with_hold(_PENDING).plan.takes_proven_gate:
            return rendered
        step = NextStep(rendered.key, (objects,), lambda: objects)
    elif gate is not None and gate.partition is not None and waits_for_freezes(gate):
        step = NextStep(
            rendered.key,
            (gate, [raw for path, raw in sorted(rendered.files.items()) if "/" in path]),
            lambda: list(_changed_workloads(rendered, rendered.files, rendered.gate_files())),
            is_gate_open(gate, open_gates()),
        )
    else:
        return rendered

    verdict = judge(step, now)
    # A gate that reviewers can already merge is not withdrawn, because that would discard their reviews.
    if verdict is None:
        return _look_again(rendered if step.is_open else plan_with_hold(_PENDING), now)
    if verdict.refusal:
        held = rendered if step.is_open else plan_with_hold(_REFUSED)
        return _look_again(_with_refusal(held, verdict.refusal), verdict.expires_at)
    return _with_warning(rendered, verdict.error, verdict.expires_at) if verdict.error else rendered


def refuse_controls(
    inputs: PlanInput, published: RolloutFile, rendered: RenderedPlan, judge: JudgeStep
) -> PlanInput | None:
    """Return the input without a change that needs no gate, if its dry run is refused or has to wait.

    Such a change, as of `replicas` or a label, could block the sync of stable's folder, and so any abort.
    """
    spec = inputs.desired.spec
    accepted = published.state.accepted.controls
    if spec is None or rendered.state.accepted.controls == accepted:
        return None
    changes = {path: raw for path, raw in rendered.main_changes.items() if path in published.files}
    objects = list(_changed_workloads(rendered, published.files, changes))
    if not objects:
        return None
    verdict = judge(NextStep(rendered.key, (objects,), lambda: objects), inputs.now)
    if verdict is None:
        # The rest of the spec stays, because a rollback records the revision that the source wants.
        controls = inputs.kind.retain(spec.controls, accepted, set(inputs.kind.components(spec.text)))
        if read_own_counts(rendered.state.accepted.controls):  # the accepted counts may be for other pods
            controls = with_listed_counts(inputs.kind, controls, list_counts(inputs.kind, spec.controls))
        return replace(inputs, desired=replace(inputs.desired, spec=replace(spec, controls=controls)))
    if not verdict.refusal:
        return None
    problem = replace(_describe_refusal("a change without a gate", verdict.refusal), file=spec.file)
    refused = replace(inputs.desired, presence=Presence.REFUSED, spec=None, policy=None, problems=(problem,))
    return replace(inputs, desired=refused)


def retry_controls(rendered: RenderedPlan, inputs: PlanInput) -> RenderedPlan:
    """Make the next pass judge the change that `refuse_controls` has left out of `inputs`."""
    plan = replace(rendered.plan, watches_cluster=True, timers=None)
    if inputs.desired.presence is not Presence.REFUSED:
        note = Problem(code="CONTROLS_HELD", message=f"a change without a gate waits for {_PENDING.message}")
        plan = replace(plan, notes=(*plan.notes, note), look_again=inputs.now)
    return replace(rendered, plan=plan)


def _changed_workloads(
    rendered: RenderedPlan, before: Mapping[str, bytes], changes: FileChanges
) -> Iterator[tuple[Object, Object]]:
    """Yield each workload object that `changes` write, with its previous manifest; empty if it is new."""
    for path, raw in sorted(changes.items()):
        for manifest in workload_objects({path: raw} if raw else {}):
            if is_workload_manifest(manifest, rendered.key.kind):
                yield manifest, mapping(load_single_or_none(before[path])) if path in before else {}


def _describe_refusal(subject: str, refusal: str) -> Problem:
    message = (
        f"in a dry run of {subject}, the API server refuses {refusal}. Correct the spec. If your sync "
        "tool would not get this refusal, write `dryRun: false` under `cluster`"
    )
    return Problem(code=DRY_RUN_REFUSED, message=message)


def _with_refusal(rendered: RenderedPlan, refusal: str) -> RenderedPlan:
    problems = (*rendered.plan.problems, _describe_refusal("the next step", refusal))
    return replace(rendered, plan=replace(rendered.plan, problems=problems))


def _with_warning(rendered: RenderedPlan, error: str, retry_at: datetime) -> RenderedPlan:
    warning = Problem(code=DRY_RUN_SKIPPED, message=f"its step goes ahead without a dry run: {error}")
    plan = rendered.plan
    timers = None if plan.timers is None else (*plan.timers, retry_at)
    return replace(rendered, plan=replace(plan, notes=(*plan.notes, warning), timers=timers))


def _look_again(rendered: RenderedPlan, time: datetime) -> RenderedPlan:
    earliest = min(time, rendered.plan.look_again or time)
    return replace(rendered, plan=replace(rendered.plan, look_again=earliest))

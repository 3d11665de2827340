"""The steps and revisions of a rollout, reduced to what a status display needs. No I/O.

Computing them takes the revisions' specs and the pipeline's controller version. A report keeps neither, to
save memory in large fleets, so the pass stores this outline in it instead.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.checks import OnFailure
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.semantics.memoize import shared_value
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, DeviceClaims, Spec, WorkloadKey
from gitops_rollout.output.gates.text.changed_settings import describe_changed_setting
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.origin import as_requested
from gitops_rollout.workloads.own_counts import revision_controls
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.describe import list_images
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision

_MAX_SUBJECT = 200


@dataclass(frozen=True, slots=True)
class StepOutline:
    name: str
    label: str
    """The candidate's traffic weight, or else its replicas: `10%`, `1 replica`, `header`."""
    checks: tuple[str, ...] = ()
    rollback_checks: tuple[str, ...] = ()
    """The checks whose failure aborts the rollout, rather than holding it."""


@dataclass(frozen=True, slots=True)
class ComponentOutline:
    """One component of a revision. A replica of a role is its pods in one group, unless roles roll alone."""

    name: str
    replicas: int
    """Its replicas at the workload's full size."""
    pods_per_replica: int
    gpus_per_replica: int


@dataclass(frozen=True, slots=True)
class RevisionOutline:
    images: tuple[str, ...] = ()
    commit: str = ""
    subject: str = ""
    """The subject of the source commit. Only read for a revision that is not stable."""
    components: tuple[ComponentOutline, ...] = ()
    setting: str = ""
    """The flag, argument or variable in which it differs from stable, such as `--max-model-len 8192`."""
    author: str = ""
    config_maps: tuple[str, ...] = ()
    """The ConfigMaps whose content differs from stable's."""


@dataclass(frozen=True, slots=True)
class Outline:
    """The steps of the running or last rejected rollout, and the revisions in use by id."""

    steps: tuple[StepOutline, ...] = ()
    revisions: Mapping[str, RevisionOutline] = field(default_factory=dict)
    previous_components: Mapping[str, tuple[ComponentOutline, ...]] = field(default_factory=dict)
    """The components of the published revisions before the pass, if it scales them."""


def build_outline(
    kind: Kind,
    key: WorkloadKey,
    history: History,
    states: tuple[State, State | None],
    authorship_of: Callable[[str], tuple[str, str]],
) -> Outline:
    """Build the outline for `states`: the one after the pass, and the one before it."""
    state, before = states
    previous = {}
    if before is not None and before.accepted.controls != state.accepted.controls:
        old_kind, controls = kind.under(before.strategy), before.accepted.controls
        for old in filter(None, map(history.get, (before.stable, before.candidate))):
            previous[old.id] = tuple(
                _outline_components(
                    old_kind, key, old, revision_controls(old_kind, controls, old.id), history.claims
                )
            )
    kind = kind.under(state.strategy)
    in_use: set[str | None] = set()
    for known in filter(None, states):
        rejected = known.rejected.revision if known.rejected else None
        in_use |= {known.stable, known.candidate, known.offered, rejected}
    shown = [as_requested(state, revision) for revision in history if revision.id in in_use]
    stable = history.get(state.stable)
    revisions = {}
    for revision in shown:
        author, subject = ("", "") if revision.id == state.stable else authorship_of(revision.commit)
        sizes = revision_controls(kind, state.accepted.controls, revision.id)
        revisions[revision.id] = RevisionOutline(
            images=shared_value(tuple(dict.fromkeys(list_images(revision.text)))),
            commit=shared_value(revision.commit),
            subject=mask_text(subject)[:_MAX_SUBJECT],
            components=shared_value(tuple(_outline_components(kind, key, revision, sizes, history.claims))),
            setting=describe_changed_setting(revision.text, stable.text)
            if stable and revision.id != stable.id
            else "",
            author=mask_text(author)[:_MAX_SUBJECT],
            config_maps=_list_edited_config_maps(revision, stable) if stable else (),
        )
    steps = rollout_steps(kind, state) if len(in_use - {None}) > 1 else ()
    # A workload that cannot run two revisions at once has only the last step.
    return Outline(tuple(map(_outline_step, steps if kind.splits else steps[-1:])), revisions, previous)


def _list_edited_config_maps(revision: Revision, stable: Revision) -> tuple[str, ...]:
    former = {version.name: version.content for version in stable.config_maps}
    return tuple(new.name for new in revision.config_maps if former.get(new.name, new.content) != new.content)


def _outline_components(
    kind: Kind, key: WorkloadKey, revision: Revision, controls: Object, claims: DeviceClaims
) -> Iterator[ComponentOutline]:
    # Without controls every count is 1. Only a group keeps the counts of the roles within it.
    is_grouped = WHOLE in kind.counts(controls) and kind.git_owned_counts(controls)
    single = kind.with_counts(controls, {WHOLE: 1}) if is_grouped else {}
    full, one = (
        kind.footprint(Spec(key, revision.text, size, claims=claims), Verdict.NEW)
        for size in (controls, single)
    )
    for total, replica in zip(full, one, strict=True):
        yield ComponentOutline(total.name, total.pods // (replica.pods or 1), replica.pods, replica.gpus)


def _outline_step(step: Step) -> StepOutline:
    if step.traffic is not None and step.traffic.weight:
        label = f"{step.traffic.weight}%"
    elif step.traffic is not None and step.traffic.weight == 0 and step.traffic.header:
        label = "header"
    else:
        size = step.replicas
        label = f"{size.number}%" if size.percent else plural(int(size.number), "replica")
    return StepOutline(
        step.name,
        label,
        tuple(check.name for check in step.checks),
        tuple(check.name for check in step.checks if check.on_failure is not OnFailure.HOLD),
    )

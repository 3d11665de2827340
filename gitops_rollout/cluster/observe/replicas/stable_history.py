"""Check that the controller can re-create a lost stable group during a partitioned rollout.

A group is one replica of a Kthena ModelServing. The groups below the partition are "protected": they stay on
stable while the others run the candidate, the new revision. Kthena re-creates a protected group from a
ControllerRevision of its own. If the one for stable is missing, it uses the current template instead. That is
the candidate's, and nobody has approved it for that group.
"""

from collections.abc import Iterable, Sequence

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.fields.drift import find_drift
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.planner.phases.due_gate import next_gate_due
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.legacy import read_legacy_revision
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest

CONTROLLER_REVISION = "ControllerRevision"


def revision_needed_next(
    kind: Kind, state: State, history: History, objects: Iterable[tuple[Object, Live]]
) -> str:
    """Return the controller's revision that the next partition will rely on, or "".

    That partition is either the one of postponed parking, or that of a rollout's first gate. `objects` pairs
    the published objects with the live ones.
    """
    stable = history.get(state.stable)
    live = next((live for published, live in objects if is_workload_manifest(published, kind.kind)), None)
    if (
        state.candidate is not None
        or stable is None
        or strategy_traits(kind).object_per_revision
        or not isinstance(live, dict)
    ):
        return ""
    controls, partition = state.accepted.controls, None
    if state.unparked:
        controls = kind.parked(controls)
    elif state.offered is not None and history.get(state.offered) is None:
        return ""  # its record is damaged, so no gate is due
    elif (gate := next_gate_due(kind, history, state)) is not None and gate.partition:
        partition = gate.partition
    else:
        return ""
    partitioned = kind.render(stable.text, controls, stable.injection, partition)
    return kind.observed.protected_revision({**live, "spec": partitioned.get("spec")})


def check_revision_recorded(name: str, namespace: str, controller_revisions: Listed) -> Finding:
    """Check that the controller has a ControllerRevision for the revision `name`; unknown without a name."""
    if not name or isinstance(controller_revisions, Unreadable):
        return Finding(Answer.UNKNOWN)
    if _named(name, controller_revisions):
        return Finding(Answer.YES)
    return Finding(
        Answer.NO,
        f"{_RISK}: its revision {name} is not recorded. {_RECORD_REMEDY}",
        inspect_command=_LIST_COMMAND.format(namespace),
    )


def _named(name: str, controller_revisions: Sequence[Object]) -> list[Object]:
    return [revision for revision in controller_revisions if name in text(at(revision, "metadata", "name"))]


def check_stable_restorable(
    kind: Kind, key: WorkloadKey, live: Object, controller_revisions: Listed, stable: Revision
) -> Finding:
    """Check that the ControllerRevision which the live status calls current exists and holds the stable spec.

    It must also belong to the live object. `controller_revisions` are those labelled with the workload's
    name.
    """
    current = kind.observed.protected_revision(
        live
    )  # the revision from which protected groups are re-created
    if not current:
        return Finding(Answer.YES)
    command = _LIST_COMMAND.format(key.namespace)
    if isinstance(controller_revisions, Unreadable):
        return controller_revisions.finding
    matching = _named(current, controller_revisions)
    if not matching:
        return Finding(Answer.NO, f"{_RISK}: its revision {current} is gone", inspect_command=command)
    # A "legacy" revision is one that the controller wrote, not gitops-rollout. `text` holds its pod fields.
    parsed = [
        read_legacy_revision(kind, key, revision, stable.text, text(at(live, "metadata", "uid")))
        for revision in matching
    ]
    for legacy in parsed:
        if isinstance(legacy, Problem):
            return Finding(Answer.NO, f"{_RISK}: {legacy.path}: {legacy.message}", inspect_command=command)
        spec = (
            kind.observed.read({**legacy.text, "metadata": live.get("metadata")})
            if legacy is not None
            else None
        )
        if spec is not None and _is_stable(kind, spec.text, stable, live):
            return Finding(Answer.YES)
    return Finding(
        Answer.NO,
        f"{_RISK}: its revision {current} holds another spec than {stable.id}",
        inspect_command=command,
    )


def _is_stable(kind: Kind, stored: Object, stable: Revision, live: Object) -> bool:
    """Return whether `stored`, the spec from a ControllerRevision, is stable's, apart from changes by
    webhooks.
    """
    if forms_equal(kind.canonical(stored), kind.canonical(stable.text)):
        return True
    # The controller stores the template as webhooks left it, so `stored` may be stable plus an injected
    # variable. But a candidate that only adds a variable looks the same. So the status must also show more
    # than one revision running, which means that `stored` is not the current template.
    differs_only_by_webhooks = (
        next(find_drift({"spec": kind.canonical(stable.text)}, {"spec": kind.canonical(stored)}), None)
        is None
    )
    return differs_only_by_webhooks and bool(kind.observed.describe_update(live))


_RISK = "a protected group that dies would come back on the candidate"
_RECORD_REMEDY = (
    "Kthena records it when it creates an unprotected group: remove `parking` and add one replica, and undo "
    "both once that runs. Or roll out in a single step"
)
_LIST_COMMAND = "kubectl get controllerrevisions -n {}"

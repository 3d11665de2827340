"""Check whether a workload that already runs in the cluster can be adopted.

Before a workload is first published (written to the output branch), its live spec is read so that adoption
restarts nothing. Adoption is blocked while the live object is being deleted, is in mid-update, has no
readable spec, came from an output branch whose record is lost, or has an autoscaler that the source would
fight with.

`desired` is the workload as the source repository has it. A spec's `text` holds the fields that shape pods,
and its `controls` the others, such as replica counts.
"""

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, ReplicasFrom
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.cluster.observe.fields.managers import managers_of
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.planner.state.inputs import Desired, LiveWorkload
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.legacy import LegacyRevision, read_legacy_revision
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN


def inspect_running_workload(
    kind: Kind, live: Live, desired: Desired, controller_revisions: Listed = ()
) -> LiveWorkload | Problem:
    """Describe the live object that has a workload's name, or return a Problem that blocks publishing.

    `controller_revisions` are those that the workload's controller created. The readable ones become rollback
    targets.
    """
    if isinstance(live, Unreadable):
        return _blocked(f"cannot check whether it already runs: {live.why}")
    if live is None:
        return LiveWorkload()
    spec, mid_update = kind.observed.read(live), kind.observed.describe_update(live)
    # Only objects from an output branch have `seq`. Ours has no folder for this workload.
    change_number = text(at(live, "metadata", "annotations", f"{LABEL_DOMAIN}/seq"))
    scaler = find_scaler(live) if spec is not None and _counts_differ(kind, spec, desired) else ""
    # Columns: whether it applies, the reason. The first that applies is reported.
    blockers = (
        (
            at(live, "metadata", "deletionTimestamp") is not None,
            "the live object of this name is being deleted",
        ),
        (bool(change_number), _RECORD_MISSING_MESSAGE.format(change_number)),
        (
            bool(mid_update),
            f"the live object runs more than one revision: {mid_update}. Adoption waits until that ends",
        ),
        (spec is None, "the live object of this name is not a readable spec"),
        (bool(scaler), _AUTOSCALED_MESSAGE.format(scaler)),
    )
    why = next((reason for applies, reason in blockers if applies), "")
    if why or spec is None:
        return _blocked(why)
    uid = text(at(live, "metadata", "uid"))
    revisions = [
        read_legacy_revision(kind, spec.key, revision, spec.text, uid)
        for revision in (controller_revisions if isinstance(controller_revisions, tuple) else ())
    ]
    # A hand-over leaves the old tool's fields without an owner.
    is_unowned = bool(at(live, "metadata", "managedFields")) and not managers_of(live, ("spec", "replicas"))
    return LiveWorkload(
        spec,
        uid,
        tuple(revision for revision in revisions if isinstance(revision, LegacyRevision)),
        _keeps_count=is_unowned or bool(find_scaler(live)),
    )


_RECORD_MISSING_MESSAGE = (
    "the live object came from an output branch (change {}), but its record is missing. Restore its folder "
    "from that branch's history, or remove the annotations gitops-rollout.io/… from the live object"
)
_AUTOSCALED_MESSAGE = "{} scales it: commit its autoscaler, or write replicasFrom: Cluster into its policy"


def _counts_differ(kind: Kind, spec: Spec, desired: Desired) -> bool:
    """Return whether the source owns the replica counts and the live counts differ from it."""
    policy = desired.policy or BUILT_IN_POLICY
    if desired.spec is None or policy.replicas_from is not ReplicasFrom.SOURCE:
        return False
    planned = kind.planned_components(spec.text, spec.controls)
    live, written = (kind.without_counts(each.controls, planned) for each in (spec, desired.spec))
    return kind.counts(live) != kind.counts(written)


def _blocked(why: str) -> Problem:
    return Problem(code="ADOPT_BLOCKED", message=why)


def find_scaler(live: Object) -> str:
    """Return the manager that scaled the object: an autoscaler, or a manual `kubectl scale`.

    Kthena's autoscaler does not use the scale subresource. It patches `replicas`, and nothing else.
    """
    for entry in map(mapping, sequence(at(live, "metadata", "managedFields"))):
        only_replicas = mapping(at(entry, "fieldsV1", "f:spec")).keys() == {"f:replicas"}
        if entry.get("subresource") == "scale" or (only_replicas and entry.get("operation") == "Update"):
            return text(entry.get("manager"))
    return ""

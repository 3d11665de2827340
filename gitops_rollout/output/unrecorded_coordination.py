"""Complete the revisions of a ModelServing that were recorded without their role coordination.

Earlier releases published `rolloutStrategy.roleCoordination`, if `knownFields` admitted it, but left it out
of the revision. Such a record would now differ from the unchanged source, and a parallel object would lose
a field that Kthena keeps immutable. Records cannot change, so the field is added whenever they are read.
"""

from dataclasses import replace

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.output.render.workload import workload_path
from gitops_rollout.planner.state.model import RolloutFile
from gitops_rollout.workloads.modelserving.revision.coordination import COORDINATION_FIELD, coordination_in
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import Revision


def add_coordination(kind: Kind, file: RolloutFile, revisions: list[Revision]) -> list[Revision]:
    """Fill in each revision's missing role coordination from its published object in `file`."""
    state = file.state
    by_revision = {
        graph.revision: _read_coordination(file.files.get(workload_path(kind, file.key, graph.name), b""))
        for graph in state.published_graphs(file.key.name)
    }
    # A revision without an object would be published with the accepted controls. But under Parallel, once
    # stable's record is complete, a record without coordination really has none.
    is_complete = by_revision.get(state.stable) is None or any(
        revision.id == state.stable and coordination_in(revision.text.get("spec")) is not None
        for revision in revisions
    )
    is_own = state.strategy is Strategy.PARALLEL and is_complete
    default = None if is_own else coordination_in(state.accepted.controls)
    return [with_coordination(revision, by_revision.get(revision.id, default)) for revision in revisions]


def _read_coordination(raw: bytes) -> Object | None:
    if COORDINATION_FIELD.encode() not in raw:  # This spares nearly all workloads the parsing.
        return None
    return coordination_in(at(load_single_or_none(raw), "spec"))


def with_coordination(revision: Revision, coordination: Object | None) -> Revision:
    spec = mapping(revision.text.get("spec"))
    if coordination is None or "rolloutStrategy" in spec:
        return revision
    text: Object = {**revision.text, "spec": {**spec, "rolloutStrategy": {COORDINATION_FIELD: coordination}}}
    return replace(revision, text=text, unrecorded_fields=("rolloutStrategy",))

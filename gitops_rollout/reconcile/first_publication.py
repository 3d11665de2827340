"""Choose the revision with which a workload starts in a pipeline that `after` connects with others.

A first publication has no gate, and no stable to return to. So the source's revision needs the clearance of a
gate. Without that, the workload starts with the newest revision that has passed, and the source's follows
like any other. If none has passed, the workload waits.

A new cluster has no spec in the commits that have passed. Its revision is then built from such a commit,
together with the files that only this pipeline reads, such as its overlay.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

from gitops_rollout.api.errors import Refused, RolloutError
from gitops_rollout.api.hold import Hold
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.infra.ports import Content, NewCommit, StoredBlob
from gitops_rollout.planner.plan import Plan, plan_initial_state
from gitops_rollout.planner.state.gate import COMPLETE
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.pipeline_order import Clearance
from gitops_rollout.planner.state.suggested_commands import suggest_override
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.pipeline_record import PipelineRecord, WorkloadRecord
from gitops_rollout.source.config_maps import find_config_map
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.selectors import sender_keys_by_namespace
from gitops_rollout.workloads.changes.references import find_references
from gitops_rollout.workloads.revisions.config_maps import bind_config_maps

_MAX_STABLES = 3
"""How many stable revisions of each earlier pipeline are tried. Each may cost a build."""


def plan_first_publication(
    environments: EarlierEnvironments, source: Source, inputs: PlanInput, spec: Spec, last_seq: int
) -> Plan | Hold:
    """Plan a workload that is not known to run. A command is a `promote --override`."""
    planned = plan_initial_state(inputs, spec, last_seq)
    newest = planned.state.stable
    if inputs.command is not None and inputs.command.revision not in ("", newest):
        raise Refused(
            f"{inputs.key}: the source now has {newest}, not {inputs.command.revision}; review it first"
        )
    if environments.read_record is None or inputs.command is not None:
        return planned
    clearance = _find_clearance(environments, source, inputs, planned, inputs.source_commit)
    if clearance.hold is None:
        return planned
    with suppress(RolloutError):  # the hold names the pipeline that cannot be read
        own = environments.read_record(environments.pipeline)
        counterparts = environments.list_earlier_counterparts(inputs, source)
        for commit, earlier in _list_earlier_specs(own, counterparts, inputs.key):
            planned = _plan_earlier(inputs, earlier, commit, last_seq)
            if _find_clearance(environments, source, inputs, planned, commit).hold is None:
                message = (
                    f"it starts with the revision of commit {commit[:10]}, which has passed. The source's "
                    f"revision waits for {clearance.hold}"
                )
                note = Problem(code="WAITING_FOR_ROLLOUT", message=message)
                return replace(planned, notes=(*planned.notes, note))
    if not clearance.needs_decision:
        return clearance.hold
    override = suggest_override(inputs, ", or go ahead with", newest, COMPLETE, pipeline=inputs.installation)
    return replace(clearance.hold, remedy=f"commit a revision that has passed{override}")


def _find_clearance(
    environments: EarlierEnvironments, source: Source, inputs: PlanInput, planned: Plan, commit: str
) -> Clearance:
    order = environments.add_order(inputs, source).desired.order
    if order is None:
        return Clearance()
    revision = replace(planned.history[planned.state.stable], commit=commit)
    return order.find_clearance(planned.state, planned.history, revision)


def _plan_earlier(inputs: PlanInput, spec: Spec, commit: str, last_seq: int) -> Plan:
    """Plan a spec whose ConfigMaps are bound already."""
    desired = replace(inputs.desired, config_maps=None)
    return plan_initial_state(
        replace(inputs, desired=desired, search_change=lambda _: commit), spec, last_seq
    )


def _list_earlier_specs(
    own: PipelineRecord, counterparts: Sequence[WorkloadRecord], key: WorkloadKey
) -> Iterator[tuple[str, Spec]]:
    """Yield the workload's spec in each commit that an earlier pipeline has finished, newest first."""
    passed = {
        commit: other.pipeline
        for other in counterparts
        for commit in _list_stable_commits(other)
        if own.contains(commit)
    }
    for commit in sorted(passed, key=lambda old: sum(own.is_ancestor(old, new) for new in passed)):
        combined = own.reader.read(_add_own_files(own, passed[commit], commit))
        for source in filter(None, (combined, own.source_at(commit))):
            if key not in source.specs:
                continue
            spec = source.specs[key]
            if own.versions_config_maps:
                spec = bind_config_maps(spec, partial(find_config_map, source, key.namespace))
            if _fits_other_objects(spec, source, own.source):
                yield commit, spec


def _list_stable_commits(other: WorkloadRecord) -> list[str]:
    names = (other.state.stable, *other.state.stables) if other.state is not None else ()
    return [revision.commit for revision in map(other.revision, names[:_MAX_STABLES]) if revision is not None]


def _add_own_files(own: PipelineRecord, other: PipelineRecord, commit: str) -> str:
    """Write a local commit: `commit`, with today's version of the files that `other` does not read."""
    repository = own.repository
    changes: dict[str, Content | None] = {}
    for path in own.list_inputs(own.head) - other.list_inputs(other.head):
        changes |= dict.fromkeys(_list_files(own, commit, path)) | _list_files(own, own.head, path)
    return repository.write(NewCommit((commit,), changes, f"Add the files of {own.name}\n", 0))


def _list_files(own: PipelineRecord, commit: str, path: str) -> dict[str, StoredBlob]:
    repository = own.repository
    oid = repository.tree(commit, path)
    if oid is not None and repository.read(commit, path) is not None:
        return {path: StoredBlob(oid)}
    return {entry.path: StoredBlob(entry.oid) for entry in repository.walk(commit, path)}


def _fits_other_objects(spec: Spec, earlier: Source, newest: Source) -> bool:
    """Return whether an earlier spec works with the other objects, which come from the newest commit."""
    namespace = spec.key.namespace
    referenced = set(find_references(spec.text))
    needed = (key for key in earlier.passthrough if key.namespace == namespace)
    if any((key.kind, key.name) in referenced and key not in newest.passthrough for key in needed):
        return False
    old, new = (_digest_senders(source, namespace) for source in (earlier, newest))
    return all(new.get(name, digest) == digest for name, digest in old.items())


def _digest_senders(source: Source, namespace: str) -> Mapping[str, str]:
    """Hash each Service, pool and route, because its ports and selectors belong to one revision."""
    keys = sender_keys_by_namespace(source).get(namespace, ())
    return {str(key): source.passthrough.digest(key) for key in keys}

"""Warn of an unfinished hand-over, and of an old owner that has come back with a second copy of a workload.

Neither shows in Git or in the output's objects, so passes that have nothing to plan check this too.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.sync_tools.owners import OldOwner, OwnerState, find_old_owners, is_marked_by
from gitops_rollout.cluster.sync_tools.pausing import kubectl
from gitops_rollout.cluster.sync_tools.sync_cluster import find_sync_tools
from gitops_rollout.cluster.sync_tools.unretired import describe_unretired, list_retired, list_unretired
from gitops_rollout.output.listing import Output, read_workload_kind
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.reconcile.report.failures import OLD_OWNER_RETURNED
from gitops_rollout.source.retired_owners import RetirementRecord
from gitops_rollout.workloads.protocol import Kind

_UNFINISHED = "HAND_OVER_UNFINISHED"
_INTERVAL = timedelta(minutes=1)
_INTERVAL_WITHOUT_OWNERS = timedelta(minutes=30)


@dataclass(frozen=True)
class OwnerFindings:
    warnings: list[Problem] = field(default_factory=list)
    valid_until: datetime | None = None
    """A sync tool may have thousands of objects, so passes do not list them each time."""


@dataclass(frozen=True)
class OldOwnerCheck:
    pipeline: Pipeline
    observer: ClusterObserver
    output: Output
    kinds: Mapping[str, Kind]
    record: RetirementRecord

    def run(self, now: datetime) -> OwnerFindings | None:
        """Return None if the sync tool's cluster does not answer."""
        tools = find_sync_tools(self.observer)
        if tools.outage:
            return None
        settings = self.pipeline.output
        syncers = tools.syncers.values()
        if not (
            self.pipeline.apply
            or any(each.reads_output(settings.root, settings.branch, ()) for each in syncers)
        ):
            return OwnerFindings([], now + (_INTERVAL if syncers else _INTERVAL_WITHOUT_OWNERS))
        workloads = dict(self._list_workloads())
        owners = [
            owner
            for owner in find_old_owners(tools, settings, {name: {} for name in workloads})
            if all(name.kind != "ControllerRevision" for name in owner.others)  # only an output has those
        ]
        warnings = [warning for owner in owners for warning in self._check(owner, workloads)]
        for owner in list_unretired(owners, self.pipeline, self.record):
            if owner.parent is not None:
                warnings.append(Problem(code=_UNFINISHED, message=describe_unretired(owner)))
        # A retired owner may be missing, and a central tool's shows only once the output has been synced.
        may_return = bool(owners or list_retired(self.pipeline, self.record))
        return OwnerFindings(warnings, now + (_INTERVAL if may_return else _INTERVAL_WITHOUT_OWNERS))

    def _list_workloads(self) -> Iterator[tuple[ObjectName, WorkloadKey]]:
        """Yield each published workload under the name that the source gives it."""
        for namespace, name in self.output.workload_trees:
            if kind := self.kinds.get(read_workload_kind(self.output, namespace, name) or ""):
                group = kind.api_versions[0].rpartition("/")[0]
                yield ObjectName(group, kind.kind, namespace, name), WorkloadKey(namespace, kind.kind, name)

    def _check(self, owner: OldOwner, workloads: Mapping[ObjectName, WorkloadKey]) -> Iterator[Problem]:
        is_active = owner.state is OwnerState.ACTIVE
        take = "In a checkout of the source, stop it with: gitops-rollout adopt --take --push"
        copies = {
            name: size for name in owner.objects if (size := self._measure_copy(owner, name, workloads[name]))
        }
        for name, size in copies.items():
            context = self.pipeline.cluster.context if self.pipeline.cluster else None
            remedy = take if is_active else f"That is stopped now, so run: {kubectl(context, 'delete', name)}"
            message = f"{name} is a second copy, with {size}, which {owner.name} has started. {remedy}"
            # The path makes each copy a failure of its own, so it is notified also after its owner's return.
            yield Problem(path=f"{name.namespace}/{name.name}", code=OLD_OWNER_RETURNED, message=message)
        if is_active and not copies:
            is_retired = owner.name in list_retired(self.pipeline, self.record)
            message = f"{owner.name} applies the workloads beside the output, and undoes rollouts. {take}"
            yield Problem(code=OLD_OWNER_RETURNED if is_retired else _UNFINISHED, message=message)

    def _measure_copy(self, owner: OldOwner, name: ObjectName, key: WorkloadKey) -> str:
        """Return the size of the owner's object, if a rollout has moved the workload to another name."""
        kind = self.kinds[key.kind]
        location = WorkloadLocation(self.output.repository, self.output.root, key, kind)
        file = location.version(self.output.head or "").file
        if (
            file is None
            or not file.state.graphs
            or any(graph.name == key.name for graph in file.state.graphs)
        ):
            return ""
        metadata = {"name": name.name, "namespace": name.namespace}
        live = self.observer.live(
            {"apiVersion": kind.api_versions[0], "kind": kind.kind, "metadata": {**metadata}}
        )
        if not isinstance(live, dict) or not is_marked_by(live, owner.name):
            return ""
        spec = kind.check(live, key.namespace).spec
        if spec is None:
            return "an unknown number of GPUs"
        parts = kind.footprint(spec, Verdict.NEW)
        pods = plural(sum(part.pods for part in parts), "pod")
        return f"{pods} and {plural(sum(part.gpus for part in parts), 'GPU')}"

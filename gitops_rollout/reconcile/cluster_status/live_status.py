"""Add each workload's sync status and replica counts in the cluster to a report."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property

from gitops_rollout.cluster.observe.observer import ClusterObserver, workload_objects
from gitops_rollout.cluster.observe.sync_status import SyncStatus, sync_status_of, worst_sync_status
from gitops_rollout.cluster.sync_tools.sync_cluster import find_sync_tools
from gitops_rollout.cluster.sync_tools.syncers import OutputSyncers
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.manifests import WORKLOAD_SUBFOLDERS
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.published_state import read_published_state
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.facts import Answer, Finding, SyncState
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.rollout_file import parse_rollout_file
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.workloads.protocol import Kind


@dataclass
class LiveStatus:
    """Adds to a report whether the cluster has synced the commit `head` of the output branch."""

    output: Repository
    root: str
    head: str
    kinds: Mapping[str, Kind]
    observer: ClusterObserver
    committer: str = ""
    """The service's committer identity."""

    def with_replica_counts(self, report: Report, now: datetime) -> Report:
        """Observe the workloads that the pass did not, such as those at rest, and add their counts."""
        own_commits = OwnCommits(self.output, self.root, self.committer, self.head)
        # No rollout depends on these reads, so an account that may not list pods is no failure.
        failures = set(self.observer.failures)
        workloads = tuple(self._add_counts(workload, own_commits, now) for workload in report.workloads)
        self.observer.failures = failures
        return replace(report, workloads=workloads)

    def _add_counts(self, report: WorkloadReport, own_commits: OwnCommits, now: datetime) -> WorkloadReport:
        kind = self.kinds.get(report.key.kind)
        if kind is None or report.seen.desired_replicas:
            return report
        location = WorkloadLocation(self.output, self.root, report.key, kind)
        published = read_published_state(location, self.head, None, own_commits)
        if not isinstance(published, PublishedState) or published.damage:
            return report
        observed = self.observer.observation(location, published, now)
        seen = replace(
            report.seen,
            desired_replicas=observed.desired_replicas,
            serving_replicas=observed.serving_replicas,
            observed_pods=observed.observed_pods,
            read_error=observed.read_error,
            live_traffic=observed.live_traffic,
            container_output=observed.container_output,
            route_fault=observed.route_fault,
        )
        return replace(report, seen=seen)

    def with_sync_status(self, report: Report) -> Report:
        """Return the report with the sync status of each workload filled in."""
        return replace(report, workloads=tuple(map(self._add_sync_status, report.workloads)))

    def _add_sync_status(self, report: WorkloadReport) -> WorkloadReport:
        kind = self.kinds.get(report.key.kind)
        if kind is None:
            return report
        files = WorkloadLocation(self.output, self.root, report.key, kind).version(self.head).files
        statuses: list[SyncStatus] = []
        errors = []
        for part in WORKLOAD_SUBFOLDERS:
            objects = workload_objects(
                {path: raw for path, raw in files.items() if path.startswith(f"{part}/")}
            )
            of_part = [sync_status_of(manifest, self.observer.live(manifest)) for manifest in objects]
            statuses += of_part
            if any(map(_awaits_sync, of_part)) and not self.observer.is_unreachable:
                errors.append(self._syncers.error_of(f"{report.key.namespace}/{report.key.name}/{part}"))
        if not statuses:
            return report
        if (services := self._check_services(report, files)).answer is Answer.NO:
            statuses.append(SyncStatus(Answer.NO, "WaitingForSync", services.description))
            followed = report.state.followed_services if report.state else ()
            folders = self._syncers.folders_of_services(report.key.namespace, followed)
            errors += map(self._syncers.error_of, folders)
        others = f"{report.key.namespace}/{OTHERS}"
        if not self.observer.is_unreachable and self._syncers.state_of(others) is SyncState.REFUSED:
            statuses.append(
                SyncStatus(Answer.NO, "WaitingForSync", f"the objects in {others} are not applied")
            )
            errors.append(self._syncers.error_of(others))
        status = worst_sync_status(statuses)
        if error := next(filter(None, errors), ""):
            status = replace(status, message=f"{status.message}; {error}", tool_error=error)
        return replace(report, sync_status=status)

    def _check_services(self, report: WorkloadReport, files: Mapping[str, bytes]) -> Finding:
        """Check the users' Services, which are outside the workload's folder."""
        if report.state is not None and report.state.followed_services:
            # The report's state may be that of a pass which has not run yet.
            with suppress(BadRolloutFile):
                state = parse_rollout_file(report.key, files).state
                return self.observer.read_services(report.key.namespace, state).check()
        return Finding(Answer.UNKNOWN)

    @cached_property
    def _syncers(self) -> OutputSyncers:
        return OutputSyncers(find_sync_tools(self.observer), self.root)


def _awaits_sync(status: SyncStatus) -> bool:
    """Return whether it is the sync tool's turn, and not that of the object's controller."""
    return status.answer is Answer.NO and status.reason not in ("NotTakenUp", "Leaving")

"""The workloads and objects that a pipeline will have published after its next pass.

`doctor` checks the cluster and the permissions against this preview and not against the current output
branch, so it also works before the first pass.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import TRAFFIC_KINDS
from gitops_rollout.cluster.observe.routing.kthena_router import KTHENA_TRAFFIC_KINDS
from gitops_rollout.output.listing import read_output
from gitops_rollout.output.manifests import manifest_folders, read_manifests
from gitops_rollout.output.render.services_folder import SERVICES
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.retired_owners import RetirementRecord, read_record
from gitops_rollout.workloads.revisions.workload_objects import is_published_workload


@dataclass(frozen=True, slots=True)
class Fleet:
    """The report of a previewed pass, and every object in the output after that pass."""

    report: Report
    objects: tuple[Object, ...]
    folders: tuple[str, ...] = ()
    """The folders below the root that hold those objects, such as `serving/chat/capacity`."""
    source: Source | None = None
    """None if the source could not be read."""
    retirement: RetirementRecord | None = None

    def routed_workloads(self) -> Iterator[tuple[WorkloadKey, Policy, Gateway]]:
        """Yield the workloads whose policy configures a gateway route."""
        for workload in self.report.workloads:
            policy = workload.state.accepted.parsed_policy if workload.state is not None else None
            if policy is not None and policy.gateway is not None:
                yield workload.key, policy, policy.gateway

    def workload_kinds(self) -> set[tuple[str, str, str]]:
        """Return (apiVersion, kind, namespace) of the objects that run revisions."""
        return {
            (text(value["apiVersion"]), text(value["kind"]), text(at(value, "metadata", "namespace")))
            for value in filter(is_published_workload, self.objects)
        }

    def kinds(self) -> set[tuple[str, str, str]]:
        """Return (apiVersion, kind, namespace) of all objects, and of the routes and backends still
        to come.
        """
        kinds = set()
        for manifest in self.objects:
            namespace = text(at(manifest, "metadata", "namespace"))
            kinds.add((text(manifest["apiVersion"]), text(manifest["kind"]), namespace))
        route, pool, service = TRAFFIC_KINDS
        for key, _, gateway in self.routed_workloads():
            if gateway.services:
                kinds.add((*service, key.namespace))
                continue
            if gateway.model_routing is not None:
                kinds |= {(*kind, key.namespace) for kind in KTHENA_TRAFFIC_KINDS}
                continue
            backend = pool if gateway.backend is Backend.POOL else service
            kinds |= {(*route, key.namespace), (*backend, key.namespace)}
        return kinds


def read_fleet(runner: PipelineRunner) -> Fleet:
    """Preview the next pass without writing anything.

    The preview does not read the cluster, because the permissions for that may be missing.
    """
    report = replace(runner, cluster_observer=None).preview(datetime.now(UTC))
    output = read_output(runner.output, report.output_commit, runner.pipeline.output.root)
    objects, folders = [], set()
    for folder in manifest_folders(output):
        for manifest in read_manifests(output, folder):
            if {"apiVersion", "kind"} <= manifest.value.keys():
                objects.append(manifest.value)
                folders.add(f"{folder}/{manifest.subfolder}".rstrip("/"))
    namespaces = {folder.partition("/")[0] for folder in folders}
    folders |= {
        f"{name}/{SERVICES}" for name in namespaces if output.has_file(name, SERVICES, "kustomization.yaml")
    }
    source = (
        runner.read_source_after(report.output_commit, report.source_commit) if report.source_commit else None
    )
    retirement = read_record(runner.reader.parser.repository, report.source_commit) if source else None
    return Fleet(report, tuple(objects), tuple(sorted(folders)), source, retirement)

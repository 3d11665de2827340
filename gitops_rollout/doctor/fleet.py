"""Everything that a pipeline publishes with its next pass: that is what a cluster has to be fit for."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from gitops_rollout.api.gateway import Backend, Gateway
from gitops_rollout.api.policy import Policy
from gitops_rollout.api.values import Object, at, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.listing import read_output
from gitops_rollout.output.published import folders, texts
from gitops_rollout.reconcile.observed import FOR_REQUESTS
from gitops_rollout.reconcile.report import Report
from gitops_rollout.wiring import Opened


@dataclass(frozen=True, slots=True)
class Fleet:
    """The next pass, and every object of the output after it."""

    report: Report
    objects: tuple[Object, ...]

    def routed(self) -> Iterator[tuple[WorkloadKey, Policy, Gateway]]:
        """Give the workloads whose policy asks for a route."""
        for one in self.report.workloads:
            policy = one.state.accepted.terms if one.state is not None else None
            if policy is not None and policy.gateway is not None:
                yield one.key, policy, policy.gateway

    def kinds(self) -> set[tuple[str, str, str]]:
        """Give API version, kind and namespace of what is published, and of the routes that are to come."""
        found = {
            (text(one["apiVersion"]), text(one["kind"]), text(at(one, "metadata", "namespace")))
            for one in self.objects
        }
        route, pool, service = FOR_REQUESTS
        for key, _, gateway in self.routed():
            backend = pool if gateway.backend is Backend.POOL else service
            found |= {(*route, key.namespace), (*backend, key.namespace)}
        return found


def read_fleet(pipeline: Opened) -> Fleet:
    """Foresee a pass; nothing is written. No look at the cluster holds it up: our rights may lack."""
    report = replace(pipeline, look=None).preview(datetime.now(UTC))
    output = read_output(pipeline.output, report.output, pipeline.pipeline.output.root)
    values = (one.value for folder in folders(output) for one in texts(output, folder))
    return Fleet(report, tuple(one for one in values if {"apiVersion", "kind"} <= one.keys()))

"""Work out what an old owner would do to a running workload, if it applied the source again."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum

from gitops_rollout.api.json_values import Object, at, mapping, text, with_at
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.results import Refusal
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.autoscalers.targets import FOLLOWS, restore_source_spec
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import NO_INJECTION


class Cost(StrEnum):
    NONE = "none"
    RESTART = "restart"
    SECOND_COPY = "second copy"
    REFUSED = "refused"


@dataclass(frozen=True, slots=True)
class Return:
    cost: Cost
    message: str


def assess_return(
    spec: Spec, kind: Kind, state: State, lives: Mapping[ObjectName, Object], cluster: Applier
) -> Return:
    key = spec.key
    if state.offered or state.candidate or state.withdraw or len(state.graphs) > 1:
        return Return(Cost.REFUSED, "a rollout or a deletion is not finished. Finish or abort it")
    if state.rejected or state.held:
        return Return(Cost.REFUSED, "its owner would deploy a revision that was stopped. Revert the source")
    graph = state.graph(state.stable)
    if graph is not None and graph.name != key.name:
        if key.kind != "Deployment" or not _keeps_endpoints(f"{key.kind}/{key.name}", key.namespace, lives):
            why = f"it runs as {graph.name}, which the source's Services would not reach"
            return Return(Cost.REFUSED, f"{why}. Leave with: gitops-rollout export")
        replicas = plural(kind.counts(spec.controls)[WHOLE], "replica")
        running = lives.get(ObjectName("apps", key.kind, key.namespace, graph.name))
        return Return(
            Cost.SECOND_COPY,
            f"its owner starts it again as {key.name}, with {replicas}, while {graph.name} keeps serving "
            f"with {count_ready(running)}. That needs GPUs for both, or else an outage while the model loads",
        )
    return _assess_in_place(spec, kind, cluster)


def count_ready(deployment: Object | None) -> int:
    ready = at(deployment, "status", "readyReplicas")
    return ready if isinstance(ready, int) else 0


def _assess_in_place(spec: Spec, kind: Kind, cluster: Applier) -> Return:
    key = spec.key
    metadata: Object = {"name": key.name, "namespace": key.namespace}
    wanted = with_at(kind.render(spec.text, spec.controls, NO_INJECTION, None), ("metadata",), metadata)
    live = cluster.live(text(wanted["apiVersion"]), name_of(wanted, ""))
    after = cluster.tried_over(wanted)
    if isinstance(after, Refusal):
        return Return(
            Cost.REFUSED, "the cluster refuses the source's manifest. Leave with: gitops-rollout export"
        )
    before, result = (kind.check(value, key.namespace).spec for value in (live or {}, after))
    if before is None or result is None or before.text != result.text:
        return Return(
            Cost.RESTART, "its owner restarts its pods, because their template differs from the source's"
        )
    if kind.written_counts(before.controls) != kind.written_counts(result.controls):
        return Return(
            Cost.RESTART, "its owner sets the source's replica count, which is not the one that runs"
        )
    return Return(Cost.NONE, "its owner takes it back without a restart")


def _keeps_endpoints(workload: str, namespace: str, lives: Mapping[ObjectName, Object]) -> bool:
    """Return whether the source's selectors match the pods that the rewritten ones do."""
    return all(
        mapping(at(restore_source_spec(live), "spec", "selector")).items()
        <= mapping(at(live, "spec", "selector")).items()
        for name, live in lives.items()
        if (name.kind, name.namespace) == ("Service", namespace)
        and at(live, "metadata", "annotations", FOLLOWS) == workload
    )

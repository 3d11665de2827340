"""Find and count the pods of a Deployment. Each pod is a replica."""

from collections.abc import Mapping, Sequence

from gitops_rollout.api.json_values import Object, at, mapping, text, with_at
from gitops_rollout.api.workload import Spec
from gitops_rollout.kinds.deployment.check import check_deployment
from gitops_rollout.kinds.deployment.manifest import COMPONENT, template_of
from gitops_rollout.kinds.deployment.restarts import without_restart_marks
from gitops_rollout.kinds.observation.observer import DesiredReplicas, PodMembership, WorkloadObserver
from gitops_rollout.kinds.observation.owner_label import HASH_LABEL, OWNER_LABEL
from gitops_rollout.kinds.protocol import DEFAULT_REPLICAS
from gitops_rollout.kinds.rendering.metadata import OUR_PREFIX, clean_live_template
from gitops_rollout.kinds.validation.upstream import LIVE_RULES
from gitops_rollout.kinds.values import read_count, without


class DeploymentObserver(WorkloadObserver):
    """The `WorkloadObserver` for Deployment."""

    definition = ""

    def pods(self, name: str) -> Mapping[str, str]:
        return {OWNER_LABEL: name}

    def selector_of(self, pods: Sequence[Object]) -> Mapping[str, str]:
        hashes = {text(at(pod, "metadata", "labels", HASH_LABEL)) for pod in pods}
        return {HASH_LABEL: hashes.pop()} if len(hashes) == 1 else {}

    def member(self, pod: Object, published: Object) -> PodMembership | None:  # noqa: ARG002
        return PodMembership(COMPONENT, text(at(pod, "metadata", "name")))

    def desired_replicas(self, published: Object, live: Object) -> Mapping[str, DesiredReplicas]:
        written = at(published, "spec", "replicas")
        count = read_count(at(live, "spec", "replicas") if written is None else written, DEFAULT_REPLICAS)
        return {COMPONENT: DesiredReplicas(count)}

    def pods_per_replica(self, text: Object, published: Object) -> Mapping[str, int]:  # noqa: ARG002
        return {COMPONENT: 1}

    def replica_spans_components(self, published: Object) -> bool:  # noqa: ARG002
        return True

    def read(self, live: Object) -> Spec | None:
        if any(name.startswith(OUR_PREFIX) for name in mapping(at(template_of(live), "metadata", "labels"))):
            live = _without_key(live, ("spec", "selector", "matchLabels"), OWNER_LABEL)
            live = _without_key(live, ("spec", "template", "metadata", "labels"), OWNER_LABEL)
        live = with_at(live, ("spec", "template"), clean_live_template(without_restart_marks(live)))
        return check_deployment(live, "", (), LIVE_RULES).spec

    def describe_update(self, live: Object) -> str:
        total, updated = (read_count(at(live, "status", name), 0) for name in ("replicas", "updatedReplicas"))
        return f"only {updated} of its {total} pods run its template" if updated < total else ""

    def template(self, text: Object, pod: Object) -> Object:  # noqa: ARG002
        return template_of(text)


def _without_key(value: Object, path: tuple[str, ...], key: str) -> Object:
    entries = mapping(at(value, *path))
    return with_at(value, path, without(entries, (key,))) if key in entries else value

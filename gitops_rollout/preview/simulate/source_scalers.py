"""The Dynamo planners and the autoscalers that a simulated source has."""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, ReplicasFrom
from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.planner.state.inputs import Desired
from gitops_rollout.planner.state.model import State
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.reconcile.objects.autoscalers import follow_workload
from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.protocol import Kind

MAX_LOAD = 8


def has_scalers(kind: Kind, desired: Desired) -> bool:
    """Return whether a source has a planner, or autoscalers that a parallel rollout has to move."""
    if desired.spec is None:
        return False
    policy = desired.policy or BUILT_IN_POLICY
    kind = kind.under(policy.strategy)
    controls = desired.spec.controls
    is_autoscaled = policy.replicas_from is ReplicasFrom.CLUSTER or bool(kind.adapter_components(controls))
    has_planner = bool(kind.planned_components(desired.spec.text, controls))
    return has_planner or (kind.parallel is not None and is_autoscaled)


def render_users_autoscalers(kind: Kind, key: WorkloadKey, state: State) -> Iterator[Manifest]:
    """Yield the autoscalers that users of a parallel rollout have in their source, as they are published."""
    controls = state.accepted.controls
    components = set(kind.adapter_components(controls)).difference(*state.planned.values())
    if WHOLE in kind.counts(controls) and state.accepted.parsed_policy.replicas_from is ReplicasFrom.CLUSTER:
        components = {WHOLE}
    for component in sorted(components if state.graphs else ()):
        name = targets.scale_target_name(key.name, component)
        written: Object = {
            "apiVersion": targets.API_VERSIONS[targets.HPA],
            "kind": targets.HPA,
            "metadata": {"name": name, "namespace": key.namespace},
            "spec": {
                "scaleTargetRef": {
                    "apiVersion": kind.api_versions[0],
                    "kind": key.kind if component == WHOLE else targets.ADAPTER,
                    "name": name,
                },
                "minReplicas": 1,
                "maxReplicas": MAX_LOAD,
            },
        }
        (target,) = targets.find_targets(written)
        value = targets.with_source_spec(follow_workload(written, target, key, state, component), written)
        yield Manifest(repr(value).encode(), value)

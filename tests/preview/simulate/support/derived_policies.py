"""Workloads with no policy, or the shortest, in drawn surroundings from which the service derives one."""

from dataclasses import dataclass

from gitops_rollout.api.controllers import Dynamo, Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.defaults import manifests
from tests.defaults.goal import STRATEGIES
from tests.reconcile.support.deployments import dump

_KINDS = {
    "serving": "ModelServing",
    "multi-node": "ModelServing",
    "graph": manifests.GRAPH,
    "deployment": "Deployment",
}


@dataclass(frozen=True, kw_only=True)
class Setup:
    way: str
    """The objects through which clients reach the workload."""
    is_named: bool
    """Whether a RevisionRollout names it, without any other field."""
    strategy: str
    kthena: Kthena
    dynamo: Dynamo
    observes: bool
    has_metrics: bool


def draw_setup(rng, kind):
    observes = rng.random() < 0.9
    return Setup(
        way=rng.choice(("none", "Service", "HTTPRoute", *(() if kind == "graph" else ("ModelRoute",)))),
        is_named=kind == "deployment" or rng.random() < 0.5,
        strategy=rng.choice([*STRATEGIES]) if kind == "deployment" else "default",
        kthena=rng.choice((Kthena.V1_0, Kthena.V1_1)),
        dynamo=rng.choice((Dynamo.MANAGED, Dynamo.GROVE)),
        observes=observes,
        has_metrics=observes and rng.random() < 0.5,
    )


def _render_workload(kind, tag, replicas, gpus, strategy):
    value = manifests.workload(_KINDS[kind], tag, replicas, **STRATEGIES[strategy])
    if kind == "multi-node":
        for role in value["spec"]["template"]["roles"]:
            role |= {"workerReplicas": 1, "workerTemplate": manifests.pod(tag)}
    return dump(value).replace("nvidia.com/gpu: 1", f"nvidia.com/gpu: {gpus}")


def build_source(name, kind, replicas, setup, *, gpus=(1, 1), new_replicas=None):
    """`gpus` are those of a pod before and after the commit."""

    def rename(text):
        return text.replace("chat", name).encode()

    workloads = {
        BEFORE: rename(_render_workload(kind, "a", replicas, gpus[0], setup.strategy)),
        AFTER: rename(_render_workload(kind, "b", new_replicas or replicas, gpus[1], setup.strategy)),
    }
    files = {}
    if way_in := manifests.way_in(_KINDS[kind], setup.way):
        files["route.yaml"] = rename(dump(*way_in))
    if setup.is_named:
        files["policy.yaml"] = rename(dump(manifests.policy(_KINDS[kind])))
    return SimulatedSource(
        workloads,
        dict.fromkeys(workloads, "workload.yaml"),
        files,
        setup.kthena,
        dynamo=setup.dynamo,
        observes=setup.observes,
        has_metrics=setup.has_metrics,
    )

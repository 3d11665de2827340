"""The simulated Dynamo operator.

A DynamoGraphDeployment is a graph of components, and each component runs as a Deployment. All workers of a
graph share one hash, their generation. They register in a Dynamo namespace made of the graph's prefix and
that hash, and routers discover them by the prefix. A worker serves once it is Ready; a router must also find
a worker of every worker component. A pod's template is identified by `made_from`, which is `component@hash`.

Updates and rollbacks differ by how the operator runs the graph (managed, LeaderWorkerSet, Grove, or with the
proposed `spec.rollout` partitions). `DynamoOperator.version` selects that behaviour.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.controllers import Dynamo as DynamoMode
from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.deployment import (
    PodChanges,
    Replica,
    age_replicas,
    plan_keeping_old_pods,
    plan_partitioned_update,
    plan_replace_all,
    plan_update,
)
from gitops_rollout.preview.simulate.controllers.dynamo_spec import (
    ComponentKey,
    DesiredComponent,
    component_templates,
    read_components,
)
from gitops_rollout.preview.simulate.controllers.protocol import (
    DOWN,
    Death,
    DeathCause,
    Pod,
    PodMember,
    ReachableWorkers,
)
from gitops_rollout.preview.simulate.controllers.webhooks import graph_refusals
from gitops_rollout.workloads.dynamograph.controllers import CONTROLLERS, OperatorBehavior
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.schema import KIND

_LEADER_WORKER_SET = "leaderworkerset.sigs.k8s.io"


@dataclass
class DynamoOperator:
    """Implements `SimulatedController`, which documents the methods, for DynamoGraphDeployments."""

    startup_ticks: int = 2
    """The number of ticks that a new pod needs to become ready."""
    version: OperatorBehavior = CONTROLLERS[DynamoMode.PROPOSAL]
    kind: str = KIND
    autoscaler_replicas: int | None = None
    """The autoscaler's replica count, which applies to components with a scaling adapter."""
    running: dict[ComponentKey, tuple[Replica, ...]] = field(default_factory=dict)
    deaths: list[Death] = field(default_factory=list)
    prunes: bool = False
    """Whether the CRD lacks spec.rollout, so that the API server drops it."""
    strays: frozenset[int] = frozenset()
    previous_templates: dict[ComponentKey, str] = field(default_factory=dict)
    """The template that each component ran before the current update."""
    recorded: dict[str, str] = field(default_factory=dict)
    """The last worker generation of each graph that was completely rolled out."""
    _desired: dict[ComponentKey, DesiredComponent] = field(default_factory=dict)
    """The desired state of each component at the last tick."""
    _dead: dict[ComponentKey, frozenset[str]] = field(default_factory=dict)
    """The templates of pods that died, by component, until the component has recovered."""
    _next_uid: int = 0
    """The next pod UID."""
    _parsed: dict[Manifest, tuple[DesiredComponent, ...]] = field(default_factory=dict)
    """A cache of parsed manifests."""
    _templates: dict[tuple[ComponentKey, str], DesiredComponent] = field(default_factory=dict)
    _pods_cache: tuple[tuple[Pod, ...], tuple[ReachableWorkers, ...]] | None = None
    """A cache of `pods` and `reach`, cleared whenever a pod changes."""

    def tick(self, objects: Sequence[Manifest]) -> bool:
        before = dict(self.running)
        desired = {component.key: component for manifest in objects for component in self._read(manifest)}
        self._desired = desired
        for key in [key for key in self.running if key not in desired]:
            self._delete_pods(key, [(replica, DeathCause.SCALED) for replica in self.running[key]])
            self.running.pop(key)
            self._dead.pop(key, None)
            self.previous_templates.pop(key, None)
        for key, component in desired.items():
            self._reconcile(key, component)
        self._record_completed_updates()
        self._pods_cache = None
        return before != self.running

    @property
    def pods(self) -> tuple[Pod, ...]:
        pods, _ = self._pods_and_reach()
        return pods

    @property
    def reach(self) -> tuple[ReachableWorkers, ...]:
        _, reach = self._pods_and_reach()
        return reach

    @property
    def hurt(self) -> frozenset[str]:
        return frozenset().union(*self._dead.values())

    def refusal(self, before: Manifest | None, new: Manifest) -> str:
        """Return the webhook's error for a replica count, or a restart during a rolling update, else ""."""
        if error := next(graph_refusals(new.value), ""):
            return error
        is_updating = any(
            component.is_worker and self.recorded.get(graph) != _generation(component.deployment.made_from)
            for (graph, _), component in self._desired.items()
            if graph == new.object_name
        )
        if before is None or self.version.accepts_restart_during_update or not is_updating:
            return ""
        old_id, new_id = (at(manifest.value, "spec", "restart", "id") for manifest in (before, new))
        why = f'"{new_id}": cannot be changed while a rolling update is InProgress'
        return f"spec.restart.id: Invalid value: {why}" if old_id != new_id else ""

    def tidy(self) -> bool:
        """Delete the old worker generations that an update left running; return whether there were any."""
        if self.version.deletes_old_workers:
            return False
        earlier_deaths = len(self.deaths)
        for key, replicas in self.running.items():
            desired = self._desired[key]
            for replica in replicas:
                if desired.is_worker and replica.made_from != desired.deployment.made_from:
                    self._delete_pods(key, [(replica, DeathCause.SCALED)])
        self._pods_cache = None
        return len(self.deaths) > earlier_deaths

    def upgrade(self) -> bool:
        return False

    def die(self, uid: int) -> None:
        for key, replicas in list(self.running.items()):
            dead = [replica for replica in replicas if replica.uid == uid]
            if dead:
                self._delete_pods(key, [(replica, DeathCause.DIED) for replica in dead])
                self._dead[key] = self._dead.get(key, frozenset()) | {dead[0].made_from}
        self._pods_cache = None

    def set_ready(self, uid: int, *, ready: bool) -> None:
        ticks_to_ready = 0 if ready else DOWN
        for key, replicas in self.running.items():
            self.running[key] = tuple(
                replace(pod, ticks_to_ready=ticks_to_ready) if pod.uid == uid else pod for pod in replicas
            )
        self._pods_cache = None

    def members(self, pod: Pod) -> list[PodMember]:
        component_spec = self._templates[(pod.graph, pod.component), pod.made_from]
        name = f"{pod.graph}-{pod.component}".lower()
        pods = (
            component_spec.role_pods
            or [(component_spec.labels, component_spec.pod_spec)] * component_spec.nodes
        )
        return [
            PodMember(
                f"{name}-{pod.uid}-{node}",
                {**labels, **self._group_labels(pod, node)},
                spec,
            )
            for node, (labels, spec) in enumerate(pods)
        ]

    def _group_labels(self, pod: Pod, node: int) -> dict[str, str]:
        """Return the labels by which Grove or a LeaderWorkerSet marks one pod of a replica."""
        component = pod.component.lower()
        if self.version.mode is not DynamoMode.GROVE:
            return {
                f"{_LEADER_WORKER_SET}/name": f"{pod.graph}-{component}",
                f"{_LEADER_WORKER_SET}/group-index": str(pod.uid),
                f"{_LEADER_WORKER_SET}/worker-index": str(node),
            }
        group = f"{pod.graph}-0-{component}"
        return {
            "grove.io/podcliquescalinggroup": group,
            "grove.io/podcliquescalinggroup-replica-index": str(pod.uid),
            "grove.io/podclique": f"{group}-{pod.uid}-{component}-{'wkr' if node else 'ldr'}",
        }

    def live_object(self, manifest: Manifest) -> Object:
        graph = GraphManifest(manifest.value)
        spec = graph.spec
        if self.autoscaler_replicas is not None:
            counts = self.wanted(manifest)
            scaled: Object = {
                part.name: {"replicas": counts[part.name], **part.as_written} for part in graph.components()
            }
            spec = (
                {**spec, "services": scaled}
                if graph.is_v1alpha1
                else {**spec, "components": [*scaled.values()]}
            )
        rollout: Object = {"stableRevision": self.recorded.get(graph.name)}
        return {
            **graph.value,
            "spec": spec,
            "status": {"rollout": rollout} if self.version.has_partitions else {},
        }

    def controller_revisions(self, owner: Object) -> list[Object]:  # noqa: ARG002  # the operator keeps none
        return []

    def scale(self, replicas: int) -> None:
        self.autoscaler_replicas = replicas
        self._parsed.clear()

    def made_from(self, published: Object) -> Mapping[str, str]:
        return {
            name: template for name, (_, template) in component_templates(GraphManifest(published)).items()
        }

    def labels(self, pod: Pod) -> Mapping[str, Json]:
        return self._templates[(pod.graph, pod.component), pod.made_from].labels

    def wanted(self, manifest: Manifest) -> Mapping[str, int]:
        return {component.name: component.deployment.replicas for component in self._read(manifest)}

    def kept(self, manifest: Manifest) -> Mapping[str, int]:
        return {component.name: component.partition or 0 for component in self._read(manifest)}

    def least(self, manifest: Manifest) -> Mapping[str, int]:
        return {
            component.name: 0
            if component.deployment.recreate
            else max(0, component.deployment.replicas - component.deployment.max_unavailable)
            for component in self._read(manifest)
        }

    def _read(self, manifest: Manifest) -> tuple[DesiredComponent, ...]:
        if manifest not in self._parsed:
            self._parsed[manifest] = tuple(
                read_components(GraphManifest(manifest.value), self.autoscaler_replicas)
            )
            if not self.version.surges:
                self._parsed[manifest] = tuple(map(_without_surge, self._parsed[manifest]))
            for component in self._parsed[manifest]:
                self._templates.setdefault((component.key, component.deployment.made_from), component)
        return self._parsed[manifest]

    def _reconcile(self, key: ComponentKey, component_spec: DesiredComponent) -> None:
        """Advance one component by a tick: age its pods, then delete and create some."""
        deployment, replicas = component_spec.deployment, age_replicas(self.running.get(key, ()))
        self.running[key] = replicas
        previous_template = self.previous_templates.setdefault(key, deployment.made_from)
        ignores_partitions = self.prunes or not self.version.has_partitions
        partition = None if ignores_partitions else component_spec.partition
        # A pause freezes the current split, as if the partition were the number of previous pods. It waits
        # until the pod count is the desired one, so a surge or scaling finishes first.
        if component_spec.paused and not ignores_partitions and len(replicas) == deployment.replicas:
            partition = sum(replica.made_from == previous_template for replica in replicas)
        partitioned = partition is not None and previous_template != deployment.made_from
        changes = (
            plan_partitioned_update(deployment, previous_template, partition or 0, replicas)
            if partitioned
            else self._plan_unpartitioned(component_spec, replicas)
        )
        self._delete_pods(key, changes.to_delete)
        for made_from, count in (
            (previous_template, changes.create_previous),
            (deployment.made_from, changes.create_new),
        ):
            self.running[key] += tuple(
                Replica(self._next_uid + offset, made_from, self.startup_ticks) for offset in range(count)
            )
            self._next_uid += count
        # The update is over once no other template runs and no partition could bring one back.
        if partition is None and {replica.made_from for replica in self.running[key]} <= {
            deployment.made_from
        }:
            self.previous_templates[key] = deployment.made_from
        ready = [
            replica
            for replica in self.running[key]
            if replica.ticks_to_ready == 0 and replica.made_from == deployment.made_from
        ]
        # The component has recovered from any pod deaths.
        if len(ready) >= deployment.replicas:
            self._dead.pop(key, None)

    def _plan_unpartitioned(
        self, component_spec: DesiredComponent, replicas: Sequence[Replica]
    ) -> PodChanges:
        """Plan the update of a component that has no partition."""
        if component_spec.is_worker and not self.version.deletes_old_workers:
            return plan_keeping_old_pods(component_spec.deployment, replicas)
        # The spec asks for the last completed generation, so any other workers are of an abandoned update.
        rolling_back = self.recorded.get(component_spec.graph_name) == _generation(
            component_spec.deployment.made_from
        )
        if component_spec.is_worker and rolling_back and not self.version.rolls_back_gradually:
            return plan_replace_all(component_spec.deployment, replicas)
        return plan_update(component_spec.deployment, replicas)

    def _record_completed_updates(self) -> None:
        """Record the new generation of each graph whose workers are all updated and ready."""
        workers_by_graph: dict[str, list[DesiredComponent]] = {}
        for component in self._desired.values():
            if component.is_worker:
                workers_by_graph.setdefault(component.graph_name, []).append(component)
        self.recorded = {
            graph: generation for graph, generation in self.recorded.items() if graph in workers_by_graph
        }
        for graph, workers in workers_by_graph.items():
            target = _generation(workers[0].deployment.made_from)
            # A new graph's first generation is recorded at once.
            if graph not in self.recorded or all(map(self._is_rolled_out, workers)):
                self.recorded[graph] = target

    def _is_rolled_out(self, component_spec: DesiredComponent) -> bool:
        new = [
            replica
            for replica in self.running[component_spec.key]
            if replica.made_from == component_spec.deployment.made_from
        ]
        old = len(self.running[component_spec.key]) - len(new)
        ready = sum(replica.ticks_to_ready == 0 for replica in new)
        return ready >= component_spec.deployment.replicas and (
            not old or not self.version.deletes_old_workers
        )

    def _delete_pods(self, key: ComponentKey, to_delete: Sequence[tuple[Replica, DeathCause]]) -> None:
        uids = {replica.uid for replica, _ in to_delete}
        self.deaths += [
            Death(self._pod(key, replica, ready=replica.ticks_to_ready == 0), why)
            for replica, why in to_delete
        ]
        self.running[key] = tuple(replica for replica in self.running[key] if replica.uid not in uids)

    def _pod(self, key: ComponentKey, replica: Replica, *, ready: bool) -> Pod:
        graph, component = key
        is_planner = self._templates[key, replica.made_from].type == "planner"
        return Pod(replica.uid, graph, component, replica.made_from, ready, is_planner=is_planner)

    def _pods_and_reach(self) -> tuple[tuple[Pod, ...], tuple[ReachableWorkers, ...]]:
        """Return all pods and the workers that each router finds. A router without workers is not ready."""
        if self._pods_cache is None:
            by_namespace, pods, reach = self._workers_by_namespace(), [], []
            for key in sorted(self.running):
                for replica in self.running[key]:
                    component_spec = self._desired[key]
                    pod = self._pod(key, replica, ready=replica.ticks_to_ready == 0)
                    if component_spec.is_router:
                        reachable = tuple(
                            workers
                            for namespace, workers in by_namespace.items()
                            if namespace.startswith(component_spec.discovery_prefix)
                        )
                        complete = any(
                            self._has_all_components(component_spec, workers) for workers in reachable
                        )
                        # It cannot serve, but a frontend stays Ready in Kubernetes (`lacks_workers`).
                        if pod.ready and not complete:
                            pod = replace(pod, ready=False, lacks_workers=component_spec.type == "frontend")
                        reach.append(ReachableWorkers(pod, reachable))
                    pods.append(pod)
            self._pods_cache = tuple(pods), tuple(reach)
        return self._pods_cache

    def _workers_by_namespace(self) -> dict[str, tuple[Pod, ...]]:
        """Return the ready workers by the Dynamo namespace in which they are registered."""
        by_namespace: dict[str, tuple[Pod, ...]] = {}
        for key, replicas in sorted(self.running.items()):
            for replica in replicas if self._desired[key].runs_model else ():
                if replica.ticks_to_ready == 0:
                    namespace = self._desired[key].namespace(replica.made_from)
                    by_namespace[namespace] = (
                        *by_namespace.get(namespace, ()),
                        self._pod(key, replica, ready=True),
                    )
        return by_namespace

    def _has_all_components(self, router: DesiredComponent, workers: tuple[Pod, ...]) -> bool:
        """Return whether `workers` covers every worker component of the graph that the router uses."""
        engines = {
            name: component
            for (_, name), component in self._desired.items()
            if component.namespace_prefix == router.discovery_prefix and component.runs_model
        }
        required = {name for name, component in engines.items() if component.is_worker}
        return bool(engines) and required <= {pod.component for pod in workers}


def _generation(made_from: str) -> str:
    return made_from.rpartition("@")[2]


def _without_surge(component_spec: DesiredComponent) -> DesiredComponent:
    """Change the update strategy to maxSurge 0 and maxUnavailable 1."""
    return replace(
        component_spec, deployment=replace(component_spec.deployment, max_surge=0, max_unavailable=1)
    )

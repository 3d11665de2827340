"""A read-only Kubernetes API over the simulated world.

The simulator runs the production cluster observer. This module gives it the objects that a real API server
would return: applied manifests with status, generation and managed fields, pods, ControllerRevisions, the
workload's CRD, the nodes, and the pods of others that share its GPUs.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, with_at
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.preview.simulate.cluster import controller_counts
from gitops_rollout.preview.simulate.cluster.gateway import ROUTE
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.cluster.nodes import AMPLE_GPUS, choose_node
from gitops_rollout.preview.simulate.cluster.pod_status import PodStatus
from gitops_rollout.preview.simulate.cluster.scheduler import GRACE_PERIOD, Scheduler
from gitops_rollout.preview.simulate.controllers.protocol import Pod, PodMember
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.workloads.values import count_pod_gpus

_GATEWAY_CONTROLLER = "example.com/simulated-gateway"
_INFRASTRUCTURE: Mapping[str, Object] = {
    "Gateway": {"spec": {"gatewayClassName": "simulated"}},
    "GatewayClass": {"spec": {"controllerName": _GATEWAY_CONTROLLER}},
}
_AUTOSCALER: Object = {
    "manager": "autoscaler",
    "subresource": "scale",
    "fieldsV1": {"f:spec": {"f:replicas": {}, "f:components": {}, "f:services": {}}},
}
"""The autoscaler's managedFields entry.

It is always present, as if users had set up the autoscaler before handing the replicas over to it.
"""
_LACKS_WORKERS = "simulated/lacks-workers"


@dataclass(frozen=True)
class ApiView:
    """Implements the `Cluster` port. Namespaces are compared only for the pods of others."""

    world: World

    def live(self, api_version: str, kind: str, namespace: str, name: str) -> Object | None:  # noqa: ARG002
        if kind == "CustomResourceDefinition":
            return self._render_crd()
        manifest = self.world.snapshot.live.get((kind, name))
        if manifest is not None:
            return self._render(manifest)
        return self._external_pickers().get(name) if kind == "Service" else _INFRASTRUCTURE.get(kind)

    def _external_pickers(self) -> dict[str, Object]:
        """Return the Services of the pickers that users start themselves, as if they were on time."""
        state = self.world.snapshot.state
        return {
            pool.picker_name: {
                "metadata": {"name": pool.picker_name},
                "spec": {"ports": [{"port": pool.picker.port}]},
            }
            for pool in (state.routed.pools if state and state.routed else ())
            if pool.picker is not None and pool.picker.template is None
        }

    def _render_picker_slices(self) -> Iterator[Object]:
        """Yield an EndpointSlice for each running picker. A published one runs once it is applied."""
        deployments = [name for kind, name in self.world.snapshot.live if kind == "Deployment"]
        for name in (*deployments, *self._external_pickers()):
            yield {
                "metadata": {"labels": {"kubernetes.io/service-name": name}},
                "endpoints": [{"conditions": {"ready": True}}],
            }

    def listed(
        self,
        api_version: str,  # noqa: ARG002
        kind: str,
        namespace: str,
        labels: Mapping[str, str],
    ) -> tuple[Object, ...]:
        world = self.world
        if kind == "EndpointSlice":
            return tuple(self._render_picker_slices())
        if kind == "Pod":
            pods = (pod for pod in world.snapshot.pods if _matches(world.controller.labels(pod), labels))
            running = [value for pod in pods for value in self._render_pods(pod)]
            # A successor of the same name appears only once an evicted pod has gone.
            terminating = world.scheduler.terminating.values()
            evicted = [
                member.name for replica in terminating if replica.is_evicted for member in replica.members
            ]
            running = [pod for pod in running if at(pod, "metadata", "name") not in evicted]
            others = (
                pod
                for pod in (() if labels else self._render_other_pods())
                if namespace in ("", at(pod, "metadata", "namespace"))
            )
            return (*running, *self._render_terminating_pods(labels, running), *others)
        if kind in ("NodePool", "Event"):
            return tuple(value for value in self._render_node_autoscaler() if value["kind"] == kind)
        if kind == "Node":
            if not world.may_list_nodes:
                raise NotReadable("nodes is forbidden")
            return tuple(self._render_nodes())
        objects = [
            self._render(manifest) for manifest in world.snapshot.live.values() if manifest.kind == kind
        ]
        if kind == "ControllerRevision":
            objects += self._render_controller_revisions()
        return tuple(value for value in objects if _matches(mapping(at(value, "metadata", "labels")), labels))

    def said(self, pod: Object, port: int, path: str) -> Json:  # noqa: ARG002
        """Answer as a frontend that lists one model for each component, and reports their readiness."""
        if path == "/v1/models":
            return {"data": [{"id": component} for component in self.world.snapshot.desired_replicas]}
        ready = not at(pod, "metadata", "annotations", _LACKS_WORKERS)
        return {"ready": ready} if path.endswith("/ready") else None

    def close(self) -> None:
        """Do nothing: there is no connection."""

    def _render(self, manifest: Manifest) -> Object:
        """Add the fields that the API server and the controllers write to an applied object."""
        kind, write, value = manifest.kind, self.world.writes[manifest.key], manifest.value
        managers: list[Json] = [
            {
                "manager": "gitops",
                "time": format_timestamp(write.time),
                "fieldsV1": {"f:metadata": {}, "f:spec": {}},
            }
        ]
        if kind == self.world.controller.kind:
            value = self.world.controller.live_object(self.world.cluster.stored(manifest))
            if self.world.is_controller_current:
                value = with_at(value, ("status", "observedGeneration"), write.generation)
            managers = self._add_scaler(manifest, mapping(managers[0]))
        elif kind in (ROUTE, "InferencePool"):
            value = {**value, "status": {"parents": self._render_parents(manifest)}}
        server_fields: Object = {"uid": write.uid, "generation": write.generation, "managedFields": managers}
        return {**value, "metadata": {**mapping(value.get("metadata")), **server_fields}}

    def _add_scaler(self, manifest: Manifest, applier: Object) -> list[Json]:
        """Return the managers of a workload object. A planner's counts have their true owners."""
        state = self.world.snapshot.state
        value = manifest.value
        has_planner = self.world.has_scalers and bool(controller_counts.list_planners(value))
        if not has_planner and (state is None or manifest.object_name not in state.planned):
            return [applier, _AUTOSCALER]
        applied = controller_counts.render_owned_fields(
            value, controller_counts.read_applied(value), owns_spec=True
        )
        scaled = self.world.cluster.scaled.get(manifest.key, {})
        managers: list[Json] = [{**applier, "fieldsV1": {"f:metadata": {}, "f:spec": applied}}]
        if scaled:
            fields = controller_counts.render_owned_fields(value, scaled, owns_spec=False)
            managers.append({"manager": "planner", "fieldsV1": {"f:spec": fields}})
        return managers

    def _render_parents(self, manifest: Manifest) -> list[Json]:
        """Return the gateway's status of a route or pool. It lags until the route is programmed."""
        snapshot = self.world.snapshot
        route = snapshot.programmed_route
        if route is None:
            return []
        behind = manifest.kind == ROUTE and manifest is not route
        generation = self.world.writes[manifest.key].generation - behind
        conditions: list[Json] = [
            {"type": name, "status": str(is_true), "observedGeneration": generation}
            for name, is_true in (
                ("Accepted", True),
                ("ResolvedRefs", route.backends <= snapshot.live.keys()),
            )
        ]
        return [
            {"parentRef": parent, "controllerName": _GATEWAY_CONTROLLER, "conditions": conditions}
            for parent in sequence(at(route.value, "spec", "parentRefs"))
        ]

    def _render_pods(self, pod: Pod) -> Iterator[Object]:
        status = self.world.pod_statuses[pod.uid]
        annotations: Object = {_LACKS_WORKERS: "true"} if pod.lacks_workers else {}
        placed = self.world.scheduler.partly_placed.get(pod.uid)
        for member in self.world.controller.members(pod):
            own_status = replace(status, is_pending=False) if placed and member in placed.members else status
            yield self._render_pod(
                member, pod.uid, own_status, {"annotations": {**annotations, **member.annotations}}
            )

    def _render_terminating_pods(self, labels: Mapping[str, str], running: list[Object]) -> Iterator[Object]:
        """Yield the deleted pods that still hold GPUs, unless a successor has taken their name."""
        names = [at(pod, "metadata", "name") for pod in running]
        for uid, replica in self.world.scheduler.terminating.items():
            evicted = replica.gone_at - GRACE_PERIOD if replica.is_evicted else None
            status = PodStatus(replica.created, replica.created, evicted=evicted)
            deletion: Object = {"deletionTimestamp": format_timestamp(replica.gone_at)}
            for member in replica.members:
                if member.name not in names and _matches(member.labels, labels):
                    yield self._render_pod(member, uid, status, deletion)

    def _render_pod(self, member: PodMember, uid: int, status: PodStatus, more_metadata: Object) -> Object:
        metadata: Object = {
            "name": member.name,
            "namespace": self.world.location.key.namespace,
            "uid": f"{member.name}-{uid}",
            "creationTimestamp": format_timestamp(status.created),
            "labels": dict(member.labels),
            **more_metadata,
        }
        if member.replica_set:
            metadata["ownerReferences"] = [
                {"kind": "ReplicaSet", "name": member.replica_set, "controller": True}
            ]
        spec = {"priority": 0, **member.spec}
        if not status.is_pending:
            spec = {"nodeName": choose_node(self.world.source.nodes, spec).name, **spec}
        return {"metadata": metadata, "spec": spec, "status": status.render(member.spec)}

    def _render_other_pods(self) -> Iterator[Object]:
        """Yield the pods of the pool's other workloads and of other teams."""
        pool = self.world.scheduler.pool
        if pool is None:
            return
        for scheduler in pool.schedulers:
            if scheduler is not self.world.scheduler:
                yield from self._render_sibling_pods(scheduler)
        for pod in pool.foreign_pods:
            container: Object = {"name": "job", "resources": {"limits": {"nvidia.com/gpu": pod.gpus}}}
            status = PodStatus(pod.created, pod.created, ready=True, is_pending=pod.ends_at is None)
            member = PodMember(pod.name, {}, {"containers": [container]})
            yield self._render_pod(member, 0, status, {"namespace": "other-team"})

    def _render_sibling_pods(self, scheduler: Scheduler) -> Iterator[Object]:
        for uid, replica in (scheduler.placed | scheduler.pending | scheduler.terminating).items():
            metadata: Object = {"namespace": scheduler.namespace}
            if uid in scheduler.terminating:
                metadata["deletionTimestamp"] = format_timestamp(replica.gone_at)
            placed = scheduler.partly_placed[uid].members if uid in scheduler.partly_placed else ()
            for member in replica.members:
                is_pending = uid in scheduler.pending and member not in placed
                status = PodStatus(replica.created, replica.created, ready=True, is_pending=is_pending)
                yield self._render_pod(member, uid, status, metadata)

    def _render_nodes(self) -> Iterator[Object]:
        """Yield the nodes. Each has the GPUs that its pods hold, and all the free ones."""
        pool = self.world.scheduler.pool
        pods = self.listed("v1", "Pod", "", {}) if pool is not None else ()
        for node in self.world.source.nodes:
            held = sum(count_pod_gpus(pod) for pod in pods if at(pod, "spec", "nodeName") == node.name)
            yield node.render(AMPLE_GPUS if pool is None else max(0, held + pool.free))

    def _render_node_autoscaler(self) -> Iterator[Object]:
        """Yield the pool that an autoscaler may enlarge, and its event for each pod that gets a new node."""
        world = self.world
        pool = world.scheduler.pool
        if pool is None or pool.node_delay is None:
            return
        yield world.source.nodes[0].render_pool()
        if pool.node_due is None:
            return
        for uid, replica in world.scheduler.pending.items():
            for member in () if replica.fits_no_node else replica.members:
                yield {
                    "kind": "Event",
                    "metadata": {"name": f"{member.name}.scale-up"},
                    "involvedObject": {"kind": "Pod", "name": member.name, "uid": f"{member.name}-{uid}"},
                    "reason": "TriggeredScaleUp",
                    "lastTimestamp": format_timestamp(pool.node_due - pool.node_delay),
                }

    def _render_controller_revisions(self) -> Iterator[Object]:
        for (kind, name), write in self.world.writes.items():
            if kind == self.world.controller.kind:
                owner: Object = {"kind": kind, "name": name, "uid": write.uid, "controller": True}
                yield from self.world.controller.controller_revisions(owner)

    def _render_crd(self) -> Object:
        """Return the part of the workload's CRD that says whether it keeps spec.rollout."""
        fields: Object = (
            {} if self.world.controller.prunes else {"rollout": {"properties": {"components": {}}}}
        )
        schema: Object = {"openAPIV3Schema": {"properties": {"spec": {"properties": fields}}}}
        return {"spec": {"versions": [{"storage": True, "schema": schema}]}}


def _matches(labels: Mapping[str, Json], selector: Mapping[str, str]) -> bool:
    """Return whether labels match a selector. An empty value only requires the label to exist."""
    return all(name in labels and value in ("", labels[name]) for name, value in selector.items())

"""Choose the pod of each revision that the probe calls. No I/O.

It is a Ready pod of the workload that the route would send requests to, at the route's port, which may be a
sidecar's. Without a route, the port is the one that a Service leads to, or else the model server's own.
No address ever comes from a user's file.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import ip_address

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.probe.client_ports import ClientPort, list_ports
from gitops_rollout.checks.probe.tls import Tls
from gitops_rollout.planner.state.facts import ObservedPod, PodState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.workloads.modelserving.observation.metrics import PHASE_LABEL
from gitops_rollout.workloads.modelserving.observation.pod_labels import find_server_container
from gitops_rollout.workloads.observation.ports import PodPorts, find_server_port, is_for_metrics
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import list_exporters
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.routes.kthena.objects import pd_group
from gitops_rollout.workloads.routes.kthena.selection import needs_prefill_partner
from gitops_rollout.workloads.routes.pool_roles import Roles
from gitops_rollout.workloads.routes.pools import Pool


class NoTarget(Exception):
    """A revision has Ready pods, but none that may be called. The message has the remedy."""


class SharedFrontend(NoTarget):
    """The frontends may pass a request to stable's workers, for as long as those run."""


@dataclass(frozen=True, slots=True)
class Target:
    """A pod's address and port."""

    pod: str
    uid: str
    address: str
    port: int
    proves_loaded: bool = True
    """Whether the pod is counted as ready only once its model is loaded."""
    answers_alone: bool = True
    engine: Engine | None = None
    """The engine that the pod's images and commands name."""
    client_ports: tuple[ClientPort, ...] = ()
    engine_port: int = 0
    """The engine's own port, if it declares only one."""
    shared_node: str = ""
    """Its node, unless the pod has whole GPUs of its own."""
    prefill: str = ""
    """The address and port of a prefill pod of its pool, which a picker would name to its sidecar."""
    tls: Tls | None = field(default=None, kw_only=True)
    key: str = field(default="", kw_only=True, repr=False)
    """Its own API key, in place of the client's."""
    path: str = field(default="", kw_only=True)
    """The part of its URLs before `/v1`."""
    has_v1: bool = field(default=True, kw_only=True)
    """If not, `path` leads to the API itself."""
    http_proxy: str | None = field(default=None, kw_only=True, repr=False)
    may_load: bool = field(default=True, kw_only=True)
    """Whether a request may make it load a model."""
    takes_logprobs: bool = field(default=False, kw_only=True)
    """Whether it may be asked for log-probabilities, whatever its engine is."""


@dataclass(frozen=True, slots=True)
class TargetFinder:
    """Finds the pods of one workload that can answer the probe."""

    kind: Kind
    key: WorkloadKey
    history: History
    state: State
    observed: Sequence[ObservedPod]
    live: Mapping[str, Object]
    """The workload's pods by name."""
    services: Mapping[str, Object] = field(default_factory=dict)
    """The Services of its namespace by name, as the source has them."""
    list_nodes: Callable[[], Sequence[Object]] = tuple
    tls: Tls | None = field(default=None, kw_only=True)
    """For all revisions alike, because the candidate must serve stable's clients."""

    def find(self, revision: str, turn: int = 0) -> Target | None:
        """Return a target, another one for each `turn`; None if no pod is ready. Raises NoTarget."""
        ready = [
            pod
            for pod in self.observed
            if pod.state is PodState.READY and revision in pod.revisions and pod.name in self.live
            if not pod.is_surge  # it may be deleted in the middle of the probe
        ]
        serving = [(pod, port) for pod in ready if (port := self._serving_port(revision, pod))]
        is_stable = revision == self.state.stable
        if not serving and (not ready or is_stable):
            return None
        if not serving:
            raise NoTarget("no pod has a known port for requests; declare the server's containerPort")
        own = [(pod, port) for pod, port in serving if not self._is_shared(pod)]
        if self._has_common_frontends(serving[0][0], revision):
            if is_stable:
                return None
            if any(self.state.stable in pod.revisions and not self._is_shared(pod) for pod in self.observed):
                raise SharedFrontend("its frontends also reach stable's workers; write strategy: Parallel")
            own = serving
        if not own:
            raise NoTarget(f"no pod that takes requests belongs to {revision} alone; write route or gateway")
        return self._target(revision, *own[turn % len(own)])

    def _is_shared(self, pod: ObservedPod) -> bool:
        return {self.state.stable, self.state.candidate} <= {*pod.revisions}

    def _has_common_frontends(self, pod: ObservedPod, revision: str) -> bool:
        """Return whether a pod is a frontend that finds the workers of both revisions."""
        state = self.state
        if state.candidate is None or state.has_route or state.graph(state.candidate) is not None:
            return False
        return self.kind.observed.readiness_port(self.live[pod.name], self.history[revision].text) is not None

    def ready_since(self, revision: str) -> str:
        """Return when a revision's last pod became Ready. A frontend may be much older than its workers."""
        pods = (
            pod.name for pod in self.observed if pod.state is PodState.READY and revision in pod.revisions
        )
        times = (
            text(at(condition, "lastTransitionTime"))
            for name in pods
            for condition in sequence(at(self.live.get(name), "status", "conditions"))
            if at(condition, "type") == "Ready"
        )
        return max(times, default="")

    def _serving_port(self, revision: str, observed: ObservedPod) -> int | None:
        pod, spec_text = self.live[observed.name], self.history[revision].text
        pool = routing.published_pool(self.kind, self.key, self.history, self.state, revision)
        name = routing.object_name(self.state, revision) or self.key.name
        endpoint = self.kind.endpoint(spec_text, name, observed.component)
        if pool is not None and pool.ours:
            # A prefill pod ends every request after one token.
            if self._is_prefill(revision, observed):
                return None
            decode = mapping(pd_group(pool.server or {}).get("decodeLabels"))
            return pool.port if _has_labels(pod, {**pool.selector, **decode}) else None
        # Without a pool of ours, call a Dynamo frontend, or else a model server.
        serves = any(
            component == observed.component
            and exporter.serves_requests
            and exporter.has_http_server
            and not exporter.prefill
            for component, exporter in list_exporters(self.kind, spec_text, name)
        )
        if not serves or (endpoint is not None and not _has_labels(pod, endpoint.labels)):
            return None
        frontend_port = self.kind.observed.readiness_port(pod, spec_text)
        if frontend_port is not None or endpoint is None:
            return frontend_port
        template = mapping(self.kind.observed.template(spec_text, pod))
        ports = list_ports(self.services, self.state, revision, pod, PodPorts.of_pod(pod, template, endpoint))
        called = [port.number for port in ports if port.number and not port.is_for_metrics]
        own = find_server_port(find_server_container(template))
        return called[0] if called and own not in called else own

    def _needs_prefill(self, revision: str, observed: ObservedPod) -> bool:
        """Return whether a pod is a decode role of a workload that has no pool to pair it."""
        exporters = dict(list_exporters(self.kind, self.history[revision].text, self.key.name))
        own = exporters.get(observed.component)
        is_server = own is not None and own.has_http_server and own.engine not in (Engine.VLLM, Engine.DYNAMO)
        return is_server and any(exporter.prefill for exporter in exporters.values())

    def _is_prefill(self, revision: str, observed: ObservedPod) -> bool:
        """Return whether a pod's role only prepares requests for the others in its pool."""
        route = routing.published_route(self.state)
        roles = Roles(self.kind, self.history[revision].text, self.key.name)
        return route is not None and bool(route.pool_roles) and observed.component in roles.prefill

    def _find_prefill(self, revision: str, pool: Pool) -> str:
        for observed in self.observed:
            pod = self.live.get(observed.name, {})
            address = text(at(pod, "status", "podIP"))
            if (
                observed.state is PodState.READY
                and _has_labels(pod, pool.selector)
                and self._is_prefill(revision, observed)
                and at(pod, "metadata", "labels", PHASE_LABEL) != "encode"
                and _is_pod_address(address)
            ):
                return f"[{address}]:{pool.port}" if ":" in address else f"{address}:{pool.port}"
        return ""

    def _target(self, revision: str, observed: ObservedPod, port: int) -> Target:
        pod, spec_text = self.live[observed.name], self.history[revision].text
        address, template = text(at(pod, "status", "podIP")), self.kind.observed.template(spec_text, pod)
        if not _is_pod_address(address):
            raise NoTarget(f"pod {observed.name} has no usable address; check the cluster's network plugin")
        containers = [mapping(container) for container in sequence(at(template, "spec", "containers"))]
        # A sidecar's readiness says nothing about the model.
        engines = [container for container in containers if infer_engine(container)] or containers[:1]
        # A Dynamo frontend counts as ready once it has found its workers.
        frontend_port = self.kind.observed.readiness_port(pod, spec_text)
        declared = [
            at(entry, "containerPort") for part in containers for entry in sequence(part.get("ports"))
        ]
        is_on_host = at(template, "spec", "hostNetwork") is True
        endpoint = self.kind.endpoint(spec_text, self.key.name, observed.component)
        pod_ports = PodPorts.of_pod(pod, template, endpoint)
        client_ports = tuple(
            found
            for found in list_ports(self.services, self.state, revision, pod, pod_ports)
            if not is_on_host or found.number in (None, *declared)
        )
        called = [found.number for found in client_ports if found.number and not found.is_for_metrics]
        if route_of(self.state).selects_pods and called and port not in called:
            # The route's settings name one port for all revisions, but clients follow the Service.
            port = port if pod_ports.find_listener(port) else called[0]
        own = [
            each.port
            for name, each in PodPorts(engines).list_declared()
            if not is_for_metrics({"name": name})
        ]
        if is_on_host and port not in (frontend_port, *declared):
            raise NoTarget(
                f"pod {observed.name} uses its node's network, where port {port} may be another program's; "
                "declare it as a containerPort"
            )
        pool = routing.published_pool(self.kind, self.key, self.history, self.state, revision)
        prefill = self._find_prefill(revision, pool) if pool is not None and pool.ours else ""
        # Without a sidecar that calls prefill, only vLLM's decode pods answer.
        is_unpaired = bool(prefill) and port in own and infer_engine([*engines]) is Engine.SGLANG
        if pool is None:
            is_unpaired = self._needs_prefill(revision, observed)
        return Target(
            observed.name,
            text(at(pod, "metadata", "uid")),
            address,
            port,
            proves_loaded=frontend_port is not None or all(map(_probes_health, engines)),
            answers_alone=not is_unpaired and (pool is None or not needs_prefill_partner(pool.server or {})),
            engine=infer_engine([*engines]),
            client_ports=client_ports,
            engine_port=own[0] if len(own) == 1 else 0,
            shared_node=self._find_shared_node(pod, containers),
            prefill=prefill,
            tls=self.tls,
        )

    def _find_shared_node(self, pod: Object, containers: Sequence[Object]) -> str:
        name = text(at(pod, "spec", "nodeName"))
        if not name or not _has_own_gpu(containers):
            return name
        nodes = (node for node in self.list_nodes() if at(node, "metadata", "name") == name)
        return name if any(map(_is_time_sliced, nodes)) else ""


def _is_time_sliced(node: Object) -> bool:
    """Such a node offers each GPU several times under the usual name, and does not divide its memory."""
    labels = mapping(at(node, "metadata", "labels"))
    return (
        labels.get("nvidia.com/gpu.sharing-strategy") == "time-slicing"
        or labels.get("cloud.google.com/gke-gpu-sharing-strategy") == "time-sharing"
    )


def _has_own_gpu(containers: Sequence[Object]) -> bool:
    """A pod without such a limit may still use a GPU, through its runtime class, a claim or a host path."""
    names = " ".join(name for each in containers for name in mapping(at(each, "resources", "limits")))
    return bool(re.search("/(gpu|mig-)", names)) and not re.search("shared|gpu-?(mem|core)", names)


def _has_labels(pod: Object, labels: Mapping[str, Json]) -> bool:
    return labels.items() <= mapping(at(pod, "metadata", "labels")).items()


def _probes_health(container: Object) -> bool:
    """Return whether the kubelet asks the server itself. An open port proves nothing."""
    probes = (mapping(container.get(name)) for name in ("readinessProbe", "startupProbe"))
    if infer_engine(container) is Engine.OLLAMA:  # it answers HTTP while it still pulls its models
        return any("exec" in probe for probe in probes)
    return any(probe and "tcpSocket" not in probe for probe in probes)


def _is_pod_address(address: str) -> bool:
    try:
        parsed = ip_address(address)
    except ValueError:
        return False
    return not (parsed.is_link_local or parsed.is_multicast or parsed.is_unspecified)

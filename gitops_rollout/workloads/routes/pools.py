"""Pools: the backends that a route sends each revision's traffic to.

A pool is an InferencePool, a Service or a ModelServer that selects the pods of one revision, in one role or
in several. Every revision gets a new pool. A published pool's selector never changes, which Kubernetes does
not enforce, and the pools of two revisions never select the same pod.

The pods are described by an `Endpoint`. They are normally selected by the revision label that the service
injects. Pods that predate the service are selected by a label that is read from the cluster, or named in
`adopt.revisionLabel`.
"""

import hashlib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.api.policy.gateway import Backend, Gateway, ModelRouting, Picker, PickerTemplate
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN, Revision
from gitops_rollout.workloads.routes.kthena import selection
from gitops_rollout.workloads.routes.kthena.objects import match_labels
from gitops_rollout.workloads.routes.metadata import with_copied
from gitops_rollout.workloads.routes.pool_roles import Roles

INFERENCE_GROUP = "inference.networking.k8s.io"
MAX_POOL_NAME_LENGTH = 50
"""The maximum length of a pool's name. Some gateways extend it to a Service name, which is limited to 63."""


@dataclass(frozen=True, slots=True)
class Pool:
    """The backend that selects one revision's serving pods."""

    name: str
    revision: str
    selector: Mapping[str, str]
    port: int
    backend: Backend
    picker: Picker | None = None
    """The InferencePool's endpoint picker: the Service that chooses a pod for each request."""
    server: Object | None = None
    """The ModelServer's spec, in which `selector` replaces the labels."""

    @property
    def ours(self) -> bool:
        """Return whether the service publishes this pool.

        A pool that an operator creates is only referenced, and its selector is unknown.
        """
        return bool(self.selector)

    @property
    def reference(self) -> Object:
        """Return the backendRef without a weight. An InferencePool defines its own port."""
        if self.backend is Backend.POOL:
            return {"group": INFERENCE_GROUP, "kind": "InferencePool", "name": self.name}
        return {"group": "", "kind": "Service", "name": self.name, "port": self.port}

    @property
    def item(self) -> str:
        """Return the pool's inventory entry, kind/name."""
        return f"{self.backend.value}/{self.name}"

    @property
    def filename(self) -> str:
        """Return the pool's file name in the workload's `traffic/` folder."""
        prefix = "pool" if self.backend is Backend.POOL else self.backend.value.lower()
        # The suffix is the hash that `with_unique_name` may have added after the revision.
        _, _, suffix = self.name.rpartition(self.revision)
        return f"{prefix}-{self.revision}{suffix}.yaml"

    @property
    def picker_template(self) -> PickerTemplate | None:
        """Return the template of the pool's endpoint picker, if the service publishes that."""
        return self.picker.template if self.picker is not None else None

    @property
    def picker_name(self) -> str:
        """Return the name of the endpoint picker's Service; empty without a picker."""
        if self.picker is None:
            return ""
        return f"{self.name.replace('.', '-')}-epp" if self.picker.template else self.picker.name

    def same(self, other: Pool) -> bool:
        """Return whether two pools are equal except for their names."""
        return replace(self, name="") == replace(other, name="")

    def differs_by_strategy(self, other: Pool) -> bool:
        """Return whether one merely adds the revision's label, which an object per revision does not need."""
        wide, narrow = sorted((self.selector.items(), other.selector.items()), key=len)
        return wide < narrow and self.same(replace(other, selector=self.selector))


@dataclass(frozen=True, slots=True)
class TrafficSplit:
    """The traffic split of a route. Without a `candidate`, stable gets everything."""

    stable: Pool
    candidate: Pool | None = None
    header: bool = False
    """Whether requests with the canary header go to the candidate."""
    weight: int = 0
    """The candidate's percentage of all other requests."""
    draining: Pool | None = None
    """A pool that the route names although its weight is 0."""

    @property
    def weighted_pools(self) -> list[tuple[Pool, int]]:
        """Return the pools that get traffic or drain, stable first. Their weights add up to 100."""
        if self.candidate is None:
            return [(self.stable, 100)]
        both = ((self.stable, 100 - self.weight), (self.candidate, self.weight))
        return [(pool, weight) for pool, weight in both if weight > 0 or pool is self.draining]


class NoPool(Exception):
    """No pool can be built for a revision. The message explains why, and how to fix it."""


def build_pool(
    kind: Kind, key: WorkloadKey, revision: Revision, gateway: Gateway, object_name: str = ""
) -> Pool:
    """Build a revision's pool, or raise `NoPool`. `object_name` defaults to the workload's name."""
    if gateway.model_routing is not None:
        endpoints = selection.role_endpoints(kind, revision.text, object_name or key.name)
        return _model_server_pool(key, revision, gateway, gateway.model_routing, endpoints)
    roles = Roles(kind, revision.text, object_name or key.name)
    members = roles.list_members(gateway.pool_roles) if gateway.pool_roles else [gateway.component]
    component = (
        gateway.component if gateway.component in members or not members else roles.choose_entry(members)
    )
    endpoint = kind.endpoint(revision.text, roles.object_name, component)
    if endpoint is None:
        raise NoPool(f"revision {revision.id} has no {component} that could serve requests")
    # The workload's operator creates an InferencePool for these pods itself.
    if endpoint.pool:
        return _operator_pool(revision, gateway, endpoint)
    held = {role: roles.endpoints[role] for role in members if role != component}
    selector = _select_roles(revision, gateway, {component: endpoint, **held})
    if held:
        selector |= _exclude_other_roles(revision, members, roles.endpoints)
    port = gateway.port or _default_port(revision, component, endpoint)
    picker = gateway.picker
    if picker is not None:
        picker = replace(picker, name=picker.name.replace("{revision}", revision.id))
    picker = picker if gateway.backend is Backend.POOL else None
    name = _pool_name(key, revision.id)
    if gateway.backend is Backend.SERVICE:
        name = name.replace(".", "-")  # a graph's name may have a dot, but a Service's may not
    return Pool(name, revision.id, selector, port, gateway.backend, picker)


def _select_roles(revision: Revision, gateway: Gateway, endpoints: Mapping[str, Endpoint]) -> dict[str, str]:
    """Return the labels that the entry pods of these roles have in common, in this revision alone."""
    for role, endpoint in endpoints.items():
        _require_controller_labels(revision, role, endpoint)
    own, *others = (
        _revision_selector(revision, replace(gateway, component=role), endpoint)
        for role, endpoint in endpoints.items()
    )
    if others and (selection.ROLE_HASH_LABEL in own or any(labels != own for labels in others)):
        raise NoPool(
            f"no label selects {' and '.join(sorted(endpoints))} of {revision.id} together: write strategy: "
            "Parallel, or do one rollout by whole groups without route first"
        )
    return {**_common_labels([endpoint.labels for endpoint in endpoints.values()]), **own}


def _exclude_other_roles(
    revision: Revision, members: Sequence[str], endpoints: Mapping[str, Endpoint]
) -> dict[str, str]:
    """Return the labels of the members' templates that keep all other roles out of their pool."""
    common = _common_labels([endpoints[role].template_labels for role in members])
    needed: dict[str, str] = {}
    for role in endpoints.keys() - members:
        lacking = common.items() - endpoints[role].template_labels.items()
        if not lacking:
            raise NoPool(
                f"no label of {revision.id} sets {' and '.join(members)} apart from {role}: give them one, "
                "or let your InferencePool select all of them"
            )
        needed.update(lacking)
    return dict(sorted(needed.items()))


def _common_labels(label_sets: Sequence[Mapping[str, str]]) -> dict[str, str]:
    first, *others = label_sets
    return {name: value for name, value in first.items() if all(other.get(name) == value for other in others)}


def _require_controller_labels(revision: Revision, component: str, endpoint: Endpoint) -> None:
    """Raise `NoPool` if a template overwrites one of the controller's labels, which a pool selects by."""
    for label, value in endpoint.labels.items():
        if endpoint.template_labels.get(label, value) != value:
            raise NoPool(f"the template of {component} in {revision.id} overwrites {label}: it has no pods")


def _model_server_pool(
    key: WorkloadKey,
    revision: Revision,
    gateway: Gateway,
    routing: ModelRouting,
    endpoints: Mapping[str, Endpoint],
) -> Pool:
    """Narrow the user's ModelServer to the entry pods of one revision, in all roles that it selects.

    `gateway.component` is not used, because the roles may have other names in each revision.
    """
    server = routing.server_for(revision.id)
    if why := selection.why_unservable(server, endpoints):
        raise NoPool(f"ModelServer {routing.server_name} does not fit {revision.id}: {why}")
    roles = selection.serving_roles(server, endpoints)
    selector = {label: text(value) for label, value in match_labels(server).items()}
    selector |= _select_roles(revision, gateway, {role: endpoints[role] for role in roles})
    port = at(server, "workloadPort", "port")
    name = _pool_name(key, revision.id)
    return Pool(
        name, revision.id, selector, port if isinstance(port, int) else 0, gateway.backend, server=server
    )


def _operator_pool(revision: Revision, gateway: Gateway, endpoint: Endpoint) -> Pool:
    if gateway.backend is not Backend.POOL:
        raise NoPool(
            f"{gateway.component} is an endpoint picker, and its operator creates the pool {endpoint.pool}: "
            "write backend: InferencePool"
        )
    return Pool(endpoint.pool, revision.id, {}, gateway.port or next(iter(endpoint.ports)), gateway.backend)


def _revision_selector(revision: Revision, gateway: Gateway, endpoint: Endpoint) -> Mapping[str, str]:
    """Return the label that identifies a revision's pods: the injected one, or `adopt.revisionLabel`."""
    if endpoint.shares_object:  # adopted pods have no label: see `publishable_selector`
        return revision.injection.labels_for(gateway.component)
    if endpoint.object_per_revision:
        return {}  # the labels of the revision's own object already identify its pods
    injected = revision.injection.labels_for(gateway.component)
    if injected:
        return injected
    if gateway.adopt is None:
        raise NoPool(
            f"the existing pods of {revision.id} have no revision label, and no observed cluster shows one "
            "of the controller's on all of them: name one under adopt.revisionLabel, or do one rollout "
            "without route and gateway first"
        )
    key, value = gateway.adopt
    if unfit := endpoint.why_label_unusable(key):
        raise NoPool(f"adopt.revisionLabel: {unfit}")
    if key not in endpoint.revision_labels and endpoint.template_labels.get(key) != value:
        raise NoPool(f"adopt.revisionLabel: no pod of {gateway.component} in {revision.id} has {key}={value}")
    return {key: value}


def _default_port(revision: Revision, component: str, endpoint: Endpoint) -> int:
    main_ports = endpoint.serving_ports
    if len(main_ports) == 1:
        return main_ports[0]
    declared = ", ".join(map(str, main_ports)) or "none"
    raise NoPool(f"write gateway.targetPort: {component} of {revision.id} declares {declared}")


def _pool_name(key: WorkloadKey, revision: str) -> str:
    room = MAX_POOL_NAME_LENGTH - len(revision) - 1
    if len(key.name) <= room:
        return f"{key.name}-{revision}"
    short_hash = hashlib.sha256(str(key).encode()).hexdigest()[:6]
    return f"{key.name[: room - 7]}-{short_hash}-{revision}"


def with_unique_name(pool: Pool, taken: Collection[Pool]) -> Pool:
    """Return an equal pool from `taken`, or else this pool under a name that none of them has.

    A name is never reused for a different selector.
    """
    same = next((other for other in taken if other.same(pool)), None)
    if same is not None:
        return same
    if all(other.name != pool.name for other in taken):
        return pool
    picker = pool.picker.to_json() if pool.picker is not None else str(None)
    content: list[Json] = [dict(pool.selector), pool.port, pool.backend.value, picker]
    content += [pool.server] if pool.server is not None else []
    suffix = f"-{hashlib.sha256(canonical_bytes(content)).hexdigest()[:6]}"
    stem, _, _ = pool.name.rpartition(f"-{pool.revision}")
    room = MAX_POOL_NAME_LENGTH - len(pool.revision) - 1 - len(suffix)
    return replace(pool, name=f"{stem[:room].rstrip('-')}-{pool.revision}{suffix}")


def pools_overlap(pool: Pool, other: Pool, other_endpoint: Endpoint | None) -> bool:
    """Return whether both pools could select the same pod. `other_endpoint` describes the pods of `other`."""
    # The selector of an operator's pool is unknown, so only the names can be compared.
    if not (pool.ours and other.ours):
        return pool.name == other.name
    conflicting = [key for key, value in pool.selector.items() if other.selector.get(key, value) != value]
    if conflicting or other_endpoint is None:
        return not conflicting
    extra = {key: value for key, value in pool.selector.items() if key not in other.selector}
    # A label that only the first selector has separates the pods, unless the other pods have the same value.
    # A revision label that the controller sets always has a different value.
    return all(
        other_endpoint.template_labels.get(key) == value and key not in other_endpoint.revision_labels
        for key, value in extra.items()
    )


def pool_metadata(key: WorkloadKey, pool: Pool, gateway: Gateway | None = None) -> Object:
    labels: Object = {**owner_labels(key), f"{LABEL_DOMAIN}/revision": pool.revision}
    metadata: Object = {"name": pool.name, "namespace": key.namespace, "labels": labels}
    return with_copied(metadata, gateway.backend_metadata) if gateway is not None else metadata


def owner_labels(key: WorkloadKey) -> Object:
    """Return the labels that mark an object as managed by this service for a workload."""
    return {
        "app.kubernetes.io/managed-by": "gitops-rollout",
        f"{LABEL_DOMAIN}/kind": key.kind,
        f"{LABEL_DOMAIN}/workload": key.name,
    }

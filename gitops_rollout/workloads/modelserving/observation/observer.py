"""Find and count the pods of a ModelServing by the labels that Kthena sets.

The object's status is not used for counting, because it can name a revision that is not running. Under
ServingGroupRollingUpdate a replica is a serving group. Under RoleRollingUpdate it is one instance of a role
in one group.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress

from gitops_rollout.api.controllers import Kthena, parse_kthena_version
from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.json_values import text as as_string
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.modelserving.int_or_percent import resolve_up
from gitops_rollout.workloads.modelserving.observation.pod_labels import LABEL_DOMAIN, REVISION_LABEL
from gitops_rollout.workloads.modelserving.revision.canonical_form import (
    role_name,
    roles_by_name,
    roles_of,
    with_roles,
    worker_count,
)
from gitops_rollout.workloads.modelserving.schema import (
    DEFAULT_REPLICAS,
    GROUP,
    ROLE_ROLLING_UPDATE,
    TEMPLATE_FIELDS,
)
from gitops_rollout.workloads.modelserving.validation.check import check_model_serving
from gitops_rollout.workloads.observation.observer import (
    DesiredReplicas,
    PodMembership,
    WorkloadObserver,
    crd_field_schema,
)
from gitops_rollout.workloads.protocol import CheckResult
from gitops_rollout.workloads.rendering.metadata import clean_live_template
from gitops_rollout.workloads.validation.upstream import LIVE_RULES
from gitops_rollout.workloads.values import read_count

_ROLLING_CONFIG_PATH = ("spec", "rolloutStrategy", "rollingUpdateConfiguration")
_CONTROLLER_IMAGE = re.compile(r"kthena-controller-manager:([^@]+)")


class ServingObserver(WorkloadObserver):
    """The `WorkloadObserver` for ModelServing. It queries no pod: the readiness probe asks the engine."""

    definition = f"modelservings.{GROUP}"

    def pods(self, name: str) -> Mapping[str, str]:
        return {f"{LABEL_DOMAIN}/name": name}

    def member(self, pod: Object, published: Object) -> PodMembership | None:
        labels = at(pod, "metadata", "labels")
        group, role, instance = (
            as_string(at(labels, f"{LABEL_DOMAIN}/{label}")) for label in ("group-name", "role", "role-id")
        )
        if not group or not role or not instance:
            return None
        # A template can overwrite these two labels with a constant, but not the pod's name.
        pattern = rf"(.+-\d+)-({re.escape(role)}-\d+)-\d+"
        if named := re.fullmatch(pattern, as_string(at(pod, "metadata", "name"))):
            group, instance = named.groups()
        is_surge = bool(at(pod, "metadata", "annotations", f"{LABEL_DOMAIN}/surge"))
        if _rolls_by_role(published):
            return PodMembership(role, f"{group}/{instance}", _ordinal(instance), group, is_surge)
        return PodMembership(role, group, _ordinal(group), is_surge=is_surge)

    def desired_replicas(self, published: Object, live: Object) -> Mapping[str, DesiredReplicas]:
        written = at(published, "spec", "replicas")
        groups = read_count(at(live, "spec", "replicas") if written is None else written, DEFAULT_REPLICAS)
        desired = {}
        for name, role in roles_by_name(published).items():
            instances = _role_instances(role)
            if _rolls_by_role(published):
                protected = min(instances, resolve_up(role.get("partition"), instances))
                desired[name] = DesiredReplicas(groups * instances, groups * protected)
            elif instances:
                protected = min(groups, resolve_up(at(published, *_ROLLING_CONFIG_PATH, "partition"), groups))
                desired[name] = DesiredReplicas(groups, protected)
            else:  # A role that is scaled to zero has no pods in any group.
                desired[name] = DesiredReplicas(0)
        return desired

    def pods_per_replica(self, text: Object, published: Object) -> Mapping[str, int]:
        instances = {role_name(role): _role_instances(role) for role in roles_of(published)}
        return {
            role_name(role): (1 + worker_count(role))
            * (1 if _rolls_by_role(published) else instances.get(role_name(role), DEFAULT_REPLICAS))
            for role in roles_of(text)
        }

    def revision_label(self, live: Object, pods: Sequence[Object]) -> dict[str, str] | None:
        revision = as_string(at(live, "status", "updateRevision"))
        is_current = at(live, "status", "observedGeneration") == at(live, "metadata", "generation")
        is_common = all(at(pod, "metadata", "labels", REVISION_LABEL) == revision for pod in pods)
        return {REVISION_LABEL: revision} if revision and is_current and is_common else None

    def replica_spans_components(self, published: Object) -> bool:
        """Return whether a replica is a whole group, with pods of every role."""
        return not _rolls_by_role(published)

    def protected_revision(self, live: Object) -> str:
        # Under RoleRollingUpdate, Kthena uses each group's own revision, which the status does not name.
        protects_replicas = any(desired.protected for desired in self.desired_replicas(live, live).values())
        partitioned = protects_replicas and not _rolls_by_role(live)
        return as_string(at(live, "status", "currentRevision")) if partitioned else ""

    def read(self, live: Object) -> Spec | None:
        return read_live(live).spec

    def describe_update(self, live: Object) -> str:
        current, update = (
            as_string(at(live, "status", field)) for field in ("currentRevision", "updateRevision")
        )
        return "" if current == update else f"Kthena is updating it from {current} to {update}"

    def keeps_partitions(self, definition: Object, live: Object) -> bool:  # noqa: ARG002
        """Check the CRD for `roles[].partition`. Kthena's status gives no further evidence."""
        role = crd_field_schema(definition, "spec", "template", "roles")
        return "partition" in mapping(at(role, "items", "properties"))

    def versions(self, definition: Object) -> tuple[str, ...]:
        if crd_field_schema(definition, "spec", "rolloutStrategy", "updateMethod"):
            return (Kthena.V1_1,)
        # Role partitions without `updateMethod` mark a build between two releases.
        return () if self.keeps_partitions(definition, {}) else (Kthena.V1_0, Kthena.V0_4)

    def template(self, text: Object, pod: Object) -> Object:
        labels = mapping(at(pod, "metadata", "labels"))
        role = roles_by_name(text).get(as_string(labels.get(f"{LABEL_DOMAIN}/role")), {})
        is_entry = labels.get(f"{LABEL_DOMAIN}/entry") == "true"
        return mapping(role.get("entryTemplate" if is_entry else "workerTemplate"))


def _ordinal(name: str) -> int | None:
    number = name.rpartition("-")[2]
    return int(number) if number.isdecimal() else None


def _rolls_by_role(published: Object) -> bool:
    return at(published, "spec", "rolloutStrategy", "type") == ROLE_ROLLING_UPDATE


def _role_instances(role: Object) -> int:
    return read_count(role.get("replicas"), DEFAULT_REPLICAS)


SERVING_OBSERVER: WorkloadObserver = ServingObserver()


def detect_kthena(crds: Mapping[str, Object], images: Sequence[str]) -> Mapping[str, str]:
    """Find Kthena's version. Its CRD narrows it down, and the controller's image decides among the rest."""
    crd = crds.get(SERVING_OBSERVER.definition)
    possible = SERVING_OBSERVER.versions(crd) if crd else ()
    for match in filter(None, map(_CONTROLLER_IMAGE.search, images)):
        with suppress(ValueError):
            if (version := parse_kthena_version(match[1])) in (possible or Kthena):
                return {"kthena": version}
    return {"kthena": possible[0]} if possible else {}


def read_live(live: Object) -> CheckResult:
    """Validate and split a live ModelServing, ignoring everything that the user did not write.

    That is the status, server-owned metadata, and the labels that gitops-rollout injected into pod templates.
    The `serviceAccount` alias is folded into `serviceAccountName`. `live` is not mutated.
    """
    if roles := sequence(at(live, "spec", "template", "roles")):
        live = with_roles(live, (_clean_role(role) if isinstance(role, dict) else role for role in roles))
    return check_model_serving(live, "", upstream=LIVE_RULES)


def _clean_role(role: Object) -> Object:
    templates: Object = {
        field: clean_live_template(mapping(role[field]))
        for field in TEMPLATE_FIELDS
        if isinstance(role.get(field), dict)
    }
    return {**role, **templates}

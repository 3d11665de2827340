"""Validation that the API server performs only when a pod is created.

Neither the workload's CRD nor its webhook checks these fields. A controller would delete a running pod and
then fail to create its replacement, leaving its GPUs idle until someone rolls back. So the same checks run
when the source is read. Absent fields pass, because the API server fills in their defaults.
"""

import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.quantity import quantity_to_nano
from gitops_rollout.workloads.validation.names import dns_1123_error
from gitops_rollout.workloads.values import is_negative, problem, without

_NANOS_PER_UNIT = 10**9
_STANDARD_RESOURCES = ("cpu", "memory", "ephemeral-storage")
_NATIVE_DOMAIN = "kubernetes.io/"
_HUGEPAGES_PREFIX = "hugepages-"


@dataclass(frozen=True, slots=True)
class PodToCreate:
    """A pod as the controller will create it."""

    path: str
    """The path of the pod spec in the document."""
    spec: Object
    containers: tuple[tuple[str, Object], ...]
    """The path and value of each container."""
    controller_volumes: frozenset[str] | None = frozenset()
    """The volumes that the controller adds. None if they are unknown, which disables the mount check."""
    is_complete: bool = True
    """Whether the spec is complete. False if the controller fills in parts, such as a probe's action."""
    controller_claims: frozenset[str] = frozenset()
    """The resource claims that the controller adds."""


_Enums = Mapping[tuple[str, ...], tuple[str, ...]]
_POD_ENUMS: _Enums = {
    ("restartPolicy",): ("Always", "OnFailure", "Never"),
    ("dnsPolicy",): ("ClusterFirst", "ClusterFirstWithHostNet", "Default", "None"),
    ("preemptionPolicy",): ("PreemptLowerPriority", "Never"),
    ("securityContext", "fsGroupChangePolicy"): ("OnRootMismatch", "Always"),
    ("os", "name"): ("linux", "windows"),
}
_CONTAINER_ENUMS: _Enums = {
    ("imagePullPolicy",): ("Always", "IfNotPresent", "Never"),
    ("terminationMessagePolicy",): ("File", "FallbackToLogsOnError"),
    ("restartPolicy",): ("Always", "OnFailure", "Never"),
}
_ENV_NAME = re.compile(r"[ -<>-~]*")
"""Printable ASCII except "="."""
_PROTOCOLS = ("TCP", "UDP", "SCTP")
_TAINT_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_UNSATISFIABLE_ACTIONS = ("DoNotSchedule", "ScheduleAnyway")
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_PROBE_ACTIONS = ("exec", "httpGet", "tcpSocket", "grpc")
_PROBE_NUMBERS = (
    "initialDelaySeconds",
    "periodSeconds",
    "timeoutSeconds",
    "failureThreshold",
    "successThreshold",
)


def check_pod_creation(pod: PodToCreate) -> Iterator[Problem]:
    """Yield reasons for which the API server would refuse to create this pod.

    Only part of its validation is repeated here. Affinity rules, for example, are not checked.
    """
    yield from _check_enums(pod.path, pod.spec, _POD_ENUMS)
    yield from _check_not_negative(pod.path, pod.spec, ("terminationGracePeriodSeconds",))
    yield from _check_scheduling(pod)
    yield from _check_volumes(pod)
    if pod.spec.get("ephemeralContainers") not in (None, []):
        message = "a pod template cannot have ephemeral containers; remove them"
        yield problem(f"{pod.path}.ephemeralContainers", "STRATEGY", message)
    claims = frozenset(text(at(claim, "name")) for claim in sequence(pod.spec.get("resourceClaims")))
    claims |= pod.controller_claims
    for path, container in pod.containers:
        yield from _check_enums(path, container, _CONTAINER_ENUMS)
        yield from _check_env(path, container)
        yield from _check_mounts(path, container, pod)
        yield from _check_probes(path, container, needs_action=pod.is_complete)
        for index, port in enumerate(sequence(container.get("ports"))):
            yield from _check_enum(f"{path}.ports[{index}].protocol", at(port, "protocol"), _PROTOCOLS)
        yield from _check_resources(f"{path}.resources", mapping(container.get("resources")), claims)


def check_images_present(containers: tuple[tuple[str, Object], ...]) -> Iterator[Problem]:
    """Check that every container has an image."""
    for path, container in containers:
        if container.get("image") in (None, ""):
            yield problem(f"{path}.image", "REQUIRED", "a container needs an image")


def _check_enum(path: str, value: Json, allowed: tuple[str, ...]) -> Iterator[Problem]:
    # The API server replaces an empty string with the default.
    if isinstance(value, str) and value and value not in allowed:
        yield problem(path, "ENUM", f'"{value}" is not one of {", ".join(allowed)}')


def _check_enums(path: str, value: Object, allowed: _Enums) -> Iterator[Problem]:
    for field, choices in allowed.items():
        if field[0] in value:
            yield from _check_enum(".".join((path, *field)), at(value, *field), choices)


def _check_not_negative(path: str, value: Object, fields: tuple[str, ...]) -> Iterator[Problem]:
    for field in fields:
        if is_negative(value.get(field)):
            yield problem(f"{path}.{field}", "RANGE", f"{value[field]} is negative")


def _check_scheduling(pod: PodToCreate) -> Iterator[Problem]:
    """Check tolerations and topology spread constraints."""
    for index, toleration in enumerate(sequence(pod.spec.get("tolerations"))):
        path = f"{pod.path}.tolerations[{index}]"
        yield from _check_enum(f"{path}.effect", at(toleration, "effect"), _TAINT_EFFECTS)
        if at(toleration, "operator") == "Exists" and text(at(toleration, "value")):
            yield problem(f"{path}.value", "STRATEGY", "operator Exists takes no value; remove one of them")
        if not text(at(toleration, "key")) and at(toleration, "operator") != "Exists":
            yield problem(f"{path}.operator", "ENUM", "without a key the operator must be Exists")
    for index, spread in enumerate(sequence(pod.spec.get("topologySpreadConstraints"))):
        path = f"{pod.path}.topologySpreadConstraints[{index}]"
        yield from _check_enum(
            f"{path}.whenUnsatisfiable", at(spread, "whenUnsatisfiable"), _UNSATISFIABLE_ACTIONS
        )
        skew = at(spread, "maxSkew")
        if isinstance(skew, int) and skew < 1:
            yield problem(f"{path}.maxSkew", "RANGE", f"{skew} is less than 1")


def _check_volumes(pod: PodToCreate) -> Iterator[Problem]:
    """Check that each volume has a valid name and at most one source."""
    for index, entry in enumerate(sequence(pod.spec.get("volumes"))):
        volume, path = mapping(entry), f"{pod.path}.volumes[{index}]"
        name = volume.get("name")
        if isinstance(name, str) and name and (why := dns_1123_error(name)):
            yield problem(f"{path}.name", "NAME", why)
        sources = sorted(field for field, part in volume.items() if field != "name" and part is not None)
        if len(sources) > 1:
            message = f"a volume must have one source, but this one has {' and '.join(sources)}; keep one"
            yield problem(path, "VOLUME", message)


def _check_mounts(path: str, container: Object, pod: PodToCreate) -> Iterator[Problem]:
    """Check that a container mounts only volumes that its pod has."""
    if pod.controller_volumes is None:
        return
    available = {
        text(at(volume, "name")) for volume in sequence(pod.spec.get("volumes"))
    } | pod.controller_volumes
    for field in ("volumeMounts", "volumeDevices"):
        for index, mount in enumerate(sequence(container.get(field))):
            name = text(at(mount, "name"))
            if name and name not in available:
                names = ", ".join(sorted(filter(None, available))) or "none"
                message = f'there is no volume "{name}" in this pod; volumes are {names}'
                yield problem(f"{path}.{field}[{index}].name", "VOLUME", message)


def _check_env(path: str, container: Object) -> Iterator[Problem]:
    """Check that each environment variable has a valid name and takes its value from one source."""
    for index, entry in enumerate(sequence(container.get("env"))):
        if not _ENV_NAME.fullmatch(text(at(entry, "name"))):
            message = 'a variable\'s name must be printable ASCII without "="'
            yield problem(f"{path}.env[{index}].name", "NAME", message)
        source = at(entry, "valueFrom")
        if isinstance(source, dict):
            entry_path = f"{path}.env[{index}]"
            yield from _check_single_source(f"{entry_path}.valueFrom", source)
            if text(at(entry, "value")):
                yield problem(
                    f"{entry_path}.valueFrom",
                    "STRATEGY",
                    "a variable cannot have both value and valueFrom; keep one of them",
                )
    for index, entry in enumerate(sequence(container.get("envFrom"))):
        yield from _check_single_source(f"{path}.envFrom[{index}]", without(mapping(entry), ("prefix",)))


def _check_single_source(path: str, sources: Object) -> Iterator[Problem]:
    present = sorted(key for key, part in sources.items() if part is not None)
    if len(present) != 1:
        listing = " and ".join(present) or "nothing"
        yield problem(path, "STRATEGY", f"it has {listing}, but needs exactly one source")


def _check_probes(path: str, container: Object, *, needs_action: bool) -> Iterator[Problem]:
    """Check that each probe has one action, and valid timings and thresholds."""
    for field in _PROBES:
        probe = container.get(field)
        if not isinstance(probe, dict):
            continue
        actions = [action for action in _PROBE_ACTIONS if isinstance(probe.get(action), dict)]
        if len(actions) > 1 or (needs_action and not actions):
            listing = " and ".join(actions) or "nothing"
            message = f"it has {listing}; write exactly one of {', '.join(_PROBE_ACTIONS)}"
            yield problem(f"{path}.{field}", "STRATEGY", message)
        yield from _check_not_negative(f"{path}.{field}", probe, _PROBE_NUMBERS)
        # Liveness and startup probes must succeed after one attempt. 0 is replaced by the default, 1.
        if field != "readinessProbe" and probe.get("successThreshold") not in (None, 0, 1):
            yield problem(
                f"{path}.{field}.successThreshold", "RANGE", "it must be 1 for a liveness or startup probe"
            )


def _check_resources(path: str, resources: Object, claims: Collection[str]) -> Iterator[Problem]:
    """Check a container's `resources`, given the names of the pod's resource `claims`.

    Quantities must not be negative, requests must be within limits, devices must be whole numbers, and claims
    must exist.
    """
    requests, limits = (_parse_quantities(mapping(resources.get(field))) for field in ("requests", "limits"))
    for field, amounts in (("requests", requests), ("limits", limits)):
        for name, amount in amounts.items():
            yield from _check_quantity(f"{path}.{field}.{name}", name, amount)
    for name, request in requests.items():
        yield from _check_request_against_limit(path, name, request, limits.get(name))
    for index, claim in enumerate(sequence(resources.get("claims"))):
        if (name := text(at(claim, "name"))) and name not in claims:
            message = f'there is no resourceClaim "{name}" in this pod'
            yield problem(f"{path}.claims[{index}].name", "RESOURCES", message)


def _parse_quantities(quantities: Object) -> dict[str, int]:
    """Parse quantities into units of 10⁻⁹. Invalid ones are skipped, because the type check reports them."""
    parsed = {}
    for name, amount in quantities.items():
        if isinstance(amount, str | int | float):
            with suppress(ValueError):
                parsed[name] = quantity_to_nano(amount)
    return parsed


def _check_quantity(path: str, name: str, amount: int) -> Iterator[Problem]:
    if amount < 0:
        yield problem(path, "RESOURCES", "the amount is negative")
    if _is_extended_resource(name) and amount % _NANOS_PER_UNIT:
        yield problem(path, "RESOURCES", f"{name} must be a whole number")
    if "/" not in name and name not in _STANDARD_RESOURCES and not name.startswith(_HUGEPAGES_PREFIX):
        message = f'"{name}" is not a container resource; devices have a domain, as in nvidia.com/gpu'
        yield problem(path, "RESOURCES", message)


def _check_request_against_limit(path: str, name: str, request: int, limit: int | None) -> Iterator[Problem]:
    request_path = f"{path}.requests.{name}"
    if limit is None:
        if _forbids_overcommit(name):
            message = f"{name} is requested without a limit; write the same amount under limits"
            yield problem(request_path, "RESOURCES", message)
    elif request > limit:
        yield problem(request_path, "RESOURCES", f"more {name} is requested than its limit allows")
    elif request < limit and _forbids_overcommit(name):
        yield problem(request_path, "RESOURCES", f"request and limit of {name} must be equal")


def _is_extended_resource(name: str) -> bool:
    """Return whether a resource, such as nvidia.com/gpu, has a domain other than kubernetes.io."""
    return "/" in name and _NATIVE_DOMAIN not in name


def _forbids_overcommit(name: str) -> bool:
    """Return whether a resource's request must equal its limit."""
    return _is_extended_resource(name) or name.startswith(_HUGEPAGES_PREFIX)

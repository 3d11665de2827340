"""Validation of names, images, ports and labels in pod templates, shared by all kinds.

The workload's CRD accepts these mistakes, and the API server rejects them only when the controller creates a
pod. By then the old pod may be gone, so they are reported when the source is read. Most functions take (path,
container) pairs, because kinds keep their containers in different places.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import alias_conflict
from gitops_rollout.workloads.rendering.metadata import OUR_PREFIX
from gitops_rollout.workloads.validation.names import dns_1123_error, label_error
from gitops_rollout.workloads.values import describe_bad_character, problem

CONTAINER_FIELDS = ("initContainers", "containers", "ephemeralContainers")

_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_HOOKS = ("postStart", "preStop")
_PORT_NAME = re.compile(r"[a-z0-9]([a-z0-9]|-(?!-))*", re.ASCII)
"""Lower-case letters, digits and single hyphens."""
_PORT_NAME_LENGTH = 15
_PORT_RANGE = range(1, 65536)


@dataclass(frozen=True, slots=True)
class PodTemplate:
    """A pod template and its path in the document."""

    path: str
    value: Object
    in_use: bool
    """False if no pod is created from the template, in which case it may be empty."""

    @property
    def spec(self) -> Object:
        return mapping(self.value.get("spec"))

    def containers(self, *fields: str) -> Iterator[tuple[str, Object]]:
        """Yield the path and value of each container in the lists named by `fields`, in order."""
        spec = self.spec
        for field in fields:
            for index, container in enumerate(sequence(spec.get(field))):
                yield f"{self.path}.spec.{field}[{index}]", mapping(container)


def check_containers(templates: Iterable[PodTemplate]) -> Iterator[Problem]:
    """Check that each template in use has a container, and that container names are valid and unique."""
    for template in templates:
        if template.in_use and template.spec.get("containers") in (None, []):
            path = f"{template.path}.spec.containers"
            yield problem(path, "REQUIRED", "a pod needs at least one container")
        yield from check_container_names(template.containers(*CONTAINER_FIELDS))


def check_container_names(containers: Iterable[tuple[str, Object]]) -> Iterator[Problem]:
    """Check that the containers of one pod have valid, unique names."""
    seen: dict[str, str] = {}
    for path, container in containers:
        name = container.get("name")
        if name is None or name == "":
            yield problem(f"{path}.name", "REQUIRED", "a container needs a name")
        elif isinstance(name, str) and (why := dns_1123_error(name)):
            yield problem(f"{path}.name", "NAME", why)
        yield from check_unique_name(f"{path}.name", "container", name, seen)


def check_unique_name(path: str, noun: str, name: Json, seen: dict[str, str]) -> Iterator[Problem]:
    """Report `name` if it is already in `seen`, and record it there. `noun` is used in the message."""
    if not isinstance(name, str) or not name:
        return
    if name in seen:
        yield problem(path, "DUPLICATE_NAME", f'{noun} "{name}" is already at {seen[name]}')
    seen.setdefault(name, path.removesuffix(".name"))


def check_volumes(templates: Iterable[PodTemplate]) -> Iterator[Problem]:
    """Check that the volume names in each template are unique."""
    for template in templates:
        yield from check_volume_names(f"{template.path}.spec.volumes", template.spec.get("volumes"))


def check_volume_names(path: str, volumes: Json) -> Iterator[Problem]:
    """Check that the names in one list of volumes are unique."""
    seen: dict[str, str] = {}
    for index, volume in enumerate(sequence(volumes)):
        yield from check_unique_name(f"{path}[{index}].name", "volume", mapping(volume).get("name"), seen)


def check_image_names(containers: Iterable[tuple[str, Object]]) -> Iterator[Problem]:
    """Check that image names contain no spaces and no invisible or non-ASCII characters."""
    for path, container in containers:
        if bad_character := describe_bad_character(text(container.get("image"))):
            yield problem(
                f"{path}.image", "IMAGE", f"{bad_character}; image names are plain ASCII, no spaces"
            )


def check_ports(containers: Iterable[tuple[str, Object]]) -> Iterator[Problem]:
    """Check the names and numbers of container ports, and of the ports that probes and hooks use."""
    for path, container in containers:
        seen: dict[str, str] = {}
        for index, entry in enumerate(sequence(container.get("ports"))):
            port, port_path = mapping(entry), f"{path}.ports[{index}]"
            yield from check_unique_name(f"{port_path}.name", "port", port.get("name"), seen)
            yield from _check_port_name(f"{port_path}.name", text(port.get("name")))
            if port.get("containerPort") is None:
                yield problem(f"{port_path}.containerPort", "REQUIRED", "write the port as a number")
            yield from _check_port_number(f"{port_path}.containerPort", port.get("containerPort"))
        for port_path, target in _probe_and_hook_ports(path, container):
            yield from _check_port_name(port_path, text(target))
            yield from _check_port_number(port_path, target)


def _probe_and_hook_ports(path: str, container: Object) -> Iterator[tuple[str, Json]]:
    """Yield the path and value of every port that a probe or lifecycle hook connects to."""
    handlers = [(field, container.get(field)) for field in _PROBES if field in container]
    handlers += [(f"lifecycle.{hook}", at(container, "lifecycle", hook)) for hook in _HOOKS]
    for field, handler in handlers:
        for action in ("httpGet", "tcpSocket", "grpc"):
            if (port := at(handler, action, "port")) is not None:
                yield f"{path}.{field}.{action}.port", port


def _check_port_number(path: str, port: Json) -> Iterator[Problem]:
    if isinstance(port, int) and not isinstance(port, bool) and port not in _PORT_RANGE:
        yield problem(path, "PORT", f"{port} is not between 1 and 65535")


def _check_port_name(path: str, name: str) -> Iterator[Problem]:
    if not name:
        return
    if name.isdigit():
        yield problem(path, "PORT", f'"{name}" is a name without a letter; remove the quotes')
    elif not _PORT_NAME.fullmatch(name) or name.endswith("-") or len(name) > _PORT_NAME_LENGTH:
        message = (
            f'"{name}": a port name may have at most {_PORT_NAME_LENGTH} characters: a-z, 0-9 and single "-"'
        )
        yield problem(path, "PORT", message)
    elif not any(character.isalpha() for character in name):
        yield problem(path, "PORT", f'"{name}" is a name without a letter')


def check_pod_labels(path: str, labels: Json) -> Iterator[Problem]:
    """Check that pod labels are valid and do not use the reserved gitops-rollout prefix."""
    for key, value in mapping(labels).items():
        if key.startswith(OUR_PREFIX):
            yield problem(f"{path}[{key}]", "RESERVED_KEY", f'"{key}" is set by gitops-rollout; remove it')
        elif why := label_error(key, value):
            yield problem(f"{path}[{key}]", "LABEL", why)


def warn_duplicate_env(containers: Iterable[tuple[str, Object]], field: str = "env") -> Iterator[Problem]:
    """Warn about a variable that is set twice: the last one wins, and tools that merge lists drop one."""
    for path, container in containers:
        first: dict[str, int] = {}
        for index, entry in enumerate(sequence(container.get(field))):
            name = text(mapping(entry).get("name"))
            if name in first:
                places = f"{field}[{first[name]}] and {field}[{index}]"
                message = f'"{name}" appears at {places}; the last one wins'
                yield problem(f"{path}.{field}[{index}]", "DUPLICATE_ENV", message)
            first.setdefault(name, index)


def warn_service_account_conflict(templates: Iterable[PodTemplate]) -> Iterator[Problem]:
    """Warn if a template's `serviceAccount` and `serviceAccountName` differ."""
    for template in templates:
        yield from (conflict.under(template.path) for conflict in alias_conflict(template.value))

"""What the API server refuses of a pod only when it is made: no CRD and no webhook looks at it before.

A controller deletes a pod and then cannot make its successor: a group of GPUs is down until somebody goes
back. So these are refused when they are read. What is not written is what the API server fills in.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Json, Object, at, mapping, sequence, text
from gitops_rollout.kinds.names import bad_dns_1123
from gitops_rollout.kinds.resources import resources
from gitops_rollout.kinds.written import negative, problem


@dataclass(frozen=True, slots=True)
class Pod:
    """One pod as it will be made: its spec, its containers each with its path, and who else adds volumes."""

    path: str
    """Where the spec stands."""
    spec: Object
    containers: tuple[tuple[str, Object], ...]
    added: frozenset[str] | None = frozenset()
    """Volumes that the controller adds; None: nobody can say which."""
    whole: bool = True
    """Whether the controller makes the pod as it is written, and completes nothing in it."""


_Words = Mapping[tuple[str, ...], tuple[str, ...]]
_POD_WORDS: _Words = {
    ("restartPolicy",): ("Always", "OnFailure", "Never"),
    ("dnsPolicy",): ("ClusterFirst", "ClusterFirstWithHostNet", "Default", "None"),
    ("preemptionPolicy",): ("PreemptLowerPriority", "Never"),
    ("securityContext", "fsGroupChangePolicy"): ("OnRootMismatch", "Always"),
    ("os", "name"): ("linux", "windows"),
}
_CONTAINER_WORDS: _Words = {
    ("imagePullPolicy",): ("Always", "IfNotPresent", "Never"),
    ("terminationMessagePolicy",): ("File", "FallbackToLogsOnError"),
    ("restartPolicy",): ("Always", "OnFailure", "Never"),
}
_VARIABLE = re.compile(r"[ -<>-~]*")
_PROTOCOLS = ("TCP", "UDP", "SCTP")
_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_WHEN = ("DoNotSchedule", "ScheduleAnyway")
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_ACTIONS = ("exec", "httpGet", "tcpSocket", "grpc")
_TIMES = ("initialDelaySeconds", "periodSeconds", "timeoutSeconds", "failureThreshold", "successThreshold")


def refused_when_made(pod: Pod) -> Iterator[Problem]:
    """Find everything for which the API server would not make this pod."""
    yield from _words(pod.path, pod.spec, _POD_WORDS)
    yield from _times(pod.path, pod.spec, ("terminationGracePeriodSeconds",))
    yield from _places(pod)
    yield from _volumes(pod)
    if pod.spec.get("ephemeralContainers") not in (None, []):
        message = "a pod template cannot have ephemeral containers; remove them"
        yield problem(f"{pod.path}.ephemeralContainers", "STRATEGY", message)
    claims = frozenset(text(at(claim, "name")) for claim in sequence(pod.spec.get("resourceClaims")))
    for path, container in pod.containers:
        yield from _words(path, container, _CONTAINER_WORDS)
        yield from _variables(path, container)
        yield from _mounts(path, container, pod)
        yield from _probes(path, container, whole=pod.whole)
        yield from _protocols(path, container)
        yield from resources(f"{path}.resources", mapping(container.get("resources")), claims)


def images(found: tuple[tuple[str, Object], ...]) -> Iterator[Problem]:
    """Every container has an image."""
    for path, container in found:
        if container.get("image") in (None, ""):
            yield problem(f"{path}.image", "REQUIRED", "a container needs an image")


def _one_of(path: str, word: Json, allowed: tuple[str, ...]) -> Iterator[Problem]:
    # An empty word is what the API server fills in.
    if isinstance(word, str) and word and word not in allowed:
        yield problem(path, "ENUM", f'"{word}" is not one of {", ".join(allowed)}')


def _words(path: str, value: Object, allowed: _Words) -> Iterator[Problem]:
    for place, words in allowed.items():
        if place[0] in value:
            yield from _one_of(".".join((path, *place)), at(value, *place), words)


def _times(path: str, value: Object, fields: tuple[str, ...]) -> Iterator[Problem]:
    for field in fields:
        if negative(value.get(field)):
            yield problem(f"{path}.{field}", "RANGE", f"{value[field]} is negative")


def _places(pod: Pod) -> Iterator[Problem]:
    """Tolerations and spread constraints say words that the scheduler knows."""
    for index, one in enumerate(sequence(pod.spec.get("tolerations"))):
        path = f"{pod.path}.tolerations[{index}]"
        yield from _one_of(f"{path}.effect", at(one, "effect"), _EFFECTS)
        if at(one, "operator") == "Exists" and text(at(one, "value")):
            yield problem(f"{path}.value", "STRATEGY", "operator Exists takes no value; remove one of them")
        if not text(at(one, "key")) and at(one, "operator") != "Exists":
            yield problem(f"{path}.operator", "ENUM", "without a key the operator must be Exists")
    for index, one in enumerate(sequence(pod.spec.get("topologySpreadConstraints"))):
        path = f"{pod.path}.topologySpreadConstraints[{index}]"
        yield from _one_of(f"{path}.whenUnsatisfiable", at(one, "whenUnsatisfiable"), _WHEN)
        skew = at(one, "maxSkew")
        if isinstance(skew, int) and skew < 1:
            yield problem(f"{path}.maxSkew", "RANGE", f"{skew} is less than 1")


def _volumes(pod: Pod) -> Iterator[Problem]:
    """A volume has a name, and one source."""
    for index, one in enumerate(sequence(pod.spec.get("volumes"))):
        volume, path = mapping(one), f"{pod.path}.volumes[{index}]"
        name = volume.get("name")
        if isinstance(name, str) and name and (why := bad_dns_1123(name)):
            yield problem(f"{path}.name", "NAME", why)
        sources = sorted(field for field, part in volume.items() if field != "name" and part is not None)
        if len(sources) > 1:
            message = f"a volume has one source, and this one has {' and '.join(sources)}; keep one"
            yield problem(path, "VOLUME", message)


def _mounts(path: str, container: Object, pod: Pod) -> Iterator[Problem]:
    """What a container mounts is a volume of its pod."""
    if pod.added is None:
        return
    there = {text(at(volume, "name")) for volume in sequence(pod.spec.get("volumes"))} | pod.added
    for field in ("volumeMounts", "volumeDevices"):
        for index, one in enumerate(sequence(container.get(field))):
            name = text(at(one, "name"))
            if name and name not in there:
                message = f'there is no volume "{name}" in this pod; volumes are {_listed(there)}'
                yield problem(f"{path}.{field}[{index}].name", "VOLUME", message)


def _listed(names: set[str]) -> str:
    return ", ".join(sorted(filter(None, names))) or "none"


def _variables(path: str, container: Object) -> Iterator[Problem]:
    """A variable has a name that the API server takes, and a value from one place."""
    for index, entry in enumerate(sequence(container.get("env"))):
        if not _VARIABLE.fullmatch(text(at(entry, "name"))):
            message = 'the name of a variable takes printable ASCII without "="'
            yield problem(f"{path}.env[{index}].name", "NAME", message)
        source = at(entry, "valueFrom")
        if isinstance(source, dict):
            place = f"{path}.env[{index}]"
            yield from _single(f"{place}.valueFrom", source)
            if text(at(entry, "value")):
                yield problem(f"{place}.valueFrom", "STRATEGY", "there is a value already; keep one of them")
    for index, entry in enumerate(sequence(container.get("envFrom"))):
        refs: Object = {key: part for key, part in mapping(entry).items() if key != "prefix"}
        yield from _single(f"{path}.envFrom[{index}]", refs)


def _single(path: str, sources: Object) -> Iterator[Problem]:
    named = sorted(key for key, part in sources.items() if part is not None)
    if len(named) != 1:
        found = " and ".join(named) or "nothing"
        yield problem(path, "STRATEGY", f"it has {found}, but needs exactly one source")


def _probes(path: str, container: Object, *, whole: bool) -> Iterator[Problem]:
    """A probe does one thing, and its times are not negative."""
    for field in _PROBES:
        probe = container.get(field)
        if not isinstance(probe, dict):
            continue
        actions = [action for action in _ACTIONS if isinstance(probe.get(action), dict)]
        if len(actions) > 1 or (whole and not actions):
            found = " and ".join(actions) or "nothing"
            message = f"it has {found}; write exactly one of {', '.join(_ACTIONS)}"
            yield problem(f"{path}.{field}", "STRATEGY", message)
        yield from _times(f"{path}.{field}", probe, _TIMES)
        if field != "readinessProbe" and probe.get("successThreshold") not in (None, 0, 1):
            yield problem(f"{path}.{field}.successThreshold", "RANGE", "it must be 1 here")


def _protocols(path: str, container: Object) -> Iterator[Problem]:
    for index, port in enumerate(sequence(container.get("ports"))):
        yield from _one_of(f"{path}.ports[{index}].protocol", at(port, "protocol"), _PROTOCOLS)

"""Name the volumes, ports and placement rules that keep a candidate's pods from running beside stable's."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.planner.strategies.parallel.downtime import find_workers
from gitops_rollout.source.lint.capacity import NO_SURGE, WITH_DOWNTIME
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.pod_sets import PodSet, list_pod_sets
from gitops_rollout.workloads.revisions.record import NO_INJECTION

_HOSTNAME = "kubernetes.io/hostname"
_RECREATE = (
    "have the strategy Recreate, which suggests that two revisions cannot run together, as they will here. "
    "If they can, remove that strategy"
)


def describe_obstacles(
    forecast: StepForecast, claims: Mapping[str, Object], *, _fits: bool = False
) -> Iterator[str]:
    """Yield each obstacle with its remedy. `claims` are the namespace's PersistentVolumeClaims by name.

    With `_fits`, the nodes are known to have room for both revisions.
    """
    if forecast.stops_stable_first:
        return
    kind = forecast.kind
    spec = forecast.spec
    workers = find_workers(kind, spec)
    renamed = kind.exposure(spec.text, replace(spec.key, name=f"r0-{spec.key.name}"), NO_INJECTION)
    stop_first = f", or write `{WITH_DOWNTIME}`" if forecast.may_stop_stable else ""
    names_by_advice: dict[str, dict[str, None]] = {}
    for pods in list_pod_sets(spec):
        if kind.counts(spec.controls).get(pods.unit) == 0:
            continue
        found = [advice + stop_first for advice in _describe_claims(pods, claims)]
        is_dividable = forecast.is_dividable(pods.unit)
        # Without surge, a new pod takes the place that one of stable's has left.
        if not (is_dividable and forecast.policy.capacity.forbids_surge):
            alternative = f", or write `{NO_SURGE}`" if is_dividable else stop_first
            placement = _describe_placement(pods, renamed.pods, is_worker=pods.unit in workers and not _fits)
            found += [advice + alternative for advice in placement]
        if at(spec.controls, "strategy", "type") == "Recreate":
            found.append(_RECREATE + stop_first)
        for advice in found:
            names_by_advice.setdefault(advice, {})[pods.name] = None
    for advice, names in names_by_advice.items():
        yield f"pods of {' and '.join(names)} {advice}"


def _describe_claims(pods: PodSet, claims: Mapping[str, Object]) -> Iterator[str]:
    volumes = {text(at(volume, "name")): volume for volume in sequence(pods.spec.get("volumes"))}
    names = [text(at(volume, "persistentVolumeClaim", "claimName")) for volume in volumes.values()]
    # Dynamo's operator takes a mount without a volume for the claim of that name.
    for container in sequence(pods.spec.get("containers")):
        mounts = (text(at(mount, "name")) for mount in sequence(at(container, "volumeMounts")))
        names += [name for name in mounts if name not in volumes]
    for name in names:
        modes = list_access_modes(claims.get(name))
        if modes and not is_shareable(modes):
            where = "beside stable's" if "ReadWriteOncePod" in modes else "on another node than stable's"
            yield (
                f"mount PersistentVolumeClaim {name}, which is {modes[0]}, so a new pod cannot start "
                f"{where}. Use a claim that is ReadWriteMany or ReadOnlyMany"
            )


def list_access_modes(claim: Json) -> list[str]:
    return list(map(text, sequence(at(claim, "spec", "accessModes"))))


def is_shareable(modes: Sequence[str]) -> bool:
    return any(mode.endswith("Many") for mode in modes)


def _describe_placement(pods: PodSet, renamed: Sequence[PodLabels], *, is_worker: bool) -> Iterator[str]:
    ports = describe_host_ports(pods.spec)
    if ports:
        yield f"use {ports}, so a new pod needs a node without stable's pods. Keep one free"
    terms = [term for term in pods.anti_affinity_terms if repels_other_revisions(term, pods, renamed)]
    for term in terms:
        yield (
            f"have a required anti-affinity, so a new pod needs a {text(at(term, 'topologyKey'))} without "
            "stable's pods. Make the rule preferred"
        )
    if (nodes := find_fixed_nodes(pods)) and (is_worker or ports or terms):
        yield (
            f"are fixed to node {first_few(nodes)}, where both revisions then have to fit. Select nodes by "
            "a label that several have"
        )


def describe_host_ports(pod: Object) -> str:
    if pod.get("hostNetwork") is True:
        return "host ports (hostNetwork)"
    sidecars = [part for part in sequence(pod.get("initContainers")) if at(part, "restartPolicy") == "Always"]
    ports = []
    for container in (*sequence(pod.get("containers")), *sidecars):
        ports += [
            str(number) for port in sequence(at(container, "ports")) if (number := at(port, "hostPort"))
        ]
    return f"hostPort {first_few(ports)}" if ports else ""


def repels_other_revisions(term: Json, pods: PodSet, renamed: Sequence[PodLabels]) -> bool:
    selector = at(term, "labelSelector")
    written = mapping(at(pods.template, "metadata", "labels"))
    # A controller's own labels, such as a group's name, confine the rule to one object.
    is_confined = any(text(key) not in written for key in sequence(at(term, "matchLabelKeys")))
    return isinstance(selector, dict) and not is_confined and any(new.may_match(selector) for new in renamed)


def find_fixed_nodes(pods: PodSet) -> list[str]:
    if name := text(pods.spec.get("nodeName")) or text(at(pods.spec, "nodeSelector", _HOSTNAME)):
        return [name]
    nodes: set[str] = set()
    for term in pods.node_terms:
        named = [
            set(map(text, sequence(at(rule, "values"))))
            for rule in (*sequence(at(term, "matchExpressions")), *sequence(at(term, "matchFields")))
            if at(rule, "key") in (_HOSTNAME, "metadata.name") and at(rule, "operator") == "In"
        ]
        if not named:
            return []
        nodes |= set.intersection(*named)
    return sorted(nodes)

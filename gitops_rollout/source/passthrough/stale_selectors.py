"""Find the pod selectors that treat the pods of a new revision differently from those that they replace.

That happens when the revision gets an object with another name, or other pod labels. A stale access policy
can cut the new pods off, so it holds the rollout. Any other stale selector is a warning.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Object, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough import selectors
from gitops_rollout.source.passthrough.pod_selectors import PodSelector, read_selectors, satisfies
from gitops_rollout.workloads.dynamograph.rendering.own_name import with_own_name
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.observation.pod_labels import Exposure, PodLabels
from gitops_rollout.workloads.registry import exposure_of, renamed_exposure
from gitops_rollout.workloads.revisions.record import NO_INJECTION

GRAPH_RENAMED = "GRAPH_RENAMED"
_NOT_SCRAPED = "They would not be scraped, so checks could have no data"
_EFFECTS = {
    "PodDisruptionBudget": "A node drain could evict all of them at once",
    **dict.fromkeys(("PodMonitor", "PodMonitoring", "ServiceMonitor", "VMPodScrape"), _NOT_SCRAPED),
}
_Pods = Sequence[PodLabels]


@dataclass(frozen=True, slots=True)
class StaleSelector:
    """A selector that loses pods in a rollout, or that no longer exempts them."""

    selector: PodSelector
    cause: str
    remedy: str
    cuts_off: bool
    """Whether the new pods could lose their network access."""

    @property
    def problem(self) -> Problem:
        selector = self.selector
        place = "" if selector.file else " in the cluster"
        code, effect = GRAPH_RENAMED, _EFFECTS.get(selector.key.kind, "")
        if self.cuts_off:
            code, effect = selectors.LAST_PODS_SELECTED, "They could be cut off, so the rollout is held"
        message = ". ".join(filter(None, (f"{selector}{place} {self.cause}", effect, self.remedy)))
        return Problem(selector.file, selector.document, selector.path, code, message)


def forecast_stale(
    pod_selectors: Sequence[PodSelector], key: WorkloadKey, earlier: Source, source: Source, *, renames: bool
) -> Iterator[StaleSelector]:
    """Predict the result of a rollout from the spec in `earlier` to the one in `source`."""
    if earlier is source and not renames:
        return
    spec = source.specs[key].text
    before = exposure_of(earlier.specs[key].text, key, NO_INJECTION)
    after = (
        renamed_exposure(spec, key, f"new-{key.name}") if renames else exposure_of(spec, key, NO_INJECTION)
    )
    yield from find_stale([*pod_selectors, *read_own_selectors(source, key)], key, before, after, source)


def warn_of_early_edits(
    pod_selectors: Sequence[PodSelector], key: WorkloadKey, earlier: Source, source: Source
) -> Iterator[Problem]:
    """Warn of selectors that are edited to follow new pod labels, and so lose the running pods at once."""
    edited = {
        selector.key
        for selector in pod_selectors
        if selector.key in earlier.passthrough
        and earlier.passthrough.digest(selector.key) != source.passthrough.digest(selector.key)
    }
    if not edited:
        return
    before, after = (exposure_of(side.specs[key].text, key, NO_INJECTION) for side in (earlier, source))
    for stale in find_stale(pod_selectors, key, after, before, source):
        if stale.selector.key in edited:
            message = (
                f"{stale.selector} suits only the pods of the new revision. It changes without a gate, while "
                "the old pods still serve. Let it select labels that the pods of both revisions have"
            )
            yield replace(stale.problem, code=selectors.SELECTS_NEW_PODS_ONLY, message=message)


def read_own_selectors(source: Source, key: WorkloadKey) -> Iterator[PodSelector]:
    """Yield the selectors of the affinities and spread constraints in a workload's own pod templates."""
    if (spec := source.specs.get(key)) is not None:
        object_key = ObjectKey(key.namespace, "", key.kind, key.name)
        # A graph's selectors on its own name follow a rename, so they never select the old pods.
        text = (
            with_own_name(spec.text, key.namespace, key.name, "renamed") if key.kind == GRAPH else spec.text
        )
        yield from read_selectors(object_key, text, spec.file, spec.document)


def find_stale(
    pod_selectors: Sequence[PodSelector], key: WorkloadKey, before: Exposure, after: Exposure, source: Source
) -> Iterator[StaleSelector]:
    """Yield each selector that is stale for at least one component."""
    replacements = _pair_components(before, after, source.kinds[key.kind].component_labels())
    changed = _changed_labels(replacements)
    for selector in pod_selectors:
        if not any(entry["key"] in changed for entry in selector.requirements):
            continue
        for old, new in replacements:
            if selector.selects(old) == selector.selects(new) or not selector.reaches(key.namespace):
                continue
            if selector.selects(new):
                stale = _describe_lost_exemption(selector, old)
            elif _is_replaced(selector, pod_selectors, key, new) or _means_others(selector, old, key, source):
                stale = None
            else:
                lost = _unmet_requirements(selector, new)
                stale = StaleSelector(
                    selector,
                    cause=f"selects {_format(lost)}, which the new pods do not match",
                    remedy=_suggest_edit(selector, lost, replacements, key, source),
                    cuts_off=selector.controls_access and selector.allows,
                )
            if stale is not None:
                yield stale
                break


def _pair_components(before: Exposure, after: Exposure, labels: Sequence[str]) -> list[tuple[_Pods, _Pods]]:
    """Pair the old and new pods of each component. Added components are taken to replace removed ones."""

    def component(pod: PodLabels) -> tuple[str, ...]:
        return tuple(text(pod.fixed.get(label)) for label in labels)

    kept = set(map(component, before.pods)) & set(map(component, after.pods))
    pairs: dict[tuple[str, ...], tuple[list[PodLabels], list[PodLabels]]] = {}
    for side, exposure in enumerate((before, after)):
        for pod in exposure.pods:
            name = component(pod)
            pairs.setdefault(name if name in kept else (), ([], []))[side].append(pod)
    return [(old, new) for old, new in pairs.values() if old and new]


def _changed_labels(replacements: Sequence[tuple[_Pods, _Pods]]) -> set[str]:
    def labels(pods: _Pods) -> set[tuple[str, str]]:
        return {
            (name, str(value)) for pod in pods for name, value in (*pod.fixed.items(), *pod.patterns.items())
        }

    return {name for old, new in replacements for name, _ in labels(old) ^ labels(new)}


def _is_replaced(selector: PodSelector, others: Sequence[PodSelector], key: WorkloadKey, new: _Pods) -> bool:
    """Return whether another selector does the same for the new pods."""
    return any(
        other.purpose == selector.purpose and other.selects(new) and other.reaches(key.namespace)
        for other in others
    )


def _means_others(selector: PodSelector, old: _Pods, key: WorkloadKey, source: Source) -> bool:
    """Return whether a selector is meant for something else, and matches the old pods only by chance."""
    if selector.key.kind == "ServiceMonitor":
        # Only the Services that a controller generates change their labels with the pods.
        return all(selectors.is_user_label(text(entry["key"])) for entry in selector.requirements)
    is_certain = selector.selects(PodLabels(pod.fixed) for pod in old)
    return not is_certain and selector.selects(selectors.other_pods(source, key))


def _unmet_requirements(selector: PodSelector, pods: _Pods) -> list[Object]:
    """Return the requirements that none of the pods meets, or all if only their combination fails."""
    unmet = [entry for entry in selector.requirements if not any(satisfies(pod, [entry]) for pod in pods)]
    return unmet or list(selector.requirements)


def _describe_lost_exemption(selector: PodSelector, old: _Pods) -> StaleSelector | None:
    """Describe a selector that excludes only the old pods. Return None if it asks for a new label."""
    unmet = _unmet_requirements(selector, old)
    if any(entry.get("operator") != "NotIn" for entry in unmet):
        return None
    return StaleSelector(
        selector,
        cause=f"exempts the old pods with {_format(unmet)}, but not the new ones",
        remedy=f"In {selector.path}, also exempt a label of your own that the new pods have",
        cuts_off=selector.controls_access and selector.is_subject,
    )


def _suggest_edit(
    selector: PodSelector,
    lost: Sequence[Object],
    replacements: Sequence[tuple[_Pods, _Pods]],
    key: WorkloadKey,
    source: Source,
) -> str:
    """Suggest labels that select the pods of both revisions, and change nothing for any other pod."""
    wanted: list[PodLabels] = []
    others = list(selectors.passthrough_pods(source, key.namespace))
    for other, pods in source.specs.pod_labels.items():
        if other.namespace == key.namespace and other != key:
            others += pods
    for old, new in replacements:
        (wanted if selector.selects(old) else others).extend((*old, *new))
    shared: list[Object] = [
        {"key": name, "operator": "In", "values": [value]}
        for name, value in sorted(wanted[0].fixed.items())
        if selectors.is_user_label(name) and all(pod.fixed.get(name) == value for pod in wanted)
    ]
    remaining = [entry for entry in selector.requirements if entry not in lost]
    for added in (*([entry] for entry in shared), shared):
        if added and all(satisfies(pod, remaining + added) == selector.selects([pod]) for pod in others):
            if missing := [entry for entry in added if entry not in remaining]:
                return f"In {selector.path}, replace {_format(lost)} with {_format(missing)}"
            return f"Remove {_format(lost)} from {selector.path}"
    add_label = f"Give the pod templates a label of their own, such as workload={key.name}"
    if selector.is_subject:
        return f"{add_label}, and add a copy of {selector} that selects it. Remove this one after the rollout"
    if selector.controls_access:
        return f"{add_label}, and add a peer that selects it beside {selector.path}"
    return f"{add_label}, and select it in {selector.path}"


def _format(requirements: Sequence[Object]) -> str:
    """Write requirements in the syntax of `kubectl --selector`."""
    parts = []
    for entry in requirements:
        name, operator = text(entry["key"]), text(entry.get("operator"))
        values = [str(value) for value in sequence(entry.get("values"))]
        if not values:
            parts.append(name if operator == "Exists" else f"!{name}")
        elif len(values) == 1:
            parts.append(f"{name}{'=' if operator == 'In' else '!='}{values[0]}")
        else:
            parts.append(f"{name} {operator.lower()} ({','.join(values)})")
    return ",".join(parts)

"""The source's other objects in a workload's namespace, such as its Service and its endpoint picker."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.workloads.observation.pod_labels import Exposure, PodLabels
from gitops_rollout.workloads.observation.selector_index import SelectorIndex


@dataclass(frozen=True)
class Neighbours:
    """Looks up objects, and parses each only when it is first needed."""

    loaders: Mapping[str, Mapping[str, Callable[[], Object]]] = field(default_factory=dict)
    """By kind, then by name."""
    _parsed: dict[tuple[str, str], Object] = field(default_factory=dict)
    _selectors: dict[str, SelectorIndex[str]] = field(default_factory=dict, compare=False)

    def get(self, kind: str, name: str) -> Object:
        """Return an object; empty if the source has none."""
        if (kind, name) not in self._parsed:
            self._parsed[kind, name] = self.loaders.get(kind, {}).get(name, dict)()
        return self._parsed[kind, name]

    def of_kind(self, kind: str) -> Iterator[tuple[str, Object]]:
        """Yield the name and value of each object of a kind, sorted by name."""
        for name in sorted(self.loaders.get(kind, {})):
            yield name, self.get(kind, name)

    def list_selecting(self, kind: str, pods: Iterable[PodLabels]) -> Iterator[tuple[str, Object]]:
        """Like `of_kind`, but without the Services or pools that certainly select none of these pods."""
        if kind not in self._selectors:
            selectors = {name: backend_selector(backend) for name, backend in self.of_kind(kind)}
            self._selectors[kind] = SelectorIndex(selectors)
        for name in sorted(self._selectors[kind].find(pods)):
            yield name, self.get(kind, name)

    @cached_property
    def condition_counts(self) -> Mapping[str, tuple[int, int]]:
        """For each HTTPRoute, the highest numbers of headers and query parameters in one match."""
        return {
            name: max(map(count_conditions, _list_matches(route)), default=(0, 0))
            for name, route in self.of_kind("HTTPRoute")
        }


def backend_selector(backend: Object) -> Object:
    """Return the labels by which a Service or an InferencePool selects pods."""
    selector = mapping(at(backend, "spec", "selector"))
    return mapping(selector.get("matchLabels", selector))


def count_conditions(match: Json) -> tuple[int, int]:
    """Return a match's precedence among those of one path and method. The highest wins."""
    return len(sequence(at(match, "headers"))), len(sequence(at(match, "queryParams")))


def _list_matches(route: Object) -> list[Json]:
    return [match for rule in sequence(at(route, "spec", "rules")) for match in sequence(at(rule, "matches"))]


@dataclass(frozen=True)
class PodOwners:
    """The workloads, Deployments and their like of one namespace, indexed on first use."""

    load: Callable[[], Iterable[tuple[str, Exposure]]] = tuple
    """Lists each with its kind and name."""

    def find(self, backend: tuple[str, str], selector: Object) -> Iterable[tuple[str, Exposure]]:
        """Return those that may have the selector's rarest label, or else that generate the backend."""
        index = self._index
        by_label = (
            index.get((name, str(value)), {}) | index.get((name,), {}) for name, value in selector.items()
        )
        return min(by_label, key=len, default=index.get(backend, {})).items()

    def list_others(self, own_title: str, selector: Object) -> list[str]:
        """Return the other owners of pods that are certain to have a selector's labels."""
        return [
            title
            for title, exposure in self.find(("", ""), selector)
            if title != own_title and any(selector.items() <= pod.fixed.items() for pod in exposure.pods)
        ]

    @cached_property
    def _index(self) -> dict[tuple[str, ...], dict[str, Exposure]]:
        index: dict[tuple[str, ...], dict[str, Exposure]] = {}
        for title, exposure in self.load():
            fixed = [(name, str(value)) for pod in exposure.pods for name, value in pod.fixed.items()]
            varying = [(name,) for pod in exposure.pods for name in pod.patterns]
            for entry in (*exposure.generated, *fixed, *varying):
                index.setdefault(entry, {})[title] = exposure
        return index

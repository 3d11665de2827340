"""Find the Services or pools that may select some pods, without trying all others of their namespace."""

from collections import Counter
from collections.abc import Iterable, Mapping

from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.observation.pod_labels import PodLabels


class SelectorIndex[Name]:
    """Files each named selector under its rarest label."""

    def __init__(self, selectors: Mapping[Name, Object]) -> None:
        self._labels = {
            name: [(label, value) for label, value in selector.items() if isinstance(value, str)]
            for name, selector in selectors.items()
        }
        uses = Counter(pair for pairs in self._labels.values() for pair in pairs)
        self._names: dict[tuple[str, ...], list[Name]] = {}
        """By a label and its value, and by the label alone. Selectors without labels are under ()."""
        for name, pairs in self._labels.items():
            rarest = min(pairs, key=uses.__getitem__, default=())
            for entry in {rarest, rarest[:1]}:
                self._names.setdefault(entry, []).append(name)

    def find(self, pods: Iterable[PodLabels]) -> set[Name]:
        """Return the names of all selectors but those that certainly select none of these pods."""
        return {name for pod in pods for name in self._find_for(pod)}

    def _find_for(self, pod: PodLabels) -> list[Name]:
        varying = pod.patterns.keys() | pod.hashes
        fixed = ((label, value) for label, value in pod.fixed.items() if isinstance(value, str))
        return [
            name
            for entry in ((), *fixed, *((label,) for label in varying))
            for name in self._names.get(entry, ())
            if all(label in varying or pod.fixed.get(label) == value for label, value in self._labels[name])
        ]

"""The source's other objects in a workload's namespace, such as its Service and its endpoint picker."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Object


@dataclass(frozen=True)
class Neighbours:
    """Looks up objects, and parses each only when it is first needed."""

    loaders: Mapping[str, Mapping[str, Callable[[], Object]]] = field(default_factory=dict)
    """By kind, then by name."""
    _parsed: dict[tuple[str, str], Object] = field(default_factory=dict)

    def get(self, kind: str, name: str) -> Object:
        """Return an object; empty if the source has none."""
        if (kind, name) not in self._parsed:
            self._parsed[kind, name] = self.loaders.get(kind, {}).get(name, dict)()
        return self._parsed[kind, name]

    def of_kind(self, kind: str) -> Iterator[tuple[str, Object]]:
        """Yield the name and value of each object of a kind, sorted by name."""
        for name in sorted(self.loaders.get(kind, {})):
            yield name, self.get(kind, name)

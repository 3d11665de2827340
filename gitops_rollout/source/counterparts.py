"""Find a workload's counterpart: the same workload in an earlier pipeline (`after` in the settings). No I/O.

Overlays and chart values rename workloads and move them to other namespaces, so equal names are only one of
several signs. Users can also name the counterpart, or say that there is none, in an annotation.

The counterpart is the first of these that exists: the workload in the annotation; one of the same kind and
name, preferably in the same namespace; one of the same kind from the same file or Helm chart, and among
several the most similar name; one whose name differs only by the pipelines' names, such as `chat-staging`.

With several equal matches, or one with an unrelated name, the workload waits for all of them and warns. It
also waits while the annotation is invalid, or the earlier pipeline or a relevant file is unreadable.
"""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.registry import parse_workload_reference

COUNTERPART_ANNOTATION = "gitops-rollout.io/counterpart"
_EVERY_PIPELINE = ""


@dataclass(frozen=True, slots=True)
class NamedCounterparts:
    """The parsed counterpart annotation of one workload."""

    by_pipeline: Mapping[str, tuple[WorkloadKey, ...]]
    """The counterparts in each pipeline; empty for `none`. Entries without a pipeline are under ""."""

    @classmethod
    def parse(cls, annotation: str, namespace: str) -> NamedCounterparts:
        """Parse entries such as `ms/chat -n test, qa=none`. Raises ValueError, which explains the syntax."""
        by_pipeline: dict[str, tuple[WorkloadKey, ...]] = {}
        for entry in annotation.split(","):
            pipeline, _, reference = (part.strip() for part in entry.rpartition("="))
            key = parse_workload_reference(reference, namespace)
            if key is None and reference.lower() != "none":
                raise ValueError(
                    f"{entry.strip()[:80]!r} is not a workload; write ms/chat -n serving, or none, and put "
                    "PIPELINE= before it if it is for one pipeline only"
                )
            by_pipeline[pipeline] = (*by_pipeline.get(pipeline, ()), *([key] if key else []))
        return cls(by_pipeline)

    def in_pipeline(self, name: str) -> tuple[WorkloadKey, ...] | None:
        """Return the counterparts that are named for a pipeline; None if no entry applies to it."""
        return self.by_pipeline.get(name, self.by_pipeline.get(_EVERY_PIPELINE))

    @property
    def pipelines(self) -> frozenset[str]:
        """The pipelines that entries name."""
        return frozenset(self.by_pipeline) - {_EVERY_PIPELINE}


def infer_counterparts(
    key: WorkloadKey, file: str, earlier_files: Mapping[WorkloadKey, str], pipelines: Collection[str]
) -> list[WorkloadKey]:
    """Return the earlier workloads that may be the counterpart; several if they cannot be told apart.

    `file` is the path that defines the workload: for an overlay the file in its base, and for a Helm release
    its chart. `earlier_files` has that path for each workload of the earlier pipeline. `pipelines` are the
    names of both pipelines.
    """
    if key in earlier_files:
        return [key]
    same_kind = [other for other in earlier_files if other.kind == key.kind]
    candidates = [other for other in same_kind if other.name == key.name]
    same_file = [other for other in candidates or same_kind if file and earlier_files[other] == file]
    if same_file:
        return sorted(_most_similar(key, same_file))
    own_stem = name_stem(key.name, pipelines)
    return sorted(
        candidates or (other for other in same_kind if name_stem(other.name, pipelines) == own_stem)
    )


def name_stem(name: str, pipelines: Collection[str]) -> tuple[str, ...]:
    """Return the words of a name, without those of the pipelines' names."""
    environment_words = {word for pipeline in pipelines for word in _words(pipeline)}
    return tuple(word for word in _words(name) if word not in environment_words)


def has_similar_name(key: WorkloadKey, other: WorkloadKey) -> bool:
    """Return whether two names share a word. A base or chart alone may also produce unrelated workloads."""
    return not {*_words(key.name)}.isdisjoint(_words(other.name))


def _most_similar(key: WorkloadKey, candidates: Collection[WorkloadKey]) -> list[WorkloadKey]:
    """Return those whose name, and then whose namespace, differs from that of `key` in the fewest words."""

    def distance(other: WorkloadKey) -> tuple[int, int]:
        return (
            len({*_words(key.name)} ^ {*_words(other.name)}),
            len({*_words(key.namespace)} ^ {*_words(other.namespace)}),
        )

    least = min(map(distance, candidates))
    return [other for other in candidates if distance(other) == least]


def _words(name: str) -> list[str]:
    return re.split(r"[-.]", name)

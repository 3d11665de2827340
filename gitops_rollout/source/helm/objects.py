"""Parse helm's output into objects, complete them as `helm install` would, and compare two renderings."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json, at, mapping, sequence, text, with_at
from gitops_rollout.api.semantics.paths import Path, format_path
from gitops_rollout.source.classify.cluster_scoped_kinds import CLUSTER_SCOPED
from gitops_rollout.source.helm.release import NotRendered, Release
from gitops_rollout.workloads.rendering.prune_protection import add_prune_protection, with_annotations
from gitops_rollout.workloads.values import drop_nulls

type Steps = tuple[str | int, ...]
"""The keys and list indices that lead to a field."""
_KEEP_NULLS = ("values", "valuesObject")
_SOURCE_COMMENT = re.compile(rb"(?m)^---\n# Source: (.*)\n")


@dataclass(frozen=True, slots=True)
class RenderedObject:
    """One document of helm's output. `template` names its file, starting with the name of the chart."""

    template: str
    value: Json

    @property
    def kind(self) -> str:
        """Its kind; empty if it has none."""
        return text(at(self.value, "kind"))

    @property
    def chart(self) -> str:
        """The name of the chart or subchart that renders it."""
        return self.template.rpartition("/templates/")[0].rpartition("/")[2]

    @property
    def is_in_crds_folder(self) -> bool:
        return self.kind == "CustomResourceDefinition" and "/templates/" not in self.template

    @property
    def hooks(self) -> frozenset[str]:
        """The events at which helm would create it; none for an ordinary object."""
        events = text(at(self.value, "metadata", "annotations", "helm.sh/hook"))
        return frozenset(event.strip().lower() for event in events.split(",") if event.strip())

    def describe(self, steps: Steps = ()) -> str:
        """Name the object, or one of its fields, for a message."""
        path: Path = None
        for step in steps:
            path = (path, step)
        name = "" if steps == ("metadata", "name") else text(at(self.value, "metadata", "name"))
        title = " ".join(filter(None, (self.kind, name, f"({self.template})")))
        return f"{format_path(path)} of {title}" if steps else title


def parse_output(
    output: bytes, limits: Limits, text_words: frozenset[str] = frozenset(), *, respells_times: bool = False
) -> list[RenderedObject]:
    """Split helm's output into objects, dropping empty documents and flattening lists. Raises NotRendered."""
    _, *parts = _SOURCE_COMMENT.split(output)
    objects: list[RenderedObject] = []
    for name, raw in zip(parts[::2], parts[1::2], strict=True):
        template = name.decode("utf-8", "replace")
        try:
            # The user may not own the template.
            documents = load(
                raw, limits, allows_repeats=True, text_words=text_words, respells_times=respells_times
            )
        except Unreadable as error:
            message = f"the output of {template} cannot be read: {error.problem.message}"
            raise NotRendered(error.problem.code, message) from None
        objects += [
            RenderedObject(template, item) for document in documents for item in flatten_list(document.value)
        ]
        if len(objects) > limits.documents:
            raise NotRendered("LIMIT", f"more documents than {limits.documents} (limits.documents)")
    return objects


def flatten_list(value: Json) -> list[Json]:
    is_list = text(at(value, "kind")).endswith("List") and "items" in mapping(value)
    return sequence(at(value, "items")) if is_list else [value]


def complete(rendered: RenderedObject, release: Release, workload_kinds: Collection[str]) -> RenderedObject:
    """Add the release's namespace and annotations where they apply, and protect an object that helm keeps.

    A template leaves a key without a value when its list or mapping is empty. The API server drops these from
    a custom resource that helm creates, but server-side apply refuses them.
    """
    value = mapping(drop_nulls(rendered.value) if rendered.kind in workload_kinds else rendered.value)
    metadata = mapping(value.get("metadata"))
    if not metadata:
        return rendered
    group = text(value.get("apiVersion")).rpartition("/")[0]
    if "." in group and group != "apiextensions.k8s.io":
        value = mapping(_drop_empty_keys(value)) | {"metadata": metadata}
    if not metadata.get("namespace") and (group, rendered.kind) not in CLUSTER_SCOPED:
        value = with_at(value, ("metadata", "namespace"), release.namespace)
    if release.annotations and rendered.kind in workload_kinds:
        value = with_annotations(value, dict(release.annotations))
    if at(metadata, "annotations", "helm.sh/resource-policy") == "keep":
        value = add_prune_protection(value)
    return replace(rendered, value=value)


def _drop_empty_keys(value: Json) -> Json:
    """Keep the nulls in the values of another chart, where they remove a default."""
    if isinstance(value, dict):
        return {
            key: member if key in _KEEP_NULLS and member else _drop_empty_keys(member)
            for key, member in value.items()
            if member is not None
        }
    return [*map(_drop_empty_keys, value)] if isinstance(value, list) else value


def align_objects(
    objects: Sequence[RenderedObject], others: Sequence[RenderedObject]
) -> Sequence[RenderedObject]:
    """Order another rendering like `objects`. Those without a namesake fill the gaps in their own order."""
    if len(objects) != len(others):
        return others
    positions: dict[tuple[str, ...], list[int]] = defaultdict(list)
    for position, other in enumerate(others):
        positions[_identify(other)].append(position)
    paired = [free.pop(0) if (free := positions[_identify(found)]) else None for found in objects]
    unpaired = iter(sorted(position for free in positions.values() for position in free))
    return [others[next(unpaired) if position is None else position] for position in paired]


def _identify(rendered: RenderedObject) -> tuple[str, ...]:
    paths = (("apiVersion",), ("kind",), ("metadata", "namespace"), ("metadata", "name"))
    return tuple(text(at(rendered.value, *path)) for path in paths)


def find_differences(first: Json, second: Json, steps: Steps = ()) -> Iterator[Steps]:
    """Yield the innermost fields in which two values differ. A mapping with other keys differs as a whole."""
    if isinstance(first, dict) and isinstance(second, dict) and first.keys() == second.keys():
        for key in first:
            yield from find_differences(first[key], second[key], (*steps, key))
    elif isinstance(first, list) and isinstance(second, list) and len(first) == len(second):
        for index, pair in enumerate(zip(first, second, strict=True)):
            yield from find_differences(*pair, (*steps, index))
    elif first != second:
        yield steps


def get_field(value: Json, steps: Steps) -> Json:
    """Return the field at `steps`, which must exist."""
    for step in steps:
        value = sequence(value)[step] if isinstance(step, int) else mapping(value)[step]
    return value

"""Remove a chart's version label from a selector that names none of Helm's own labels.

`app.kubernetes.io/version` is a chart's label only beside Helm's own labels (see `chart_labels`). Pods have
those, but a selector usually leaves them out. Such a selector is therefore compared with the workloads of its
namespace. A selector that does name one of them needs no comparison, and is handled by `version_selectors`.

Problem codes: the warnings SELECTOR_WIDENED and HELM_VERSION_SELECTOR.
"""

import hashlib
import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.source.duplicates import GroupedDocuments
from gitops_rollout.source.helm.version_selectors import SELECTOR_WARNING, rewrite_selectors
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.parsed_source import LoadContent
from gitops_rollout.workloads.chart_labels import VERSION_LABELS, version_labels
from gitops_rollout.workloads.values import without

_CONTROLLER_DOMAINS = ("volcano.sh", "nvidia.com")
_NEEDS_VERSION = (
    "this selector tells pods apart by a chart's version label, but running pods keep their labels when only "
    "that one changes, so it would then select none. Select by labels that stay, such as "
    "app.kubernetes.io/instance"
)


@dataclass(frozen=True, slots=True)
class _PodLabels:
    """The mappings of labels in a workload's spec. A pod may get several of them."""

    mappings: Sequence[Object]

    def match(self, selector: Object) -> bool:
        """Return whether the pods may have these labels. Those that a controller adds are not known."""
        return all(
            key.partition("/")[0].endswith(_CONTROLLER_DOMAINS)
            or any(labels.get(key) == value for labels in self.mappings)
            for key, value in selector.items()
        )

    def keep(self, selector: Object) -> bool:
        """Return whether running pods keep one of these labels when it changes in the source."""
        return any(version_labels(labels).keys() & selector.keys() for labels in self.mappings)


def widen_workload_selectors(
    grouped: GroupedDocuments, load_content: LoadContent
) -> tuple[GroupedDocuments, LoadContent]:
    """Return the documents with such selectors widened, and a loader that knows their new content."""
    selecting = {key: item for key, item in grouped.accepted_objects.items() if item.value is not None}
    if not selecting:
        return grouped, load_content

    @cache
    def list_workloads(namespace: str) -> list[_PodLabels]:
        specs = (item for key, item in grouped.specs.items() if key.namespace == namespace)
        return [_PodLabels([*_find_labels(json.loads(load_content(item))[0]["spec"])]) for item in specs]

    passthrough, contents = dict(grouped.passthrough), {}
    for key, item in selecting.items():
        widened, body = _widen(item, list_workloads(item.namespace))
        passthrough[key] = [widened]
        if body:
            contents[widened.content_digest] = body
    return (
        replace(grouped, passthrough=passthrough),
        lambda item: contents.get(item.content_digest) or load_content(item),
    )


def _widen(item: SourceItem, workloads: Sequence[_PodLabels]) -> tuple[SourceItem, bytes]:
    """Return the item with its warnings, and its new content; empty if that stays."""
    warnings = set()

    def widen(selector: Object) -> Object:
        rest = without(selector, VERSION_LABELS)
        selected = [pods for pods in workloads if pods.match(selector)]
        if not any(pods.keep(selector) for pods in selected):
            return selector
        if not rest or len(selected) < sum(pods.match(rest) for pods in workloads):
            warnings.add(Problem(code="HELM_VERSION_SELECTOR", message=_NEEDS_VERSION))
            return selector
        warnings.add(Problem(code="SELECTOR_WIDENED", message=SELECTOR_WARNING))
        return rest

    value = rewrite_selectors(mapping(item.value), widen)
    item = item.with_warnings(sorted(warnings))
    if value == item.value:
        return item, b""
    body = emit(value).encode()
    return replace(item, content_digest=hashlib.sha256(body).hexdigest()), body


def _find_labels(value: Json) -> Iterator[Object]:
    return (mapping(labels) for _, labels in find_fields(value, {"labels"}, nested=False))

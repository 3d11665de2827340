"""Prepare a chart and its values as Flux or Argo CD does before it runs helm."""

import re
from collections.abc import Iterable, Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.source.helm.archives import Chart
from gitops_rollout.source.helm.release import NotRendered, ValuesFile

_VERSION = re.compile(rb"""(?m)^version:[ \t]+["']?v?([^\s"'+]+).*$""")


def read_values_files(files: Iterable[ValuesFile], chart: Chart) -> Iterator[tuple[str, bytes]]:
    """Yield the name and content of each file that exists. Raises NotRendered."""
    for file in files:
        content = chart.get(file.name) if file.content is None else file.content
        if isinstance(content, bytes):
            yield file.name, content
        elif not file.is_optional:
            raise NotRendered("HELM_NOT_FOUND", f"there is no file {file.name} in the chart")


def merge_values(base: Object, overrides: Object) -> Object:
    merged = dict(base)
    for name, value in overrides.items():
        old = base.get(name)
        merged[name] = (
            merge_values(old, value) if isinstance(old, dict) and isinstance(value, dict) else value
        )
    return merged


def append_digest(chart: Chart, digest: str) -> Chart:
    """Put the start of an OCI digest into the chart's version, where running pods' labels have it."""
    raw = chart.get("Chart.yaml")
    if not isinstance(raw, bytes) or not re.fullmatch(r"sha256:\w+", digest):
        return chart
    return {**chart, "Chart.yaml": _VERSION.sub(rb"version: \1+%b" % digest[7:19].encode(), raw)}

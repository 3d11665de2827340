"""Report the changed files that may shape a model server, but that `diff` has not read."""

import re
from collections.abc import Sequence

from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.infra.ports import Entry
from gitops_rollout.preview.diff.locations import Location
from gitops_rollout.preview.diff.without_policy import server_signs
from gitops_rollout.preview.diff.without_policy.findings import Findings
from gitops_rollout.preview.diff.without_policy.inventory import Inventory
from gitops_rollout.source.file_discovery import is_manifest, is_within
from gitops_rollout.source.model_servers import shows_server
from gitops_rollout.source.survey.units import sample_rank
from gitops_rollout.source.symlinks import REGULAR

_TEMPLATE_NAME = re.compile(r"\.(ya?ml|json|jsonnet|libsonnet|cue|j2|jinja|tpl|tmpl|gotmpl|tf)$")
_VALUES_NAME = re.compile(r"(values|helmfile|\.argocd-source).*\.(ya?ml|gotmpl)$")


def is_optional_values(path: str) -> bool:
    """Return whether a file in a chart's folder is read only if a release names it."""
    return (
        bool(_VALUES_NAME.search(path))
        and not f"/{path}".endswith("/values.yaml")
        and "/templates/" not in path
    )


def report_unread_file(
    sides: Sequence[Inventory], location: Location, entry: Entry, findings: Findings
) -> None:
    """`entry` is the file's last version, which is in `location`."""
    path = entry.path
    is_template = entry.mode in REGULAR and _TEMPLATE_NAME.search(path)
    content = to_utf8(location.tree.blob(entry.oid)) if is_template else b""
    if sample_rank(path):
        if is_manifest(entry) and b"apiVersion" in content and shows_server(content):
            findings.add_skipped(path, "is taken for an example; to compare it, name its folder in --path")
        return
    is_in_chart = any(is_within(path, side.builder.charts) for side in sides)
    patterns = sides[0].unbuilt_inputs | sides[1].unbuilt_inputs
    if matches := [end for end in patterns if is_template and server_signs.matches_end(path, end)]:
        reader = patterns[max(matches, key=len)]
        # A chart shows what its files are for, and a sync object whose path is a variable matches any file.
        is_readers = not is_in_chart and (matches != ["*"] or reader in sides[1].builder.contents)
        may_serve = any(
            server_signs.file_may_serve(side.builder, path)
            or (is_readers and server_signs.reader_may_serve(side, reader))
            for side in sides
        )
        findings.add_unknown(
            path, reader, "it may read this file, but diff cannot build it", may_serve=may_serve
        )
        return
    if entry.mode in REGULAR and not _VALUES_NAME.search(path) and not is_in_chart:
        if not shows_server(content) or (is_manifest(entry) and b"apiVersion" not in content):
            return
        if is_manifest(entry) and not sides[1].graph.gaps and any(_is_plain(side, path) for side in sides):
            if path in sides[1].builder.contents:
                findings.add_skipped(path, "no kustomization or sync object deploys it")
            return
    if not path.endswith(".md"):
        may_serve = any(server_signs.file_may_serve(side.builder, path) for side in sides)
        findings.add_unknown(
            path, "the objects that it shapes", "no build or release reads it", may_serve=may_serve
        )


def _is_plain(side: Inventory, path: str) -> bool:
    """Return whether a file is a manifest or a kustomization as it is written, and no template."""
    builder = side.builder
    return bool(builder.read_file(path)) or path in map(builder.kustomization_file, builder.kustomizations)

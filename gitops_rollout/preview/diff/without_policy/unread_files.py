"""Report the changed files that may shape a model server, but that `diff` has not read."""

import re
from collections.abc import Sequence

from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.infra.ports import Entry
from gitops_rollout.preview.diff.locations import Location
from gitops_rollout.preview.diff.without_policy import server_signs
from gitops_rollout.preview.diff.without_policy.findings import Findings
from gitops_rollout.preview.diff.without_policy.inventory import Inventory
from gitops_rollout.source.file_discovery import is_manifest, is_within, parent_folder
from gitops_rollout.source.model_servers import shows_server
from gitops_rollout.source.survey.units import contains, sample_rank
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


def is_illegible(sides: Sequence[Inventory], entry: Entry) -> bool:
    """Return whether a manifest is hidden, too large, or no text, so that no search has seen its objects."""
    if entry.mode not in REGULAR or not is_manifest(entry) or sample_rank(entry.path):
        return False
    versions = [side.builder.contents[entry.path] for side in sides if entry.path in side.builder.contents]
    is_left_out = any(
        entry.path not in side.builder.contents and side.files.base.tree(side.files.commit, entry.path)
        for side in sides
    )
    return is_left_out or any(b"\0" in content for content in versions)


def report_illegible_file(sides: Sequence[Inventory], entry: Entry, findings: Findings) -> None:
    path = entry.path
    versions = [to_utf8(side.files.base.read(side.files.commit, path) or b"") for side in sides]
    if any(b"\0" in content for content in versions):
        findings.add_unknown(path, "its objects", "it is neither UTF-8, nor UTF-16 with a byte-order mark")
    elif any(b"apiVersion" in content and shows_server(content) for content in versions):
        targets = (target for side in sides for target in side.graph.targets)
        if "/." not in f"/{path}":
            findings.add_unknown(path, "its objects", "it is larger than limits.fileBytes", "LIMIT")
        elif any(path in each.inputs or (each.folder and contains(each.folder, path)) for each in targets):
            findings.add_unknown(path, "its objects", "names that start with a dot are not read")
        else:
            findings.add_skipped(path, "names that start with a dot are not read")


def report_unread_file(
    sides: Sequence[Inventory], location: Location, entry: Entry, findings: Findings
) -> None:
    """`entry` is the file's last version, which is in `location`."""
    path = entry.path
    is_template = entry.mode in REGULAR and _TEMPLATE_NAME.search(path)
    content = to_utf8(location.tree.blob(entry.oid)) if is_template else b""
    if sample_rank(path):
        if is_manifest(entry) and b"apiVersion" in content and shows_server(content):
            findings.add_skipped(
                path, "seems retired or an example; to compare it, name its folder in --path"
            )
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
    if _report_disabled(sides[1], path, findings):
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


def report_outside_file(sides: Sequence[Inventory], path: str, findings: Findings) -> None:
    """Report a file that lies outside the folders of all pipelines, if it is a manifest or an overlay."""
    if sample_rank(path) or _report_disabled(sides[1], path, findings):
        return
    for builder in (side.builder for side in sides):
        is_overlay = path == builder.kustomization_file(parent_folder(path))
        is_object = b"apiVersion" in builder.contents.get(path, b"") and not is_within(path, builder.charts)
        inputs = builder.list_inputs([parent_folder(path) if is_overlay else path])
        if (is_overlay or is_object) and server_signs.files_may_serve(builder, inputs):
            findings.add_skipped(path, "it is outside source.paths, and no sync object reads it")
            return


def _report_disabled(side: Inventory, path: str, findings: Findings) -> bool:
    """Return whether only a sync object that is switched off reads a file. If so, name a server's file."""
    disabled = side.graph.find_disabled(path)
    if disabled and server_signs.files_may_serve(side.builder, server_signs.list_affected(disabled, {path})):
        findings.add_skipped(path, f"nothing applies {disabled.file}, which would deploy it")
    return disabled is not None


def _is_plain(side: Inventory, path: str) -> bool:
    """Return whether a file is a manifest or a kustomization as it is written, and no template."""
    builder = side.builder
    return bool(builder.read_file(path)) or path in map(builder.kustomization_file, builder.kustomizations)

"""Retire an Application that an app-of-apps chart renders, with a conditional block in its template.

A template cannot be edited as data. So each likely place for the block is tried, and one is kept only if the
chart then renders the same objects, apart from the new annotations of that Application.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from textwrap import indent

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.setup.retirement import stopping
from gitops_rollout.setup.retirement.declarations import Declarations
from gitops_rollout.setup.retirement.file_edits import FileEdits
from gitops_rollout.setup.retirement.stopping import NotRetired
from gitops_rollout.source.helm.release import NotRendered, resolve_path
from gitops_rollout.source.retired_owners import mark_template
from gitops_rollout.source.survey.chart_renderer import ChartRenderer
from gitops_rollout.source.survey.folders import Survey
from gitops_rollout.source.survey.targets import SyncGraph, Target, has_inline_values
from gitops_rollout.source.survey.units import contains
from gitops_rollout.source.survey.values_files import ValuesFinder
from gitops_rollout.source.sync_folders import SyncFolders
from gitops_rollout.source.sync_overlays import title_of

_METADATA = re.compile(r"^( *)metadata: *\r?\n((?:(?:\1 .*| *\{\{.*| *#.*|\r?)\n)+)", re.MULTILINE)
_FIELD = re.compile(r"^( +)(\w+): *(.*?) *\r?\n", re.MULTILINE)
_MAX_TRIALS = 20


@dataclass(frozen=True)
class ChartTemplates:
    declarations: Declarations
    edits: FileEdits

    def list_parents(self, name: ObjectName) -> list[Target]:
        """Return the local charts that render a sync object, once for each set of values."""
        title = f"{name.kind}/{name.name}"
        rendered = self._renderer.graph.rendered
        return [parent for parent, values in rendered.items() if title in map(title_of, values)]

    def explain_unrendered(self, parent: ObjectName) -> str:
        """Return why the chart of a live Application is not rendered; empty if it has no such chart."""
        for target in self._renderer.graph.targets:
            if target.is_chart and target.folder and target.title == f"{parent.kind}/{parent.name}":
                for file, error in self._renderer.failures.items():
                    if contains(target.folder, file):
                        return f"the chart {target.folder}, which makes it, is not rendered: {error}"
        return ""

    def retire(self, name: ObjectName, parent_kind: str) -> str:
        """Edit the template, and return its file. Raises NotRetired."""
        parents = self.list_parents(name)
        chart = parents[0].folder
        if self._is_shared(parents):
            raise NotRetired(f"the chart {chart or '.'} may render it for other clusters too")
        graph = self._renderer.graph
        users = [parent for parent in graph.rendered if parent.folder == chart]
        title = f"{APPLICATION}/{name.name}"
        with suppress(NotRendered):
            expected = [
                stopping.stop(value, parent_kind) if title_of(value) == title else value
                for value in self._render(users, {})
            ]
            trials = (
                (file, content)
                for file in graph.templates
                if contains(chart, file)
                for content in _list_trials(self.edits.read(file), name.name, parent_kind)
            )
            for _, (file, content) in zip(range(_MAX_TRIALS), trials, strict=False):
                with suppress(NotRendered):
                    if self._render(users, {file: content}) == expected:
                        self.edits.files[file] = content
                        return file
        raise NotRetired(
            f"no edit to the templates of the chart {chart or '.'} reaches just this Application"
        )

    def _render(self, parents: list[Target], changes: dict[str, str]) -> list[Object]:
        files = self._survey.files.with_files(self.edits.files | changes)
        renderer = ChartRenderer(self._renderer.graph, Survey(files, self._survey.pipeline, ()))
        return [value for parent in parents for value in renderer.render_target(parent)]

    def _is_shared(self, parents: list[Target]) -> bool:
        # A chart that deploys itself is followed twice.
        tops = {(parent, *parent.chart_parents)[-1] for parent in parents}
        if len(tops) > 1:
            return True
        (top,) = tops
        if top.file and not top.is_assumed:
            written = self._renderer.graph.written
            namesakes = [other for other in written if (other.title, other.folder) == (top.title, top.folder)]
            return len(namesakes) > 1 or self.declarations.is_shared(top.file)
        # Git does not show the other clusters' parents. Values that differ by cluster are a sign of them.
        names = sequence(at(top.source, "helm", "valueFiles"))
        used = {resolve_path(top.folder, text(name)) for name in names}
        others = set(ValuesFinder(self._survey).find(top.folder).values()) - used
        is_generated = bool(at(top.syncer, "metadata", "ownerReferences"))
        return bool(others) or is_generated or has_inline_values(top.source)

    @cached_property
    def _survey(self) -> Survey:
        return Survey(self.declarations.builder.files, self.declarations.pipeline, ())

    @cached_property
    def _renderer(self) -> ChartRenderer:
        files = self._survey.files
        live = list(self.declarations.tools.objects.values())
        folders = SyncFolders(files.base, files.commit, self._survey.pipeline.source.url, live)
        renderer = ChartRenderer(SyncGraph(self.declarations.builder, folders), self._survey)
        renderer.follow_charts()
        return renderer


def remove_block(template: str, name: str) -> str:
    """Remove the lines that `ChartTemplates.retire` has added for an Application."""
    block = rf"^.*{re.escape(mark_template(name))}.*\n(?: +[\w./-]+:.*\n)+? *\{{\{{- end \}}\}}\r?\n"
    return re.sub(block, "", template, flags=re.MULTILINE)


def _list_trials(template: str, name: str, parent_kind: str) -> Iterator[str]:
    """Yield the template with the block among an object's annotations, or with annotations of its own."""
    stopped = stopping.stop({"kind": APPLICATION}, parent_kind)
    annotations = mapping(at(stopped, "metadata", "annotations"))
    newline = "\r\n" if "\r\n" in template else "\n"
    for metadata in _METADATA.finditer(template):
        fields = list(_FIELD.finditer(template, *metadata.span(2)))
        own = [field for field in fields if field[1] == fields[0][1]]
        for named in (field for field in own if field[2] == "name"):
            try:
                expression = stopping.print_name(re.sub(r"""^(["'])(.*)\1$""", r"\2", named[3]))
            except NotRetired:
                continue
            if "quote" in expression:
                expression = f"""(trimAll "\\"'" {expression})"""
            condition = f'{{{{- if eq {expression} "{name}" }}}}{mark_template(name)}\n'
            places: list[tuple[int, str, Object]] = [
                (field.end(), _find_inner_margin(template, field), annotations)
                for field in own
                if field[2] == "annotations" and not field[3]
            ]
            places.append((named.end(), named[1], {"annotations": annotations}))
            for position, margin, content in places:
                block = indent(f"{condition}{emit(content)}{{{{- end }}}}\n", margin)
                yield template[:position] + block.replace("\n", newline) + template[position:]


def _find_inner_margin(template: str, field: re.Match[str]) -> str:
    following = re.compile(rf"({field[1]} +)\S").match(template, field.end())
    return following[1] if following else f"{field[1]}  "

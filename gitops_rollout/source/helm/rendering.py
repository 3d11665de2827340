"""Render one release into the objects to publish, and check that Git alone determines them.

Problem codes: HELM_FAILED, HELM_HOOK, HELM_NOT_DETERMINISTIC, HELM_UNSUPPORTED; the warnings HELM_EMPTY,
HELM_LOOKUP, HELM_API_MISSING, HELM_SCHEMA_UNCHECKED, HELM_TEST_HOOK and NO_EFFECT.
"""

import json
import re
from base64 import b64encode
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, at, mapping, sequence, text
from gitops_rollout.api.policy.chart_release_schema import Hooks
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.api.text.masking import MASK, mask_text
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.source.helm import probes
from gitops_rollout.source.helm.archives import Chart, iter_files, rewrite_files
from gitops_rollout.source.helm.capabilities import (
    list_builtin_kinds,
    select_builtin_kinds,
    warn_of_missing_apis,
)
from gitops_rollout.source.helm.chart_files import parse_chart_files
from gitops_rollout.source.helm.objects import (
    RenderedObject,
    align_objects,
    complete,
    find_differences,
    get_field,
    parse_output,
)
from gitops_rollout.source.helm.origins.variables import keep_quotes, require_copied, restore_variables
from gitops_rollout.source.helm.release import NotRendered, Release
from gitops_rollout.source.helm.runner import ChartInput, HelmError, HelmRunner
from gitops_rollout.source.helm.versions import decouple_from_version

_TEST_HOOKS = frozenset({"test", "test-success", "test-failure"})
_MAX_MESSAGE_LENGTH = 600
_SHORTEST_SECRET = 4
_SCHEMA = "values.schema.json"
_OWN_REFERENCE = re.compile(r"#|https?://json-schema\.org/(draft[-/][-\d]+/)?schema#?$")
_RANGE_CHECK: Chart = {
    "Chart.yaml": b"{apiVersion: v2, name: range-check, version: 0.0.0}",
    "templates/check.yaml": (
        b"{{ $found := false }}"
        b"{{ range .Values.versions }}{{ $found = or $found (semverCompare $.Values.wanted .) }}{{ end }}"
        b'{{ if not $found }}{{ fail "" }}{{ end }}'
    ),
}
"""A chart that fails unless one of `versions` is in the range `wanted`, as helm reads ranges."""


@dataclass(frozen=True, slots=True)
class Rendering:
    """Renders one release."""

    helm: HelmRunner
    release: Release
    limits: Limits
    workload_kinds: Collection[str]
    post_render: Callable[[Sequence[RenderedObject]], Sequence[RenderedObject]] = list

    def render(self, given: ChartInput) -> tuple[list[RenderedObject], list[Problem]]:
        """Return the objects to publish, and warnings. Raises NotRendered."""
        chart, warnings = _without_remote_schemas(given.chart)
        given = replace(given, chart=chart)
        _check_aliases(self.helm, self.release, chart)
        kinds = select_builtin_kinds(given, self.release.spec, partial(self._render_with_apis, given))
        objects, more = self._with_apis(kinds)._render_checked(given)
        return objects, [*warnings, *more]

    def _render_checked(self, given: ChartInput) -> tuple[list[RenderedObject], list[Problem]]:
        output = self._run_helm(given)
        everything = self._parse(output)
        warnings = self._check_hooks([found for found in everything if found.hooks])
        objects: Sequence[RenderedObject] = [found for found in everything if not found.hooks]
        for variant in probes.vary(given):
            _refuse_differences(objects, self._render_variant(variant))
        if self.release.tool.is_yaml_1_2:
            self._refuse_unquoted_dates(objects, output)
        variables = self.release.tool.variables
        if variables:
            require_copied(variables, given, objects, self._render_variant)
        warnings += self._check_lookups(given)
        spec = self.release.spec
        render_with = partial(self._render_with_apis, given)
        warnings += warn_of_missing_apis(given, spec.api_versions, objects, render_with, spec.kube_version)
        pins = spec.pinned_versions
        pinned = probes.pin_versions(given, pins)
        if pinned != given:
            objects, notes = decouple_from_version(
                objects, self._render_variant(pinned), self.workload_kinds, {pin.name for pin in pins}
            )
            warnings += notes
        if variables:
            objects = keep_quotes(variables, given, objects, self._render_variant)
        objects = self.post_render(objects)
        if variables is not None:
            objects = [restore_variables(found, variables) for found in objects]
        if not objects:
            message = "the chart renders no object with these values"
            warnings.append(Problem(code="HELM_EMPTY", message=message))
        warnings += self._find_unused_fields(given.chart, objects)
        return [complete(found, self.release, self.workload_kinds) for found in objects], warnings

    def _render_unchecked(self, given: ChartInput) -> list[Json]:
        """Return the objects without the hooks, even if they differ each time. Raises NotRendered."""
        rendering = self._with_apis(list_builtin_kinds(self.release.spec.kube_version))
        output = rendering._run_helm(replace(given, chart=_without_remote_schemas(given.chart)[0]))
        objects = self.post_render([found for found in self._parse(output) if not found.hooks])
        if variables := self.release.tool.variables:
            objects = [restore_variables(found, variables) for found in objects]
        return [complete(found, self.release, self.workload_kinds).value for found in objects]

    def _run_helm(self, given: ChartInput) -> bytes:
        try:
            return self.helm.template(self.release, given)
        except HelmError as error:
            raise NotRendered(
                "HELM_FAILED", f"helm failed: {_mask_error(str(error), given, self.limits)}"
            ) from None

    def _parse(self, output: bytes, *, respells_times: bool = False) -> list[RenderedObject]:
        return parse_output(output, self.limits, self.release.tool.text_words, respells_times=respells_times)

    def _refuse_unquoted_dates(self, objects: Sequence[RenderedObject], output: bytes) -> None:
        """Refuse a date that Flux turns into a time, unless a post-renderer replaces it.

        Earlier releases published it as written, so following Flux would restart the pods that have it.
        """
        respelled = [found for found in self._parse(output, respells_times=True) if not found.hooks]
        if respelled == objects:
            return
        for ours, theirs in zip(self.post_render(objects), self.post_render(respelled), strict=False):
            for steps in find_differences(ours.value, theirs.value):
                if ours.is_in_crds_folder or steps[:2] == ("metadata", "annotations"):
                    continue  # Flux leaves these as they are
                message = (
                    f"{ours.describe(steps)} is an unquoted date, which Flux turns into "
                    f"{get_field(theirs.value, steps)}. Quote the value that you want in the template, or "
                    "set it with a patch in the HelmRelease's postRenderers"
                )
                raise NotRendered("HELM_UNSUPPORTED", message)

    def _find_unused_fields(self, chart: Chart, objects: Sequence[RenderedObject]) -> Iterator[Problem]:
        """Warn about the fields of the ChartRelease that apply to nothing."""
        names = [
            name
            for found in parse_chart_files(chart).values()
            for name in (
                at(found, "name"),
                *(at(entry, "alias") for entry in sequence(at(found, "dependencies"))),
            )
        ]
        for index, pin in enumerate(self.release.spec.pinned_versions):
            if pin.name not in names:
                message = f"no chart or subchart is named {pin.name}; correct the name"
                yield Problem(path=f"spec.pinnedVersions[{index}].name", code="NO_EFFECT", message=message)
        if self.release.annotations and not any(found.kind in self.workload_kinds for found in objects):
            message = (
                f"{first_few([key for key, _ in self.release.annotations])} applies only to "
                f"{' and '.join(sorted(self.workload_kinds))}, and the chart renders none. Its objects are "
                "published without a rollout"
            )
            yield Problem(path="metadata.annotations", code="NO_EFFECT", message=message)

    def _render_variant(self, variant: ChartInput) -> list[RenderedObject] | None:
        """Return a variant's objects without the hooks; None if helm rejects it."""
        try:
            output = probes.restore_unevaluated(self.helm.template(self.release, variant))
        except HelmError:
            return None
        return [found for found in self._parse(output) if not found.hooks]

    def _with_apis(self, apis: Sequence[str]) -> Rendering:
        spec = self.release.spec.model_copy(update={"api_versions": [*self.release.spec.api_versions, *apis]})
        return replace(self, release=replace(self.release, spec=spec))

    def _render_with_apis(self, given: ChartInput, apis: Sequence[str]) -> list[RenderedObject] | None:
        try:
            return self._with_apis(apis)._render_variant(given)
        except NotRendered as error:
            if error.is_transient:
                raise
            return None  # a fault in output that is not published

    def _check_hooks(self, hooks: Sequence[RenderedObject]) -> list[Problem]:
        """Refuse install and upgrade hooks, and warn about tests, unless the release skips hooks."""
        if not hooks or self.release.spec.hooks is Hooks.SKIP:
            return []
        if others := [hook.describe() for hook in hooks if not hook.hooks <= _TEST_HOOKS]:
            message = (
                f"Helm hooks are not run: {first_few(others)}. Turn them off in the values or make them "
                "ordinary objects, or set spec.hooks: Skip if the release works without them"
            )
            raise NotRendered("HELM_HOOK", message)
        message = (
            f"chart tests are neither run nor published: {first_few([hook.describe() for hook in hooks])}. "
            "Set spec.hooks: Skip to accept that"
        )
        return [Problem(code="HELM_TEST_HOOK", message=message)]

    def _check_lookups(self, given: ChartInput) -> list[Problem]:
        variant, templates = probes.break_lookups(given)
        if not templates or self._render_variant(variant) is not None:
            return []
        message = (
            f"the chart calls lookup or getHostByName ({first_few(templates)}), which find nothing here: it "
            "renders as for an empty cluster. Pass what it looks for as a value"
        )
        return [Problem(code="HELM_LOOKUP", message=message)]


def _refuse_differences(objects: Sequence[RenderedObject], again: Sequence[RenderedObject] | None) -> None:
    if again is None:
        fields = ["whether it renders"]
    elif changed := {found.template for found in objects} ^ {found.template for found in again}:
        fields = [f"the output of {template}" for template in sorted(changed)]
    elif len(objects) != len(again):
        fields = ["the number of objects"]
    else:
        fields = [
            first.describe(steps)
            for first, second in zip(objects, align_objects(objects, again), strict=True)
            for steps in find_differences(first.value, second.value)
        ]
    if fields:
        message = (
            f"the chart renders differently each time: {first_few(fields)}. Set this in the values, instead "
            "of leaving it to a random function, the current time or unsorted `keys`"
        )
        raise NotRendered("HELM_NOT_DETERMINISTIC", message)


def _without_remote_schemas(chart: Chart) -> tuple[Chart, list[Problem]]:
    """Blank the schemas that refer to other documents, which helm would load from the network or the disk."""

    def is_remote(path: str, raw: bytes) -> bool:
        return path.rpartition("/")[2] == _SCHEMA and _refers_outside(raw)

    remote = [path for path, raw in iter_files(chart) if is_remote(path, raw)]
    if not remote:
        return chart, []
    message = f"the values are not checked against {first_few(remote)}, which refers to other documents"
    local = rewrite_files(chart, lambda path, raw: b"{}" if is_remote(path, raw) else raw)
    return local, [Problem(code="HELM_SCHEMA_UNCHECKED", message=message)]


def _refers_outside(schema: bytes) -> bool:
    references: list[str] = []

    def collect(pairs: list[tuple[str, Json]]) -> None:
        keywords = ("$ref", "$dynamicRef", "$recursiveRef", "$schema")
        references.extend(value for key, value in pairs if key in keywords and isinstance(value, str))

    try:
        json.JSONDecoder(object_pairs_hook=collect).raw_decode(decode(schema, "replace").lstrip())
    except RecursionError:
        return True
    except ValueError:
        return False  # helm reports the syntax error
    return not all(map(_OWN_REFERENCE.match, references))


def _mask_error(error: str, given: ChartInput, limits: Limits) -> str:
    """Format helm's error as one line, without the secrets among the values."""
    defaults = [raw for path, raw in iter_files(given.chart) if path.rpartition("/")[2] == "values.yaml"]
    values = [load_single_or_none(raw, limits) for raw in (*defaults, *given.values)]
    values += [{name: raw.decode(errors="replace").strip()} for name, raw in given.file_values]
    for secret in sorted(
        {secret for value in values for secret in _find_secrets(value)}, key=len, reverse=True
    ):
        for spelling in (secret, json.dumps(secret)[1:-1], b64encode(secret.encode()).decode()):
            error = error.replace(spelling, MASK)
    error = mask_text(error.partition("\nUse --debug")[0], values)
    line = " ".join("".join(letter if letter.isprintable() else " " for letter in error).split())
    half = _MAX_MESSAGE_LENGTH // 2
    # The file comes first and the cause last.
    return line if len(line) <= _MAX_MESSAGE_LENGTH else f"{line[:half]} ... {line[-half:]}"


def _find_secrets(value: Json, *, is_secret: bool = False) -> Iterator[str]:
    """Yield the strings below keys such as `secrets` or `auth`, whatever their own names are."""
    if isinstance(value, str):
        yield from [value] if is_secret and len(value) >= _SHORTEST_SECRET else []
    elif isinstance(value, list):
        for member in value:
            yield from _find_secrets(member, is_secret=is_secret)
    for key, member in mapping(value).items():
        is_secret_key = re.search(r"(?i)secret|credential|passw|token$|auth$|key$", key) is not None
        yield from _find_secrets(member, is_secret=is_secret or is_secret_key)


# Refuse a chart in which helm would ignore the alias of a dependency. helm applies an alias only to a
# subchart whose version is in the dependency's range. Otherwise it renders the subchart under its own name,
# without the alias's values or condition, and reports nothing. A new version of the subchart alone would then
# replace its workloads.
#
# Problem code: HELM_FAILED.


def _check_aliases(helm: HelmRunner, release: Release, chart: Chart) -> None:
    """Raise NotRendered unless each aliased dependency has a subchart in its range of versions."""
    for dependency, versions in _list_aliased(chart):
        wanted = _read_version(dependency)
        if wanted in versions:
            continue
        values = json.dumps({"wanted": wanted, "versions": versions}).encode()
        try:
            helm.template(release, ChartInput(_RANGE_CHECK, [values]))
        except HelmError:
            name, alias = (text(at(dependency, key))[:60] for key in ("name", "alias"))
            message = (
                f"the dependency {name!r} asks for version {wanted[:60]!r}, but the subchart has "
                f"{', '.join(versions)[:60]!r}, so helm would ignore the alias {alias!r} and its values. "
                "Correct the version under dependencies"
            )
            raise NotRendered("HELM_FAILED", message) from None


def _list_aliased(chart: Chart) -> Iterator[tuple[Json, list[str]]]:
    """Yield each dependency that has an alias, with the versions of the subcharts of its name."""
    charts = parse_chart_files(chart)
    for folder, parent in charts.items():
        children = [
            charts[path] for path in charts if re.fullmatch(rf"{re.escape(folder)}charts/[^/]+/", path)
        ]
        for dependency in sequence(at(parent, "dependencies")):
            if at(dependency, "alias"):
                named = (child for child in children if at(child, "name") == at(dependency, "name"))
                yield dependency, [_read_version(child) for child in named]


def _read_version(value: Json) -> str:
    return str(at(value, "version") or "")

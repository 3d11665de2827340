"""Translate a Flux HelmRelease into a `Release`."""

import hashlib
import posixpath
import re
from collections.abc import Collection, Iterator

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.chart_release_schema import Crds, Hooks, ReleaseOrigin, ReleaseSpec
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.flux_variables import has_expressions, is_exempt, list_open_variables
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.source.helm.origins.differences import Difference, find_unknown_fields
from gitops_rollout.source.helm.origins.inputs import merge_values
from gitops_rollout.source.helm.origins.lookup import Lookup, unsupported
from gitops_rollout.source.helm.origins.post_rendering import APPLY_POLICY
from gitops_rollout.source.helm.origins.shapes import check_spec
from gitops_rollout.source.helm.origins.variables import hide_variables
from gitops_rollout.source.helm.release import Release, RemoteChart, ToolOptions, ValuesFile, resolve_path
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.retired_owners import read_record

_MAX_NAME_LENGTH = 53
_NOT_IN_GIT = (
    "its values are secret, and rendering would write them into Git. Move those that are no secret into "
    "`values`, which restarts no pod. For the others, let the pods refer to a Secret, as with `secretKeyRef` "
    "or the chart's value for an existing Secret"
)
_SUSPENDED = Problem(
    code="NO_EFFECT",
    message="`suspend` in the HelmRelease stops only Flux. To stop its rollouts, write it in their policy",
)


def read_helm_release(
    item: SourceItem, own: ReleaseSpec, origin: ReleaseOrigin, manifest: Object, lookup: Lookup
) -> Release:
    """Return the release for the ChartRelease `item`, whose spec is `own`. Raises NotRendered."""
    _check_fields(manifest, lookup)
    written = mapping(manifest.get("spec"))
    namespace = text(at(manifest, "metadata", "namespace"))
    template = mapping(at(written, "chart", "spec"))
    kind, source = _find_source(
        written, namespace, origin.source_file and lookup.locate(item, origin.source_file), lookup
    )
    remote = _read_remote_chart(kind, source, template)
    if kind == "OCIRepository" and source.get("ignore"):
        lookup.differences.append(Difference("OCIRepository.spec.ignore", "the whole chart is rendered"))
    if remote and (source.get("verify") or template.get("verify")) and not origin.skip_verify:
        raise unsupported(
            "`verify`",
            "no signature is checked. To rely on the chart's digest, set `spec.from.skipVerify: true`",
        )

    target = text(written.get("targetNamespace")) or namespace
    creates_namespace = target != namespace and at(written, "install", "createNamespace")
    if creates_namespace and not _has_namespace(target, lookup):
        reason = f"in a new cluster, something else must create the Namespace {target}, such as the pipeline"
        lookup.differences.append(Difference("spec.install.createNamespace", reason, refuses_new=False))

    variables: list[str] = []
    spec = mapping(hide_variables(manifest, variables).get("spec"))
    values, arguments = _read_values_from(written, namespace, lookup, variables, origin.ignore_fields)
    if at(spec, "install", "disableSchemaValidation") or at(spec, "upgrade", "disableSchemaValidation"):
        arguments.append("--skip-schema-validation")
    # Variables that no `post-build` annotation declares stay unmarked, so that they get their warning.
    is_undeclared = not variables and has_expressions(written) and not is_exempt(manifest)
    is_retired = at(manifest, "metadata", "annotations", APPLY_POLICY) == "Ignore"
    upgrade_crds = at(spec, "upgrade", "crds") or "Skip"
    tool = ToolOptions(
        values=(*values, ValuesFile("spec.values", emit(spec.get("values") or {}).encode())),
        defaults=tuple(_read_defaults(template, lookup, is_remote=remote is not None)),
        arguments=tuple(arguments),
        kustomizations=tuple(map(_read_post_renderer, sequence(spec.get("postRenderers")))),
        common_metadata=mapping(spec.get("commonMetadata")),
        appends_digest=kind == "OCIRepository",
        variables=None if is_undeclared else tuple(variables),
        warnings=(_SUSPENDED,) if spec.get("suspend") and not is_retired else (),
        replaces_crds=upgrade_crds == "CreateReplace",
        is_yaml_1_2=True,
    )
    if upgrade_crds == "Skip" and (at(spec, "install", "skipCRDs") or at(spec, "install", "crds") == "Skip"):
        own = own.model_copy(update={"crds": Crds.SKIP})
    if at(spec, "install", "disableHooks") and at(spec, "upgrade", "disableHooks"):
        own = own.model_copy(update={"hooks": Hooks.SKIP})
    return Release(
        name=_name_release(manifest),
        namespace=target,
        chart=remote.url if remote else _locate_in_git(source, template, lookup),
        spec=own,
        annotations=tuple(item.annotations.items()),
        remote=remote,
        tool=tool,
    )


def _has_namespace(name: str, lookup: Lookup) -> bool:
    """Return whether the pipeline has a Namespace, or its hand-over has committed one for a new cluster."""
    record = read_record(lookup.files.repository, lookup.files.commit)
    files = [file for own in record.bootstrap.values() for file in own[1:]] if record else []
    values = (value for file in filter(lookup.exists, files) for value in lookup.read_documents(file))
    is_bootstrapped = any(at(value, "metadata", "name") == name for value in values)
    return is_bootstrapped or lookup.find_object("", "Namespace", "", name) is not None


def _check_fields(manifest: Object, lookup: Lookup) -> None:
    check_spec(manifest)
    lookup.differences.extend(find_unknown_fields("HelmRelease", manifest.get("spec")))
    if at(manifest, "spec", "upgrade", "preserveValues"):
        reason = "the values of earlier upgrades are not in Git"
        lookup.differences.append(Difference("spec.upgrade.preserveValues", reason, refuses_published=True))


def _read_post_renderer(entry: Json) -> Object:
    """Pass on only the fields that can name no file, URL or plugin."""
    patches = map(mapping, sequence(at(entry, "kustomize", "patches")))
    return {
        "patches": [{"patch": patch.get("patch"), "target": patch.get("target")} for patch in patches],
        "images": at(entry, "kustomize", "images"),
    }


def _find_source(spec: Object, namespace: str, file: str, lookup: Lookup) -> tuple[str, Object]:
    """Return the kind and the spec of the chart's source."""
    if at(spec, "chart", "kind") == "OCIRepository":
        return "OCIRepository", mapping(at(spec, "chart", "spec"))
    reference = mapping(spec.get("chartRef") or at(spec, "chart", "spec", "sourceRef"))
    kind = text(reference.get("kind"))
    if kind not in ("OCIRepository", "HelmRepository", "GitRepository"):
        raise unsupported("the chart's source", "name an OCIRepository, a HelmRepository or a GitRepository")
    namespace = text(reference.get("namespace")) or namespace
    source = lookup.find_flux_source(kind, namespace, text(reference.get("name")), file)
    lookup.differences.extend(find_unknown_fields(kind, source, f"{kind}."))
    return kind, source


def _name_release(manifest: Object) -> str:
    parts = (text(at(manifest, "spec", "targetNamespace")), text(at(manifest, "metadata", "name")))
    name = text(at(manifest, "spec", "releaseName")) or "-".join(filter(None, parts))
    if len(name) <= _MAX_NAME_LENGTH:
        return name
    return f"{name[:40]}-{hashlib.sha256(name.encode()).hexdigest()[:12]}"


def _read_remote_chart(kind: str, source: Object, template: Object) -> RemoteChart | None:
    url = text(source.get("url"))
    if kind == "HelmRepository":
        return RemoteChart.parse(url, text(template.get("chart")), str(template.get("version") or ""))
    if kind == "OCIRepository":
        repository, _, name = url.rstrip("/").rpartition("/")
        ref = mapping(source.get("ref"))
        version = str(ref.get("digest") or ref.get("semver") or ref.get("tag") or "")
        return RemoteChart.parse(repository, name, version.rpartition("@")[2])
    return None


def _locate_in_git(source: Object, template: Object, lookup: Lookup) -> str:
    revisions = (text(at(source, "ref", name)) for name in ("commit", "name", "semver", "tag", "branch"))
    lookup.require_own_branch("the chart", text(source.get("url")), next(filter(None, revisions), ""))
    chart = _resolve(template.get("chart"))
    for entry in sequence(source.get("include")):
        added = _resolve(at(entry, "toPath") or at(entry, "repository", "name"))
        if posixpath.commonpath([added, chart]) in (added, chart):
            reason = "it adds files of another repository to the chart"
            lookup.differences.append(Difference("GitRepository.spec.include", reason))
    if template.get("reconcileStrategy") != "Revision" and lookup.changed_after(chart, "Chart.yaml"):
        reason = (
            f"Flux waits for a new version in Chart.yaml, but the edits of {chart or 'the chart'} since the "
            "last one are rendered at once"
        )
        lookup.differences.append(Difference("spec.chart.spec.reconcileStrategy", reason, refuses_new=False))
    return chart


def _resolve(written: Json) -> str:
    path = resolve_path("", text(written))
    if path is None:
        raise unsupported("spec.chart", "a path leads outside its source")
    return path


def _read_defaults(template: Object, lookup: Lookup, *, is_remote: bool) -> Iterator[ValuesFile]:
    is_optional = bool(template.get("ignoreMissingValuesFiles"))
    for path in map(_resolve, sequence(template.get("valuesFiles"))):
        if is_remote:
            yield ValuesFile(path, is_optional=is_optional)
        elif not is_optional or lookup.exists(path):
            yield ValuesFile(path, lookup.read(path))


def _read_values_from(
    spec: Object, namespace: str, lookup: Lookup, variables: list[str], ignored: Collection[str]
) -> tuple[list[ValuesFile], list[str]]:
    """Return the values files, and helm's options for the entries that set a single value."""
    files = []
    arguments: list[str] = []
    merged: Object = {}
    for index, entry in enumerate(map(mapping, sequence(spec.get("valuesFrom")))):
        field = f"spec.valuesFrom[{index}]"
        name = text(entry.get("name"))
        config_map = _find_config_map(entry, field, namespace, lookup)
        key = text(entry.get("valuesKey")) or "values.yaml"
        content = at(hide_variables(config_map, variables), "data", key)
        if not isinstance(content, str):
            if not entry.get("optional"):
                raise unsupported(f"{field} (ConfigMap {name})", f"it has no key {key}")
        elif not entry.get("targetPath") and not arguments:
            files.append(ValuesFile(f"ConfigMap {name}", content.encode()))
            merged = merge_values(
                merged, mapping(load_single_or_none(content.encode(), lookup.parser.limits))
            )
        elif entry.get("targetPath") and not list_open_variables(config_map):
            is_shadowed = _is_shadowed(text(entry["targetPath"]), merged, mapping(spec.get("values")))
            if is_shadowed:
                reason = "in Flux it has no effect, because spec.values overrides its targetPath"
                lookup.differences.append(Difference(field, reason))
            if not (is_shadowed and field in ignored):
                arguments.append(_format_assignment(entry, content))
            merged = merge_values(merged, mapping(spec.get("values")))
        else:
            raise unsupported(field, "entries with a targetPath must come last, and hold no variables")
    return files, arguments


def _find_config_map(entry: Object, field: str, namespace: str, lookup: Lookup) -> Object:
    """Return the ConfigMap of an entry of `valuesFrom`; empty if an optional one is not read."""
    kind, name = text(entry.get("kind")), text(entry.get("name"))
    config_map = lookup.find_object("", "ConfigMap", namespace, name)
    if kind != "ConfigMap" or is_encrypted(config_map or {}):
        reason = _NOT_IN_GIT
    elif config_map is None:
        reason = "it is not among the pipeline's objects. Add it to them"
    else:
        return config_map
    if not entry.get("optional"):
        raise unsupported(f"{field} ({kind} {name})", reason)
    reason = f"the cluster may have the optional {kind} {name}, but {reason}"
    lookup.differences.append(Difference(field, reason, refuses_published=True))
    return {}


def _is_shadowed(target: str, earlier: Object, inline: Object) -> bool:
    """Flux merges the inline values last. A target survives only in a mapping that they alone supply."""
    *parents, key = (part.replace("\\.", ".") for part in re.split(r"(?<!\\)\.", target))
    return key in mapping(at(inline, *parents)) and isinstance(at(earlier, *parents), dict)


def _format_assignment(entry: Object, content: str) -> str:
    if entry.get("literal"):
        content = re.sub(r"[\\,\[\]{}]", r"\\\g<0>", content)
    elif re.fullmatch(r"(['\"]).*\1", content, re.DOTALL):
        content = content.strip("'\"")
    else:
        return f"--set={entry['targetPath']}={content}"
    return f"--set-string={entry['targetPath']}={content}"

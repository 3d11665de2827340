"""Translate a Flux HelmRelease into a `Release`."""

import hashlib
import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.chart_release_schema import Crds, Hooks, ReleaseOrigin, ReleaseSpec
from gitops_rollout.api.problems import Problem
from gitops_rollout.documents.emit import emit
from gitops_rollout.semantics.flux_variables import has_expressions, is_exempt, list_open_variables
from gitops_rollout.semantics.sops import is_encrypted
from gitops_rollout.source.helm.origins.lookup import Lookup, unsupported
from gitops_rollout.source.helm.origins.shapes import check_spec
from gitops_rollout.source.helm.origins.variables import hide_variables
from gitops_rollout.source.helm.release import Release, RemoteChart, _ToolOptions, _ValuesFile, resolve_path
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.lint.manifests.sync_fields import _list_unknown_fields

_MAX_NAME_LENGTH = 53
_NOT_IN_GIT = (
    "its values are secret, and rendering would write them into Git. Let the pods refer to a Secret instead, "
    "as with `secretKeyRef` or the chart's value for an existing Secret"
)
_SUSPENDED = Problem(
    code="NO_EFFECT",
    message="`suspend` in the HelmRelease stops only Flux. To stop its rollouts, write it in their policy",
)


def read_helm_release(
    item: SourceItem, own: ReleaseSpec, origin: ReleaseOrigin, manifest: Object, lookup: Lookup
) -> Release:
    """Return the release for the ChartRelease `item`, whose spec is `own`. Raises NotRendered."""
    _check_fields(manifest)
    written = mapping(manifest.get("spec"))
    namespace = text(at(manifest, "metadata", "namespace"))
    template = mapping(at(written, "chart", "spec"))
    reference = mapping(written.get("chartRef") or template.get("sourceRef"))
    kind = text(reference.get("kind"))
    if kind not in ("OCIRepository", "HelmRepository", "GitRepository"):
        raise unsupported("the chart's source", "name an OCIRepository, a HelmRepository or a GitRepository")
    source = lookup.find_flux_source(
        kind,
        text(reference.get("namespace")) or namespace,
        text(reference.get("name")),
        origin.source_file and lookup.locate(item, origin.source_file),
    )
    remote = _read_remote_chart(kind, source, template)
    if remote and (source.get("verify") or template.get("verify")) and not origin.skip_verify:
        raise unsupported(
            "`verify`",
            "no signature is checked. To rely on the chart's digest, set `spec.from.skipVerify: true`",
        )

    variables: list[str] = []
    spec = mapping(hide_variables(manifest, variables).get("spec"))
    values, arguments = _read_values_from(written, namespace, lookup, variables)
    if at(spec, "install", "disableSchemaValidation") or at(spec, "upgrade", "disableSchemaValidation"):
        arguments.append("--skip-schema-validation")
    # Variables that no `post-build` annotation declares stay unmarked, so that they get their warning.
    is_undeclared = not variables and has_expressions(written) and not is_exempt(manifest)
    tool = _ToolOptions(
        values=(*values, _ValuesFile("spec.values", emit(spec.get("values") or {}).encode())),
        defaults=tuple(_read_defaults(template, lookup, is_remote=remote is not None)),
        arguments=tuple(arguments),
        kustomizations=tuple(
            mapping(at(entry, "kustomize")) for entry in sequence(spec.get("postRenderers"))
        ),
        common_metadata=mapping(spec.get("commonMetadata")),
        appends_digest=kind == "OCIRepository",
        variables=None if is_undeclared else tuple(variables),
        warnings=(_SUSPENDED,) if spec.get("suspend") else (),
    )
    if at(spec, "install", "skipCRDs") or at(spec, "install", "crds") == "Skip":
        own = own.model_copy(update={"crds": Crds.SKIP})
    if at(spec, "install", "disableHooks") and at(spec, "upgrade", "disableHooks"):
        own = own.model_copy(update={"hooks": Hooks.SKIP})
    return Release(
        name=_name_release(manifest),
        namespace=text(written.get("targetNamespace")) or namespace,
        chart=remote.url if remote else _locate_in_git(source, template, lookup),
        spec=own,
        annotations=tuple(item.annotations.items()),
        remote=remote,
        tool=tool,
    )


def _check_fields(manifest: Object) -> None:
    check_spec(manifest)
    for path in _list_unknown_fields(manifest):
        raise unsupported(f"spec.{path}", "the field is unknown. Correct or remove it")
    if at(manifest, "spec", "upgrade", "preserveValues"):
        raise unsupported(
            "spec.upgrade.preserveValues", "earlier values are not in Git. State them all, and remove it"
        )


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
    return _resolve(template.get("chart"))


def _resolve(written: Json) -> str:
    path = resolve_path("", text(written))
    if path is None:
        raise unsupported("spec.chart", "a path leads outside its source")
    return path


def _read_defaults(template: Object, lookup: Lookup, *, is_remote: bool) -> Iterator[_ValuesFile]:
    is_optional = bool(template.get("ignoreMissingValuesFiles"))
    for path in map(_resolve, sequence(template.get("valuesFiles"))):
        if is_remote:
            yield _ValuesFile(path, is_optional=is_optional)
        elif not is_optional or lookup.exists(path):
            yield _ValuesFile(path, lookup.read(path))


def _read_values_from(
    spec: Object, namespace: str, lookup: Lookup, variables: list[str]
) -> tuple[list[_ValuesFile], list[str]]:
    """Return the values files, and helm's options for the entries that set a single value."""
    files = []
    arguments: list[str] = []
    for index, entry in enumerate(map(mapping, sequence(spec.get("valuesFrom")))):
        name = text(entry.get("name"))
        path = f"spec.valuesFrom[{index}] ({text(entry.get('kind'))} {name})"
        config_map = lookup.find_object("", "ConfigMap", namespace, name)
        if entry.get("kind") != "ConfigMap" or is_encrypted(config_map or {}):
            raise unsupported(path, _NOT_IN_GIT)
        if config_map is None:  # even an optional one may exist in the cluster
            raise unsupported(path, "it is not among the pipeline's objects. Add it, or remove the entry")
        key = text(entry.get("valuesKey")) or "values.yaml"
        content = at(hide_variables(config_map, variables), "data", key)
        if not isinstance(content, str):
            if not entry.get("optional"):
                raise unsupported(path, f"it has no key {key}")
        elif not entry.get("targetPath") and not arguments:
            files.append(_ValuesFile(f"ConfigMap {name}", content.encode()))
        elif entry.get("targetPath") and not list_open_variables(config_map):
            arguments.append(_format_assignment(entry, content))
        else:
            raise unsupported(path, "entries with a targetPath must come last, and hold no variables")
    return files, arguments


def _format_assignment(entry: Object, content: str) -> str:
    if entry.get("literal"):
        content = re.sub(r"[\\,\[\]{}]", r"\\\g<0>", content)
    elif re.fullmatch(r"(['\"]).*\1", content, re.DOTALL):
        content = content.strip("'\"")
    else:
        return f"--set={entry['targetPath']}={content}"
    return f"--set-string={entry['targetPath']}={content}"

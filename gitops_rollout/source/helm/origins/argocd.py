"""Translate an Argo CD Application with a Helm source into a `Release`."""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.policy.chart_release_schema import Crds, ReleaseSpec
from gitops_rollout.api.problems import Problem
from gitops_rollout.source.application_sets import merge_patch
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.helm.origins.differences import find_unknown_fields
from gitops_rollout.source.helm.origins.lookup import Lookup, unsupported
from gitops_rollout.source.helm.origins.shapes import check_overrides, check_spec
from gitops_rollout.source.helm.release import Release, RemoteChart, ToolOptions, ValuesFile, resolve_path
from gitops_rollout.source.items import SourceItem

_SWITCHES = {"skipTests": "--skip-tests", "skipSchemaValidation": "--skip-schema-validation"}
_ENVIRONMENT_VARIABLE = re.compile(r"\$(\$|\w+|\{\w+\})")


def read_application(item: SourceItem, own: ReleaseSpec, manifest: Object, lookup: Lookup) -> Release:
    """Return the release for the ChartRelease `item`, whose spec is `own`. Raises NotRendered."""
    check_spec(manifest)
    spec = mapping(manifest.get("spec"))
    sources = [mapping(source) for source in sequence(spec.get("sources")) or [spec.get("source")]]
    charts = [source for source in sources if _is_chart(source, lookup)]
    if len(charts) != 1:
        raise unsupported("the Application", f"it must have one Helm source, and has {len(charts)}")
    (source,) = charts
    name = text(at(manifest, "metadata", "name"))
    namespace = text(at(spec, "destination", "namespace")) or item.namespace
    remote = _read_remote_chart(source)
    folder = ""
    if remote is None:
        lookup.require_own_branch(
            "the chart", text(source.get("repoURL")), str(source.get("targetRevision") or "")
        )
        folder = _resolve("", text(source.get("path")))
        source = _with_overrides(source, folder, name, lookup)
    lookup.differences.extend(find_unknown_fields("Application", spec | {"sources": [*sources, source]}))
    helm = mapping(source.get("helm"))
    for field in sorted(source.keys() & {"plugin", "kustomize"}):
        raise unsupported(f"{field} of the Application's source", "only Helm's own options are applied")

    known = {
        "NAME": name,
        "NAMESPACE": namespace,
        "PROJECT_NAME": spec.get("project"),
        "SOURCE_PATH": source.get("path"),
        "SOURCE_REPO_URL": source.get("repoURL"),
        "SOURCE_TARGET_REVISION": source.get("targetRevision"),
    }
    environment = {"$": "$"} | {f"ARGOCD_APP_{key}": text(value) for key, value in known.items()}
    reader = _HelmSource(helm, None if remote else folder, sources, environment, lookup)
    stated: dict[str, object] = {
        "api_versions": [*own.api_versions, *map(text, sequence(helm.get("apiVersions")))]
    }
    if helm.get("kubeVersion"):
        stated["kube_version"] = re.split("[-+]", str(helm["kubeVersion"]))[0]  # as Argo CD does
    if helm.get("skipCrds"):
        stated["crds"] = Crds.SKIP
    return Release(
        name=text(helm.get("releaseName")) or name,
        namespace=namespace,
        chart=remote.url if remote else folder,
        spec=own.model_copy(update=stated),
        annotations=tuple(item.annotations.items()),
        file_values=tuple(reader.list_file_values()),
        remote=remote,
        tool=ToolOptions(
            values=tuple(reader.list_values()),
            arguments=tuple(reader.list_arguments()),
            warnings=tuple(_warn_of_unread([other for other in sources if other not in charts], lookup)),
        ),
    )


@dataclass(frozen=True, slots=True)
class _HelmSource:
    helm: Object
    folder: str | None
    """Of the chart; None if it is remote."""
    sources: list[Object]
    environment: dict[str, str]
    lookup: Lookup

    def list_values(self) -> Iterator[ValuesFile]:
        is_optional = bool(self.helm.get("ignoreMissingValueFiles"))
        for written in map(text, sequence(self.helm.get("valueFiles"))):
            path, is_in_git = self._locate(written)
            if not is_in_git:
                yield ValuesFile(path, is_optional=is_optional)
            elif not is_optional or self.lookup.exists(path):
                yield ValuesFile(path, self.lookup.read(path))
        # Argo CD does not merge these two.
        if self.helm.get("valuesObject") is not None:
            yield ValuesFile("helm.valuesObject", emit(self.helm["valuesObject"]).encode())
        else:
            yield ValuesFile("helm.values", text(self.helm.get("values")).encode())

    def list_arguments(self) -> Iterator[str]:
        for parameter in map(mapping, sequence(self.helm.get("parameters"))):
            name = text(parameter.get("name"))
            value = self._expand(text(parameter.get("value")))
            if not (value.startswith("{") and value.endswith("}")):  # a list
                value = re.sub(r"(?<!\\),", r"\\,", value)
            yield f"{'--set-string' if parameter.get('forceString') else '--set'}={name}={value}"
        yield from (option for field, option in _SWITCHES.items() if self.helm.get(field))
        if namespace := text(self.helm.get("namespace")):
            yield f"--namespace={namespace}"

    def list_file_values(self) -> Iterator[tuple[str, str]]:
        for parameter in sequence(self.helm.get("fileParameters")):
            name = text(at(parameter, "name"))
            path, is_in_git = self._locate(text(at(parameter, "path")))
            # With `=` and a comma, a name could make helm read any file of this machine.
            if not is_in_git or not re.fullmatch(r"[-\w/.\\\[\]]*[\w\]]", name):
                raise unsupported("helm.fileParameters", "each must name one value, and a file in Git")
            yield name, path

    def _locate(self, written: str) -> tuple[str, bool]:
        """Return a file's path, and whether it is in the repository instead of the remote chart."""
        first, _, rest = written.partition("/")
        for source in self.sources:
            if first == f"${source.get('ref')}":
                self.lookup.require_own_branch(
                    written, text(source.get("repoURL")), str(source.get("targetRevision") or "")
                )
                return _resolve("", self._expand(rest)), True
        return _resolve(self.folder or "", self._expand(written)), self.folder is not None

    def _expand(self, written: str) -> str:
        def look_up(match: re.Match[str]) -> str:
            if (value := self.environment.get(match[1].strip("{}"))) is None:
                # Any other word after a dollar sign may be part of a password.
                shown = (
                    match[0][:60] if match[1].strip("{").startswith(("ARGOCD_", "KUBE_")) else "a variable"
                )
                raise unsupported(
                    f"{shown} in the Helm source", "only Argo CD knows it. Write a dollar sign as $$"
                )
            return value

        return _ENVIRONMENT_VARIABLE.sub(look_up, written)


def _is_chart(source: Object, lookup: Lookup) -> bool:
    if source.get("chart") or source.get("helm") or text(source.get("repoURL")).startswith("oci://"):
        return True
    path = text(source.get("path"))
    return bool(path) and not source.get("directory") and lookup.exists(_resolve(path, "Chart.yaml"))


def _read_remote_chart(source: Object) -> RemoteChart | None:
    url = text(source.get("repoURL"))
    version = str(source.get("targetRevision") or "")
    if url.startswith("oci://"):  # it names the artifact itself
        repository, _, name = url.rstrip("/").rpartition("/")
        if source.get("chart") in (None, "", name):
            return RemoteChart.parse(repository, name, version)
    if name := text(source.get("chart")):
        return RemoteChart.parse(url if "://" in url else f"oci://{url}", name, version)
    return None


def _resolve(folder: str, written: str) -> str:
    path = resolve_path(folder, written)
    if path is None or re.search(r"[*?\[]", path):
        raise unsupported(
            "a path in the Application", "it is a URL or a pattern, or leads outside the repository"
        )
    return path


def _with_overrides(source: Object, folder: str, name: str, lookup: Lookup) -> Object:
    """Add the files in which Image Updater, for example, overrides parameters."""
    for file in (".argocd-source.yaml", f".argocd-source-{name}.yaml"):
        if lookup.exists(path := posixpath.join(folder, file)):
            for overrides in lookup.read_documents(path):
                check_overrides(overrides, path)
                source = merge_patch(source, overrides)
    return source


def _warn_of_unread(others: list[Object], lookup: Lookup) -> Iterator[Problem]:
    for path in filter(None, (text(source.get("path")) for source in others)):
        folder = {_resolve("", path): None}
        if not any(is_within(item.file, folder) for item in lookup.items):
            message = f"the Application also deploys {path}, which is not in the pipeline's source.paths"
            yield Problem(code="NO_EFFECT", message=message)

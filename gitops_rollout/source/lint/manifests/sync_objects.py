"""Warn about the Flux Kustomizations, HelmReleases, Argo CD Applications and ImageUpdaters in a source.

They are pass-through objects. One that points at source files changes them on their way to the cluster, and
gitops-rollout reads the same files without those changes. One that points at the output must not change it.
"""

import re
from collections.abc import Iterable, Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import iter_scalars
from gitops_rollout.api.settings.installed import SELF_SYNC_LABEL
from gitops_rollout.source.lint.manifests.sync_fields import Scope, Treatment, classify_fields

_OUTPUT_FOLDER = re.compile(
    r"(^|/)(_capacity|_traffic|_cluster|_others|_services|(?!\./)[^/]+/[^/]+/[^/]+/(capacity|traffic))/?$"
)
"""A workload's folders are ROOT/NAMESPACE/WORKLOAD/capacity and traffic, and the root is never empty."""
_FLUX_EDITS = (
    "patches",
    "patchesStrategicMerge",
    "patchesJson6902",
    "images",
    "components",
    "commonMetadata",
    "namePrefix",
    "nameSuffix",
    "targetNamespace",
)
_ARGO_EDITS = ("kustomize", "helm", "plugin", "directory.include", "directory.exclude", "directory.jsonnet")
_IMAGE_UPDATER = "argocd-image-updater.argoproj.io/image-list"
_NOT_APPLIED = (
    "this pipeline does not apply {fields} of this {kind}. If that deploys files that the pipeline reads, "
    "move those settings into the files or the pipeline, and suspend it, or it will undo every step"
)
_EDITS_OUTPUT = (
    "this {kind} syncs a folder of the output with {fields}, so the cluster can differ from what was "
    "approved, or a rollback can be held up. Remove that"
)


def check_sync_object(group: str, manifest: Object) -> Iterator[Problem]:
    """Yield a warning if the object changes the manifests that it deploys."""
    spec = mapping(manifest.get("spec"))
    match group, manifest["kind"]:
        case "kustomize.toolkit.fluxcd.io", "Kustomization":
            is_output, fields = _flux_kustomization_fields(spec)
        case "helm.toolkit.fluxcd.io", "HelmRelease":
            is_output, fields = False, _helm_release_fields(spec)
        case "argoproj.io", "Application":
            is_output, fields = _application_fields(manifest, None)
        case "argoproj.io", "ApplicationSet":
            is_output, fields = _application_fields(mapping(spec.get("template")), spec.get("generators"))
        case "argocd-image-updater.argoproj.io", "ImageUpdater":
            # Only these targets are files that the pipeline reads, too.
            target = text(at(spec, "writeBackConfig", "gitConfig", "writeBackTarget"))
            writes_source = target.startswith(("kustomization", "helmvalues"))
            is_output, fields = False, [] if writes_source else ["the image overrides"]
        case _:
            return
    if fields:
        code, message = (
            ("SYNC_OPTION_UNSAFE", _EDITS_OUTPUT) if is_output else ("OVERRIDE_IGNORED", _NOT_APPLIED)
        )
        yield Problem(
            path="spec", code=code, message=message.format(kind=manifest["kind"], fields=", ".join(fields))
        )


def is_sync_tool_object(value: Object) -> bool:
    """Return whether this is a named object of Flux or Argo CD."""
    group = text(value.get("apiVersion")).partition("/")[0]
    is_named = bool(text(value.get("kind")) and text(at(value, "metadata", "name")))
    return is_named and (group == "argoproj.io" or group.endswith(".toolkit.fluxcd.io"))


def syncs_output(syncer: Object) -> bool:
    """Return whether the path of a Kustomization or an Application is one that only an output has."""
    path = text(at(syncer, "spec", "path") or at(syncer, "spec", "source", "path")).rstrip("/")
    return path.endswith("/_flux") or _OUTPUT_FOLDER.search(path) is not None


def is_self_sync(value: Object) -> bool:
    """Return whether a sync object applies the service's own installation, which has no workload."""
    return at(value, "metadata", "labels", SELF_SYNC_LABEL) is not None


def find_repository(syncer: Object, objects: Iterable[Object]) -> Object:
    """Return the GitRepository that a Kustomization reads; empty if `objects` lack it."""
    reference = mapping(at(syncer, "spec", "sourceRef"))
    wanted = (reference.get("namespace") or at(syncer, "metadata", "namespace"), reference.get("name"))
    for value in objects:
        name = (at(value, "metadata", "namespace"), at(value, "metadata", "name"))
        if value["kind"] == reference.get("kind") == "GitRepository" and name == wanted:
            return value
    return {}


def _list_holding(manifest: Object) -> list[str]:
    return [
        field.path for field in classify_fields(manifest, Scope()) if field.rule.treatment is Treatment.HOLDS
    ]


def _flux_kustomization_fields(spec: Object) -> tuple[bool, list[str]]:
    """Return whether it syncs the output, and the fields to warn about."""
    path = text(spec.get("path")).rstrip("/")
    if path.endswith("/_flux"):  # its patches configure the generated Kustomizations
        return True, []
    if _OUTPUT_FOLDER.search(path):
        waits = ("dependsOn",) if path.endswith("traffic") else ()  # traffic must be able to leave at once
        variables = ("postBuild",) if path.endswith(("capacity", "traffic")) else ()
        return True, _written(spec, (*variables, *_FLUX_EDITS, "force", *waits))
    holding = _list_holding({"kind": "Kustomization", "spec": spec})
    return False, [*_written(spec, ("postBuild",)), *holding, *_written(spec, ("decryption",))]


def _helm_release_fields(spec: Object) -> list[str]:
    # Only a chart in Git can be one that the pipeline renders too.
    in_git = at(spec, "chart", "spec", "sourceRef", "kind") == "GitRepository"
    values = ("values", "valuesFrom", "chart.spec.valuesFiles", "releaseName", "targetNamespace")
    return _written(spec, ("postRenderers", "commonMetadata", *(values if in_git else ())))


def _application_fields(application: Object, generators: Json) -> tuple[bool, list[str]]:
    """Return whether it syncs the output, and the fields to warn about."""
    spec = mapping(application.get("spec"))
    sources = [
        source for source in (spec.get("source"), *sequence(spec.get("sources"))) if at(source, "path")
    ]
    if not sources:
        return False, []
    edits = list(
        dict.fromkeys(f"source.{field}" for source in sources for field in _written(source, _ARGO_EDITS))
    )
    if at(application, "metadata", "annotations", _IMAGE_UPDATER):
        edits.append("Image Updater's images")
    paths = (*(at(source, "path") for source in sources), *(value for _, value in iter_scalars(generators)))
    if not any(_OUTPUT_FOLDER.search(text(path)) for path in paths):
        return False, _list_holding(
            {**application, "kind": "Application", "spec": {**spec, "sources": sources}}
        )
    options = sequence(at(spec, "syncPolicy", "syncOptions"))
    unsafe = [option for option in ("Replace=true", "Force=true") if option in options]
    retry = at(spec, "syncPolicy", "retry")
    # Without `refresh`, a retry applies its old commit after a newer one.
    stale = ["syncPolicy.retry"] if at(retry, "limit") and not at(retry, "refresh") else []
    return True, [*edits, *_written(spec, ("ignoreDifferences",)), *stale, *unsafe]


def _written(value: Json, fields: Iterable[str]) -> list[str]:
    return [field for field in fields if at(value, *field.split("."))]

"""Apply a HelmRelease's `postRenderers`, `commonMetadata` and policy for CRDs to helm's output."""

from collections.abc import Sequence
from dataclasses import replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Object, at, mapping, with_at
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.helm.objects import RenderedObject
from gitops_rollout.source.helm.release import NotRendered, ToolOptions
from gitops_rollout.source.kustomize.folders import KustomizeFolder, strip_origin
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt

APPLY_POLICY = "kustomize.toolkit.fluxcd.io/ssa"
CREATE_ONLY = "IfNotPresent"
_FOLDER = KustomizeFolder("", "kustomization.yaml", {})


def post_render(
    parser: CachedParser, tool: ToolOptions, objects: Sequence[RenderedObject]
) -> Sequence[RenderedObject]:
    """Raises NotRendered."""
    # Flux applies the `crds` folders itself, before it renders the templates.
    crds = [found for found in objects if found.is_in_crds_folder]
    objects = [found for found in objects if not found.is_in_crds_folder]
    if not tool.replaces_crds:
        path = ("metadata", "annotations", APPLY_POLICY)
        crds = [replace(found, value=with_at(found.value, path, CREATE_ONLY)) for found in crds]
    for fields in tool.kustomizations:
        objects = _kustomize(parser, fields, objects) if objects else ()
    for section in ("labels", "annotations"):
        for name, value in mapping(at(tool.common_metadata, section)).items():
            objects = [
                replace(found, value=with_at(found.value, ("metadata", section, name), value))
                for found in objects
            ]
    return [*crds, *objects]


def _kustomize(
    parser: CachedParser, fields: Object, objects: Sequence[RenderedObject]
) -> list[RenderedObject]:
    if parser.kustomize is None:
        message = "kubectl or kustomize is needed for its postRenderers; install one"
        raise NotRendered("KUSTOMIZE_MISSING", message, is_transient=True)
    by_file = {f"{index}.yaml": found for index, found in enumerate(objects)}
    files = {file: emit(found.value).encode() for file, found in by_file.items()}
    try:
        output = parser.kustomize.build(files, _FOLDER.file, {**fields, "resources": [*files]})
        built = [strip_origin(document, _FOLDER) for document in load(output, parser.limits)]
    except (NotBuilt, Unreadable) as error:
        raise NotRendered(
            error.problem.code, f"postRenderers: {error.problem.message}", is_transient=True
        ) from None
    return [
        RenderedObject(by_file[file].template if file in by_file else "postRenderers", document.value)
        for document, file in built
    ]

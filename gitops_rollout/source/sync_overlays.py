"""Express the changes that a sync object makes to its folder as fields of a kustomization.

`init` writes them into an overlay, and the hand-over then does not hold for the fields that the overlay has.
"""

import posixpath
import re
from collections.abc import Iterable, Iterator, Mapping

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt

REPLACES = "gitops-rollout.io/replaces"
"""The annotation of an overlay that names its sync object, as KIND/NAME."""
ONLY_RELEASES = "gitops-rollout.io/only-releases"
"""The annotation of an overlay whose other objects are still applied by its sync object."""
PATCH_FIELDS = ("patches", "patchesStrategicMerge", "patchesJson6902")
_COMMON_FIELDS = ("patches", "namePrefix", "nameSuffix")
_IMAGE = re.compile(
    r"(?:(?P<name>[^=]*)=)?(?P<newName>.*?)(?::(?P<newTag>[^/@]*))?(?:@(?P<digest>.*))?", re.DOTALL
)


def title_of(syncer: Object) -> str:
    return f"{syncer['kind']}/{at(syncer, 'metadata', 'name')}"


def list_sources(syncer: Object) -> list[Object]:
    """Return the sources of an Application, or the spec of a Kustomization, which has a `path` too."""
    spec = mapping(syncer.get("spec"))
    if syncer.get("kind") == "Kustomization":
        return [spec]
    return [mapping(source) for source in sequence(spec.get("sources")) or [spec.get("source")]]


def translate_edits(source: Object, folder: str, base: Object | None = None) -> dict[str, Object]:
    """Map each field of a source that changes objects to its equivalent for a kustomization in `folder`.

    `base` is the source's own kustomization, if that in `folder` includes it and so sees its new image names.
    """
    is_argo = "kustomize" in source
    fields = mapping(source["kustomize"]) if is_argo else source
    edits: dict[str, Object] = {name: {name: fields.get(name)} for name in _COMMON_FIELDS}
    components = (f"/{text(source.get('path'))}/{path}" for path in sequence(fields.get("components")))
    edits["components"] = {"components": [posixpath.relpath(path, f"/{folder}") for path in components]}
    edits.update(_translate_argo(fields) if is_argo else _translate_flux(fields))
    renamed = {text(at(image, "name")): at(image, "newName") for image in sequence(at(base, "images"))}
    edits["images"]["images"] = [
        {**image, "name": renamed.get(text(image.get("name"))) or image.get("name")}
        for image in map(mapping, sequence(edits["images"]["images"]))
    ]
    prefix = "source.kustomize." if is_argo else ""
    return {prefix + name: edit for name, edit in edits.items() if fields.get(name)}


def add_edits(kustomization: Object, edits: Iterable[Object]) -> Object:
    edited = dict(kustomization)
    for edit in edits:
        for name, value in edit.items():
            edited[name] = [*sequence(edited.get(name)), *value] if isinstance(value, list) else value
    return edited


def edit_in_place(kustomization: Object, source: Object, folder: str) -> Object:
    """Edit the source's own kustomization as its sync tool does. Raises NotBuilt."""
    for name in ("images", "commonLabels"):
        if any("$" in string for string in iter_strings(at(source, "kustomize", name))):
            message = f"only Argo CD knows the variables in source.kustomize.{name}"
            raise NotBuilt("KUSTOMIZE_FAILED", message)
    edited = add_edits(kustomization, translate_edits(source, folder).values())
    if annotations := mapping(edited.get("commonAnnotations")):
        edited["commonAnnotations"] = mapping(kustomization.get("commonAnnotations")) | annotations
    images = [*map(mapping, sequence(kustomization.get("images")))]
    is_argo = "kustomize" in source
    if overrides := sequence(edited.get("images"))[len(images) :]:
        by_name = {text(image.get("name")): image for image in images}
        for override in map(mapping, overrides):
            name = text(override.get("name"))
            by_name[name] = _override_image(by_name.get(name, {}), override, is_argo=is_argo)
        edited["images"] = [by_name[name] for name in (sorted(by_name) if is_argo else by_name)]
    return edited


def _override_image(entry: Object, override: Object, *, is_argo: bool) -> Object:
    """Argo CD keeps only the parts written as `*`. Flux keeps the name or the version, if it sets none."""
    if is_argo:
        merged = {part: entry.get(part) if value == "*" else value for part, value in override.items()}
    else:
        sets_version = override.get("newTag") or override.get("digest")
        kept = {"newName": entry.get("newName")} if sets_version else entry
        merged = kept | {part: value for part, value in override.items() if value}
    return {part: value for part, value in merged.items() if value}


def find_overlays(syncer: Object, overlays: Mapping[str, Object]) -> list[str]:
    """Return the folders of the kustomizations that replace a sync object."""
    title = title_of(syncer)
    return [path for path in overlays if at(overlays[path], "metadata", "annotations", REPLACES) == title]


def has_only_releases(overlay: Object) -> bool:
    return at(overlay, "metadata", "annotations", ONLY_RELEASES) in ("true", True)


def list_reproduced(syncer: Object, overlays: Mapping[str, Object]) -> Iterator[str]:
    """Yield the fields of a sync object that its overlay has too, with their present values."""
    for folder in find_overlays(syncer, overlays):
        # An overlay lists its files.
        yield from ("source.directory.include", "source.directory.exclude")
        for source in list_sources(syncer):
            for field, edit in translate_edits(source, folder).items():
                if _without_image_names(edit).items() <= _without_image_names(overlays[folder]).items():
                    yield field


def _without_image_names(fields: Object) -> Object:
    """An overlay names an image as its base has renamed it."""
    if "images" not in fields:
        return fields
    return fields | {"images": [mapping(image) | {"name": ""} for image in sequence(fields["images"])]}


def _translate_flux(spec: Object) -> dict[str, Object]:
    metadata: Object = {}
    if labels := at(spec, "commonMetadata", "labels"):
        metadata["labels"] = [{"pairs": labels}]
    if annotations := at(spec, "commonMetadata", "annotations"):
        # Unlike Flux, `commonAnnotations` would change pod templates too.
        transformer: Object = {
            "apiVersion": "builtin",
            "kind": "AnnotationsTransformer",
            "metadata": {"name": "common"},
            "annotations": annotations,
            "fieldSpecs": [{"path": "metadata/annotations", "create": True}],
        }
        metadata["transformers"] = [emit(transformer)]
    return {
        "targetNamespace": {"namespace": spec.get("targetNamespace")},
        "images": {"images": spec.get("images")},
        "commonMetadata": metadata,
    }


def _translate_argo(options: Object) -> dict[str, Object]:
    labels: Object = {
        "pairs": options.get("commonLabels"),
        "includeSelectors": not options.get("labelWithoutSelector"),
        "includeTemplates": bool(options.get("labelIncludeTemplates")),
    }
    edits: dict[str, Object] = {name: {name: options.get(name)} for name in ("namespace", "replicas")}
    if not options.get("commonAnnotationsEnvsubst"):
        edits["commonAnnotations"] = {"commonAnnotations": options.get("commonAnnotations")}
    edits["images"] = {"images": [_parse_image(text(image)) for image in sequence(options.get("images"))]}
    edits["commonLabels"] = {"labels": [labels]}
    return edits


def _parse_image(override: str) -> Json:
    match = _IMAGE.fullmatch(override)
    parts: Object = {name: part for name, part in match.groupdict().items() if part} if match else {}
    return parts if "name" in parts else {"name": parts.pop("newName", ""), **parts}

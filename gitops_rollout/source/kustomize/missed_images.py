"""Warn of an entry of `images` that does not reach an image of a graph (NO_EFFECT).

Without `configurations`, kustomize changes only the lists `containers` and `initContainers`.
"""

import json
import re
from collections.abc import Iterator, Sequence

from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.source.cached_parser import ParsedBuild
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.kustomize.folders import Kustomizations, KustomizeFolder
from gitops_rollout.source.parsed_source import LoadContent

_KIND = "DynamoGraphDeployment"
_REACHED = ("containers", "initContainers")
_IMAGE = re.compile(r"(?P<newName>.*?)(?::(?P<newTag>[^:/@]*))?(?:@(?P<digest>.*))?", re.DOTALL)


def warn_of_missed_images(
    builds: Sequence[ParsedBuild], kustomizations: Kustomizations, load_content: LoadContent
) -> Iterator[Problem]:
    for build in (build for build in builds if build.folder.uses({"images"})):
        for item in build.parsed_file.items:
            if item.category is ItemCategory.SPEC and item.kind == _KIND:
                spec_text, _controls = json.loads(load_content(item))
                if images := list(_list_images(spec_text, ())):
                    yield from _check(item, images, _read_entries(build.folder, kustomizations, item))


def _read_entries(
    folder: KustomizeFolder, kustomizations: Kustomizations, item: SourceItem
) -> dict[str, tuple[str, Object]]:
    """Return the outermost entry that applies to a workload, and its file, for each image name."""
    layers = folder.kustomizations
    reach = {file: kustomizations.included_by(layer.folder) for file, layer in layers.items()}
    owners = {folder.path, *(layer.folder for layer in layers.values() if item.file in layer.resource_paths)}
    above = [file for file in layers if reach[file] & owners]
    entries = {}
    for parent in sorted(above, key=lambda file: len(reach[file])):
        listed = layers[parent].resource_paths
        components = [file for file, layer in layers.items() if layer.is_component and layer.folder in listed]
        for file in (*components, parent):
            for entry in map(mapping, sequence(layers[file].value.get("images"))):
                entries[text(entry.get("name"))] = file, entry
    return entries


def _check(
    item: SourceItem, images: Sequence[tuple[str, str]], entries: dict[str, tuple[str, Object]]
) -> Iterator[Problem]:
    missed: dict[str, list[str]] = {}
    for path, image in images:
        if (parts := _IMAGE.fullmatch(image)) and parts["newName"] in entries:
            file, entry = entries[parts["newName"]]
            if any(entry.get(field) and entry[field] != value for field, value in parts.groupdict().items()):
                missed.setdefault(file, []).append(f"{{kind: {item.kind}, path: {path}}}")
    for file, fields in missed.items():
        message = (
            f"kustomize does not change every image of {item.kind} {item.name}. Under `configurations`, list "
            f"a file with `images: [{', '.join(dict.fromkeys(fields))}]`"
        )
        yield Problem(file, 0, "images", "NO_EFFECT", message)


def _list_images(value: Json, path: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield each image outside the lists of containers, with its path in kustomize's notation."""
    for element in sequence(value):
        yield from _list_images(element, path)
    for field, member in mapping(value).items():
        if field == "image" and isinstance(member, str):
            yield "/".join((*path, field)), member
        elif field not in _REACHED:
            yield from _list_images(member, (*path, field))

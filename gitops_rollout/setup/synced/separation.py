"""Build the selected objects of a shared build on their own, and write the patch that takes them out of it.

A folder with a server and no other application is included as it is. Each shared kustomization on the way to
it gets a counterpart with the fields that concern those objects. kustomize reads no file outside its folder,
so a file gets a kustomization beside it or, where one is there already, moves to the counterpart.
"""

import difflib
import posixpath
import re
from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, field

import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.documents.text_edits import edit_document
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.setup.synced.selection import Selection
from gitops_rollout.source.file_discovery import parent_folder
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt, read_kustomization
from gitops_rollout.source.lint.manifests.sync_fields import Scope, has_image, has_target
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.builds import Builder, Built, index_objects, relative_paths
from gitops_rollout.source.sync_overlays import PATCH_FIELDS

_FOR_ALL_OBJECTS = (
    "namespace",
    "namePrefix",
    "nameSuffix",
    "labels",
    "commonLabels",
    "commonAnnotations",
    "generatorOptions",
    "configurations",
    "transformers",
)


@dataclass
class Separation:
    builder: Builder
    objects: Mapping[ObjectKey, Built]
    selection: Selection
    server_files: frozenset[str]
    keeps_components: bool
    taken: set[ObjectKey] = field(default_factory=set)
    folders: list[str] = field(default_factory=list)
    """The user's folders from which objects are taken."""
    new_files: dict[str, str] = field(default_factory=dict)
    remainders: dict[str, str] = field(default_factory=dict)
    """The user's files without the taken objects; empty for a file to delete."""
    moved: list[str] = field(default_factory=list)

    def take_entries(self, folder: str, entries: list[str], home: str) -> tuple[list[str], list[str]]:
        """Return the resources for a kustomization in `home`, and the entries that `folder` then loses."""
        builder = self.builder
        resources: list[str] = []
        lost = []
        beside: dict[str, list[str]] = {}
        for entry in entries:
            inputs = builder.list_inputs([entry])
            inside = {key for key, built in self.objects.items() if built.file in inputs}
            needed = inside & self.selection.needed
            if not needed:
                continue
            place = parent_folder(entry)
            can_list = folder in builder.kustomizations and place not in builder.kustomizations
            is_own = bool(inputs & self.server_files) and not inside & self.selection.applications
            stays_intact = is_own and (can_list or entry in builder.kustomizations)
            is_whole = (stays_intact or needed == inside) and not builder.has_remote_parts(inputs)
            if entry in builder.kustomizations and not is_whole:
                name = f"{len(resources) + 1}-{posixpath.basename(entry)}"
                resources += self._take_from_kustomization(entry, f"{home}/{name}")
                continue
            self.taken |= inside if is_whole else needed
            lost += [entry] if is_whole else []
            self.folders.append(entry if entry in builder.kustomizations else place)
            if entry in builder.kustomizations:
                resources.append(entry)
            elif is_whole and can_list:
                beside.setdefault(place, []).append(entry)
            else:
                resources.append(f"{home}/{entry.removeprefix(folder).lstrip('/')}")
                self._move(entry, resources[-1], set() if is_whole else inside - needed)
        for place, files in beside.items():
            self.new_files[builder.kustomization_file(place)] = emit(
                {"resources": relative_paths(files, place)}
            )
        return [*resources, *beside], lost

    def spare(self, folder: str, shared: Set[str]) -> bool:
        """Leave the files of other builds alone, and delete the objects in this folder's kustomization.

        Return False, and change nothing, if that does not give the same build.
        """
        builder = self.builder
        file = builder.kustomization_file(folder)
        if folder not in builder.kustomizations or not shared.isdisjoint((folder, file)):
            return False
        own = {path: content for path, content in self.remainders.items() if path not in shared}
        written = own.get(file) or builder.read_text(file)
        value = mapping(load_single_or_none(written.encode()))
        try:
            wanted = index_objects(builder.build(folder, self.remainders), "").keys()
            extra = index_objects(builder.build(folder, own), "").keys() - wanted
            patches = [*sequence(value.get("patches")), *map(_build_deletion, sorted(extra))]
            own[file] = edit_document(written, {**value, "patches": patches})
            if index_objects(builder.build(folder, own), "").keys() != wanted:
                return False
        except NotBuilt:
            return False
        self.remainders = own
        return True

    def render_patch(self) -> str:
        lines: list[str] = []
        for path, remainder in sorted(self.remainders.items()):
            before = self.builder.read_text(path).splitlines(keepends=True)
            after = remainder.splitlines(keepends=True)
            lines += difflib.unified_diff(
                before, after, f"a/{path}" if before else "/dev/null", f"b/{path}" if after else "/dev/null"
            )
        return "".join(
            line if line.endswith("\n") else f"{line}\n\\ No newline at end of file\n" for line in lines
        )

    def _move(self, file: str, destination: str, staying: set[ObjectKey]) -> None:
        self.moved.append(file)
        self.new_files[destination] = self.remainders[file] = ""
        for part, value in self.builder.split(file):
            if self._find_built(file, key_of(value).kind, key_of(value).name) in staying:
                self.remainders[file] += part
            else:
                self.new_files[destination] += part

    def _find_built(self, file: str, kind: str, name: str) -> ObjectKey | None:
        """A build may add a prefix, a suffix or a hash to a name."""
        keys = (key for key, built in self.objects.items() if built.file == file and key.kind == kind)
        return min((key for key in keys if name in key.name), key=lambda key: len(key.name), default=None)

    def _take_from_kustomization(self, folder: str, home: str) -> list[str]:
        builder = self.builder
        written = builder.kustomizations[folder].value
        file = builder.kustomization_file(folder)
        names = {
            resolve_path(folder, text(name)): name
            for part in ("resources", "bases")
            for name in sequence(written.get(part))
        }
        resources, lost = self.take_entries(folder, list(filter(None, names)), home)
        generators = []
        for generator in sequence(written.get("configMapGenerator")):
            key = self._find_built(file, "ConfigMap", text(at(generator, "name")))
            if key is not None and key in self.selection.needed:
                self.taken.add(key)
                generators.append(generator)
        if not resources and not generators:
            return []
        fields: Object = {name: value for name, value in self._select_fields(folder, home) if value}
        fields |= {"configMapGenerator": generators} if generators else {}

        # These entries fail once their object has left.
        patches = [
            patch for name in PATCH_FIELDS for patch in sequence(fields.get(name)) if not at(patch, "target")
        ]
        removed = [*(names[path] for path in lost), *generators, *sequence(fields.get("replicas"))]
        remaining, emptied = self._remove_documents(folder, patches)
        removed += emptied
        if removed or remaining != written:
            content = builder.read_text(file) if remaining == written else emit(remaining, sort=False)
            self.remainders[file] = _remove_entries(content, remaining, removed)
        if not fields and not any(path in self.new_files for path in resources):
            return resources
        content = emit({"resources": relative_paths(resources, home), **fields}, sort=False)
        self.new_files[f"{home}/kustomization.yaml"] = content
        parsed = read_kustomization(content.encode(), home, Limits())
        for path in (*parsed.file_paths, *parsed.plugin_paths):
            if path.startswith(f"{home}/"):
                self.moved.append(posixpath.join(folder, path.removeprefix(f"{home}/")))
                self.new_files[path] = builder.read_text(self.moved[-1])
        return [home]

    def _remove_documents(self, folder: str, taken: list[Json]) -> tuple[Object, list[Json]]:
        """Take documents out of patches with several. Return the kustomization, and its emptied entries."""
        builder = self.builder
        kustomization = builder.kustomizations[folder].value
        emptied = []
        for name in PATCH_FIELDS:
            for index, patch in enumerate(sequence(kustomization.get(name))):
                parts = builder._split_patch(patch, folder)
                staying = [builder._read_patch(part, folder) for part in parts if part not in taken]
                if len(staying) == len(parts):
                    continue
                rest = "".join(staying)
                if not staying:
                    emptied.append(patch)
                elif file := builder._find_patch_file(patch, folder):
                    self.remainders[file] = rest
                else:
                    place = (name, index) if isinstance(patch, str) else (name, index, "patch")
                    kustomization = with_at(kustomization, place, rest)
        return kustomization, emptied

    def _select_fields(self, folder: str, home: str) -> Iterator[tuple[str, Json]]:
        """Yield the fields of a shared kustomization, with only the entries for the taken objects."""
        written = self.builder.kustomizations[folder].value
        scope = Scope([self.objects[key].value for key in self.taken])
        names = {key.name for key in self.taken}

        def concerns_taken(patch: Json) -> bool:
            return has_target([self.builder.with_target(patch, folder)], scope)

        yield from ((name, written.get(name)) for name in _FOR_ALL_OBJECTS)
        for name in PATCH_FIELDS:
            patches = sequence(written.get(name))
            parts = (part for patch in patches for part in self.builder._split_patch(patch, folder))
            yield name, list(filter(concerns_taken, parts))
        images = sequence(written.get("images"))
        yield "images", [image for image in images if has_image([at(image, "newName") or image], scope)]
        yield "replicas", [entry for entry in sequence(written.get("replicas")) if at(entry, "name") in names]
        if self.keeps_components:
            yield (
                "components",
                relative_paths((f"{folder}/{path}" for path in sequence(written.get("components"))), home),
            )


def _remove_entries(content: str, value: Object, removed: list[Json]) -> str:
    """Remove entries from the lists of a kustomization. Its comments stay if each entry has its own lines."""
    wanted: Object = {
        name: [entry for entry in part if entry not in removed] if isinstance(part, list) else part
        for name, part in value.items()
    }
    dropped: set[int] = set()
    root = yaml.compose(content, yaml.SafeLoader)
    for name, listing in root.value if root else ():
        for entry, node in zip(sequence(value.get(name.value)), listing.value, strict=False):
            if entry in removed:
                last_line = content[: node.end_mark.index].rstrip().count("\n")
                dropped.update(range(node.start_mark.line, last_line + 1))
    edited = "\n".join(line for number, line in enumerate(content.split("\n")) if number not in dropped)
    emptied = {name: None if part == [] and value[name] else part for name, part in wanted.items()}
    return edited if load_single_or_none(edited.encode()) == emptied else emit(wanted, sort=False)


def _build_deletion(key: ObjectKey) -> Object:
    """Patches run before a generator's hash is appended to the name."""
    is_generated = key.kind in ("ConfigMap", "Secret")
    name = re.sub(r"-[2456789bcdfghkmt]{10}$", "", key.name) if is_generated else key.name
    stub: Object = {"$patch": "delete", "apiVersion": "v1", "kind": key.kind, "metadata": {"name": name}}
    return {"target": {"kind": key.kind, "name": name}, "patch": emit(stub)}

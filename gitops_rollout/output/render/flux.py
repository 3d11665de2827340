"""Render one Flux Kustomization per output folder, so that Flux applies each folder independently.

The Kustomizations are written to `_flux` and contain mainly names, paths and labels. The user who runs Flux
adds the source, the interval and health checks with patches that select by label;
`deploy/flux/workloads.yaml` is an example.

A Kustomization's name that is longer than a label value is shortened and ends in a hash.
"""

import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object
from gitops_rollout.output.render.kustomization import GENERATED_HEADER, render_kustomization
from gitops_rollout.output.render.root import RootChanges, is_user_file, path_taken_problem

FLUX_FOLDER, PART_LABEL = "_flux", "gitops-rollout.io/part"
FLUX_OBJECTS_FILE = f"{FLUX_FOLDER}/kustomizations.yaml"
"""The file with all Flux Kustomization objects."""
FLUX_FILES = (f"{FLUX_FOLDER}/kustomization.yaml", FLUX_OBJECTS_FILE)
"""Both generated files: the kustomize file of `_flux`, and the file that it lists."""
_DEFAULTS: Mapping[str, Object] = {"services": {"prune": True, "deletionPolicy": "Orphan"}}
"""The fields of a part for which older installations have no patch."""
_MAX_NAME_LENGTH = 63
"""The limit for a label value. Flux copies a Kustomization's name into a label on every object it applies."""


def render_flux(
    root: str,
    folders_by_subfolder: Mapping[str, Collection[str]],
    passthrough_folders: Iterable[str],
    before: Mapping[str, bytes | None],
) -> RootChanges:
    """Return the changes to the files in `_flux`, which exist once there is something to apply.

    `folders_by_subfolder` maps `capacity` and `traffic` to the workload folders that have that subfolder.
    `before` holds the published files, and omits those whose paths are blocked.
    """
    flux_objects = [*_flux_kustomizations(root, folders_by_subfolder, passthrough_folders)]
    documents = "---\n".join(emit(flux_object) for flux_object in flux_objects)
    # An emptied list stays. Flux takes a missing path for an error, and would not prune the last workload.
    empty_list = render_kustomization([]) if before.get(FLUX_FILES[0]) is not None else None
    after = {
        FLUX_FILES[0]: render_kustomization([FLUX_OBJECTS_FILE.rpartition("/")[2]])
        if flux_objects
        else empty_list,
        FLUX_OBJECTS_FILE: (GENERATED_HEADER + documents).encode() if flux_objects else None,
    }
    user_files = [path for path in FLUX_FILES if path in before and is_user_file(before[path])]
    if user_files:
        return RootChanges({}, tuple(map(path_taken_problem, user_files)))
    return RootChanges({path: raw for path, raw in after.items() if path in before and raw != before[path]})


def remove_flux_files(before: Mapping[str, bytes | None]) -> RootChanges:
    """Remove the generated Flux files when the option is off.

    A stale list would keep deleted folders applied.
    """
    generated = [
        path for path in FLUX_FILES if before.get(path) is not None and not is_user_file(before[path])
    ]
    return RootChanges(dict.fromkeys(generated))


def _flux_kustomizations(
    root: str, folders_by_subfolder: Mapping[str, Collection[str]], passthrough_folders: Iterable[str]
) -> Iterator[Object]:
    for folder in sorted(passthrough_folders):
        name = folder.replace("_", "").replace("/", ".")
        yield _kustomization(name, name.rpartition(".")[2], f"{root}/{folder}")
    for folder, subfolder in sorted(
        (folder, subfolder)
        for subfolder, workload_folders in folders_by_subfolder.items()
        for folder in workload_folders
    ):
        name = f"{folder.replace('/', '.')}.{subfolder}"
        yield _kustomization(name, subfolder, f"{root}/{folder}/{subfolder}")


def _kustomization(name: str, part: str, path: str) -> Object:
    if len(name) > _MAX_NAME_LENGTH:
        name = f"{name[: _MAX_NAME_LENGTH - 11]}.{hashlib.sha256(name.encode()).hexdigest()[:10]}"
    return {
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1",
        "kind": "Kustomization",
        "metadata": {"name": name, "labels": {PART_LABEL: part}},
        "spec": {"path": f"./{path.removeprefix('/')}", **_DEFAULTS.get(part, {})},
    }

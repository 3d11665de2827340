"""Read the project's deployment manifests from `shipped.json`, which `make manifests` generates."""

import json
import posixpath
from collections.abc import Iterable
from functools import cache
from importlib.resources import files

import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object, mapping, sequence, text

KUSTOMIZATION = "kustomization.yaml"


@cache
def _bundle() -> dict[str, str]:
    return dict(json.loads(files(__package__).joinpath("shipped.json").read_text(encoding="utf-8")))


def read_objects(path: str) -> list[Object]:
    """Return fresh copies of the objects in a shipped file, such as `deploy/flux/workloads.yaml`."""
    return [mapping(value) for value in yaml.safe_load_all(_bundle()[path])]


def read_folders(folders: Iterable[str]) -> dict[str, str]:
    """Return the files of these kustomizations and of all that they include, by path."""
    found: dict[str, str] = {}
    for folder in folders:
        found |= {path: content for path, content in _bundle().items() if posixpath.dirname(path) == folder}
        (kustomization,) = read_objects(f"{folder}/{KUSTOMIZATION}")
        entries = (
            posixpath.normpath(f"{folder}/{text(entry)}")
            for entry in sequence(kustomization.get("resources"))
        )
        found |= read_folders(entry for entry in entries if entry not in _bundle())
    return found


def emit_all(objects: Iterable[Object]) -> str:
    return "---\n".join(emit(value, sort=False) for value in objects)


def kustomization(**fields: object) -> Object:
    """Build a kustomization from those fields that are not empty."""
    header = {"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization"}
    return mapping(json.loads(json.dumps(header | {name: value for name, value in fields.items() if value})))

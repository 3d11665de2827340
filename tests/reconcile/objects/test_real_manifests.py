"""Every object of the real multi-document manifests in the shared test data reaches the output."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from gitops_rollout.workloads.rendering.prune_protection import NEVER_PRUNED_KINDS, add_prune_protection
from tests.reconcile.support.world import World
from tests.shared import shared

Manifest = tuple[Path, list[dict[str, Any]]]
WORKLOADS = ("ModelServing", "DynamoGraphDeployment")
EXPECTED_REFUSALS = {
    "NAME",
    "NAME_TOO_LONG",
    "REQUIRED",
    "TYPE",
    "NAME_SHARED",
    "NOT_AN_OBJECT",
    "UNREADABLE",
    "TEMPLATED",
    "DUPLICATE_KEY",
}


def manifests() -> Iterator[Manifest]:
    """Yield the files in which PyYAML finds more than one object."""
    for path in sorted(shared("data").rglob("*.yaml")):
        if path.name in ("kustomization.yaml", "Chart.yaml", "values.yaml") or "$" in path.read_text("utf-8"):
            continue
        try:
            objects = [
                document
                for document in yaml.safe_load_all(path.read_text("utf-8"))
                if isinstance(document, dict)
            ]
        except yaml.YAMLError:
            continue
        if len(objects) > 1:
            yield path, objects


def identity(document: dict[str, Any]) -> tuple[str, ...]:
    metadata = document.get("metadata", {})
    group = str(document.get("apiVersion")).rpartition("/")[0]
    return group, str(document.get("kind")), metadata.get("namespace") or "default", str(metadata.get("name"))


def group_without_overlap(files: Iterator[Manifest]) -> list[list[Manifest]]:
    """Group the files so that no two files of a group define the same object."""
    groups: list[tuple[set[tuple[str, ...]], list[Manifest]]] = []
    for path, objects in files:
        identities = {identity(document) for document in objects}
        disjoint = next((group for group in groups if not group[0] & identities), None)
        if disjoint is None:
            groups.append((identities, [(path, objects)]))
        else:
            disjoint[0].update(identities)
            disjoint[1].append((path, objects))
    return [group for _, group in groups]


@pytest.mark.slow
def test_no_object_of_a_multi_document_file_is_lost(tmp_path: Path) -> None:
    groups = group_without_overlap(manifests())
    assert sum(len(group) for group in groups) > 40
    for number, group in enumerate(groups):
        world = World(tmp_path / str(number))
        names = {f"specs/{index:03}.yaml": path for index, (path, _) in enumerate(group)}
        world.commit({name: path.read_bytes() for name, path in names.items()})
        problems = world.poll().problems
        assert {problem.code for problem in problems} <= EXPECTED_REFUSALS
        refused = {names[problem.file] for problem in problems}
        clone = world.checkout(world.folder / "clone")
        published = [_read(file) for file in clone.glob("rollouts/*/_others/*.yaml")]
        published += [_read(file) for file in clone.glob("rollouts/_cluster/*.yaml")]
        for path, objects in group:
            wanted = [
                document
                for document in objects
                if document["kind"] not in (*WORKLOADS, "Secret", "RolloutPolicy")
            ]
            shown = [
                add_prune_protection(document) if document["kind"] in NEVER_PRUNED_KINDS else document
                for document in wanted
            ]
            assert path in refused or all(document in published for document in shown), path
            workloads = [document for document in objects if document["kind"] in WORKLOADS]
            assert path in refused or all(_is_published(clone, document) for document in workloads), path


def _is_published(clone: Path, document: dict[str, Any]) -> bool:
    """Return whether the workload's own output folder holds an object of its kind."""
    _, kind, namespace, name = identity(document)
    files = (clone / "rollouts" / namespace / name / "capacity").glob("*.yaml")
    return kind in {_read(file).get("kind") for file in files}


def _read(file: Path) -> Any:
    return yaml.safe_load(file.read_text("utf-8"))

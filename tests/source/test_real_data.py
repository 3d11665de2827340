"""Read the real manifests and the cases of the shared test data; no object may be lost."""

from collections.abc import Mapping
from pathlib import Path

import pytest
import yaml

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import mapping
from gitops_rollout.source.classify.classification import ParseOptions, classify_document
from gitops_rollout.source.items import ItemCategory
from gitops_rollout.workloads.registry import KINDS
from gitops_rollout.workloads.rendering.prune_protection import NEVER_PRUNED_KINDS, add_prune_protection
from tests.shared import REPEATS_A_KEY, SHARED, case, shared
from tests.source.source_repo import SourceRepo, codes, key, warning_codes

pytestmark = pytest.mark.slow

DATA = sorted((SHARED / "data").rglob("*.yaml"))


def name(path: Path) -> str:
    return str(path.relative_to(SHARED / "data"))


def count_documents(path: Path) -> int:
    """Count the documents of a file with PyYAML, as an independent check."""
    with path.open(encoding="utf-8") as stream:
        return sum(value is not None for value in yaml.load_all(stream, yaml.CSafeLoader))


def files(folder: Path) -> Mapping[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_there_is_real_data() -> None:
    assert any(shared("data").rglob("*.yaml"))


def as_case(path: Path):
    refused = pytest.mark.xfail(
        path == REPEATS_A_KEY, raises=Unreadable, strict=True, reason="a repeated key"
    )
    return pytest.param(path, id=name(path), marks=refused)


@pytest.mark.parametrize("path", [*map(as_case, DATA)])
def test_no_object_of_a_real_file_is_lost(path: Path) -> None:
    documents = load(path.read_bytes(), Limits())
    items = [classify_document(document, path.name, ParseOptions(KINDS)) for document in documents]
    assert len(items) == count_documents(path)
    for (item, body), document in zip(items, documents, strict=True):
        assert item.problems or item.category in (ItemCategory.SPEC, ItemCategory.OTHER, ItemCategory.KEPT)
        if item.category is ItemCategory.OTHER and item.kind in NEVER_PRUNED_KINDS:
            assert load_single_or_none(body) == add_prune_protection(mapping(document.value))
        elif item.category is ItemCategory.OTHER:
            assert body == document.raw


def test_every_document_of_a_file_is_read(repo: SourceRepo) -> None:
    repo.write({"specs/multi.yaml": case("08-multi-document", "multi.yaml").read_bytes()})
    source = repo.read()
    assert set(source.specs) == {key("aurora-chat"), key("cedar-embed")}
    assert (len(source.passthrough), source.problems, source.partly_unreadable) == (1, (), False)


def test_an_undeclared_chart_is_skipped_and_a_loose_template_refused(repo: SourceRepo) -> None:
    repo.write(dict(files(case("09-helm-chart-in-folder", "repo"))))
    source = repo.read(repo.reader("charts", "specs"))
    assert [spec.file for spec in source.specs.values()] == ["specs/plain.yaml"]
    assert codes(source) == [("specs/loose.yaml", "TEMPLATED")]
    assert warning_codes(source) == [("charts/llm", "CHART_SKIPPED")]


def test_binary_files_are_refused_and_the_others_read(repo: SourceRepo) -> None:
    names = ("plot.yaml", "ctrl.yaml", "good.yaml")
    repo.write({f"specs/{name}": case("11-binary-file", name).read_bytes() for name in names})
    source = repo.read()
    assert [spec.file for spec in source.specs.values()] == ["specs/good.yaml"]
    assert codes(source) == [("specs/ctrl.yaml", "NOT_TEXT"), ("specs/plot.yaml", "NOT_TEXT")]
    assert all(problem.message.isprintable() for problem in source.problems)


def test_workloads_that_share_a_name_are_refused(repo: SourceRepo) -> None:
    repo.write(dict(files(case("13-same-name-twice", "repo"))))
    source = repo.read()
    assert {("specs/a.yaml", "DUPLICATE"), ("specs/b.yaml", "DUPLICATE")} <= set(codes(source))
    # The case expects the graph in d.yaml to be accepted, but two kinds cannot share a name.
    assert ("specs/d.yaml", "NAME_SHARED") in codes(source)
    assert [spec.file for spec in source.specs.values()] == ["specs/c.yaml"]


@pytest.mark.parametrize("file", ["bad-name.yaml", "bad-image.yaml"])
def test_strange_letters_are_refused_by_name(repo: SourceRepo, file: str) -> None:
    repo.write({"specs/a.yaml": case("32-unicode", file).read_bytes()})
    source = repo.read()
    assert (len(source.specs), len(source.refused), source.partly_unreadable) == (0, 1, False)

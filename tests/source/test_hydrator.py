"""Reading the dry commit and its author from the `hydrator.metadata` of a rendered branch."""

import json

import pytest

from gitops_rollout.source.parsed_source import DryCommit
from tests.source.source_repo import SourceRepo, serving

COMMIT = "0123456789abcdef0123456789abcdef01234567"


@pytest.mark.parametrize("path", ["hydrator.metadata", "specs/hydrator.metadata"])
def test_commit_and_author_are_read_at_the_root_or_beside_the_specs(repo: SourceRepo, path: str) -> None:
    metadata = {"drySha": COMMIT, "author": "Ada <ada@example.test>", "references": []}
    repo.write({"specs/a.yaml": serving("a"), path: json.dumps(metadata)})
    assert repo.read().dry_commit == DryCommit(COMMIT, "Ada <ada@example.test>")


def test_the_nearer_file_counts(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a"), "hydrator.metadata": json.dumps({"drySha": COMMIT})})
    repo.write({"specs/hydrator.metadata": json.dumps({"drySha": COMMIT[::-1]})})
    assert repo.read().dry_commit == DryCommit(COMMIT[::-1])


@pytest.mark.parametrize("content", ["", "{", "[]", '{"drySha": 1}', '{"drySha": "--option"}', "[" * 100_000])
def test_metadata_without_a_valid_commit_is_ignored(repo: SourceRepo, content: str) -> None:
    repo.write({"specs/a.yaml": serving("a"), "hydrator.metadata": content})
    source = repo.read()
    assert (source.dry_commit, source.problems) == (None, ())

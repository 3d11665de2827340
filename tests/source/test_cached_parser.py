"""Unchanged files are not parsed again, and losing cache entries never changes the result."""

from dataclasses import dataclass, field

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.infra.cache.content_cache import MemoryCache
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.classify.classification import ParseOptions
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.reader import SourceReader
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from tests.source.source_repo import SourceRepo, config, kustomize_runner, serving

pytestmark = pytest.mark.slow

FILES: dict[str, str | bytes | None] = {
    "specs/a.yaml": f"{serving('a')}---\n{config('b')}",
    "specs/bad.yaml": "a: 1\na: 2",
    "specs/odd.yaml": serving("odd").replace("replicas: 2", "replicas: yes"),
    "built/kustomization.yaml": "resources: [c.yaml]",
    "built/c.yaml": f"{serving('c')}---\n{config('d')}",
}


@dataclass(frozen=True)
class LossyCache(MemoryCache):
    """A cache that stores only the keys that start with `keeps`."""

    keeps: str = "nothing"
    entries: dict[str, bytes] = field(default_factory=dict)

    def put(self, key: str, value: bytes) -> None:
        if key.startswith(self.keeps):
            self.entries[key] = value


def summary(source: Source) -> object:
    return (
        dict(source.specs),
        dict(source.passthrough),
        source.refused,
        source.problems,
        source.partly_unreadable,
    )


def reader(repo: SourceRepo, cache: MemoryCache) -> SourceReader:
    parser = CachedParser(repo.repository, repo.reader().parser.options, cache, kustomize=kustomize_runner())
    return SourceReader(parser, ("built", "specs"))


def test_a_second_reading_takes_everything_from_the_cache(repo: SourceRepo) -> None:
    repo.write(FILES)
    first = repo.read(reader(repo, repo.cache))
    known = dict(repo.cache.entries)
    assert summary(repo.read(reader(repo, repo.cache))) == summary(first)
    assert repo.cache.entries == known


def test_only_what_changed_is_added(repo: SourceRepo) -> None:
    repo.write({f"specs/{name}.yaml": serving(name) for name in "abcd"})
    repo.read()
    known = set(repo.cache.entries)
    repo.write({"specs/b.yaml": serving("b", image="engine:2"), "README.md": "words"})
    repo.read()
    added = [key.partition("-")[0] for key in set(repo.cache.entries) - known]
    assert sorted(added) == ["batch", "body", "file"]


def test_problems_of_a_moved_file_name_its_new_path(repo: SourceRepo) -> None:
    repo.write(
        {"specs/a.yaml": "a: 1\na: 2", "specs/b.yaml": serving("b").replace("replicas: 2", "replicas: yes")}
    )
    repo.read()
    repo.write({"specs/a.yaml": None, "specs/b.yaml": None, "specs/x/a.yaml": "a: 1\na: 2"})
    repo.write({"specs/x/b.yaml": serving("b").replace("replicas: 2", "replicas: yes")})
    assert {problem.file for problem in repo.read().problems} == {"specs/x/a.yaml", "specs/x/b.yaml"}


def test_a_cache_may_forget_anything(repo: SourceRepo) -> None:
    repo.write(FILES)
    expected = summary(repo.read(reader(repo, MemoryCache())))
    for keeps in ("nothing", "batch-", "file-", "build-", "body-"):
        cache = LossyCache(keeps=keeps)
        assert summary(repo.read(reader(repo, cache))) == expected
        assert summary(repo.read(reader(repo, cache))) == expected


def test_the_default_namespace_is_part_of_the_cache_key(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"})
    spaces = [
        repo.read(
            SourceReader(CachedParser(repo.repository, ParseOptions({}, space), repo.cache), ("specs",))
        ).passthrough
        for space in ("one", "two")
    ]
    assert [key.namespace for others in spaces for key in others] == ["one", "two"]


def test_the_controller_version_is_part_of_the_cache_key() -> None:
    group = ("workload.serving.volcano.sh", "ModelServing")
    keys = {
        ParseOptions({group: ModelServingKind(CONTROLLERS[version])}).cache_key
        for version in (Kthena.V1_1, Kthena.V1_0, Kthena.V1_1)
    }
    assert len(keys) == 2


def test_the_digest_tells_a_changed_spec_from_one_that_only_moved(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a")})
    before = repo.read().specs
    repo.write({"specs/a.yaml": None, "specs/b.yaml": f"# moved\n{serving('a')}"})
    moved = repo.read().specs
    repo.write({"specs/b.yaml": serving("a", image="engine:2")})
    changed = repo.read().specs
    (key,) = before
    assert before.digest(key) == moved.digest(key) != changed.digest(key)

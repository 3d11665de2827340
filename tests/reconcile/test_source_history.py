"""Passes cope with any source history: force-pushed, rewound, merged, or rendered by a hydrator."""

import json

import pytest

from gitops_rollout.api.settings.settings import SourceSettings
from tests import gitrepo
from tests.reconcile.support.scenarios import merged_gate
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, image, partition


def prune_source(world: World) -> None:
    """Garbage-collect the source's unreachable commits."""
    gitrepo.git(world.source, "reflog", "expire", "--expire=now", "--all")
    gitrepo.git(world.source, "gc", "-q", "--prune=now")


def test_the_same_content_under_other_commits_changes_nothing(world: World) -> None:
    world.commit({"specs/chat.yaml": serving()})
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    world.settle()
    before = world.refs()
    gitrepo.point(world.source, "main", None)
    world.commit({"specs/chat.yaml": serving(image="engine:2"), "README.md": "rewritten"})
    prune_source(world)
    assert world.settle().had_nothing_to_push
    assert world.refs() == before


@pytest.mark.slow
def test_rewinding_the_source_rolls_back(world: World) -> None:
    merged_gate(world)
    world.settle()
    first = gitrepo.commits(world.source)[-1]
    gitrepo.point(world.source, "main", first)
    prune_source(world)
    world.settle()
    assert (image(world), partition(world)) == ("engine:1", None)
    assert "complete" in world.gate()


@pytest.mark.slow
def test_a_rewritten_source_and_a_fresh_cache_are_fine(world: World) -> None:
    test_the_same_content_under_other_commits_changes_nothing(world)
    world.cache = world.folder / "another"
    world.settings = world.replica().settings
    assert world.settle().had_nothing_to_push


def test_commits_for_a_hydrated_branch_name_the_dry_commit(world: World) -> None:
    dry = "a" * 40
    metadata = {"drySha": dry, "author": "Grace <grace@example.test>"}
    world.commit({"env/prod/chat.yaml": serving(), "hydrator.metadata": json.dumps(metadata)})
    world.configure(source=SourceSettings(url=str(world.source), paths=("env/prod",)))
    world.poll()
    message = gitrepo.git(world.output, "log", "-1", "--format=%B", "main")
    assert f"Source-Commit: {dry}\nSource-Author: Grace <grace@example.test>" in message


def test_a_new_dry_commit_alone_writes_nothing(world: World) -> None:
    test_commits_for_a_hydrated_branch_name_the_dry_commit(world)
    before = world.refs()
    world.commit({"hydrator.metadata": json.dumps({"drySha": "b" * 40})})
    assert world.settle().had_nothing_to_push
    assert world.refs() == before


def test_a_merge_commit_and_an_octopus_are_read_like_any_other(world: World) -> None:
    world.commit({"README.md": "words"})
    for name in ("chat", "b"):
        gitrepo.commit_files(world.source, name, {f"specs/{name}.yaml": serving(name)})
        gitrepo.git(world.source, "update-ref", f"refs/tags/{name}", f"refs/heads/{name}")
    gitrepo.commit_files(world.source, "main", {"specs/chat.yaml": serving(), "specs/b.yaml": serving("b")})
    tree = gitrepo.git(world.source, "rev-parse", "main^{tree}")
    joined = gitrepo.git(
        world.source, "commit-tree", tree, "-p", "main", "-p", "chat", "-p", "b", "-m", "all"
    )
    gitrepo.point(world.source, "main", joined)
    world.settle()
    assert (image(world), image(world, name="b")) == ("engine:1", "engine:1")

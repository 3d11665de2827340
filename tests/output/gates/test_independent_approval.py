"""Independent approval: a gate needs an approver who wrote none of the commits that changed the revision."""

from copy import replace
from dataclasses import dataclass

import pytest

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.pull_request import ReviewApproval
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import SourceSettings
from gitops_rollout.api.settings.source_forge import source_forge
from gitops_rollout.forge.pull_requests.change_authors import ChangeAuthors, SourceChange
from gitops_rollout.forge.pull_requests.independent_approval import IndependentApproval
from gitops_rollout.output.gates.branches import GateOwner, read_open_gates
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from tests import gitrepo
from tests.defaults.manifests import others, workload
from tests.reconcile.support.authors import commit_as, reading_notes
from tests.reconcile.support.deployments import dump
from tests.reconcile.support.specs import config, policy, routed, serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow


@dataclass
class FakeForge:
    """A fake forge without pull requests, on which a commit's subject is its author's login."""

    world: World
    approved: tuple = ()

    def commit_authors(self, commit):
        return frozenset([gitrepo.git(self.world.source, "log", "-1", "--format=%s", commit)])

    def merged_request(self, _commit):
        return None

    def approvals(self, _request):
        return self.approved


def chat(tag, **more):
    return {"specs/chat.yaml": serving(image=f"engine:{tag}", policy="steps", **more)}


def missing_approval(world, *approved, automatic=False):
    """Return why the open gate still lacks an approval (usually just the authors' logins), or ""."""
    world.poll()
    forge = FakeForge(world, approved)
    with world.open() as pipeline:
        (open_gate,) = read_open_gates(
            pipeline.output,
            pipeline.output.refs(GATE_REF_PATTERN),
            GateOwner(pipeline.committer, pipeline.pipeline.output.branch_and_root),
        )
        authors = ChangeAuthors(pipeline.source, "main", pipeline.reader.read, forge)
        rule = IndependentApproval(
            forge, pipeline.output, pipeline.pipeline, pipeline.kinds, authors, world.cache / "authors.json"
        )
        answer = rule.describe_missing(
            replace(open_gate, metadata=replace(open_gate.metadata, automatic=automatic)), None
        )
    return answer.removeprefix("Needs an approval from someone other than ")


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path)
    commit_as(world, "first", chat(1) | {"specs/steps.yaml": policy()})
    world.poll()
    return world


def test_only_commits_that_change_the_revision_count(world):
    commit_as(world, "ana", chat(2))
    commit_as(world, "scaler", chat(2, replicas=6))
    commit_as(world, "neighbour", {"specs/search.yaml": serving("search")})
    gitrepo.point(world.source, "side", gitrepo.head(world.source))
    commit_as(world, "bob", chat(3, replicas=6), "side")
    commit_as(world, "cy", chat(4, replicas=6), "side")
    commit_as(world, "writer", {"README.md": "words\n"})
    gitrepo.merge(world.source, "main", "side", "merger")
    assert missing_approval(world) == "ana, bob, cy"
    assert missing_approval(world, ReviewApproval("Bob", "")) == "ana, bob, cy"
    assert missing_approval(world, ReviewApproval("merger", "0" * 40)) == "ana, bob, cy"
    assert missing_approval(world, ReviewApproval("merger", gitrepo.head(world.output, world.gate()))) == ""


def test_whoever_brings_an_aborted_revision_back_is_its_author(world):
    commit_as(world, "ana", chat(2))
    world.poll()
    world.poll(Command.ABORT)
    commit_as(world, "ana", chat(1))
    world.poll()
    commit_as(world, "bob", chat(2))
    world.poll(Command.RETRY)  # the very revision that was aborted needs it
    assert missing_approval(world) == "bob"


def test_the_editor_of_a_versioned_config_map_is_an_author(tmp_path):
    world = World(tmp_path)
    world.configure(config_maps=ConfigMapMode.VERSIONED)
    commit_as(world, "first", {"specs/chat.yaml": reading_notes(), "specs/notes.yaml": config()})
    world.poll()
    commit_as(world, "ana", {"specs/notes.yaml": config(value="two")})
    commit_as(world, "writer", {"specs/notes.yaml": "# Notes\n" + config(value="two")})
    assert missing_approval(world) == "ana"
    while world.gates():
        world.merge()
        world.settle()
    commit_as(world, "bob", {"specs/notes.yaml": config(value="three")})
    commit_as(world, "cy", {"specs/chat.yaml": reading_notes("engine:2")})
    assert missing_approval(world) == "bob, cy"


@pytest.mark.parametrize(("value", "is_certain"), [(True, True), ("another value", False)])
def test_rewritten_history_counts_only_if_it_still_has_the_change(world, value, is_certain):
    change = SourceChange(lambda source: world.workload in source.specs, "f" * 40, value_after=value)
    with world.open() as pipeline:
        authors = ChangeAuthors(pipeline.source, "main", pipeline.reader.read, FakeForge(world)).find(change)
    assert (authors.logins, not authors.unknown_addresses) == ({"first"}, is_certain)


def test_a_rollback_to_an_aborted_revision_looks_up_its_pull_request(world, monkeypatch):
    gitrepo.point(world.source, "side", gitrepo.head(world.source))
    commit_as(world, "ana", chat(2), "side")
    merge = gitrepo.merge(world.source, "main", "side", "merger")
    revision = world.poll().workloads[0].state.offered
    commit_as(world, "bob", chat(1))
    world.poll()
    world.poll(Command(CommandKind.ROLLBACK, revision=revision))
    looked_up = []
    monkeypatch.setattr(FakeForge, "merged_request", lambda _, commit: looked_up.append(commit))
    assert (missing_approval(world), merge in looked_up) == ("ana", True)


def test_a_co_author_without_an_account_fails_closed(world):
    trailers = "Co-authored-by: Bob <7+bob@users.noreply.github.com>\nCo-authored-by: Cy <cy@home.test>"
    commit_as(world, "ana", chat(2), body=trailers)
    expected = "No account is known for cy@home.test: needs 2 approvals from someone other than ana, bob"
    assert missing_approval(world, ReviewApproval("mel", "")) == expected


def test_a_deletion_and_a_route_have_authors(world):
    commit_as(world, "neighbour", {f"specs/{name}.yaml": serving(name) for name in "abc"})
    commit_as(world, "router", {"specs/rollout.yaml": routed()})
    assert missing_approval(world) == "router"
    commit_as(world, "remover", {"specs/chat.yaml": None, "specs/rollout.yaml": None})
    assert missing_approval(world) == "remover"


def test_an_automatic_gate_is_exempt_only_after_a_step_and_under_the_same_policy(world):
    commit_as(world, "ana", chat(2))
    assert missing_approval(world, automatic=True) == "ana"
    world.merge()
    assert missing_approval(world, automatic=True) == ""
    commit_as(world, "ana", {"specs/steps.yaml": policy(spec="{steps: [1, 90%, 100%]}")})
    assert missing_approval(world, automatic=True) == "ana"


@pytest.mark.parametrize(
    ("server", "url", "expected"),
    [
        ("https://github.com", "git@github.com:acme/specs.git", "acme/specs"),
        ("https://git.test/gitea", "https://git.test/gitea/acme/specs", "acme/specs"),
        ("https://git.test", "ssh://git@git.test:2222/acme/team/specs.git", "acme/team/specs"),
        ("https://git.test", "https://github.com/acme/specs", None),
    ],
)
def test_the_source_is_looked_up_only_on_the_same_server(tmp_path, server, url, expected):
    forge = ForgeSettings(
        url=server,
        repository="acme/rollouts",
        token=Secret("token"),
        kind=ForgeKind.GITEA,
        labels=(),
        remind_after=0,
    )
    resolved = source_forge(replace(World(tmp_path).pipeline, source=SourceSettings(url=url), forge=forge))
    assert (resolved and resolved.repository) == expected


def test_independent_approval_under_previews_is_refused():
    previews = {"type": "github", "tokenEnv": "TOKEN", "independentApproval": True}
    pipeline = {"source": {"url": "https://github.com/a/b"}, "output": {"url": "https://github.com/a/c"}}
    with pytest.raises(BadSettings, match="move it under forge"):
        read_settings({"pipelines": [pipeline | {"previews": previews}]})


@pytest.mark.derived
def test_a_take_over_that_approves_the_rollout_excludes_its_author(tmp_path):
    world, kind = World(tmp_path), "ModelServing"
    commit_as(world, "first", {"specs/chat.yaml": dump(workload(kind, "a"))})
    commit_as(world, "router", {"specs/others.yaml": others(kind, "HTTPRoute", strategy="Parallel")})
    world.poll()
    commit_as(world, "ana", {"specs/chat.yaml": dump(workload(kind, "b"))})
    world.poll()
    assert "-attach-" in world.gate()
    assert missing_approval(world, ReviewApproval("ana", "")) == "ana, router"

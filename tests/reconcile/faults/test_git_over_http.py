"""Passes against a Git server over HTTP: a whole rollout, wrong credentials, outages and timeouts."""

from collections.abc import Iterator
from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.errors import BranchProtected, CredentialsRefused, RemoteUnavailable
from gitops_rollout.api.settings.credentials import Credentials
from gitops_rollout.api.settings.settings import OutputSettings, SourceSettings
from tests import gitrepo
from tests.reconcile.support.scenarios import merged_gate
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import REJECT_MAIN_HOOK, World, image, partition
from tests.servers.git_http import Fault, GitServer, serve

pytestmark = pytest.mark.slow


@pytest.fixture
def git_server(tmp_path: Path) -> Iterator[GitServer]:
    with serve(tmp_path) as running:
        yield running


@pytest.fixture
def world(git_server: GitServer, tmp_path: Path) -> World:
    """A world whose two repositories are reached over HTTP."""
    password, user = tmp_path / "password", tmp_path / "user"
    password.write_text(GitServer.password)
    user.write_text(GitServer.username)
    secrets = Credentials(username_file=str(user), password_file=str(password))
    http_world = World(tmp_path)
    http_world.configure(
        source=SourceSettings(url=git_server.url("source.git"), credentials=secrets),
        output=OutputSettings(url=git_server.url("output.git"), credentials=secrets),
    )
    return http_world


def test_one_full_rollout(world: World) -> None:
    merged_gate(world)
    for _ in range(3):
        world.settle()
        world.merge()
    world.settle()
    assert (image(world), partition(world), world.gates()) == ("engine:2", None, [])
    assert world.poll().idle


def test_a_wrong_password_is_reported_without_leaking_and_changes_nothing(
    world: World, tmp_path: Path
) -> None:
    world.commit({"specs/chat.yaml": serving()})
    (tmp_path / "password").write_text("wrong-and-secret")
    with pytest.raises(CredentialsRefused) as caught:
        world.poll()
    assert "wrong-and-secret" not in str(caught.value)
    assert world.refs() == {}
    (tmp_path / "password").write_text(GitServer.password)
    world.poll()
    assert image(world) == "engine:1"


@pytest.mark.parametrize("pushes_only", [False, True])
@pytest.mark.parametrize("fault", ["CUT", "UNAVAILABLE", "NOT_FOUND"])
def test_a_pass_fails_during_an_outage_and_recovers_after_it(
    world: World, git_server: GitServer, fault: str, pushes_only: bool
) -> None:
    merged_gate(world)
    before = world.refs()
    git_server.fault, git_server.pushes_only = Fault[fault], pushes_only
    with pytest.raises(RemoteUnavailable):
        world.poll()
    assert world.refs() == before
    git_server.fault = None
    world.settle()
    assert partition(world) == "3"


def test_a_server_that_lets_nobody_push_opens_no_gate(world: World, git_server: GitServer) -> None:
    merged_gate(world)
    before = world.refs()
    git_server.fault, git_server.pushes_only = Fault.FORBIDDEN, True
    with pytest.raises(CredentialsRefused):
        world.poll()
    git_server.fault = None
    gitrepo.install_hook(world.output, "update", REJECT_MAIN_HOOK)
    with pytest.raises(BranchProtected, match="changes need a review"):
        world.poll()
    assert world.refs() == before


def test_a_hanging_server_times_out(world: World, git_server: GitServer) -> None:
    world.commit({"specs/chat.yaml": serving()})
    world.settings = replace(world.settings, timeout=1)
    git_server.fault = Fault.HANG
    with pytest.raises(RemoteUnavailable, match="in time"):
        world.poll()
    git_server.fault, world.settings = None, replace(world.settings, timeout=20)
    world.poll()
    assert image(world) == "engine:1"


def test_a_repository_that_is_not_there_is_unavailable(world: World, git_server: GitServer) -> None:
    world.configure(output=replace(world.pipeline.output, url=git_server.url("nowhere.git")))
    world.commit({"specs/chat.yaml": serving()})
    with pytest.raises(RemoteUnavailable):
        world.poll()

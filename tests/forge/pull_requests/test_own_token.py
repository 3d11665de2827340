"""One person, whose own token the service uses."""

import pytest

from gitops_rollout.api.pull_request import PullRequestContent, PullRequestState
from gitops_rollout.api.settings.integrations import ForgeKind
from tests.forge.support import gitea_testbed
from tests.forge.support.fake_testbeds import TOKEN
from tests.forge.support.team import create_team
from tests.forge.support.testbed import MEL, eventually
from tests.reconcile.support.world import Command, image

pytestmark = pytest.mark.slow


@pytest.fixture
def solo(ground, tmp_path):
    if ground.terms.kind is ForgeKind.GITEA:
        ground.token.write_text(ground.server.token(MEL, *gitea_testbed.SCOPES))
    else:
        ground.server.tokens[TOKEN] = ground.hosted.us = MEL
    team = create_team(ground, tmp_path)
    team.offer("vllm:2")
    assert team.request().author == MEL
    return team


def test_the_owner_declines_retries_approves_and_aborts(solo):
    solo.on.forge.withdraw(solo.request())
    solo.poll()
    number = solo.request().number
    solo.on.shut(MEL, number)
    solo.poll()
    assert (solo.requests(), solo.gates()) == ([], [])
    solo.on.comment(MEL, number, "/rollout retry")
    solo.poll()
    solo.on.comment(MEL, solo.request().number, "/rollout promote")
    eventually(lambda: solo.poll() and image(solo) == "vllm:2")
    solo.on.comment(MEL, solo.request().number, "/rollout abort")
    solo.poll()
    assert image(solo) == "vllm:1"


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_a_closing_with_only_a_note_as_in_earlier_releases_declines_nothing(solo):
    solo.poll(Command.DECLINE)
    (closed,) = solo.requests(PullRequestState.CLOSED)
    assert "closed by gitops-rollout" not in closed.content.body
    solo.poll(Command.RETRY)
    assert solo.request().number == closed.number


@pytest.mark.parametrize("ground", ["gitea"], indirect=True)
def test_gitea_names_the_owner_as_closer_and_reopens_no_outdated_head(ground):
    ground.token.write_text(ground.server.token(MEL, *gitea_testbed.SCOPES))
    ground.push("topic")
    request = ground.forge.propose("topic", PullRequestContent("A gate", ""))
    ground.shut(MEL, request.number)
    assert ground.forge.closed_by(ground.forge.find("topic")) == MEL
    ground.push("topic", "another line\n")
    assert not ground.forge.reopen(ground.forge.find("topic"))

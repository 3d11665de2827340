"""The lifecycle of a gate's pull request on each forge: opened, merged, declined, replaced or auto-merged."""

import pytest

from gitops_rollout.api.pull_request import CommitState, PullRequestState
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from tests.forge.support.team import Team, make_gate_automatic
from tests.forge.support.testbed import MEL, STRANGER, eventually
from tests.reconcile.support import specs
from tests.reconcile.support.specs import policy
from tests.reconcile.support.world import image, partition

pytestmark = pytest.mark.slow

ON_GITEA = pytest.mark.parametrize("ground", ["gitea"], indirect=True)
"""Behaviour that does not depend on the forge is tested on the real Gitea only."""


def test_rollout_takes_one_merge_per_gate(asked: Team) -> None:
    for how in ("merge", "squash", "rebase", "merge"):
        asked.on.merge(MEL, asked.request().number, how)
        asked.settle()
    assert (image(asked), partition(asked), asked.requests()) == ("vllm:2", None, [])
    first, *later = reversed(asked.requests(None))
    assert f"The next gate is {asked.link(2)}" in first.content.body
    assert f"Previous gate: {asked.link(1)}" in later[0].content.body


@ON_GITEA
def test_idle_pass_changes_no_pull_request(asked: Team) -> None:
    before = asked.requests(None)
    asked.settle()
    assert asked.requests(None) == before


def test_status_links_to_the_open_pull_request(asked: Team) -> None:
    asked.settle()
    with asked.open() as pipeline:
        (chat,) = pipeline.status(asked.now).workloads
    assert chat.pull_request_url == asked.request().url


def test_closing_a_gate_declines_it_until_retry(asked: Team) -> None:
    number = asked.request().number
    asked.on.shut(MEL, number)
    asked.settle()
    assert (asked.gates(), asked.requests()) == ([], [])
    (closed,) = asked.requests(None)
    assert "Declined by mel" in closed.content.body
    asked.on.comment(MEL, number, "Let us see.\n/rollout retry\n")
    asked.settle()
    assert asked.request().branch == closed.branch


def test_abort_comment_requires_write_permission(asked: Team) -> None:
    asked.on.merge(MEL, asked.request().number)
    asked.settle()
    request = asked.request()
    asked.on.comment(STRANGER, request.number, "/rollout abort")
    asked.settle()
    assert asked.request().number == request.number
    asked.on.comment(MEL, request.number, "/rollout abort")
    asked.settle()
    assert image(asked) == "vllm:1"
    refusal, answer = [comment for comment in asked.on.forge.comments(request) if comment.ours]
    assert "`/rollout abort` of stranger" in refusal.body
    assert "`/rollout abort` of mel" in answer.body


@ON_GITEA
def test_new_revision_closes_the_old_pull_request_and_links_both(asked: Team) -> None:
    first = asked.request()
    asked.offer("vllm:3")
    asked.settle()
    second = asked.request()
    (old,) = [pull for pull in asked.requests(None) if pull.number == first.number]
    assert old.state is PullRequestState.CLOSED
    assert f"Replaced by {asked.link(second.number)}" in old.content.body
    assert f"Previous gate: {asked.link(first.number)}" in second.content.body


@ON_GITEA
def test_gate_is_a_draft_while_the_previous_step_soaks(asked: Team) -> None:
    asked.commit({"specs/policy.yaml": policy(spec="{steps: [1, 50%, 100%], soak: 30m}")})
    asked.settle()
    asked.on.merge(MEL, asked.request().number)
    asked.settle()
    draft = asked.request()
    assert draft.content.draft
    assert "**Waiting:** step 1 soaks until" in draft.content.body
    asked.later(minutes=40)
    asked.settle()
    ready = asked.request()
    assert (ready.number, ready.content.draft) == (draft.number, False)
    eventually(lambda: asked.on.forge.merge(asked.request()) == "")


def test_commits_of_people_on_a_gate_are_kept(asked: Team) -> None:
    request = asked.request()
    theirs = asked.on.push(request.branch, "by hand\n", on=request.branch)
    asked.commit({"specs/search.yaml": specs.serving("search")})
    asked.settle()
    assert asked.on.head(request.branch) == theirs
    assert [pull.number for pull in asked.requests()] == [request.number]


def test_automatic_gate_is_merged_once_required_statuses_succeed(asked: Team) -> None:
    asked.on.require("ci/smoke")
    make_gate_automatic(asked)
    asked.poll()
    request = asked.request()
    assert image(asked) == "vllm:1"
    asked.on.forge.set_status(request.commit, "ci/smoke", CommitState.SUCCESS, "it answers")
    eventually(lambda: asked.poll() is not None and image(asked) == "vllm:2")


def test_two_replicas_open_one_pull_request_per_gate(asked: Team) -> None:
    asked.on.merge(MEL, asked.request().number)
    asked.replica().poll()
    asked.poll()
    asked.replica().poll()
    assert len(asked.requests(None)) == 2


@ON_GITEA
def test_a_forge_that_is_down_delays_nothing(asked: Team, monkeypatch: pytest.MonkeyPatch) -> None:
    terms = asked.pipeline.forge
    assert terms is not None
    asked.configure(
        forge=ForgeSettings(
            kind=ForgeKind.GITEA,
            url="https://127.0.0.1:1",
            repository=terms.repository,
            token=terms.token,
            labels=(),
            remind_after=0,
        )
    )
    asked.merge()
    report = asked.settle()
    assert [warning.code for warning in report.warnings] == ["FORGE_UNAVAILABLE"]
    assert (image(asked), len(asked.gates())) == ("vllm:2", 1)

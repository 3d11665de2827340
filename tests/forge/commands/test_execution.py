"""Every `/rollout` command is executed or refused exactly once, even when the forge or the pass fails."""

import shutil
from copy import replace
from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.api.errors import BranchProtected
from gitops_rollout.api.pull_request import PullRequestState
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.forge.commands.client import find_reply, send_command
from gitops_rollout.forge.commands.comments import ReplyResult, promoted_by, read_replies
from gitops_rollout.forge.providers import factory
from gitops_rollout.forge.providers.factory import open_forge
from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.forge.support.fakes.http_server import ApiResponse
from tests.forge.support.gitea_testbed import SCOPES
from tests.forge.support.team import make_gate_automatic
from tests.forge.support.testbed import MEL, OUTPUT, STRANGER, eventually
from tests.reconcile.support.world import codes, image, key, partition

pytestmark = pytest.mark.slow
ON_GITEA = pytest.mark.parametrize("ground", ["gitea"], indirect=True)
ON_GITHUB = pytest.mark.parametrize("ground", ["github"], indirect=True)


def replies(team, request):
    return list(read_replies(comment for comment in team.on.forge.comments(request) if comment.ours).values())


def results(team, request):
    return [reply.result for reply in replies(team, request)]


def merge_first_gate(team):
    """Merge the first gate, and return it."""
    first = team.request()
    team.on.merge(MEL, first.number)
    team.poll()
    assert image(team) == "vllm:2"
    return first


def test_a_review_aborts_and_its_inline_comment_is_answered(asked):
    merge_first_gate(asked)
    request = asked.request()
    asked.on.request_changes(MEL, request.number, "No.\r\n /Rollout ABORT p99 is 9s\r\n", "/rollout oops")
    asked.poll()
    assert image(asked) == "vllm:1"
    assert "p99 is 9s" in gitrepo.git(asked.output, "log", "-3", "--format=%B", "main")
    asked.replica().poll()
    assert sorted(results(asked, request)) == [ReplyResult.DONE, ReplyResult.REFUSED]


@ON_GITEA
def test_an_edited_comment_on_a_merged_gate_counts_until_a_newer_attempt(asked):
    first = merge_first_gate(asked)
    asked.on.comment(MEL, first.number, "/rollout")
    asked.poll()
    eventually(lambda: asked.poll() and is_read(asked, first.number))
    asked.on.edit_comment(MEL, first.number, "/rollout abort")
    asked.poll()
    assert image(asked) == "vllm:1"
    asked.on.comment(MEL, first.number, "/rollout retry")
    asked.poll()
    asked.on.comment(MEL, first.number, "/rollout abort")
    asked.poll()
    assert results(asked, first) == [
        ReplyResult.REFUSED,
        ReplyResult.DONE,
        ReplyResult.DONE,
        ReplyResult.REFUSED,
    ]
    assert "`/rollout abort ms/chat -n serving`" in replies(asked, first)[-1].message


def is_read(team, number):
    (request,) = [pull for pull in team.requests(None) if pull.number == number]
    with team.open() as pipeline:
        return pipeline.forge_cache.is_up_to_date(request)


@ON_GITEA
def test_a_refused_push_is_answered_and_the_abort_follows_when_it_can(asked, tmp_path):
    ground = asked.on
    ground.protect(enable_push=False)
    ground.merge(MEL, asked.request().number)
    (tmp_path / "mel").write_text(ground.server.token(MEL, *SCOPES))
    person = open_forge(replace(ground.terms, token=Secret(str(tmp_path / "mel"))), OUTPUT, 60)
    sent = send_command(person, asked.pipeline.output.branch_and_root, key(), Command.ABORT)
    assert find_reply(person, sent) is None
    for _ in range(2):
        with pytest.raises(BranchProtected):
            asked.poll()
    reply = find_reply(person, sent)
    assert (reply.result, "the pass failed" in reply.message) == (ReplyResult.PENDING, True)
    _, answer = person.comments(sent.request)
    ground.comment(STRANGER, sent.request.number, answer.body.replace(" pending", " done"))
    assert find_reply(person, sent).result is ReplyResult.PENDING
    ground.protect(enable_push=True)
    asked.poll()
    assert (image(asked), find_reply(person, sent).result) == ("vllm:1", ReplyResult.DONE)
    person.close()


@ON_GITEA
def test_promote_waits_for_the_approval_and_skips_no_review(asked):
    asked.on.require_approvals(1)
    first = asked.request()
    asked.on.comment(MEL, first.number, "/rollout promote --to 100%\n/rollout promote")
    asked.poll()
    asked.poll()
    assert (image(asked), results(asked, first)) == ("vllm:1", [ReplyResult.REFUSED, ReplyResult.PENDING])
    assert len(asked.on.forge.comments(first)) == 2
    asked.on.approve(MEL, first.number)
    eventually(lambda: asked.poll() and image(asked) == "vllm:2")
    assert (partition(asked), promoted_by(asked.on.forge.comments(first))) == ("3", MEL)


@ON_GITHUB
def test_pending_promote_costs_no_write_and_is_refused_once_the_gate_changes(asked):
    asked.on.require_approvals(1)
    request = asked.request()
    asked.on.comment(MEL, request.number, "/rollout promote")
    asked.poll()
    account = factory._shared_account(asked.on.terms.url, asked.on.terms.token)
    account.write_limits = ((3600, 500),)
    asked.poll()
    assert not account._writes
    asked.on.push(request.branch, "by hand\n", on=request.branch)
    asked.on.approve(MEL, request.number)
    asked.poll()
    assert (image(asked), results(asked, request)) == ("vllm:1", [ReplyResult.REFUSED])


@ON_GITHUB
def test_promote_and_rollback_by_comment_where_no_review_is_required(asked):
    request = asked.request()
    asked.on.comment(MEL, request.number, "/rollout promote --to 100%")
    asked.poll()
    asked.on.merge(MEL, asked.request().number)
    asked.poll()
    assert (image(asked), asked.requests()) == ("vllm:2", [])
    asked.on.comment(MEL, request.number, "/rollout rollback --now")
    asked.poll()
    assert (image(asked), results(asked, request)) == ("vllm:1", [ReplyResult.DONE, ReplyResult.DONE])


@ON_GITHUB
def test_an_abort_survives_forge_errors_and_a_spent_budget(asked):
    merge_first_gate(asked)
    request, handlers = asked.request(), asked.on.speaker.handlers
    asked.on.comment(MEL, request.number, "/rollout abort")
    make_gate_automatic(asked)
    route = ("GET", "/api/v3/repos/platform/rollouts/collaborators/mel/permission")
    handlers[route] = lambda _: ApiResponse({"message": "Bad gateway"}, 502)
    for _ in range(2):
        assert "FORGE_UNAVAILABLE" in codes(asked.poll())
    assert partition(asked) == "3"
    del handlers[route]
    reset = int((datetime.now(UTC) + timedelta(hours=1)).timestamp())
    limits = {"Limit": 5000, "Remaining": 30, "Reset": reset}
    asked.on.speaker.headers |= {f"X-RateLimit-{name}": str(value) for name, value in limits.items()}
    asked.poll()
    asked.on.speaker.headers.clear()
    factory._shared_account(asked.on.terms.url, asked.on.terms.token).budgets.clear()
    assert (image(asked), results(asked, request)) == ("vllm:1", [ReplyResult.DONE])


@ON_GITHUB
def test_a_command_on_a_locked_gate_is_obeyed_once_and_answered_later(asked):
    request = asked.request()
    hosted = asked.on.hosted.requests[request.number]
    hosted.locked = True
    asked.on.comment(MEL, request.number, "/rollout decline")
    asked.poll()
    report = asked.poll(Command.RETRY)
    assert any("is locked" in warning.message for warning in report.warnings)
    assert asked.requests(PullRequestState.OPEN)
    hosted.locked = False
    asked.poll()
    assert results(asked, request) == [ReplyResult.DONE]
    assert asked.requests(PullRequestState.OPEN)


@ON_GITHUB
def test_a_pass_with_another_token_replays_nothing(asked, tmp_path):
    request = asked.request()
    asked.on.comment(MEL, request.number, "/rollout decline")
    asked.poll()
    asked.poll(Command.RETRY)
    asked.on.server.tokens["mels-token"] = MEL
    (tmp_path / "mel").write_text("mels-token")
    person = asked.replica()
    person.configure(forge=replace(asked.pipeline.forge, token=Secret(str(tmp_path / "mel"))))
    person.poll()
    assert (len(asked.on.forge.comments(request)), len(asked.gates())) == (2, 1)


@ON_GITHUB
def test_upgrade_replays_no_answered_command_and_refuses_old_ones(asked):
    request = asked.request()
    notes = asked.on.hosted.requests[request.number].notes
    asked.on.comment(MEL, request.number, "/rollout abort")
    asked.on.forge.comment(request, f"- `/rollout abort` of mel: done\n\n<!-- heard {notes[-1].number} -->")
    asked.on.comment(MEL, request.number, "/rollout promote please")
    notes[-1].written = (asked.now - timedelta(days=60)).isoformat()
    shutil.rmtree(asked.cache)
    asked.poll()
    (reply,) = replies(asked, request)
    assert (asked.request().number, "more than a day old" in reply.message) == (request.number, True)

"""A refused cosmetic write blocks nothing, and one failing gate stops no other."""

from copy import replace

import pytest

from gitops_rollout.api.pull_request import CommitState
from gitops_rollout.forge.pull_requests.gate_status import GATE_STATUS_NAME
from tests.forge.support.fakes.http_server import ApiResponse
from tests.forge.support.team import create_team, make_gate_automatic
from tests.forge.support.testbed import MEL, eventually
from tests.reconcile.support import specs
from tests.reconcile.support.world import codes, image

pytestmark = pytest.mark.slow
ON_GITHUB = pytest.mark.parametrize("ground", ["github"], indirect=True)
ON_GITLAB = pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
REPOSITORY = "/api/v3/repos/platform/rollouts"


def fail(team, method, path, status):
    team.on.speaker.handlers[method, path] = lambda _: ApiResponse({"message": "No"}, status)


def count(team, ending):
    return sum(call.endswith(ending) for call in team.on.speaker.asked)


def offer_search(team):
    """Open a gate for a second workload, and return its pull request."""
    for tag in ("vllm:1", "vllm:2"):
        team.commit({"specs/search.yaml": specs.serving("search", tag, policy="steps")})
        team.poll()
    (request,) = (request for request in team.requests() if "ms-search" in request.branch)
    return request


@ON_GITHUB
def test_a_label_that_cannot_be_created_blocks_nothing_and_is_retried_rarely(ground, tmp_path):
    ground.server.labels.clear()
    team = create_team(ground, tmp_path)
    team.configure(forge=replace(team.pipeline.forge, reviewers=(MEL,)))
    team.offer("vllm:2")
    assert team.request().content.reviewers == {MEL}
    make_gate_automatic(team)
    (warning,) = team.poll().warnings
    assert (image(team), count(team, "/labels 403")) == ("vllm:2", 1)
    assert "issues=write" in warning.message

    ground.server.labels.add("GitOps-Rollout")
    team.later(minutes=31)
    assert not team.poll().warnings
    team.poll()
    assert (team.request().content.labels, count(team, "/labels 200")) == ({"GitOps-Rollout"}, 1)


@ON_GITLAB
def test_a_label_that_is_ignored_blocks_no_merge(asked):
    class Unchanging(list):
        def __iadd__(self, _):
            return self

    asked.on.hosted.requests[1].labels = Unchanging()
    make_gate_automatic(asked)
    assert "FORGE_REFUSED" in codes(asked.poll())
    assert image(asked) == "vllm:2"


@ON_GITHUB
@pytest.mark.parametrize("status", [422, 500])
def test_a_text_or_status_that_cannot_be_written_blocks_no_merge(asked, status):
    make_gate_automatic(asked)
    (commit,) = (asked.on.head(request.branch) for request in asked.requests())
    fail(asked, "PATCH", f"{REPOSITORY}/pulls/1", status)
    fail(asked, "POST", f"{REPOSITORY}/statuses/{commit}", status)
    asked.poll()
    assert (image(asked), count(asked, f"/pulls/1 {status}")) == ("vllm:2", 1)
    assert asked.on.hosted.statuses[asked.request().commit, GATE_STATUS_NAME][0] == "success"
    asked.poll()
    assert count(asked, f"/pulls/1 {status}") == (1 if status == 422 else 2)


@ON_GITHUB
def test_a_gate_whose_comments_cannot_be_read_holds_only_its_workload(asked):
    make_gate_automatic(asked)
    fail(asked, "GET", f"{REPOSITORY}/issues/1/comments", 502)
    search = offer_search(asked)
    asked.on.comment(MEL, search.number, "/rollout promote")
    assert "FORGE_UNAVAILABLE" in codes(asked.poll())
    assert [asked.on.hosted.requests[number].state for number in (1, search.number)] == ["open", "merged"]


@ON_GITLAB
def test_a_closing_that_cannot_be_read_holds_only_its_gate(asked):
    asked.on.shut(MEL, 1)
    path = "/api/v4/projects/platform%2Fserving%2Frollouts/merge_requests/1"
    fail(asked, "GET", path, 403)
    search = offer_search(asked)
    assert asked.requests() == [search]
    assert asked.on.forge.statuses(search.commit)[-1].outcome is CommitState.SUCCESS
    del asked.on.speaker.handlers["GET", path]
    asked.poll()
    assert asked.gates("chat") == []


@ON_GITHUB
def test_the_merge_queue_gets_the_required_status(asked):
    asked.on.server.rules.queue = True
    asked.on.require(GATE_STATUS_NAME)
    asked.on.comment(MEL, 1, "/rollout promote")
    asked.poll()
    asked.on.comment(MEL, 1, "This might have been an abort.")
    fail(asked, "GET", f"{REPOSITORY}/issues/1/comments", 502)
    asked.poll()
    asked.on.server.run_queue()
    assert (list(asked.on.hosted.queue), image(asked)) == ([1], "vllm:1")
    del asked.on.speaker.handlers["GET", f"{REPOSITORY}/issues/1/comments"]
    asked.poll()
    asked.on.server.run_queue()
    assert image(asked) == "vllm:2"


@ON_GITHUB
def test_a_text_that_is_not_kept_blocks_no_merge(asked):
    make_gate_automatic(asked)
    unchanged = asked.on.server.pull(asked.on.hosted.requests[1])
    asked.on.speaker.handlers["PATCH", f"{REPOSITORY}/pulls/1"] = lambda _: ApiResponse(unchanged)
    asked.poll()
    assert image(asked) == "vllm:2"


@ON_GITHUB
def test_an_outdated_gate_leaves_the_merge_queue_and_stops_no_other(asked):
    hosted = asked.on.hosted
    asked.commit({"specs/search.yaml": specs.serving("search", "vllm:1", policy="steps")})
    asked.poll()
    hosted.enqueue(hosted.requests[1])
    asked.commit(
        {
            "specs/policy.yaml": specs.policy(spec="{steps: [1, 50%, 100%], revisionHistoryLimit: 5}"),
            "specs/search.yaml": specs.serving("search", "vllm:2", policy="steps"),
        }
    )
    (warning,) = asked.poll().warnings
    assert (warning.code, "GH006" in warning.message) == ("BranchProtected", True)
    assert (hosted.requests[1].state, len(asked.requests()), hosted.queue) == ("closed", 2, {})
    assert (asked.poll().failures, len(asked.requests())) == ((), 2)


def test_deleting_an_edited_branch_restores_the_gate(asked):
    first = asked.request()
    edited = asked.on.push(first.branch, "by hand\n", on=first.branch, who=MEL)
    eventually(lambda: asked.request().commit == edited)
    eventually(lambda: edited in git_refs(asked, asked.on.forge.ref(first)))
    asked.on.remove(first.branch, MEL)
    eventually(lambda: not asked.requests())
    asked.poll()
    assert (asked.request().branch, asked.on.head(first.branch)) == (first.branch, first.commit)


def git_refs(team, ref):
    with team.open() as runner:
        return runner.output.refs(ref).values()


@ON_GITHUB
@pytest.mark.parametrize("edited", [True, False])
def test_closing_still_declines_an_edited_gate_or_one_whose_branch_is_cleaned_up(asked, edited):
    branch = asked.request().branch
    if edited:
        asked.on.push(branch, "by hand\n", on=branch, who=MEL)
        asked.poll()
    asked.on.shut(MEL, 1)
    if not edited:
        asked.on.remove(branch, MEL)
    asked.poll()
    assert "Declined by mel" in asked.on.hosted.requests[1].body


@pytest.mark.parametrize("ground", ["gitea"], indirect=True)
def test_gitea_shows_that_deleting_a_branch_is_not_closing(ground):
    ground.push("topic")
    ground.propose(MEL, "topic")
    ground.remove("topic", MEL)
    eventually(lambda: ground.forge.latest()[0].state == "closed")
    eventually(lambda: ground.forge.closed_by(ground.forge.latest()[0]) is None)

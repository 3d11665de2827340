"""Gates under the rules of a repository: up-to-date branches, reviewers and teams."""

from copy import replace

import pytest

from gitops_rollout.api.errors import ForgeRefused
from gitops_rollout.api.pull_request import PullRequestContent
from gitops_rollout.api.settings.credentials import Credentials
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.forge.providers.factory import open_forge
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.setup.doctor.pipeline_checks import run_doctor_checks
from tests import gitrepo
from tests.forge.support import gitea_testbed
from tests.forge.support.testbed import MEL, OUTPUT, STRANGER, eventually
from tests.reconcile.support import specs
from tests.reconcile.support.world import World, codes, image

pytestmark = pytest.mark.slow
ON_GITEA = pytest.mark.parametrize("ground", ["gitea"], indirect=True)
ON_GITHUB = pytest.mark.parametrize("ground", ["github"], indirect=True)


def move_output(team):
    """Publish another workload, which leaves the open gate behind."""
    team.commit({"specs/search.yaml": specs.serving("search")})
    return team.poll()


def rebuild_gate(team):
    team.commit({"specs/policy.yaml": specs.policy(spec="{steps: [1, 50%, 100%], revisionHistoryLimit: 5}")})


def with_reviewers(team, *names):
    team.configure(forge=replace(team.pipeline.forge, reviewers=names))


def test_an_outdated_gate_is_updated_and_keeps_its_approval(asked):
    asked.on.require_approvals(1)
    asked.on.require_up_to_date()
    request = asked.request()
    asked.on.approve(MEL, request.number)
    asked.on.comment(MEL, request.number, "/rollout promote")
    move_output(asked)
    eventually(lambda: asked.poll() and image(asked) == "vllm:2")
    assert "GATE_MODIFIED" not in codes(asked.poll())
    assert asked.gates() == [asked.request().branch] != [request.branch]


@ON_GITEA
@pytest.mark.parametrize("how", ["merge", "rebase"])
def test_update_branch_keeps_the_pull_request_and_leaves_nothing_behind(asked, how):
    request = asked.request()
    move_output(asked)
    asked.on.update(MEL, request.number, how)
    assert "GATE_MODIFIED" not in codes(asked.poll())
    assert asked.request().number == request.number
    asked.on.merge(MEL, request.number, "squash")
    assert "GATE_MODIFIED" not in codes(asked.poll())
    assert (image(asked), request.branch in asked.gates()) == ("vllm:2", False)


@ON_GITHUB
def test_an_update_that_changes_the_diff_is_an_edit(asked):
    request, hosted = asked.request(), asked.on.hosted
    move_output(asked)
    foreign = asked.on.push("foreign", "by hand\n")
    merged = hosted.git("merge-tree", "--write-tree", foreign, request.commit)
    ours, message = f"{request.commit}^{{tree}}", hosted.git("log", "-1", "--format=%B", request.commit)
    author = hosted.git("cat-file", "commit", request.commit).splitlines()[2]
    rebased = f"tree {merged}\nparent {asked.head()}\n{author}\n{author.replace('author', 'committer')}"
    for edit in (
        hosted.git("commit-tree", ours, "-p", request.commit, "-p", "main", "-m", "Keep ours"),
        hosted.git("commit-tree", merged, "-p", request.commit, "-p", foreign, "-m", "Merge foreign"),
        hosted.git("hash-object", "-t", "commit", "-w", "--stdin", stdin=f"{rebased}\n\n{message}\n"),
    ):
        gitrepo.point(asked.output, request.branch, edit)
        assert "GATE_MODIFIED" in codes(asked.poll())
        assert asked.on.head(request.branch) == edit


@ON_GITHUB
def test_a_rebased_gate_that_adds_an_object_is_no_edit(asked):
    parallel = specs.policy(spec="{strategy: Parallel, renames: Accepted, steps: [1, 50%, 100%]}")
    asked.commit({"specs/policy.yaml": parallel})
    move_output(asked)
    request = asked.request()
    assert "\nA\t" in "\n" + gitrepo.git(asked.output, "diff", "--name-status", f"main...{request.branch}")
    asked.edit({"README.md": "The output moves on.\n"})
    asked.on.update(MEL, request.number, "rebase")
    assert "GATE_MODIFIED" not in codes(asked.poll())


@ON_GITHUB
def test_teams_and_refused_reviewers_are_asked_only_once(asked):
    with_reviewers(asked, MEL, "platform/sre", "nobody")
    asked.poll()
    request = asked.request()
    assert request.content.reviewers == {MEL, "platform/sre"}
    asked.on.approve(MEL, request.number)
    asked.on.speaker.asked.clear()
    report = asked.replica().poll()
    assert not [line for line in asked.on.speaker.asked if "requested_reviewers" in line]
    assert any("nobody could not be asked" in warning.message for warning in report.warnings)
    asked.on.require_approvals(1)
    rebuild_gate(asked)
    asked.poll()
    assert asked.request().content.reviewers == {MEL}


@ON_GITEA
def test_a_reviewer_is_asked_again_after_our_push_dismissed_the_approval(asked):
    def verdicts():
        return [review["state"] for review in asked.on._ask(MEL, "GET", f"pulls/{number}/reviews")]

    asked.on.require_approvals(1)
    with_reviewers(asked, MEL)
    asked.poll()
    number = asked.request().number
    assert verdicts() == ["REQUEST_REVIEW"]
    asked.on.approve(MEL, number)
    asked.poll()
    assert verdicts()[-1] == "APPROVED"
    rebuild_gate(asked)
    eventually(lambda: asked.poll() and verdicts()[-1] == "REQUEST_REVIEW")


def add_team(ground, name, permission, *members):
    units = dict.fromkeys(("repo.code", "repo.pulls"), permission)
    created = ground.server.ask(
        "root",
        "POST",
        f"/orgs/{gitea_testbed.OWNER}/teams",
        {"name": f"{name}-{ground.name}", "units_map": units},
    )
    ground.server.ask("root", "PUT", f"/teams/{created['id']}/repos/{ground.repository}")
    for member in members:
        ground.server.ask("root", "PUT", f"/teams/{created['id']}/members/{member}")
    return created["id"]


@ON_GITEA
def test_members_of_a_writing_team_may_write_and_readers_never(ground, tmp_path):
    for name in ("sam", "rita"):
        ground.server.account(name)
    writers = add_team(ground, "sre", "write", "sam")
    assert [ground.forge.may_write(name) for name in ("sam", STRANGER)] == [True, False]
    add_team(ground, "readers", "read", "rita")
    ground.push("topic")
    number = ground.forge.propose("topic", PullRequestContent("A gate", "")).number
    for name in ("sam", "rita"):
        ground.request_changes(name, number)
    assert ground.forge.may_write("sam")
    with pytest.raises(ForgeRefused, match="read:organization"):
        ground.forge.may_write("rita")
    ground.server.ask("root", "PUT", f"/teams/{writers}/members/{gitea_testbed.BOT}")
    ground.token.write_text(
        ground.server.token(gitea_testbed.BOT, *gitea_testbed.SCOPES, "read:organization")
    )
    assert [ground.forge.may_write(name) for name in ("sam", "rita")] == [True, False]


@ON_GITEA
def test_the_repository_is_found_in_another_case(ground):
    ground.push("topic")
    number = ground.propose(MEL, "topic")
    forge = open_forge(replace(ground.terms, repository=ground.repository.upper()), OUTPUT, 60)
    assert [request.number for request in forge.latest()] == [number]
    forge.close()


@ON_GITEA
def test_doctor_accepts_a_new_empty_repository(ground, tmp_path):
    empty = replace(ground, name=f"empty-{ground.name}")
    ground.server.ask("root", "POST", f"/orgs/{gitea_testbed.OWNER}/repos", {"name": empty.name})
    place = f"/repos/{empty.repository}/collaborators/{gitea_testbed.BOT}"
    ground.server.ask("root", "PUT", place, {"permission": "admin"})
    world, account = (
        World(tmp_path),
        Credentials(password_file=empty.terms.token.file, password_env=empty.terms.token.env),
    )
    world.commit({"specs/chat.yaml": specs.serving("chat")})
    world.configure(output=OutputSettings(url=empty.url, credentials=account), forge=empty.terms)
    with world.open() as pipeline:
        finding = run_doctor_checks(pipeline)["forge"]
    assert (finding.answer, "untested" in finding.description) == (Answer.UNKNOWN, True)

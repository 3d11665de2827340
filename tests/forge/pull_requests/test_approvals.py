"""The commit status of a gate, the approval of a second person, and the approvers in `history`."""

import json
from copy import replace

import pytest
import yaml
from typer.testing import CliRunner

from gitops_rollout.api.pull_request import CommitState
from gitops_rollout.api.settings.settings import SourceSettings
from gitops_rollout.cli.app import app
from gitops_rollout.forge.pull_requests.gate_status import GATE_STATUS_NAME
from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.forge.support.gitea_testbed import OWNER, GiteaTestbed
from tests.forge.support.team import make_gate_automatic
from tests.forge.support.testbed import MEL, STRANGER, eventually
from tests.reconcile.support import specs
from tests.reconcile.support.world import image, partition

pytestmark = pytest.mark.slow

GITEA = pytest.mark.parametrize("ground", ["gitea"], indirect=True)
FAKE_FORGES = pytest.mark.parametrize("ground", ["github", "gitlab"], indirect=True)
ANA = "ana"


def gate_statuses(team):
    commit = gitrepo.head(team.output, team.request().branch)
    return [status for status in team.on.forge.statuses(commit) if status.name == GATE_STATUS_NAME]


def status(team):
    newest = gate_statuses(team)[-1]
    return newest.outcome, newest.description


@pytest.fixture(scope="session")
def ana(populated):
    populated.account(ANA)


@pytest.fixture
def team(asked, ana):
    """Mel and Ana may write to the output."""
    asked.on.server.ask(
        "root", "PUT", f"/repos/{asked.on.repository}/collaborators/{ANA}", {"permission": "write"}
    )
    return asked


@FAKE_FORGES
def test_the_status_follows_the_gate_and_is_written_once(asked):
    asked.commit({"specs/policy.yaml": specs.policy(spec="{steps: [1, 50%, 100%], soak: 30m}")})
    asked.settle()
    assert status(asked) == (CommitState.SUCCESS, "The diff matches the description")
    asked.on.merge(MEL, asked.request().number)
    asked.poll()
    assert status(asked) == (CommitState.PENDING, "Waiting: step 1 soaks until 2026-05-01T12:30:00Z")
    before = len(asked.on.speaker.asked)
    asked.poll()
    assert [call for call in asked.on.speaker.asked[before:] if "/statuses/" in call and "POST" in call] == []


@pytest.mark.parametrize("ground", ["github"], indirect=True)
def test_a_group_has_the_status_and_a_forged_one_is_corrected(asked):
    asked.configure(gate_group=True)
    for tag in ("vllm:1", "vllm:3"):
        asked.commit(
            {f"specs/{name}.yaml": specs.serving(name, tag, policy="steps") for name in ("chat", "b")}
        )
        asked.poll()
    request = asked.request()
    assert ("_group" in request.branch, status(asked)[0]) == (True, CommitState.SUCCESS)
    edited = asked.on.push(request.branch, "by hand\n", on=request.branch)
    asked.on.forge.set_status(edited, GATE_STATUS_NAME, CommitState.SUCCESS, "trust me")
    asked.poll()
    assert status(asked)[0] is CommitState.FAILURE


@GITEA
def test_branch_protection_stops_an_edited_gate_but_not_an_updated_one(asked):
    asked.on.require(GATE_STATUS_NAME)
    request = asked.request()
    asked.on.push(request.branch, "by hand\n", on=request.branch, who=MEL)
    asked.poll()
    assert status(asked)[0] is CommitState.FAILURE
    assert asked.request().content.body.startswith("**Edited: the diff no longer matches")
    with pytest.raises(AssertionError, match="status checks"):
        asked.on.merge(MEL, request.number)

    asked.on.remove(request.branch)
    eventually(lambda: asked.poll() is not None and len(asked.requests()) == 1)
    asked.on.push("main", "another file\n")
    asked.on.update(MEL, asked.request().number, "merge")
    asked.poll()
    assert status(asked)[0] is CommitState.SUCCESS
    assert "Edited" not in asked.request().content.body
    asked.on.merge(MEL, asked.request().number)
    assert image(asked) == "vllm:2"


def require_second_person(team, tmp_path):
    """Move the source to the forge, and require an independent approval."""
    server, name = team.on.server, f"{team.on.name}-specs"
    server.ask("root", "POST", f"/orgs/{OWNER}/repos", {"name": name})
    source = GiteaTestbed(server, tmp_path, name)
    for who in (MEL, ANA, team.on.forge.own_login()):
        server.ask("root", "PUT", f"/repos/{source.repository}/collaborators/{who}", {"permission": "write"})
    server.git(team.source, MEL, "push", "--quiet", source.url, "main~1:refs/heads/main")
    server.git(tmp_path, MEL, "clone", "--quiet", source.url, "specs")
    team.configure(
        source=SourceSettings(url=source.url, credentials=team.pipeline.output.credentials),
        forge=replace(team.pipeline.forge, independent_approval=True),
    )
    team.on.require(GATE_STATUS_NAME)
    return source


def push_image(source, who, tag, branch="main"):
    clone = source.folder / "specs"
    (clone / "specs/chat.yaml").write_text(specs.serving("chat", tag, policy="steps"))
    identity = ("-c", f"user.name={who}", "-c", f"user.email={who}@example.test")
    source.server.git(clone, MEL, *identity, "commit", "--quiet", "--all", "-m", f"Use {tag}")
    source.server.git(clone, MEL, "push", "--quiet", "origin", f"HEAD:refs/heads/{branch}")


@GITEA
def test_the_author_alone_cannot_roll_out_but_can_roll_back(team, tmp_path):
    push_image(require_second_person(team, tmp_path), MEL, "vllm:3")
    team.poll()
    number = team.request().number
    for who in (MEL, STRANGER):
        team.on.approve(who, number)
    team.poll()
    assert status(team) == (CommitState.PENDING, "Needs an approval from someone other than mel")
    with pytest.raises(AssertionError, match="status checks"):
        team.on.merge(MEL, number)

    team.on.approve(ANA, number)
    team.poll()
    team.on.merge(MEL, number)
    team.poll()
    assert (image(team), status(team)[0]) == ("vllm:3", CommitState.PENDING)

    make_gate_automatic(team)
    eventually(lambda: team.poll() is not None and partition(team) == "2")

    team.poll(Command.ABORT)
    assert ("rollback" in team.request().content.title, status(team)[0]) == (True, CommitState.SUCCESS)


@GITEA
def test_every_author_of_a_squashed_change_is_excluded_also_from_promoting(team, tmp_path):
    source = require_second_person(team, tmp_path)
    team.on.protect(enable_status_check=False)
    push_image(source, ANA, "vllm:3", "change")
    push_image(source, MEL, "vllm:4", "change")
    source.merge(MEL, source.propose(MEL, "change"), "squash")
    team.poll()
    make_gate_automatic(team)
    team.poll()
    request = team.request()
    team.on.approve(ANA, request.number)
    team.on.comment(ANA, request.number, "/rollout promote")
    team.poll()
    assert status(team) == (CommitState.PENDING, "Needs an approval from someone other than ana, mel")
    assert "someone other than ana, mel" in team.on.forge.comments(request)[-1].body
    assert image(team) == "vllm:1"


@GITEA
def test_an_author_without_an_account_requires_one_more_approval(team, tmp_path):
    push_image(require_second_person(team, tmp_path), "ghost", "vllm:3")
    team.poll()
    team.on.approve(MEL, team.request().number)
    team.poll()
    assert status(team) == (
        CommitState.PENDING,
        "No account is known for ghost@example.test: needs 2 approvals",
    )
    team.on.approve(ANA, team.request().number)
    team.poll()
    assert status(team)[0] is CommitState.SUCCESS


def merge_history(team, tmp_path):
    terms = team.pipeline.forge
    forge = {"type": "gitea", "url": terms.url, "repository": terms.repository, "tokenFile": terms.token.file}
    pipeline = {
        "source": {"url": str(team.source)},
        "output": {"url": str(team.output)},
        "forge": forge | {"caFile": terms.ca_file},
    }
    config = tmp_path / "gitops-rollout.yaml"
    config.write_text(yaml.safe_dump({"pipelines": [pipeline], "cache": str(tmp_path / "other-cache")}))
    result = CliRunner().invoke(
        app, ["history", "ms/chat", "-n", "serving", "-o", "json", "--config", str(config)]
    )
    assert result.exit_code == 0, result.output
    return [event for event in json.loads(result.stdout)["events"] if "merge" in event], result.stderr


@GITEA
def test_history_names_approver_and_merger_under_every_merge_style(team, tmp_path):
    team.commit({"specs/policy.yaml": specs.policy(spec="{steps: [1, 2, 3, 100%]}")})
    team.poll()
    for style in ("merge", "squash", "rebase", "rebase-merge"):
        team.on.approve(ANA, team.request().number)
        team.on.merge(MEL, team.request().number, style)
        team.poll()
    team.on.approve(ANA, team.request().number)
    team.on.comment(MEL, team.request().number, "/rollout promote")
    eventually(lambda: team.poll() is not None and not team.requests())

    events, warning = merge_history(team, tmp_path)
    assert ([event["who"] for event in events], warning) == (["mel, approved by ana"] * 5, "")
    assert len({event["merge"]["url"] for event in events}) == 5

    team.on.token.write_text("revoked")
    events, warning = merge_history(team, tmp_path)
    assert [event["who"].endswith("approvers unknown") for event in events] == [True] * 5
    assert "Approvers are unknown" in warning

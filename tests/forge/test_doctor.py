"""What `doctor` reports about a forge."""

from copy import replace

import pytest

from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.pull_request import BranchRules
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from gitops_rollout.setup.doctor import forge_checks
from gitops_rollout.setup.doctor.pipeline_checks import rehearse_gate, run_doctor_checks
from tests import gitrepo
from tests.forge.support import push_rules
from tests.forge.support.fakes.http_server import ApiResponse
from tests.forge.support.gitea_testbed import BOT, SCOPES
from tests.forge.support.team import create_team
from tests.forge.support.testbed import MEL, STRANGER
from tests.reconcile.support.world import World

STATUS = "gitops-rollout/gate"
OPEN, LOCKED, REVIEWED = BranchRules(), BranchRules(True), BranchRules(True, requires_review=True)
MANUAL, AUTOMATIC = frozenset({GateMode.MERGE}), frozenset({GateMode.AUTOMATIC})
OK, WARNING = Answer.YES, Answer.UNKNOWN


@pytest.mark.parametrize(
    ("rules", "independent", "modes", "source", "answer", "words"),
    [
        (OPEN, False, MANUAL, None, WARNING, "no rule protects rollouts"),
        (OPEN, True, MANUAL, None, WARNING, "past the gates and independentApproval"),
        (OPEN, False, AUTOMATIC, REVIEWED, WARNING, "past the checks"),
        (replace(REVIEWED, writers_may_push=True), False, MANUAL, None, WARNING, "allows direct pushes"),
        (LOCKED, False, MANUAL | AUTOMATIC, REVIEWED, WARNING, "any writer can merge"),
        (LOCKED, False, frozenset(), REVIEWED, WARNING, "any writer can merge"),
        (LOCKED, False, AUTOMATIC, OPEN, WARNING, "suits its automatic steps"),
        (LOCKED, False, AUTOMATIC, REVIEWED, OK, "reviewed on the source"),
        (replace(LOCKED, requires_review=None), False, MANUAL, None, WARNING, "cannot be read"),
        (REVIEWED, True, MANUAL, None, WARNING, "despite independentApproval"),
        (
            replace(LOCKED, required_statuses=frozenset({"gitops-rollout/*"})),
            True,
            MANUAL,
            None,
            OK,
            "status",
        ),
        (replace(LOCKED, requires_pipeline=True), True, MANUAL, None, OK, "status"),
        (REVIEWED, False, MANUAL, None, OK, "requires a review"),
        (REVIEWED, False, AUTOMATIC, None, OK, "automatic gates wait"),
    ],
)
def test_output_rules(*, rules, independent, modes, source, answer, words):
    settings = ForgeSettings(
        url="https://git.test",
        repository="a/b",
        token=Secret(),
        independent_approval=independent,
        kind=ForgeKind.GITEA,
        labels=(),
        remind_after=0,
    )
    finding = forge_checks.check_output_rules("rollouts", rules, settings, modes, source)
    assert (finding.answer, words in finding.description) == (answer, True), finding


@pytest.mark.slow
def test_protecting_the_source_instead_of_the_output_gives_two_warnings(ground, tmp_path):
    team = create_team(ground, tmp_path)
    output = team.pipeline.output
    team.configure(
        source=replace(team.pipeline.source, url=output.url, credentials=output.credentials),
        output=replace(output, branch="rollouts"),
    )
    ground.require(STATUS)
    with team.open() as runner:
        findings = run_doctor_checks(runner)
    assert Answer.NO not in {finding.answer for finding in findings.values()}, findings
    source, output = findings["source branch"], findings["output branch"]
    assert (source.answer, output.answer) == (WARNING, WARNING)
    assert STATUS in source.description
    assert "no rule protects rollouts" in output.description


@pytest.mark.parametrize("ground", ["gitea", "github"], indirect=True)
def test_required_approvals_and_statuses_are_read(ground):
    ground.require(STATUS)
    ground.require_approvals(1)
    rules = ground.forge.branch_rules()
    assert (rules.protected, rules.requires_review, rules.required_statuses) == (True, True, {STATUS})


@pytest.mark.parametrize("ground", ["github"], indirect=True)
def test_hidden_rules_are_a_warning(ground, tmp_path):
    team = create_team(ground, tmp_path)
    ground.speaker.instead = [ApiResponse({"message": "Upgrade to GitHub Pro"}, 403)] * 9
    with team.open() as runner:
        finding = dict(forge_checks.check_branch_rules(runner, team.pipeline.forge, None))["output branch"]
    assert finding.answer is WARNING
    assert "the rules of main cannot be read" in finding.description


def permissions_finding(tmp_path, settings):
    world = World(tmp_path)
    with world.open() as runner:
        return forge_checks.check_forge_permissions(runner, settings)


@pytest.mark.parametrize("ground", ["gitea"], indirect=True)
def test_missing_gitea_scopes_and_roles_are_named(ground, tmp_path):
    def check(who, *scopes):
        (tmp_path / who).write_text(ground.server.token(who, *scopes))
        return permissions_finding(tmp_path, replace(ground.terms, token=Secret(str(tmp_path / who))))

    assert check(BOT, *SCOPES) == Finding(OK)
    reader = check(BOT, "read:repository", "read:issue")
    assert (reader.answer, all(scope in reader.description for scope in SCOPES)) == (Answer.NO, True)
    writer = check(MEL, *SCOPES)
    assert (writer.answer, "administrator access" in writer.description) == (WARNING, True)
    assert "write access" in check(STRANGER, *SCOPES).description


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_a_missing_gitlab_scope_or_role_is_named(ground, tmp_path):
    assert permissions_finding(tmp_path, ground.terms) == Finding(OK)
    ground.hosted.people[ground.hosted.us] = "read"
    assert "the role Developer" in permissions_finding(tmp_path, ground.terms).description
    ground.server.scopes = ["read_api"]
    assert "the scope api" in permissions_finding(tmp_path, ground.terms).description


@pytest.mark.parametrize("ground", ["github"], indirect=True)
@pytest.mark.parametrize(("scopes", "answer"), [(None, WARNING), ("gist", Answer.NO), ("gist, repo", OK)])
def test_only_a_classic_github_token_shows_its_scopes(ground, tmp_path, scopes, answer):
    ground.speaker.headers |= {"X-OAuth-Scopes": scopes} if scopes else {}
    assert permissions_finding(tmp_path, ground.terms).answer is answer


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rule", "branch", "answer", "words"),
    [
        ("", "other", OK, "opened and closed"),
        (push_rules.NO_FORCE, "other", OK, "force-pushes are refused"),
        (push_rules.SIGNED, "other", Answer.NO, "set signing"),
        (push_rules.NO_DELETION, "other", Answer.NO, "cannot be deleted"),
        ("", "gitops-rollout", Answer.NO, "rename or delete the branch gitops-rollout:"),
    ],
    ids=["no rule", "no force", "signed", "no deletion", "name taken"],
)
def test_a_gate_is_rehearsed_before_the_output_branch_exists(tmp_path, rule, branch, answer, words):
    world = World(tmp_path)
    gitrepo.commit_files(world.output, branch, {"README.md": "Specs"})
    push_rules.enforce(world.output, rule)
    with world.open() as runner:
        finding = rehearse_gate(runner)
        assert not runner.output.refs(GATE_REF_PATTERN)
        if rule == push_rules.NO_DELETION:
            push_rules.enforce(world.output)
            assert rehearse_gate(runner).answer is OK
    assert (finding.answer, words in finding.description, [*world.refs()]) == (answer, True, [branch])


@pytest.mark.slow
def test_a_rule_against_deletions_is_found_without_leaving_a_branch(ground, tmp_path):
    team = create_team(ground, tmp_path)
    with team.open() as runner:
        assert rehearse_gate(runner) == Finding(OK, "gates can be opened and closed")
        if ground.terms.kind is ForgeKind.GITEA:
            push_rules.protect_gates_on_gitea(ground)
        elif ground.terms.kind is ForgeKind.GITLAB:
            ground.server.protected_branches.append({"name": "*"})
        else:
            add_ruleset(ground, "deletion")
        assert (rehearse_gate(runner).answer, [*team.refs()]) == (Answer.NO, ["main"])


def add_ruleset(ground, *types):
    rules = [{"type": name} for name in types]
    ground.server.rulesets[1] = {"conditions": {"ref_name": {"include": ["~ALL"]}}, "rules": rules}


@pytest.mark.slow
@pytest.mark.parametrize("ground", ["github", "gitlab"], indirect=True)
def test_foreign_checks_queues_and_unasked_code_owners_are_named(ground, tmp_path):
    team = create_team(ground, tmp_path)
    team.commit({"docs/CODEOWNERS": "* @mel\n"})
    expected = {"code owners": "docs/CODEOWNERS are not asked"}
    if ground.terms.kind is ForgeKind.GITLAB:
        ground.server.trains = True
        expected["merge train"] = "drop a gate"
    else:
        ground.hosted.required = {STATUS, "ci/test"}
        add_ruleset(ground, "workflows", "merge_queue")
        expected |= {"required checks": "requires ci/test, workflows.", "merge queue": "gates join it"}
    with team.open() as runner:
        findings = run_doctor_checks(runner)
    assert all(words in findings[name].description for name, words in expected.items()), findings

"""Run the protection script with `sh`: on a real Gitea, on the fake GitLab, and with a stand-in for `gh`."""

import json
import os
import subprocess
import sys
from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.pull_request import BranchRules
from gitops_rollout.api.settings.credentials import GitHubApp, Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.protection_script import protection_script
from gitops_rollout.forge.providers.factory import open_forge
from tests.forge.support import fake_testbeds, gitea_testbed
from tests.forge.support.api_specs.description import ApiDescription
from tests.forge.support.fakes import github
from tests.forge.support.testbed import MEL, STRANGER

pytestmark = pytest.mark.slow

ODD_BRANCH = """prod/it's-"$(id)"-`id`&#é"""
PROTECTED = BranchRules(True, False, True, frozenset({"gitops-rollout/gate"}))
GITHUB = ForgeSettings(
    url="https://github.test",
    repository="acme/specs",
    token=Secret("token"),
    kind=ForgeKind.GITHUB,
    labels=("it's a gate",),
    remind_after=0,
)
GH = """
import json, os, subprocess, sys
words = sys.argv[4:]
path = next(word for word in words if "/" in word)
method = words[1] if words[0] == "--method" else "POST" if "--raw-field" in words else "GET"
if method != "GET":
    body = json.load(sys.stdin) if "--input" in words else dict([words[-1].split("=")])
    print(json.dumps([method, path, body]), file=open("writes", "a"))
    if "--jq" in words:
        body["rules"][2]["parameters"] |= json.loads(os.environ.get("DEFAULTS", "{}"))
        subprocess.run(["jq", "-r", words[-1]], input=json.dumps({"id": 7, **body}), text=True, check=True)
elif (answer := json.loads(os.environ["ANSWERS"]).get(path.partition("?")[0])) is None:
    print('{"message": "Not Found"}')
    sys.exit(1)
elif "--jq" in words:
    subprocess.run(["jq", "-r", words[-1]], input=json.dumps(answer), text=True, check=True)
"""
INSTALLED = {
    "installations": [{"client_id": "Iv23other", "app_id": 1}, {"client_id": "Iv23ours", "app_id": 4711}]
}


def run(script, folder, **variables):
    (folder / "protect-branch.sh").write_text(script, encoding="utf-8")
    environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", **variables}
    command = ["sh", "protect-branch.sh"]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


def rules_of(ground, branch):
    forge = open_forge(ground.terms, branch, 30)
    try:
        return forge.branch_rules()
    finally:
        forge.close()


@pytest.mark.parametrize("ground", ["gitea"], indirect=True)
def test_on_gitea_only_the_service_creates_the_branch(ground, tmp_path):
    script = protection_script(ground.terms, ODD_BRANCH, None)
    variables = {
        "ADMIN_TOKEN": ground.server.token("root", "write:repository"),
        "CA_FILE": str(ground.server.authority),
    }
    assert "ADMIN_TOKEN" in run(script, tmp_path).stderr
    refused = run(script, tmp_path, **variables, ACCOUNT=STRANGER, APPROVALS="0")
    assert (refused.returncode, "stranger may not push" in refused.stderr) == (1, True)

    done = run(script, tmp_path, **variables, ACCOUNT=gitea_testbed.BOT)
    assert done.returncode == 0, done.stderr
    assert (rules_of(ground, ODD_BRANCH), rules_of(ground, "main")) == (PROTECTED, BranchRules())
    with pytest.raises(AssertionError, match="protected branch"):
        ground.push(ODD_BRANCH, who=MEL)
    assert ground.push(ODD_BRANCH) == ground.head(ODD_BRANCH)
    assert rules_of(ground, ODD_BRANCH) == PROTECTED


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
@pytest.mark.parametrize("premium", [True, False])
def test_on_gitlab_the_rules_cover_only_the_output_branch(ground, tmp_path, premium):
    ground.server.approval_rules = [] if premium else None
    for _ in range(2):
        done = run(
            protection_script(ground.terms, ODD_BRANCH, None), tmp_path, ADMIN_TOKEN=fake_testbeds.TOKEN
        )
        assert done.returncode == 0, done.stderr
    assert ("independentApproval" in done.stderr) is not premium
    assert len(ground.server.approval_rules or ()) == premium
    assert rules_of(ground, ODD_BRANCH) == BranchRules(protected=True, requires_review=premium)
    assert rules_of(ground, "main") == BranchRules()


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_a_rule_that_the_gitlab_plan_ignores_requires_no_review(ground, tmp_path):
    script = protection_script(ground.terms, "rollouts", None)
    assert "Required approvals: 1" in run(script, tmp_path, ADMIN_TOKEN=fake_testbeds.TOKEN).stdout
    ground.server.is_free_plan = True
    assert rules_of(ground, "rollouts") == BranchRules(protected=True, requires_review=False)
    done = run(script, tmp_path, ADMIN_TOKEN=fake_testbeds.TOKEN)
    assert (done.stdout, "independentApproval" in done.stderr) == ("", True)


def run_with_gh(folder, app_id, answers, settings=GITHUB, **variables):
    """Run the script, check its writes against GitHub's API description, and return them."""
    if subprocess.run(["sh", "-c", "command -v jq"], capture_output=True, check=False).returncode:
        pytest.skip("the stand-in for gh needs jq")
    (folder / "gh").write_text(f"#!{sys.executable} -S{GH}")
    (folder / "gh").chmod(0o755)
    (folder / "writes").write_text("")
    answers = json.dumps({"repos/acme/specs/rulesets": [], **answers})
    done = run(protection_script(settings, ODD_BRANCH, app_id), folder, ANSWERS=answers, **variables)
    writes = list(map(json.loads, (folder / "writes").read_text().splitlines()))
    described = ApiDescription(Path(github.HERE, "github.json"))
    # The description is older than the parameters in DEFAULTS.
    for method, path, body in writes[:1] if "DEFAULTS" in variables else writes:
        described.check_gate(described.operation(method, f"/{path}"), {}, body)
    return done, writes


@pytest.mark.parametrize("ground", ["github"], indirect=True)
@pytest.mark.parametrize(
    ("app_id", "answers"),
    [
        ("4711", {}),
        (None, {"orgs/acme/installations": INSTALLED}),
        ("Iv23ours", {"apps/gitops-rollout": {"client_id": "Iv23ours", "id": 4711}}),
    ],
)
def test_on_github_the_app_is_found_and_may_push(ground, tmp_path, app_id, answers):
    settings = replace(GITHUB, token=GitHubApp(id="Iv23ours", key_file="app.pem"))
    done, ((_, _, ruleset), (_, _, label)) = run_with_gh(tmp_path, app_id, answers, settings)
    assert (done.returncode, label) == (0, {"name": "it's a gate"})
    ground.server.rulesets[1] = ruleset
    assert (rules_of(ground, ODD_BRANCH), rules_of(ground, "main")) == (PROTECTED, BranchRules())
    assert open_forge(ground.terms, ODD_BRANCH, 30).may_publish() is True


def test_on_github_the_commits_of_the_service_need_no_extra_approval(tmp_path):
    extra = "require_extra_approval_for_unattributed_changes"
    _, (_, (method, path, ruleset), _) = run_with_gh(tmp_path, "4711", {}, DEFAULTS=json.dumps({extra: True}))
    assert (method, path) == ("PUT", "repos/acme/specs/rulesets/7")
    assert ruleset["rules"][2]["parameters"][extra] is False


def test_on_github_a_second_run_replaces_the_ruleset(tmp_path):
    answers = {"repos/acme/specs/collaborators/robot/permission": {"permission": "admin"}}
    _, ((_, _, first), _) = run_with_gh(tmp_path, None, answers, ACCOUNT="robot")
    answers["repos/acme/specs/rulesets"] = [{"name": "other", "id": 4}, {"name": first["name"], "id": 5}]
    answers["repos/acme/specs/labels/it%27s%20a%20gate"] = {}
    _, ((method, path, second),) = run_with_gh(tmp_path, None, answers, ACCOUNT="robot", APPROVALS="0")
    assert (method, path) == ("PUT", "repos/acme/specs/rulesets/5")
    asks_for = [name for name, value in second["rules"][2]["parameters"].items() if value]
    assert asks_for == ["dismiss_stale_reviews_on_push"]


@pytest.mark.parametrize(
    ("app_id", "answers", "remedy"),
    [
        ("4711", {"repos/acme/specs/rulesets": None}, "GitHub Free"),
        ("Iv23ours", {}, "set APP_ID"),
        ("Iv23ours", {"apps/gitops-rollout": {"client_id": "Iv23other", "id": 1}}, "set APP_ID"),
        (
            None,
            {"repos/acme/specs/collaborators/gitops-rollout/permission": {"permission": "write"}},
            "admin",
        ),
    ],
)
def test_on_github_nothing_is_written_that_locks_the_service_out(tmp_path, app_id, answers, remedy):
    done, writes = run_with_gh(tmp_path, app_id, answers)
    assert (done.returncode, writes) == (1, [])
    assert remedy in done.stderr


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_on_gitlab_the_teams_rule_for_all_members_is_to_be_kept(ground, tmp_path):
    ground.server.approval_rules = [{"id": 90, "name": "All Members", "rule_type": "any_approver"}]
    done = run(protection_script(ground.terms, "rollouts", None), tmp_path, ADMIN_TOKEN=fake_testbeds.TOKEN)
    assert "keep it, and add rollouts to its branches" in done.stderr

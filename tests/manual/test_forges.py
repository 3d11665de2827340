"""Follow docs/guides/forges.md: on a real Gitea, and against the API descriptions of GitHub and GitLab.

GitHub and GitLab cannot run here, so stand-ins for `gh` and `curl` record the requests.
"""

import json
import re
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import pytest
import yaml

from gitops_rollout.api.settings.integrations import ForgeKind
from gitops_rollout.api.settings.parsing import read_settings
from tests.forge.support import gitea_testbed
from tests.forge.support.api_specs import description
from tests.forge.support.api_specs.description import ApiDescription
from tests.forge.support.testbed import MEL, STRANGER
from tests.manual.guide import follows
from tests.reconcile.support import specs
from tests.servers.gitea import PASSWORD

DESCRIPTIONS = Path(description.__file__).parent


def forge_kind(guide):
    (pipeline,) = read_settings(yaml.safe_load(guide.block("pipelines:"))).pipelines
    return pipeline.forge.kind


def check_post(forge, path, body):
    described = ApiDescription(DESCRIPTIONS / f"{forge}.json")
    described.check_gate(described.operation("POST", path), {}, json.loads(body))


@pytest.mark.slow
@follows("guides/forges.md", "GitHub")
def test_the_github_app_and_ruleset_match_the_api_description(guide):
    calls = guide.stand_in("gh", '[ "$1" = label ] || cat > body.json')
    guide.run()
    (path,) = re.findall(r"--method POST (\S+)", calls.read_text())
    check_post("github", f"/{path}", (guide.folder / "body.json").read_text())
    assert '["refs/heads/rollouts"]' in (guide.folder / "body.json").read_text()

    query = dict(parse_qsl(urlsplit(guide.block("apps/new", "text").strip()).query))
    permissions = {name: value for name, value in query.items() if value in ("read", "write")}
    document = json.loads((DESCRIPTIONS / "github.json").read_text(encoding="utf-8"))
    known = document["components"]["schemas"]["app-permissions"]["properties"]
    assert permissions
    assert all(value in known[name]["enum"] for name, value in permissions.items())
    assert forge_kind(guide) is ForgeKind.GITHUB


@follows("guides/forges.md", "GitLab")
def test_the_gitlab_requests_match_the_api_description(guide):
    calls = guide.stand_in("curl", """echo '{"id":7,"push_access_levels":[{"id":8}]}'""")
    guide.environment["TOKEN"] = "maintainer"
    guide.run()
    posts = re.findall(r"/api/v4(\S+) --data (\{.*?\})", calls.read_text(), re.DOTALL)
    assert len(posts) == 4
    for path, body in posts:
        check_post("gitlab", path, body)
    assert json.loads(posts[1][1])["name"] == "rollouts"
    assert json.loads(posts[2][1])["protected_branch_ids"] == [7]
    assert forge_kind(guide) is ForgeKind.GITLAB


@follows("guides/forges.md", "Gitea and Forgejo", "Check the setup")
def test_the_gitea_account_rolls_out_on_a_protected_branch(guide, populated, tmp_path):
    forge = gitea_testbed.create_testbed(populated, tmp_path)
    guide.environment |= {
        "FORGE": populated.url,
        "REPOSITORY": forge.repository,
        "BRANCH": "rollouts",
        "ADMIN": f"root:{PASSWORD}",
        "PASSWORD": "another-password",
        "CURL_CA_BUNDLE": str(populated.authority),
    }
    guide.run(until="doctor")

    guide.replace("https://git.example.com/team/specs", forge.url)
    guide.replace("/secrets", guide.folder)
    guide.replace("type: gitea", f"type: gitea, caFile: {populated.authority}")
    (guide.folder / "gitops-rollout.yaml").write_text(guide.block("pipelines:"))

    def offer(tag):
        """Push to the source branch as a writer, and run a pass."""
        clone = tmp_path / "clone"
        populated.git(clone, MEL, "pull", "--quiet", forge.url, "main")
        (clone / "specs").mkdir(exist_ok=True)
        (clone / "specs/policy.yaml").write_text(specs.policy())
        (clone / "specs/chat.yaml").write_text(specs.serving("chat", tag, policy="steps"))
        for command in (["add", "specs"], ["commit", "-m", tag], ["push", forge.url, "HEAD:main"]):
            populated.git(clone, MEL, *command)
        guide.shell("gitops-rollout once")

    offer("vllm:1")  # the service creates the protected branch
    guide.run()
    offer("vllm:2")
    (request,) = populated.ask("root", "GET", f"/repos/{forge.repository}/pulls")
    number, before = request["number"], forge.head("rollouts")
    with pytest.raises(AssertionError, match="protected branch"):
        forge.push("rollouts", on="rollouts", who=MEL)
    with pytest.raises(AssertionError, match="405"):
        forge.merge(MEL, number)
    forge.approve(STRANGER, number)
    forge.approve("root", number)
    forge.merge(MEL, number)
    assert forge.head("rollouts") != before

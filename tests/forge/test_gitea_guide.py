"""Follow the setup guide docs/guides/forges.md on a real Gitea, and check how a gate looks to
reviewers there.
"""

import os
import re
import subprocess
from pathlib import Path

import pytest
from playwright.sync_api import Page

from gitops_rollout.api.settings.settings import Credentials, Secret
from tests.forge.support import gitea_testbed
from tests.forge.support.team import create_team
from tests.forge.support.testbed import MEL, STRANGER
from tests.project.checkout import ROOT
from tests.reconcile.support.world import image
from tests.servers.gitea import PASSWORD, GiteaServer

PAGE = (ROOT / "docs/guides/forges.md").read_text(encoding="utf-8")


def test_account_from_the_guide_rolls_out_on_a_protected_branch(
    populated: GiteaServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ground = gitea_testbed.create_testbed(populated, tmp_path)
    (steps,) = re.findall(r"^```sh\n(.*?)^```", PAGE, re.M | re.S)
    variables = {"FORGE": populated.url, "ADMIN": f"root:{PASSWORD}", "REPOSITORY": ground.repository}
    variables |= {"PASSWORD": "another-password", "CURL_CA_BUNDLE": str(populated.authority)}
    subprocess.run(
        ["bash", "-euo", "pipefail", "-c", steps], cwd=tmp_path, env=os.environ | variables, check=True
    )

    with_token = Credentials(Secret(env="ACCOUNT"), Secret(str(tmp_path / "token")))
    monkeypatch.setenv("ACCOUNT", "gitops-rollout")
    site = create_team(ground, tmp_path, with_token)
    site.offer("vllm:2")
    number = site.request().number
    with pytest.raises(AssertionError, match="protected branch"):
        ground.push("main", who=MEL)
    with pytest.raises(AssertionError, match="405"):
        ground.merge(MEL, number)
    ground.approve(STRANGER, number)
    ground.approve("root", number)
    ground.merge(MEL, number)
    site.settle()
    assert image(site) == "vllm:2"


def test_gitea_requests_reviews_from_the_code_owners_of_a_gate(
    populated: GiteaServer, tmp_path: Path
) -> None:
    site = create_team(gitea_testbed.create_testbed(populated, tmp_path), tmp_path)
    site.edit({"CODEOWNERS": f"rollouts/serving/.* @{MEL}\n"})
    site.offer("vllm:2")
    assert site.request().content.reviewers == {MEL}


def test_rendered_gate_starts_with_the_summary_and_hides_the_metadata(
    populated: GiteaServer, browser: Page, tmp_path: Path
) -> None:
    site = create_team(gitea_testbed.create_testbed(populated, tmp_path), tmp_path)
    site.offer("vllm:2")
    browser.goto(site.request().url)
    browser.screenshot(path=tmp_path / "gate.png", full_page=True)  # kept with --basetemp
    body = browser.locator(".render-content").first
    assert body.locator("li strong").all_inner_texts()[:4] == ["On merge:", "Change:", "Pods:", "Checks:"]
    assert ("vllm:1 → vllm:2" in body.inner_text(), "Rollout-" in body.inner_text()) == (True, False)

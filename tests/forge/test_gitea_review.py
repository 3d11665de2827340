"""Check how a gate looks to reviewers on a real Gitea."""

from pathlib import Path

from playwright.sync_api import Page

from tests.forge.support import gitea_testbed
from tests.forge.support.team import create_team
from tests.forge.support.testbed import MEL
from tests.servers.gitea import GiteaServer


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
    labels = body.locator("li strong").all_inner_texts()
    assert labels[:5] == ["On merge:", "Change:", "Pods:", "Result:", "Checks:"]
    assert ("- vllm:1\n+ vllm:2" in body.inner_text(), "Revisions" in body.inner_text()) == (True, False)
    body.locator("summary").click()
    assert ("vllm:1 → vllm:2" in body.inner_text(), "Rollout-" in body.inner_text()) == (True, False)

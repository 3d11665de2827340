"""A reviewer follows a rollout on one open page, from its pull request to its abort.

The service's process, Chromium, Gitea, the API server and Prometheus are real. Kthena and the pods are
stand-ins.
"""

import shlex
from contextlib import ExitStack, suppress

import pytest
import yaml
from playwright.sync_api import expect

from tests.abort.outage.canary import OLD
from tests.abort.outage.installation import Installation, until
from tests.journeys import exporter

pytestmark = [pytest.mark.real, pytest.mark.slow, pytest.mark.timeout(900)]

NEW, REVIEWER, REPOSITORY = "0.10.3", "ana", "/repos/root/rollouts"
POLICY = {"gate": "Merge", "soak": "15s"}
PATIENCE = 180_000


@pytest.fixture
def team(tmp_path, monkeypatch):
    """An installation whose gates are pull requests, which need a review."""
    monkeypatch.setattr(exporter, "SCRAPE_SECONDS", 1)
    with ExitStack() as stack:
        team = Installation(stack, tmp_path, "direct", "none")
        settings = yaml.safe_load(team.settings.read_text())
        settings["pipelines"][0]["forge"] = {"type": "gitea", "caFile": str(team.gitea.authority)}
        team.settings.write_text(yaml.safe_dump(settings | {"interval": "2s"}))
        team.gitea.account(REVIEWER)
        team.gitea.ask("root", "PUT", f"{REPOSITORY}/collaborators/{REVIEWER}", {"permission": "write"})
        rule = {"rule_name": "main", "required_approvals": 1, "enable_push": True}
        rule |= {"enable_push_whitelist": True, "push_whitelist_usernames": ["root"]}
        team.gitea.ask("root", "POST", f"{REPOSITORY}/branch_protections", rule)
        yield team


def review_and_merge(team, url):
    path = f"{REPOSITORY}/pulls/{url.rpartition('/')[2]}"
    team.gitea.ask(REVIEWER, "POST", f"{path}/reviews", {"event": "APPROVED"})

    def is_merged():
        with suppress(AssertionError):  # Gitea refuses until it has checked the branch
            team.gitea.ask(REVIEWER, "POST", f"{path}/merge", {"Do": "squash"})
        return team.gitea.ask(REVIEWER, "GET", path)["merged"]

    until(is_merged)


def test_one_open_page_follows_a_reviewed_step_and_an_abort(browser, team):
    team.commit(OLD, **POLICY)
    with team.service():
        until(lambda: team.workload().get("state") == "Stable")
        browser.goto(f"http://127.0.0.1:{team.port}/rollouts/production/serving/ms/chat")
        status, link = (
            browser.get_by_label("Status"),
            browser.get_by_role("link", name="Open the pull request"),
        )
        expect(status).to_contain_text("Healthy", timeout=PATIENCE)

        team.commit(NEW, **POLICY)
        expect(link).to_be_visible(timeout=PATIENCE)
        expect(status).to_contain_text(f"{OLD} → {NEW}")
        expect(status).not_to_contain_text("gate approve")
        first = link.get_attribute("href")
        review_and_merge(team, first)

        expect(browser.locator(".revision", has_text="Candidate")).to_contain_text(
            "2/2 ready", timeout=PATIENCE
        )
        expect(browser.locator("#checks")).to_contain_text("Passing", timeout=PATIENCE)
        expect(browser.locator(".plot path.candidate[d*=L]").first).to_be_attached(timeout=PATIENCE)
        expect(link).not_to_have_attribute("href", first, timeout=PATIENCE)
        expect(browser.get_by_role("status")).to_have_text("Live")
        expect(browser.locator("#history")).to_contain_text(f"approved by {REVIEWER}", timeout=PATIENCE)

        *abort, _ = shlex.split(status.locator(".command code", has_text="abort").inner_text())
        assert team(*abort[1:], "p99 is 9s").code == 0
        expect(status).to_contain_text(f"{NEW} by", timeout=PATIENCE)
        expect(status).to_contain_text("p99 is 9s")
        expect(browser.get_by_role("heading", name="Stopped at step 1 of 2")).to_be_visible(timeout=PATIENCE)

        events = team("history", "--since", "1h", "-o", "json").json["events"]
        approvals = [(event["who"], event["merge"]["url"]) for event in events if "merge" in event]
        assert approvals == [(f"{REVIEWER}, approved by {REVIEWER}", first)]
        assert [event["why"] for event in events if event["type"] == "command"] == ["p99 is 9s"]

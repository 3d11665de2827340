"""Set a commit status on any forge, as an external check does."""

from urllib.parse import quote

import pytest
import requests

from gitops_rollout.api.settings.integrations import ForgeKind
from gitops_rollout.forge.providers.github import auth_headers
from tests.forge.support.fake_testbeds import TOKEN, FakeTestbed
from tests.forge.support.gitea_testbed import GiteaTestbed
from tests.forge.support.testbed import MEL

LINK = "https://ci.example.com/runs/7?a=1&b=2"


def set_status(ground, commit, state, link=LINK, check="eval"):
    """Report through the forge's own API, as a CI job does."""
    name, repository = f"gitops-rollout/check/{check}", ground.terms.repository
    body = {"context": name, "state": state, "target_url": link, "description": "@all <b>9 of 10"}
    if isinstance(ground, GiteaTestbed):
        ground.server.ask(MEL, "POST", f"/repos/{repository}/statuses/{commit}", body)
        return
    if not isinstance(ground, FakeTestbed):
        pytest.skip("needs a forge of the test's own")
    path = f"v3/repos/{repository}"
    if ground.kind is ForgeKind.GITLAB:
        path = f"v4/projects/{quote(repository, safe='')}"
        body |= {"name": body.pop("context"), "state": state.replace("failure", "failed")}
    headers = {**auth_headers(TOKEN), "PRIVATE-TOKEN": TOKEN}
    requests.post(
        f"{ground.server_url}/api/{path}/statuses/{commit}", json=body, headers=headers
    ).raise_for_status()

"""Follow `init --forge --password-file --ca-file` to a pull request on a real Gitea."""

from pathlib import Path

import pytest

from tests.forge.support.gitea_testbed import BOT, OUTPUT, create_testbed
from tests.setup.specs import serving


@pytest.mark.slow
def test_first_gate_is_a_pull_request(user, populated, with_metrics):
    testbed = create_testbed(populated, user.folder)
    populated.ask("root", "PATCH", f"/repos/{testbed.repository}", {"private": True})
    user.has({"specs/chat.yaml": serving()})
    user.git("remote", "set-url", "origin", testbed.url)
    populated.git(user.checkout, BOT, "push", "--force", "origin", f"HEAD:{OUTPUT}")

    result = user(
        "init",
        "--commit",
        "--forge",
        "gitea",
        "--password-file",
        testbed.token,
        "--ca-file",
        populated.authority,
        *with_metrics,
    )
    assert result.err == ""
    assert testbed.token.read_text() not in result.out + Path("gitops-rollout.yaml").read_text()
    user("once")
    user.change_image("specs/chat.yaml")
    user.git("commit", "--all", "-m", "Update")
    populated.git(user.checkout, BOT, "push", "origin", f"HEAD:{OUTPUT}")
    user("once")

    (pull_request,) = populated.ask(BOT, "GET", f"/repos/{testbed.repository}/pulls")
    assert (pull_request["base"]["ref"], "ttft" in pull_request["body"]) == ("rollouts", True)

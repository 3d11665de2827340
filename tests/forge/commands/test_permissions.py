"""A Gitea account with write but not admin access can run rollouts, but cannot authorize comment commands."""

from pathlib import Path

from tests.forge.support import gitea_testbed
from tests.forge.support.team import create_team
from tests.forge.support.testbed import MEL
from tests.reconcile.support.world import image
from tests.servers.gitea import GiteaServer


def test_without_admin_access_gates_work_but_comment_commands_are_refused(
    populated: GiteaServer, tmp_path: Path
) -> None:
    ground = gitea_testbed.create_testbed(populated, tmp_path)
    place = f"/repos/{ground.repository}/collaborators/{gitea_testbed.BOT}"
    populated.ask("root", "PUT", place, {"permission": "write"})
    site = create_team(ground, tmp_path)
    site.offer("vllm:2")
    request = site.request()
    ground.comment(MEL, request.number, "/rollout abort")
    site.settle()
    (answer,) = [comment for comment in ground.forge.comments(request) if comment.ours]
    assert "the service's account is not allowed to check your permissions" in answer.body
    ground.merge(MEL, request.number)
    site.settle()
    assert (image(site), len(site.requests())) == ("vllm:2", 1)

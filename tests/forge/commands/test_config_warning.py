"""A gate's pull request and the reply to `/rollout abort` say that ConfigMaps are not restored."""

from gitops_rollout.api.config_maps import ConfigMapMode
from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.team import create_team
from tests.forge.support.testbed import MEL
from tests.reconcile.support.specs import config, serving


def test_pull_request_and_reply_name_the_setting(tmp_path):
    with on_github(tmp_path) as ground:
        site = create_team(ground, tmp_path)
        site.configure(config_maps=ConfigMapMode.UNVERSIONED)
        reads = serving("talk", policy="steps") + "            envFrom: [{configMapRef: {name: notes}}]\n"
        site.commit({"specs/talk.yaml": reads, "specs/notes.yaml": config()})
        site.settle()
        site.commit({"specs/talk.yaml": reads.replace("engine:1", "engine:2")})
        site.settle()
        request = site.request()
        ground.comment(MEL, request.number, "/rollout abort")
        site.settle()
        (reply,) = [comment.body for comment in ground.forge.comments(request) if "Aborted" in comment.body]
        ground.forge.close()
    assert "`configMaps: Unversioned`" in request.content.body
    assert "`configMaps: Unversioned`" in reply

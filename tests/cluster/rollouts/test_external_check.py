"""Test example 09 with `proof: Cluster` and automatic gates. A commit status is the only outside input."""

import pytest

from gitops_rollout.api.pull_request import PullRequestState
from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.forge.support.commit_statuses import set_status
from tests.forge.support.fake_testbeds import on_github
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway

pytestmark = pytest.mark.derived


@pytest.mark.slow
@pytest.mark.parametrize(
    ("result", "end", "version"), [("success", "Stable", "0.10.2"), ("failure", "Failed", "0.10.1")]
)
def test_a_commit_status_on_a_draft_pull_request_decides_the_rollout(server, tmp_path, result, end, version):
    with on_github(tmp_path) as ground:
        forge = {
            "type": ground.kind.value,
            "url": ground.server_url,
            "repository": ground.repository,
            "tokenFile": str(ground.token),
        }
        stage = stage_example(server, tmp_path, "09-external-evaluation", forge=forge)
        stage.pace = 200
        ground.hosted.git_dir = stage.team.output
        create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
        stage.players.append(GatewayPlayer(server, stage.namespace))
        stage.ran_before("chat.yaml", "route.yaml")
        stage.change("  steps:", "  checks: []\n  soak: 0s\n  gate: Automatic\n  steps:", "rollout.yaml")
        stage.until("Stable", merges=0)
        stage.change("0.10.1", "0.10.2")
        published = stage.until("WaitingForCheck", merges=0).state.published
        assert (published.header, published.weight) == (True, None)
        (draft,) = [request for request in ground.forge.latest() if request.state is PullRequestState.OPEN]
        message = gitrepo.git(stage.team.output, "log", "-1", "--format=%B", draft.commit)
        assert draft.content.draft
        assert "Rollout-Checks: eval=ready\nCanary-Header: x-chat-canary: true" in message
        assert stage.turn().change_summary == ""
        set_status(ground, draft.commit, result)
        stage.until(end, merges=0)
        assert (stage.images(), stage.gates()) == ({f"registry.example.com/vllm:{version}": 4}, [])
        ground.forge.close()

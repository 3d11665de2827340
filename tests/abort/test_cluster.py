"""With `apply: true`, an abort succeeds only once a real API server has accepted it."""

import json
import socket
from pathlib import Path

import pytest

from tests.cli.shell import run
from tests.cluster.support.applying import ApplyingPipeline, create_applying_pipeline
from tests.reconcile.support.specs import policy, serving
from tests.servers import canned_http
from tests.servers.api_server import ApiServer


@pytest.fixture
def canary(server: ApiServer, tmp_path: Path) -> ApplyingPipeline:
    team = create_applying_pipeline(server, tmp_path)
    for image in ("engine:1", "engine:bad"):
        team.commit({"policy.yaml": policy(), "chat.yaml": serving(image=image, policy="steps")})
        assert team("once").code == 0
    team.merge("1")
    return team


def runs_stable(team: ApplyingPipeline) -> bool:
    return "engine:bad" not in json.dumps(team.get("ModelServing", "chat").body["spec"])


def test_abort_fails_until_the_cluster_accepts_it(canary: ApplyingPipeline) -> None:
    abort = ("abort", "ms/chat", "-n", canary.namespace)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        down = canary(*abort, port=closed.getsockname()[1])
    with canned_http.serve() as busy:
        busy.reply = canned_http.Reply(429)
        settings, path = canary.settings(), canary.team.folder / "kubeconfig"
        path.write_text(path.read_text().replace(f"https://127.0.0.1:{canary.server.port}", busy.url))
        throttled = run(*abort, "--config", settings)
    with canary.refusing("chat"):
        refused = canary(*abort)
    for ran, why in ((down, "does not answer"), (throttled, "429"), (refused, "chat is refused here")):
        first = ran.err.splitlines()[0]
        assert (ran.code, "was not applied to the cluster" in first, why in first) == (1, True, True), first
    assert not runs_stable(canary)
    assert (canary(*abort).code, runs_stable(canary)) == (0, True)

"""Follow the tutorial."""

import re

import pytest
import yaml

from tests import gitrepo
from tests.manual.guide import follows

pytestmark = pytest.mark.slow


@follows("start/tutorial.md")
def test_gate_is_merged_with_git_and_the_abort_restores_stable(guide):
    server = guide.folder / "rollout-tutorial/server.git"

    def published(kind):
        paths = gitrepo.paths(server, "rollouts")
        return [gitrepo.read(server, "rollouts", path) for path in paths if f"/{kind}" in path]

    def replicas():
        texts = published("modelserving")
        return {re.search("openai:(.*)", text)[1]: yaml.safe_load(text)["spec"]["replicas"] for text in texts}

    def weights():
        return sorted(map(int, re.findall(r"weight: (\d+)", *published("httproute"))))

    guide.run(until="merge --quiet")
    assert replicas() == {"v0.10.1": 4}
    guide.run(until="gitops-rollout abort")
    assert (replicas(), weights()) == ({"v0.10.1": 4, "v0.10.2": 1}, [10, 90])
    guide.step()
    assert weights() == [100]
    guide.run()
    assert replicas() == {"v0.10.1": 4, "v0.10.2": 1}
    # The commands run on the real clock, so shorten the wait for the route.
    guide.shell("echo '  timeouts: {drain: 0s}' >> specs/chat-rollout.yaml")
    guide.shell("git commit --quiet --all -m 'Do not drain' && git push --quiet origin HEAD")
    guide.shell("gitops-rollout once && gitops-rollout once && gitops-rollout gate approve chat")
    assert replicas() == {"v0.10.1": 4}
    assert set(gitrepo.branches(server)) == {"main", "rollouts"}

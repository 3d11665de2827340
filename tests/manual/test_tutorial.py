"""Follow the tutorial."""

from tests import gitrepo
from tests.manual.guide import follows


@follows("start/tutorial.md")
def test_gate_is_merged_with_git_and_the_abort_restores_stable(guide):
    server = guide.folder / "rollout-tutorial/server.git"

    def published():
        return gitrepo.read(server, "rollouts", "rollouts/serving/chat/capacity/modelserving.yaml")

    guide.run(until="merge --quiet")
    assert "v0.10.2" not in published()
    guide.run(until="gitops-rollout abort")
    assert all(text in published() for text in ("v0.10.2", "partition: 3"))
    guide.run()
    assert "v0.10.2" not in published()
    assert set(gitrepo.branches(server)) == {"main", "rollouts"}

"""Follow docs/guides/adopt.md on a real API server, with a stand-in for Kthena's controller."""

import yaml

from tests import gitrepo
from tests.cluster.support.applying import create_applying_pipeline
from tests.manual.clusters import connect, sync_like_flux, use_repositories
from tests.manual.guide import follows
from tests.reconcile.support.specs import serving
from tests.servers.kthena import KthenaPlayer


@follows("guides/adopt.md")
def test_a_running_modelserving_is_published_unchanged(guide, server, tmp_path):
    pipeline = create_applying_pipeline(server, tmp_path)
    running = server.apply(yaml.safe_load(pipeline.local(serving())), "modelservings", manager="kubectl").body
    kthena = KthenaPlayer(server, pipeline.namespace, "chat")
    kthena.settle()
    before = pipeline.numbers()
    connect(guide, server)
    use_repositories(guide, pipeline.team)
    guide.replace("-n serving", f"-n {pipeline.namespace}")

    assert "ADOPTED_OTHER" not in guide.run(until="gitops-rollout status")

    assert pipeline.numbers() == before
    assert set(gitrepo.branches(pipeline.team.output)) == {"main"}
    path = f"rollouts/{pipeline.namespace}/chat/capacity/modelserving.yaml"
    published = yaml.safe_load(gitrepo.read(pipeline.team.output, "main", path))
    assert "status" not in published

    sync_like_flux(pipeline)
    kthena.settle()
    guide.run()
    assert pipeline.get("ModelServing", "chat").body["spec"] == running["spec"]

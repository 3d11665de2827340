"""Adopt the example of Kthena's router on a real API server, with stand-ins for Kthena and its router."""

from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import KthenaPlayers
from tests.servers.crds import MODEL_ROUTES, install_crds
from tests.servers.kthena_router import KthenaRouterPlayer
from tests.workloads.routes.kthena.files import OLD, with_spec


def start(server, folder, files, **pipeline):
    """Run the files without a RevisionRollout, then add it, and return the stage and the router."""
    install_crds(server, *MODEL_ROUTES)
    stage = stage_example(server, folder, "12-kthena-router", **pipeline)
    stage.settings["timeout"] = "60s"
    stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
    # The router finds routes by model across namespaces, and the tests share the API server.
    files = with_spec(files, "route.yaml", modelName=stage.namespace, loraAdapters=None)
    files = {name: text.replace(": serving", f": {stage.namespace}") for name, text in files.items()}
    router = KthenaRouterPlayer(server, stage.namespace)
    stage.players, stage.pace = [router, KthenaPlayers(stage), router], 300
    stage.team.commit({**files, "rollout.yaml": None})
    run_until(stage, router, {OLD: 100})
    router.seen.clear()
    stage.team.commit(files)
    return stage, router


def run_until(stage, router, plain):
    """Merge gates until the requests without the canary header are answered like this."""
    for _ in range(40):
        stage.turn()
        if router.answers() == plain:
            return
        if stage.gates():
            stage.merge()
    raise AssertionError((router.seen, stage.said))

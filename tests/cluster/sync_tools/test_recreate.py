"""Under Flux and Argo CD, a Deployment survives opting in, a rollout, an abort, and opting out."""

import pytest
import yaml

from tests.cluster.support.service_route import commit_objects
from tests.cluster.support.stage import Stage
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.services import rollout, service
from tests.servers.deployments import DeploymentPlayer

pytestmark = [pytest.mark.real, pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture
def stage(environment):
    pipeline = environment.pipeline
    settings = yaml.safe_load(pipeline.settings().read_bytes())
    del settings["pipelines"][0]["cluster"]["observe"]
    workload = ("Deployment", "chat")
    stage = Stage(pipeline.team, pipeline.server, pipeline.namespace, settings, workload=workload, pace=600)
    stage.players = [DeploymentPlayer(pipeline.server, pipeline.namespace, "stand-in.test/v1")]
    policy = rollout("Deployment", "Service/chat", ["100%"], strategy="Recreate", renames=None)
    commit_objects(stage, chat=dump(deployment()), service=service({"app": "chat"}))
    stage.once()
    environment.apply(*environment.shipped())
    stage.sync = environment.tool.resync
    environment.until(lambda: "spec" in stage.live(*workload) and "spec" in stage.live("Service", "chat"))
    stage.turn()
    commit_objects(stage, rollout=policy)
    for _ in range(4):
        stage.turn()
    return stage


def run_printed_command(stage):
    assert "gitops-rollout adopt --take" in " ".join(stage.typed("status", "chat", "-o", "json").out.split())
    stage.sync()
    taken = stage.typed("adopt", "--take")
    assert (taken.code, "Argo CD can now move" in taken.err) == (0, True), taken.out + taken.err


def test_object_and_its_last_template_stay(stage, environment):
    workload = stage.workload
    uid = stage.live(*workload)["metadata"]["uid"]

    stage.change("engine:1", "engine:2")
    if environment.tool.name == "argocd":
        stage.turn()
        run_printed_command(stage)
        environment.until(lambda: "gitops-rollout.io/seq" in str(stage.live(*workload)["metadata"]))
    stage.until("Stable")
    template = stage.live(*workload)["spec"]["template"]
    assert template["spec"]["containers"][0]["image"] == "engine:2"

    stage.change("engine:2", "engine:3")
    stage.until("WaitingForGate", merges=0)
    stage.merge()
    stage.turn()
    stage.run_command("abort")
    stage.until("Aborted")
    stage.change("engine:3", "engine:2")
    stage.until("Stable")

    stage.team.commit({"rollout.yaml": None})
    if environment.tool.name == "argocd":
        commit_objects(stage, other=service({"app": "other"}, "other"))
        stage.turn()
        stage.sync()
        environment.until(lambda: "spec" in stage.live("Service", "other"))
        run_printed_command(stage)
    for _ in range(4):
        stage.once()
        stage.sync()
    environment.until(lambda: "gitops-rollout.io/seq" not in str(stage.live(*workload)["metadata"]))
    live = stage.live(*workload)
    assert (live["metadata"]["uid"], live["spec"]["template"]) == (uid, template)
    assert stage.live("Service", "chat")["spec"]["selector"] == {"app": "chat"}

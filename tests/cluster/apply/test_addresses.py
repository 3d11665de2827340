"""Test which live Services `apply: true` takes over as the address of a graph."""

import pytest

from tests import gitrepo
from tests.cluster.support.service_route import Callers, commit_objects, commit_policy, new_stage
from tests.reconcile.support.services import GRAPH, graph
from tests.servers.crds import DYNAMO, install_crds
from tests.servers.dynamo import MANAGER, DynamoPlayer
from tests.servers.engine import Engines
from tests.servers.kthena import MERGE, owner_reference

OURS = "nvidia.com/dynamo-graph-deployment-name"


@pytest.fixture
def stage(server, tmp_path):
    """A graph with the operator's Service. Its next revision is committed, but no pass has seen it."""
    install_crds(server, DYNAMO)
    stage = new_stage(server, tmp_path, GRAPH, apply=True)
    stage.players = [DynamoPlayer(server, stage.namespace)]
    commit_objects(stage, chat=graph())
    commit_policy(stage, "chat-frontend")
    stage.until("Stable")
    stage.change("engine:1", "engine:2")
    return stage


def edit(stage, manager, change):
    path = f"/api/v1/namespaces/{stage.namespace}/services/chat-frontend?fieldManager={manager}"
    assert stage.server.ask("PATCH", path, change, MERGE).status == 200


def apply(stage):
    """Run a pass. Return the codes of its apply errors, and whether the Service has our selector."""
    codes = [problem.code for problem in stage.once().apply_result.problems]
    return codes, OURS in stage.live("Service", "chat-frontend")["spec"]["selector"]


def test_selector_is_taken_back_from_the_operator_but_not_from_a_user(stage):
    assert apply(stage) == ([], True)
    edit(stage, MANAGER, {"spec": {"selector": {OURS: None}}})
    assert apply(stage) == ([], True)
    edit(stage, "kubectl-edit", {"spec": {"selector": {OURS: None}}})
    assert apply(stage) == (["FIELD_OWNED"], False)


@pytest.mark.parametrize(
    "metadata",
    [{"ownerReferences": None}, {"annotations": {"gitops-rollout.io/owner": "another"}}],
    ids=["made by hand", "another pipeline's"],
)
def test_service_that_is_not_the_operators_is_left_alone(stage, metadata):
    edit(stage, "kubectl-edit", {"metadata": metadata})
    codes, is_taken = apply(stage)
    assert (len(codes), is_taken) == (1, False)


def test_host_of_the_operators_ingress_is_named_until_the_user_serves_it(stage):
    host = f"{stage.namespace}.example.com"  # other tests leave routes on this API server

    def create_ingress(name, **metadata):
        ingress = {"metadata": {"name": name, **metadata}, "spec": {"rules": [{"host": host}]}}
        path = f"/apis/networking.k8s.io/v1/namespaces/{stage.namespace}/ingresses"
        assert stage.server.ask("POST", path, ingress).status == 201

    def warnings():
        return " ".join(note.message for workload in stage.once().workloads for note in workload.notes)

    create_ingress("chat-frontend", ownerReferences=[owner_reference(stage.live(GRAPH, "chat"))])
    assert f"Ingress chat-frontend serves {host}" in warnings()
    create_ingress("public")
    assert host not in warnings()


def test_an_abort_hands_the_service_back_with_stables_selector(stage):
    stage.engines = Engines(stage.server, stage.namespace)
    callers = Callers(stage, "chat-frontend")
    stage.players += [callers]
    for _ in range(60):
        stage.turn()
        if "2" in callers.selected:
            break
        if stage.gates():
            stage.merge()
    assert "2" in callers.selected
    stage.run_command("abort")
    stage.until("Aborted")
    for _ in range(5):
        stage.turn()

    stage.team.commit({"notes.yaml": "# nothing\n"})
    assert not stage.once().apply_result.problems
    assert (callers.selected, stage.gates()) == ({"1": 1}, [])
    assert not any("address-" in path for path in gitrepo.paths(stage.team.output))

    stage.change("engine:2", "engine:3")
    stage.until("Stable")
    assert callers.selected == {"3": 1}

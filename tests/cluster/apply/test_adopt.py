"""Test `adopt` and `import-history` on workloads that already run on a real API server."""

from pathlib import Path

import pytest
import yaml

from gitops_rollout.api.errors import ClusterUnavailable
from tests import gitrepo
from tests.cli.support.builds import build_every_commit
from tests.cli.support.rollouts import LEGACY_HISTORY
from tests.cluster.support.applying import ApplyingPipeline, create_applying_pipeline, open_applier
from tests.reconcile.support.role_limits import spec as role_spec
from tests.reconcile.support.services import model_serving, rollout, service
from tests.reconcile.support.specs import config, serving
from tests.servers.api_server import ApiServer
from tests.servers.crds import PLURALS, without_default_role_limit
from tests.servers.kthena import MERGE


@pytest.fixture
def team(server: ApiServer, tmp_path: Path) -> ApplyingPipeline:
    """A pipeline that has published nothing, whose workload was deployed earlier with kubectl."""
    team = create_applying_pipeline(server, tmp_path)
    live = yaml.safe_load(team.local(serving()))
    assert server.ask("POST", f"{team.path('ModelServing')}?fieldManager=kubectl", live).status == 201
    return team


def test_adopt_reports_an_identical_workload_as_unchanged(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": serving()})
    before = team.numbers()
    ran = team("adopt")
    assert (ran.code, ran.out.splitlines()[-1].startswith("No running object")) == (0, True)
    (row,) = team("adopt", "-o", "json").json["workloads"]
    assert (row["CLUSTER"], row["CONTROLLER"], row["REPLICAS BY"]) == ("unchanged", "v1.1", "kubectl")
    assert team.numbers() == before


def test_a_role_limit_is_adopted_where_the_crd_has_no_default(server: ApiServer, tmp_path: Path) -> None:
    team = create_applying_pipeline(server, tmp_path)
    team.commit({"chat.yaml": role_spec(1)})
    live = yaml.safe_load(team.local(role_spec(1)))
    with without_default_role_limit(server):
        assert server.ask("POST", f"{team.path('ModelServing')}?fieldManager=kubectl", live).status == 201
        ran = team("adopt", "-o", "json")
    assert (ran.code, ran.json["workloads"][0]["CLUSTER"]) == (0, "unchanged")


def test_adopt_takes_a_service_that_differs_only_by_the_narrowed_selector(
    server: ApiServer, tmp_path: Path
) -> None:
    team = create_applying_pipeline(server, tmp_path)
    files = {"chat.yaml": model_serving(app="chat"), "service.yaml": service({"app": "chat"})}
    for manifest in files.values():
        live = yaml.safe_load(team.local(manifest))
        assert server.ask("POST", f"{team.path(live['kind'])}?fieldManager=kubectl", live).status == 201
    files["rollout.yaml"] = rollout("ms", "Service/chat")
    for changes in (files, {"chat.yaml": model_serving("engine:2", app="chat")}):
        team.commit(changes)
        team("once")
    ran = team("adopt", "--take")
    assert ran.code == 0, ran.out + ran.err
    team("once")
    selector = server.ask("GET", f"{team.path('Service')}/chat").body["spec"]["selector"]
    assert selector == {"app": "chat", "modelserving.volcano.sh/name": "chat"}


def test_adopt_names_the_field_that_differs(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": serving(image="engine:2"), "notes.yaml": config()})
    ran = team("adopt", "-o", "json")
    (error,) = ran.json["errors"]
    assert (ran.code, error["code"]) == (3, "LIVE_DIFFERS")
    assert error["path"] == "spec.template.roles[0].entryTemplate.spec.containers[0].image"
    assert ran.json["workloads"][0]["CLUSTER"] == "would change"


def test_taking_over_publishes_the_output_unless_that_could_move_a_rollout(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": serving()})
    assert team("adopt", "--take").code == 0
    assert "chat/capacity/modelserving.yaml" in gitrepo.git(team.team.output, "ls-tree", "-r", "main")
    assert "gitops-rollout.io/owner" in team.get("ModelServing", "chat").body["metadata"]["annotations"]
    team.commit({"chat.yaml": serving(image="engine:2")})
    team("once")
    assert team("gate", "approve", "ms/chat", "-n", team.namespace).code == 0
    team.commit({"notes.yaml": config()})
    ran = team("adopt", "--take")
    assert (ran.code, "some changes are not published yet" in ran.err) == (1, True)


def test_taking_over_a_blocked_workload_is_refused(team: ApplyingPipeline) -> None:
    path = f"rollouts/{team.namespace}/chat/capacity/modelserving.yaml"
    gitrepo.commit_files(team.team.output, "main", {path: "a: b\n"})
    team.commit({"chat.yaml": serving()})
    assert team("adopt", "--take").code == 3


def test_adopt_takes_over_objects_that_flux_applied(team: ApplyingPipeline, tmp_path: Path) -> None:
    team.commit({"chat.yaml": serving()})
    team("once", port=1)  # published, and not applied
    folder = tmp_path / "built"
    folder.mkdir()
    applied = [
        team.server.apply(manifest, PLURALS[manifest["kind"]])
        for manifest in build_every_commit(team.team.output, folder)[0]
    ]
    assert {answer.status for answer in applied} == {200, 201}
    generation = team.get("ModelServing", "chat").body["metadata"]["generation"]
    assert team("adopt", "--take").code == 0
    team.commit({"chat.yaml": serving(replicas=5)})
    assert team.once()["errors"] == []
    now = team.get("ModelServing", "chat").body
    assert (now["spec"]["replicas"], now["metadata"]["generation"]) == (5, generation + 1)


def test_history_of_an_older_kthena_is_read_from_the_cluster(team: ApplyingPipeline) -> None:
    team.commit({"chat.yaml": serving()})
    team("once")
    assert team("adopt", "--take").code == 0
    uid = team.get("ModelServing", "chat").body["metadata"]["uid"]
    legacy = yaml.safe_load(team.local(LEGACY_HISTORY))["items"][0]
    (owner,) = legacy["metadata"]["ownerReferences"]
    owner |= {"uid": uid, "apiVersion": "workload.serving.volcano.sh/v1alpha1"}
    assert team.server.ask("POST", team.path("ControllerRevision"), legacy).status == 201
    chat = ("ms/chat", "-n", team.namespace)
    assert team("import-history", *chat).code == 0
    revisions = team("history", *chat, "-o", "json").json["revisions"]
    texts = [team("history", *chat, "--show", revision["revision"]).out for revision in revisions]
    assert any("engine:0" in text for text in texts)


def test_a_running_workload_is_unchanged_though_its_service_is_new(team: ApplyingPipeline) -> None:
    gateway = "{parentRefs: [{name: edge}], component: decode, backend: Service, targetPort: 8000}"
    policy = (
        "apiVersion: gitops-rollout.io/v1alpha1\nkind: RevisionRollout\n"
        "metadata: {name: chat, namespace: serving}\n"
        f"spec: {{workload: ms/chat, strategy: Parallel, renames: Accepted, gateway: {gateway}}}\n"
    )
    team.commit({"chat.yaml": serving(), "policy.yaml": policy})
    assert [row["CLUSTER"] for row in team("adopt", "-o", "json").json["workloads"]] == ["unchanged"]
    assert team.server.ask("DELETE", f"{team.path('ModelServing')}/chat").status == 200
    assert [row["CLUSTER"] for row in team("adopt", "-o", "json").json["workloads"]] == ["is made"]


def test_adoption_survives_a_status_update_but_not_an_edit(team: ApplyingPipeline) -> None:
    path = f"{team.path('ModelServing')}/chat"
    with open_applier(team) as applier:
        read = team.server.ask("GET", path).body
        assert team.server.ask("PATCH", f"{path}/status", {"status": {"replicas": 1}}, MERGE).status == 200
        read = applier.annotate(read["apiVersion"], read, {"owner": "new"})
        assert read["metadata"]["annotations"]["owner"] == "new"
        team.server.ask("PATCH", path, {"metadata": {"annotations": {"owner": "other"}}}, MERGE)
        with pytest.raises(ClusterUnavailable, match="changed meanwhile"):
            applier.annotate(read["apiVersion"], read, {"owner": "newer"})

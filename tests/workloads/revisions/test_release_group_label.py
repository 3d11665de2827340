"""New graph revisions label their pods with the release group, and the label itself restarts nothing."""

import pytest
import yaml

from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.revisions.release_groups import RELEASE_GROUP_LABEL
from tests import gitrepo
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow

GROUP = [{"name": "serving", "components": ["Frontend", "Worker"]}]
RENAMED = [{**GROUP[0], "name": "inference"}]
NEW_GRAPH = {
    "strategy": "NewGraph",
    "renames": "Accepted",
    "gateway": {"parentRefs": [{"name": "edge"}], "component": "Frontend", "implementation": "istio"},
}


class Team:
    """Publishes a graph of a frontend, a worker and a planner."""

    def __init__(self, folder, **policy):
        self.world, self.policy = World(folder), policy

    def commit(self, frontend=1, worker=1, groups=None, declared=None):
        components = [
            {
                "name": name,
                "type": name.lower(),
                "replicas": 1,
                "podTemplate": {"spec": {"containers": [{"name": "main", "image": f"dynamo:1.{minor}.0"}]}},
            }
            for name, minor in {"Frontend": frontend, "Worker": worker, "Planner": 1}.items()
            if name != "Planner" or not self.policy
        ]
        metadata = {"name": "chat", "namespace": "serving"}
        graph = {"components": components, **({"rollout": {"releaseGroups": declared}} if declared else {})}
        policy = {"workload": "dgd/chat", **self.policy, **({"releaseGroups": groups} if groups else {})}
        documents = [
            {"apiVersion": version, "kind": kind, "metadata": {**metadata}, "spec": spec}
            for version, kind, spec in (
                ("nvidia.com/v1beta1", "DynamoGraphDeployment", graph),
                ("gitops-rollout.io/v1alpha1", "RevisionRollout", policy),
            )
        ]
        self.world.commit({"specs/chat.yaml": yaml.safe_dump_all(documents)})
        assert not self.world.settle().refused
        return self

    def approve(self, gates=2):
        for _ in range(gates):
            self.world.merge()
            self.world.settle()
        return self

    def templates(self):
        """Return the published pod templates by image and component."""
        paths = [path for path in gitrepo.paths(self.world.output) if "/capacity/dgd" in path]
        graphs = (
            GraphManifest(yaml.safe_load(gitrepo.read(self.world.output, "main", path))) for path in paths
        )
        return {
            f"{component.name} {component.main_container['image'][-5:]}": component.template
            for graph in graphs
            for component in graph.components()
        }

    def groups(self):
        return {
            name: template["metadata"]["labels"][RELEASE_GROUP_LABEL]
            for name, template in self.templates().items()
            if RELEASE_GROUP_LABEL in template.get("metadata", {}).get("labels", {})
        }


@pytest.mark.parametrize("place", ["groups", "declared"])
def test_only_changed_members_get_the_label(tmp_path, place):
    team = Team(tmp_path).commit(**{place: GROUP})
    adopted = team.templates()
    assert team.groups() == {}
    team.commit(frontend=2, **{place: GROUP}).approve()
    assert team.groups() == {"Frontend 1.2.0": "serving"}
    assert all(team.templates()[name] == adopted[name] for name in ("Worker 1.1.0", "Planner 1.1.0"))


def test_a_renamed_group_reaches_each_component_with_its_next_change(tmp_path):
    team = Team(tmp_path).commit().commit(2, 2, GROUP).approve()
    before = team.templates()
    team.commit(2, 2, RENAMED)
    assert team.templates() == before
    team.commit(3, 2, RENAMED).approve()
    assert team.groups() == {"Frontend 1.3.0": "inference", "Worker 1.2.0": "serving"}
    assert team.templates()["Worker 1.2.0"] == before["Worker 1.2.0"]


def test_pods_of_a_replaced_candidate_stay_unlabelled(tmp_path):
    team = Team(tmp_path).commit().commit(worker=2).approve(1)
    worker = team.templates()["Worker 1.2.0"]
    team.commit(2, 2, GROUP).approve(1)
    assert team.templates()["Worker 1.2.0"] == worker
    assert team.groups() == {"Frontend 1.2.0": "serving"}


def test_an_old_revision_returns_as_it_was_recorded(tmp_path):
    team = Team(tmp_path).commit().commit(2, 2).approve()
    old = team.templates()
    team.commit(3, 2, GROUP).approve().commit(2, 2, GROUP).approve(1)
    assert team.templates() == old


@pytest.mark.parametrize(
    ("name", "value"),
    [("serving", "serving"), ("chat / EU", "chat-EU-e16169c8"), ("g" * 70, "g" * 54 + "-346aea61")],
)
def test_every_member_of_a_new_graph_gets_a_valid_label(tmp_path, name, value):
    groups = [{**GROUP[0], "name": name}]
    team = Team(tmp_path, **NEW_GRAPH).commit(declared=groups).approve(1)
    team.commit(2, 3, declared=groups).approve(1)
    assert team.groups() == {"Frontend 1.2.0": value, "Worker 1.3.0": value}
    assert "gitops-rollout.io/revision" in team.templates()["Worker 1.3.0"]["metadata"]["labels"]

"""Test the output of commands for a graph with the Whole strategy, which updates all its components
at once.
"""

import pytest

from tests.cli.shell import Team

CHAT = ("dgd/chat", "-n", "serving")
GRAPH = """
apiVersion: nvidia.com/v1beta1
kind: DynamoGraphDeployment
metadata: {name: chat, namespace: serving}
spec:
  components:
  - {name: Frontend, type: frontend, podTemplate: {spec: {containers: [{name: main, image: "engine:1.4.0"}]}}}
  - name: Decode
    type: decode
    replicas: 4
    podTemplate: {spec: {containers: [{name: main, image: "engine:1.4.0"}]}}
"""
POLICY = """
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: dgd/chat
  releaseGroups: [{name: all, components: [Frontend, Decode], revisionAffinity: required}]
"""


@pytest.fixture
def graph(team: Team) -> Team:
    """A team with a stable graph whose policy requires revision affinity."""
    team.commit({"chat.yaml": GRAPH, "own.yaml": POLICY})
    team("once")
    return team


def test_render_refuses_an_ordinal_for_a_graph(graph: Team) -> None:
    result = graph("render", *CHAT, "--ordinal", 7)
    assert (result.code, "name a --revision" in result.err) == (2, True)


def test_pass_warns_that_revision_affinity_is_not_kept(graph: Team) -> None:
    graph.commit({"chat.yaml": GRAPH.replace("1.4.0", "1.5.0")})
    assert "AFFINITY_NOT_KEPT" in graph("once").err


@pytest.mark.slow
def test_approval_publishes_the_whole_graph(graph: Team) -> None:
    graph.commit({"chat.yaml": GRAPH.replace("1.4.0", "1.5.0")})
    graph("once")
    assert "; it is published for everything" in graph.json("gate", "approve", *CHAT)["result"]["message"]

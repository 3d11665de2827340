"""`Parallel` and `renames` work for both kinds, and no message answers them with the older spellings."""

import re

import pytest

from tests.source.source_repo import serving

pytestmark = pytest.mark.slow

OLD_SPELLING = re.compile("NewGraph|renamesGraph")
GATEWAY = "gateway: {parentRefs: [{name: edge}], implementation: istio, backend: Service, targetPort: 8000}"
GRAPH = """\
apiVersion: nvidia.com/v1beta1
kind: DynamoGraphDeployment
metadata: {name: chat, namespace: serving}
spec:
  components:
  - name: Frontend
    type: frontend
    podTemplate: {spec: {containers: [{name: main, image: "engine:1.4.0"}]}}
  - name: Decode
    type: decode
    podTemplate: {spec: {containers: [{name: main, image: "engine:1.4.0"}]}}
"""
WORKLOADS = {"ms/chat": serving("chat"), "dgd/chat": GRAPH}


def revision_rollout(workload, fields):
    return f"""\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {{name: chat, namespace: serving}}
spec: {{workload: {workload}, {fields}}}
"""


@pytest.mark.parametrize("workload", WORKLOADS)
def test_parallel_alone_leads_to_a_parallel_rollout(team, workload):
    spec, fields = WORKLOADS[workload], f"strategy: Parallel, steps: [100%], {GATEWAY}"
    team.commit({"chat.yaml": spec, "rollout.yaml": revision_rollout(workload, fields)})
    planned = team("plan")
    assert planned.code == 0
    team.settle()
    team.commit({"chat.yaml": re.sub(r"(image: \W?)", r"\1mirror/", spec)})
    opened = team("once", "-o", "json")
    assert opened.code == 0
    assert "SECOND_OBJECT" in opened.out
    results = [planned, opened, team("status"), team("gate", "list")]
    assert OLD_SPELLING.findall("".join(result.out + result.err for result in results)) == []


@pytest.mark.parametrize("fields", ["steps: [50%, 100%]", GATEWAY, "renames: Accepted"])
def test_incomplete_policy_of_a_graph_is_answered_with_parallel(team, fields):
    team.commit({"chat.yaml": GRAPH, "rollout.yaml": revision_rollout("dgd/chat", fields)})
    result = team("plan")
    assert "Parallel" in result.out + result.err
    assert OLD_SPELLING.findall(result.out + result.err) == []

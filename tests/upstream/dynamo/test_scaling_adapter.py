"""NewGraph rollouts of a graph whose decode workers a HorizontalPodAutoscaler scales through the adapter."""

import pytest

from tests.servers.api_server import wait_until
from tests.servers.autoscaling import HpaPlayer, running_hpa_controller
from tests.upstream.dynamo.pods import GRAPHS

OLD, NEW = "1.1.0", "1.2.0"
HPA = """\
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: decode, namespace: %s}
spec:
  scaleTargetRef:
    {apiVersion: nvidia.com/v1alpha1, kind: DynamoGraphDeploymentScalingAdapter, name: assist-decode}
  minReplicas: 2
  maxReplicas: 9
"""


@pytest.fixture(scope="module", autouse=True)
def hpa_controller(dynamo, tmp_path_factory):
    with running_hpa_controller(dynamo, tmp_path_factory.mktemp("hpa")):
        yield


class DecodeCounts:
    """Records the decode workers that each version's graph asks for, at every turn."""

    def __init__(self, operator):
        self.operator, self.history = operator, []

    def tick(self):
        counts = {}
        for graph in self.operator.list(GRAPHS, "dynamographdeployments"):
            (decode,) = (each for each in graph["spec"]["components"] if each["name"] == "Decode")
            version = decode["podTemplate"]["spec"]["containers"][0]["image"].rpartition(":")[2]
            counts[version] = decode.get("replicas", 1)
        self.history.append(counts)


@pytest.fixture
def counts(graphs, operator):
    """The source writes 4 decode workers, the autoscaler has made 6 of them, and a new image is offered."""
    counts, hpa = DecodeCounts(operator), HpaPlayer(graphs.server, graphs.namespace)
    graphs.players = [operator, hpa, *graphs.players, counts]
    graphs.change("replicas: 4\n", "replicas: 4\n    scalingAdapter: {}\n", "assist.yaml")
    graphs.team.commit({"autoscaler.yaml": HPA % graphs.namespace})
    graphs.turn()
    wait_until(lambda: operator.list(GRAPHS, "dynamographdeploymentscalingadapters"))
    operator.tick()
    hpa.scale(graphs.live("HorizontalPodAutoscaler", "decode")["spec"]["scaleTargetRef"], 6)
    graphs.until("Stable")
    counts.history.clear()
    graphs.change(OLD, NEW, "assist.yaml")
    return counts


def target_of(graphs):
    spec = graphs.live("HorizontalPodAutoscaler", "decode")["spec"]
    return spec["scaleTargetRef"]["name"], spec["minReplicas"]


def test_steps_divide_the_count_of_the_adapter(graphs, counts):
    graphs.until("Stable")
    graphs.turn()
    assert list(dict.fromkeys(each.get(NEW, 0) for each in counts.history)) == [0, 1, 3, 6]
    assert counts.history[-1] == {NEW: 6}
    name, minimum = target_of(graphs)
    assert (name.endswith("-assist-decode"), minimum) == (True, 2)


def test_abort_after_the_move_returns_the_autoscaler(graphs, counts):
    for _ in range(40):
        graphs.turn()
        if target_of(graphs)[0] != "assist-decode":
            break
        if graphs.gates():
            graphs.merge()
    assert target_of(graphs)[1] == 6
    graphs.run_command("abort")
    graphs.until("Aborted")
    graphs.turn()
    assert (counts.history[-1], target_of(graphs)) == ({OLD: 6}, ("assist-decode", 2))

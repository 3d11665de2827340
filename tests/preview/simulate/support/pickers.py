"""Workloads with an endpoint picker, for the simulator."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.planner.support import graphs
from tests.project.checkout import ROOT


def picker_graph(image, decode=5):
    changed = {
        "Decode": {"minAvailable": 3},
        "Epp": {"eppConfig": {"configMapRef": {"name": "c", "key": "k"}}},
    }
    return graphs.graph(image, {"Frontend": 2, "Decode": decode, "Epp": 1}, changed=changed)


STRATEGIES = pytest.mark.parametrize(
    "strategy", ["InPlace", "Parallel\n  renames: Accepted"], ids=["in place", "parallel"]
)


def example(strategy, gateway, proof="Cluster\n  soak: 10m"):
    files = {
        path.name: path.read_bytes() for path in (ROOT / "examples/05-canary-by-requests/specs").iterdir()
    }
    files["rollout.yaml"] = files["rollout.yaml"].replace(b": istio", f": {gateway}".encode())
    files["rollout.yaml"] += f"  proof: {proof}\n  strategy: {strategy}\n".encode()
    if "Parallel" in strategy:
        before, _, after = files["rollout.yaml"].partition(b"  adopt:")
        files["rollout.yaml"] = before + after[after.index(b"  proof:") :]
    chat = files.pop("chat.yaml")
    manifests = {BEFORE: chat, AFTER: chat.replace(b"0.10.1", b"0.10.2")}
    return SimulatedSource(manifests, {BEFORE: "a.yaml", AFTER: "b.yaml"}, files, Kthena.V1_1)

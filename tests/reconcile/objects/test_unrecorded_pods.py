"""An update in place waits while Kthena has no ControllerRevision for the pods that it must replace."""

import pytest

from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow


def test_gate_names_the_pods_and_opens_after_their_repair(tmp_path):
    world = ObservedWorld(tmp_path)
    world.commit({"specs/chat.yaml": serving(image="engine:1")})
    world.settle()
    world.sync()
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    world.settle()
    world.sync()
    pod = world.cluster.objects["pods", "chat-0-decode-0-0"]
    labels = pod["metadata"]["labels"]
    older = labels | {"modelserving.volcano.sh/revision": "5c9d7f"}
    world.cluster.write("pods", pod | {"metadata": pod["metadata"] | {"labels": older}})

    report = world.settle()

    assert ("REVISION_UNRECORDED" in codes(report), world.gates()) == (True, [])
    assert "chat-0-decode-0-0" in report.workloads[0].closed
    world.cluster.write("pods", pod)
    assert ("REVISION_UNRECORDED" in codes(world.settle()), len(world.gates())) == (False, 1)

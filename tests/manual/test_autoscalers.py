"""Follow the autoscaler guide on a real API server and HPA controller, with a stand-in for Kthena."""

import json

import pytest

from tests.cluster.autoscaling.conftest import hpa_controller, start
from tests.cluster.autoscaling.scene import NEW, OLD
from tests.manual.guide import follows

__all__ = ["hpa_controller", "start"]


@pytest.mark.slow
@follows("guides/autoscalers.md")
def test_autoscaler_moves_to_the_new_revision(guide, start, server, tmp_path):
    scene = start({"policy.yaml": guide.block("RevisionRollout"), "autoscaler.yaml": None})
    assert scene.rest().offer().step().sizes == {OLD: 4, NEW: 1}

    kubeconfig = tmp_path / "reader"
    kubeconfig.write_text(json.dumps({**server.kubeconfig(), "current-context": "test"}))
    guide.environment["KUBECONFIG"] = str(kubeconfig)
    guide.replace("-n serving", f"-n {scene.stage.namespace}")
    guide.run()

    assert (scene.rest().sizes, scene.autoscaler) == ({NEW: 4}, (NEW, 2))
    scene.assert_safe()

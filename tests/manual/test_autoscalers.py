"""Follow the autoscaler guide on a real API server and HPA controller, with a stand-in for Kthena."""

import json

import pytest

from tests.cluster.autoscaling.conftest import hpa_controller, start
from tests.cluster.autoscaling.scenario import NEW, OLD
from tests.manual.guide import follows

__all__ = ["hpa_controller", "start"]


@pytest.mark.slow
@follows("guides/autoscalers.md")
def test_autoscaler_moves_to_the_new_revision(guide, start, server, tmp_path):
    # Nothing answers for the stand-in's pods, and each step is merged.
    policy = guide.block("RevisionRollout").replace("\n  steps:", "\n  checks: []\n  gate: Merge\n  steps:")
    scenario = start({"policy.yaml": policy, "autoscaler.yaml": None})
    assert scenario.rest().offer().step().sizes == {OLD: 4, NEW: 1}

    kubeconfig = tmp_path / "reader"
    kubeconfig.write_text(json.dumps({**server.kubeconfig(), "current-context": "test"}))
    guide.environment["KUBECONFIG"] = str(kubeconfig)
    guide.replace("-n serving", f"-n {scenario.stage.namespace}")
    guide.run()

    assert (scenario.rest().sizes, scenario.autoscaler) == ({NEW: 4}, (NEW, 2))
    scenario.assert_safe()

"""Follow docs/operate/alerts.md on a real API server. The Prometheus operator's CRDs are stand-ins."""

import pytest

from gitops_rollout.workloads.revisions.history import REVISION_LABEL, ROLE_LABEL
from tests.manual.clusters import define_monitoring, get, own_cluster
from tests.manual.guide import follows
from tests.project.checkout import ROOT

pytestmark = [pytest.mark.real, pytest.mark.slow]


@follows("operate/alerts.md")
def test_alerts_are_installed_and_monitors_keep_the_revision_labels(guide, tmp_path):
    guide.shell(f"cp -r {ROOT}/deploy .")
    with own_cluster(guide, tmp_path, "gitops-rollout", "dynamo-system") as server:
        define_monitoring(server)
        for name in ("dynamo-frontend", "dynamo-worker"):
            metadata = {"name": name, "namespace": "dynamo-system"}
            monitor = {"apiVersion": "monitoring.coreos.com/v1", "kind": "PodMonitor", "metadata": metadata}
            assert server.apply(monitor, "podmonitors").status == 201
        guide.run()
        (rule,) = get(guide, "prometheusrules -A")["items"]
        monitors = get(guide, "podmonitors -A")["items"]
    assert "RolloutStuck" in [alert["alert"] for alert in rule["spec"]["groups"][0]["rules"]]
    assert {
        monitor["metadata"]["name"]
        for monitor in monitors
        if monitor["spec"].get("podTargetLabels") == [REVISION_LABEL, ROLE_LABEL]
    } == {"rollout-checks-kthena", "rollout-checks-dynamo", "dynamo-frontend", "dynamo-worker"}

"""Follow docs/operate/upgrade.md with a rollout that an earlier build recorded, on a real API server."""

import json

import pytest

from tests import gitrepo
from tests.manual.clusters import define_monitoring, get, own_cluster
from tests.manual.guide import follows
from tests.project.checkout import ROOT
from tests.upgrade.recordings import published_specs, restore
from tests.upgrade.snapshots import BY_NAME

pytestmark = [pytest.mark.real, pytest.mark.slow]


@follows("operate/upgrade.md")
def test_the_preview_changes_nothing_and_the_manifests_apply(guide, tmp_path):
    snapshot = BY_NAME["19c8bc9-groups-default-update-gate-1"]
    stage = restore(snapshot, tmp_path, kthena="v1.1")
    before = published_specs(stage)
    (guide.folder / "gitops-rollout.yaml").write_text(json.dumps(stage.settings))
    guide.shell(f"cp -r {ROOT}/deploy {ROOT}/manifests . && cp -r deploy/overlays/{{observe,production}}")
    with own_cluster(guide, tmp_path) as server:
        define_monitoring(server)
        assert "CONTROLLER_CHANGED" not in guide.run()
        pod = get(guide, "deploy gitops-rollout -n gitops-rollout")["spec"]["template"]["spec"]
        monitor = get(guide, "podmonitor gitops-rollout -n gitops-rollout")["spec"]
    ports = {port["name"]: port["containerPort"] for port in pod["containers"][0]["ports"]}
    assert [ports[endpoint["port"]] for endpoint in monitor["podMetricsEndpoints"]] == [9464]
    assert gitrepo.branches(stage.team.output) == snapshot.output

    stage.once()
    assert published_specs(stage) == before
    assert stage.gates()

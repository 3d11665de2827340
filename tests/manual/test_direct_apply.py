"""Follow docs/guides/direct-apply.md on a real API server."""

import pytest
import yaml

from tests.manual.clusters import get, own_cluster, use_repositories
from tests.manual.guide import follows
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving

pytestmark = [pytest.mark.real, pytest.mark.slow]
CHAT = "modelserving chat -n serving"


@follows("guides/direct-apply.md")
def test_a_workload_is_taken_from_flux_and_a_conflict_is_resolved(guide, team, tmp_path):
    team.commit({"chat.yaml": serving()})
    use_repositories(guide, team)
    (guide.folder / "gitops-rollout.yaml").write_text(guide.block("apply: true"))
    guide.shell(f"cp -r {ROOT}/manifests .")
    with own_cluster(guide, tmp_path, "serving") as server:
        before = server.apply(yaml.safe_load(serving()), "modelservings").body

        guide.run(until="render")
        guide.shell("gitops-rollout once")
        adopted = get(guide, CHAT)
        assert "gitops-rollout.io/owner" in adopted["metadata"]["annotations"]
        assert (adopted["metadata"]["uid"], adopted["spec"]) == (before["metadata"]["uid"], before["spec"])

        guide.shell(f"kubectl scale {CHAT} --replicas 7")
        assert "FIELD_OWNED" in guide.shell("gitops-rollout once || true")
        guide.step()
        assert "FIELD_OWNED" not in guide.shell("gitops-rollout once")
        assert get(guide, CHAT)["spec"] == before["spec"]

        guide.run()
        policies = get(guide, "validatingadmissionpolicies")["items"]
    names = [policy["metadata"]["name"] for policy in policies]
    assert names == [f"{name}.gitops-rollout.io" for name in ("order", "owned", "scheduler")]

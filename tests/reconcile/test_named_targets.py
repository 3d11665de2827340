"""An object whose target is the workload follows its rename, or holds it."""

import pytest

from tests.reconcile.support.deployments import dump
from tests.reconcile.support.single_replica import open_owner
from tests.takeover.team import manifest

pytestmark = pytest.mark.slow


def test_vertical_autoscaler_follows_the_new_deployment(tmp_path, monkeypatch):
    spec = {"targetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "chat"}}
    with open_owner(tmp_path, monkeypatch) as owner:
        owner.commit(
            {
                "specs/size.yaml": dump(
                    manifest("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", "size", spec)
                )
            }
        )
        owner.adopt(steps=["100%"])
        owner.write("new", 1)
        owner.run_until(lambda: owner.served == "new" and len(owner.cluster().deployments) == 1)

        (published,) = owner.cluster().listed("", "VerticalPodAutoscaler", "", {})
        assert (
            published["spec"]["targetRef"]["name"]
            == owner.cluster().deployments[0]["metadata"]["name"]
            != "chat"
        )


def test_unknown_object_holds_the_rename_until_it_is_removed(tmp_path, monkeypatch):
    spec = {"scaleTargetRef": {"name": "chat"}}
    with open_owner(tmp_path, monkeypatch) as owner:
        owner.commit({"specs/size.yaml": dump(manifest("example.com/v1", "Sizer", "size", spec))})
        owner.adopt(steps=["100%"])
        owner.write("new", 1)
        owner.wait(3)
        assert (owner.gates(), owner.started) == ([], [])

        owner.commit({"specs/size.yaml": None})
        owner.run_until(lambda: owner.served == "new")

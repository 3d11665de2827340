"""Follow docs/operate/leave.md on a real API server, and test how `export` compares with the cluster."""

import pytest
import yaml

from tests.cli.support.config_maps import engine, reader
from tests.cluster.support.applying import create_applying_pipeline
from tests.manual.clusters import connect
from tests.manual.guide import follows
from tests.reconcile.support.specs import config, policy

SECRET = (
    "apiVersion: v1\nkind: Secret\nmetadata: {name: token, namespace: serving}\nstringData: {key: hunter2}\n"
)


@pytest.fixture
def applied(server, tmp_path):
    pipeline = create_applying_pipeline(server, tmp_path)
    pipeline.overrides.update(configMaps="Versioned", secrets=True)
    files = {"chat.yaml": reader(), "engine.yaml": engine("bf16"), "policy.yaml": policy()}
    pipeline.commit({**files, "notes.yaml": config(), "secret.yaml": SECRET})
    assert pipeline("once").code == 0
    return pipeline


@follows("operate/leave.md")
def test_applying_the_export_changes_no_object_and_keeps_a_scaled_count(guide, applied):
    applied.edit("ModelServing", "chat", {"spec": {"replicas": 7}})
    before = applied.objects()
    connect(guide, applied.server)
    guide.replace("-n serving", f"-n {applied.namespace}")
    (guide.folder / "gitops-rollout.yaml").write_text(applied.settings().read_text())

    assert "the export has its live replica count" in guide.run()

    def content(objects):
        return {
            name: (
                live["metadata"]["uid"],
                live["metadata"].get("generation"),
                live.get("spec"),
                live.get("data"),
            )
            for name, live in objects.items()
        }

    kept = {name: live for name, live in before.items() if live["kind"] != "ControllerRevision"}
    assert len(kept) < len(before)
    assert content(applied.objects()) == content(kept)


def test_export_refuses_unless_the_cluster_is_seen_to_run_the_output(applied, tmp_path):
    plain = tmp_path / "plain"
    unreachable = applied("export", plain, port=1)
    assert (unreachable.code, "cannot read the cluster" in unreachable.err) == (1, True)

    applied.overrides.update(apply=False, cluster={**read_cluster(applied), "observe": True})
    applied.commit({"chat.yaml": reader(replicas=5), "notes.yaml": config(value="two")})
    assert applied("once").code == 0
    behind = applied("export", plain)
    assert behind.code == 1
    assert "has not synced it yet" in behind.err
    assert "ConfigMap/notes: data.a" in behind.err
    assert not plain.exists()


def read_cluster(pipeline):
    return yaml.safe_load(pipeline.settings().read_text())["pipelines"][0]["cluster"]

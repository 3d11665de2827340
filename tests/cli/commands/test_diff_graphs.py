"""Test that `diff` takes a graph's strategy into account when it reports which components restart."""

import json
from pathlib import Path

import pytest

from tests.cli.shell import run
from tests.project.checkout import ROOT
from tests.workloads.dynamograph.manifests import component, frontend, graph
from tests.workloads.modelserving.manifests import pod


def write_graph(place: Path, image: str, strategy: str) -> Path:
    """Write a disaggregated graph whose decoder runs `image`, and its policy."""
    decode = component(podTemplate=pod(image))
    value = graph(frontend(), component("prefill", "prefill"), decode)
    spec = {"workload": "dgd/chat", "strategy": strategy, "proof": "Cluster"}
    policy = {
        "apiVersion": "gitops-rollout.io/v1alpha1",
        "kind": "RevisionRollout",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": spec,
    }
    place.mkdir()
    (place / "chat.yaml").write_text(json.dumps(value), encoding="utf-8")
    (place / "policy.yaml").write_text(json.dumps(policy), encoding="utf-8")
    return place


@pytest.mark.parametrize(
    ("strategy", "restarts"), [("Whole", ["decode", "prefill"]), ("InPlace", ["decode"])]
)
def test_in_place_restarts_only_the_changed_worker_and_whole_restarts_all(
    tmp_path: Path, strategy: str, restarts: list[str]
) -> None:
    old, new = (write_graph(tmp_path / version, f"engine:{version}", strategy) for version in ("1", "2"))
    (workload,) = run("diff", old, new, "-o", "json").json["workloads"]
    assert (
        sorted(entry["name"] for entry in workload["components"] if entry["verdict"] == "RESTART") == restarts
    )


def test_text_names_renames_and_json_keeps_its_older_path(tmp_path):
    specs = ROOT / "examples/06-graph-by-requests/specs"
    (tmp_path / "assist.yaml").write_bytes((specs / "assist.yaml").read_bytes())
    assert "policy/renames: not accepted → Accepted" in run("diff", tmp_path, specs).out
    assert '"policy/renamesGraph"' in run("diff", tmp_path, specs, "-o", "json").out

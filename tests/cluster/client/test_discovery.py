"""A kind that the server lacks costs no new discovery in each pass, and is found once it is installed."""

import json
from contextlib import closing

import pytest

from gitops_rollout.api.errors import NotServed
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.reader import KubernetesCluster
from tests.manual.clusters import define_kind


def test_missing_kind_keeps_the_discovery_cache_until_it_is_installed(server, tmp_path):
    (tmp_path / "kubeconfig").write_text(json.dumps(server.kubeconfig()))
    settings = ClusterSettings(context="test", kubeconfig=str(tmp_path / "kubeconfig"))

    def list_in_new_pass(api_version, kind):
        with closing(KubernetesCluster(settings, tmp_path, 60)) as cluster:
            return cluster.listed(api_version, kind, "default", {})

    list_in_new_pass("apps/v1", "ControllerRevision")
    for api_version in ("late.example.com/v1", "batch/v1"):
        with pytest.raises(NotServed):
            list_in_new_pass(api_version, "Widget")
    assert "controllerrevisions" in (tmp_path / "discovery.json").read_text()

    define_kind(server, "late.example.com/v1", "Widget")
    assert list_in_new_pass("late.example.com/v1", "Widget") == ()
    define_kind(server, "late.example.com/v1", "Gadget")
    assert list_in_new_pass("late.example.com/v1", "Gadget") == ()


def test_reader_of_the_cache_never_meets_a_half_written_file(server, tmp_path):
    (tmp_path / "kubeconfig").write_text(json.dumps(server.kubeconfig()))
    settings = ClusterSettings(context="test", kubeconfig=str(tmp_path / "kubeconfig"))
    with closing(KubernetesCluster(settings, tmp_path, 60)) as cluster:
        cluster.listed("v1", "Pod", "default", {})
        before = (tmp_path / "discovery.json").read_text()
        with (tmp_path / "discovery.json").open() as reader:
            cluster.listed("batch/v1", "Job", "default", {})
            is_intact = reader.read() == before
    assert is_intact

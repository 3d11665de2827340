"""Fixtures for a cluster of its own, because the scheduler would compete with the other tests' kubelet."""

from contextlib import closing

import pytest

from tests.servers import prometheus
from tests.upstream.environment import open_environment
from tests.upstream.full_cluster.nodes import Nodes, SlowKubelet, scheduling
from tests.upstream.full_cluster.serving import ServingJourney
from tests.upstream.kthena import Release, serve_kthena


@pytest.fixture(scope="module")
def kthena(tmp_path_factory):
    folder = tmp_path_factory.mktemp("kthena")
    with (
        serve_kthena(folder, Release.from_environment(), "resourcequota") as installed,
        scheduling(installed.server, folder),
    ):
        yield installed


@pytest.fixture
def journey(kthena, tmp_path):
    with (
        closing(Nodes(kthena.server)) as nodes,
        prometheus.serve(tmp_path, {}) as metrics_url,
        open_environment(kthena, tmp_path, SlowKubelet) as environment,
    ):
        yield ServingJourney(environment, nodes, metrics_url)

import pytest

from tests.cluster.autoscaling.scenario import AutoscaledScenario
from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import KthenaPlayers
from tests.servers.autoscaling import running_hpa_controller
from tests.servers.crds import KTHENA, install_crds


@pytest.fixture(scope="package")
def hpa_controller(server, tmp_path_factory):
    install_crds(server, KTHENA)
    with running_hpa_controller(server, tmp_path_factory.mktemp("hpa")):
        yield


@pytest.fixture
def start(server, hpa_controller, tmp_path):
    """Return a function that commits a scenario's files. The output is synced as Flux does, or applied."""

    def start_scenario(files=None, *, routed=False, apply=False):
        stage = stage_example(server, tmp_path, "07-parallel", apply=apply)
        stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
        stage.players = [KthenaPlayers(stage)]
        return AutoscaledScenario(stage, files, routed=routed)

    return start_scenario

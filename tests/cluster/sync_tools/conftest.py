"""Each test runs with both stand-ins, and with the real tools if CONTRIBUTING.md's variables name them."""

from contextlib import ExitStack

import pytest

from tests.cluster.sync_tools.environment import open_environment
from tests.servers.api_server import serve
from tests.servers.crds import KTHENA, ROUTES, install_crds
from tests.servers.sync_tools import real_controllers, run_sync_tool


@pytest.fixture(scope="package", params=["flux", "argocd", "real-flux", "real-argocd"])
def tool(request, tmp_path_factory):
    """A sync tool on an API server of its own, because it acts on every namespace."""
    name, real = request.param.removeprefix("real-"), request.param.startswith("real-")
    if real:
        real_controllers.read_crds(name)  # skips before the server starts
    folder = tmp_path_factory.mktemp(request.param)
    with ExitStack() as stack:
        server = stack.enter_context(serve(folder))
        install_crds(server, KTHENA, *ROUTES)
        running = stack.enter_context(run_sync_tool(name, server, folder, real=real))
        if name == "argocd":
            stack.enter_context(server.collecting(folder))
        yield running


@pytest.fixture
def environment(tool, tmp_path):
    with open_environment(tool, tmp_path) as opened:
        yield opened

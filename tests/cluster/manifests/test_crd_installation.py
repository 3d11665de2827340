"""Test the installation of CRDs on the API servers of the tests."""

from contextlib import ExitStack, nullcontext

import pytest

from tests.servers import api_server
from tests.servers.crds import MODEL_ROUTES, install_crds
from tests.servers.ports import reserve_port


@pytest.mark.slow
def test_server_on_the_port_of_an_earlier_one_gets_its_crds(tmp_path_factory, monkeypatch):
    with ExitStack() as stack:
        ports = iter([stack.enter_context(reserve_port()) for _ in range(3)] * 2)
        monkeypatch.setattr(api_server, "reserve_port", lambda: nullcontext(next(ports)))
        for _ in range(2):
            with api_server.serve(tmp_path_factory.mktemp("server")) as server:
                install_crds(server, *MODEL_ROUTES)
                assert server.ask("GET", "/apis/networking.serving.volcano.sh").status == 200

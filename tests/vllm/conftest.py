"""The launcher that all tests on real vLLM share."""

import pytest

from tests.vllm.servers import open_launcher


@pytest.fixture(scope="session")
def vllm(tmp_path_factory):
    with open_launcher(tmp_path_factory.mktemp("vllm")) as launcher:
        yield launcher

"""Fixtures that run the real Kthena. CONTRIBUTING.md lists the environment variables that they need."""

import pytest

from tests.upstream.environment import open_environment
from tests.upstream.kthena import Release, serve_kthena


@pytest.fixture(scope="session")
def kthena(tmp_path_factory):
    with serve_kthena(tmp_path_factory.mktemp("kthena"), Release.from_environment()) as installed:
        yield installed


@pytest.fixture
def environment(kthena, tmp_path):
    with open_environment(kthena, tmp_path) as opened:
        yield opened

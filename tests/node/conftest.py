import pytest

from tests.node.cluster import serve_node


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    with serve_node(tmp_path_factory.mktemp("node")) as started:
        yield started

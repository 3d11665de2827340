from functools import partial

import pytest

from tests.abort.outage.canary import Canary
from tests.servers import prometheus


@pytest.fixture
def new_canary(server, tmp_path):
    (tmp_path / "prometheus").mkdir()
    with prometheus.serve(tmp_path / "prometheus", {}) as url:
        yield partial(Canary, server, tmp_path, url)

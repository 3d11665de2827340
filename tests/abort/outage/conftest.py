from contextlib import ExitStack
from functools import partial

import pytest

from tests.abort.outage.canary import Canary
from tests.abort.outage.installation import Installation
from tests.journeys import exporter
from tests.servers import prometheus


@pytest.fixture
def new_canary(server, tmp_path):
    (tmp_path / "prometheus").mkdir()
    with prometheus.serve(tmp_path / "prometheus", {}) as url:
        yield partial(Canary, server, tmp_path, url)


@pytest.fixture
def start(tmp_path, monkeypatch):
    monkeypatch.setattr(exporter, "SCRAPE_SECONDS", 1)
    with ExitStack() as stack:
        yield lambda tool, route="HTTPRoute": Installation(stack, tmp_path, tool, route)

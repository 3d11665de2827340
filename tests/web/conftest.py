"""A page to look at."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cli.shell import made
from tests.passes.specs import policy, serving
from tests.web.served import Served, serving_page

HOSTILE = "'<b>'"


@pytest.fixture(scope="module")
def page(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    """One rollout half way in, one at rest whose image is hostile, one that is refused."""
    team = made(Path(tmp_path_factory.mktemp("page")))
    calm = serving("calm", HOSTILE)
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps"), "calm.yaml": calm})
    team("once")
    team.commit(
        {"chat.yaml": serving(image="engine:2", policy="steps"), "bad.yaml": serving("bad", replicas=-1)}
    )
    team("once")
    team("gate", "approve", "ms/chat", "-n", "serving")
    team("once")
    with serving_page(team) as served:
        yield served

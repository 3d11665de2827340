"""Fixtures that run a test on a real Gitea, on the GitHub and GitLab fakes, and on an optional external
forge.
"""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.forge.support import gitea_testbed
from tests.forge.support.external_testbed import EXTERNAL_FORGE_CONFIGURED, on_external_forge
from tests.forge.support.fake_testbeds import on_github, on_gitlab
from tests.forge.support.team import Team, create_team
from tests.forge.support.testbed import ForgeTestbed


@pytest.fixture(params=["gitea", "github", "gitlab", *(["real"] if EXTERNAL_FORGE_CONFIGURED else [])])
def ground(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[ForgeTestbed]:
    """A fresh repository on each forge, with the service's client and helpers that act as users."""
    with ExitStack() as stack:
        testbed: ForgeTestbed
        match request.param:
            case "gitea":
                testbed = gitea_testbed.create_testbed(request.getfixturevalue("populated"), tmp_path)
            case "github":
                testbed = stack.enter_context(on_github(tmp_path))
            case "gitlab":
                testbed = stack.enter_context(on_gitlab(tmp_path))
            case "real":
                testbed = stack.enter_context(on_external_forge(tmp_path))
            case other:
                raise ValueError(other)
        stack.callback(testbed.forge.close)
        yield testbed


@pytest.fixture
def asked(ground: ForgeTestbed, tmp_path: Path) -> Team:
    """A team with an open gate pull request for the first step of chat to `vllm:2`."""
    created = create_team(ground, tmp_path)
    created.offer("vllm:2")
    return created

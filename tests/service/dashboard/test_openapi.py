"""Fuzz the dashboard's API with schemathesis and check every response against its OpenAPI description."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import schemathesis.openapi
from hypothesis import given
from schemathesis.generation.case import Case

from tests.cli.shell import create_team
from tests.drawn import drawn
from tests.reconcile.support.specs import policy, serving
from tests.service.dashboard_server import DashboardServer, serve_dashboard

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def page(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DashboardServer]:
    team = create_team(Path(tmp_path_factory.mktemp("fuzzed")))
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps")})
    team("once")
    with serve_dashboard(team) as served:
        yield served


EXISTING_ROLLOUT = {"pipeline": "default", "namespace": "serving", "kind": "ms", "name": "chat"}


@pytest.mark.parametrize(
    "path", ["/api/v1/rollouts", "/api/v1/rollouts/{pipeline}/{namespace}/{kind}/{name}"]
)
def test_every_response_matches_the_openapi_description(page: DashboardServer, path: str) -> None:
    schema = schemathesis.openapi.from_url(f"{page.url}/api/v1/openapi.json")

    @drawn(200)
    @given(schema[path]["GET"].as_strategy())
    def asked(case: Case[Any]) -> None:
        case.call_and_validate()
        if case.path_parameters:
            case.path_parameters = EXISTING_ROLLOUT
            case.call_and_validate()

    asked()

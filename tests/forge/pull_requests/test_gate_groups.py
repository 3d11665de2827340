"""With `gateGroup`, one pull request covers the same step of many workloads."""

from pathlib import Path

import pytest

from gitops_rollout.api.pull_request import PullRequest
from tests.forge.support.team import Team, create_team
from tests.forge.support.testbed import MEL, ForgeTestbed
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import image

pytestmark = pytest.mark.slow

NAMES = ("chat", "code", "draw")


@pytest.fixture
def fleet(ground: ForgeTestbed, tmp_path: Path) -> Team:
    """Three workloads that get a new image from the same commit."""
    created = create_team(ground, tmp_path)
    created.configure(gate_group=True)
    for engine in ("vllm:1", "vllm:2"):
        created.commit({f"specs/{name}.yaml": serving(name, engine, policy="steps") for name in NAMES})
        created.settle()
    return created


def merge_open_request(fleet: Team) -> PullRequest:
    """Merge the only open pull request, and return it."""
    request = fleet.request()
    fleet.on.merge(MEL, request.number)
    fleet.settle()
    return request


def test_group_has_one_pull_request_per_step(fleet: Team) -> None:
    first = merge_open_request(fleet)
    assert first.content.title == "3 workloads (test), step 1: vllm 2"
    assert "| serving/code | 1/3: 1 of 4 groups → vllm 2 |" in first.content.body
    assert "\n- vllm:1\n+ vllm:2\n```" in first.content.body
    assert f"Previous gate: {fleet.link(first.number)}" in fleet.request().content.body
    assert {image(fleet, name=name) for name in NAMES} == {"vllm:2"}
    with fleet.open() as pipeline:
        shown = {workload.pull_request_url for workload in pipeline.status(fleet.now).workloads}
    assert shown == {fleet.request().url}


def test_command_applies_to_every_workload_of_the_group(fleet: Team) -> None:
    merge_open_request(fleet)
    fleet.on.comment(MEL, fleet.request().number, "/rollout abort")
    fleet.settle()
    assert {image(fleet, name=name) for name in NAMES} == {"vllm:1"}


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_command_can_select_one_workload_of_the_group(fleet: Team) -> None:
    first = merge_open_request(fleet)
    fleet.on.comment(MEL, first.number, "/rollout abort ms/code -n serving too slow")
    fleet.settle()
    assert [image(fleet, name=name) for name in NAMES] == ["vllm:2", "vllm:1", "vllm:2"]


def test_closing_the_pull_request_declines_every_workload(fleet: Team) -> None:
    fleet.on.shut(MEL, fleet.request().number)
    fleet.settle()
    assert (fleet.gates(), fleet.requests()) == ([], [])

"""`PolicySender` against local reference routers, with an in-memory output branch."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from copy import replace
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.router_settings import RouterAuth, RouterMode, RouterSettings
from gitops_rollout.api.policy.strategy import ReleaseGroup
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.observe.routing.router_acknowledgements import RouterReplies
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.router.client.http_client import HttpRouters
from gitops_rollout.router.client.policy_sender import PolicySender
from gitops_rollout.router.reference.listeners import Ports
from tests.planner.support.managed_routers import MANAGED_POLICY, ManagedStage, attached
from tests.planner.support.stage import ROOT
from tests.router.conftest import StartRouter
from tests.router.engines import register_worker, running_engine
from tests.router.harness import TOKEN, RouterHarness, listening_socket

pytestmark = pytest.mark.anyio


@dataclass
class SenderHarness:
    """A graph with managed routers, a fake pod listing, and a way to run the sender."""

    graph: ManagedStage
    credentials: Path
    pods: dict[str, Object] = field(default_factory=dict)
    meanwhile: Callable[[], object] = lambda: None
    """A hook that runs whenever the pods are listed."""

    def shown(self, namespace: str, labels: Mapping[str, str]) -> Sequence[Object]:
        self.meanwhile()
        assert (namespace, bool(labels)) == ("serving", True)
        return [*self.pods.values()]

    def pod(self, name: str, address: str, start: int = 1, status: Object | None = None) -> None:
        """Add a router pod to the listing. A new `start` number simulates a container restart."""
        listed: Object = {"containerID": f"containerd://{name}-{start}"}
        self.pods[name] = {
            "metadata": {"name": name, "uid": f"uid-{name}"},
            "status": {"phase": "Running", "podIP": address, "containerStatuses": [listed], **(status or {})},
        }

    @property
    def state(self) -> State:
        head = self.graph.head()
        assert isinstance(head, PublishedState)
        return head.file.state

    async def told(self) -> RouterReplies | None:
        """Run the sender once and return the routers' replies."""
        routers = HttpRouters(self.credentials, timeout_seconds=60)
        sender = PolicySender(self.graph.line, OutputSettings(url="", root=ROOT), self.shown, routers)
        await asyncio.to_thread(sender.send)
        return sender.replies.get(self.graph.key)

    async def acknowledged(self) -> tuple[Answer, str]:
        """Run the sender once and return whether the policy is acknowledged, with the reason."""
        seen, policy = await self.told(), self.state.routerPolicy
        assert seen is not None
        assert policy is not None
        result = seen.check_acknowledged(policy)
        return result.answer, result.description


@pytest.fixture
async def harness(tmp_path: Path) -> SenderHarness:
    """A stable graph whose route is attached."""
    folder = tmp_path / "routers" / "serving"
    folder.mkdir(parents=True)
    (folder / "token").write_text(TOKEN)
    return SenderHarness(attached(), tmp_path / "routers")


@pytest.fixture
def routers(staged: StartRouter, harness: SenderHarness) -> Callable[..., RouterHarness]:
    """Start routers of the stable revision, each on its own loopback address and all on the same port."""
    port = 0

    def start(name: str, address: str) -> RouterHarness:
        nonlocal port
        control = listening_socket(address, port)
        port = control.getsockname()[1]
        terms = RouterSettings(mode=RouterMode.MANAGEMENT_API, port=port, auth=RouterAuth(token_file="token"))
        if harness.graph.policy == MANAGED_POLICY:
            harness.graph.policy = replace(MANAGED_POLICY, router_policy=terms)
            harness.graph.run(times=2)
        harness.pod(name, address)
        return staged(
            revision=harness.state.stable, ports=Ports(listening_socket(), control, linger_seconds=0)
        )

    return start


@pytest.fixture
async def told(harness: SenderHarness, routers: Callable[..., RouterHarness]) -> AsyncIterator[SenderHarness]:
    """The `harness` fixture plus two routers, each with a registered worker."""
    async with running_engine() as engine:
        for name, address in (("one", "127.0.0.1"), ("other", "127.0.0.2")):
            await register_worker(routers(name, address), engine, harness.state.stable)
        yield harness


async def test_policy_is_sent_to_every_router_that_a_pool_selects(told: SenderHarness) -> None:
    assert await told.acknowledged() == (Answer.YES, "all 2 routers acknowledged version 1")


async def test_policy_published_while_listing_pods_is_the_one_sent(told: SenderHarness) -> None:
    group = replace(
        told.graph.policy or MANAGED_POLICY,
        release_groups=(ReleaseGroup(name="chat", components=("Frontend", "Prefill", "Decode")),),
    )

    def another_service_is_faster() -> None:
        told.meanwhile = lambda: None
        told.graph.policy = group
        told.graph.run(times=3)

    told.meanwhile = another_service_is_faster
    assert await told.acknowledged() == (Answer.YES, "all 2 routers acknowledged version 2")


@pytest.mark.parametrize(
    ("status", "answer", "why"),
    [
        ({"podIP": ""}, Answer.UNKNOWN, "third has not acknowledged version 1: it has no address yet"),
        (
            {"podIP": "127.0.0.3"},
            Answer.UNKNOWN,
            "third has not acknowledged version 1: it cannot be reached",
        ),
        ({"phase": "Failed"}, Answer.YES, "all 2 routers"),
    ],
)
async def test_unreachable_router_blocks_acknowledgement_unless_its_pod_failed(
    told: SenderHarness, status: Object, answer: Answer, why: str
) -> None:
    told.pod("third", "", status=status)
    actual, reason = await told.acknowledged()
    assert (actual, reason[: len(why)]) == (answer, why)


async def test_a_router_that_started_meanwhile_has_acknowledged_nothing(told: SenderHarness) -> None:
    asked = iter(range(9))

    def restarts() -> None:
        if next(asked) == 1:
            told.pod("one", "127.0.0.1", start=2)

    told.meanwhile = restarts
    assert await told.acknowledged() == (
        Answer.UNKNOWN,
        "one has not acknowledged version 1: it has just started",
    )


async def test_a_router_without_workers_refuses_and_says_why(
    harness: SenderHarness, routers: Callable[..., RouterHarness]
) -> None:
    routers("alone", "127.0.0.1")
    stable = harness.state.stable
    why = f"alone has not acknowledged version 1: no worker is available for role worker of {stable}"
    assert await harness.acknowledged() == (Answer.NO, why)


async def test_observation_acknowledges_only_the_version_that_routers_hold(told: SenderHarness) -> None:
    policy = told.state.routerPolicy
    assert policy is not None
    for bound in (policy, replace(policy, version=policy.version + 1)):
        seen = await told.told()
        assert seen is not None
        observation = seen.observation(bound)
        held = observation.answer_to(Fact(FactType.ACKNOWLEDGED, str(bound.version)))
        assert (held is Answer.YES, observation.policy_version, observation.policy_refused) == (
            bound == policy,
            1,
            False,
        )


async def test_unavailable_cluster_yields_no_replies(told: SenderHarness) -> None:
    def silent() -> None:
        raise ClusterUnavailable("it does not answer")

    told.meanwhile = silent
    assert await told.told() is None

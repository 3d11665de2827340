"""Delivery of router policies with two concurrent writers, branch rewinds and router restarts."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import mapping
from gitops_rollout.output.render.workload import render_router_policy
from gitops_rollout.planner.routers import router_policy
from gitops_rollout.planner.routers.delivery import (
    RouterAnswer,
    check_acknowledged,
    highest_reported_version,
    is_policy_refused,
    policy_to_send,
)
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.model import Fence, RolloutFile, State
from gitops_rollout.planner.state.rollout_file import NAME, render_fenced_folder, serialize_rollout_file
from gitops_rollout.planner.state.router_bindings import (
    ROUTER_POLICY_PATH,
    Binding,
    Bindings,
    RouterPolicy,
    router_policy_digest,
)
from tests.drawn import drawn
from tests.planner.support.graphs import KEY
from tests.planner.support.managed_routers import Router, attached

POLICY = RouterPolicy(2, "digest")


@cache
def initial_state() -> State:
    return attached().state


def files_of(state: State) -> dict[str, bytes]:
    file = RolloutFile(KEY, Fence(state.seq, ""), None, state, "")
    return render_fenced_folder(serialize_rollout_file(file), state.seq, render_router_policy(state))


def with_binding(state: State, image: str, reported_: int = 0) -> State:
    """Return the next state, with a new policy version that binds the routers of `image`."""
    bound = Bindings.build("serving", Binding(state.stable, {}), [Binding(image, {"worker": image})])
    policy, bindings = router_policy.next_version(state, bound, reported_)
    return replace(state, routerPolicy=policy, bindings=bindings, seq=state.seq + 1)


@dataclass
class DeliverySimulation:
    """A branch, two routers, and writers that can be interleaved at every effect."""

    heads: list[dict[str, bytes]] = field(default_factory=lambda: [files_of(initial_state())])
    states: dict[bytes, State] = field(
        default_factory=lambda: {files_of(initial_state())[NAME]: initial_state()}
    )
    routers: list[Router] = field(default_factory=lambda: [Router("a", "rA"), Router("b", "rB")])
    sent: list[tuple[int, bytes]] = field(default_factory=list)
    count: int = 0

    @property
    def head(self) -> dict[str, bytes]:
        return self.heads[-1]

    @property
    def policy(self) -> RouterPolicy:
        policy = self.states[self.head[NAME]].routerPolicy
        assert policy is not None
        return policy

    def writer(self) -> Iterator[None]:
        """Loop forever: read, plan, commit by compare-and-swap, and send. Yields between effects."""
        answers: list[RouterAnswer] = []
        while True:
            read = self.head
            yield
            self.count += 1
            after = with_binding(
                self.states[read[NAME]], f"r{self.count}", highest_reported_version(answers) or 0
            )
            yield
            if self.head is read:
                files = files_of(after)
                self.states[files[NAME]] = after
                self.heads.append(files)
            yield
            answers = []
            for router in self.routers:
                payload = policy_to_send(KEY, self.head)
                yield
                if payload is not None:
                    self.sent.append(payload)
                    answers.append(router.put(*payload))
                yield

    def rewind(self, by: int) -> None:
        self.heads = self.heads[: max(1, len(self.heads) - by)]

    def tell(self) -> list[RouterAnswer]:
        payload = policy_to_send(KEY, self.head)
        assert payload is not None
        return [router.put(*payload) for router in self.routers]


moves = st.lists(
    st.tuples(st.sampled_from(["one", "one", "other", "other", "rewind", "restart"]), st.integers(0, 3)),
    max_size=60,
)


@drawn(60)
@given(moves)
def test_router_never_accepts_an_older_version_or_a_second_body(made: list[tuple[str, int]]) -> None:
    world = simulate(made)
    for router in world.routers:
        for (boot, version, raw), (later, above, other) in pairwise(router.accepted):
            if boot == later:
                assert version < above or (version, raw) == (above, other)


@drawn(60)
@given(moves)
def test_acknowledged_policy_is_the_one_on_the_branch(made: list[tuple[str, int]]) -> None:
    world = simulate(made)
    selected = {router.pod: str(router.boot) for router in world.routers}
    if check_acknowledged(world.tell(), selected, world.policy) is Answer.YES:
        assert all(router.body == json.loads(world.head[ROUTER_POLICY_PATH]) for router in world.routers)


@drawn(60)
@given(moves)
def test_only_committed_policies_are_sent(made: list[tuple[str, int]]) -> None:
    world = simulate(made)
    held = {files[ROUTER_POLICY_PATH] for files in map(files_of, world.states.values())}
    assert {raw for _, raw in world.sent} <= held


@drawn(60)
@given(moves)
def test_routers_converge_on_the_policy_of_the_branch(made: list[tuple[str, int]]) -> None:
    world = simulate(made)
    for _ in range(2):
        answers = world.tell()
        if (highest_reported_version(answers) or 0) > world.policy.version or is_policy_refused(
            answers, world.policy
        ):
            state = world.states[world.head[NAME]]
            after = with_binding(state, "last", highest_reported_version(answers) or 0)
            world.states[files_of(after)[NAME]] = after
            world.heads.append(files_of(after))
    assert all(router.body == json.loads(world.head[ROUTER_POLICY_PATH]) for router in world.routers)


def simulate(made: list[tuple[str, int]]) -> DeliverySimulation:
    world = DeliverySimulation()
    writers = {"one": world.writer(), "other": world.writer()}
    for name, number in made:
        if name in writers:
            next(writers[name])
        elif name == "rewind":
            world.rewind(number)
        else:
            world.routers[number % 2].restart()
    return world


def test_late_writer_cannot_downgrade_a_router() -> None:
    old = files_of(with_binding(initial_state(), "rB"))
    new = files_of(with_binding(with_binding(initial_state(), "rB"), "rC"))
    router = Router("a", "rA")
    router.put(*sent_of(new))
    assert router.put(*sent_of(old)).version == sent_of(new)[0]


def sent_of(files: dict[str, bytes]) -> tuple[int, bytes]:
    payload = policy_to_send(KEY, files)
    assert payload is not None
    return payload


def test_reformatted_policy_is_still_sent() -> None:
    files = files_of(initial_state())
    spelled = json.dumps(json.loads(files[ROUTER_POLICY_PATH])).encode()
    assert sent_of({**files, ROUTER_POLICY_PATH: spelled}) == (1, spelled)


@pytest.mark.parametrize(
    "broken",
    [
        lambda files: {**files, ROUTER_POLICY_PATH: files[ROUTER_POLICY_PATH].replace(b'"1"', b'"2"')},
        lambda files: {**files, ROUTER_POLICY_PATH: b"{"},
        lambda files: {NAME: files[NAME]},
        lambda files: {ROUTER_POLICY_PATH: files[ROUTER_POLICY_PATH]},
        lambda files: {**files, NAME: files[NAME].replace(b"version: 1", b"version: 2")},
        lambda files: {},
    ],
)
def test_policy_that_differs_from_the_rollout_file_is_never_sent(broken) -> None:  # type: ignore[no-untyped-def]
    assert policy_to_send(KEY, files_of(initial_state()))
    assert policy_to_send(KEY, broken(files_of(initial_state()))) is None


def answer(pod: str, boot: str = "1", version: int = 2, **other: object) -> RouterAnswer:
    return RouterAnswer(pod, boot, version, str(other.get("digest", "digest")), bool(other.get("refused")))


@pytest.mark.parametrize(
    ("answers", "selected", "said"),
    [
        ([answer("a"), answer("b")], {"a": "1", "b": "1"}, Answer.YES),
        ([answer("a"), answer("b"), answer("gone", version=1)], {"a": "1", "b": "1"}, Answer.YES),
        ([answer("a")], {"a": "1", "new": "1"}, Answer.UNKNOWN),
        ([answer("a")], {"a": "2"}, Answer.UNKNOWN),
        ([answer("a"), answer("a", "2")], {"a": "2"}, Answer.YES),
        ([answer("a", digest="other")], {"a": "1"}, Answer.UNKNOWN),
        ([answer("a", version=1), answer("b")], {"a": "1", "b": "1"}, Answer.NO),
        ([answer("a", version=3)], {"a": "1"}, Answer.NO),
        ([answer("a", refused=True)], {"a": "1"}, Answer.NO),
        ([answer("a")], {}, Answer.UNKNOWN),
        ([], {"a": "1"}, Answer.UNKNOWN),
    ],
)
def test_every_selected_pod_must_acknowledge_since_its_last_start(
    answers: list[RouterAnswer], selected: dict[str, str], said: Answer
) -> None:
    assert check_acknowledged(answers, selected, POLICY) is said


def test_versions_rise_above_whatever_any_router_reports() -> None:
    policy = with_binding(initial_state(), "rB", 41).routerPolicy
    assert policy is not None
    assert policy.version == 42
    assert policy.digest == router_policy_digest(
        mapping(json.loads(files_of(with_binding(initial_state(), "rB", 41))[ROUTER_POLICY_PATH]))
    )

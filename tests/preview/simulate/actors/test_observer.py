"""The simulated cluster observer: faults may hide facts, but never produce a false yes."""

from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, Answer, Fact, FactType
from gitops_rollout.preview.simulate.actors.observer import SimulatedObserver, observe_world
from gitops_rollout.preview.simulate.faults import Faults
from tests.drawn import drawn
from tests.preview.simulate.support.runs import simulate_until_traffic

WORLD = simulate_until_traffic("new-graph-observed", 3).world


def observer_with_faults(faults: str, seed: int) -> SimulatedObserver:
    WORLD.faults, WORLD.seed = Faults.parse(faults), seed
    return SimulatedObserver(WORLD)


def test_manual_proof_observes_nothing() -> None:
    assert SimulatedObserver(simulate_until_traffic("new-graph", 3).world).observe() == EMPTY_OBSERVATION


def test_without_faults_every_fact_is_observed() -> None:
    seen, state = observer_with_faults("none", 0).observe(), WORLD.snapshot.state
    assert (seen, state is not None) == (observe_world(WORLD), True)
    assert {seen.answer_to(Fact(about)) for about in (FactType.LIVE, FactType.ACCEPTED)} == {Answer.YES}


@given(seed=st.integers(0, 2**32))
@drawn(20, derandomize=True)
def test_hidden_fact_types_stay_hidden(seed: int) -> None:
    observer = observer_with_faults("unknown-facts", seed)
    assert len({repr(observer.observe()) for _ in range(5)}) == 1
    kinds = {fact.type for fact in observer.observe().answers}
    assert all(
        (fact.type in kinds) == (fact in observer.observe().answers) for fact in observe_world(WORLD).answers
    )


@given(seed=st.integers(0, 2**32))
@drawn(20, derandomize=True)
def test_flapping_gives_no_false_yes_and_no_routable_count(seed: int) -> None:
    seen, real = observer_with_faults("flapping", seed).observe(), observe_world(WORLD)
    assert all(
        real.answer_to(fact) is Answer.YES for fact, answer in seen.answers.items() if answer is Answer.YES
    )
    flapped = {
        fact.subject
        for fact in real.answers
        if fact.type is FactType.ROUTABLE and seen.answer_to(fact) != real.answer_to(fact)
    }
    assert not flapped & seen.serving_replicas.keys()

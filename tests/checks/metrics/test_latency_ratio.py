"""`maxRatio` limits latencies, wherever the edges of the histogram's buckets lie."""

from math import inf

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import SUBJECT, parse_check
from tests.bench.traffic.series import ITL_EDGES, TTFT_EDGES

SECONDS = st.integers(-70, 30).map(lambda power: 1.1**power)
EDGES = st.sampled_from([TTFT_EDGES, ITL_EDGES]) | st.sets(SECONDS, min_size=1).map(lambda some: {*some, 100})


def histogram(latencies, edges, *, tokens=1, has_sum=True):
    """Return one slice's values. `latencies` are pairs of the seconds per token and a number of steps."""
    steps = sum(count for _, count in latencies)
    values = {("requests", ""): steps, ("generated_tokens", ""): steps + steps * tokens}
    for edge in (*edges, inf):
        values["buckets", str(edge)] = sum(count for seconds, count in latencies if seconds * tokens <= edge)
    if has_sum:
        values["latency_sum", ""] = sum(seconds * tokens * count for seconds, count in latencies)
    return values


def judge(preset, ratio, candidate, stable):
    def query(text, moments):
        return [
            Series({"part": part, "le": edge}, tuple((moment.timestamp(), value) for moment in moments))
            for (part, edge), value in (stable if '"old"' in text else candidate).items()
            if f'"part", "{part}"' in text
        ]

    check = parse_check(f"{{preset: {preset}, maxRatio: {ratio}}}")
    return evaluate_check(check, Soak(SUBJECT, (), 600, 0, 0, 720), query)


@given(
    groups=st.lists(st.tuples(SECONDS, st.integers(50, 2000), st.floats(0.3, 0.999)), min_size=1, max_size=6),
    edges=st.tuples(EDGES, EDGES),
    ratio=st.sampled_from([1.1, 1.5, 3]),
    tokens=st.none() | st.tuples(st.sampled_from([1, 1.7]), st.sampled_from([1, 3])),
    has_sum=st.booleans(),
)
@example([(0.024, 100, 0.75)], (ITL_EDGES, ITL_EDGES), 1.5, (1, 1), True)
@example([(0.099, 100, 0.7)], (TTFT_EDGES, TTFT_EDGES), 1.5, None, False)
def test_latencies_that_are_all_within_the_ratio_pass(groups, edges, ratio, tokens, has_sum):
    own_tokens, stable_tokens = tokens or (1, 1)
    slower = [(seconds * ratio * part, count) for seconds, count, part in groups]
    candidate = histogram(slower, edges[0], tokens=own_tokens, has_sum=has_sum)
    stable = histogram([group[:2] for group in groups], edges[1], tokens=stable_tokens, has_sum=has_sum)
    finding = judge("itl" if tokens else "ttft", ratio, candidate, stable)
    assert finding.answer == "yes", finding.description
    assert ("means not compared" in finding.description) != has_sum


@pytest.mark.parametrize(("preset", "edges"), [("ttft", TTFT_EDGES), ("itl", ITL_EDGES)])
@pytest.mark.parametrize("base", [0.008, 0.023, 0.03, 0.06, 0.11, 0.24, 0.6, 1.1])
def test_slow_tail_fails_although_the_mean_is_within_the_ratio(preset, edges, base):
    usual = [(base, 85), (1.5 * base, 15)]
    finding = judge(preset, 1.5, histogram([*usual, (8 * base, 5)], edges), histogram(usual, edges))
    assert (finding.answer, " took over " in finding.description) == ("no", True), finding.description

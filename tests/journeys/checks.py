"""Run a journey and check its outcome, capacity and number of commits."""

from contextlib import ExitStack

from tests.journeys.cases import REPLICAS
from tests.journeys.exporter import Exporter
from tests.journeys.journey import NEW, OLD, is_worker, version
from tests.servers import prometheus
from tests.servers.crds import graph_crd_with_partitions


def expected_failure(case):
    """Return the reason for which the candidate must be rolled back, or None if it must finish."""
    reasons = {"never-ready": "progress deadline", "crash-loop": "is unhealthy"}
    if case.checks:
        reasons |= {"slow": "check ttft", "erroring": "check errors"}
    return reasons.get(case.fate)


def lowest_capacity(case):
    """Return the number of ready, reachable workers below which the journey must never fall."""
    if case.fate == "stable-down":
        return 0
    if case.fate == "crash-loop" and case.soak:
        # Pods that were Ready have replaced stable ones, as far as the first step allows.
        return REPLICAS if case.is_parallel else REPLICAS // 2
    if case.route and not case.is_parallel:
        return REPLICAS // 2  # the first step's replicas get traffic only when all of them are ready
    return REPLICAS - (not case.is_parallel) - (case.fate == "blip")  # maxUnavailable is 1


def most_commits(case):
    """Return the commits that a journey may take, merges included."""
    # A step publishes replicas and records that they serve. It may be merged, move traffic and shrink stable.
    per_step = 2 + (not case.automatic) + case.route + (case.route or case.is_parallel)
    # An interruption pauses and resumes the soak, and restores the traffic.
    interruptions = {"blip": 1, "crash-loop": 3}.get(case.fate, 0) * (2 + case.route)
    steps = per_step + 1 if expected_failure(case) else per_step * case.steps
    diversion = case.fate == "stable-down" and case.route  # the candidate takes over stable's traffic
    # An old graph's frontends stop before its workers, and its Service then passes to the new graph.
    retirement = 2 * (case.is_graph and case.is_parallel and case.route and not expected_failure(case))
    # With a route, the first step in place has a second round, with its own replicas and traffic.
    rounds = 2 * (case.route and not case.is_parallel and not case.is_graph)
    return 2 + steps + rounds + interruptions + diversion + retirement  # the offer and the end


def check_journey(case, server, tmp_path, create_journey):
    with ExitStack() as stack:
        exporter = Exporter(stack.enter_context(prometheus.serve(tmp_path, {}))) if case.checks else None
        journey = create_journey(case, server, tmp_path, exporter)
        if case.strategy == "InPlace":
            stack.enter_context(graph_crd_with_partitions(server))
        journey.run()
    print("\n".join(journey.log))

    failure = expected_failure(case)
    assert journey.status.reason == ("Failed" if failure else "Stable")
    assert (failure or "all replicas are set to") in journey.status.message
    assert [version(pod) for pod in journey.pods if is_worker(pod)] == [OLD if failure else NEW] * REPLICAS
    assert journey.capacity[-1] == REPLICAS
    assert len(journey.stage.merged) == (0 if case.automatic else 1 if failure else case.steps)
    assert journey.blips == (case.fate == "blip")
    assert failure or "ProgressDeadlineExceeded" not in journey.states
    assert min(journey.capacity) >= lowest_capacity(case)
    assert journey.commits <= most_commits(case)
    if case.soak and not failure:
        assert 30 * case.steps <= journey.minutes <= 70 * case.steps

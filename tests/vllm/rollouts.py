"""Whole rollouts on real vLLM. The selected cases run side by side."""

from contextlib import ExitStack
from dataclasses import replace

import pytest

from tests.vllm import clients
from tests.vllm.fleet import Case, Fleet, Workload
from tests.vllm.script import Script
from tests.vllm.servers import SPECULATION, TOOLS

pytestmark = pytest.mark.timeout(2400)
WITH_TOOLS = Script(flags=TOOLS)
SPECULATING = Script(flags=SPECULATION, step=0.16)  # a longer step also delays the first token
EMBEDDING = Script("embedding")
GOOD = {
    "identical": Case(WITH_TOOLS, WITH_TOOLS, clients.mixed, soak="Auto"),
    # Stable's steps end just below the bucket edge of 150 ms.
    "tenth-slower": Case(candidate=Script(step=0.132)),
    "quarter-slower": Case(candidate=Script(step=0.15)),
    "speculation-on": Case(candidate=SPECULATING),
    "same-embeddings": Case(EMBEDDING, EMBEDDING, clients.embeddings),
    "quiet": Case(rate=3 / 60, soak="1m"),
    "idle": Case(rate=0, soak="Auto"),
}
CASES = GOOD | {
    "garbage": Case(candidate=Script(repeats="!")),
    "garbage-under-load": Case(candidate=Script(repeats="!", breaks_beside=2)),
    "speculation-lost": Case(SPECULATING, replace(SPECULATING, accepts_drafts=False)),
    "refused-batches": Case(
        EMBEDDING, replace(EMBEDDING, flags=("--max-model-len=128",)), clients.embeddings, context_length=128
    ),
    "refused-tools": Case(WITH_TOOLS, Script(), clients.batches_and_tools, rate=1),
}


@pytest.fixture(scope="module")
def workloads(request, vllm, server, tmp_path_factory):
    names = [item.callspec.params["name"] for item in request.session.items if item.module is request.module]
    with ExitStack() as stack:
        workloads = {}
        for name in names:
            case = CASES[name]
            old, new = stack.enter_context(vllm.serve(case.stable, case.candidate))
            workloads[name] = Workload(case, {"old": old, "new": new})
        Fleet(server, tmp_path_factory.mktemp("fleet"), workloads).roll_out()
    return workloads


@pytest.mark.parametrize("name", GOOD)
def test_a_good_revision_is_promoted(workloads, name):
    workload = workloads[name]
    assert workload.outcome == "promoted", workload.status["message"]
    assert ("low traffic: step canary" in workload.history) == (workload.case.rate < 1), workload.history
    assert workload.answers["new", 200] >= 0.9 * sum(
        count for (tag, _), count in workload.answers.items() if tag == "new"
    )


@pytest.mark.parametrize(
    ("name", "check"),
    [
        ("garbage", "probe"),
        ("garbage-under-load", "answers"),
        ("speculation-lost", "itl"),
        ("refused-batches", "errors"),
        ("refused-tools", "errors"),
    ],
)
def test_a_bad_revision_is_rolled_back(workloads, name, check):
    workload = workloads[name]
    assert workload.outcome == "rolled back", workload.status["message"]
    assert f"check {check}" in workload.status["message"]
    assert list(workload.weights) == ["old"]
    reached_users = any(tag == "new" for tag, _ in workload.answers)
    assert reached_users == (check != "probe")

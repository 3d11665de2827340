"""The production page for a prefill/decode graph with a planner, under a self-healing Argo CD.

Real: the API server and Kubernetes' controllers; Dynamo's operator with its webhooks and its chart's unedited
PodMonitors; frontends, mocker workers and the planner; Traefik, Prometheus, Gitea and Argo CD. The service
has only its generated roles. The kubelet and the Prometheus operator are stand-ins.

The load is too small to make a planner scale up, so the test raises its floor through the planner's own API.
The planner then decides, and patches its graph with the account that the operator gave it.
"""

import re
import time
from collections import Counter
from pathlib import Path

import pytest

from gitops_rollout.api.json_values import at
from tests.e2e import dynamo
from tests.e2e.stack import report
from tests.manual.conftest import guide
from tests.manual.guide import follows
from tests.manual.production import SET_UP, install
from tests.servers.gateways import GATEWAY
from tests.servers.sync_tools import argocd, real_controllers
from tests.upstream.dynamo.pods import TYPE_LABEL
from tests.upstream.dynamo.whole_stack.counts import PIN, PLANNER, WORKERS
from tests.upstream.dynamo.whole_stack.stack import start_stack
from tests.upstream.pod_process import path_from

__all__ = ["guide"]
GRAPH = Path(__file__).with_name("chat.yaml").read_text(encoding="utf-8")
FIRST, GOOD, SLOW, ABORTED = MODELS = "chat-v1", "chat-v2", "chat-v3", "chat-v4"
SHORTER = {
    "models/chat-rollout.yaml": {
        "  - {name: canary, replicas: 25%, traffic: {weight: 10}}\n": "",
        "soak: Auto": "soak: 40s",
        "warmup: 2m": "warmup: 5s",
        "probe, maxRatio: 2": "probe, maxRatio: 3",  # the slow revision must reach the metric checks
    },
    "gitops-rollout.yaml": {"interval: 30s": "interval: 10s"},
}


@pytest.fixture
def stack(request, tmp_path_factory):
    real_controllers.read_crds("argocd")  # skips before any server starts
    path_from("DYNAMO_OPERATOR")
    if not all((venv / ".installed").exists() for venv in (dynamo.VENV, dynamo.PLANNER_VENV)):
        pytest.skip("Dynamo's workers or its planner are not installed; see CONTRIBUTING.md")
    folder = tmp_path_factory.mktemp("stack")
    for model in MODELS:
        dynamo.write_model(folder / "models" / model)
    with start_stack(request.getfixturevalue("guide"), folder) as started:
        yield started


@pytest.mark.derived
@pytest.mark.slow
@pytest.mark.timeout(3600)
@follows("start/production.md", *SET_UP)
def test_no_request_mixes_revisions_and_no_count_is_reset(stack, guide):
    stack.create_repository({"models/chat.yaml": GRAPH})
    old_owner = stack.sync_folder("models", "models")
    stack.wait_for("the Application's graph runs", lambda: stack.ready(FIRST, "planner"))
    stack.wait_for("the gateway serves it", lambda: not stack.clients.ask().error, seconds=60)
    with stack.clients.sending():
        adopted = pods_of(stack)
        with stack.service(set_up(stack, guide)):
            hand_over(stack, guide, old_owner, adopted)
            roll_out_good_revision(stack)
            roll_back_slow_revision(stack)
            abort_in_the_last_step(stack, guide)
    assert_no_count_was_reset(stack)
    assert_no_request_failed_or_mixed_revisions(stack)


def set_up(stack, guide):
    """Follow the page, with two short steps and more frequent passes. Return the service's variables."""
    print(guide.run(until="protect-branch"))
    for name, edits in SHORTER.items():
        text = (guide.folder / name).read_text(encoding="utf-8")
        for old, new in edits.items():
            assert old in text
            text = text.replace(old, new)
        (guide.folder / name).write_text(text, encoding="utf-8")
    guide.shell("git commit -q -a -m Shorten")
    return install(guide, stack, stack.folder)


def hand_over(stack, guide, old_owner, adopted):
    stack.wait_for("the service has published", lambda: stack.status)
    stack.tool.refresh()  # as a webhook does; the ApplicationSets would look for the new branch in 3 minutes
    stack.tool.objects.delete(old_owner)
    stack.wait_for("the old Application is gone", lambda: not stack.tool.objects.get(old_owner))
    stack.wait_for("the generated route has replaced the team's", lambda: routes(stack) == ["chat-rollout"])
    stack.rest("Stable", FIRST)
    stack.wait_for("Argo CD has synced the output", lambda: is_synced(stack))
    print(guide.step())
    assert (counts_of(stack, FIRST), serving(pods_of(stack))) == ((1, 2), serving(adopted))

    stack.demand(FIRST, "decode", 3)
    assert_survives_a_sync(stack, FIRST, (1, 3))


def roll_out_good_revision(stack):
    push(stack, GOOD)
    advance(stack, GOOD, 50)
    stack.demand(FIRST, "prefill", 2)
    stack.demand(GOOD, "decode", 4)
    advance(stack, GOOD, 100)
    prefill, decode = counts_when_routed(stack, GOOD)
    assert (prefill, decode >= 4) == (2, True), "it takes over what both planners have added"
    stack.rest("Stable", GOOD)
    stack.demand(GOOD, "decode", 3)
    assert_survives_a_sync(stack, GOOD, (2, 3))


def roll_back_slow_revision(stack):
    push(stack, SLOW, slowdown=2.5)  # the probe fails only three times as slow an answer
    advance(stack, SLOW, 50)
    stack.demand(GOOD, "decode", 4)
    stack.rest("Failed", GOOD)
    assert re.search("check (itl|ttft)", stack.status["cause"])  # a decode worker also makes the first token
    assert max(split.weights.get(stack.graphs[SLOW], 0) for split in stack.splits) == 50
    assert counts_when_routed(stack, GOOD)[1] >= 4


def abort_in_the_last_step(stack, guide):
    stack.demand(GOOD, "decode", 4)
    push(stack, ABORTED)
    advance(stack, ABORTED, 50)
    stack.demand(GOOD, "decode", 2)  # half of the traffic needs half of the workers
    advance(stack, ABORTED, 100)
    began = time.time()
    print(guide.shell("gitops-rollout abort chat"))
    stack.wait_for(f"{GOOD} has all traffic again", lambda: stack.weight(GOOD) == 100)
    report(f"  after {time.time() - began:.0f} s")
    assert counts_when_routed(stack, GOOD) == (2, 4), "what stable last needed for all traffic"
    stack.rest("Aborted", GOOD)
    stack.demand(GOOD, "decode", 3)
    assert_survives_a_sync(stack, GOOD, (2, 3))


def push(stack, model, slowdown=1):
    text = GRAPH.replace(FIRST, model).replace("ratio=0.25", f"ratio={0.25 / slowdown}")
    stack.push({"models/chat.yaml": text})
    report(f"pushed {model}")


def advance(stack, model, weight):
    stack.approve()
    stack.wait_for(f"{model} has {weight} %", lambda: stack.weight(model) == weight)


def counts_of(stack, model):
    return stack.counts.of(stack.graphs[model])


def counts_when_routed(stack, model):
    """Return the counts at the last change of the route. An idle planner lowers them soon afterwards."""
    return stack.counts.of(stack.graphs[model], at_time=stack.splits[-1].since)


def pods_of(stack):
    return {
        pod["metadata"]["uid"]: pod["metadata"]["labels"][TYPE_LABEL] for pod in stack.list("/api/v1", "pods")
    }


def serving(pods):
    return {uid for uid, component in pods.items() if component != "planner"}


def routes(stack):
    return [route["metadata"]["name"] for route in stack.list(GATEWAY, "httproutes")]


def is_synced(stack):
    applications = stack.tool.objects.list(*argocd.APPLICATION)
    states = {each["metadata"]["name"]: at(each, "status", "sync", "status") for each in applications}
    return "serving.chat.capacity" in states and set(states.values()) == {"Synced"}


def assert_survives_a_sync(stack, model, counts):
    stack.tool.resync()
    stack.wait_for("Argo CD sees no drift", lambda: is_synced(stack))
    assert counts_of(stack, model) == counts


def assert_no_count_was_reset(stack):
    """A sync may create workers, and stop those of a graph without traffic. It changes no other count."""
    changes = [change for change in stack.counts.changes if change.component in WORKERS and change.old]
    for change in changes:
        split = [split for split in stack.splits if split.since <= change.time][-1]
        is_shutdown = change.new == 0 and change.graph not in split.weights
        assert change.author in (PLANNER, PIN) or is_shutdown, change
    report(f"changes of counts: {dict(Counter(change.author for change in changes))}")


def assert_no_request_failed_or_mixed_revisions(stack):
    graphs = stack.graphs_by_request()
    failed = [answer for answer in stack.clients.answers if answer.error]
    report(f"{len(failed)} requests failed; answered: {dict(Counter(answer.model for answer in graphs))}")
    assert {answer: names for answer, names in graphs.items() if len(names) > 1} == {}
    assert {answer.model for answer in graphs} == set(MODELS)
    assert failed == []

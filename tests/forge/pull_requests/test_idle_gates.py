"""Idle gates cost no request on GitHub, and a fixed few on GitLab. Any change is still noticed."""

import pytest

from gitops_rollout.forge.cache import ForgeCache
from tests.drawn import LONG
from tests.forge.support.commit_statuses import set_status
from tests.forge.support.fake_testbeds import BOT
from tests.forge.support.team import create_team, make_gate_automatic
from tests.forge.support.testbed import MEL
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import image

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("ground", ["github", "gitlab"], indirect=True)]
EVALUATED = "{steps: [1, 50%, 100%], checks: [{name: eval, external: true, onFailure: Rollback}]}"


def open_gates(ground, folder, count, evaluated):
    """Open a gate for each of the workloads m0, m1, ... Those before number `evaluated` have a check."""
    team = create_team(ground, folder)
    team.commit({"specs/evaluated.yaml": policy("evaluated", EVALUATED)})
    for tag in ("vllm:1", "vllm:2"):
        policies = ("evaluated" if number < evaluated else "steps" for number in range(count))
        specs = (serving(f"m{number}", tag, policy=name) for number, name in enumerate(policies))
        team.commit({"specs/fleet.yaml": "---\n".join(specs)})
        team.poll()
    for number in range(evaluated):
        team.merge(team.gate(f"m{number}"))
    for _ in range(count // 20 + 3):  # one pass sends at most 600 requests
        ground.speaker.asked.clear()
        if not team.poll().warnings and len(ground.speaker.asked) < 60:
            break
    return team


def refresh_only_for_lists(ground):
    """Keep the fake from comparing a thousand branches for every request."""
    refresh = ground.hosted.refresh
    ground.hosted.refresh = lambda *_: None

    def list_requests(ask):
        if "page" not in ask.names:
            refresh()
        return ground.server.listed(ask)

    handlers = ground.speaker.handlers
    handlers |= {key: list_requests for key, handler in handlers.items() if handler == ground.server.listed}


def request_of(team, name):
    branch = team.gate(name)
    return next(request for request in team.on.hosted.requests.values() if request.branch == branch)


def age_reads(team, seconds):
    """Make the comments look as if they had been read that much earlier."""
    (path,) = team.cache.rglob("forge.json")
    cache = ForgeCache.read(path)
    for number, (updated, first, last) in cache.reads.items():
        cache.reads[number] = (updated, first - seconds, last - seconds)
    cache.write()


def poll_idly(team, seconds):
    """Run a pass after a pause, and return all its requests and those that count against the limit."""
    age_reads(team, seconds)
    team.on.speaker.asked.clear()
    assert team.poll().had_nothing_to_push
    return list(team.on.speaker.asked), team.on.speaker.charged()


def test_a_thousand_idle_gates_cost_no_more_than_ten(ground, tmp_path):
    count = 1000 if LONG and ground.kind == "github" else 120  # opening 1,000 takes minutes
    refresh_only_for_lists(ground)
    team = open_gates(ground, tmp_path, count, evaluated=1)
    assert len(team.requests()) == count
    team.edit({"README.md": "Every gate is now behind the output branch."})
    poll_idly(team, 700)

    # The second pause is long enough for comments to be read again.
    for seconds, most_requests in ((30, 23), (700, 53)):
        asked, charged = poll_idly(team, seconds)
        assert len(asked) <= most_requests
        assert charged == ([] if ground.kind == "github" else asked)

    set_status(ground, request_of(team, "m0").commit, "failure")
    team.poll()
    assert image(team, name="m0") == "vllm:1"

    commented, closed, merged = (request_of(team, name) for name in ("m1", "m10", "m100"))
    ground.comment(MEL, commented.number, "/rollout abort")
    ground.shut(MEL, closed.number)
    ground.merge(MEL, merged.number)
    team.poll()
    assert (commented.notes[-1].author, team.gates("m1/")) == (BOT, [])
    assert (f"Declined by {MEL}" in closed.body, team.gates("m10/")) == (True, [])
    assert (image(team, name="m100"), request_of(team, "m100").state) == ("vllm:2", "open")


def test_an_automatic_gate_waits_for_its_review_for_free_on_github(asked):
    ground = asked.on
    ground.require_approvals(1)
    make_gate_automatic(asked)
    number = asked.request().number
    for _ in range(3):
        requests, charged = poll_idly(asked, 30)
    assert requests
    assert charged == ([] if ground.kind == "github" else requests)
    ground.require_approvals(0)
    asked.poll()
    assert ground.hosted.requests[number].state == "merged"


def test_gates_that_wait_for_a_check_are_polled_in_turns(ground, tmp_path):
    team = open_gates(ground, tmp_path, 30, evaluated=30)
    commits = {request.commit for request in team.requests()}
    passes = [" ".join(poll_idly(team, 30)[0]) for _ in range(2)]
    polled = [{commit for commit in commits if commit in asked} for asked in passes]
    assert [len(some) for some in polled] == [20, 20]
    assert polled[0] | polled[1] == commits


def test_every_gate_gets_its_turn_in_a_job_that_keeps_no_cache(ground, tmp_path, monkeypatch):
    monkeypatch.setattr("gitops_rollout.forge.idle_gates._POLLED_CHANGED", 2)
    team = open_gates(ground, tmp_path, 14, evaluated=0)
    unpolled = {request.commit for request in team.requests()}
    for _ in range(40):  # each run takes two of the four older gates, by chance
        next(team.cache.rglob("forge.json")).unlink()
        ground.speaker.asked.clear()
        team.poll()
        unpolled = {commit for commit in unpolled if commit not in " ".join(ground.speaker.asked)}
        if not unpolled:
            break
    assert not unpolled

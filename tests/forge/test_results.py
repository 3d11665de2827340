"""The comment with a rollout's result, on its last gate and on the source pull request."""

from copy import replace

import pytest

from gitops_rollout.forge.results import wording
from gitops_rollout.forge.results.publisher import ResultComments
from gitops_rollout.forge.results.wording import place_lines
from tests import gitrepo
from tests.defaults.manifests import others, workload
from tests.forge.support.commit_statuses import set_status
from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.fakes.http_server import ApiResponse
from tests.forge.support.team import create_team, results
from tests.forge.support.testbed import MEL
from tests.reconcile.support import specs
from tests.reconcile.support.deployments import dump
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow
ON_GITHUB = pytest.mark.parametrize("ground", ["github"], indirect=True)


def merge(team):
    number = team.request().number
    team.on.merge(MEL, number)
    team.poll()
    return number


def abort(team, reason=""):
    team.on.comment(MEL, team.request().number, f"/rollout abort {reason}")
    return team.poll()


def lose_cache(team):
    with team.open() as runner:
        runner.pass_cache_file.with_name("forge.json").unlink()


def test_an_abort_is_reported_once_and_opens_the_retry(asked):
    first = merge(asked)
    assert not results(asked.on.forge)
    abort(asked, "p99 is 9s")
    setback = "was aborted at step `1` by `mel`: `p99 is 9s`"
    ((number, text),) = results(asked.on.forge)
    assert number == first
    assert f"{setback}. The return to stable is in progress." in text

    lose_cache(asked)
    last = merge(asked)
    ((number, text),) = results(asked.on.forge)
    assert (number, f"{setback}. To try it again" in text) == (first, True)

    asked.on.comment(MEL, last, "/rollout retry")
    asked.poll()
    assert asked.request().content.body.startswith(
        f"- **Retry:** try 2 of this revision. Last time it {setback}\n"
    )


@ON_GITHUB
def test_the_source_pull_request_gets_one_comment_for_all_its_workloads(ground, tmp_path, monkeypatch):
    def files(image):
        return {f"specs/{name}.yaml": specs.serving(name, image, policy="steps") for name in ("chat", "code")}

    (tmp_path / "specs").mkdir()
    with on_github(tmp_path / "specs") as source:
        team = create_team(ground, tmp_path)
        team.commit({**files("vllm:1"), "specs/policy.yaml": specs.policy(spec="{steps: [100%]}")})
        gitrepo.git(team.source, "push", "--force", str(source.bare), "main")
        team.configure(
            source=replace(team.pipeline.source, url=str(source.bare)), previews=source.terms, gate_group=True
        )
        team.poll()
        for branch, change in (("image", files("vllm:2")), ("other", {"specs/notes.yaml": specs.config()})):
            gitrepo.point(source.bare, branch, source.head())
            gitrepo.commit_files(source.bare, branch, change)
            source.merge(MEL, source.propose(MEL, branch))
        team.poll()
        merge(team)
        last = merge(team)
        posted = results(ground.forge) + results(source.forge)
        assert [(number, text.count("**Completed:**")) for number, text in posted] == [(last, 2), (1, 2)]

        lose_cache(team)
        team.poll()
        assert results(ground.forge) + results(source.forge) == posted

        # At rest, results need no forge at all.
        publish = ResultComments.publish
        monkeypatch.setattr(
            ResultComments, "publish", lambda self, *rest: publish(replace(self, forge=None), *rest)
        )
        assert not team.poll().warnings


@ON_GITHUB
@pytest.mark.derived
def test_a_take_over_reports_the_rollout_that_it_started(ground, tmp_path):
    kind = "ModelServing"
    team = create_team(ground, tmp_path, first=dump(workload(kind, "a")))
    around = others(kind, "HTTPRoute", strategy="Parallel")
    team.commit({"specs/chat.yaml": dump(workload(kind, "b")), "specs/others.yaml": around})
    team.poll()
    assert "-attach-" in team.request().branch
    take_over = merge(team)
    # With a cluster, the service would commit the later gates without a pull request.
    while not team.poll().workloads[0].state.candidate:
        team.merge(how="cherry-pick")
    abort(team)
    ((number, text),) = results(ground.forge)
    assert (number, "was aborted" in text) == (take_over, True)


@ON_GITHUB
def test_an_upgrade_does_not_comment_on_old_rollouts(asked, monkeypatch):
    with monkeypatch.context() as old_release:
        old_release.setattr(ResultComments, "publish", lambda *_: None)
        merge(asked)
        abort(asked)
    asked.later(days=2)
    asked.poll()
    assert not results(asked.on.forge)


@ON_GITHUB
def test_a_refused_comment_blocks_no_gate_and_is_posted_later(asked):
    route = "POST", f"/api/v3/repos/platform/rollouts/issues/{merge(asked)}/comments"
    asked.on.speaker.handlers[route] = lambda _: ApiResponse({"message": "No"}, 403)
    asked.offer("vllm:3")
    assert "FORGE_REFUSED" in codes(asked.poll())
    assert "vllm 3" in asked.request().content.title
    del asked.on.speaker.handlers[route]
    asked.later(hours=1)
    asked.poll()
    ((_, text),) = results(asked.on.forge)
    assert text.startswith("- **Replaced:**")


@ON_GITHUB
def test_a_revert_of_the_source_is_reported(asked):
    first = merge(asked)
    asked.offer("vllm:1")
    asked.poll()
    ((number, text),) = results(asked.on.forge)
    assert (number, text.startswith("- **Stopped:**")) == (first, True), text


@ON_GITHUB
def test_a_candidate_that_drains_for_a_fix_is_reported_as_replaced(asked):
    asked.commit({"specs/policy.yaml": specs.policy(spec="{strategy: Parallel, renames: Accepted}")})
    asked.poll()
    merge(asked)
    asked.commit({"specs/chat.yaml": specs.serving(image="vllm:3", policy="steps")})
    asked.poll()
    ((_, text),) = results(asked.on.forge)
    assert text.startswith("- **Replaced:**")
    assert "The return to stable is in progress" in text


@ON_GITHUB
@pytest.mark.parametrize("writes_before_crash", [0, 1, 2])
def test_a_failure_is_one_new_comment_despite_a_crash(asked, monkeypatch, writes_before_crash):
    check = "{name: eval, external: true, onFailure: Rollback}"
    asked.commit({"specs/policy.yaml": specs.policy(spec=f"{{steps: [1, 100%], checks: [{check}]}}")})
    asked.poll()
    monkeypatch.setattr(wording, "needs_no_more_gates", lambda *_: True)  # as under Cluster proof
    merge(asked)
    forge = asked.on.forge
    (request,) = (request for request in forge.latest() if request.number == results(forge)[0][0])
    (progress,) = forge.comments(request)
    set_status(asked.on, asked.refs()[asked.gate()], "failure")
    write = type(forge).comment
    writes = []

    def write_then_crash(*arguments):
        if len(writes) < writes_before_crash:
            writes.append(write(*arguments))
        if len(writes) == writes_before_crash:
            raise SystemExit

    with monkeypatch.context() as crashing:
        crashing.setattr(type(forge), "comment", write_then_crash)
        with pytest.raises(SystemExit):
            asked.poll()
    lose_cache(asked)
    asked.poll()
    merge(asked)
    old, new = forge.comments(request)
    assert (old.number, old.body) == (progress.number, "- The result of this rollout is in a later comment.")
    assert new.body.startswith("- **Failed:**")
    assert "in progress" not in new.body


@pytest.mark.parametrize("shows_progress", [False, True])
def test_a_failed_check_that_holds_the_rollout_is_one_new_comment(asked, monkeypatch, shows_progress):
    check = "{name: eval, external: true}"
    asked.commit({"specs/policy.yaml": specs.policy(spec=f"{{steps: [1, 100%], checks: [{check}]}}")})
    asked.poll()
    monkeypatch.setattr(wording, "needs_no_more_gates", lambda *_: shows_progress)
    forge, request = asked.on.forge, asked.request()
    merge(asked)
    before = len(forge.comments(request))
    set_status(asked.on, asked.refs()[asked.gate()], "failure")
    asked.poll()
    lose_cache(asked)
    asked.poll()
    (new,) = forge.comments(request)[before:]
    assert new.body.startswith("- **Held:**")
    assert "check eval failed" in new.body


def test_a_check_that_fails_repeatedly_notifies_once_and_so_does_the_rollback():
    bodies, counts = [], []
    for number, alert in enumerate([None, "held", None, "held", "failed", "failed"]):
        bodies = place_lines(bodies, {"a": f"text {number}"}, {"a": alert} if alert else {})
        counts.append(len(bodies))
    assert counts == [1, 2, 2, 2, 3, 3]
    assert bodies[-1].startswith("- text 5 ")


def test_a_failure_that_an_earlier_release_posted_is_not_repeated():
    posted = "- **Failed:** r1. <!-- rollout-result a -->\n- Running <!-- rollout-result b -->"
    alerts = dict.fromkeys("abc", "failed")
    assert place_lines([posted], {"a": "**Failed:** r1."}, alerts) == [posted]
    _, new = place_lines([posted], {"b": "**Failed:** r2.", "c": "**Failed:** r3."}, alerts)
    assert new.count("**Failed:**") == 2


def test_a_full_comment_gets_a_sequel_and_no_line_twice():
    lines = {str(number): "x" * 500 for number in range(100)}
    bodies = place_lines([], lines)
    assert (len(bodies), place_lines(bodies, lines)) == (2, bodies)
